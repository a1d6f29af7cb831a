//! Collects from the archive what is needed to calculate a stream's timeline.

mod condensed;
mod overview;
pub mod runs;

use std::collections::{BTreeMap, BTreeSet};

use media::proof;
use wire::proto::GapCause;
use wire::proto::entry::Kind;
use wire::{LedgerId, RangeSet, ReplicationMode, SegmentNumber, Seq, SiteId, StreamId, UnixMicros};

use crate::coverage::{
    GapEntry, RecordedSegment, RecordingOverlap, Span, SpanKind, StreamHistory, Tombstone, UnfinishedSegment,
    Viewpoint, conflicts, coverage_spans,
};
use crate::store::{Archive, Result, StoredEntry};
use crate::unfinished::UnfinishedSegments;

pub use overview::{Overview, overview, recorded_periods};
use runs::SiteRunIndex;

#[derive(Clone, Debug)]
pub struct Timeline {
    /// They are in order and cover the range exactly.
    pub spans: Vec<Span>,
    /// Segments that are here but not shown, because others cover the same time: from a second recorder, or
    /// after the clock was set back.
    pub hidden: usize,
    /// Times for which the site's own recorder has two recordings.
    pub conflicts: Vec<RecordingOverlap>,
    /// Times at which frames of the camera were lost. The picture may be damaged until the next keyframe.
    pub frames_lost: Vec<(UnixMicros, UnixMicros)>,
    /// How far the recording machine's clock was ahead of the times in the entries, if it was wrong.
    pub clock_offsets: BTreeMap<(LedgerId, Seq), i64>,
}

/// Information that isn't in the archive.
#[derive(Clone, Debug, Default)]
pub struct TimelineContext {
    /// See [`StreamHistory::current`].
    pub current: Option<(GapCause, String)>,
    /// See [`StreamHistory::unrecorded`].
    pub unrecorded: Option<(UnixMicros, GapCause, String)>,
    pub viewpoint: Viewpoint,
    pub replicate: ReplicationMode,
    /// Is the stream currently supposed to be recorded, according to its site?
    pub configured: bool,
    pub now: UnixMicros,
}

/// The timeline of `from..to`.
pub fn timeline(
    archive: &Archive,
    tails: &dyn UnfinishedSegments,
    (site, stream): (&SiteId, &StreamId),
    (from, to): (UnixMicros, UnixMicros),
    present: TimelineContext,
) -> Result<Timeline> {
    let mut known = empty_history(&SiteRunIndex::of(archive, site), stream, (from, to), present)?;
    // Unfinished segments first: a segment that is committed between the two queries is then in both
    // results, not in neither.
    let open = tails.tails(site, stream);
    let (mut committed, mut damage) = (BTreeSet::new(), Damage::new());
    let mut clock_offsets = BTreeMap::new();
    archive.query_in_chunks((site, stream), (from, to), |piece| {
        for located in piece {
            // If a segment's footage hasn't arrived completely, its available parts are used.
            if let Some(segment) = located.entry.segment().filter(|_| located.held) {
                committed.insert((located.ledger.clone(), SegmentNumber(segment.number)));
            }
            note_damage(&mut damage, &located);
            let offset = located.entry.segment().and_then(|segment| segment.clock_offset_us);
            if let Some(offset) = offset.filter(|offset| *offset != 0) {
                clock_offsets.insert((located.ledger.clone(), located.seq), offset);
            }
            take(&mut known, located);
        }
    })?;
    let open = open.into_iter().filter(|tail| !committed.contains(&(tail.ledger.clone(), tail.segment)));
    known.tails = open
        .map(|tail| UnfinishedSegment {
            ledger: tail.ledger,
            segment: tail.segment,
            start: tail.start,
            end: tail.end,
        })
        .collect();
    let spans = coverage_spans(&known, from, to);
    let hidden = hidden(&known, &spans);
    let conflicts = conflicts(&known, from, to);
    let frames_lost = frames_lost(&damage, &spans);
    Ok(Timeline { spans, hidden, conflicts, frames_lost, clock_offsets })
}

/// A history with the recorders' runs, but no entries yet.
fn empty_history(
    runs: &SiteRunIndex<'_>,
    stream: &StreamId,
    range: (UnixMicros, UnixMicros),
    context: TimelineContext,
) -> Result<StreamHistory> {
    let runs = runs.of_stream(stream, range, context.configured, context.now)?;
    Ok(StreamHistory {
        runs: runs.of_stream,
        runs_without: runs.without,
        current: context.current,
        unrecorded: context.unrecorded,
        viewpoint: context.viewpoint,
        replicate: context.replicate,
        now: context.now,
        ..StreamHistory::default()
    })
}

/// Times at which frames were lost, by segment.
type Damage = BTreeMap<(LedgerId, Seq), Vec<(UnixMicros, UnixMicros)>>;

fn note_damage(damage: &mut Damage, located: &StoredEntry) {
    let Some(segment) = located.entry.segment() else { return };
    let lost = proof::frame_loss_ranges(segment);
    if !lost.is_empty() {
        damage.insert((located.ledger.clone(), located.seq), lost);
    }
}

/// The lost frames in footage that is shown. Adjacent times are merged.
fn frames_lost(damage: &Damage, spans: &[Span]) -> Vec<(UnixMicros, UnixMicros)> {
    let mut times: Vec<(UnixMicros, UnixMicros)> = Vec::new();
    for span in spans {
        let SpanKind::Recorded { ledger, seq: Some(seq), .. } = &span.what else { continue };
        for (start, end) in damage.get(&(ledger.clone(), *seq)).into_iter().flatten() {
            let (start, end) = ((*start).max(span.start), (*end).min(span.end));
            match times.last_mut() {
                _ if start >= end => {}
                Some(last) if last.1 >= start => last.1 = end,
                _ => times.push((start, end)),
            }
        }
    }
    times
}

fn take(known: &mut StreamHistory, located: StoredEntry) {
    let StoredEntry { ledger, seq, start, end, entry, held, damaged, away, acked, missing, gone, .. } =
        located;
    if let Some(segment) = entry.segment() {
        known.recordings.push(RecordedSegment {
            ledger,
            seq,
            segment: SegmentNumber(segment.number),
            start,
            end,
            held,
            damaged,
            away,
            acked,
            missing,
            gone,
            received: located.received,
            by_site: located.by_site,
            clock_checked: segment.clock_offset_us.is_some(),
        });
        return;
    }
    match entry.kind() {
        Some(Kind::Gap(gap)) => {
            let (cause, detail) = (gap.cause(), gap.detail.clone());
            known.gaps.push(GapEntry { start, end, cause, detail, by_site: located.by_site });
        }
        Some(Kind::Tombstone(gone)) => {
            if let Ok(of) = LedgerId::from_proto(gone.ledger.as_ref()) {
                let seqs = RangeSet::from_proto(&gone.seqs);
                known.gone.push(Tombstone { ledger: of, seqs, start, end, cause: gone.cause() });
            }
        }
        Some(Kind::Segment(_) | Kind::Salvage(_) | Kind::Event(_)) | None => {}
    }
}

fn hidden(known: &StreamHistory, spans: &[Span]) -> usize {
    let shown: BTreeSet<_> = spans
        .iter()
        .filter_map(|span| match &span.what {
            SpanKind::Recorded { ledger, seq: Some(seq), .. } => Some((ledger, *seq)),
            _ => None,
        })
        .collect();
    known.recordings.iter().filter(|one| one.held && !shown.contains(&(&one.ledger, one.seq))).count()
}
