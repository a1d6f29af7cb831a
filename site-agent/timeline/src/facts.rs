//! What archives know about a stream in a range of time. Hub nodes of different releases send these types to each other,
//! so members are only added.

use std::collections::{BTreeMap, BTreeSet};

use api::footage::OtherDevicePeriod;
use archive::unfinished::UnfinishedSegments;
use archive::{DoubtedFootage, Result, StoredEntry, without_needless_copies};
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
use super::writer::EntryWriter;
use crate::coverage::{
    DeletedEntries, GapEntry, Losses, PrunedFootage, RecordedSegment, RecorderRun, RunEndReason,
    StreamHistory, Tombstone, UnfinishedSegment, Viewpoint,
};

/// What a timeline depends on that isn't in the archive.
#[derive(Clone, Debug, Default)]
pub struct TimelineContext {
    /// Why nothing is being recorded at the moment. See [`StreamHistory::current`].
    pub current: Option<(GapCause, String)>,
    /// Since when and why nobody records the stream. See [`StreamHistory::unrecorded`].
    pub unrecorded: Option<(UnixMicros, GapCause, String)>,
    pub viewpoint: Viewpoint,
    pub replicate: ReplicationMode,
    /// Is the stream currently supposed to be recorded, according to its site?
    pub configured: bool,
    /// The site's footage that the hub knows to be lost. [`OtherArchives`](crate::others::OtherArchives) fills this in.
    pub losses: Losses,
    pub now: UnixMicros,
}

impl TimelineContext {
    /// Combines this context with the facts from archives into the history from which a timeline is calculated.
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

/// How finely facts describe the footage.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Detail {
    /// Each segment is a recording of its own.
    Segments,
    /// Adjoining segments with the same state are one recording.
    Condensed,
}

/// A request for the [`StreamFacts`] of a stream in a range of time.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct FactsQuery {
    stream: StreamId,
    pub(crate) range: TimeRange,
    pub(crate) detail: Detail,
    /// See [`TimelineContext::configured`].
    configured: bool,
    now: UnixMicros,
    /// Further entries at which condensed recordings are split, because another archive knows of a loss there.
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

/// What one archive, or several together, know about a stream in a range of time. A field that [`StreamHistory`] also has means
/// the same as there.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct StreamFacts {
    pub(crate) recordings: Vec<RecordedSegment>,
    pub(crate) pruned: Vec<PrunedFootage>,
    pub(crate) tails: Vec<UnfinishedSegment>,
    /// Unfinished segments that are sent in place of `tails`, to a node that can't read them and so must not plan with them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) unreadable_tails: Vec<UnfinishedSegment>,
    pub(crate) gaps: Vec<GapEntry>,
    pub(crate) gone: Vec<Tombstone>,
    card_gaps: Vec<GapEntry>,
    gone_at_partner: Vec<Tombstone>,
    /// The entries whose footage is damaged or on a missing disk. Only condensed facts list them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    unreadable: Vec<Tombstone>,
    runs: Vec<RecorderRun>,
    runs_without: Vec<UnixMicros>,
    /// The runs that are a standby's.
    pub(crate) standbys: BTreeSet<OriginId>,
    /// A note for each unusual segment. Condensed facts have none.
    pub(crate) notes: Vec<SegmentNote>,
    /// The times whose pictures are from another device than the camera.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) other_devices: Vec<OtherDevicePeriod>,
    /// The footage whose stored times are wrong, or may be.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) doubted: Vec<DoubtedFootage>,
}

/// What is unusual about a segment.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct SegmentNote {
    pub(crate) ledger: LedgerId,
    pub(crate) seq: Seq,
    pub(crate) frames_lost: Vec<TimeRange>,
    /// How far the recording machine's clock was ahead of the times in the entry, if it was wrong.
    pub(crate) clock_offset_us: Option<i64>,
    /// By how much the segment's times may be wrong. Only a segment from a card has this.
    #[serde(default)]
    pub(crate) time_error_us: Option<u32>,
    /// The run that recorded the segment, if it was salvaged or recovered into the ledger of another run.
    #[serde(default)]
    pub(crate) recorded_by: Option<OriginId>,
    #[serde(default)]
    pub(crate) is_salvage: bool,
}

