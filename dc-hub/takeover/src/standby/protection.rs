//! Whether the standby could record each camera of a site if the site's own recorder failed now.

use std::time::Duration;

use api::events::DetectorStatus;
use api::status::{FrameLoss, StandbyCamera, StandbyModule, StreamFlaws, UnprotectedCause};
use decide::standby::{StandbyReadiness, StreamTestOutcome, UnprotectedReason};
use recorder::probe::StreamTestRecord;
use recorder::recording::camera::CameraFailureKind;

/// A camera may be silent for this long. That covers its first probe, and a VPN that reconnects.
const SILENCE_GRACE: Duration = Duration::from_secs(20);
/// A camera may be left out for this long, since the rates of a new site's cameras and line are guesses until they are measured.
const CAPACITY_GRACE: Duration = Duration::from_secs(120);

/// Whether a camera is protected by a standby.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct CameraProtection {
    pub protection: StandbyReadiness,
    /// The standby's last trial connection to the camera.
    pub tried: Option<StreamTestRecord>,
    /// `None` for a direct route.
    pub gateway: Option<String>,
    /// `None` if the host is a site's machine, which runs no modules for others.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub modules: Option<Vec<StandbyModule>>,
    /// While the node records the camera.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub detectors: Vec<DetectorStatus>,
    /// Likewise.
    #[serde(default, skip_serializing_if = "StreamFlaws::is_empty")]
    pub flaws: StreamFlaws,
    /// The frames that the node keeps losing while it records the camera.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub frame_loss: Option<FrameLoss>,
    /// Why the node gets no footage from the camera, while it tries to record it, or that its address is the node's own.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure: Option<String>,
    /// The camera has failed to answer a node that is overloaded, which says nothing about the camera.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_overloaded: bool,
    /// The camera has been unprotected for so long, while its site recorded it, that the reason won't pass by itself.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_lasting: bool,
}

impl CameraProtection {
    pub fn new(
        protection: StandbyReadiness,
        tried: Option<StreamTestRecord>,
        gateway: Option<String>,
    ) -> Self {
        Self {
            protection,
            tried,
            gateway,
            modules: None,
            detectors: Vec::new(),
            flaws: StreamFlaws::default(),
            failure: None,
            frame_loss: None,
            is_overloaded: false,
            is_lasting: false,
        }
    }

    /// If a node `is_overloaded`, a camera isn't blamed for its silence.
    #[must_use]
    pub fn excused(self, is_overloaded: bool) -> Self {
        let is_silent = matches!(
            self.protection,
            StandbyReadiness::Unprotected(UnprotectedReason::NoAnswer | UnprotectedReason::NoStream)
        );
        Self { is_overloaded: self.is_overloaded || (is_overloaded && is_silent), ..self }
    }

    /// As the API describes it.
    pub fn report(&self) -> StandbyCamera {
        let tried = self.tried.as_ref();
        StandbyCamera {
            protected: match self.protection {
                _ if self.is_overloaded => None,
                StandbyReadiness::Recorded
                | StandbyReadiness::Protected
                | StandbyReadiness::SubStreamOnly => Some(true),
                StandbyReadiness::NoSpareSession | StandbyReadiness::NotTried => None,
                StandbyReadiness::Unprotected(_) => Some(false),
            },
            description: self.description(),
            cause: self.reason().filter(|_| !self.is_overloaded).map(cause),
            gateway: self.gateway.clone(),
            frame_loss: self.frame_loss,
            needs_attention: self.needs_attention(),
            tried_us: tried.map(|tried| tried.at),
            worked_us: tried.and_then(|tried| tried.last_success),
            detail: (self.failure.clone().or_else(|| Some(tried?.failure.as_ref()?.detail.clone())))
                .filter(|_| self.address_refusal().is_none()),
            modules: self.modules.clone().unwrap_or_default(),
        }
    }

