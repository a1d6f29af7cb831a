//! What a node remembers about the store while it runs.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use archive::{AppliedSummary, Listed, Pack};
use bytes::Bytes;
use parking_lot::Mutex;
use wire::{LedgerId, RangeSet, Seq};

use crate::listing_start::ListingStart;
use crate::pending_summary::PendingSummary;

/// Segments that were read from the store last. A player asks for one part by part.
const RECENT_BYTES_MAX: usize = 64 << 20;

#[derive(Default)]
pub(crate) struct SiteState {
    /// One upload at a time. It has the packs that the last one couldn't name in an index object.
    pub(crate) uploading: tokio::sync::Mutex<Vec<UploadedPack>>,
    pub(crate) listing: tokio::sync::Mutex<()>,
    /// One object at a time. It is taken before `following`.
    pub(crate) applying: Mutex<Option<PendingSummary>>,
    pub(crate) following: Mutex<Following>,
    /// The generation of the store for which all earlier packs are marked as lost.
    pub(crate) withdrawn: tokio::sync::Mutex<u32>,
    /// Held footage that the store has lost. It is uploaded before all other.
    pub(crate) urgent: Mutex<BTreeMap<LedgerId, RangeSet>>,
}

pub(crate) struct UploadedPack {
    pub(crate) ledger: LedgerId,
    pub(crate) pack: Pack,
    /// Before its upload, by the clock that also runs while the machine sleeps.
    pub(crate) boot_us: u64,
}

#[derive(Default)]
pub(crate) struct Following {
    /// Index objects that lack predecessors.
    pub(crate) waiting: BTreeSet<String>,
    /// How many objects were still waiting at the end of the last listing.
    pub(crate) orphans: usize,
    pub(crate) unreadable: BTreeSet<String>,
    /// How many keys this node had at its last complete listing.
    pub(crate) keys_tried: usize,
    /// Newer than what the archive has noted.
    pub(crate) listed: Option<Listed>,
    /// `None` until this node has listed the site since its start.
    pub(crate) start: Option<ListingStart>,
    /// While it is applied.
    pub(crate) summary: Option<AppliedSummary>,
}

#[derive(Default)]
pub(crate) struct RecentSegments(VecDeque<(LedgerId, Seq, Bytes)>);

impl RecentSegments {
    pub(crate) fn get(&self, ledger: &LedgerId, seq: Seq) -> Option<Bytes> {
        self.0.iter().rev().find(|(of, at, _)| *at == seq && of == ledger).map(|(_, _, bytes)| bytes.clone())
    }

    pub(crate) fn insert(&mut self, ledger: &LedgerId, seq: Seq, bytes: Bytes) {
        self.0.push_back((ledger.clone(), seq, bytes));
        // A small segment counts for more, which limits their number.
        let size = |bytes: &Bytes| bytes.len().max(RECENT_BYTES_MAX / 1024);
        let mut total: usize = self.0.iter().map(|(_, _, bytes)| size(bytes)).sum();
        while total > RECENT_BYTES_MAX && self.0.len() > 1 {
            total -= self.0.pop_front().map_or(0, |(_, _, bytes)| size(&bytes));
        }
    }
}
