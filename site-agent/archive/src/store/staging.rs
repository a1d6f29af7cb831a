//! Applies a single change of a group: it becomes part of the batch completely or not at all.
//!
//! If a change fails or panics, its effects are dropped, and the other changes of the group are committed.
//! If it shows that a site's ledger has to be quarantined, this is committed, too.

use std::any::Any;
use std::panic::{AssertUnwindSafe, catch_unwind};

use wire::entry::Entry;
use wire::{LedgerId, SegmentNumber};

use super::change::{ArchiveChange, ChangeOutcome, VaultChange};
use super::change_group::ChangeGroup;
use super::disk_number::DiskNumber;
use super::{ArchiveError, ArchiveEvent, Result};

impl ChangeGroup<'_> {
    /// Adds a change to the group, or rejects it.
    pub(super) fn take(&mut self, change: VaultChange, disk: DiskNumber) -> Result<ChangeOutcome> {
        let is_received = matches!(
            change,
            VaultChange::Entries { .. }
                | VaultChange::Common(ArchiveChange::Restored { .. } | ArchiveChange::Pruned { .. })
        );
        let is_stored = matches!(change, VaultChange::Stored { .. });
        let done = isolate(|| self.apply(change, disk));
        let mut changed = std::mem::take(&mut self.changed);
        if self.inner.store.rules_apply() {
            for (ledger, record) in &mut changed {
                record.note_arrivals(&self.record(ledger).map(|before| before.present()).unwrap_or_default());
            }
        }
        let removed = self.removed.take();
        let batch = std::mem::take(&mut self.batch);
        let numbers = std::mem::take(&mut self.numbers);
        let to_announce = std::mem::take(&mut self.events);
        let outcome = match to_announce.last() {
            Some(&ArchiveEvent::Appended { seq, head, .. }) => ChangeOutcome::Appended { seq, head },
            _ => ChangeOutcome::Stored,
        };
        let typed_events = std::mem::take(&mut self.typed_events);
        match &done {
            Ok(_) => {
                self.accepted.removed.retain(|ledger| !changed.contains_key(ledger));
                self.accepted.changed.extend(changed);
                if let Some(ledger) = removed {
                    self.accepted.changed.remove(&ledger);
                    self.accepted.removed.insert(ledger);
                }
                self.accepted.batch.append(batch);
                self.accepted.numbers.extend(numbers);
                self.accepted.events.extend(to_announce);
                self.accepted.typed_events.append(typed_events);
            }
            // Two nodes have stored different entries, and every node comes to see both.
            Err(error @ ArchiveError::Conflict { ledger, .. }) if is_stored => self.quarantine(ledger, error),
            Err(error) if is_received || is_stored => {
                error.quarantines().into_iter().for_each(|ledger| self.quarantine(ledger, error));
            }
            Err(_) => {}
        }
        done.map(|()| outcome)
    }

    fn quarantine(&mut self, ledger: &LedgerId, error: &ArchiveError) {
        if let Some(mut record) = self.record(ledger).filter(|record| record.quarantined.is_empty()) {
            record.quarantined = error.to_string();
            self.accepted.changed.insert(ledger.clone(), record);
        }
    }

    /// Adds the rows about typed events to the batch. If that fails, the entries are still committed, and the ledgers note that
    /// they aren't indexed.
    pub(super) fn index_events(&mut self) {
        match isolate(|| self.accepted.typed_events.rows(&self.inner.index)) {
            Ok(rows) => self.accepted.batch.append(rows),
            Err(error) => {
                tracing::error!(
                    %error,
                    "can't index events, so searches will say that they are incomplete: restart the daemon"
                );
                let before = self.inner.ledgers.read();
                for (ledger, record) in &mut self.accepted.changed {
                    record.events_indexed = before.get(ledger).map_or(0, |before| before.events_indexed);
                }
            }
        }
    }

    /// Rejects entries that a correct writer would never create: with impossible times, or with a segment
    /// number that is already used, so that its file would replace another.
    pub(super) fn check_new(&self, ledger: &LedgerId, entry: &Entry) -> Result<()> {
        entry.check_times().map_err(|source| ArchiveError::Invalid { ledger: ledger.clone(), source })?;
        let Some(segment) = entry.segment() else { return Ok(()) };
        let key = (ledger.clone(), SegmentNumber(segment.number));
        let staged = self.numbers.contains(&key) || self.accepted.numbers.contains(&key);
        if staged || self.inner.index.seq_of(ledger, key.1)?.is_some() {
            return Err(ArchiveError::NumberReused { ledger: key.0, number: key.1 });
        }
        Ok(())
    }
}

/// Runs the work of one change. A panic becomes an error of that change.
pub(super) fn isolate<T>(work: impl FnOnce() -> Result<T>) -> Result<T> {
    catch_unwind(AssertUnwindSafe(work)).unwrap_or_else(|panic| {
        let error = ArchiveError::Panicked(message(&*panic));
        tracing::error!(
            %error,
            "rejected a write to the archive because of an internal error; please report this"
        );
        Err(error)
    })
}

fn message(panic: &(dyn Any + Send)) -> String {
    let text = panic.downcast_ref::<String>().map(String::as_str);
    text.or_else(|| panic.downcast_ref::<&str>().copied()).unwrap_or("no message").to_owned()
}
