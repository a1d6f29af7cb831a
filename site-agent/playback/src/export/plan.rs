//! Plans an export: selects the fragments to include.

use std::collections::BTreeMap;
use std::time::Duration;

use archive::coverage::{CoverageState, RecordingCompleteness, RecordingOverlap, Span, SpanKind};
use archive::others::OtherArchives;
use archive::timeline::Timeline;
use archive::unfinished::{UnfinishedFragment, UnfinishedSpan};
use archive::{Archive, ArchiveError};
use bytes::Bytes;
use media::AudioTrack;
use media::proof::{DAMAGED, MIN_DURATION, fragment_times, rfc3339};
use media::read::Header;
use wire::proto::{GapCause, Segment};
use wire::{LedgerId, SegmentNumber, Seq, SiteId, StreamId, UnixMicros};

use super::ExportError;
use crate::edges::{begun_by, reaches};
use crate::footage::StreamFootage;

/// BLAKE3 hash of an MP4 header.
pub(super) type HeaderHash = [u8; 32];

/// The plan of an export.
#[derive(Clone, Debug)]
pub struct ExportPlan {
    pub site: SiteId,
    pub stream: StreamId,
    /// The requested range.
    pub asked: (UnixMicros, UnixMicros),
    /// Start of the footage in the file.
    pub from: UnixMicros,
    /// End of the footage in the file (exclusive).
    pub to: UnixMicros,
    /// Parts of the range that aren't in the file.
    pub not_exported: Vec<ExportGap>,
    /// Present if the file ends before the range does.
    pub stop: Option<ExportCutoff>,
    /// Times with footage of two recorders.
    pub conflicts: Vec<RecordingOverlap>,
    pub(super) others: OtherArchives,
    pub(super) pieces: Vec<FragmentRange>,
    pub(super) headers: BTreeMap<HeaderHash, Header>,
    pub(super) audio: Option<AudioTrack>,
    /// Duration in units of 1/90,000 s; unknown with tails.
    pub(super) lasts_90k: Option<u64>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExportGap {
    pub start: UnixMicros,
    /// Exclusive.
    pub end: UnixMicros,
    /// The state in the timeline, or `damaged` or `stopped`.
    pub state: &'static str,
    /// Why there is no footage.
    pub cause: Option<GapCause>,
    /// An explanation for display.
    pub detail: String,
}

/// Where the file has to end early.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExportCutoff {
    /// Where the next export should start.
    pub at: UnixMicros,
    /// The reason for display.
    pub why: &'static str,
}

/// The fragments `first..=last` of a segment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct FragmentRange {
    pub(super) ledger: LedgerId,
    pub(super) number: SegmentNumber,
    /// `None` for a tail.
    pub(super) seq: Option<Seq>,
    pub(super) header: HeaderHash,
    pub(super) first: u32,
    pub(super) last: u32,
    pub(super) start: UnixMicros,
    pub(super) end: UnixMicros,
    /// The part of the range that these fragments cover.
    pub(super) shown: (UnixMicros, UnixMicros),
}

/// A fragment that may be included.
struct CandidateFragment {
    part: u32,
    start: UnixMicros,
    end: UnixMicros,
    key: bool,
}

