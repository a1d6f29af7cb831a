//! Remembers across restarts when a daily chore was last done.

use std::path::PathBuf;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use service::state_file::{StateFile, VersionedState};
use wire::UnixMicros;

const DAY: Duration = Duration::from_secs(24 * 3600);

/// The content of the file: when the chore was last done.
#[derive(Serialize, Deserialize)]
struct LastDone {
    at_us: UnixMicros,
}

impl VersionedState for LastDone {}

/// Says when a daily chore is due. A wrong clock makes the chore due and never postpones it, so this suits only chores that lose
/// nothing if they are done too early.
pub struct DailySchedule {
    file: StateFile<LastDone>,
    last: UnixMicros,
}

impl DailySchedule {
    /// Reads from `file` when the chore was last done. Without a file, the first day begins `now`; with an unreadable one, the
    /// chore is due. Blocks for the disk.
    pub fn open(file: PathBuf, now: UnixMicros) -> Self {
        let mut daily = Self { file: StateFile::new(file), last: now };
        match daily.file.load() {
            Ok(Some(done)) => daily.last = done.at_us,
            Ok(None) => daily.done(now),
            Err(_) => daily.last = now - DAY,
        }
        daily
    }

    /// Returns whether a day has passed since the chore was done, or the clock has gone back by an hour or more.
    pub fn is_due(&self, now: UnixMicros) -> bool {
        // A clock that is corrected goes back a little.
        now.since(self.last) >= DAY || self.last.since(now) >= DAY / 24
    }

    /// Notes in the file that the chore was done `now`. A failure is only logged. Blocks for the disk.
    pub fn done(&mut self, now: UnixMicros) {
        self.last = now;
        if let Err(error) = self.file.save_unsynced(&LastDone { at_us: now }) {
            tracing::warn!(target: "archive::retention::daily", file = %self.file.path().display(), %error, "can't note that a daily chore is done");
        }
    }
}
