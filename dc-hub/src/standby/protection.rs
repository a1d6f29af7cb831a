//! Whether the standby could record each camera of a site if the site's own recorder failed now.

use std::collections::BTreeMap;

use daemon_status::StandbyCamera;
use decide::CameraId;
use decide::control::{RecordingLoad, SiteRecord};
use decide::evidence::CameraProbeResult;
use decide::standby::streams::{protection, select_streams};
use decide::standby::{StandbyReadiness, StreamRole, StreamTrial, UnprotectedReason};
use recorder::camera::CameraFailureKind;
use recorder::probe::{CameraTester, TrialResult};
use recorder::settings::{Camera, StandbyConfig, Stream};

use super::site_spec;

/// Whether a camera is protected by a standby.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CameraProtection {
    pub protection: StandbyReadiness,
    /// The standby's last trial connection to the camera.
    pub tried: Option<TrialResult>,
}

impl CameraProtection {
    /// As the API describes it.
    pub fn report(&self) -> StandbyCamera {
        let tried = self.tried.as_ref();
        StandbyCamera {
            protected: match self.protection {
                StandbyReadiness::Recorded
                | StandbyReadiness::Protected
                | StandbyReadiness::SubStreamOnly => Some(true),
                StandbyReadiness::NoSpareSession | StandbyReadiness::NotTried => None,
                StandbyReadiness::Unprotected(_) => Some(false),
            },
            description: self.description().to_owned(),
            needs_attention: self.needs_attention(),
            tried_us: tried.map(|tried| tried.at),
            worked_us: tried.and_then(|tried| tried.last_success),
            detail: tried.and_then(|tried| tried.failure.as_ref()).map(|failure| failure.detail.clone()),
        }
    }

    /// A description for operators.
    pub fn description(&self) -> &'static str {
        describe(self.protection)
    }

    /// Whether an operator has to fix something before the camera could be recorded.
    pub fn needs_attention(&self) -> bool {
        let StandbyReadiness::Unprotected(why) = self.protection else { return false };
        !matches!(
            why,
            UnprotectedReason::NoAnswer | UnprotectedReason::NoUplink | UnprotectedReason::TooManyCameras
        )
    }
}

fn describe(protection: StandbyReadiness) -> &'static str {
    match protection {
        StandbyReadiness::Recorded => "recorded by the standby as well",
        StandbyReadiness::Protected => "protected",
        StandbyReadiness::SubStreamOnly => {
            "protected in its sub stream only: the uplink is too slow for more"
        }
        StandbyReadiness::NoSpareSession => {
            "unknown: the camera has no free session while its recorder is running"
        }
        StandbyReadiness::NotTried => "unknown: the camera answers, but was not tried yet",
        StandbyReadiness::Unprotected(why) => match why {
            UnprotectedReason::NoAnswer => "NOT protected: the camera does not answer the standby's host",
            UnprotectedReason::NoUplink => "NOT protected: the site's uplink is too slow",
            UnprotectedReason::TooManyCameras => {
                "NOT protected: the site has more cameras than half of standby.streams_max"
            }
            UnprotectedReason::AddressNotAllowed => {
                "NOT protected: the standby's host doesn't allow its address (standby.allow)"
            }
            UnprotectedReason::LogInRefused => "NOT protected: the camera rejects the username or password",
            UnprotectedReason::NoSuchStream => {
                "NOT protected: the camera has no stream at the configured path"
            }
            UnprotectedReason::NoStream => "NOT protected: the camera answers, but provides no stream",
            UnprotectedReason::Unsupported => {
                "NOT protected: the camera's codec or transport is not supported"
            }
        },
    }
}

/// The result of a trial connection.
pub(crate) fn trial(tried: &TrialResult) -> StreamTrial {
    match tried.failure.as_ref().map(|failure| failure.problem) {
        None => StreamTrial::Succeeded,
        Some(CameraFailureKind::NoSession) => StreamTrial::NoSession,
        Some(CameraFailureKind::LogInRefused) => StreamTrial::Failed(UnprotectedReason::LogInRefused),
        Some(CameraFailureKind::NoSuchStream) => StreamTrial::Failed(UnprotectedReason::NoSuchStream),
        Some(CameraFailureKind::AddressNotAllowed) => {
            StreamTrial::Failed(UnprotectedReason::AddressNotAllowed)
        }
        Some(CameraFailureKind::Unsupported) => StreamTrial::Failed(UnprotectedReason::Unsupported),
        Some(CameraFailureKind::Down) => StreamTrial::Failed(UnprotectedReason::NoStream),
    }
}

/// A site's cameras as seen by the standby's host.
pub(super) struct SiteCameras<'a> {
    pub(super) site: &'a SiteRecord,
    pub(super) accepted: Option<&'a StandbyConfig>,
    pub(super) answering: &'a BTreeMap<CameraId, CameraProbeResult>,
    pub(super) budget: RecordingLoad,
}

impl SiteCameras<'_> {
    /// Starts trial connections that are due, to the streams that would be recorded now.
    pub(super) fn start_trials(&self, trials: &mut CameraTester) {
        for (camera, which) in self.chosen() {
            if let Some((camera, stream)) = self.find(&camera, which) {
                trials.start_due(camera, stream);
            }
        }
    }

    /// The protection of each camera.
    pub(super) fn protection(&self, trials: &CameraTester) -> BTreeMap<CameraId, CameraProtection> {
        let tried = |camera: &CameraId, which| trials.last_result(self.find(camera, which)?.1);
        let chosen = self.chosen();
        let found = protection(&self.site.cameras, self.answering, self.budget, |camera, which| {
            tried(camera, which).map(trial)
        });
        let with_trial = |(camera, protection): (CameraId, StandbyReadiness)| {
            let which = chosen.get(&camera).copied().unwrap_or(StreamRole::Main);
            let tried = tried(&camera, which).cloned();
            (camera, CameraProtection { protection, tried })
        };
        found.into_iter().map(with_trial).collect()
    }

    /// The streams that would be recorded.
    fn chosen(&self) -> BTreeMap<CameraId, StreamRole> {
        let chosen = select_streams(&self.site.cameras, self.answering, self.budget.rate).selected;
        chosen.into_iter().take(self.budget.streams.try_into().unwrap_or(usize::MAX)).collect()
    }

    fn find(&self, camera: &CameraId, which: StreamRole) -> Option<(&Camera, &Stream)> {
        let camera = self.accepted?.camera(camera.local())?;
        Some((camera, site_spec::stream(camera, which)?))
    }
}
