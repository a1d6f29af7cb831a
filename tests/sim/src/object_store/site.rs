//! What is durable at a site. It is also the truth about what was recorded, so deleted footage is only marked.

use std::time::Duration;

use bytes::Bytes;
use media::{ArrivalTime, Segmenter, SegmenterConfig, SegmenterOutput, VideoCodec, VideoFrame, VideoTrack};
use wire::chain::ChainHead;
use wire::entry::Entry;
use wire::session::site::LedgerSummary;
use wire::{LedgerId, RangeSet, SegmentNumber, Seq, UnixMicros, proto};

use crate::time::{micros, secs};

/// A header and two fragments.
pub(super) const PARTS: u32 = 3;
pub(super) const SEGMENT: Duration = secs(6);

#[derive(Debug)]
pub(super) struct SiteLedger {
    pub(super) entries: Vec<Entry>,
    /// `heads[n]` is the head before entry n.
    pub(super) heads: Vec<ChainHead>,
    /// By the segment's number.
    pub(super) parts: Vec<Vec<Bytes>>,
    /// Half of it is recorded. It never gets an entry if the site restarts now.
    pub(super) open: Option<proto::Segment>,
    pub(super) opened: UnixMicros,
    pub(super) ended: bool,
    pub(super) acked: RangeSet,
    pub(super) gone: RangeSet,
    /// A node that is behind may take an acknowledgement back, but the site may have acted on it.
    pub(super) ever_acked: RangeSet,
}

impl SiteLedger {
    pub(super) fn new(ledger: &LedgerId, opened: UnixMicros) -> Self {
        Self {
            entries: Vec::new(),
            heads: vec![ChainHead::genesis(ledger)],
            parts: Vec::new(),
            open: None,
            opened,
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

    /// Makes all parts of the next segment, which are real ones, so that a node can salvage them.
    pub(super) fn begin_segment(&mut self, ledger: &LedgerId, start: UnixMicros) {
        let (number, fragment) = (SegmentNumber(self.parts.len() as u64), SEGMENT / 2);
        let config = SegmenterConfig { segment: 2 * SEGMENT, fragment, first_segment: 2 * SEGMENT };
        let mut segmenter = Segmenter::new(ledger.clone(), config, 0).starting_at(number);
        let sample_entry = Bytes::from_static(b"\0\0\0\x08avc1");
        let track = VideoTrack {
            codec: VideoCodec::H264,
            sample_entry,
            rfc6381: "avc1".into(),
            width: 16,
            height: 16,
        };
        let mut outputs = segmenter.connected(track, None);
        for second in 0..SEGMENT.as_secs() {
            outputs.extend(segmenter.video(VideoFrame {
                pts_90k: second as i64 * 90_000,
                rtp: 0,
                key: second.is_multiple_of(fragment.as_secs()),
                data: Bytes::from(vec![0, 0, 0, 3, 0x65, number.0 as u8, second as u8]),
                arrival: ArrivalTime { wall: start + secs(second), boot_us: micros(secs(second)) },
                sender_report: None,
            }));
        }
        let mut parts = Vec::new();
        for output in outputs.into_iter().chain(segmenter.cut()) {
            match output {
                SegmenterOutput::Part(part) => parts.push(part.data),
                SegmenterOutput::Closed(segment) => self.open = Some(*segment),
            }
        }
        assert_eq!(parts.len(), PARTS as usize);
        self.parts.push(parts);
    }

    pub(super) fn summary(&self, ledger: &LedgerId) -> LedgerSummary {
        LedgerSummary {
            ledger: ledger.clone(),
            next: Seq(self.next()),
            head: self.head(),
            ended: self.ended,
            gone: self.gone.clone(),
            acked: self.acked.clone(),
            opened: self.opened,
        }
    }
}
