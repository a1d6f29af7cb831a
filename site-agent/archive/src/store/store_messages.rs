//! What index objects say. The store and the index keep these messages, so fields are only ever added.

use std::fmt;
use std::ops::Range;

use bytes::Bytes;
use wire::{LedgerId, RangeSet, Seq, UnixMicros, proto};

const DAY_US: i64 = 24 * 3600 * 1_000_000;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, prost::Message)]
pub struct PackId {
    /// Days since 1970 on which its footage begins.
    #[prost(uint32, tag = "1")]
    pub day: u32,
    #[prost(fixed64, tag = "2")]
    pub random_high: u64,
    #[prost(fixed64, tag = "3")]
    pub random_low: u64,
}

impl PackId {
    pub fn new(start: UnixMicros) -> Self {
        Self::of(u32::try_from(start.0 / DAY_US).unwrap_or(0), u128::from_be_bytes(wire::clock::random_id()))
    }

    pub fn of(day: u32, random: u128) -> Self {
        Self { day, random_high: (random >> 64) as u64, random_low: random as u64 }
    }

    pub fn random(self) -> u128 {
        u128::from(self.random_high) << 64 | u128::from(self.random_low)
    }
}

impl fmt::Display for PackId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x}", self.random())
    }
}

/// An object with segments of one ledger.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Pack {
    #[prost(message, required, tag = "1")]
    pub id: PackId,
    /// The id of the hub key that it is encrypted with.
    #[prost(fixed64, tag = "2")]
    pub key: u64,
    /// The size of the object.
    #[prost(uint64, tag = "3")]
    pub bytes: u64,
    /// The time of its footage, by the entries.
    #[prost(int64, tag = "4")]
    pub start_us: i64,
    #[prost(int64, tag = "5")]
    pub end_us: i64,
    /// In the order of their entries.
    #[prost(message, repeated, tag = "6")]
    pub segments: Vec<PackedSegment>,
    /// From the latest [`PackLoss`].
    #[prost(message, repeated, tag = "7")]
    pub lost_ranges: Vec<proto::Range>,
    #[prost(int64, tag = "8")]
    pub checked_us: i64,
}

#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct PackedSegment {
    #[prost(uint64, tag = "1")]
    pub seq: u64,
    #[prost(uint64, tag = "2")]
    pub offset: u64,
}

impl Pack {
    pub fn seqs(&self) -> RangeSet {
        self.segments.iter().map(|one| one.seq..one.seq.saturating_add(1)).collect()
    }

    pub fn lost(&self) -> RangeSet {
        RangeSet::from_proto(&self.lost_ranges)
    }

    /// The segments that aren't known to be lost.
    pub fn readable(&self) -> RangeSet {
        self.seqs().difference(&self.lost())
    }

    pub fn offset_of(&self, seq: Seq) -> Option<u64> {
        self.segments.iter().find(|one| one.seq == seq.0).map(|one| one.offset)
    }
}

/// All segments of a pack that couldn't be read at a time. The latest counts, so one without ranges says that the pack is whole again.
#[derive(Clone, PartialEq, prost::Message)]
pub struct PackLoss {
    #[prost(message, required, tag = "1")]
    pub pack: PackId,
    #[prost(message, repeated, tag = "2")]
    pub ranges: Vec<proto::Range>,
    /// Must be after the pack's `checked_us`.
    #[prost(int64, tag = "3")]
    pub checked_us: i64,
}

