//! Writes a planned export, one fragment at a time.

use std::ops::Deref;

use api::footage::VideoTime;
use archive::unfinished::UnfinishedSegments;
use archive::{ArchiveError, ArchiveReader, ChainedEntry, SegmentReader};
use bytes::Bytes;
use media::export::{Exporter, proof_box};
use media::proof::{
    DAMAGED, DeclaredCase, DeclaredConflict, DeclaredExport, DeclaredGap, GapProof, MIN_DURATION,
    ProofDocument, SegmentProof, SourcedPeriod, fragment_times, original_segment_name, uncovered_ranges,
};
use media::read::{Header, parse_fragment};
use prost::Message;
use timeline::coverage::{RecordingOverlap, cause_name};
use wire::chain::ChainHead;
use wire::entry::Entry;
use wire::proto::entry::Kind;
use wire::proto::{FragmentBox, GapCause, Receipt};
use wire::{TimeRange, UnixMicros};

use super::plan::{FragmentRange, unless_elsewhere};
use super::receipts::await_receipt;
use super::{ExportError, ExportGap, ExportPlan};

/// The result of an export.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExportSummary {
    /// Start of the footage in the file.
    pub from: UnixMicros,
    /// End of the footage in the file (exclusive).
    pub to: UnixMicros,
    pub fragments: u64,
    pub frames: u64,
    pub bytes: u64,
    /// Parts of the range that aren't in the file.
    pub not_exported: Vec<ExportGap>,
    /// Present if the file ends before the range does.
    pub stop: Option<super::ExportCutoff>,
    /// Footage from the camera's card or from a partner.
    pub sources: Vec<SourcedPeriod>,
    /// When the file's start was recorded, and each picture whose time doesn't follow from that.
    pub times: Vec<VideoTime>,
}

impl ExportSummary {
    fn note_time(&mut self, position_90k: i64, at_us: UnixMicros) {
        const DEVIATION_US_MAX: u64 = 1_000_000;
        let time = VideoTime { position_ms: position_90k.unsigned_abs() / 90, at_us };
        let start_us =
            |time: &VideoTime| time.at_us.0.saturating_sub_unsigned(time.position_ms.saturating_mul(1000));
        if self.times.last().is_none_or(|last| start_us(last).abs_diff(start_us(&time)) > DEVIATION_US_MAX) {
            self.times.push(time);
        }
    }
}

/// Who asked for an export, and for which case. It is written into the proof.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ExportAuthor {
    pub user: Option<String>,
    pub case: Option<DeclaredCase>,
}

/// An iterator over the bytes of an export.
pub struct Export<T> {
    archive: ArchiveReader,
    tails: T,
    plan: ExportPlan,
    author: ExportAuthor,
    exporter: Option<Exporter>,
    /// Index in the plan, and the next fragment.
    at: (usize, u32),
    open: Option<CurrentSegment>,
    hasher: blake3::Hasher,
    proven: Vec<SegmentProof>,
    /// When the footage written so far was recorded.
    written: Option<TimeRange>,
    /// The keyframe index, which is written last.
    index: Option<Bytes>,
    done: bool,
    summary: ExportSummary,
}

/// The segment that is being copied.
struct CurrentSegment {
    /// Index in the plan.
    index: usize,
    piece: FragmentRange,
    header: Header,
    entry: Option<Entry>,
    head_before: Option<ChainHead>,
    receipt: Option<Receipt>,
    /// Stays readable even if retention deletes the file.
    file: Option<SegmentReader>,
}

impl CurrentSegment {
    /// Whether the fragment matches the ledger entry. For a tail, which has none, checks only its segment number.
    fn is_recorded(&self, fragment: u32, data: &[u8], info: &FragmentBox) -> bool {
        let FragmentRange { ledger, number, .. } = &self.piece;
        let Some(entry) = &self.entry else { return info.segment == number.0 };
        let listed =
            entry.segment().and_then(|segment| segment.fragments.get(fragment.checked_sub(1)? as usize));
        let is_listed = listed.is_some_and(|listed| {
            let whole = listed.hash.is_empty() || listed.hash == blake3::hash(data).as_bytes().as_slice();
            listed.frames_hash == info.frames_hash && whole
        });
        is_listed && original_segment_name(ledger, entry).is_some_and(|(_, number)| info.segment == number.0)
    }

    /// When the fragment was recorded, according to the ledger entry or, for a tail, to the fragment itself.
    fn times(&self, fragment: u32, info: &FragmentBox) -> TimeRange {
        let times = self.entry.as_ref().and_then(Entry::segment).map(fragment_times);
        let index = usize::try_from(fragment).unwrap_or(usize::MAX).saturating_sub(1);
        let listed = times.and_then(|times| times.get(index).copied());
        let start = UnixMicros(info.first_arrival_us);
        listed.unwrap_or(TimeRange::new(start, UnixMicros(info.end_us).max(start + MIN_DURATION)))
    }
}

