//! What remains of pruned entries: pieces, each with the chain's head after it and the extents of its entries. A peer
//! that lacks these entries gets the piece in their place. Pure.

use std::collections::BTreeSet;
use std::mem::discriminant;
use std::ops::Range;

use bytes::Bytes;
use prost::Message;
use wire::chain::ChainHead;
use wire::entry::{Entry, EntryError};
use wire::{LedgerId, SegmentNumber, Seq, TimeRange, UnixMicros};

use super::clock_step::ClockStep;
use super::extent::{DETAIL_CHARS_MAX, Extent, ExtentKind};
use super::ledger_ending::LedgerEnding;

/// The longest [`PrunedEntries::extents`].
pub const PRUNED_BYTES_MAX: usize = 256 << 10;
/// The most entries that one [`PrunedEntries`] stands for.
pub const PRUNED_ENTRIES_MAX: u64 = 1 << 20;
/// Larger pieces aren't joined, since timelines read a ledger's last one.
const JOINED_BYTES_MAX: usize = 4 << 10;
/// Of a tombstone's ranges. Retention writes far fewer.
const DELETED_RANGES_MAX: usize = 1024;

/// Stands for the entries `first..next` of a ledger, which were pruned.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PrunedEntries {
    pub first: Seq,
    pub next: Seq,
    /// The hash chain's head before `next`.
    pub head: ChainHead,
    /// What timelines need of them. Only archives read it.
    pub extents: Bytes,
}

impl PrunedEntries {
    /// Fails for what no correct archive sends.
    pub fn check(&self) -> Result<(), EntryError> {
        Piece::received(self).map(drop)
    }
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct Piece {
    #[prost(uint64, tag = "1")]
    pub(crate) first: u64,
    #[prost(uint64, tag = "2")]
    pub(crate) next: u64,
    #[prost(bytes = "vec", tag = "3")]
    pub(crate) head: Vec<u8>,
    #[prost(message, repeated, tag = "4")]
    pub(crate) extents: Vec<Extent>,
    #[prost(message, required, tag = "5")]
    pub(crate) ending: LedgerEnding,
    /// The latest time in any entry since the clock was last adjusted.
    #[prost(int64, optional, tag = "6")]
    pub(crate) last_us: Option<i64>,
    /// When the run began, if the clock was adjusted.
    #[prost(int64, optional, tag = "7")]
    pub(crate) opened_us: Option<i64>,
    /// One more than the highest number of a segment.
    #[prost(uint64, tag = "8")]
    pub(crate) numbers_end: u64,
}

/// The fields of a [`Piece`] that tell how its entries end. A report on a year reads them of every run.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct PieceEnding {
    #[prost(uint64, tag = "1")]
    pub(crate) first: u64,
    #[prost(uint64, tag = "2")]
    pub(crate) next: u64,
    #[prost(message, required, tag = "5")]
    pub(crate) ending: LedgerEnding,
}

impl Piece {
    fn of(seq: Seq, head: ChainHead, entry: &Entry) -> Self {
        let (segments, bytes) = entry.segment().map_or((0, 0), |segment| (1, segment.bytes));
        let mut extent = Extent::of(seq, entry).map(|extent| Extent {
            pruned: true,
            segments,
            bytes,
            other_device: None,
            ..extent
        });
        if let Some(Extent { kind: Some(ExtentKind::Deletion(deleted)), .. }) = &mut extent {
            deleted.seqs.truncate(DELETED_RANGES_MAX);
        }
        // Archives from before times were checked may contain others, which no peer would accept.
        let plausible = |us: i64| UnixMicros(us).clamp_to_plausible().0;
        if let Some(extent) = &mut extent {
            (extent.start_us, extent.end_us) =
                (plausible(extent.start_us), plausible(extent.end_us.max(extent.start_us)));
        }
        let ending = LedgerEnding::of(entry);
        let (last_us, stopped_us) = (ending.last_us.map(plausible), ending.stopped_us.map(plausible));
        Self {
            first: seq.0,
            next: seq.0 + 1,
            head: head.0.to_vec(),
            extents: extent.into_iter().collect(),
            ending: LedgerEnding { last_us, stopped_us, ..ending },
            last_us: super::query::span_of(entry).map(|time| plausible(time.end.0)),
            opened_us: ClockStep::of(entry).map(|step| plausible(step.recording_since_us.0)),
            numbers_end: entry.segment().map_or(0, |segment| segment.number.saturating_add(1)),
        }
    }

    pub(crate) fn seqs(&self) -> Range<u64> {
        self.first..self.next
    }

    pub(crate) fn head(&self) -> Option<ChainHead> {
        ChainHead::from_bytes(&self.head)
    }

    /// The time that its extents cover.
    pub(super) fn span(&self) -> Option<TimeRange> {
        let start = self.extents.iter().map(Extent::start).min()?;
        Some(TimeRange::new(start, self.extents.iter().map(|extent| extent.end().max(extent.start())).max()?))
    }