/// One ledger's part of an index object. Updates give the same result in any order, and when they are repeated. One waits until the
/// entries before it, and the packs that it speaks of, are known.
#[derive(Clone, PartialEq, prost::Message)]
pub struct LedgerUpdate {
    #[prost(message, optional, tag = "1")]
    pub ledger: Option<proto::Ledger>,
    #[prost(int64, tag = "2")]
    pub opened_us: i64,
    #[prost(enumeration = "proto::RecalledKind", tag = "3")]
    pub writer: i32,
    /// The machine of a standby or of a salvage.
    #[prost(string, tag = "4")]
    pub host: String,
    /// The seq of the first of `entries`. Everything else here is about entries before their end.
    #[prost(uint64, tag = "5")]
    pub first: u64,
    /// The hash chain's head before `first`. Empty if the uploader has pruned the entries on both sides of it.
    #[prost(bytes = "bytes", tag = "6")]
    pub head: Bytes,
    /// As first encoded.
    #[prost(bytes = "bytes", repeated, tag = "7")]
    pub entries: Vec<Bytes>,
    /// When each of them reached the hub, or 0.
    #[prost(int64, repeated, tag = "8")]
    pub received_us: Vec<i64>,
    #[prost(bool, tag = "9")]
    pub ended: bool,
    #[prost(message, repeated, tag = "10")]
    pub packs: Vec<Pack>,
    #[prost(message, repeated, tag = "11")]
    pub lost: Vec<PackLoss>,
    /// Footage that isn't expected any more. It never hides a copy.
    #[prost(message, repeated, tag = "12")]
    pub gone: Vec<proto::Range>,
    /// Footage that was deleted under an `Expire`. This is final.
    #[prost(message, repeated, tag = "13")]
    pub expired: Vec<proto::Range>,
    /// Packs that were deleted after all their segments had expired.
    #[prost(message, repeated, tag = "14")]
    pub deleted: Vec<PackId>,
    /// In place of `entries`, with the same `first`. Like `gone` it never hides a copy: entries in other updates replace it, unless they have expired.
    #[prost(message, optional, tag = "15")]
    pub pruned: Option<proto::Pruned>,
    /// None, or one for each of `entries`: an empty one where there is none.
    #[prost(message, repeated, tag = "16")]
    pub receipts: Vec<proto::Receipt>,
}

impl LedgerUpdate {
    /// The seq after its entries.
    pub fn next(&self) -> u64 {
        match &self.pruned {
            Some(pruned) => pruned.next,
            None => self.first.saturating_add(self.entries.len() as u64),
        }
    }

    /// What is remembered of it.
    pub fn span(&self) -> AppliedSpan {
        let packs = self.packs.iter().map(|pack| pack.id).chain(self.lost.iter().map(|loss| loss.pack));
        AppliedSpan {
            ledger: self.ledger.clone(),
            first: self.first,
            next: self.next(),
            packs: packs.chain(self.deleted.iter().copied()).collect(),
            is_pruned: self.pruned.is_some(),
            deleted_count: self.deleted.len() as u64,
        }
    }
}

/// An index object that was applied, with enough to say again what it said.
#[derive(Clone, PartialEq, prost::Message)]
pub struct AppliedObject {
    #[prost(string, tag = "1")]
    pub name: String,
    #[prost(message, repeated, tag = "2")]
    pub spans: Vec<AppliedSpan>,
}

#[derive(Clone, PartialEq, prost::Message)]
pub struct AppliedSpan {
    #[prost(message, optional, tag = "1")]
    pub ledger: Option<proto::Ledger>,
    #[prost(uint64, tag = "2")]
    pub first: u64,
    #[prost(uint64, tag = "3")]
    pub next: u64,
    #[prost(message, repeated, tag = "4")]
    pub packs: Vec<PackId>,
    /// The object doesn't have the entries themselves.
    #[prost(bool, tag = "5")]
    pub is_pruned: bool,
    /// Earlier releases didn't note it.
    #[prost(uint64, tag = "6")]
    pub deleted_count: u64,
}

impl AppliedSpan {
    /// Those of `packs` that the object calls deleted.
    pub fn deleted(&self) -> impl Iterator<Item = &PackId> {
        self.packs.iter().rev().take(usize::try_from(self.deleted_count).unwrap_or(0))
    }

    pub fn ledger_id(&self) -> Option<LedgerId> {
        LedgerId::from_proto(self.ledger.as_ref()).ok()
    }

    pub fn entries(&self) -> Range<u64> {
        self.first..self.next
    }
}

/// When a site's index objects were listed and applied.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct Listed {
    /// All of them. 0 while some can't be applied.
    #[prost(int64, tag = "1")]
    pub complete_us: i64,
    /// Those since the listing before.
    #[prost(int64, tag = "2")]
    pub recent_us: i64,
}

/// The latest summary of a site that was applied completely.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct AppliedSummary {
    #[prost(string, tag = "1")]
    pub name: String,
    /// It stands for the index objects of the days before this one, counted from 1970.
    #[prost(uint32, tag = "2")]
    pub until_day: u32,
    /// Except for those of these days. In order.
    #[prost(uint32, repeated, tag = "3")]
    pub kept_days: Vec<u32>,
}

impl AppliedSummary {
    pub fn skips(&self, day: u32) -> bool {
        day < self.until_day && self.kept_days.binary_search(&day).is_err()
    }
}

/// A summary, and rows that aren't needed beside it.
#[derive(Clone, Debug, Default)]
pub struct SummaryChange {
    pub summary: AppliedSummary,
    pub objects: Vec<String>,
    /// They are deleted, and no index object that is still read names them.
    pub packs: Vec<(LedgerId, PackId)>,
}
