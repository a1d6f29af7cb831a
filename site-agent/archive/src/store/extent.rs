//! Extents: consecutive entries of a ledger that say the same about adjoining times. A day of undisturbed
//! recording is one extent, and so is a day without a camera, or a day of deletions.
//!
//! An extent describes only entries, which never change, and is written in the same batch as they are. Whether
//! footage is here, damaged or deleted is looked up in the ledger's record when the extent is read. So there is
//! nothing to invalidate. Pure.

use std::mem::discriminant;
use std::time::Duration;

use api::fetches::Amount;
use wire::entry::Entry;
use wire::proto::entry::Kind;
use wire::proto::{self, GapCause};
use wire::{LedgerId, Seq, TimeRange, UnixMicros};

/// Extents stop growing at this length, so that queries know how far to look back.
pub(super) const LENGTH_MAX: Duration = Duration::from_secs(24 * 3600);
pub(super) const DETAIL_CHARS_MAX: usize = 512;

#[derive(Clone, PartialEq, prost::Message)]
pub struct Extent {
    /// Entries of other kinds may lie between the first and the last.
    #[prost(uint64, tag = "1")]
    pub first_seq: u64,
    #[prost(uint64, tag = "2")]
    pub last_seq: u64,
    #[prost(int64, tag = "3")]
    pub(crate) start_us: i64,
    #[prost(int64, tag = "4")]
    pub(crate) end_us: i64,
    #[prost(oneof = "ExtentKind", tags = "5, 6, 7")]
    pub kind: Option<ExtentKind>,
    /// It stands for entries that were pruned. An ordinary extent of them remains as long as any of its entries does.
    #[prost(bool, tag = "8")]
    pub pruned: bool,
    /// Of pruned segments only: their number and size.
    #[prost(uint64, tag = "9")]
    pub(super) segments: u64,
    #[prost(uint64, tag = "10")]
    pub(super) bytes: u64,
    /// Of segments that aren't pruned.
    #[prost(message, optional, boxed, tag = "65")]
    pub other_device: Option<Box<proto::OtherDevice>>,
}

/// What the entries say, without their times.
#[derive(Clone, PartialEq, prost::Oneof)]
pub enum ExtentKind {
    /// With the number of the first.
    #[prost(uint64, tag = "5")]
    Segments(u64),
    #[prost(message, tag = "6")]
    Gap(proto::Gap),
    #[prost(message, tag = "7")]
    Deletion(proto::Tombstone),
}

impl Extent {
    /// `None` for events and invalid tombstones.
    pub(super) fn of(seq: Seq, entry: &Entry) -> Option<Self> {
        let (start_us, end_us, kind) = match entry.kind()? {
            Kind::Gap(gap) => {
                let detail = gap.detail.chars().take(DETAIL_CHARS_MAX).collect();
                let reason = proto::Gap { start_us: 0, end_us: 0, cause: gap.cause, detail };
                (gap.start_us, gap.end_us, ExtentKind::Gap(reason))
            }
            Kind::Tombstone(tombstone) => {
                // Encoded anew, since the entry's own id would keep all of its bytes in memory.
                let ledger = Some(LedgerId::from_proto(tombstone.ledger.as_ref()).ok()?.to_proto());
                let deleted = proto::Tombstone { ledger, start_us: 0, end_us: 0, ..tombstone.clone() };
                (tombstone.start_us, tombstone.end_us, ExtentKind::Deletion(deleted))
            }
            Kind::Segment(_) | Kind::Salvage(_) | Kind::Event(_) => {
                let segment = entry.segment()?;
                (segment.start_us, segment.end_us, ExtentKind::Segments(segment.number))
            }
        };
        Some(Self {
            first_seq: seq.0,
            last_seq: seq.0,
            start_us,
            end_us,
            kind: Some(kind),
            other_device: entry.segment().and_then(|segment| segment.other_device.as_deref()).map(bounded),
            ..Self::default()
        })
    }

    /// The pruned segments in a time, as if they were spread evenly. Rounded up.
    pub fn amount_within(&self, range: TimeRange) -> Amount {
        let part = self.time().cut_to(range).duration().as_micros();
        let whole = self.time().duration().as_micros();
        let share = |all: u64| match whole {
            0 => all,
            _ => u64::try_from((u128::from(all) * part).div_ceil(whole)).unwrap_or(all),
        };
        Amount { segments: share(self.segments), bytes: share(self.bytes) }
    }

