//! What archives know about a stream in a range of time. Hub nodes send it to each other, so members are only added.

use std::collections::{BTreeMap, BTreeSet};

use api::footage::OtherDevicePeriod;
use media::proof;
use serde::{Deserialize, Serialize};
use wire::proto::GapCause;
use wire::proto::entry::Kind;
use wire::{
    LedgerId, OriginId, OriginKind, RangeSet, ReplicationMode, SegmentNumber, Seq, SiteId, StreamId,
    TimeRange, UnixMicros,
};

use super::condensed::{self, Border};
use super::doubted::{self, DOUBTED_MAX};
use super::runs::SiteRunIndex;
use super::writer::Writer;
use crate::coverage::{
    DeletedEntries, GapEntry, Losses, PrunedFootage, RecordedSegment, RecorderRun, RunEndReason,
    StreamHistory, Tombstone, UnfinishedSegment, Viewpoint,
};
use archive::unfinished::UnfinishedSegments;
use archive::{DoubtedFootage, Result, StoredEntry, without_needless_copies};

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
    /// [`OtherArchives`](crate::others::OtherArchives) fills it in.
    pub losses: Losses,
    pub now: UnixMicros,
}

impl TimelineContext {
    pub(crate) fn history(self, mut facts: StreamFacts) -> StreamHistory {
        doubted::explain_true_times(&mut facts.gaps, &facts.doubted);
        let Self { current, unrecorded, viewpoint, replicate, losses, now, .. } = self;
        let StreamFacts {
            recordings,
            pruned,
            tails,
            gaps,
            gone,
            card_gaps,
            gone_at_partner,
            runs,
            runs_without,
            ..
        } = facts;
        StreamHistory {
            recordings,
            pruned,
            tails,
            gaps,
            gone,
            card_gaps,
            gone_at_partner,
            runs,
            runs_without,
            current,
            unrecorded,
            viewpoint,
            replicate,
            losses,
            now,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Detail {
    /// One recording for each segment.
    Segments,
    /// Adjoining segments with the same state are one recording.
    Condensed,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct FactsQuery {
    stream: StreamId,
    pub(crate) range: TimeRange,
    pub(crate) detail: Detail,
    configured: bool,
    now: UnixMicros,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) borders: Vec<Border>,
}

impl FactsQuery {
    pub(crate) fn new(
        stream: &StreamId,
        range: TimeRange,
        detail: Detail,
        context: &TimelineContext,
    ) -> Self {
        let TimelineContext { configured, now, .. } = *context;
        Self { stream: stream.clone(), range, detail, configured, now, borders: Vec::new() }
    }
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct StreamFacts {
    pub(crate) recordings: Vec<RecordedSegment>,
    pruned: Vec<PrunedFootage>,
    pub(crate) tails: Vec<UnfinishedSegment>,
    /// In place of `tails`, for a node that can't read them and so must not plan with them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) unreadable_tails: Vec<UnfinishedSegment>,
    pub(crate) gaps: Vec<GapEntry>,
    pub(crate) gone: Vec<Tombstone>,
    card_gaps: Vec<GapEntry>,
    gone_at_partner: Vec<Tombstone>,
    /// Only if condensed: the entries whose footage is damaged or on a missing disk.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    unreadable: Vec<Tombstone>,
    runs: Vec<RecorderRun>,
    runs_without: Vec<UnixMicros>,
    /// The runs that are a standby's.
    pub(crate) standbys: BTreeSet<OriginId>,
    pub(crate) notes: Vec<SegmentNote>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) other_devices: Vec<OtherDevicePeriod>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) doubted: Vec<DoubtedFootage>,
}

/// What is unusual about a segment.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct SegmentNote {
    pub(crate) ledger: LedgerId,
    pub(crate) seq: Seq,
    pub(crate) frames_lost: Vec<TimeRange>,
    pub(crate) clock_offset_us: Option<i64>,
    /// Only of a card's.
    #[serde(default)]
    pub(crate) time_error_us: Option<u32>,
    /// Only of a salvaged or recovered one.
    #[serde(default)]
    pub(crate) recorded_by: Option<OriginId>,
    #[serde(default)]
    pub(crate) is_salvage: bool,
}

impl StreamFacts {
    pub(crate) fn read(
        runs: &SiteRunIndex<'_>,
        tails: &dyn UnfinishedSegments,
        site: &SiteId,
        query: &FactsQuery,
    ) -> Result<Self> {
        let (archive, FactsQuery { stream, range, .. }) = (runs.archive(), query);
        let runs = runs.of_stream(stream, *range, query.configured, query.now)?;
        let mut facts = Self { runs: runs.of_stream, runs_without: runs.without, ..Self::default() };
        // Unfinished segments first: a segment that is committed between the two queries is then in both
        // results, not in neither.
        let (mut open, has_read_index) = (tails.tails(site, stream), archive.has_read_index(site)?);
        match query.detail {
            Detail::Condensed => facts.read_condensed(archive, (site, stream), *range, &query.borders)?,
            Detail::Segments => {
                let (mut found, own_copies) = (StreamHistory::default(), own_copies(archive, (site, stream)));
                archive.query_in_chunks((site, stream), *range, |piece| {
                    for located in without_needless_copies(piece) {
                        facts.notes.extend(note(&located));
                        let other =
                            located.entry.segment().and_then(|segment| segment.other_device.as_deref());
                        facts.other_devices.extend(
                            other.map(|other| OtherDevicePeriod::of(other, located.start, located.end)),
                        );
                        take(&mut found, &own_copies, located);
                    }
                })?;
                // After the entries: one that is pruned in between is then in both results, not in neither.
                condensed::add_pruned(archive, (site, stream), *range, &mut found)?;
                facts.set_entries(found);
                // If a segment's footage hasn't arrived completely, its available parts are used.
                let present = facts.recordings.iter().filter(|one| one.present);
                let committed: BTreeSet<_> = present.map(|one| (&one.ledger, one.segment)).collect();
                open.retain(|tail| !committed.contains(&(&tail.ledger, tail.segment)));
                facts.standbys.extend(archive.map_stream_ledgers((site, stream), |ledger, record| {
                    record.is_recorded_by_standby().then_some(ledger.origin)
                }));
            }
        }
        let doubted = archive.doubted_footage((site, stream)).into_iter();
        facts.doubted = doubted.filter(|one| one.concerns(*range)).take(DOUBTED_MAX).collect();
        if !has_read_index {
            // Its expiry may have been applied since it was read above.
            let was_stored = |one: &RecordedSegment| {
                archive.ledger(&one.ledger).is_some_and(|record| {
                    record.stored().contains(one.seq.0)
                        || (one.present && record.expired().contains(one.seq.0))
                })
            };
            facts.recordings.retain(|one| !was_stored(one));
        }
        facts.tails.extend(open.into_iter().map(|tail| UnfinishedSegment {
            ledger: tail.ledger,
            segment: tail.segment,
            start: tail.start,
            end: tail.end,
        }));
        Ok(facts)
    }

