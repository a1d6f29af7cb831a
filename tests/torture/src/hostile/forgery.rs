//! Forged segments.

use bytes::Bytes;
use wire::entry::Entry;
use wire::proto::entry::Kind;
use wire::{LedgerId, OriginId, SegmentNumber, UnixMicros, proto};

/// A single-fragment segment with a matching entry.
pub(super) struct Segment {
    number: SegmentNumber,
    header: Bytes,
    fragment: Bytes,
    span: (UnixMicros, UnixMicros),
    recovered_from: Option<proto::SegmentName>,
}

impl Segment {
    /// Creates a segment with `bytes` bytes of filler.
    pub(super) fn new(number: SegmentNumber, span: (UnixMicros, UnixMicros), bytes: usize) -> Self {
        Self {
            number,
            header: Bytes::from_static(b"forged header"),
            fragment: vec![0x5a; bytes].into(),
            span,
            recovered_from: None,
        }
    }

    /// Marks the segment as recovered from another one after a crash.
    pub(super) fn recovered_from(mut self, ledger: &LedgerId, number: SegmentNumber) -> Self {
        self.recovered_from = Some(proto::SegmentName {
            origin: Bytes::copy_from_slice(&ledger.origin.0),
            stream: ledger.stream.as_str().to_owned(),
            number: number.0,
        });
        self
    }

    pub(super) fn entry(&self) -> Entry {
        let fragment = proto::Fragment {
            bytes: self.fragment.len() as u32,
            key: true,
            start_us: self.span.0.0,
            video_frames: 1,
            frames_hash: Bytes::from_static(&[0; 32]),
            ..Default::default()
        };
        let segment = proto::Segment {
            number: self.number.0,
            start_us: self.span.0.0,
            end_us: self.span.1.0,
            bytes: (self.header.len() + self.fragment.len()) as u64,
            hash: hash(&[&self.header, &self.fragment]),
            header_bytes: self.header.len() as u32,
            header_hash: hash(&[&self.header]),
            fragments: vec![fragment],
            recovered_from: self.recovered_from.clone(),
            codecs: "avc1.42c01f".to_owned(),
            ..Default::default()
        };
        Entry::new(wire::clock::wall(), Kind::Segment(segment))
    }

    /// The header and the fragment as wire messages.
    pub(super) fn parts(&self, ledger: &LedgerId) -> [proto::Part; 2] {
        let part = |part, running_hash, data: &Bytes| proto::Part {
            ledger: Some(ledger.to_proto()),
            segment: self.number.0,
            part,
            running_hash,
            data: data.clone(),
            live: false,
            preview: None,
            locked: None,
            filler: false,
        };
        [
            part(0, hash(&[&self.header]), &self.header),
            part(1, hash(&[&self.header, &self.fragment]), &self.fragment),
        ]
    }
}

fn hash(parts: &[&Bytes]) -> Bytes {
    let mut hasher = blake3::Hasher::new();
    parts.iter().for_each(|part| {
        hasher.update(part);
    });
    Bytes::copy_from_slice(hasher.finalize().as_bytes())
}

/// A fresh origin.
pub(super) fn origin() -> OriginId {
    archive::random_origin_id()
}