impl<T: Deref<Target: UnfinishedSegments>> Export<T> {
    /// Starts writing a planned export.
    pub fn begin(archive: &ArchiveReader, tails: T, plan: ExportPlan) -> Self {
        let summary = ExportSummary {
            from: plan.from,
            to: plan.to,
            fragments: 0,
            frames: 0,
            bytes: 0,
            not_exported: plan.not_exported.clone(),
            stop: plan.stop.clone(),
            sources: plan.sources.clone(),
            times: Vec::new(),
        };
        let first = plan.pieces.first().map_or(1, |piece| piece.first);
        Self {
            archive: archive.clone(),
            tails,
            plan,
            author: ExportAuthor::default(),
            exporter: None,
            at: (0, first),
            open: None,
            hasher: blake3::Hasher::new(),
            proven: Vec::new(),
            written: None,
            index: None,
            done: false,
            summary,
        }
    }

    #[must_use]
    pub fn by(self, author: ExportAuthor) -> Self {
        Self { author, ..self }
    }

    /// Summarizes the output so far.
    pub fn summary(self) -> ExportSummary {
        self.summary
    }

    fn advance(&mut self) -> Result<Option<Bytes>, ExportError> {
        if self.exporter.is_none() && !self.done {
            return self.front().map(Some);
        }
        while let Some((index, piece, fragment)) = self.next_fragment() {
            if self.open.as_ref().is_none_or(|open| open.index != index) {
                self.open = self.open(index, &piece)?;
            }
            if let Some(data) = self.copy(&piece, fragment)? {
                return Ok(Some(data));
            }
        }
        if let Some(exporter) = self.exporter.take() {
            self.done = true;
            if self.summary.fragments == 0 {
                return Err(ExportError::Nothing);
            }
            self.index = Some(exporter.finish());
            if let Some(written) = self.written {
                self.summary.from = written.start;
                self.summary.to = written.end;
            }
            return Ok(Some(proof_box(&self.document()?.encode())));
        }
        Ok(self.index.take())
    }

    fn front(&mut self) -> Result<Bytes, ExportError> {
        let first = self.plan.pieces.first().and_then(|piece| self.plan.headers.get(&piece.header));
        let header = first.ok_or(ExportError::Nothing)?;
        let (exporter, front) = Exporter::begin(header, self.plan.audio.as_ref(), self.plan.duration());
        self.exporter = Some(exporter);
        self.hasher.update(&front);
        Ok(front)
    }

    fn next_fragment(&mut self) -> Option<(usize, FragmentRange, u32)> {
        let (index, fragment) = self.at;
        let piece = self.plan.pieces.get(index)?.clone();
        self.at = if fragment < piece.last {
            (index, fragment + 1)
        } else {
            (index + 1, self.plan.pieces.get(index + 1).map_or(1, |next| next.first))
        };
        Some((index, piece, fragment))
    }

    /// Copies a fragment. `None` if it had to be skipped.
    fn copy(&mut self, piece: &FragmentRange, fragment: u32) -> Result<Option<Bytes>, ExportError> {
        let mut data = self.read(fragment)?;
        if let Some(open) = self.open.as_ref().filter(|open| data.is_none() && open.file.is_none()) {
            // An unfinished segment may have been committed since it was opened.
            self.open = self.open(open.index, piece)?;
            data = self.read(fragment)?;
        }
        let Some(open) = &self.open else {
            self.damaged(piece, fragment, "the segment no longer exists");
            return Ok(None);
        };
        let Some(data) = data else {
            self.damaged(piece, fragment, "the fragment can't be read");
            return Ok(None);
        };
        let intact =
            parse_fragment(&data).ok().filter(|parsed| open.is_recorded(fragment, &data, &parsed.info));
        let Some(intact) = intact else {
            self.damaged(piece, fragment, "the fragment is damaged");
            return Ok(None);
        };
        let exported = self.exporter.as_mut().map(|exporter| exporter.fragment(&open.header, &data));
        let exported = match exported {
            Some(Ok(exported)) if !exported.skipped => exported,
            Some(Ok(_)) => {
                self.damaged(piece, fragment, "it can't be decoded without the previous fragment");
                return Ok(None);
            }
            Some(Err(_)) | None => {
                self.damaged(piece, fragment, "the fragment can't be copied");
                return Ok(None);
            }
        };
        if intact.info.frames_hash != exported.frames_hash.as_slice() {
            let (ledger, segment) = (piece.ledger.clone(), piece.number);
            return Err(ExportError::Altered { ledger, segment, fragment });
        }
        self.summary.fragments += 1;
        self.summary.frames += intact.video.len() as u64;
        self.hasher.update(&exported.data);
        let times = open.times(fragment, &intact.info);
        self.summary.note_time(exported.start_90k, times.start);
        self.prove(fragment, times);
        Ok(Some(exported.data))
    }