impl ExportPlan {
    /// Plans the export of a timeline. `with_tails` includes the latest footage, which can't be proven yet.
    pub fn make(
        footage: &StreamFootage<'_>,
        asked: (UnixMicros, UnixMicros),
        timeline: &Timeline,
        with_tails: bool,
    ) -> Result<Self, ExportError> {
        let StreamFootage { archive, tails, site, stream, .. } = *footage;
        let mut plan = Self {
            site: site.clone(),
            stream: stream.clone(),
            asked,
            from: asked.1,
            to: asked.0,
            not_exported: Vec::new(),
            stop: None,
            conflicts: timeline.conflicts.clone(),
            others: footage.others.clone(),
            pieces: Vec::new(),
            headers: BTreeMap::new(),
            audio: None,
            lasts_90k: Some(0),
        };
        let open = if with_tails { tails.tails(site, stream) } else { Vec::new() };
        for span in &timeline.spans_to_play() {
            match &span.what {
                SpanKind::Recorded {
                    ledger,
                    seq: Some(seq),
                    segment,
                    place: RecordingCompleteness::Held,
                    ..
                } => {
                    plan.add_segment(archive, span, (ledger, *segment), *seq)?;
                }
                SpanKind::Recorded { ledger, segment, place: RecordingCompleteness::Tail, .. }
                    if with_tails =>
                {
                    let shown = |tail: &&UnfinishedSpan| {
                        let of_it = tail.ledger == *ledger && tail.segment == *segment;
                        of_it && reaches((tail.start, tail.end), span.start)
                    };
                    let tail = open.iter().find(shown).zip(tails.read(ledger, *segment, 0));
                    // It may have been committed since the timeline was read.
                    let committed =
                        archive.seq_of(ledger, *segment)?.filter(|seq| archive.holds(ledger, *seq));
                    match (committed, tail) {
                        (Some(seq), _) => plan.add_segment(archive, span, (ledger, *segment), seq)?,
                        (None, Some((tail, header))) => plan.add_tail(span, tail, header),
                        (None, None) => {
                            plan.leave_out(
                                span,
                                "tail",
                                None,
                                "the segment has just been closed; export again",
                            );
                        }
                    }
                }
                what => plan.leave_out(span, what.state().name(), what.reason().0, what.reason().1),
            }
            if plan.stop.is_some() {
                break;
            }
        }
        match (plan.pieces.first(), plan.pieces.last()) {
            (Some(first), Some(last)) => (plan.from, plan.to) = (first.start, last.end),
            _ => {
                let elsewhere = timeline.elsewhere().map(|place| ArchiveError::Elsewhere(place.to_owned()));
                return Err(elsewhere.map_or(ExportError::Nothing, ExportError::from));
            }
        }
        Ok(plan)
    }

    pub fn file_name(&self) -> String {
        let began = rfc3339(self.from).replace([':', '.'], "-");
        let mark = if self.is_incomplete() { "_incomplete" } else { "" };
        format!("{}_{}_{began}{mark}.mp4", self.site, self.stream.as_str().replace('/', "_"))
    }

    /// Whether a part of the range is on a hub node that can't be asked.
    pub fn is_incomplete(&self) -> bool {
        self.not_exported.iter().any(|part| part.state == CoverageState::Elsewhere.name())
    }

    /// Number of missing parts within the file.
    pub fn gaps(&self) -> usize {
        self.not_exported.iter().filter(|part| part.start < self.to && part.end > self.from).count()
    }

    /// Number of fragments in the file.
    pub fn fragments(&self) -> u64 {
        self.pieces.iter().map(|piece| u64::from(piece.last.saturating_sub(piece.first)) + 1).sum()
    }

    /// The playing time, if known.
    pub fn duration(&self) -> Option<Duration> {
        self.lasts_90k.map(|ticks| Duration::from_micros(ticks.saturating_mul(100) / 9))
    }

    fn add_segment(
        &mut self,
        archive: &Archive,
        span: &Span,
        (ledger, number): (&LedgerId, SegmentNumber),
        seq: Seq,
    ) -> Result<(), ExportError> {
        let entry = match archive.entry(ledger, seq)? {
            None => self.others.segment(ledger, number)?.map(|other| other.entry),
            here => here,
        };
        let Some(segment) = entry.as_ref().and_then(|entry| entry.segment()) else {
            self.leave_out(span, DAMAGED, Some(GapCause::Corrupt), "the ledger entry is missing");
            return Ok(());
        };
        let choices = segment_choices(segment);
        let Some((first, last)) = self.choose(&choices, span, ledger, number) else { return Ok(()) };
        let Ok(hash) = HeaderHash::try_from(segment.header_hash.as_ref()) else { return Ok(()) };
        let read = || self.others.reader(archive, ledger, segment)?.part(0);
        let header = if self.headers.contains_key(&hash) { None } else { unless_elsewhere(read())? };
        let lasts = (first.part..=last.part).map(|part| {
            let index = usize::try_from(part).unwrap_or(usize::MAX).saturating_sub(1);
            segment.fragments.get(index).map_or(0, |fragment| u64::from(fragment.duration_90k))
        });
        let lasts: u64 = lasts.sum();
        let piece = FragmentRange {
            ledger: ledger.clone(),
            number,
            seq: Some(seq),
            header: hash,
            first: first.part,
            last: last.part,
            start: first.start,
            end: last.end,
            shown: (span.start, span.end),
        };
        if self.push(span, piece, header) {
            self.lasts_90k = self.lasts_90k.map(|total| total.saturating_add(lasts));
        }
        Ok(())
    }

