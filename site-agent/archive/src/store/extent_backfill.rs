//! Adds [extents](super::extent) to ledgers that an earlier version wrote without them.
//!
//! The writer does this in small steps between commits, so that recording needn't wait. Until a ledger is done,
//! queries read its entries instead.

use tokio::sync::mpsc;
use wire::LedgerId;

use super::change::Job;
use super::index::Batch;
use super::records::LedgerRecord;
use super::{Inner, Result, SpaceReservation, full_disk};

/// About ten milliseconds of work.
const ENTRIES_PER_STEP: u64 = 2048;

pub(super) struct ExtentBackfill {
    ledgers: Vec<LedgerId>,
}

impl ExtentBackfill {
    pub(super) fn new(inner: &Inner) -> Self {
        let ledgers = inner.read_ledgers();
        let incomplete = ledgers.iter().filter(|(_, record)| !record.has_extents());
        Self { ledgers: incomplete.map(|(ledger, _)| ledger.clone()).collect() }
    }

    /// Returns false if nothing can be done at the moment.
    pub(super) fn step(&mut self, inner: &Inner, waiting: &mut mpsc::Receiver<Job>) -> bool {
        let may_write = || {
            inner.poison.get().is_none()
                && inner.disks.first().disk_space().admits(0, SpaceReservation::Index)
        };
        let Some(ledger) = self.ledgers.pop_if(|_| may_write()) else { return false };
        let Some(mut record) = inner.read_ledgers().get(&ledger).cloned() else { return true };
        // A peer may have sent pruned ranges meanwhile.
        let pruned = record.pruned();
        if let Some(end) = pruned.end_of(record.extents.next_seq) {
            record.extents.skip_to(end);
        }
        let from = record.extents.next_seq;
        let next_pruned = pruned.iter().map(|range| range.start).find(|start| *start > from);
        let until = next_pruned.unwrap_or(u64::MAX).min(from + ENTRIES_PER_STEP);
        let batch = match add_extents(inner, &ledger, &mut record, until) {
            Ok(batch) => batch,
            Err(error) => {
                tracing::warn!(
                    %ledger, %error,
                    "can't build the timeline summary of a recording, so its timeline will load slowly; \
                     check the archive with the daemon's `verify` command"
                );
                return true;
            }
        };
        if let Err(error) = full_disk::write_rows(inner, &batch, waiting) {
            inner.poison(&error.to_string());
            return false;
        }
        if record.extents.next_seq == until {
            self.ledgers.push(ledger.clone());
        }
        inner.write_ledgers().insert(ledger, record);
        true
    }
}

fn add_extents(inner: &Inner, ledger: &LedgerId, record: &mut LedgerRecord, until: u64) -> Result<Batch> {
    let (site, mut batch) = (record.site()?, Batch::default());
    inner.index.walk(ledger, record.extents.next_seq..until, |seq, _, entry| {
        if let Some(extent) = record.extents.add(seq, &entry) {
            inner.index.put_extent(&mut batch, &site, ledger, &extent);
        }
        Ok(())
    })?;
    if record.ended && record.has_extents() {
        record.extents.finish();
    }
    inner.index.put_ledger(&mut batch, ledger, record);
    Ok(batch)
}
