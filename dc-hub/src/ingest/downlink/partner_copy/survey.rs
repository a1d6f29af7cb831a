//! Finds the segments of a partner's copy that the hub needs. Reads the index.
//!
//! A stream's past is read from its extents, and only when the conditions change, and now and then for losses. In between,
//! only what is new is read.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::{Duration, Instant};

use archive::{ArchiveReader, EventPosition, EventSearch, LedgerSender, Result};
use fleet::fetch_requests::SegmentsToFetch;
use sender::around_events::MARGIN;
use timeline::condensed_history;
use timeline::coverage::{RecordedSegment, SEAM_OVERLAP};
use vault::Vault;
use wire::{
    LedgerId, OriginKind, RangeSet, ReplicationMode, Seq, SiteId, StreamId, StreamPolicies, TimeRange,
    UnixMicros,
};

use super::need::{Demand, SiteDelivery, SiteFootage, micros, need, time};

/// No more is asked for while this many segments are on their way.
const UNDER_WAY_MAX: usize = 32;
/// If none of them arrives for this long, the partner may not have them, and the next ones are asked for.
const ARRIVAL_TIMEOUT: Duration = Duration::from_secs(60);
const FULL_SURVEY_INTERVAL: Duration = Duration::from_secs(600);
/// How much of one stream is looked up at a time, and how often in one round.
const SLICE: Duration = Duration::from_secs(60);
const SLICES_MAX: usize = 256;
/// A run's footage may begin this long before it, since its clock may have been corrected.
const BEFORE_RUN: Duration = Duration::from_secs(24 * 3600);

/// A fetch or a hold.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct AskedPeriod {
    /// Empty for all.
    pub(super) cameras: Vec<String>,
    pub(super) times: Range<u64>,
}

/// Everything but the archive that decides what is needed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Conditions {
    pub(super) policies: StreamPolicies,
    pub(super) asked: Vec<AskedPeriod>,
    /// Times of which other nodes have footage.
    pub(super) elsewhere: RangeSet,
    /// Only counts while it is away.
    pub(super) is_site_gone: bool,
    /// The streams that the site doesn't record now. `None` if it is away.
    pub(super) stopped_streams: Option<BTreeSet<String>>,
}

impl Conditions {
    /// Whether the same is needed of the past.
    fn is_like(&self, other: &Self) -> bool {
        (&self.policies, &self.asked, &self.elsewhere) == (&other.policies, &other.asked, &other.elsewhere)
            && self.is_site_gone == other.is_site_gone
            && self.stopped_streams.is_some() == other.stopped_streams.is_some()
    }
}

/// The ledgers of one stream of the site.
#[derive(Default)]
struct StreamLedgers {
    entries: u64,
    /// From the partner's first run to its last entry.
    copy: Option<TimeRange>,
    /// The last entry of the site's own recorder.
    recorded_until: Option<UnixMicros>,
}

#[derive(Default)]
struct StreamProgress {
    decided_until: Option<UnixMicros>,
    /// How many entries there were at the last look, and what the site was doing.
    seen: Option<(u64, SiteDelivery)>,
    /// Times that are needed, and not asked for yet.
    due: RangeSet,
}

pub(super) struct Survey {
    vault: Vault,
    partner: LedgerSender,
    conditions: Conditions,
    streams: BTreeMap<StreamId, StreamProgress>,
    surveyed_at: Instant,
    under_way: BTreeSet<(LedgerId, Seq)>,
    arrived_at: Instant,
}

impl Survey {
    pub(super) fn new(vault: Vault, partner: LedgerSender) -> Self {
        let (now, (conditions, streams, under_way)) = (wire::clock::now(), Default::default());
        Self { vault, partner, conditions, streams, surveyed_at: now, under_way, arrived_at: now }
    }

    fn archive(&self) -> &ArchiveReader {
        self.vault.archive()
    }

    fn copy_ledgers(&self) -> BTreeSet<LedgerId> {
        BTreeSet::from_iter(self.archive().map_site_ledgers(&self.partner.site, |ledger, record| {
            (ledger.origin.kind() == OriginKind::Partner && self.partner.owns(record)).then(|| ledger.clone())
        }))
    }

    pub(super) fn has_copy(&self) -> bool {
        !self.copy_ledgers().is_empty()
    }

