//! Checks whether cameras of another site are reachable from this machine. If they are while the site's recorder is silent, the
//! recorder has failed and not the whole place. Also tests whether the cameras would deliver their streams.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tokio::sync::mpsc;
use wire::UnixMicros;
use wire::proto::{CameraAnswer, CameraProblem, CameraTrial};

use recorder::probe::{
    self, CameraTester, ProbeAnswer, ProbeOutcome, ProbeResult, ProbeTarget, StreamTestRecord,
};
use recorder::recording::camera::CameraFailureKind;
use recorder::settings::Camera;

/// Maximum number of queued probe results.
const ASKED: usize = 256;
/// Without any response for this long, the period of reachability is interrupted: one probe interval and its timeout.
const BREAK_AFTER: Duration = probe::INTERVAL.saturating_add(probe::TIMEOUT);

/// The latest probe results for the cameras of one site.
#[derive(Clone, Debug, Default)]
pub(super) struct ProbeResults {
    answers: BTreeMap<String, ProbeAnswer>,
    /// Start of the current period in which some camera has always responded, and time of the last response.
    held: Option<(Instant, Instant)>,
    tried: BTreeMap<String, StreamTestRecord>,
}

impl ProbeResults {
    fn handle(&mut self, now: Instant, camera: String, answer: Option<ProbeAnswer>) {
        let Some(answer) = answer else {
            self.answers.remove(&camera);
            return;
        };
        let since = match self.held {
            Some((since, last)) if now.saturating_duration_since(last) <= BREAK_AFTER => since,
            _ => now,
        };
        self.held = Some((since, now));
        self.answers.insert(camera, answer);
    }

    /// Length in milliseconds of the current period of reachability (at least 1), and age of the last response. `None` after an
    /// interruption.
    pub(super) fn reachable_period(&self, now: Instant) -> Option<(u64, u32)> {
        let (since, last) = self.held?;
        let age = now.saturating_duration_since(last);
        let unbroken = last.saturating_duration_since(since).as_millis().max(1);
        (age <= BREAK_AFTER).then(|| {
            (u64::try_from(unbroken).unwrap_or(u64::MAX), u32::try_from(age.as_millis()).unwrap_or(u32::MAX))
        })
    }

    /// The result of the last connection test of a camera.
    pub(super) fn trial(&self, camera: &str, now: UnixMicros) -> Option<CameraTrial> {
        let StreamTestRecord { at, last_success, failure } = self.tried.get(camera)?;
        let problem = failure.as_ref().map_or(CameraProblem::None, |failure| match failure.problem {
            CameraFailureKind::Down => CameraProblem::Down,
            CameraFailureKind::LogInRefused => CameraProblem::LogInRefused,
            CameraFailureKind::NoSuchStream => CameraProblem::NoSuchStream,
            CameraFailureKind::NoSession => CameraProblem::NoSession,
            CameraFailureKind::Unsupported => CameraProblem::Unsupported,
            CameraFailureKind::AddressNotAllowed => CameraProblem::AddressNotAllowed,
        });
        Some(CameraTrial {
            age_s: now.since(*at).as_secs(),
            worked_age_s: last_success.map_or(0, |worked| now.since(worked).as_secs().max(1)),
            problem: problem.into(),
            detail: failure.as_ref().map(|failure| failure.detail.clone()).unwrap_or_default(),
        })
    }

    pub(super) fn answer(&self, camera: &str) -> CameraAnswer {
        match self.answers.get(camera) {
            None => CameraAnswer::None,
            Some(ProbeAnswer::Free) => CameraAnswer::Free,
            Some(ProbeAnswer::Busy) => CameraAnswer::Busy,
        }
    }
}

/// Remembers the connection tests, so that a new list of cameras doesn't repeat them.
pub(super) struct Prober<'a> {
    results: &'a Mutex<ProbeResults>,
    trials: CameraTester,
}

impl<'a> Prober<'a> {
    pub(super) fn new(results: &'a Mutex<ProbeResults>) -> Self {
        Self { results, trials: CameraTester::new() }
    }

    pub(super) async fn run(&mut self, cameras: Vec<Camera>) -> Infallible {
        let targets = ProbeTarget::of_all(cameras.iter().map(|camera| (camera.id.clone(), camera)));
        let (asked, mut answers) = mpsc::channel(ASKED);
        let (pace, is_late): (_, probe::IsLate) = (Default::default(), Arc::new(|| false));
        let _probes = probe::spawn_camera_probes(&targets, &asked, &pace, &is_late);
        loop {
            tokio::select! {
                Some(answer) = answers.recv() => self.handle(&cameras, answer),
                Some(()) = self.trials.finished() => {}
            }
        }
    }

    /// Processes a probe result, and starts a connection test if one is due.
    fn handle(&mut self, cameras: &[Camera], (id, outcome): ProbeResult<String>) {
        // The last answer stays, but the period of reachability doesn't go on.
        if outcome == ProbeOutcome::GaveWay {
            return;
        }
        let camera = cameras.iter().find(|camera| camera.id == id);
        let stream = camera.and_then(|camera| Some((camera, camera.streams.first()?)));
        let mut results = self.results.lock();
        if let Some((camera, stream)) = stream.filter(|_| matches!(outcome, ProbeOutcome::Answered(..))) {
            self.trials.start_test_if_due(camera, stream);
            results
                .tried
                .extend(self.trials.last_result(stream).map(|tried| (camera.id.clone(), tried.clone())));
        }
        results.handle(wire::clock::now(), id, outcome.answer());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unanswered_probe_is_a_path_break() {
        let (mut probe_results, began) = (ProbeResults::default(), wire::clock::now());
        let at = |ms| began + Duration::from_millis(ms);
        let answers = |probe_results: &mut ProbeResults, ms, answer| {
            probe_results.handle(at(ms), "till-1".to_owned(), answer)
        };
        assert_eq!(probe_results.reachable_period(at(0)), None);
        answers(&mut probe_results, 0, Some(ProbeAnswer::Free));
        assert_eq!(probe_results.reachable_period(at(0)), Some((1, 0)));
        answers(&mut probe_results, 900, Some(ProbeAnswer::Busy));
        assert_eq!(
            (probe_results.reachable_period(at(1_000)), probe_results.answer("till-1")),
            (Some((900, 100)), CameraAnswer::Busy)
        );
        answers(&mut probe_results, 1_400, None);
        assert_eq!(
            (probe_results.reachable_period(at(1_900)), probe_results.answer("till-1")),
            (Some((900, 1_000)), CameraAnswer::None)
        );
        assert_eq!(probe_results.reachable_period(at(1_901)), None, "no camera has responded since");
        answers(&mut probe_results, 2_000, Some(ProbeAnswer::Free));
        assert_eq!(probe_results.reachable_period(at(2_000)), Some((1, 0)), "a new period");
    }
}