    fn open(&self, index: usize, piece: &FragmentRange) -> Result<Option<CurrentSegment>, ExportError> {
        // The segment of a tail may have been committed since the plan was made.
        let seq = match piece.seq {
            Some(seq) => Some(seq),
            None => self.archive.seq_of(&piece.ledger, piece.number)?,
        };
        let (mut entry, mut head_before) = match seq {
            Some(seq) => {
                (self.archive.entry(&piece.ledger, seq)?, self.archive.head_before(&piece.ledger, seq)?)
            }
            None => (None, None),
        };
        if piece.seq.is_some() && entry.is_none() {
            let Some(other) = self.plan.others.segment(&piece.ledger, piece.number)? else { return Ok(None) };
            (entry, head_before) = (Some(other.entry), other.head_before);
        }
        let Some(header) = self.plan.headers.get(&piece.header).cloned() else { return Ok(None) };
        let segment = entry.as_ref().and_then(Entry::segment);
        let file = match (segment, piece.seq) {
            (Some(segment), Some(_)) => {
                unless_elsewhere(self.plan.others.reader(&self.archive, &piece.ledger, segment))?
            }
            (Some(segment), None) => self.archive.reader(&piece.ledger, segment).ok(),
            (None, _) => None,
        };
        if let Some((seq, entry)) = seq.zip(entry.as_ref()) {
            await_receipt(&self.archive, &piece.ledger, seq, entry);
        }
        let receipt = match seq.zip(entry.as_ref()) {
            Some((seq, entry)) => match self.plan.others.receipt(&self.archive, &piece.ledger, seq, entry) {
                Err(ArchiveError::Elsewhere(_)) => self.archive.receipt(&piece.ledger, seq)?,
                found => found?,
            },
            None => None,
        };
        let piece = FragmentRange { seq, ..piece.clone() };
        Ok(Some(CurrentSegment { index, piece, header, entry, head_before, receipt, file }))
    }

    /// Reads from the open segment. At the hub, its ledger entry can arrive before its file is complete.
    fn read(&self, fragment: u32) -> Result<Option<Bytes>, ExportError> {
        let Some(open) = &self.open else { return Ok(None) };
        match &open.file {
            Some(file) => unless_elsewhere(file.part(fragment)),
            None => Ok(self.tails.read(&open.piece.ledger, open.piece.number, fragment)),
        }
    }

    /// Adds a fragment to the proof.
    fn prove(&mut self, fragment: u32, time: TimeRange) {
        let Some(CurrentSegment { piece, entry, head_before, receipt, .. }) = &self.open else { return };
        self.written = Some(TimeRange::new(self.written.map_or(time.start, |time| time.start), time.end));
        let shown_from = piece.shown.start.max(time.start).0;
        let shown_to = piece.shown.end.min(time.end).0.max(shown_from);
        let goes_on = self.proven.last_mut().filter(|last| {
            last.origin == piece.ledger.origin
                && last.segment == piece.number
                && last.seq == piece.seq
                && last.fragments.1.checked_add(1) == Some(fragment)
        });
        if let Some(last) = goes_on {
            last.fragments.1 = fragment;
            last.shown_us.1 = last.shown_us.1.max(piece.shown.end.min(time.end).0);
            return;
        }
        self.proven.push(SegmentProof {
            origin: piece.ledger.origin,
            segment: piece.number,
            seq: piece.seq,
            entry: entry.as_ref().map(|entry| hex::encode(entry.bytes())),
            head_before: head_before.map(|head| head.to_string()),
            fragments: (fragment, fragment),
            shown_us: (shown_from, shown_to),
            receipt: receipt.as_ref().map(receipt_hex),
        });
    }

    fn damaged(&mut self, piece: &FragmentRange, fragment: u32, what: &str) {
        tracing::warn!(
            ledger = %piece.ledger, segment = %piece.number, fragment, reason = what,
            "left a missing or unreadable video fragment out of an export"
        );
        let detail =
            format!("segment {} of {}, fragment {fragment}: {what}", piece.number, piece.ledger.origin);
        self.summary.not_exported.push(ExportGap {
            start: piece.start,
            end: piece.end,
            state: DAMAGED,
            cause: Some(GapCause::Corrupt),
            detail,
        });
    }