    /// Segments of which an earlier connection has brought a part. That would stay in the journal otherwise.
    pub(super) fn begun_segments(&self) -> Result<SegmentsToFetch> {
        let (copy, mut wanted) = (self.copy_ledgers(), SegmentsToFetch::new());
        for tail in
            self.vault.unfinished_segments_of(&self.partner).filter(|tail| copy.contains(&tail.ledger))
        {
            if let Some(seq) = self.archive().seq_of(&tail.ledger, tail.segment)? {
                wanted.entry(tail.ledger).or_default().insert_one(seq.0);
            }
        }
        Ok(wanted)
    }

    /// The segments to ask for now.
    pub(super) fn round(&mut self, conditions: Conditions) -> Result<SegmentsToFetch> {
        if !conditions.is_like(&self.conditions) || self.surveyed_at.elapsed() >= FULL_SURVEY_INTERVAL {
            (self.streams, self.surveyed_at) = (BTreeMap::new(), wire::clock::now());
        }
        self.conditions = conditions;
        let (streams, copy) = (self.stream_ledgers(), self.copy_ledgers());
        for stream in streams.keys() {
            self.update(stream, &streams, &copy)?;
        }
        self.next_segments(&copy)
    }

    fn stream_ledgers(&self) -> BTreeMap<StreamId, StreamLedgers> {
        let all = self.archive().map_site_ledgers(&self.partner.site, |ledger, record| {
            let (kind, last) = (ledger.origin.kind(), UnixMicros(record.last_us));
            let is_copy = kind == OriginKind::Partner && self.partner.owns(record);
            let is_own = kind == OriginKind::Recorder && record.is_recorded_by_site();
            let copy = is_copy.then_some(TimeRange::new(record.opened(), last));
            let recorded_until = is_own.then_some(last);
            Some((ledger.stream.clone(), StreamLedgers { entries: record.next, copy, recorded_until }))
        });
        let mut streams = BTreeMap::<StreamId, StreamLedgers>::new();
        for (stream, one) in all {
            let sum = streams.entry(stream).or_default();
            sum.entries += one.entries;
            sum.copy = sum.copy.into_iter().chain(one.copy).reduce(TimeRange::hull);
            sum.recorded_until = sum.recorded_until.max(one.recorded_until);
        }
        streams
    }

    /// Adds to what is due of a stream.
    fn update(
        &mut self,
        stream: &StreamId,
        streams: &BTreeMap<StreamId, StreamLedgers>,
        copy: &BTreeSet<LedgerId>,
    ) -> Result<()> {
        let Some(TimeRange { start: first, end: last }) =
            streams.get(stream).and_then(|ledgers| ledgers.copy)
        else {
            return Ok(());
        };
        // A stream that only the partner records stands in for the one that the site records.
        let of_camera = || streams.iter().filter(|(other, _)| other.camera() == stream.camera());
        let recorded = of_camera()
            .filter_map(|(other, ledgers)| Some((other == stream, ledgers.recorded_until?, other)));
        let own = recorded.max().map_or(stream, |(_, _, own)| own);
        let mut demand = self.demand(stream, own);
        let seen = Some((of_camera().map(|(_, ledgers)| ledgers.entries).sum::<u64>(), demand.site));
        let progress = self.streams.entry(stream.clone()).or_default();
        if std::mem::replace(&mut progress.seen, seen) == seen {
            return Ok(());
        }
        let (archive, site) = (self.vault.archive(), &self.partner.site);
        let from = progress.decided_until.unwrap_or(first - BEFORE_RUN);
        let range = TimeRange::new(from - SEAM_OVERLAP - SEAM_OVERLAP, last.max(demand.now) + SLICE);
        let history = condensed_history(archive, (site, stream), range)?;
        let other = (own != stream).then(|| condensed_history(archive, (site, own), range)).transpose()?;
        let is_elsewhere = |one: &RecordedSegment| {
            archive.ledger(&one.ledger).is_some_and(|record| record.elsewhere().contains(one.seq.0))
        };
        let mut footage = SiteFootage::of(other.as_ref().unwrap_or(&history), is_elsewhere);
        footage.at_hub = footage.at_hub.union(&self.conditions.elsewhere);
        if demand.mode == ReplicationMode::Events && demand.site.is_absent() {
            demand.around_events = around_events(archive, site, stream.camera(), &footage.at_site)?;
        }
        // A segment that has just been listed may lie beside a gap that was found before.
        let need = need(&footage, &demand, from - SEAM_OVERLAP);
        let copies = || history.recordings.iter().filter(|one| copy.contains(&one.ledger));
        let available = copies().filter(|one| !one.present && !one.gone);
        // All frames of a segment may have arrived at once.
        let available = available.map(|one| micros(one.start, one.end.max(UnixMicros(one.start.0 + 1))));
        progress.due = progress.due.union(&need.times.intersection(&available.collect::<RangeSet>()));
        let listed_until = copies().map(|one| one.end).max().unwrap_or(from);
        progress.decided_until = Some(from.max(need.decided_until.min(listed_until)));
        Ok(())
    }