    pub(crate) fn read_condensed(
        &mut self,
        archive: &archive::ArchiveReader,
        stream: (&SiteId, &StreamId),
        range: TimeRange,
        borders: &[Border],
    ) -> Result<()> {
        let mut found = StreamHistory::default();
        let besides = condensed::read(archive, stream, range, borders, &mut found)?;
        (self.standbys, self.unreadable) = (besides.standbys, besides.unreadable);
        self.other_devices = besides.other_devices;
        self.set_entries(found);
        Ok(())
    }

    pub(crate) fn losses(&self) -> impl Iterator<Item = &Tombstone> {
        self.gone.iter().chain(&self.gone_at_partner).chain(&self.unreadable)
    }

    fn set_entries(&mut self, found: StreamHistory) {
        (self.recordings, self.gaps, self.gone) = (found.recordings, found.gaps, found.gone);
        self.pruned = found.pruned;
        (self.card_gaps, self.gone_at_partner) = (found.card_gaps, found.gone_at_partner);
    }

    /// What several archives know together. The result doesn't depend on which node merges, if all use the same order.
    pub(crate) fn merge(mut all: Vec<Self>, detail: Detail) -> Self {
        if all.len() <= 1 {
            return all.pop().unwrap_or_default();
        }
        let mut merged = Self::default();
        for facts in all {
            merged.recordings.extend(facts.recordings);
            merged.pruned.extend(facts.pruned);
            merged.tails.extend(facts.tails);
            merged.gaps.extend(facts.gaps);
            merged.gone.extend(facts.gone);
            merged.card_gaps.extend(facts.card_gaps);
            merged.gone_at_partner.extend(facts.gone_at_partner);
            merged.unreadable.extend(facts.unreadable);
            merged.runs.extend(facts.runs);
            merged.runs_without.extend(facts.runs_without);
            merged.standbys.extend(facts.standbys);
            merged.notes.extend(facts.notes);
            merged.other_devices.extend(facts.other_devices);
            merged.doubted.extend(facts.doubted);
        }
        match detail {
            Detail::Segments => merged.recordings = one_of_each(merged.recordings),
            // Those of two archives overlap in part. The timeline prefers the one with footage, but also a promise to a loss.
            Detail::Condensed => {
                let unreadable = DeletedEntries::of(&merged.unreadable);
                let is_promise = |one: &RecordedSegment| !one.present && !one.away && !one.damaged;
                merged.recordings.retain(|one| !is_promise(one) || unreadable.causes(one).next().is_none());
            }
        }
        merged.runs = latest_of_each(merged.runs);
        merged.doubted = doubted::one_of_each(merged.doubted);
        merged
    }
}

/// A segment that several archives know counts once: with its footage, and as received when the first received it.
fn one_of_each(recordings: Vec<RecordedSegment>) -> Vec<RecordedSegment> {
    let mut by_entry: BTreeMap<(LedgerId, Seq), RecordedSegment> = BTreeMap::new();
    for one in recordings {
        let known = by_entry.entry((one.ledger.clone(), one.seq)).or_insert_with(|| one.clone());
        let received = known.received.min(one.received);
        let worth = |one: &RecordedSegment| (one.present, one.damaged && !one.away, one.away, !one.gone);
        if worth(&one) > worth(known) {
            *known = one;
        }
        known.received = received;
    }
    by_entry.into_values().collect()
}

/// An archive that a site has left never learns how its run ended.
fn latest_of_each(mut runs: Vec<RecorderRun>) -> Vec<RecorderRun> {
    let progress = |run: &RecorderRun| std::cmp::Reverse((run.last, run.end.is_some()));
    runs.sort_by(|a, b| (&a.ledger, progress(a)).cmp(&(&b.ledger, progress(b))));
    runs.dedup_by(|next, first| next.ledger == first.ledger);
    let latest = runs.iter().filter(|run| run.by_site).map(|run| run.opened).max();
    for run in runs.iter_mut().filter(|run| run.by_site && Some(run.opened.max(run.last)) < latest) {
        run.end.get_or_insert(RunEndReason::Crashed);
    }
    runs
}

fn note(located: &StoredEntry) -> Option<SegmentNote> {
    let segment = located.entry.segment()?;
    let frames_lost = proof::frame_loss_ranges(segment);
    let clock_offset_us = segment.clock_offset_us.filter(|offset| *offset != 0);
    let time_error_us = (located.ledger.origin.kind() == OriginKind::Card).then_some(segment.time_error_us);
    let original = proof::original_segment_name(&located.ledger, &located.entry);
    let recorded_by = original.map(|(ledger, _)| ledger.origin).filter(|run| *run != located.ledger.origin);
    let is_unusual = !frames_lost.is_empty()
        || clock_offset_us.is_some()
        || time_error_us.is_some()
        || recorded_by.is_some();
    is_unusual.then(|| SegmentNote {
        ledger: located.ledger.clone(),
        seq: located.seq,
        frames_lost,
        clock_offset_us,
        time_error_us,
        recorded_by,
        is_salvage: matches!(located.entry.kind(), Some(Kind::Salvage(_))),
    })
}

/// The runs in which this machine has recorded the stream as its site's partner.
fn own_copies(archive: &archive::ArchiveReader, stream: (&SiteId, &StreamId)) -> BTreeSet<OriginId> {
    BTreeSet::from_iter(archive.map_stream_ledgers(stream, |ledger, record| {
        (ledger.origin.kind() == OriginKind::Partner && record.is_from_local_standby())
            .then_some(ledger.origin)
    }))
}

fn take(known: &mut StreamHistory, own_copies: &BTreeSet<OriginId>, located: StoredEntry) {
    let StoredEntry { ledger, seq, start, end, entry, present, damaged, away, acked, missing, gone, .. } =
        located;
    if let Some(segment) = entry.segment() {
        known.recordings.push(RecordedSegment {
            ledger,
            seq,
            segment: SegmentNumber(segment.number),
            start,
            end,
            present,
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
    let writer = Writer::of(ledger.origin, own_copies.contains(&ledger.origin));
    match entry.kind() {
        Some(Kind::Gap(gap)) => {
            let (cause, detail) = (gap.cause(), gap.detail.clone());
            writer.add_gap(known, GapEntry { start, end, cause, detail, by_site: located.by_site });
        }
        Some(Kind::Tombstone(gone)) => {
            if let Ok(of) = LedgerId::from_proto(gone.ledger.as_ref()) {
                let seqs = RangeSet::from_proto(&gone.seqs);
                writer.add_tombstone(known, Tombstone { ledger: of, seqs, start, end, cause: gone.cause() });
            }
        }
        Some(Kind::Segment(_) | Kind::Salvage(_) | Kind::Event(_)) | None => {}
    }
}
