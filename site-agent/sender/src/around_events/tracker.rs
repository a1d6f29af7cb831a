//! Keeps [`OwedFootage`] up to date. Its methods block.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use api::events::EventRecord;
use archive::{ArchiveReader, EventPosition, EventSearch};
use service::state_file::StateFile;
use wire::{LedgerId, RangeSet, Seq, SiteId, StreamId, TimeRange, UnixMicros};

use super::owed::{OwedFootage, StreamOf};
use super::rule::{EventRule, Period};
use super::unwatched::{Detection, Now, Unwatched};

/// In the archive's directory.
const FILE: &str = "unwatched";
const DAY: Duration = Duration::from_secs(24 * 3600);

/// Of the streams that are sent around events.
pub(crate) type EventRules = BTreeMap<StreamId, EventRule>;

pub(crate) struct Tracker {
    archive: ArchiveReader,
    site: SiteId,
    /// Those of the last scan that succeeded.
    pub(crate) rules: EventRules,
    pub(crate) owed: OwedFootage,
    unwatched: Unwatched,
    saved: Unwatched,
    file: StateFile<Unwatched>,
    /// The latest segment of each running ledger.
    latest: BTreeMap<LedgerId, Seq>,
}

impl Tracker {
    /// `started` is before anything that this run has recorded.
    pub(crate) fn open(archive: ArchiveReader, site: SiteId, started: UnixMicros) -> Self {
        let file = StateFile::<Unwatched>::new(archive.dir().join(FILE));
        let lost = "what was recorded without a detector and isn't at the hub yet is only sent on request";
        let saved = file.load_or_set_aside(lost).unwrap_or_default();
        let mut unwatched = saved.clone();
        unwatched.end_all(started);
        let (rules, owed, latest) = Default::default();
        Self { archive, site, rules, owed, unwatched, saved, file, latest }
    }

    /// Works everything out anew, from the events in the archive.
    pub(crate) fn scan(&mut self, rules: EventRules) -> anyhow::Result<()> {
        let now = Now::read();
        let others: Vec<_> =
            self.unwatched.open_streams().filter(|id| !rules.contains_key(id)).cloned().collect();
        for stream in others {
            self.unwatched.observe(&stream, Detection::NoVideo, now);
        }
        let mut owed = OwedFootage::default();
        for (stream, rule) in &rules {
            let of = StreamOf { archive: &self.archive, site: &self.site, stream };
            for time in times_around_events(of, rule, now.wall)?.iter() {
                let [from, to] =
                    [time.start, time.end - 1].map(|at| UnixMicros(i64::try_from(at).unwrap_or(i64::MAX)));
                owed.add(of, Period { from, to })?;
            }
            for period in self.unwatched.ended(stream).to_vec() {
                if !owed.add(of, period)? && period.to + DAY < now.wall {
                    self.unwatched.forget(stream, period);
                }
            }
            follow_unwatched(&mut owed, of, &self.unwatched, now.wall)?;
        }
        (self.rules, self.owed) = (rules, owed);
        self.latest.clear();
        Ok(())
    }

    /// The record may be in the ledger of any stream of the camera.
    pub(crate) fn add_record(&mut self, camera: &str, record: &EventRecord) -> anyhow::Result<()> {
        let event = Period { from: record.from_us, to: record.to_us };
        for (stream, rule) in self.rules.iter().filter(|(stream, _)| stream.camera() == camera) {
            if let Some(period) = rule.around(&record.details.kind, event, record.open) {
                self.owed.add(StreamOf { archive: &self.archive, site: &self.site, stream }, period)?;
            }
        }
        Ok(())
    }