    fn demand(&self, stream: &StreamId, own: &StreamId) -> Demand {
        let Conditions { policies, asked, stopped_streams, is_site_gone, .. } = &self.conditions;
        let absent = if *is_site_gone { SiteDelivery::Gone } else { SiteDelivery::Away };
        let concerns = |one: &&AskedPeriod| {
            one.cameras.is_empty() || one.cameras.iter().any(|camera| camera == stream.camera())
        };
        Demand {
            mode: policies.replicate(stream).max(policies.replicate(own)),
            site: stopped_streams.as_ref().map_or(absent, |stopped| SiteDelivery::Delivers {
                is_recording: !stopped.contains(own.as_str()),
            }),
            asked: asked.iter().filter(concerns).map(|one| one.times.clone()).collect(),
            around_events: RangeSet::new(),
            now: wire::clock::wall(),
        }
    }

    fn next_segments(&mut self, copy: &BTreeSet<LedgerId>) -> Result<SegmentsToFetch> {
        let (archive, before) = (self.vault.archive(), self.under_way.len());
        self.under_way.retain(|(ledger, seq)| !archive.is_present(ledger, *seq));
        if self.arrived_at.elapsed() >= ARRIVAL_TIMEOUT && self.under_way.len() == before {
            self.under_way.clear();
        }
        if self.under_way.is_empty() || self.under_way.len() < before {
            self.arrived_at = wire::clock::now();
        }
        let mut wanted = SegmentsToFetch::new();
        for _ in 0..SLICES_MAX {
            let latest = self.streams.iter_mut().filter_map(|(stream, progress)| {
                let range = progress.due.iter().next_back()?;
                Some((range, stream, progress))
            });
            let latest = latest.max_by_key(|(range, ..)| range.end);
            let Some((range, stream, progress)) = latest.filter(|_| self.under_way.len() < UNDER_WAY_MAX)
            else {
                break;
            };
            let (from, to) = (time(range.start).max(time(range.end) - SLICE), time(range.end));
            progress.due.remove(micros(from, to));
            let needed = archive.with_lead_in((&self.partner.site, stream), TimeRange::new(from, to))?;
            for one in archive.query(&self.partner.site, stream, needed)? {
                if copy.contains(&one.ledger) && one.entry.segment().is_some() && !one.present && !one.gone {
                    wanted.entry(one.ledger.clone()).or_default().insert_one(one.seq.0);
                    self.under_way.insert((one.ledger, one.seq));
                }
            }
        }
        Ok(wanted)
    }
}

/// The times around a camera's events, as far as they may touch `times`. Only the site knows the camera's own margins and
/// kinds, so this takes the defaults.
fn around_events(archive: &ArchiveReader, site: &SiteId, camera: &str, times: &RangeSet) -> Result<RangeSet> {
    let mut around = RangeSet::new();
    let Some((first, last)) = times.first().zip(times.iter().next_back()) else { return Ok(around) };
    let all = EventSearch::within(TimeRange::new(time(first) - MARGIN, time(last.end) + MARGIN));
    let mut search = EventSearch { cameras: vec![camera.to_owned()], ..all };
    loop {
        let events = archive.search_events(site, &search)?;
        events.iter().for_each(|event| around.insert(micros(event.start_us - MARGIN, event.end_us + MARGIN)));
        if events.len() < search.limit {
            return Ok(around);
        }
        search.after = events.last().map(EventPosition::of);
    }
}
