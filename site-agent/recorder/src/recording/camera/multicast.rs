//! Falls back to unicast when multicast fails, and keeps a camera sending for the viewers of its group.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use super::CameraSessionOptions;
use crate::onvif::{self, MulticastAnswer};
use crate::source::stream::quirks::Transport;

const START_INTERVAL: Duration = Duration::from_secs(10);
/// In each session, at a camera whose ONVIF service doesn't answer.
const START_ATTEMPTS_MAX: u32 = 6;

/// Chooses the transport of each session of one stream. After multicast has failed, one session uses unicast.
#[derive(Default)]
pub(super) struct TransportChoice {
    /// What was configured for the latest session, if that is multicast.
    configured: Option<Arc<CameraSessionOptions>>,
    falls_back: bool,
}

impl TransportChoice {
    pub(super) fn next_session(
        &mut self,
        configured: &Arc<CameraSessionOptions>,
    ) -> Arc<CameraSessionOptions> {
        let is_multicast = configured.quirks().transport == Transport::Multicast;
        let before = std::mem::replace(&mut self.configured, is_multicast.then(|| configured.clone()));
        if let Some(before) =
            before.filter(|before| !is_multicast || before.stream.url != configured.stream.url)
        {
            self.falls_back = false;
            before.observer.set_multicast(None);
            stop_sending(&before);
        }
        if self.falls_back { configured.with_transport(Transport::Tcp) } else { configured.clone() }
    }

    /// `failure` is that of multicast. Returns whether the next session is a fallback, which needn't wait.
    pub(super) fn session_ended(&mut self, failure: Option<String>, had_frames: bool) -> bool {
        let Some(task) = &self.configured else { return false };
        let was_fallback = std::mem::replace(&mut self.falls_back, failure.is_some());
        if let Some(why) = failure {
            tracing::warn!(stream = %task.stream.id, "the camera {why}; trying unicast");
            task.observer.set_multicast(Some(Err(why)));
        } else if was_fallback && !had_frames {
            task.observer.set_multicast(None); // the camera itself is down
        }
        self.falls_back
    }
}

fn stop_sending(task: &CameraSessionOptions) {
    let Some(group) = task.observer.replace_lasting_group(None) else { return };
    let stream = task.stream.id.clone();
    onvif::set_multicast(task.onvif(), group, false, move |answer| {
        if let MulticastAnswer::Declined(why) = answer {
            tracing::warn!(%stream, %group, why, "the camera goes on multicasting: switch that off in its settings");
        }
    });
}

/// Asks a camera to send without any session, until it has answered. Lasts for one session.
pub(super) struct SendingRequest {
    group: SocketAddr,
    is_answered: Arc<AtomicBool>,
    attempts: u32,
    due: Instant,
}

impl SendingRequest {
    /// `None` for a trial, and for a partner: only the camera's own site changes it.
    pub(super) fn new(task: &CameraSessionOptions, group: SocketAddr, now: Instant) -> Option<Self> {
        let may_change = !task.is_trial && task.stream.memory().is_some();
        may_change.then(|| Self { group, is_answered: Arc::default(), attempts: 0, due: now })
    }

    pub(super) fn send_if_due(&mut self, task: &CameraSessionOptions, now: Instant) {
        if now < self.due || self.attempts == START_ATTEMPTS_MAX || self.is_answered.load(Ordering::Relaxed) {
            return;
        }
        (self.attempts, self.due) = (self.attempts + 1, now + START_INTERVAL);
        let (group, is_answered) = (self.group, self.is_answered.clone());
        let (stream, observer) = (task.stream.id.clone(), task.observer.clone());
        onvif::set_multicast(task.onvif(), group, true, move |answer| {
            is_answered.store(true, Ordering::Relaxed);
            observer.replace_lasting_group(matches!(answer, MulticastAnswer::Done).then_some(group));
            if let MulticastAnswer::Declined(why) = answer {
                tracing::warn!(%stream, %group, why, "the camera may stop multicasting while no recorder is connected");
            }
        });
    }
}
