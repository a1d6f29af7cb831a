//! Names a disk that can't keep up, since its camera would otherwise get the blame.

use std::time::Duration;

use api::status::Disk;
use wire::UnixMicros;
use wire::proto::GapCause;

use super::Recorder;

/// Only the disk holds a recorder up for this long with one frame.
const HELD_UP_MIN: Duration = Duration::from_millis(250);
/// A hole is found only after the frames before it, which may take this long once the camera's queue has room again.
const HOLE_FOUND_WITHIN: Duration = Duration::from_secs(10);
/// Shorter than the time after which a status calls a camera stalled, so that the reason is known by then.
const LAG_NOTED_AFTER: Duration = Duration::from_secs(3);

impl Recorder {
    /// Notes that the camera's queue is full after an input that `took` this long. The camera then drops frames.
    pub(super) fn note_full_queue(&mut self, took: Duration) {
        if took >= HELD_UP_MIN {
            self.overrun_at = Some(wire::clock::now());
        }
    }

    /// Returns the cause of a hole that was just found if it is the disk, which the status then names too.
    pub(super) fn blame_disk_for_hole(&self) -> Option<(GapCause, String)> {
        self.overrun_at.filter(|at| wire::clock::now() < *at + HOLE_FOUND_WITHIN)?;
        if let Some(open) = &self.open {
            open.note_too_slow();
        }
        Some((GapCause::DiskFailed, Disk::TOO_SLOW.to_owned()))
    }

    /// Says why no new footage counts as recorded, if the syncs lag far behind what is written up to `written`. The next part takes
    /// the remark away.
    pub(super) fn note_lagging_syncs(&self, written: UnixMicros) {
        let mut status = self.context.status.lock();
        let lags = status.last_durable_us.is_some_and(|synced| written.since(synced) >= LAG_NOTED_AFTER);
        if self.is_disk_slow && lags {
            "the disk takes seconds to sync what is written".clone_into(&mut status.detail);
        }
    }
}
