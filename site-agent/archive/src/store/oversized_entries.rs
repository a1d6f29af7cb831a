//! Replaces entries that are too long for any hub. Versions without a limit could write them, and nothing
//! after such an entry can be sent, since the hash chain needs it.
//!
//! Each one is replaced by a short note, its content is moved to `discarded/`, and the hash chain is
//! calculated again. Nobody else can know the old chain, since the first of these entries was never
//! accepted anywhere.

use std::fs::File;
use std::io::Write;

use wire::entry::Entry;
use wire::proto::entry::Kind;
use wire::{LedgerId, Seq, UnixMicros};

use super::change_group::ChangeGroup;
use super::index::Batch;
use super::{ArchiveError, Result, layout};

/// Rows are written in batches of this size, since a ledger may have millions.
const BATCH_BYTES: usize = 8 << 20;

impl ChangeGroup<'_> {
    /// The entry `first` is replaced last, together with the ledger's record: after a crash, everything is
    /// done again with the same result.
    pub(super) fn replace_oversized_entries(&mut self, ledger: LedgerId, first: Seq) -> Result<()> {
        let mut record = self.require_record(&ledger)?;
        let stored = self.inner.ledgers.read().get(&ledger).map(|record| record.next());
        if stored != Some(record.next()) {
            // The current group contains entries of this ledger. The caller has to try again.
            return Err(ArchiveError::OutOfOrder { ledger, first, next: record.next() });
        }
        let index = &self.inner.index;
        let Some((_, entry)) = index.entry(&ledger, first)?.filter(|(_, entry)| is_too_long(entry)) else {
            return Ok(());
        };
        if record.pruned_ranges.last().is_some_and(|range| range.end > first.0) {
            let what = "it is too long, and later entries were pruned".to_owned();
            return Err(ArchiveError::Damaged(format!("{ledger} entry {first}"), what));
        }
        let missing = || ArchiveError::Damaged(format!("{ledger} before entry {first}"), "missing".into());
        let before = index.head_before(&ledger, first)?.ok_or_else(missing)?;
        let note = self.set_entry_aside(&ledger, first, &entry)?;
        let first_head = before.after(note.bytes());
        let mut head = first_head;
        let (mut batch, mut waiting) = (Batch::default(), 0);
        index.walk(&ledger, first.0 + 1..record.next, |seq, _, mut entry| {
            if is_too_long(&entry) {
                entry = self.set_entry_aside(&ledger, seq, &entry)?;
            }
            head = head.after(entry.bytes());
            batch.replace_entry(&ledger, seq, head, &entry);
            waiting += entry.bytes().len();
            if waiting >= BATCH_BYTES {
                waiting = 0;
                self.write_now(&std::mem::take(&mut batch))?;
            }
            Ok(())
        })?;
        self.write_now(&batch)?;
        self.batch.replace_entry(&ledger, first, first_head, &note);
        record.head = head.0.to_vec();
        self.save(ledger, record)
    }

    fn write_now(&self, batch: &Batch) -> Result<()> {
        self.inner.index.write(batch).inspect_err(|error| self.inner.poison(&error.to_string()))
    }

    /// Saves the content of an entry to a file, and returns the note that replaces it.
    fn set_entry_aside(&self, ledger: &LedgerId, seq: Seq, entry: &Entry) -> Result<Entry> {
        let bytes = entry.bytes().len();
        let name = format!("{}_{}_entry-{seq}", ledger.stream.as_str().replace('/', "_"), ledger.origin);
        let Some(note) = note(entry, &format!("{bytes} bytes, too long for an entry: see discarded/{name}"))
        else {
            let what =
                format!("it has {bytes} bytes, which is too long for an entry, and can't be shortened");
            return Err(ArchiveError::Damaged(format!("{ledger} entry {seq}"), what));
        };
        let folder = self.inner.dir.join("discarded");
        layout::create_folder_synced(&self.inner.dir, &folder)?;
        let path = folder.join(name);
        let written =
            File::create(&path).and_then(|mut file| file.write_all(entry.bytes()).and(file.sync_all()));
        written.map_err(ArchiveError::io("save entry to", &path))?;
        layout::sync_folder(&folder)?;
        tracing::warn!(
            %ledger, %seq, bytes, file = %path.display(),
            "an index entry is too large to replicate: replaced it with a placeholder and saved the original \
             to a file"
        );
        Ok(note)
    }
}

fn is_too_long(entry: &Entry) -> bool {
    entry.check_length().is_err()
}

/// The same entry with a short text instead of its long content. The result must only depend on the
/// arguments, see [`ChangeGroup::replace_oversized_entries`].
fn note(entry: &Entry, text: &str) -> Option<Entry> {
    let kind = match entry.kind()?.clone() {
        Kind::Event(mut event) => {
            event.content_type = "text/plain".to_owned();
            event.body = text.to_owned().into();
            Kind::Event(event)
        }
        Kind::Gap(mut gap) => {
            gap.detail = text.to_owned();
            Kind::Gap(gap)
        }
        _ => return None,
    };
    Some(Entry::new(UnixMicros(entry.at().0), kind)).filter(|note| !is_too_long(note))
}
