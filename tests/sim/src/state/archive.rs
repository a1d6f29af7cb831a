//! A place's on-disk state: files, and an index that is updated in batches.
//!
//! The disk model decides which file contents survive a power cut. Index batches are atomic.

use std::collections::BTreeMap;

use bytes::Bytes;
use wire::chain::ChainHead;
use wire::entry::Entry;
use wire::proto::entry::Kind;
use wire::session::site::LedgerSummary;
use wire::{LedgerId, RangeSet, SegmentNumber, Seq, UnixMicros, proto};

use crate::model::disk::{Disk, Folder, Name};

/// Files being recorded.
pub const OPEN: Folder = 0;
/// Files that an entry refers to, or is about to.
pub const MEDIA: Folder = 1;

/// A ledger's row, and all its entries.
#[derive(Clone, Debug)]
pub struct Row {
    /// The oracle's number for this ledger, used in file names.
    pub known: u32,
    /// Entries by seq.
    pub entries: Vec<Entry>,
    /// `heads[n]` is the head before entry n.
    pub heads: Vec<ChainHead>,
    /// Maps segment numbers to their entries.
    pub numbers: BTreeMap<SegmentNumber, Seq>,
    /// Whether the ledger is closed to appends.
    pub ended: bool,
    /// What the vault has acked.
    pub acked: RangeSet,
}

/// An index update.
#[derive(Clone, Debug)]
pub enum Change {
    /// Opens a ledger.
    Open { ledger: LedgerId, known: u32 },
    /// Appends an entry. For a segment, `file` is the rename that moves it into place.
    Append { ledger: LedgerId, at: UnixMicros, kind: Box<Kind>, file: Option<(Name, Name)> },
    /// Ends an earlier run's ledger.
    End { ledger: LedgerId },
    /// Marks the end of recovery, after which recording may start.
    Ready,
}

/// A notification that a change is durable.
#[derive(Clone, Debug)]
pub enum Published {
    /// A ledger was opened.
    Opened(LedgerId),
    /// An entry was committed.
    Committed { ledger: LedgerId, seq: Seq, head: ChainHead, segment: Option<(SegmentNumber, u32)> },
    /// The run may record.
    Ready,
}

/// A place's on-disk state.
#[derive(Clone, Debug, Default)]
pub struct Archive {
    pub disk: Disk,
    /// The durable part of the index.
    pub rows: BTreeMap<LedgerId, Row>,
    /// A batch that is written and not synced.
    pub batch: Option<Vec<Change>>,
}

impl Archive {
    /// Applies the pending batch once it is durable.
    pub fn apply_batch(&mut self) -> Vec<Published> {
        let changes = self.batch.take().unwrap_or_default();
        changes.into_iter().filter_map(|change| self.apply(change)).collect()
    }

    fn apply(&mut self, change: Change) -> Option<Published> {
        match change {
            Change::Open { ledger, known } => {
                let row = Row {
                    known,
                    entries: Vec::new(),
                    heads: vec![ChainHead::genesis(&ledger)],
                    numbers: BTreeMap::new(),
                    ended: false,
                    acked: RangeSet::new(),
                };
                self.rows.entry(ledger.clone()).or_insert(row);
                Some(Published::Opened(ledger))
            }
            Change::Append { ledger, at, kind, .. } => {
                let row = self.rows.get_mut(&ledger)?;
                let entry = Entry::new(at, *kind);
                let seq = Seq(row.entries.len() as u64);
                let head = row.heads[row.entries.len()].after(entry.bytes());
                let segment = entry
                    .segment()
                    .map(|segment| (SegmentNumber(segment.number), wire::entry::part_count(segment)));
                if let Some((number, _)) = segment {
                    row.numbers.insert(number, seq);
                }
                row.entries.push(entry);
                row.heads.push(head);
                Some(Published::Committed { ledger, seq, head, segment })
            }
            Change::End { ledger } => {
                self.rows.get_mut(&ledger)?.ended = true;
                None
            }
            Change::Ready => Some(Published::Ready),
        }
    }

    /// Ledgers that have not ended.
    pub fn open_ledgers(&self) -> impl Iterator<Item = &LedgerId> {
        self.rows.iter().filter(|(_, row)| !row.ended).map(|(id, _)| id)
    }

    /// The ledger state that a replication session starts from.
    pub fn facts(&self, ledger: &LedgerId) -> Option<LedgerSummary> {
        let row = self.rows.get(ledger)?;
        Some(LedgerSummary {
            ledger: ledger.clone(),
            next: Seq(row.entries.len() as u64),
            head: row.heads[row.entries.len()],
            ended: row.ended,
            gone: RangeSet::new(),
            acked: row.acked.clone(),
            opened: UnixMicros(0),
        })
    }

    /// The chain head before entry `next`, if known.
    pub fn head_at(&self, ledger: &LedgerId, next: Seq) -> Option<ChainHead> {
        self.rows.get(ledger)?.heads.get(usize::try_from(next.0).ok()?).copied()
    }

    /// A segment's parts, whether its file is finished or still open.
    pub fn parts(&self, known: u32, number: SegmentNumber) -> Option<&[Bytes]> {
        let media = self.disk.read(Name { folder: MEDIA, file: (known, number.0) });
        media.or_else(|| self.disk.read(Name { folder: OPEN, file: (known, number.0) }))
    }
}

/// Builds the segment entry for a file's parts.
pub fn segment(
    number: SegmentNumber,
    parts: &[Bytes],
    (start_us, end_us): (i64, i64),
    recovered_from: Option<proto::SegmentName>,
) -> proto::Segment {
    let length = |part: &Bytes| u32::try_from(part.len()).unwrap_or(u32::MAX);
    let mut hasher = blake3::Hasher::new();
    parts.iter().for_each(|part| {
        hasher.update(part);
    });
    let (header, fragments) =
        parts.split_first().map_or((&[][..], &[][..]), |(first, rest)| (&**first, rest));
    proto::Segment {
        number: number.0,
        start_us,
        end_us,
        bytes: parts.iter().map(|part| part.len() as u64).sum(),
        hash: Bytes::copy_from_slice(hasher.finalize().as_bytes()),
        header_bytes: u32::try_from(header.len()).unwrap_or(u32::MAX),
        header_hash: Bytes::copy_from_slice(blake3::hash(header).as_bytes()),
        fragments: fragments
            .iter()
            .map(|part| proto::Fragment { bytes: length(part), ..Default::default() })
            .collect(),
        recovered_from,
        ..Default::default()
    }
}
