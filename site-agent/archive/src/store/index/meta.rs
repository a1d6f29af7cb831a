//! The `meta` column family: the archive's identity, its disks, files to delete, and scrub progress.

use wire::{LedgerId, SegmentNumber, VaultId};

use super::keys::{number, number_key, parse_number_key};
use super::{Batch, Index};
use crate::store::disk_number::DiskNumber;
use crate::store::{ArchiveError, Result};

const SCHEMA: u32 = 1;

/// Key in `meta`: the progress of scrubbing.
const SCRUB: &[u8] = b"scrub";

/// Prefix in `meta`, followed by the key of a segment whose file has to be deleted.
const FREED: &[u8] = b"freed/";

/// Key in `meta`: the id of an archive with additional disks.
const ARCHIVE_ID: &[u8] = b"archive-id";

/// Prefix in `meta`, followed by the number of a disk.
const DISK: &[u8] = b"disk/";

/// Prefix in `meta`, followed by a disk's number and the key of a segment whose file there is outdated.
const OUTDATED: &[u8] = b"outdated/";

/// What happens to the file of a freed segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FileDisposal {
    Delete,
    /// Parts of it may still be readable.
    Discard,
}

impl Index {
    /// The vault's id and generation, which are created at the first call.
    pub(crate) fn identity(&self) -> Result<(VaultId, u64)> {
        if let Some(schema) = self.get("meta", b"schema")?
            && schema != SCHEMA.to_be_bytes()
        {
            let found = format!("it has schema {schema:?}, but this version only reads schema {SCHEMA}");
            return Err(ArchiveError::Damaged(self.dir.display().to_string(), found));
        }
        if let Some(bytes) = self.get("meta", b"vault")? {
            let id = VaultId::from_bytes(&bytes)
                .map_err(|error| ArchiveError::Damaged("vault id".into(), error.to_string()))?;
            let generation = self.get("meta", b"generation")?.map_or(0, |bytes| number(&bytes));
            return Ok((id, generation));
        }
        let id = VaultId(wire::clock::random_id());
        let mut batch = Batch::default();
        batch.put("meta", b"schema", SCHEMA.to_be_bytes());
        batch.put("meta", b"vault", id.0);
        batch.put("meta", b"generation", 1u64.to_be_bytes());
        self.write(&batch)?;
        Ok((id, 1))
    }

    /// All disks that ever belonged to the archive, in their encoded form.
    pub(crate) fn disks(&self) -> Result<Vec<(DiskNumber, Vec<u8>)>> {
        self.first_rows(
            DISK,
            usize::MAX,
            |rest| Some(DiskNumber::from_be_bytes(rest.try_into().ok()?)),
            |_| Ok(true),
        )
    }

    /// Stores a disk, durably.
    pub(crate) fn put_disk(&self, disk: DiskNumber, row: &[u8]) -> Result<()> {
        let mut batch = Batch::default();
        batch.put("meta", [DISK, &disk.to_be_bytes()].concat(), row);
        self.write(&batch)
    }

    /// The archive's id, if it has ever had additional disks.
    pub(crate) fn archive_id(&self) -> Result<Option<String>> {
        let id = self.get("meta", ARCHIVE_ID)?;
        Ok(id.map(|id| String::from_utf8_lossy(&id).into_owned()))
    }

    pub(crate) fn put_archive_id(&self, id: &str) -> Result<()> {
        let mut batch = Batch::default();
        batch.put("meta", ARCHIVE_ID, id);
        self.write(&batch)
    }

    pub(crate) fn is_outdated(
        &self,
        disk: DiskNumber,
        ledger: &LedgerId,
        segment: SegmentNumber,
    ) -> Result<bool> {
        Ok(self.get("meta", &outdated_key(disk, ledger, segment))?.is_some())
    }