impl StreamFacts {
    /// Reads the facts that `query` asks for from the archive that `runs` was made from.
    pub(crate) fn read(
        runs: &SiteRunIndex<'_>,
        tails: &dyn UnfinishedSegments,
        site: &SiteId,
        query: &FactsQuery,
    ) -> Result<Self> {
        let archive = runs.archive();
        let FactsQuery { stream, range, .. } = query;
        let runs = runs.of_stream(stream, *range, query.configured, query.now)?;
        let mut facts = Self { runs: runs.of_stream, runs_without: runs.without, ..Self::default() };
        // Unfinished segments first: a segment that is committed between the two queries is then in both
        // results, not in neither.
        let mut open = tails.tails(site, stream);
        let has_read_index = archive.has_read_index(site)?;
        match query.detail {
            Detail::Condensed => facts.read_condensed(archive, (site, stream), *range, &query.borders)?,
            Detail::Segments => {
                let mut found = StreamHistory::default();
                let partner_runs = local_partner_runs(archive, (site, stream));
                archive.query_in_chunks((site, stream), *range, |chunk| {
                    for indexed in without_needless_copies(chunk) {
                        facts.notes.extend(segment_note(&indexed));
                        let other =
                            indexed.entry.segment().and_then(|segment| segment.other_device.as_deref());
                        facts.other_devices.extend(
                            other.map(|other| OtherDevicePeriod::of(other, indexed.start, indexed.end)),
                        );
                        add_entry(&mut found, &partner_runs, indexed);
                    }
                })?;
                // Pruned footage is read last: an entry that is pruned in between is then in both results, not in neither.
                condensed::add_pruned(archive, (site, stream), *range, &mut found)?;
                facts.set_entries(found);
                // If a segment's footage hasn't arrived completely, its available parts are used.
                let present = facts.recordings.iter().filter(|recording| recording.present);
                let committed: BTreeSet<_> =
                    present.map(|recording| (&recording.ledger, recording.segment)).collect();
                open.retain(|tail| !committed.contains(&(&tail.ledger, tail.segment)));
                facts.standbys.extend(archive.map_stream_ledgers((site, stream), |ledger, record| {
                    record.is_recorded_by_standby().then_some(ledger.origin)
                }));
            }
        }
        let doubted = archive.doubted_footage((site, stream)).into_iter();
        facts.doubted = doubted.filter(|footage| footage.concerns(*range)).take(DOUBTED_MAX).collect();
        if !has_read_index {
            // An index object that is still to come may say that stored footage has expired, so that footage is left out.
            // A segment's expiry may also have been applied since the segment was read above.
            let was_stored = |recording: &RecordedSegment| {
                archive.ledger(&recording.ledger).is_some_and(|record| {
                    record.stored().contains(recording.seq.0)
                        || (recording.present && record.expired().contains(recording.seq.0))
                })
            };
            facts.recordings.retain(|recording| !was_stored(recording));
        }
        facts.tails.extend(open.into_iter().map(|tail| UnfinishedSegment {
            ledger: tail.ledger,
            segment: tail.segment,
            start: tail.start,
            end: tail.end,
        }));
        Ok(facts)
    }

    /// Reads the recordings, gaps and deletions of a range into these facts, with adjoining segments of the same state as one
    /// recording.
    pub(crate) fn read_condensed(
        &mut self,
        archive: &archive::ArchiveReader,
        stream: (&SiteId, &StreamId),
        range: TimeRange,
        borders: &[Border],
    ) -> Result<()> {
        let mut found = StreamHistory::default();
        let extras = condensed::read(archive, stream, range, borders, &mut found)?;
        self.standbys = extras.standbys;
        self.unreadable = extras.unreadable;
        self.other_devices = extras.other_devices;
        self.set_entries(found);
        Ok(())
    }

    /// Returns the entries whose footage was deleted, also by a partner, or can't be read.
    pub(crate) fn losses(&self) -> impl Iterator<Item = &Tombstone> {
        self.gone.iter().chain(&self.gone_at_partner).chain(&self.unreadable)
    }

    /// Returns the time from the first run of the site's own recorder to its last entry, as far as these facts have its runs.
    pub(crate) fn told_by_site(&self) -> Option<TimeRange> {
        let own = self.runs.iter().filter(|run| run.by_site);
        own.map(|run| TimeRange::new(run.opened, run.last)).reduce(TimeRange::hull)
    }

    fn set_entries(&mut self, found: StreamHistory) {
        self.recordings = found.recordings;
        self.gaps = found.gaps;
        self.gone = found.gone;
        self.pruned = found.pruned;
        self.card_gaps = found.card_gaps;
        self.gone_at_partner = found.gone_at_partner;
    }

    /// Returns what several archives know together. The result doesn't depend on which node merges, if all use the same order.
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
            Detail::Segments => merged.recordings = merge_segments(merged.recordings),
            // Condensed recordings of two archives overlap in part. The timeline prefers the recording with footage, but it
            // would also prefer footage that is only expected to a loss that another archive knows of.
            Detail::Condensed => {
                let unreadable = DeletedEntries::of(&merged.unreadable);
                let is_expected =
                    |recording: &RecordedSegment| !recording.present && !recording.away && !recording.damaged;
                merged.recordings.retain(|recording| {
                    !is_expected(recording) || unreadable.causes(recording).next().is_none()
                });
            }
        }
        merged.runs = merge_runs(merged.runs);
        merged.doubted = doubted::merge_stretches(merged.doubted);
        merged
    }
}