    fn document(&mut self) -> Result<ProofDocument, ExportError> {
        self.name_holes();
        self.summary.not_exported.sort_by_key(|part| part.start);
        let gaps = self.summary.not_exported.iter().map(|part| DeclaredGap {
            from_us: part.start.0,
            to_us: part.end.0,
            state: part.state.to_owned(),
            cause: part.cause.map(cause_name),
            detail: part.detail.clone(),
        });
        let signer = self.archive.signer();
        let is_signed = signer.holder().is_some();
        let ExportAuthor { user, case } = self.author.clone();
        let gap_entries = if is_signed { self.gap_entries()? } else { Vec::new() };
        let mut document = ProofDocument {
            format: ProofDocument::FORMAT,
            site: self.plan.site.clone(),
            stream: self.plan.stream.clone(),
            from_us: self.summary.from.0,
            to_us: self.summary.to.0,
            requested_from_us: self.plan.asked.start.0,
            requested_to_us: self.plan.asked.end.0,
            segments: std::mem::take(&mut self.proven),
            gaps: gaps.collect(),
            conflicts: self.plan.conflicts.iter().map(proven).collect(),
            file_hash: self.hasher.finalize().to_hex().to_string(),
            gap_entries,
            recorders: self.plan.recorders.clone(),
            clock: self.plan.clock.clone(),
            chosen_recorder: self.plan.chosen.clone(),
            exported: is_signed.then(|| DeclaredExport { at_us: wire::clock::wall().0, user, case }),
            authority: None,
            signature: None,
        };
        document.seal(&signer);
        Ok(document)
    }

    /// The signed entries of gaps and deletions that overlap what isn't in the file.
    fn gap_entries(&self) -> Result<Vec<GapProof>, ExportError> {
        let gaps = &self.summary.not_exported;
        let all = gaps.iter().map(|gap| TimeRange::new(gap.start, gap.end));
        let Some(all) = all.reduce(TimeRange::hull) else {
            return Ok(Vec::new());
        };
        let found = self.plan.others.gap_entries(&self.archive, (&self.plan.site, &self.plan.stream), all)?;
        let overlaps = |found: &ChainedEntry| {
            let (start, end) = match found.entry.kind() {
                Some(Kind::Gap(gap)) => (gap.start_us, gap.end_us),
                Some(Kind::Tombstone(gone)) => (gone.start_us, gone.end_us),
                _ => return false,
            };
            gaps.iter().any(|gap| gap.start.0 < end && start < gap.end.0)
        };
        let listed =
            found.into_iter().filter(overlaps).take(ProofDocument::GAP_ENTRIES_MAX).map(|found| GapProof {
                origin: found.ledger.origin,
                seq: found.seq,
                entry: hex::encode(found.entry.bytes()),
                head_before: found.head_before.to_string(),
                receipt: found.receipt.as_ref().map(receipt_hex),
            });
        Ok(listed.collect())
    }

    /// Lists what is missing without a known reason, because fragments end earlier than their segment.
    fn name_holes(&mut self) {
        let gaps = self.summary.not_exported.iter().map(|part| (part.start.0, part.end.0));
        let shown = self.proven.iter().map(|segment| segment.shown_us);
        let holes = uncovered_ranges((self.plan.asked.start.0, self.plan.asked.end.0), gaps.chain(shown));
        self.summary.not_exported.extend(holes.into_iter().map(|(start, end)| ExportGap {
            start: UnixMicros(start),
            end: UnixMicros(end),
            state: "gap",
            cause: None,
            detail: "no fragment of the recording covers it".to_owned(),
        }));
    }
}

fn receipt_hex(receipt: &Receipt) -> String {
    hex::encode(receipt.encode_to_vec())
}

fn proven(conflict: &RecordingOverlap) -> DeclaredConflict {
    DeclaredConflict {
        from_us: conflict.start.0,
        to_us: conflict.end.0,
        first: conflict.first.origin,
        later: conflict.later.origin,
    }
}

impl<T: Deref<Target: UnfinishedSegments>> Iterator for Export<T> {
    type Item = Result<Bytes, ExportError>;

    /// Returns `None` after an error.
    fn next(&mut self) -> Option<Self::Item> {
        let advanced = self.advance().transpose();
        match &advanced {
            Some(Ok(bytes)) => self.summary.bytes += bytes.len() as u64,
            Some(Err(_)) => {
                self.done = true;
                self.exporter = None;
                self.at = (usize::MAX, 0);
            }
            None => {}
        }
        advanced
    }
}