    fn add_tail(&mut self, span: &Span, tail: &UnfinishedSpan, header: Bytes) {
        let choices = tail_choices(tail);
        let Some((first, last)) = self.choose(&choices, span, &tail.ledger, tail.segment) else { return };
        let piece = FragmentRange {
            ledger: tail.ledger.clone(),
            number: tail.segment,
            seq: None,
            header: blake3::hash(&header).into(),
            first: first.part,
            last: last.part,
            start: first.start,
            end: last.end,
            shown: (span.start, span.end),
        };
        if self.push(span, piece, Some(header)) {
            self.lasts_90k = None;
        }
    }

    /// The first and last fragment for a span: all that overlap it, and earlier ones back to a keyframe unless the file already
    /// continues there.
    fn choose<'a>(
        &mut self,
        choices: &'a [CandidateFragment],
        span: &Span,
        ledger: &LedgerId,
        number: SegmentNumber,
    ) -> Option<(&'a CandidateFragment, &'a CandidateFragment)> {
        let first = choices.iter().position(|choice| reaches((choice.start, choice.end), span.start))?;
        let last = begun_by(choices, |choice| (choice.start, choice.end), span.end).checked_sub(1)?;
        let goes_on = self.pieces.last().is_some_and(|before| {
            let next = choices.get(first).map(|choice| choice.part);
            before.ledger == *ledger && before.number == number && before.last.checked_add(1) == next
        });
        let begin = if goes_on {
            Some(first)
        } else {
            let back = choices.iter().take(first + 1).rposition(|choice| choice.key);
            back.or_else(|| choices.iter().position(|choice| choice.key))
        };
        let begin = begin.filter(|begin| *begin <= last);
        if begin.is_none() {
            self.leave_out(span, "tail", None, "there is no keyframe to start with");
        }
        Some((choices.get(begin?)?, choices.get(last)?))
    }

    /// Adds fragments if their header is compatible with the file. It is needed unless the plan has it already.
    fn push(&mut self, span: &Span, piece: FragmentRange, header: Option<Bytes>) -> bool {
        if !self.headers.contains_key(&piece.header) {
            let header = header.and_then(|bytes| Header::parse(&bytes).ok());
            let Some(header) = header.filter(|header| header.hash == piece.header) else {
                self.leave_out(span, DAMAGED, Some(GapCause::Corrupt), "the segment's header is damaged");
                return false;
            };
            if let Some(why) = self.conflict(&header) {
                let at = piece.start.max(span.start);
                self.stop = Some(ExportCutoff { at, why });
                let to = self.asked.1;
                self.leave_out(&Span { start: at, end: to, what: span.what.clone() }, "stopped", None, why);
                return false;
            }
            self.audio = self.audio.take().or_else(|| header.audio.clone());
            self.headers.insert(piece.header, header);
        }
        self.pieces.push(piece);
        true
    }

    /// Why the header is incompatible with the file.
    fn conflict(&self, header: &Header) -> Option<&'static str> {
        let first = self.pieces.first().and_then(|piece| self.headers.get(&piece.header))?;
        if first.video.codec != header.video.codec {
            return Some("the video codec changes");
        }
        let sound_changes = header.audio.is_some() && self.audio.is_some() && header.audio != self.audio;
        sound_changes.then_some("the audio parameters change")
    }

    fn leave_out(&mut self, span: &Span, state: &'static str, cause: Option<GapCause>, detail: &str) {
        let (start, end) = (span.start, span.end);
        self.not_exported.push(ExportGap { start, end, state, cause, detail: detail.to_owned() });
    }
}

/// What can't be read counts as damaged, but not if only its node doesn't answer.
pub(super) fn unless_elsewhere<T>(read: archive::Result<T>) -> Result<Option<T>, ExportError> {
    match read {
        Err(error @ ArchiveError::Elsewhere(_)) => Err(error.into()),
        read => Ok(read.ok()),
    }
}

fn segment_choices(segment: &Segment) -> Vec<CandidateFragment> {
    let fragments = (1..).zip(fragment_times(segment)).zip(&segment.fragments);
    fragments
        .map(|((part, (start, end)), one)| CandidateFragment { part, start, end, key: one.key })
        .collect()
}

fn tail_choices(tail: &UnfinishedSpan) -> Vec<CandidateFragment> {
    let ends = tail.fragments.iter().skip(1).map(|fragment| fragment.start).chain([tail.end]);
    let choice = |(one, end): (&UnfinishedFragment, UnixMicros)| CandidateFragment {
        part: one.part,
        start: one.start,
        end: end.max(one.start + MIN_DURATION),
        key: one.key,
    };
    tail.fragments.iter().zip(ends).map(choice).collect()
}