    pub(super) fn can_join(&self, later: &Self) -> bool {
        self.next == later.first
            && self.encoded_len() <= JOINED_BYTES_MAX
            && later.next - self.first <= PRUNED_ENTRIES_MAX
    }

    /// Adds the piece that follows. No extent of segments goes on across one of `cuts`, where their state changes: without
    /// the entries, nobody could say later at which time that is.
    pub(super) fn join(&mut self, later: Self, cuts: &BTreeSet<u64>) {
        let kind = |extent: &Extent| extent.kind.as_ref().map(discriminant);
        for new in later.extents {
            let latest = self.extents.iter_mut().rev().find(|extent| kind(extent) == kind(&new));
            let is_cut = |latest: &Extent| {
                matches!(new.kind, Some(ExtentKind::Segments(_)))
                    && cuts.range(latest.last_seq + 1..).next().is_some_and(|cut| *cut <= new.first_seq)
            };
            if !latest.is_some_and(|latest| !is_cut(latest) && latest.try_extend(&new)) {
                self.extents.push(new);
            }
        }
        (self.next, self.head) = (later.next, later.head);
        self.ending = self.ending.followed_by(later.ending);
        self.last_us =
            if later.opened_us.is_some() { later.last_us } else { self.last_us.max(later.last_us) };
        self.opened_us = later.opened_us.or(self.opened_us);
        self.numbers_end = self.numbers_end.max(later.numbers_end);
    }

    /// For an archive that has the entries before `first`. Extents keep their times, since those of single entries are gone.
    pub(super) fn starting_at(mut self, first: u64) -> Self {
        self.first = self.first.max(first);
        self.extents.retain(|extent| extent.last_seq >= first);
        self.extents.iter_mut().for_each(|extent| extent.first_seq = extent.first_seq.max(first));
        self
    }

    /// What is left before and after some of its entries that are back. `head` is the one before them.
    pub(super) fn without(self, first: u64, head: ChainHead, entries: &[Entry]) -> Vec<Self> {
        let next = first + entries.len() as u64;
        let mut before = Self { first: self.first, next: first, head: head.0.to_vec(), ..Self::default() };
        let mut after = Self { extents: Vec::new(), ..self.clone() }.starting_at(next);
        let returned: Vec<_> =
            (first..).zip(entries).filter_map(|(seq, entry)| Extent::of(Seq(seq), entry)).collect();
        for extent in self.extents {
            // Its entries adjoin, so those that are back tell where the others end and begin.
            let is_own = |one: &&Extent| {
                one.kind.as_ref().map(discriminant) == extent.kind.as_ref().map(discriminant)
                    && !matches!(one.kind, Some(ExtentKind::Deletion(_)))
                    && extent.seqs().contains(&one.first_seq)
            };
            let within = |us: i64| us.min(extent.end_us).max(extent.start_us);
            if extent.first_seq < first {
                let end_us = returned.iter().find(is_own).map_or(extent.end_us, |one| within(one.start_us));
                before.extents.push(Extent {
                    last_seq: extent.last_seq.min(first - 1),
                    ..extent.during(extent.start_us, end_us)
                });
            }
            if extent.last_seq >= next {
                let start_us =
                    returned.iter().rfind(is_own).map_or(extent.start_us, |one| within(one.end_us));
                after.extents.push(Extent {
                    first_seq: extent.first_seq.max(next),
                    ..extent.during(start_us, extent.end_us)
                });
            }
        }
        let recorded =
            before.extents.iter().filter(|extent| !matches!(extent.kind, Some(ExtentKind::Deletion(_))));
        let last_us = recorded.max_by_key(|extent| extent.last_seq).map(|extent| extent.end_us);
        before.ending = LedgerEnding { last_us, by_recorder: last_us.is_some(), ..LedgerEnding::default() };
        (before.last_us, before.numbers_end) = (before.span().map(|time| time.end.0), self.numbers_end);
        [before, after].into_iter().filter(|piece| piece.first < piece.next).collect()
    }

    /// `None` if its head is damaged. Always within the limits of [`Self::received`], which a forged piece that was cut
    /// since may exceed.
    pub(super) fn to_send(&self) -> Option<PrunedEntries> {
        let mut rest = Self { first: 0, next: 0, head: Vec::new(), ..self.clone() };
        rest.extents.truncate(extents_max(self.seqs()));
        while rest.encoded_len() > PRUNED_BYTES_MAX && !rest.extents.is_empty() {
            rest.extents.truncate(rest.extents.len() * 7 / 8);
        }
        let extents = rest.encode_to_vec().into();
        Some(PrunedEntries { first: Seq(self.first), next: Seq(self.next), head: self.head()?, extents })
    }

