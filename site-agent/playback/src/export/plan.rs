//! Plans an export: selects the fragments to include.

mod lead_in;

use std::collections::BTreeMap;
use std::time::Duration;

use access::Sight;
use archive::unfinished::{UnfinishedFragment, UnfinishedSpan};
use archive::{ArchiveError, ArchiveReader};
use bytes::Bytes;
use media::lead_in::EarlierSegment;
use media::proof::{
    DAMAGED, DeclaredClock, DeclaredRecorder, MIN_DURATION, SourcedPeriod, TAIL, fragment_times,
};
use media::read::Header;
use media::{AudioTrack, VideoCodec};
use timeline::Timeline;
use timeline::coverage::{RecordingCompleteness, RecordingOverlap, Span, SpanKind};
use timeline::others::OtherArchives;
use wire::proto::{GapCause, Segment};
use wire::time::rfc3339;
use wire::{LedgerId, SegmentNumber, Seq, SiteId, StreamId, TimeRange, UnixMicros};

use super::ExportError;
use super::seams::Reach;
use super::unseen::unseen;
use crate::edges::{begun_by, reaches};
use crate::footage::StreamFootage;

/// BLAKE3 hash of an MP4 header.
pub(super) type HeaderHash = [u8; 32];

/// The state of a recorded time that an export lacks because it is stored together with footage out of its maker's sight.
pub const WITHHELD: &str = "withheld";

/// The plan of an export.
#[derive(Clone, Debug)]
pub struct ExportPlan {
    pub site: SiteId,
    pub stream: StreamId,
    /// The requested range.
    pub asked: TimeRange,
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
    /// Footage from the camera's card or from a partner.
    pub sources: Vec<SourcedPeriod>,
    /// Footage whose times are wrong, or may be.
    pub clock: Vec<DeclaredClock>,
    /// Every run that has recorded a part of the range.
    pub recorders: Vec<DeclaredRecorder>,
    /// The choice among them, if one was made.
    pub chosen: Option<String>,
    /// From when on a hub node that can't be asked may have frames of the range.
    unseen_from: Option<UnixMicros>,
    sight: Sight,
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
    /// The state in the timeline, or `damaged`, `stopped`, `undecodable`, `not_chosen` or [`WITHHELD`].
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
    pub(super) shown: TimeRange,
    pub(super) time_error_us: u32,
}

impl FragmentRange {
    fn of(
        ledger: &LedgerId,
        (seq, segment): (Seq, &Segment),
        [first, last]: [&CandidateFragment; 2],
    ) -> Option<Self> {
        Some(Self {
            ledger: ledger.clone(),
            number: SegmentNumber(segment.number),
            seq: Some(seq),
            header: segment.header_hash.as_ref().try_into().ok()?,
            first: first.part,
            last: last.part,
            start: first.start,
            end: last.end,
            shown: TimeRange::new(first.start, last.end),
            time_error_us: segment.time_error_us,
        })
    }

    fn lasts_90k(&self, segment: &Segment) -> u64 {
        let parts = (1..).zip(&segment.fragments).filter(|(part, _)| (self.first..=self.last).contains(part));
        parts.map(|(_, fragment)| u64::from(fragment.duration_90k)).sum()
    }
}

/// A fragment that may be included.
struct CandidateFragment {
    part: u32,
    start: UnixMicros,
    end: UnixMicros,
    key: bool,
}

/// The fragments of a segment that are taken for a span.
struct Choice<'a> {
    /// The earlier segments that they need, and that the file doesn't end with.
    lead_in: Vec<EarlierSegment>,
    first: &'a CandidateFragment,
    last: &'a CandidateFragment,
}

