//! Writes and reads the index of typed events (`docs/design/events.md`).
//!
//! Guarantee: an event's rows are committed together with its entry. Where that wasn't so, because an earlier release stored the
//! entry, [`ArchiveReader::is_indexing_events`] says so until they are.

mod expiry;
mod search;
#[cfg(test)]
mod tests;
mod unswept;
mod update;

use std::ops::RangeInclusive;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use api::events::{EventId, EventRecord, TypedEvent};
use parking_lot::Mutex;
use service::metrics::Encoder;
use tokio::sync::broadcast;
use wire::entry::Entry;
use wire::proto::entry::Kind;
use wire::{LedgerId, RangeSet, SiteId};

pub use unswept::ExpiredEventTimes;
use unswept::Unswept;
pub(super) use update::EventChanges;

use super::index::events::{EventKeys, time_in};
use super::{ArchiveReader, LedgerRecord, Result, StoredEntry};
use crate::events::{EventOrder, NewRecord};

/// A listener that is further behind misses records, and is told so.
const UNHEARD_MAX: usize = 4096;

pub(super) struct Announcer {
    records: broadcast::Sender<NewRecord>,
    committed: AtomicU64,
    unswept: Mutex<Unswept>,
}

impl Default for Announcer {
    fn default() -> Self {
        Self {
            records: broadcast::Sender::new(UNHEARD_MAX),
            committed: AtomicU64::new(0),
            unswept: Mutex::default(),
        }
    }
}

impl Announcer {
    pub(super) fn announce(&self, records: Vec<NewRecord>) {
        Unswept::note(&self.unswept, &records);
        self.committed.fetch_add(records.len() as u64, Ordering::Relaxed);
        records.into_iter().for_each(|record| drop(self.records.send(record))); // there may be no receivers
    }
}

fn record_in(entry: &Entry) -> Option<EventRecord> {
    match entry.kind()? {
        Kind::Event(event) => EventRecord::from_entry(event),
        _ => None,
    }
}

pub(super) fn new_record(
    site: &SiteId,
    ledger: &LedgerId,
    by_standby: bool,
    entry: &Entry,
) -> Option<NewRecord> {
    let record = Arc::new(record_in(entry)?);
    Some(NewRecord { site: site.clone(), stream: ledger.stream.clone(), record, by_standby })
}

impl ArchiveReader {
    /// Every record that is committed from now on, by whichever way. Searches find it by then.
    pub fn typed_events(&self) -> broadcast::Receiver<NewRecord> {
        self.inner.typed_events.records.subscribe()
    }

    pub fn encode_event_metrics(&self, metrics: &mut Encoder) {
        let unindexed = |record: &LedgerRecord| record.next.saturating_sub(record.events_indexed);
        let unindexed: u64 = self.inner.ledgers.read().values().map(unindexed).sum();
        metrics
            .counter("holdfast_archive_event_records", "Records of typed events that were committed.")
            .value(self.inner.typed_events.committed.load(Ordering::Relaxed));
        metrics
            .gauge(
                "holdfast_archive_unindexed_entries",
                "Entries that the index of events doesn't cover yet.",
            )
            .value(unindexed);
    }

    /// Blocks.
    pub fn typed_event(&self, site: &SiteId, camera: &str, id: EventId) -> Result<Option<TypedEvent>> {
        let (index, keys) = (&self.inner.index, EventKeys::new(site, camera));
        let Some(start) = index.event_row(&keys.start_by_id(id))? else { return Ok(None) };
        let key = keys.event(time_in(&start), id);
        let Some(value) = index.event_row(&key)? else { return Ok(None) };
        index
            .with_fields(&keys, keys.row(&key, &value)?.to_event(site, camera, wire::clock::wall()))
            .map(Some)
    }

    /// Blocks. For a narrow range.
    pub fn typed_events_with_ids(
        &self,
        site: &SiteId,
        camera: &str,
        ids: RangeInclusive<EventId>,
    ) -> Result<Vec<TypedEvent>> {
        let (keys, mut found) = (EventKeys::new(site, camera), Vec::new());
        self.inner.index.scan_event_rows(keys.starts_by_ids(ids), EventOrder::Oldest, |key, _| {
            found.push(keys.id_in(key));
            Ok(true)
        })?;
        found.into_iter().filter_map(|id| self.typed_event(site, camera, id).transpose()).collect()
    }

    /// Whether the site has entries that the index doesn't cover yet.
    pub fn is_indexing_events(&self, site: &SiteId) -> bool {
        !self
            .map_site_ledgers(site, |_, record| (record.events_indexed < record.next).then_some(()))
            .is_empty()
    }

    /// `None` unless the entry is a record of a typed event.
    pub fn is_event_indexed(&self, site: &SiteId, ledger: &LedgerId, entry: &Entry) -> Result<Option<bool>> {
        let Some(record) = record_in(entry) else { return Ok(None) };
        let key = EventKeys::new(site, ledger.stream.camera()).start_by_id(record.id);
        Ok(Some(self.inner.index.event_row(&key)?.is_some()))
    }

    /// Whether the entry is a record of an event that retention has removed, or that is `hidden`.
    pub fn is_expired_event(&self, site: &SiteId, stored: &StoredEntry, hidden: &RangeSet) -> Result<bool> {
        let time = |record: EventRecord| {
            let start = record.start_us.0.unsigned_abs();
            start..record.to_us.0.unsigned_abs().max(start + 1)
        };
        if !hidden.is_empty()
            && record_in(&stored.entry).is_some_and(|record| hidden.contains_all(time(record)))
        {
            return Ok(true);
        }
        let indexed = self.inner.ledgers.read().get(&stored.ledger).map_or(0, |ledger| ledger.events_indexed);
        Ok(stored.seq.0 < indexed
            && self.is_event_indexed(site, &stored.ledger, &stored.entry)? == Some(false))
    }
}
