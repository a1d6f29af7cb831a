//! Connects to cameras in advance, without using up a session.
//!
//! After DESCRIBE the connection is open, the login is done and the streams are known; only SETUP and PLAY remain. No
//! SETUP is sent: cameras have few sessions, and one that doesn't play would occupy the camera for about a minute.
//!
//! It also tests address, login, path and encoding without disturbing whoever records the camera.

use std::time::{Duration, Instant};

use super::CameraSessionOptions;
use super::backoff::CameraBackoff;
use super::connect::{describe, video};
use super::failure::{CameraFailureKind, Failure, FailureContext};
use crate::settings::Schedule;
use crate::source::device::{ConnectionUse, RoomFor};
use crate::source::probe::CLOSING_TIME;
use crate::source::rtsp::Described;

/// Cameras close idle connections after about a minute, some sooner.
const FRESH_FOR: Duration = Duration::from_secs(20);
/// A trial that is turned away gets the probe's connection for this long.
const PROBE_SUSPENDED_FOR: Duration = Duration::from_secs(1);
/// A recording that is turned away asks for the probe's connection until its next attempt.
pub(super) const ROOM_LEASE: Duration = Duration::from_millis(2_500);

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

/// Sends DESCRIBE and closes the connection. It tries once more if the device may only be slow, or if this machine's probe may
/// have its last connection.
pub async fn test_stream(task: CameraSessionOptions) -> Result<(), CameraUnavailable> {
    let device = task.device();
    let outcome = match describe_video(&task).await {
        Err(failure) if failure.is_turned_away && device.has(ConnectionUse::Probe) => {
            device.suspend_probe(PROBE_SUSPENDED_FOR);
            tokio::time::sleep(CLOSING_TIME).await;
            describe_video(&task).await
        }
        Err(failure) if failure.is_slow => describe_video(&task).await,
        outcome => outcome,
    };
    outcome.map_err(|Failure { problem, detail, .. }| CameraUnavailable { problem, detail })
}

/// Sends DESCRIBE until the camera offers its video, with the delays of a recording, and only within the camera's hours.
pub async fn until_described(task: CameraSessionOptions) {
    let mut backoff = CameraBackoff::new(task.seed);
    loop {
        if task.pause().is_some() {
            tokio::time::sleep(Schedule::next_check()).await;
            continue;
        }
        let Err(failure) = describe_video(&task).await else { return };
        task.observer.set_turned_away(failure.is_turned_away);
        if failure.is_turned_away {
            task.device().ask_for_room(RoomFor::Other, ROOM_LEASE);
        }
        tokio::time::sleep(backoff.wait(failure.retry, Duration::ZERO)).await;
    }
}

async fn describe_video(task: &CameraSessionOptions) -> Result<(), Failure> {
    let context = FailureContext::new(&task.stream.url, task.stream.credentials.is_some());
    video(&describe(task, &context).await?, &context)?;
    task.device().note_success(&task.stream);
    Ok(())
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
