//! Indexes the events in entries that an earlier release has stored, in small steps between commits.

use tokio::sync::mpsc;
use wire::LedgerId;

use super::new_record;
use super::update::EventChanges;
use crate::store::change::Job;
use crate::store::index::Batch;
use crate::store::records::LedgerRecord;
use crate::store::{Inner, Result, SpaceReservation, full_disk};

/// About ten milliseconds of work, if few of them are events.
const ENTRIES_PER_STEP: u64 = 2048;

pub(in crate::store) struct EventBackfill {
    ledgers: Vec<LedgerId>,
}

impl EventBackfill {
    pub(in crate::store) fn new(inner: &Inner) -> Self {
        let ledgers = inner.read_ledgers();
        let incomplete = ledgers.iter().filter(|(_, record)| record.events_indexed < record.next);
        Self { ledgers: incomplete.map(|(ledger, _)| ledger.clone()).collect() }
    }

    /// Returns false if nothing can be done at the moment.
    pub(in crate::store) fn step(&mut self, inner: &Inner, waiting: &mut mpsc::Receiver<Job>) -> bool {
        let may_write = || {
            inner.poison.get().is_none()
                && inner.disks.first().disk_space().admits(0, SpaceReservation::Index)
        };
        let Some(ledger) = self.ledgers.pop_if(|_| may_write()) else { return false };
        let Some(mut record) = inner.read_ledgers().get(&ledger).cloned() else { return true };
        let batch = match index_next(inner, &ledger, &mut record) {
            Ok(batch) => batch,
            Err(error) => {
                tracing::warn!(
                    %ledger, %error,
                    "can't index the events of a recording, so searches will say that they are incomplete; \
                     check the archive with the daemon's `verify` command"
                );
                return true;
            }
        };
        if let Err(error) = full_disk::write_rows(inner, &batch, waiting) {
            inner.poison(&error.to_string());
            return false;
        }
        if record.events_indexed < record.next {
            self.ledgers.push(ledger.clone());
        }
        inner.write_ledgers().insert(ledger, record);
        true
    }
}

fn index_next(inner: &Inner, ledger: &LedgerId, record: &mut LedgerRecord) -> Result<Batch> {
    let (site, mut changes) = (record.site()?, EventChanges::default());
    let until = record.next.min(record.events_indexed + ENTRIES_PER_STEP);
    inner.index.walk(ledger, record.events_indexed..until, |_, _, entry| {
        changes.records.extend(new_record(&site, ledger, record.is_recorded_by_standby(), &entry));
        Ok(())
    })?;
    let mut batch = changes.rows(&inner.index)?;
    record.events_indexed = until;
    inner.index.put_ledger(&mut batch, ledger, record);
    Ok(batch)
}