    pub(super) fn received(pruned: &PrunedEntries) -> Result<Self, EntryError> {
        let (first, next) = (pruned.first.0, pruned.next.0);
        if first >= next || next - first > PRUNED_ENTRIES_MAX {
            return Err(EntryError::Invalid("a pruned range is empty or too long"));
        }
        if pruned.extents.len() > PRUNED_BYTES_MAX {
            return Err(EntryError::Invalid("a pruned range has too many extents"));
        }
        let piece = Self { first, next, head: pruned.head.0.to_vec(), ..Self::decode(&*pruned.extents)? };
        let of_extents = piece.extents.iter().flat_map(|extent| [extent.start_us, extent.end_us]);
        let others = [piece.last_us, piece.opened_us, piece.ending.last_us, piece.ending.stopped_us];
        if let Some(at) =
            of_extents.chain(others.into_iter().flatten()).find(|at| !UnixMicros(*at).is_plausible())
        {
            return Err(EntryError::Time(at));
        }
        let is_valid = |extent: &Extent| {
            let says_something = match &extent.kind {
                Some(ExtentKind::Segments(_)) => extent.start_us <= extent.end_us,
                Some(ExtentKind::Gap(gap)) => {
                    extent.start_us <= extent.end_us && gap.detail.chars().count() <= DETAIL_CHARS_MAX
                }
                Some(ExtentKind::Deletion(deleted)) => {
                    deleted.seqs.len() <= DELETED_RANGES_MAX
                        && LedgerId::from_proto(deleted.ledger.as_ref()).is_ok()
                }
                None => false,
            };
            let is_inside =
                first <= extent.first_seq && extent.first_seq <= extent.last_seq && extent.last_seq < next;
            says_something && is_inside && extent.pruned
        };
        if piece.extents.len() > extents_max(first..next) || !piece.extents.iter().all(is_valid) {
            return Err(EntryError::Invalid("a pruned range has an extent that doesn't fit it"));
        }
        Ok(piece)
    }
}

/// Each extent is a row. One of each kind may have begun before the range.
fn extents_max(seqs: Range<u64>) -> usize {
    usize::try_from(seqs.end.saturating_sub(seqs.start)).unwrap_or(usize::MAX).saturating_add(3)
}

/// Consecutive entries that may be pruned, as read before the change.
#[derive(Debug, Default)]
pub struct Prunable {
    pub(super) entries: Vec<PrunableEntry>,
    extent_bytes: usize,
}

#[derive(Debug)]
pub(super) struct PrunableEntry {
    pub(super) piece: Piece,
    pub(super) number: Option<SegmentNumber>,
    pub(super) span: Option<TimeRange>,
    pub(super) bytes: u64,
}

impl Prunable {
    /// `head` is the one after the entry.
    pub fn push(&mut self, seq: Seq, head: ChainHead, entry: &Entry) {
        let piece = Piece::of(seq, head, entry);
        self.extent_bytes += piece.extents.iter().map(|extent| extent.encoded_len() + 4).sum::<usize>();
        let number = entry.segment().map(|segment| SegmentNumber(segment.number));
        let (span, bytes) = (super::query::span_of(entry), entry.bytes().len() as u64);
        self.entries.push(PrunableEntry { piece, number, span, bytes });
    }

    /// With more, its piece might exceed [`PRUNED_BYTES_MAX`].
    pub fn is_full(&self) -> bool {
        self.extent_bytes >= PRUNED_BYTES_MAX / 2
    }

    pub fn seqs(&self) -> Range<u64> {
        let ends = self.entries.first().zip(self.entries.last());
        ends.map_or(0..0, |(first, last)| first.piece.first..last.piece.next)
    }

    pub fn numbers(&self) -> impl Iterator<Item = SegmentNumber> + '_ {
        self.entries.iter().filter_map(|entry| entry.number)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Extents that all claim the whole range, as no correct archive writes them.
    fn forged(extents: usize, next: u64) -> Piece {
        let kind = Some(ExtentKind::Segments(0));
        let extent = Extent { last_seq: next - 1, kind, pruned: true, ..Extent::default() };
        let piece = Piece { next, head: vec![0; 32], extents: vec![extent; extents], ..Piece::default() };
        assert!(piece.encoded_len() < PRUNED_BYTES_MAX);
        Piece::received(&piece.to_send().unwrap()).unwrap()
    }

    #[test]
    fn what_is_left_of_a_forged_piece_can_still_be_passed_on() {
        let too_many = forged(100, 100).starting_at(98);
        let too_long = forged(25_000, 100_000).starting_at(50_000);
        assert!(too_many.extents.len() == 100 && too_long.encoded_len() > PRUNED_BYTES_MAX);
        for piece in [too_many, too_long] {
            let passed_on = Piece::received(&piece.to_send().unwrap()).unwrap();
            assert!(passed_on.seqs() == piece.seqs() && !passed_on.extents.is_empty());
        }
    }
}