impl ExportPlan {
    /// Like [`Self::make`], but names no recorders.
    pub(crate) fn of_footage(
        footage: &StreamFootage<'_>,
        asked: TimeRange,
        timeline: &Timeline,
        with_tails: bool,
    ) -> Result<Self, ExportError> {
        let StreamFootage { archive, tails, site, stream, .. } = *footage;
        let mut plan = Self {
            site: site.clone(),
            stream: stream.clone(),
            asked,
            from: asked.end,
            to: asked.start,
            not_exported: Vec::new(),
            stop: None,
            conflicts: timeline.conflicts.clone(),
            sources: Vec::new(),
            clock: Vec::new(),
            recorders: Vec::new(),
            chosen: None,
            unseen_from: unseen(footage, timeline).first().map(|span| span.start),
            sight: footage.sight.around(asked),
            others: footage.others.clone(),
            pieces: Vec::new(),
            headers: BTreeMap::new(),
            audio: None,
            lasts_90k: Some(0),
        };
        let open = if with_tails { tails.tails(site, stream) } else { Vec::new() };
        let spans = timeline.spans_to_play();
        for (index, span) in spans.iter().enumerate() {
            let reach = Reach::of(timeline, &spans, index);
            match &span.what {
                SpanKind::Recorded {
                    ledger,
                    seq: Some(seq),
                    segment,
                    place: RecordingCompleteness::Complete,
                    ..
                } => {
                    plan.add_segment(footage, (span, reach), (ledger, *segment), *seq)?;
                }
                SpanKind::Recorded { ledger, segment, place: RecordingCompleteness::Tail, .. }
                    if with_tails =>
                {
                    let shown = |tail: &&UnfinishedSpan| {
                        let of_it = tail.ledger == *ledger && tail.segment == *segment;
                        of_it && reaches(TimeRange::new(tail.start, tail.end), span.start)
                    };
                    let tail = open.iter().find(shown).zip(tails.read(ledger, *segment, 0));
                    // It may have been committed since the timeline was read.
                    let committed =
                        archive.seq_of(ledger, *segment)?.filter(|seq| archive.is_present(ledger, *seq));
                    match (committed, tail) {
                        (Some(seq), _) => {
                            plan.add_segment(footage, (span, reach), (ledger, *segment), seq)?
                        }
                        (None, Some((tail, header))) => plan.add_tail(footage, (span, reach), tail, header),
                        (None, None) => {
                            plan.leave_out(
                                span,
                                TAIL,
                                None,
                                "the segment has just been closed; export again",
                            );
                        }
                    }
                }
                what if what.is_not_chosen() => plan.leave_out(span, "not_chosen", None, what.reason().1),
                what => plan.leave_out(span, what.state().name(), what.reason().0, what.reason().1),
            }
            if plan.stop.is_some() {
                break;
            }
        }
        plan.lead_into_refresh(archive, &open);
        match (plan.pieces.first(), plan.pieces.last()) {
            (Some(first), Some(last)) => (plan.from, plan.to) = (first.start, last.end),
            _ => {
                let place = timeline.elsewhere().or_else(|| timeline.finished_elsewhere());
                let elsewhere = place.map(|place| ArchiveError::Elsewhere(place.to_owned()));
                return Err(elsewhere.map_or(ExportError::Nothing, ExportError::from));
            }
        }
        for piece in &plan.pieces {
            let (kind, times) = (piece.ledger.origin.kind(), (piece.start.0, piece.end.0));
            if let Some(period) = SourcedPeriod::of(kind, times, piece.time_error_us) {
                period.add_to(&mut plan.sources);
            }
        }
        for doubted in timeline.doubted() {
            let is_own = |piece: &&FragmentRange| {
                piece.seq.is_some_and(|seq| doubted.contains(piece.ledger.origin, seq))
            };
            let times = plan.pieces.iter().filter(is_own).map(|piece| TimeRange::new(piece.start, piece.end));
            let in_file = times.reduce(TimeRange::hull);
            plan.clock.extend(in_file.map(|part| doubted.declared(part)));
        }
        plan.clock.sort_by_key(|part| part.from_us);
        Ok(plan)
    }

    /// Names a time just before or after the range as requested, but left out.
    pub(super) fn withhold(&mut self, time: TimeRange) {
        if time.end == self.asked.start || time.start == self.asked.end {
            self.asked = self.asked.hull(time);
            let detail = "it is stored together with footage that the exporter may not see".to_owned();
            self.not_exported.push(ExportGap {
                start: time.start,
                end: time.end,
                state: WITHHELD,
                cause: None,
                detail,
            });
        }
    }