    /// A description for operators.
    pub fn description(&self) -> String {
        if let Some(why) = self.address_refusal() {
            return format!("NOT protected: {why}");
        }
        if self.is_overloaded {
            return "unknown: the standby's node is overloaded".to_owned();
        }
        let text = describe(self.protection);
        let Some(gateway) = &self.gateway else { return text.to_owned() };
        let (verdict, reason) = text.split_at(text.find(':').unwrap_or(text.len()));
        let other_reason = match self.protection {
            StandbyReadiness::SubStreamOnly => ", or the recorder has not listed its main stream",
            _ => "",
        };
        format!("{verdict} through the gateway {gateway}{reason}{other_reason}")
    }

    pub fn is_forbidden(&self) -> bool {
        self.protection == StandbyReadiness::Unprotected(UnprotectedReason::AddressNotAllowed)
    }

    /// Says more than the reason alone can.
    fn address_refusal(&self) -> Option<&String> {
        let is_refused =
            self.protection == StandbyReadiness::Unprotected(UnprotectedReason::AddressNotAllowed);
        self.failure.as_ref().filter(|_| is_refused)
    }

    pub fn is_unreachable(&self) -> bool {
        use UnprotectedReason::{AddressNotAllowed, NoAnswer};
        !self.is_overloaded
            && matches!(self.protection, StandbyReadiness::Unprotected(NoAnswer | AddressNotAllowed))
    }

    /// Whether an operator has to fix something before the camera could be recorded.
    pub fn needs_attention(&self) -> bool {
        self.reason().is_some() && !self.is_overloaded && (self.is_lasting || self.grace_period().is_none())
    }

    /// For how long the camera may be unprotected before that needs attention. `None` unless its reason can pass by itself.
    pub fn grace_period(&self) -> Option<Duration> {
        match self.reason()? {
            UnprotectedReason::NoAnswer => Some(SILENCE_GRACE),
            UnprotectedReason::NoUplink | UnprotectedReason::TooManyCameras => Some(CAPACITY_GRACE),
            _ => None,
        }
    }

    fn reason(&self) -> Option<UnprotectedReason> {
        match self.protection {
            StandbyReadiness::Unprotected(why) => Some(why),
            _ => None,
        }
    }
}

fn cause(reason: UnprotectedReason) -> UnprotectedCause {
    match reason {
        UnprotectedReason::NoAnswer => UnprotectedCause::NoAnswer,
        UnprotectedReason::NoUplink => UnprotectedCause::NoUplink,
        UnprotectedReason::TooManyCameras => UnprotectedCause::TooManyCameras,
        UnprotectedReason::AddressNotAllowed => UnprotectedCause::AddressNotAllowed,
        UnprotectedReason::LogInRefused => UnprotectedCause::LoginRefused,
        UnprotectedReason::NoSuchStream => UnprotectedCause::NoSuchStream,
        UnprotectedReason::NoStream => UnprotectedCause::NoStream,
        UnprotectedReason::Unsupported => UnprotectedCause::Unsupported,
    }
}

fn describe(protection: StandbyReadiness) -> &'static str {
    match protection {
        StandbyReadiness::Recorded => "recorded by the standby",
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
                "NOT protected: its address isn't in an allowed network; allow that with `holdfast site allow`, or with \
                 camera_networks in the fleet file"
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
pub fn trial(tried: &StreamTestRecord) -> StreamTestOutcome {
    match tried.failure.as_ref().map(|failure| failure.problem) {
        None => StreamTestOutcome::Succeeded,
        Some(CameraFailureKind::NoSession) => StreamTestOutcome::NoSession,
        Some(CameraFailureKind::LogInRefused) => StreamTestOutcome::Failed(UnprotectedReason::LogInRefused),
        Some(CameraFailureKind::NoSuchStream) => StreamTestOutcome::Failed(UnprotectedReason::NoSuchStream),
        Some(CameraFailureKind::AddressNotAllowed) => {
            StreamTestOutcome::Failed(UnprotectedReason::AddressNotAllowed)
        }
        Some(CameraFailureKind::Unsupported) => StreamTestOutcome::Failed(UnprotectedReason::Unsupported),
        Some(CameraFailureKind::Down) => StreamTestOutcome::Failed(UnprotectedReason::NoStream),
    }
}