    pub(crate) fn add_segment(&mut self, ledger: &LedgerId, seq: Seq) -> anyhow::Result<()> {
        let is_own =
            |record: archive::LedgerRecord| record.is_recorded_by_site() && record.site == self.site.as_str();
        if !self.rules.contains_key(&ledger.stream) || !self.archive.ledger(ledger).is_some_and(is_own) {
            return Ok(());
        }
        let entry = self.archive.entry(ledger, seq)?;
        let Some(segment) = entry.as_ref().and_then(|entry| entry.segment()) else { return Ok(()) };
        let footage = Period { from: UnixMicros(segment.start_us), to: UnixMicros(segment.end_us) };
        let before = self.latest.insert(ledger.clone(), seq);
        if self.owed.touches(&ledger.stream, footage) {
            let first =
                before.filter(|before| self.owed.entries.of(ledger).contains(before.0)).unwrap_or(seq);
            self.owed.entries.insert(ledger, first.0..seq.0 + 1);
            if first == seq && segment.fragments.first().is_some_and(|fragment| !fragment.key) {
                let of = StreamOf { archive: &self.archive, site: &self.site, stream: &ledger.stream };
                self.owed.add_entries(of, TimeRange::new(footage.from, footage.to))?;
            }
        }
        Ok(())
    }

    pub(crate) fn observe(
        &mut self,
        stream: &StreamId,
        detection: Detection,
        now: Now,
    ) -> anyhow::Result<()> {
        let Some(rule) = self.rules.get(stream) else { return Ok(()) };
        let detection = if rule.is_posted { Detection::Works } else { detection };
        let of = StreamOf { archive: &self.archive, site: &self.site, stream };
        if let Some(period) = self.unwatched.observe(stream, detection, now) {
            self.owed.add(of, period)?;
        }
        follow_unwatched(&mut self.owed, of, &self.unwatched, now.wall)
    }

    pub(crate) fn save(&mut self) -> anyhow::Result<()> {
        if self.unwatched != self.saved {
            let what = || format!("write {}", self.file.path().display());
            self.file.save(&self.unwatched).with_context(what)?;
            self.saved = self.unwatched.clone();
        }
        Ok(())
    }

    pub(crate) fn snapshot(&self) -> Arc<OwedFootage> {
        Arc::new(self.owed.clone())
    }
}

fn follow_unwatched(
    owed: &mut OwedFootage,
    of: StreamOf<'_>,
    unwatched: &Unwatched,
    now: UnixMicros,
) -> anyhow::Result<()> {
    let since = unwatched.live_since(of.stream);
    if owed.set_live_since(of.stream, since)
        && let Some(from) = since
    {
        owed.add(of, Period { from, to: now })?;
    }
    Ok(())
}

/// In microseconds.
fn times_around_events(of: StreamOf<'_>, rule: &EventRule, now: UnixMicros) -> anyhow::Result<RangeSet> {
    let with_footage = of.archive.map_site_ledgers(of.site, |ledger, record| {
        let counts = ledger.stream == *of.stream
            && record.is_recorded_by_site()
            && (record.bytes > 0 || !record.ended);
        counts.then_some((UnixMicros(record.opened_us), UnixMicros(record.last_us)))
    });
    let first = with_footage.iter().map(|(opened, _)| *opened).fold(now, UnixMicros::min);
    let last = with_footage.iter().map(|(_, last)| *last).fold(now, UnixMicros::max);
    let searched = Period { from: (first - DAY).max(UnixMicros(0)), to: last + DAY };
    let mut search = EventSearch {
        cameras: vec![of.stream.camera().to_owned()],
        kinds: rule.kinds.clone(),
        ..EventSearch::within(TimeRange::new(searched.from, searched.to))
    };
    let mut times = RangeSet::new();
    loop {
        let events = of.archive.search_events(of.site, &search).context("search for events")?;
        for event in &events {
            let period = Period { from: event.start_us, to: event.end_us };
            if let Some(period) = rule.around(&event.details.kind, period, event.ongoing) {
                times.insert(period.micros());
            }
        }
        if events.len() < search.limit {
            return Ok(times.intersection(&searched.micros().into()));
        }
        search.after = events.last().map(EventPosition::of);
    }
}