    pub fn file_name(&self) -> String {
        self.file_name_with(&rfc3339(self.from).replace([':', '.'], "-"))
    }

    /// The same with another spelling of its start.
    pub fn file_name_with(&self, began: &str) -> String {
        let mark = if self.is_incomplete() { "_incomplete" } else { "" };
        format!("{}_{}_{began}{mark}.mp4", self.site, self.stream.as_str().replace('/', "_"))
    }

    /// Whether a part of the range is on a hub node that can't be asked.
    pub fn is_incomplete(&self) -> bool {
        self.unseen_from.is_some_and(|from| self.stop.as_ref().is_none_or(|stop| from < stop.at))
    }

    /// Number of missing parts within the file.
    pub fn gaps(&self) -> usize {
        self.not_exported.iter().filter(|part| part.start < self.to && part.end > self.from).count()
    }

    /// Number of fragments in the file.
    pub fn fragments(&self) -> u64 {
        self.pieces.iter().map(|piece| u64::from(piece.last.saturating_sub(piece.first)) + 1).sum()
    }

    pub fn codec(&self) -> Option<VideoCodec> {
        Some(self.headers.get(&self.pieces.first()?.header)?.video.codec)
    }

    /// The playing time, if known.
    pub fn duration(&self) -> Option<Duration> {
        self.lasts_90k.map(|ticks| Duration::from_micros(ticks.saturating_mul(100) / 9))
    }

    fn add_segment(
        &mut self,
        footage: &StreamFootage<'_>,
        (span, reach): (&Span, Reach),
        (ledger, number): (&LedgerId, SegmentNumber),
        seq: Seq,
    ) -> Result<(), ExportError> {
        let archive = footage.archive;
        let entry = match archive.entry(ledger, seq)? {
            None => self.others.segment(ledger, number)?.map(|other| other.entry),
            here => here,
        };
        let Some(segment) = entry.as_ref().and_then(|entry| entry.segment()) else {
            self.leave_out(span, DAMAGED, Some(GapCause::Corrupt), "the ledger entry is missing");
            return Ok(());
        };
        let choices = self.in_sight(segment_choices(segment));
        let Some(Choice { lead_in, first, last }) =
            self.choose(footage, &choices, (span, reach), (ledger, number))
        else {
            return Ok(());
        };
        let Some(piece) = FragmentRange::of(ledger, (seq, segment), [first, last]) else { return Ok(()) };
        if archive.footage_keys().is_locked(ledger, seq) {
            return Err(archive::ArchiveError::NoKey.into());
        }
        let read = || self.others.reader(archive, ledger, segment)?.part(0);
        let header = if self.headers.contains_key(&piece.header) { None } else { unless_elsewhere(read())? };
        let lasts = piece.lasts_90k(segment);
        if !self.push(span, FragmentRange { shown: span.time(), ..piece }, header) {
            return Ok(());
        }
        self.lengthen(lasts);
        self.insert_lead_in(&lead_in);
        if first.key && reach.from < span.start && reach.from.0 < segment.start_us {
            self.overlap_before(archive, (ledger, segment), reach);
        }
        if reach.to > span.end && reach.to.0 > segment.end_us && reach.next_end.0 > segment.end_us {
            self.overlap_after(archive, (ledger, segment), reach);
        }
        Ok(())
    }

    /// The first unbroken run of those that may be seen.
    fn in_sight(&self, all: Vec<CandidateFragment>) -> Vec<CandidateFragment> {
        let is_seen = |one: &CandidateFragment| self.sight.covers(TimeRange::new(one.start, one.end));
        all.into_iter().skip_while(|one| !is_seen(one)).take_while(is_seen).collect()
    }

    fn lengthen(&mut self, ticks: u64) {
        self.lasts_90k = self.lasts_90k.map(|total| total.saturating_add(ticks));
    }