    /// What it says about a part of its time.
    pub(super) fn during(&self, start_us: i64, end_us: i64) -> Self {
        let Amount { segments, bytes } = self.amount_within(TimeRange::from_micros(start_us, end_us));
        Self { start_us, end_us, segments, bytes, ..self.clone() }
    }

    pub fn seqs(&self) -> std::ops::Range<u64> {
        self.first_seq..self.last_seq.saturating_add(1)
    }

    pub fn time(&self) -> TimeRange {
        TimeRange::from_micros(self.start_us, self.end_us)
    }

    pub fn start(&self) -> UnixMicros {
        UnixMicros(self.start_us)
    }

    pub fn end(&self) -> UnixMicros {
        UnixMicros(self.end_us)
    }

    /// Returns false, and changes nothing, if `next` doesn't continue this extent.
    pub(super) fn try_extend(&mut self, next: &Self) -> bool {
        let adjoins =
            self.start_us < self.end_us && self.end_us == next.start_us && next.start_us < next.end_us;
        if !adjoins || next.end().since(self.start()) > LENGTH_MAX {
            return false;
        }
        match (&mut self.kind, &next.kind) {
            (Some(ExtentKind::Segments(_)), Some(ExtentKind::Segments(_)))
                if self.other_device == next.other_device => {}
            // Each start is explained by what came just before it.
            (Some(ExtentKind::Gap(gap)), Some(ExtentKind::Gap(next)))
                if gap == next && gap.cause() != GapCause::Starting => {}
            (Some(ExtentKind::Deletion(deleted)), Some(ExtentKind::Deletion(next)))
                if deleted.ledger == next.ledger && deleted.cause == next.cause =>
            {
                match (deleted.seqs.as_mut_slice(), next.seqs.as_slice()) {
                    ([seqs], [more]) if seqs.start < seqs.end && seqs.end == more.start => {
                        seqs.end = seqs.end.max(more.end);
                    }
                    _ => return false,
                }
            }
            _ => return false,
        }
        (self.last_seq, self.end_us) = (next.last_seq, next.end_us);
        self.segments = self.segments.saturating_add(next.segments);
        self.bytes = self.bytes.saturating_add(next.bytes);
        true
    }
}

/// An entry's texts may be as long as its sender likes.
fn bounded(other: &proto::OtherDevice) -> Box<proto::OtherDevice> {
    Box::new(api::status::OtherDevice::from(other).into())
}

/// Turns the entries of a ledger into extents. Stored in the ledger's record.
#[derive(Clone, PartialEq, prost::Message)]
pub struct ExtentBuilder {
    /// The first entry that it hasn't seen.
    #[prost(uint64, tag = "1")]
    pub(super) next_seq: u64,
    /// The latest extent of each kind.
    #[prost(message, repeated, tag = "2")]
    growing: Vec<Extent>,
}

impl ExtentBuilder {
    /// Returns the extent that is new or has grown. Ignores the entry unless it has seen all earlier ones.
    pub(super) fn add(&mut self, seq: Seq, entry: &Entry) -> Option<Extent> {
        if seq.0 != self.next_seq {
            return None;
        }
        self.next_seq += 1;
        let new = Extent::of(seq, entry)?;
        // Such a deletion can't grow, and its sender could make the ledger's record as large as it likes.
        if let Some(ExtentKind::Deletion(deleted)) = &new.kind
            && deleted.seqs.len() != 1
        {
            return Some(new);
        }
        let kind = |extent: &Extent| extent.kind.as_ref().map(discriminant);
        let Some(position) = self.growing.iter().position(|extent| kind(extent) == kind(&new)) else {
            self.growing.push(new);
            return self.growing.last().cloned();
        };
        let latest = &mut self.growing[position];
        if !latest.try_extend(&new) {
            *latest = new;
        }
        Some(latest.clone())
    }

    /// Passes over pruned entries, which have extents of their own.
    pub(super) fn skip_to(&mut self, next: u64) {
        self.next_seq = next;
        self.finish();
    }

    /// Frees memory. If more entries follow, they begin new extents.
    pub(super) fn finish(&mut self) {
        self.growing = Vec::new();
    }
}
