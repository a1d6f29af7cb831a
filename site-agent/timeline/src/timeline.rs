//! Collects from the archive what is needed to calculate a stream's timeline.

use std::collections::{BTreeMap, BTreeSet};

use api::footage::OtherDevicePeriod;
use archive::unfinished::UnfinishedSegments;
use archive::{ArchiveReader, DoubtedFootage, Result};
use wire::{LedgerId, OriginId, Seq, SiteId, StreamId, TimeRange};

use crate::condensed;
use crate::coverage::{
    RecordedSegment, RecordingCompleteness, RecordingOverlap, Span, SpanKind, StreamHistory, UnseenPeriod,
    conflicts, coverage_spans, mark_unseen, with_bursts,
};
use crate::doubted::MisdatedFootage;
use crate::facts::{Detail, FactsQuery, StreamFacts, TimelineContext};
use crate::recorders::{Recorders, RunFootage};
use crate::runs::SiteRunIndex;

/// The timeline of a stream in a range of time: for each time, the segment that is shown, or why there is none.
#[derive(Clone, Debug)]
pub struct Timeline {
    /// The parts of the timeline. They are in order and cover the range exactly.
    pub spans: Vec<Span>,
    /// The number of segments that are here but not shown, because others cover the same time: from a second recorder, or after
    /// the clock was set back.
    pub hidden: usize,
    /// Times for which the site's own recorder has two recordings.
    pub conflicts: Vec<RecordingOverlap>,
    /// Times at which frames of the camera were lost. The picture may be damaged until the next keyframe.
    pub frames_lost: Vec<TimeRange>,
    /// How far the recording machine's clock was ahead of the times in the entries, if it was wrong.
    pub clock_offsets: BTreeMap<(LedgerId, Seq), i64>,
    /// Segments without a duration that are here but not shown. They don't count as `hidden`, and are played all the same.
    hidden_bursts: Vec<RecordedSegment>,
    basis: Basis,
}

/// What a timeline is calculated from.
#[derive(Clone)]
struct Basis {
    known: StreamHistory,
    range: TimeRange,
    unseen: Vec<UnseenPeriod>,
    recorders: Recorders,
    lost_frames: LostFrames,
    other_devices: Vec<OtherDevicePeriod>,
    doubted: Vec<DoubtedFootage>,
    /// By how many microseconds the times of each segment from a card may be wrong.
    time_errors: BTreeMap<(LedgerId, Seq), u32>,
}

/// Leaves out the history, which is long and differs between archives that show the same timeline.
impl std::fmt::Debug for Basis {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Basis").field("time_errors", &self.time_errors).finish_non_exhaustive()
    }
}

/// Calculates the timeline of a range from one archive alone.
pub fn timeline(
    archive: &ArchiveReader,
    tails: &dyn UnfinishedSegments,
    (site, stream): (&SiteId, &StreamId),
    range: TimeRange,
    context: TimelineContext,
) -> Result<Timeline> {
    let query = FactsQuery::new(stream, range, Detail::Segments, &context);
    let facts = StreamFacts::read(&SiteRunIndex::of(archive, site), tails, site, &query)?;
    Ok(Timeline::of(facts, &[], range, context))
}

/// Reads the recordings, gaps and deletions in a range. Adjoining segments with the same state are one recording, so months are
/// cheap.
pub fn condensed_history(
    archive: &ArchiveReader,
    stream: (&SiteId, &StreamId),
    range: TimeRange,
) -> Result<StreamHistory> {
    let mut history = StreamHistory::default();
    condensed::read(archive, stream, range, &[], &mut history)?;
    Ok(history)
}