    /// Inserts the end of the preceding segment before the last piece. A proof lists pieces in the order of the times that
    /// they cover, so the seam moves to where the two segments meet.
    fn overlap_before(
        &mut self,
        archive: &ArchiveReader,
        (ledger, segment): (&LedgerId, &Segment),
        reach: Reach,
    ) -> Option<()> {
        let (seq, earlier) =
            self.neighbour(archive, (ledger, &segment.header_hash), segment.number.checked_sub(1)?)?;
        let (choices, seam) = (self.in_sight(segment_choices(&earlier)), UnixMicros(segment.start_us));
        let keyframes = || choices.iter().filter(|choice| choice.key);
        let first = keyframes().rfind(|choice| choice.start <= reach.from).or(keyframes().next())?;
        let overlap = FragmentRange::of(ledger, (seq, &earlier), [first, choices.last()?])?;
        let [.., before, piece] = self.pieces.as_mut_slice() else { return None };
        if earlier.end_us != segment.start_us || before.shown.start > seam {
            return None;
        }
        (before.shown.end, piece.shown.start) = (before.shown.end.min(seam), seam);
        self.lengthen(overlap.lasts_90k(&earlier));
        self.pieces
            .insert(self.pieces.len() - 1, FragmentRange { shown: TimeRange::new(seam, seam), ..overlap });
        Some(())
    }

    /// Likewise appends the start of the following segment.
    fn overlap_after(
        &mut self,
        archive: &ArchiveReader,
        (ledger, segment): (&LedgerId, &Segment),
        reach: Reach,
    ) -> Option<()> {
        let (seq, later) =
            self.neighbour(archive, (ledger, &segment.header_hash), segment.number.checked_add(1)?)?;
        let (choices, seam) = (self.in_sight(segment_choices(&later)), UnixMicros(segment.end_us));
        let last = choices.iter().rfind(|choice| choice.start < reach.to)?;
        let overlap = FragmentRange::of(ledger, (seq, &later), [choices.first()?, last])?;
        let piece = self
            .pieces
            .last_mut()
            .filter(|piece| later.start_us == segment.end_us && piece.shown.end <= seam)?;
        piece.shown.end = seam;
        self.lengthen(overlap.lasts_90k(&later));
        self.pieces.push(FragmentRange { shown: TimeRange::new(seam, seam), ..overlap });
        Some(())
    }

    /// Begins one keyframe earlier if pictures are only complete by the keyframe after their first.
    fn lead_into_refresh(&mut self, archive: &ArchiveReader, open: &[UnfinishedSpan]) -> Option<()> {
        let piece = self.pieces.first()?.clone();
        self.headers.get(&piece.header).filter(|header| header.video.refreshes_gradually())?;
        let of_run = (&piece.ledger, &piece.header[..]);
        let own = piece.seq.and_then(|_| self.neighbour(archive, of_run, piece.number.0));
        let is_own = |tail: &&UnfinishedSpan| tail.ledger == piece.ledger && tail.segment == piece.number;
        let choices = match &own {
            Some((_, segment)) => self.in_sight(segment_choices(segment)),
            None => self.in_sight(tail_choices(open.iter().find(is_own)?)),
        };
        if let Some(key) = choices.iter().rfind(|choice| choice.key && choice.part < piece.first) {
            let lead = FragmentRange { first: key.part, last: piece.first - 1, ..piece.clone() };
            self.lengthen(own.map_or(0, |(_, segment)| lead.lasts_90k(&segment)));
            self.pieces[0] = FragmentRange { first: key.part, start: key.start, ..piece };
            return Some(());
        }
        let (seq, earlier) = self.neighbour(archive, of_run, piece.number.0.checked_sub(1)?)?;
        let choices = self.in_sight(segment_choices(&earlier));
        let ends = [choices.iter().rfind(|choice| choice.key)?, choices.last()?];
        let lead = FragmentRange::of(&piece.ledger, (seq, &earlier), ends)
            .filter(|_| earlier.end_us == piece.start.0)?;
        self.lengthen(lead.lasts_90k(&earlier));
        self.pieces.insert(0, FragmentRange { shown: TimeRange::new(piece.start, piece.start), ..lead });
        Some(())
    }

