//! Access to unfinished segments.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use wire::{LedgerId, SegmentNumber, SiteId, StreamId, UnixMicros};

use crate::live::{KeptPart, LivePart, LiveSegments};

/// The available part of an unfinished segment. There are several if parts are missing in between.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnfinishedSpan {
    pub ledger: LedgerId,
    pub segment: SegmentNumber,
    pub start: UnixMicros,
    /// The end of the available part.
    pub end: UnixMicros,
    /// Consecutive fragments, in order.
    pub fragments: Vec<UnfinishedFragment>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct UnfinishedFragment {
    /// Counted from 1.
    pub part: u32,
    /// Arrival of its first frame.
    pub start: UnixMicros,
    /// Does it begin with a keyframe?
    pub key: bool,
}

/// A source of unfinished segments.
pub trait UnfinishedSegments: Send + Sync {
    /// The unfinished segments of a stream.
    fn tails(&self, site: &SiteId, stream: &StreamId) -> Vec<UnfinishedSpan>;
    /// Reads a part; 0 is the header.
    fn read(&self, ledger: &LedgerId, segment: SegmentNumber, part: u32) -> Option<Bytes>;
}

/// For archives that nobody writes to.
#[derive(Clone, Copy, Debug, Default)]
pub struct NoUnfinishedSegments;

impl UnfinishedSegments for NoUnfinishedSegments {
    fn tails(&self, _: &SiteId, _: &StreamId) -> Vec<UnfinishedSpan> {
        Vec::new()
    }

    fn read(&self, _: &LedgerId, _: SegmentNumber, _: u32) -> Option<Bytes> {
        None
    }
}

/// The unfinished segments of a site's recorders.
#[derive(Clone, Debug)]
pub struct LiveUnfinishedSegments {
    live: Arc<LiveSegments>,
    site: SiteId,
}

impl LiveUnfinishedSegments {
    pub fn new(live: Arc<LiveSegments>, site: SiteId) -> Self {
        Self { live, site }
    }
}

impl UnfinishedSegments for LiveUnfinishedSegments {
    fn tails(&self, site: &SiteId, stream: &StreamId) -> Vec<UnfinishedSpan> {
        let mut segments: BTreeMap<_, Vec<&LivePart>> = BTreeMap::new();
        let kept = self.live.unfinished(site, stream);
        for part in kept.iter().map(KeptPart::description).filter(|part| part.part > 0) {
            segments.entry((part.ledger.clone(), part.segment)).or_default().push(part);
        }
        let span = |((ledger, segment), parts): (_, Vec<&LivePart>)| {
            let fragments = parts.iter().map(|part| UnfinishedFragment {
                part: part.part,
                start: part.start,
                key: part.key,
            });
            Some(UnfinishedSpan {
                ledger,
                segment,
                start: parts.iter().map(|part| part.start).min()?,
                end: parts.iter().map(|part| part.end).max()?,
                fragments: fragments.collect(),
            })
        };
        segments.into_iter().filter_map(span).collect()
    }

    fn read(&self, ledger: &LedgerId, segment: SegmentNumber, part: u32) -> Option<Bytes> {
        let is_wanted = |one: &LivePart| one.ledger == *ledger && one.segment == segment && one.part == part;
        let mut kept = self.live.unfinished(&self.site, &ledger.stream).into_iter();
        Some(kept.find(|kept| is_wanted(kept.description()))?.load()?.data.clone())
    }
}
