//! What a site's session knows about its archive.

use std::time::Instant;

use crate::chain::ChainHead;
use crate::{LedgerId, RangeSet, SegmentNumber, Seq};

/// A ledger of the site at the beginning of a session.
#[derive(Clone, Debug)]
pub struct LedgerSummary {
    pub ledger: LedgerId,
    /// The seq of the next entry.
    pub next: Seq,
    /// The chain's head before that entry.
    pub head: ChainHead,
    /// Ended: no entries will be added.
    pub ended: bool,
    /// Entries whose footage was deleted at the site.
    pub gone: RangeSet,
    /// Entries that a vault has acknowledged in any connection: it has stored them, or doesn't want them.
    pub acked: RangeSet,
    /// When the run that wrote it began.
    pub opened: crate::UnixMicros,
}

/// The sender's chain head before an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OwnHead {
    Known(ChainHead),
    /// The entries on both sides of it were pruned, so there is nothing to compare.
    Pruned,
    /// It matches no head of the hub.
    Unknown,
}

impl From<Option<ChainHead>> for OwnHead {
    fn from(head: Option<ChainHead>) -> Self {
        head.map_or(Self::Unknown, Self::Known)
    }
}

/// A part that waits to be sent live. Its bytes are kept by the caller.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LivePart {
    pub segment: SegmentNumber,
    pub part: u32,
    /// When its first frame arrived, by the monotonic clock.
    pub since: Instant,
}