    /// A segment of the ledger, if it can be read and has the same header.
    fn neighbour(
        &self,
        archive: &ArchiveReader,
        (ledger, header): (&LedgerId, &[u8]),
        number: u64,
    ) -> Option<(Seq, Segment)> {
        let number = SegmentNumber(number);
        let elsewhere = || self.others.segment(ledger, number).ok()?.map(|other| (other.seq, other.entry));
        let (seq, entry) = archive.present_segment(ledger, number).ok()?.or_else(elsewhere)?;
        Some((seq, entry.segment().filter(|other| other.header_hash == header)?.clone()))
    }

    fn add_tail(
        &mut self,
        footage: &StreamFootage<'_>,
        (span, reach): (&Span, Reach),
        tail: &UnfinishedSpan,
        header: Bytes,
    ) {
        let choices = self.in_sight(tail_choices(tail));
        let Some(Choice { lead_in, first, last }) =
            self.choose(footage, &choices, (span, reach), (&tail.ledger, tail.segment))
        else {
            return;
        };
        let piece = FragmentRange {
            ledger: tail.ledger.clone(),
            number: tail.segment,
            seq: None,
            header: blake3::hash(&header).into(),
            first: first.part,
            last: last.part,
            start: first.start,
            end: last.end,
            shown: span.time(),
            time_error_us: 0,
        };
        if self.push(span, piece, Some(header)) {
            self.lasts_90k = None;
            self.insert_lead_in(&lead_in);
        }
    }

    /// The first and last fragment for a span: all that overlap it, and earlier ones back to a keyframe unless the file already
    /// continues there.
    fn choose<'a>(
        &mut self,
        footage: &StreamFootage<'_>,
        choices: &'a [CandidateFragment],
        (span, reach): (&Span, Reach),
        (ledger, number): (&LedgerId, SegmentNumber),
    ) -> Option<Choice<'a>> {
        let first = choices
            .iter()
            .position(|choice| reaches(TimeRange::new(choice.start, choice.end), reach.from))?;
        let last =
            begun_by(choices, |choice| TimeRange::new(choice.start, choice.end), reach.to).checked_sub(1)?;
        let goes_on = self.pieces.last().is_some_and(|before| {
            let next = choices.get(first).map(|choice| choice.part);
            before.ledger == *ledger && before.number == number && before.last.checked_add(1) == next
        });
        let back = choices.iter().take(first + 1).rposition(|choice| choice.key);
        let mut lead_in = Vec::new();
        let begin = match if goes_on { Some(first) } else { back } {
            Some(begin) => begin,
            None => match self.find_lead_in(footage, (ledger, number), choices.first()?) {
                Ok(found) => {
                    lead_in = found;
                    0
                }
                Err(lacking) => {
                    let next = choices.iter().take(last + 1).position(|choice| choice.key);
                    self.leave_out_until_keyframe(span, next.map(|next| choices[next].start), lacking);
                    next?
                }
            },
        };
        Some(Choice {
            lead_in,
            first: choices.get(begin).filter(|_| begin <= last)?,
            last: choices.get(last)?,
        })
    }

    /// Adds fragments if their header is compatible with the file. It is needed unless the plan has it already.
    fn push(&mut self, span: &Span, mut piece: FragmentRange, header: Option<Bytes>) -> bool {
        if !self.headers.contains_key(&piece.header) {
            let header = header.and_then(|bytes| Header::parse(&bytes).ok());
            let Some(header) = header.filter(|header| header.hash == piece.header) else {
                self.leave_out(span, DAMAGED, Some(GapCause::Corrupt), "the segment's header is damaged");
                return false;
            };
            if let Some(why) = self.conflict(&header) {
                let at = piece.start.max(span.start);
                self.stop = Some(ExportCutoff { at, why });
                let to = self.asked.end;
                self.leave_out(&Span { start: at, end: to, what: span.what.clone() }, "stopped", None, why);
                return false;
            }
            self.audio = self.audio.take().or_else(|| header.audio.clone());
            self.headers.insert(piece.header, header);
        }
        piece.shown.start =
            self.pieces.last().map_or(piece.shown.start, |before| piece.shown.start.max(before.shown.end));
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
        .map(|((part, TimeRange { start, end }), one)| CandidateFragment { part, start, end, key: one.key })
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
