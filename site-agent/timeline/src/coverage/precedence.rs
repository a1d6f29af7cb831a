//! Which of two recordings of the same time is shown.
//!
//! A recorder reports its own times, so anybody with its certificate can claim any time. But nobody can
//! change when the archive learned of a recording. So recordings that arrived while they were made come
//! first, then later ones in the order of their arrival.
//!
//! If a site's recorder and its standby record at the same time, both send while they record. Then neither
//! is preferred, so that the timeline doesn't switch between them with every segment. (Two runs of the
//! site's own recorder can't overlap; there, the first always counts.) The same applies to a site that
//! sends after an outage, when all its entries arrive together.
//!
//! If the site's own recorder has two recordings of the same time, its clock must have been wrong. The
//! recording whose clock was compared with the hub's is preferred.

use std::time::Duration;

use wire::UnixMicros;

use super::RecordedSegment;

/// An entry that arrives within this time after its end was sent while it was recorded.
const PROMPT: Duration = Duration::from_secs(120);
/// How long before its start a recording may arrive. One that is further in the future could have been forged beforehand.
const AHEAD_MAX: Duration = Duration::from_secs(120);

/// Ranks a recording by when the archive learned of it. The recording with the lowest value is shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Precedence {
    /// The recording arrived while it was made, or before arrival times were stored.
    Prompt,
    /// The recording arrived afterwards, at this time.
    Late(UnixMicros),
    /// The recording arrived before it can have been made.
    Premature,
}

impl RecordedSegment {
    pub(super) fn precedence(&self) -> Precedence {
        match self.received {
            Some(received) if self.start > received + AHEAD_MAX => Precedence::Premature,
            Some(received) if received > self.end + PROMPT => Precedence::Late(received),
            _ => Precedence::Prompt,
        }
    }
}
