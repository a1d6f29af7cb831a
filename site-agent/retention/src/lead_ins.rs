//! Extends holds back to the keyframes that their first pictures need, which may be in earlier segments.

use std::time::{Duration, Instant};

use archive::ArchiveReader;

use super::plan::Hold;

/// A hold may be placed before its footage has entries, so its lead-in is looked for again after this time.
const VALID_FOR: Duration = Duration::from_secs(30);

/// The holds as they were last extended, since steps follow each other too quickly to ask the index in each.
#[derive(Default)]
pub(crate) struct HeldLeadIns {
    given: Vec<Hold>,
    extended: Vec<Hold>,
    valid_until: Option<Instant>,
}

impl HeldLeadIns {
    /// Returns the holds with their lead-ins. One whose entries can't be read stays as it is, so that the disk doesn't fill up.
    pub(crate) fn extend(&mut self, archive: &ArchiveReader, holds: &[Hold]) -> Vec<Hold> {
        let now = wire::clock::now();
        if self.given != holds || self.valid_until.is_none_or(|until| now >= until) {
            let extend = |hold: &Hold| {
                let is_held = |camera: &str| hold.cameras.is_empty() || hold.cameras.contains(camera);
                let time =
                    archive.with_lead_in_of_cameras(&hold.site, is_held, hold.time).unwrap_or(hold.time);
                Hold { time, ..hold.clone() }
            };
            self.extended = holds.iter().map(extend).collect();
            self.given = holds.to_vec();
            self.valid_until = Some(now + VALID_FOR);
        }
        self.extended.clone()
    }
}
