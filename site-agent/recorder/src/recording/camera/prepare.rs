//! Connects to cameras in advance, without using up a session.
//!
//! After DESCRIBE the connection is open, the login is done and the streams are known; only SETUP and PLAY remain. No
//! SETUP is sent: cameras have few sessions, and one that doesn't play would occupy the camera for about a minute.
//!
//! It also tests address, login, path and encoding without disturbing whoever records the camera.

use std::time::{Duration, Instant};

use super::CameraSessionOptions;
use super::connect::{describe, video};
use super::failure::{CameraFailureKind, Failure, FailureContext};
use crate::source::rtsp::Described;

/// Cameras close idle connections after about a minute, some sooner.
const FRESH_FOR: Duration = Duration::from_secs(20);

/// A connection to a camera after DESCRIBE.
pub struct DescribedSession {
    session: Described,
    since: Instant,
}

impl DescribedSession {
    /// The session, unless the camera has probably closed it.
    pub(super) fn fresh(self) -> Option<Described> {
        (wire::clock::now().saturating_duration_since(self.since) < FRESH_FOR).then_some(self.session)
    }
}

/// Why a camera can't be recorded.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct CameraUnavailable {
    pub problem: CameraFailureKind,
    /// As in [`super::CameraEvent::Down`].
    pub detail: String,
}

/// Sends DESCRIBE and closes the connection.
pub async fn test_stream(task: CameraSessionOptions) -> Result<(), CameraUnavailable> {
    let context = FailureContext::new(&task.stream.url, task.stream.credentials.is_some());
    let described = describe(&task, &context).await;
    let video = described.and_then(|described| video(&described, &context));
    video.map(drop).map_err(|Failure { problem, detail, .. }| CameraUnavailable { problem, detail })
}

/// Connects to a camera in advance. Doesn't retry: `None` if it fails.
pub async fn prepare(task: CameraSessionOptions) -> Option<DescribedSession> {
    let context = FailureContext::new(&task.stream.url, task.stream.credentials.is_some());
    match describe(&task, &context).await {
        Ok(session) => {
            crate::onvif::discover_in_background(task.onvif()); // the login was accepted
            Some(DescribedSession { session, since: wire::clock::now() })
        }
        Err(failure) => {
            tracing::info!(
                stream = %task.stream.id, why = failure.detail,
                "standby can't pre-connect to the camera: a failover may take longer"
            );
            None
        }
    }
}
