//! What is durable at a site. It is also the truth about what was recorded, so deleted footage is only marked.

use std::collections::BTreeMap;

use bytes::Bytes;
use wire::chain::ChainHead;
use wire::entry::Entry;
use wire::session::site::LedgerSummary;
use wire::{LedgerId, RangeSet, SegmentNumber, Seq, UnixMicros, proto};

use crate::content;
use crate::time::Time;

/// A header and two fragments.
pub(super) const PARTS: u32 = 3;

#[derive(Debug)]
pub(super) struct SiteLedger {
    pub(super) entries: Vec<Entry>,
    /// `heads[n]` is the head before entry n.
    pub(super) heads: Vec<ChainHead>,
    /// By seq.
    pub(super) files: BTreeMap<u64, Bytes>,
    pub(super) ended: bool,
    pub(super) acked: RangeSet,
    pub(super) gone: RangeSet,
    /// A node that is behind may take an acknowledgement back, but the site may have acted on it.
    pub(super) ever_acked: RangeSet,
}

impl SiteLedger {
    pub(super) fn new(ledger: &LedgerId) -> Self {
        Self {
            entries: Vec::new(),
            heads: vec![ChainHead::genesis(ledger)],
            files: BTreeMap::new(),
            ended: false,
            acked: RangeSet::new(),
            gone: RangeSet::new(),
            ever_acked: RangeSet::new(),
        }
    }

    pub(super) fn next(&self) -> u64 {
        self.entries.len() as u64
    }

    pub(super) fn head(&self) -> ChainHead {
        self.heads[self.entries.len()]
    }

    pub(super) fn segment(&self, seq: u64) -> Option<&proto::Segment> {
        self.entries.get(seq as usize)?.segment()
    }

    pub(super) fn append(&mut self, entry: Entry) -> Seq {
        self.heads.push(self.head().after(entry.bytes()));
        self.entries.push(entry);
        Seq(self.next() - 1)
    }

    /// Makes the file of the next entry, and returns its description.
    pub(super) fn record(&mut self, ledger: &LedgerId, start: UnixMicros, end: UnixMicros) -> proto::Segment {
        let number = SegmentNumber(self.files.len() as u64);
        let parts: Vec<_> = (0..PARTS).map(|at| part(ledger, number, at)).collect();
        let file = Bytes::from(parts.concat());
        let fragment = |data: &Bytes| proto::Fragment { bytes: data.len() as u32, ..Default::default() };
        let segment = proto::Segment {
            number: number.0,
            start_us: start.0,
            end_us: end.0,
            bytes: file.len() as u64,
            hash: Bytes::copy_from_slice(blake3::hash(&file).as_bytes()),
            header_bytes: parts[0].len() as u32,
            header_hash: Bytes::copy_from_slice(blake3::hash(&parts[0]).as_bytes()),
            fragments: parts[1..].iter().map(fragment).collect(),
            ..Default::default()
        };
        self.files.insert(self.next(), file);
        segment
    }

    pub(super) fn summary(&self, ledger: &LedgerId) -> LedgerSummary {
        LedgerSummary {
            ledger: ledger.clone(),
            next: Seq(self.next()),
            head: self.head(),
            ended: self.ended,
            gone: self.gone.clone(),
            acked: self.acked.clone(),
            opened: UnixMicros(0),
        }
    }
}

pub(super) fn part(ledger: &LedgerId, number: SegmentNumber, part: u32) -> Bytes {
    // Or the cameras of a run would have equal files.
    let camera: u64 = ledger.stream.as_str().bytes().map(u64::from).sum();
    match part {
        0 => content::header(ledger, number),
        _ => content::fragment(ledger, Time(number.0), Time(camera * u64::from(PARTS) + u64::from(part))),
    }
}
