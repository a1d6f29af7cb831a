//! Recovery after a crash: finds the intact part of a file and creates its ledger entry.

use wire::proto::{FragmentBox, Segment};
use wire::{LedgerId, SegmentNumber};

use super::fragment::{VerifiedFragment, verify};
use super::{Header, ReadError};
use crate::index::SegmentIndex;

#[derive(Clone, Debug, PartialEq)]
pub struct ScannedFragment {
    /// Position in the file.
    pub offset: usize,
    pub bytes: usize,
    pub info: FragmentBox,
}

/// The intact part of a file.
#[derive(Clone, Debug, PartialEq)]
pub struct IntactPrefix {
    /// If the header is damaged, nothing else can be used.
    pub header: Option<Header>,
    /// The length of the header, 0 if it is damaged.
    pub header_bytes: usize,
    /// BLAKE3 of the header.
    pub header_hash: [u8; 32],
    /// The fragments that are complete, have valid checksums, and follow each other in one segment.
    pub fragments: Vec<ScannedFragment>,
    /// The length of the intact part.
    pub valid_bytes: usize,
    /// Does the file contain anything after that?
    pub trailing: bool,
}

/// Finds the intact part at the start of a file, which may begin with any fragment of a segment. Only
/// checksums are verified; use [`parse_fragment`](super::parse_fragment) and `frames_hash` to verify the
/// contents.
pub fn scan(file: &[u8]) -> IntactPrefix {
    let header = Header::parse(file).ok();
    let header_bytes = header.as_ref().map_or(0, |header| header.data.len());
    let mut fragments: Vec<ScannedFragment> = Vec::new();
    let mut valid_bytes = header_bytes;
    while header.is_some() {
        let Some(Ok(found)) = file.get(valid_bytes..).map(verify) else { break };
        if fragments.last().is_some_and(|last| !follows(&last.info, &found.info)) {
            break;
        }
        fragments.push(ScannedFragment { offset: valid_bytes, bytes: found.bytes, info: found.info });
        valid_bytes += found.bytes;
    }
    IntactPrefix {
        header_hash: header.as_ref().map_or([0; 32], |header| header.hash),
        header,
        header_bytes,
        fragments,
        valid_bytes,
        trailing: valid_bytes < file.len(),
    }
}

/// Is this the next fragment of the same segment?
pub fn follows(last: &FragmentBox, next: &FragmentBox) -> bool {
    last.fragment.checked_add(1) == Some(next.fragment)
        && last.segment == next.segment
        && last.ledger == next.ledger
}

/// An entry created from a file.
#[derive(Clone, Debug, PartialEq)]
pub struct RecoveredSegment {
    /// The entry for the intact part. The caller has to set `recovered_from`.
    pub segment: Segment,
    /// The ledger named in the file.
    pub ledger: LedgerId,
    /// The segment's number in that ledger, as named in the file.
    pub number: SegmentNumber,
    /// The length of the intact part; the rest of the file should be cut off.
    pub valid_bytes: usize,
}

/// Creates the entry of segment `number` from the intact part of a file. It is the same entry that the
/// segmenter would have created if it had closed the file there.
pub fn rebuild_entry(number: SegmentNumber, file: &[u8]) -> Result<RecoveredSegment, ReadError> {
    let scan = scan(file);
    let intact = |to: usize| file.get(..to).unwrap_or_default();
    let header = Header::parse(file)?;
    let first = scan.fragments.first().ok_or(ReadError::Empty)?;
    let ledger = LedgerId::from_proto(first.info.ledger.as_ref())?;
    let original_name = SegmentNumber(first.info.segment);
    let mut index = SegmentIndex::begin(number, intact(scan.header_bytes));
    for fragment in &scan.fragments {
        let data = file.get(fragment.offset..fragment.offset + fragment.bytes);
        index.push(&fragment.info, data.unwrap_or_default());
    }
    let segment = named(&header, index.finish(blake3::hash(intact(scan.valid_bytes))));
    Ok(RecoveredSegment { segment, ledger, number: original_name, valid_bytes: scan.valid_bytes })
}

/// Only the first fragment of a segment contains its codecs. If it was lost, they are taken from the
/// header.
fn named(header: &Header, mut segment: Segment) -> Segment {
    if segment.codecs.is_empty() {
        segment.codecs = header.codecs();
        (segment.video_width, segment.video_height) = (header.video.width.into(), header.video.height.into());
    }
    segment
}

/// Builds a segment and its entry from individual fragments, for example those after a missing one. The
/// file consists of the header and all accepted fragments.
#[derive(Debug)]
pub struct SegmentAssembler {
    header: Header,
    index: SegmentIndex,
    hasher: blake3::Hasher,
    last: Option<FragmentBox>,
}

impl SegmentAssembler {
    pub fn begin(number: SegmentNumber, header: &[u8]) -> Result<Self, ReadError> {
        let mut hasher = blake3::Hasher::new();
        hasher.update(header);
        let index = SegmentIndex::begin(number, header);
        Ok(Self { header: Header::parse(header)?, index, hasher, last: None })
    }

    /// Adds the next fragment. Fails if it is damaged or doesn't follow the previous one.
    pub fn push(&mut self, fragment: &[u8]) -> Result<(), ReadError> {
        let VerifiedFragment { info, bytes, .. } = verify(fragment)?;
        if bytes != fragment.len() || self.last.as_ref().is_some_and(|last| !follows(last, &info)) {
            return Err(ReadError::Fragment("it doesn't follow the previous one"));
        }
        self.index.push(&info, fragment);
        self.hasher.update(fragment);
        self.last = Some(info);
        Ok(())
    }

    /// The segment's entry. `None` without fragments.
    pub fn finish(self) -> Option<Segment> {
        self.last.is_some().then(|| named(&self.header, self.index.finish(self.hasher.finalize())))
    }
}