impl Timeline {
    /// Calculates a timeline from facts with single segments. `unseen` has the times for which an archive can't be asked.
    pub(crate) fn of(
        mut facts: StreamFacts,
        unseen: &[UnseenPeriod],
        range: TimeRange,
        context: TimelineContext,
    ) -> Self {
        let mut lost_frames = LostFrames::new();
        let mut clock_offsets = BTreeMap::new();
        let mut time_errors = BTreeMap::new();
        let mut recorders =
            Recorders { standbys: std::mem::take(&mut facts.standbys), ..Recorders::default() };
        for note in std::mem::take(&mut facts.notes) {
            let key = (note.ledger, note.seq);
            clock_offsets.extend(note.clock_offset_us.map(|offset| (key.clone(), offset)));
            time_errors.extend(note.time_error_us.map(|error| (key.clone(), error)));
            recorders.recorded_by.extend(note.recorded_by.map(|run| (key.clone(), run)));
            recorders.salvaged.extend(note.is_salvage.then(|| key.clone()));
            lost_frames.insert(key, note.frames_lost);
        }
        let doubted = facts.doubted.clone();
        let other_devices = OtherDevicePeriod::joined(std::mem::take(&mut facts.other_devices), range);
        let known = context.history(facts);
        let unseen = unseen.to_vec();
        Self::calculate(
            Basis { known, range, unseen, recorders, lost_frames, doubted, other_devices, time_errors },
            clock_offsets,
        )
    }

    fn calculate(basis: Basis, clock_offsets: BTreeMap<(LedgerId, Seq), i64>) -> Self {
        let known = &basis.known;
        let spans = mark_unseen(coverage_spans(known, basis.range), &basis.unseen);
        let (bursts, hidden): (Vec<_>, Vec<_>) =
            hidden_segments(known, &spans).into_iter().partition(|segment| segment.is_burst());
        let hidden = hidden.len();
        let hidden_bursts = bursts.into_iter().cloned().collect();
        let conflicts = conflicts(known, basis.range);
        let frames_lost = shown_frame_losses(&basis.lost_frames, &spans);
        Self { spans, hidden, conflicts, frames_lost, clock_offsets, hidden_bursts, basis }
    }

    /// Marks the parts of its gaps that lie within `periods` as elsewhere.
    pub(crate) fn with_gaps_filled_by(mut self, periods: &[UnseenPeriod]) -> Self {
        let gaps = || self.spans.iter().filter(|span| matches!(span.what, SpanKind::Gap { .. }));
        let in_gaps = periods.iter().flat_map(|period| {
            let overlapping = gaps().filter(|gap| gap.start < period.time.end && period.time.start < gap.end);
            overlapping.map(|gap| UnseenPeriod {
                time: gap.time().cut_to(period.time),
                detail: period.detail.clone(),
            })
        });
        let filled: Vec<_> = in_gaps.collect();
        if filled.is_empty() {
            return self;
        }
        self.basis.unseen.extend(filled);
        Self::calculate(self.basis, self.clock_offsets)
    }

    /// Returns the times for which a recorder has had pictures from another device than the camera.
    pub fn other_devices(&self) -> &[OtherDevicePeriod] {
        &self.basis.other_devices
    }

    /// Returns every run that has recorded a part of the range, also if its footage isn't shown.
    pub fn runs(&self) -> Vec<RunFootage> {
        self.basis.recorders.runs(&self.basis.known, self.basis.range)
    }

    /// Returns the timeline with the footage of the `chosen` runs alone.
    #[must_use]
    pub fn of_runs(self, chosen: &BTreeSet<OriginId>) -> Self {
        let mut basis = self.basis;
        basis.recorders.keep_only(&mut basis.known, chosen);
        Self::calculate(basis, self.clock_offsets)
    }

    /// Returns the footage whose times are wrong or may be, and that is stored under the range or may have been recorded in it.
    pub fn doubted(&self) -> &[DoubtedFootage] {
        &self.basis.doubted
    }

    /// Returns footage that was recorded in the range and is stored under another time. Footage that fills a gap is preferred.
    pub fn misdated(&self) -> Option<MisdatedFootage> {
        MisdatedFootage::first(&self.basis.doubted, &self.spans, self.basis.range)
    }