/// Keeps one recording of each segment that several archives know. It prefers the one with footage, and gives it the time at
/// which the first archive received it.
fn merge_segments(recordings: Vec<RecordedSegment>) -> Vec<RecordedSegment> {
    let mut by_entry: BTreeMap<(LedgerId, Seq), RecordedSegment> = BTreeMap::new();
    for recording in recordings {
        let known =
            by_entry.entry((recording.ledger.clone(), recording.seq)).or_insert_with(|| recording.clone());
        let received = known.received.min(recording.received);
        let preference = |recording: &RecordedSegment| {
            (recording.present, recording.damaged && !recording.away, recording.away, !recording.gone)
        };
        if preference(&recording) > preference(known) {
            *known = recording;
        }
        known.received = received;
    }
    by_entry.into_values().collect()
}

/// Keeps the most advanced record of each run. An archive that a site has left never learns how the run ended, so a run of the
/// site's recorder without an end counts as crashed once another has begun after it.
fn merge_runs(mut runs: Vec<RecorderRun>) -> Vec<RecorderRun> {
    let progress =
        |run: &RecorderRun| std::cmp::Reverse((run.last, run.end.is_some(), run.last_of_other_streams));
    runs.sort_by(|a, b| (&a.ledger, progress(a)).cmp(&(&b.ledger, progress(b))));
    runs.dedup_by(|next, first| next.ledger == first.ledger);
    let latest = runs.iter().filter(|run| run.by_site).map(|run| run.opened).max();
    for run in runs.iter_mut().filter(|run| run.by_site && Some(run.opened.max(run.last)) < latest) {
        run.end.get_or_insert(RunEndReason::Crashed);
    }
    runs
}

/// Returns what is unusual about a segment, or `None` if nothing is, or if the entry is no segment.
fn segment_note(indexed: &StoredEntry) -> Option<SegmentNote> {
    let segment = indexed.entry.segment()?;
    let frames_lost = proof::frame_loss_ranges(segment);
    let clock_offset_us = segment.clock_offset_us.filter(|offset| *offset != 0);
    let time_error_us = (indexed.ledger.origin.kind() == OriginKind::Card).then_some(segment.time_error_us);
    let original = proof::original_segment_name(&indexed.ledger, &indexed.entry);
    let recorded_by = original.map(|(ledger, _)| ledger.origin).filter(|run| *run != indexed.ledger.origin);
    let is_unusual = !frames_lost.is_empty()
        || clock_offset_us.is_some()
        || time_error_us.is_some()
        || recorded_by.is_some();
    is_unusual.then(|| SegmentNote {
        ledger: indexed.ledger.clone(),
        seq: indexed.seq,
        frames_lost,
        clock_offset_us,
        time_error_us,
        recorded_by,
        is_salvage: matches!(indexed.entry.kind(), Some(Kind::Salvage(_))),
    })
}

/// Returns the runs in which this machine has recorded the stream as its site's partner.
fn local_partner_runs(archive: &archive::ArchiveReader, stream: (&SiteId, &StreamId)) -> BTreeSet<OriginId> {
    BTreeSet::from_iter(archive.map_stream_ledgers(stream, |ledger, record| {
        (ledger.origin.kind() == OriginKind::Partner && record.is_from_local_standby())
            .then_some(ledger.origin)
    }))
}

/// Adds a segment, a gap or a deletion to the history. `partner_runs` is the result of [`local_partner_runs`].
fn add_entry(known: &mut StreamHistory, partner_runs: &BTreeSet<OriginId>, indexed: StoredEntry) {
    let StoredEntry { ledger, seq, start, end, entry, present, damaged, away, acked, missing, gone, .. } =
        indexed;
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
            received: indexed.received,
            by_site: indexed.by_site,
            clock_checked: segment.clock_offset_us.is_some(),
        });
        return;
    }
    let writer = EntryWriter::of(ledger.origin, partner_runs.contains(&ledger.origin));
    match entry.kind() {
        Some(Kind::Gap(gap)) => {
            let cause = gap.cause();
            let detail = gap.detail.clone();
            writer.add_gap(known, GapEntry { start, end, cause, detail, by_site: indexed.by_site });
        }
        Some(Kind::Tombstone(gone)) => {
            if let Ok(ledger) = LedgerId::from_proto(gone.ledger.as_ref()) {
                let seqs = RangeSet::from_proto(&gone.seqs);
                writer.add_tombstone(
                    known,
                    Tombstone { ledger, seqs, start, end, cause: gone.cause(), by_hub: !indexed.by_site },
                );
            }
        }
        Some(Kind::Segment(_) | Kind::Salvage(_) | Kind::Event(_)) | None => {}
    }
}