    /// The first outdated files of a disk that `may` accepts.
    pub(crate) fn outdated(
        &self,
        disk: DiskNumber,
        most: usize,
        may: impl Fn(&LedgerId, SegmentNumber) -> bool,
    ) -> Result<Vec<(LedgerId, SegmentNumber)>> {
        let prefix = [OUTDATED, &disk.to_be_bytes()].concat();
        let rows =
            self.first_rows(&prefix, most, parse_number_key, |(ledger, number)| Ok(may(ledger, *number)))?;
        Ok(rows.into_iter().map(|(file, _)| file).collect())
    }

    /// The first rows of `meta` whose keys begin with `prefix`, and that `wanted` accepts.
    fn first_rows<T>(
        &self,
        prefix: &[u8],
        most: usize,
        parse: impl Fn(&[u8]) -> Option<T>,
        wanted: impl Fn(&T) -> Result<bool>,
    ) -> Result<Vec<(T, Vec<u8>)>> {
        let mut found = Vec::new();
        self.scan("meta", prefix, |rest, value| {
            let damaged =
                || ArchiveError::Damaged("a row".into(), format!("key {:02x?}", [prefix, rest].concat()));
            let parsed = parse(rest).ok_or_else(damaged)?;
            if found.len() < most && wanted(&parsed)? {
                found.push((parsed, value.to_vec()));
            }
            Ok(found.len() < most)
        })?;
        Ok(found)
    }

    pub(crate) fn saved_scrub_progress(&self) -> Result<Option<Vec<u8>>> {
        self.get("meta", SCRUB)
    }

    pub(crate) fn is_freed(&self, ledger: &LedgerId, number: SegmentNumber) -> Result<bool> {
        Ok(self.get("meta", &freed_key(ledger, number))?.is_some())
    }

    /// The first files to delete that `may` accepts.
    pub(crate) fn freed(
        &self,
        most: usize,
        may: impl Fn(&LedgerId, SegmentNumber) -> Result<bool>,
    ) -> Result<Vec<(LedgerId, SegmentNumber, FileDisposal)>> {
        let rows = self.first_rows(FREED, most, parse_number_key, |(ledger, number)| may(ledger, *number))?;
        let then = |value: &[u8]| if value.is_empty() { FileDisposal::Delete } else { FileDisposal::Discard };
        Ok(rows.into_iter().map(|((ledger, number), value)| (ledger, number, then(&value))).collect())
    }
}

impl Batch {
    /// Marks a file on a disk as outdated, because another disk has a better copy.
    pub(crate) fn put_outdated(&mut self, disk: DiskNumber, (ledger, segment): (&LedgerId, SegmentNumber)) {
        self.put("meta", outdated_key(disk, ledger, segment), Vec::new());
    }

    pub(crate) fn remove_outdated(
        &mut self,
        disk: DiskNumber,
        (ledger, segment): (&LedgerId, SegmentNumber),
    ) {
        self.delete("meta", outdated_key(disk, ledger, segment));
    }

    /// Adds a file to the list of files to delete.
    pub(crate) fn put_freed(&mut self, (ledger, number): (&LedgerId, SegmentNumber), then: FileDisposal) {
        let value: &[u8] = if then == FileDisposal::Discard { &[1] } else { &[] };
        self.put("meta", freed_key(ledger, number), value);
    }

    pub(crate) fn put_scrub_note(&mut self, note: &[u8]) {
        self.put("meta", SCRUB, note);
    }

    /// Removes a deleted file from the list.
    pub(crate) fn remove_freed(&mut self, ledger: &LedgerId, number: SegmentNumber) {
        self.delete("meta", freed_key(ledger, number));
    }
}

fn outdated_key(disk: DiskNumber, ledger: &LedgerId, number: SegmentNumber) -> Vec<u8> {
    [OUTDATED, &disk.to_be_bytes(), number_key(ledger, number).as_slice()].concat()
}

fn freed_key(ledger: &LedgerId, number: SegmentNumber) -> Vec<u8> {
    [FREED, number_key(ledger, number).as_slice()].concat()
}