    /// Returns all footage that was recorded in the timeline's gaps and is stored under other times, in the order of true time.
    pub fn misdated_in_gaps(&self) -> Vec<MisdatedFootage> {
        MisdatedFootage::in_gaps(&self.basis.doubted, &self.spans)
    }

    /// Returns the timeline with no other recordings than those of `footage`.
    #[must_use]
    pub fn of_misdated(self, footage: &MisdatedFootage) -> Self {
        let mut basis = self.basis;
        basis.known.recordings.retain(|segment| footage.contains(segment.ledger.origin, segment.seq));
        basis.known.tails.clear();
        Self::calculate(basis, self.clock_offsets)
    }

    /// Returns by how much the times of a card's footage in the range may be wrong, or `None` if the range has no such footage.
    pub fn time_error_us(&self, range: TimeRange) -> Option<u32> {
        let spans = self.spans.iter().skip(self.spans.partition_point(|span| span.end <= range.start));
        let error = |span: &Span| match &span.what {
            SpanKind::Recorded { ledger, seq: Some(seq), .. }
            | SpanKind::Arriving { ledger, seq, .. }
            | SpanKind::AtSite { ledger, seq, .. } => {
                self.basis.time_errors.get(&(ledger.clone(), *seq)).copied()
            }
            _ => None,
        };
        spans.take_while(|span| span.start < range.end).filter_map(error).max()
    }

    /// Returns the spans, with an empty span added for each segment whose frames all arrived at once and that another segment has
    /// displaced.
    pub fn spans_to_play(&self) -> Vec<Span> {
        with_bursts(self.spans.clone(), &self.hidden_bursts)
    }

    /// Returns where a part of the range is, if the archive there can't be asked: for example "on hub-1, which is down".
    pub fn elsewhere(&self) -> Option<&str> {
        self.spans.iter().find_map(|span| match &span.what {
            SpanKind::Elsewhere { detail } => Some(detail.as_str()),
            _ => None,
        })
    }

    /// Returns where the finished form of a segment that is unfinished here may be, if the archive there can't be asked. The
    /// spans don't tell this, since they show the unfinished segment as recorded.
    pub fn finished_elsewhere(&self) -> Option<&str> {
        let is_tail =
            |span: &&Span| matches!(span.what, SpanKind::Recorded { place: RecordingCompleteness::Tail, .. });
        let mut tails = self.spans.iter().filter(is_tail);
        let period =
            tails.find_map(|tail| self.basis.unseen.iter().find(|period| period.time.overlaps(tail.time())));
        period.map(|period| period.detail.as_str())
    }
}

/// Times at which frames were lost, by segment.
type LostFrames = BTreeMap<(LedgerId, Seq), Vec<TimeRange>>;

/// Returns the times at which frames were lost in footage that is shown. Adjacent times are merged.
fn shown_frame_losses(lost_frames: &LostFrames, spans: &[Span]) -> Vec<TimeRange> {
    let mut times: Vec<TimeRange> = Vec::new();
    for span in spans {
        let SpanKind::Recorded { ledger, seq: Some(seq), .. } = &span.what else { continue };
        let lost = lost_frames.get(&(ledger.clone(), *seq)).into_iter().flatten();
        for time in lost.filter_map(|time| time.intersect(span.time())) {
            match times.last_mut() {
                Some(last) if last.end >= time.start => last.end = time.end,
                _ => times.push(time),
            }
        }
    }
    times
}

/// Returns the segments whose footage is here, but that no span shows.
fn hidden_segments<'a>(known: &'a StreamHistory, spans: &[Span]) -> Vec<&'a RecordedSegment> {
    let shown: BTreeSet<_> = spans
        .iter()
        .filter_map(|span| match &span.what {
            SpanKind::Recorded { ledger, seq: Some(seq), .. } => Some((ledger, *seq)),
            _ => None,
        })
        .collect();
    known
        .recordings
        .iter()
        .filter(|segment| segment.present && !shown.contains(&(&segment.ledger, segment.seq)))
        .collect()
}
