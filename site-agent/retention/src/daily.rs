//! Remembers across restarts when a daily chore was last done.

use std::path::PathBuf;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use service::state_file::{StateFile, VersionedState};
use wire::UnixMicros;

const DAY: Duration = Duration::from_secs(24 * 3600);

#[derive(Serialize, Deserialize)]
struct LastDone {
    at_us: UnixMicros,
}

impl VersionedState for LastDone {}

/// For chores that lose nothing if they are done too early. A wrong clock makes one due, and never postpones it.
pub struct Daily {
    file: StateFile<LastDone>,
    last: UnixMicros,
}

impl Daily {
    /// Without a file, the first day begins `now`. Blocks.
    pub fn open(file: PathBuf, now: UnixMicros) -> Self {
        let mut daily = Self { file: StateFile::new(file), last: now };
        match daily.file.load() {
            Ok(Some(done)) => daily.last = done.at_us,
            Ok(None) => daily.done(now),
            Err(_) => daily.last = now - DAY,
        }
        daily
    }

    pub fn is_due(&self, now: UnixMicros) -> bool {
        // A clock that is corrected goes back a little.
        now.since(self.last) >= DAY || self.last.since(now) >= DAY / 24
    }

    /// Blocks.
    pub fn done(&mut self, now: UnixMicros) {
        self.last = now;
        if let Err(error) = self.file.save_unsynced(&LastDone { at_us: now }) {
            tracing::warn!(target: "archive::retention::daily", file = %self.file.path().display(), %error, "can't note that a daily chore is done");
        }
    }
}
