//! Whether what looks for events in a stream works.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::proto;
use wire::text::excerpt;

use super::record::EventSource;

/// Of one stream, in a heartbeat.
pub const DETECTORS_MAX: usize = 20;

/// A module, or the camera's own detection.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, ToSchema)]
pub struct DetectorStatus {
    pub source: EventSource,
    pub state: DetectorState,
    /// The reason for the state, or empty.
    pub detail: String,
    /// While it has a `tamper` event that lasts: its label, or `tampered with`.
    pub tamper: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum DetectorState {
    /// It is starting, or there is no video.
    Waiting,
    Working,
    Failing,
    #[serde(other)]
    Other,
}

impl DetectorState {
    const ON_THE_WIRE: [(Self, proto::DetectorState); 3] = [
        (Self::Waiting, proto::DetectorState::Waiting),
        (Self::Working, proto::DetectorState::Working),
        (Self::Failing, proto::DetectorState::Failing),
    ];

    pub fn name(self) -> &'static str {
        match self {
            Self::Waiting => "waiting",
            Self::Working => "working",
            Self::Failing => "failing",
            Self::Other => "unknown",
        }
    }
}

impl DetectorStatus {
    pub fn needs_attention(&self) -> bool {
        self.state == DetectorState::Failing || self.tamper.is_some()
    }

    /// If there are too many, those that need attention.
    pub fn all_to_proto(mut detectors: Vec<Self>) -> Vec<proto::Detector> {
        if detectors.len() > DETECTORS_MAX {
            detectors.sort_by_key(|detector| !detector.needs_attention());
        }
        let convert = |detector: &Self| {
            let state = DetectorState::ON_THE_WIRE.iter().find(|(state, _)| *state == detector.state);
            proto::Detector {
                source: excerpt(&detector.source.to_string()),
                state: state.map_or(0, |(_, state)| (*state).into()),
                detail: excerpt(&detector.detail),
                tamper: detector.tamper.as_deref().map(excerpt).unwrap_or_default(),
            }
        };
        detectors.iter().take(DETECTORS_MAX).map(convert).collect()
    }

    /// Leaves out what no honest site sends.
    pub fn all_from_proto(sent: &[proto::Detector]) -> Vec<Self> {
        let mut detectors: Vec<Self> = Vec::new();
        for sent in sent.iter().take(DETECTORS_MAX) {
            let source = EventSource::from(excerpt(&sent.source));
            let state = DetectorState::ON_THE_WIRE.iter().find(|(_, state)| *state == sent.state());
            if detectors.iter().all(|known| known.source != source) {
                detectors.push(Self {
                    source,
                    state: state.map_or(DetectorState::Other, |(state, _)| *state),
                    detail: excerpt(&sent.detail),
                    tamper: (!sent.tamper.is_empty()).then(|| excerpt(&sent.tamper)),
                });
            }
        }
        detectors
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failing_detector_is_sent_before_others() {
        let module = |number: usize| DetectorStatus {
            source: EventSource::Module(number.to_string()),
            state: if number == DETECTORS_MAX { DetectorState::Failing } else { DetectorState::Working },
            detail: "why".to_owned(),
            tamper: (number == 0).then(|| "covered".to_owned()),
        };
        let sent = DetectorStatus::all_to_proto((0..=DETECTORS_MAX).map(module).collect());
        assert_eq!(sent.len(), DETECTORS_MAX);
        assert_eq!(DetectorStatus::all_from_proto(&sent)[..3], [0, DETECTORS_MAX, 1].map(module));
    }

    #[test]
    fn what_a_site_sends_is_cut_down() {
        let long = "\x1b[2J".repeat(1000);
        let sent = |number: usize| proto::Detector {
            source: format!("{}{long}", number / 2),
            state: 99,
            detail: long.clone(),
            tamper: long.clone(),
        };
        let taken = DetectorStatus::all_from_proto(&(0..1000).map(sent).collect::<Vec<_>>());
        assert_eq!((taken.len(), taken[0].state), (DETECTORS_MAX / 2, DetectorState::Other));
        for text in [taken[0].source.to_string(), taken[0].detail.clone(), taken[0].tamper.clone().unwrap()] {
            assert!(text.len() <= 200 && !text.contains('\x1b'), "{text}");
        }
    }
}
