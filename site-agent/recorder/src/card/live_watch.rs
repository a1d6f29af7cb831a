//! Tells whether the live recording of a stream is well, so that a replay never harms it for long.

use std::time::Duration;

use wire::proto::RecordingState;
use wire::{StreamId, UnixMicros, clock};

use super::context::CardContext;
use crate::recording::virtual_server::StreamStatus;

const POLL: Duration = Duration::from_millis(250);
/// A recording has stalled if nothing has reached the disk for this long, plus two fragments.
const STALLED_AFTER: Duration = Duration::from_secs(3);

/// A live recording that was well when this was made.
pub(super) struct LiveWatch<'a> {
    context: &'a CardContext,
    stream: &'a StreamId,
    before: StreamStatus,
}

impl<'a> LiveWatch<'a> {
    pub(super) fn if_well(context: &'a CardContext, stream: &'a StreamId) -> Option<Self> {
        Some(Self { context, stream, before: status_if_well(context, stream)? })
    }

    /// It changes whenever the recording may have got a gap.
    pub(super) fn interruptions(&self) -> u64 {
        interruptions(&self.before)
    }

    /// Returns when the recording has stalled, lost frames or its session.
    pub(super) async fn disturbed(&self) {
        while self.undisturbed().is_some() {
            tokio::time::sleep(POLL).await;
        }
    }

    /// Waits until a frame that arrives from now on is on disk; `false` if the recording is disturbed instead.
    pub(super) async fn goes_on(&self) -> bool {
        let since = (clock::wall(), clock::now());
        let has_gone_on = |status: &StreamStatus| {
            // The clock may be set back meanwhile.
            status.last_durable_us > Some(since.0)
                || clock::now().saturating_duration_since(since.1) > patience(self.context)
        };
        while let Some(status) = self.undisturbed() {
            if has_gone_on(&status) {
                return true;
            }
            tokio::time::sleep(POLL).await;
        }
        false
    }

    fn undisturbed(&self) -> Option<StreamStatus> {
        let is_same =
            |now: &StreamStatus| interruptions(now) == self.interruptions() && now.holes == self.before.holes;
        status_if_well(self.context, self.stream).filter(is_same)
    }
}

fn interruptions(status: &StreamStatus) -> u64 {
    status.connects + status.write_errors
}

fn patience(context: &CardContext) -> Duration {
    STALLED_AFTER + 2 * context.fragment
}

fn status_if_well(context: &CardContext, stream: &StreamId) -> Option<StreamStatus> {
    let is_fresh = |durable: UnixMicros| clock::wall().since(durable) < patience(context);
    let is_well = |status: &StreamStatus| {
        status.state == RecordingState::Recording && status.last_durable_us.is_some_and(is_fresh)
    };
    context.statuses.get(stream).filter(is_well)
}
