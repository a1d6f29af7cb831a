//! Adds what earlier releases didn't write to their ledgers: [extents](super::extent), and the rows of typed events.
//!
//! The writer does this in small steps between commits, so that recording needn't wait. Until a ledger is done,
//! timelines read its entries instead, and searches say that they are incomplete.

use tokio::sync::mpsc;
use wire::LedgerId;

use super::change::Job;
use super::index::Batch;
use super::records::LedgerRecord;
use super::typed_events::{EventChanges, new_record};
use super::{Inner, Result, SpaceReservation, full_disk};

/// About ten milliseconds of work, if few of them are events.
const ENTRIES_PER_STEP: u64 = 2048;

#[derive(Clone, Copy)]
enum Lacking {
    Extents,
    Events,
}

/// What is left to do, the last first.
pub(super) struct Backfill(Vec<(LedgerId, Lacking)>);

impl Backfill {
    pub(super) fn new(inner: &Inner) -> Self {
        let ledgers = inner.ledgers.read();
        let events = ledgers.iter().filter(|(_, record)| record.events_indexed < record.next);
        let extents = ledgers.iter().filter(|(_, record)| !record.has_extents());
        let events = events.map(|(ledger, _)| (ledger.clone(), Lacking::Events));
        Self(events.chain(extents.map(|(ledger, _)| (ledger.clone(), Lacking::Extents))).collect())
    }

    /// Returns false if nothing can be done at the moment.
    pub(super) fn step(&mut self, inner: &Inner, waiting: &mut mpsc::Receiver<Job>) -> bool {
        let may_write = || {
            inner.poison.get().is_none()
                && inner.disks.first().disk_space().admits(0, SpaceReservation::Index)
        };
        let Some((ledger, lacking)) = self.0.pop_if(|_| may_write()) else { return false };
        let Some(mut record) = inner.ledgers.read().get(&ledger).cloned() else { return true };
        let (added, failure) = match lacking {
            Lacking::Extents => (
                add_extents(inner, &ledger, &mut record),
                "can't build the timeline summary of a recording, so its timeline will load slowly",
            ),
            Lacking::Events => (
                index_events(inner, &ledger, &mut record),
                "can't index the events of a recording, so searches will say that they are incomplete",
            ),
        };
        let (mut batch, has_more) = match added {
            Ok(added) => added,
            Err(error) => {
                tracing::warn!(%ledger, %error, "{failure}; check the archive with the daemon's `verify` command");
                return true;
            }
        };
        batch.put_ledger(&ledger, &record);
        if let Err(error) = full_disk::write_rows(inner, &batch, true, waiting) {
            inner.poison(&error.to_string());
            return false;
        }
        if has_more {
            self.0.push((ledger.clone(), lacking));
        }
        inner.ledgers.write().insert(ledger, record);
        true
    }
}

/// Returns the rows of one step, and whether another has to follow.
fn add_extents(inner: &Inner, ledger: &LedgerId, record: &mut LedgerRecord) -> Result<(Batch, bool)> {
    // A peer may have sent pruned ranges meanwhile.
    let pruned = record.pruned();
    if let Some(end) = pruned.end_of(record.extents.next_seq) {
        record.extents.skip_to(end);
    }
    let from = record.extents.next_seq;
    let next_pruned = pruned.iter().map(|range| range.start).find(|start| *start > from);
    let until = next_pruned.unwrap_or(u64::MAX).min(from + ENTRIES_PER_STEP);
    let (site, mut batch) = (record.site()?, Batch::default());
    inner.index.walk(ledger, record.extents.next_seq..until, |seq, _, entry| {
        if let Some(extent) = record.extents.add(seq, &entry) {
            batch.put_extent(&site, ledger, &extent);
        }
        Ok(())
    })?;
    if record.ended && record.has_extents() {
        record.extents.finish();
    }
    Ok((batch, record.extents.next_seq == until))
}

fn index_events(inner: &Inner, ledger: &LedgerId, record: &mut LedgerRecord) -> Result<(Batch, bool)> {
    let (site, mut changes) = (record.site()?, EventChanges::default());
    let until = record.next.min(record.events_indexed + ENTRIES_PER_STEP);
    inner.index.walk(ledger, record.events_indexed..until, |_, _, entry| {
        changes.records.extend(new_record(&site, ledger, record.is_recorded_by_standby(), &entry));
        Ok(())
    })?;
    record.events_indexed = until;
    Ok((changes.rows(&inner.index)?, until < record.next))
}
