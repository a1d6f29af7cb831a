//! Assembles segments from their parts in the segment journal, and verifies them against their ledger entries.
//!
//! The parts of a segment that was recovered after a crash may be stored under the name it had before. The
//! site tells that name, so it is only used for parts of the same site and sender, which are only forgotten
//! if the segment contains all of them.

use std::path::{Path, PathBuf};

use archive::{ArchiveChange, ArchiveError};
use service::disk_calls::{self, DiskFile};
use service::failpoint;
use tokio::sync::OwnedMutexGuard;
use wire::entry::{Entry, part_count};
use wire::session::hub::AssemblyResult;
use wire::session::site::recovered_from;
use wire::{LedgerId, SegmentNumber, Seq, proto};

use crate::journal::Checksum;
use crate::vault::{Vault, VaultError};

/// Number of remembered recovered segments that don't match the parts under their old names.
const MISMATCHES_MAX: usize = 10_000;

/// The result of assembling a segment.
enum Assembled {
    /// The segment, in this file.
    Complete(PathBuf),
    /// Some parts can't be read.
    Incomplete,
    /// The hash differs from that in the entry.
    HashMismatch,
}

impl Vault {
    /// Assembles a segment from its parts and verifies it against its entry.
    pub async fn assemble_segment(
        &self,
        ledger: &LedgerId,
        number: SegmentNumber,
        seq: Seq,
    ) -> AssemblyResult {
        let _alone = self.lock_segment(ledger, number).await;
        loop {
            match self.try_complete(ledger, number, seq).await {
                Ok(completion) => return completion,
                Err(error) if error.is_out_of_space() => self.wait_for_space().await,
                Err(error) => {
                    tracing::error!(
                        %ledger, segment = %number, %error,
                        "can't assemble a segment file from the parts received"
                    );
                    return AssemblyResult::Failed;
                }
            }
        }
    }

    /// Waits until nobody else writes this segment's file.
    pub(crate) async fn lock_segment(&self, ledger: &LedgerId, number: SegmentNumber) -> OwnedMutexGuard<()> {
        let lock = self.being_written.lock().of(ledger, number);
        lock.lock_owned().await
    }

    async fn try_complete(
        &self,
        ledger: &LedgerId,
        number: SegmentNumber,
        seq: Seq,
    ) -> Result<AssemblyResult, VaultError> {
        // An earlier connection may have completed it meanwhile.
        if self.archive().has_enough_of(ledger, seq) {
            self.forget(ledger, number, seq).await;
            return Ok(AssemblyResult::Held);
        }
        let (vault, id) = (self.clone(), ledger.clone());
        let assembled = self.work_on_file(move || vault.put_together(&id, number, seq)).await??;
        let file = match assembled {
            Assembled::Complete(file) => file,
            // Intact parts are kept: the site may not have them any more.
            Assembled::Incomplete => return Ok(AssemblyResult::Mismatch),
            Assembled::HashMismatch => {
                tracing::error!(%ledger, segment = %number, "a received segment doesn't match its recorded size or hash: requesting it again");
                self.journal().forget(ledger, number);
                self.is_unlike_recovered(ledger, number);
                return Ok(AssemblyResult::Mismatch);
            }
        };
        let taken = self.commit_file(ledger, seq, &file).await;
        if taken.is_err() {
            // What is left in the folder goes at the next start.
            let _ = tokio::task::spawn_blocking(move || disk_calls::remove_file(&file)).await;
        }
        taken?;
        self.forget(ledger, number, seq).await;
        Ok(AssemblyResult::Held)
    }

    /// Commits a file that matches its entry. The caller has [locked](Self::lock_segment) the segment.
    pub(crate) async fn commit_file(
        &self,
        ledger: &LedgerId,
        seq: Seq,
        file: &Path,
    ) -> Result<(), VaultError> {
        failpoint::reached("ingest/assembled");
        let repairs = self.archive().ledger(ledger).is_some_and(|record| record.damaged().contains(seq.0));
        if repairs {
            failpoint::reached("repair/fetched");
        }
        self.archive()
            .submit(ArchiveChange::Bytes { ledger: ledger.clone(), seq, file: file.to_owned() })
            .await?;
        if repairs {
            failpoint::reached("repair/stored");
        }
        Ok(())
    }

    /// Writes the file if its parts match the entry.
    fn put_together(
        &self,
        ledger: &LedgerId,
        number: SegmentNumber,
        seq: Seq,
    ) -> Result<Assembled, VaultError> {
        let entry = self.archive().entry(ledger, seq)?;
        let Some(segment) = entry.as_ref().and_then(Entry::segment) else {
            return Ok(Assembled::HashMismatch);
        };
        let path = self.archive().incoming_path(ledger, number, segment.bytes)?;
        let mut assembled = self.write_parts(ledger, segment, &path, Checksum::Skip);
        // The journal's checksums are only needed to tell which part is wrong.
        if matches!(assembled, Ok(Assembled::HashMismatch)) {
            assembled = self.write_parts(ledger, segment, &path, Checksum::Verify);
        }
        if !matches!(assembled, Ok(Assembled::Complete(_))) {
            let _ = disk_calls::remove_file(&path); // what is left in the folder goes at the next start
        }
        if assembled.as_ref().is_err_and(VaultError::is_out_of_space) {
            self.archive().disks().of_path(&path).disk_space().note_refusal(segment.bytes);
        }
        assembled
    }

    fn write_parts(
        &self,
        ledger: &LedgerId,
        segment: &proto::Segment,
        path: &Path,
        checksum: Checksum,
    ) -> Result<Assembled, VaultError> {
        let number = SegmentNumber(segment.number);
        let before = self.name_before_recovery(ledger, segment);
        let io = |what| move |source| ArchiveError::Io { what, path: path.to_owned(), source };
        let file = DiskFile::create(path).map_err(io("make file"))?;
        let (mut hasher, mut bytes) = (blake3::Hasher::new(), 0);
        for part in 0..part_count(segment) {
            let mut data = self.journal().read_or_forget(ledger, number, part, checksum)?;
            if let (None, Some((ledger, number))) = (&data, &before) {
                data = self.journal().read_or_forget(ledger, *number, part, checksum)?;
            }
            let Some(data) = data else { return Ok(Assembled::Incomplete) };
            file.write_all(&data).map_err(io("write file"))?;
            hasher.update(&data);
            bytes += data.len() as u64;
        }
        let is_right = hasher.finalize().as_bytes().as_slice() == segment.hash && bytes == segment.bytes;
        Ok(if is_right { Assembled::Complete(path.to_owned()) } else { Assembled::HashMismatch })
    }

    /// The name that this segment had before a crash, if parts under that name can be used for it.
    pub(crate) fn name_before_recovery(
        &self,
        ledger: &LedgerId,
        segment: &proto::Segment,
    ) -> Option<(LedgerId, SegmentNumber)> {
        let name = (ledger.clone(), SegmentNumber(segment.number));
        self.own_name_before_recovery(ledger, segment)
            .filter(|_| !self.unlike_recovered.lock().contains(&name))
    }

    /// The name that this segment had before a crash, unless that belongs to another sender.
    pub(crate) fn own_name_before_recovery(
        &self,
        ledger: &LedgerId,
        segment: &proto::Segment,
    ) -> Option<(LedgerId, SegmentNumber)> {
        let before = recovered_from(segment)?;
        let by = self.archive().ledger(ledger)?.sender().ok()?;
        let is_own = match self.archive().ledger(&before.0) {
            Some(record) => by.owns(&record),
            // If the ledger is unknown, for example after the index was lost, the parts tell their site.
            None => {
                let site = self.journal().site_of(&before.0, before.1);
                by.host.is_none() && site.is_none_or(|site| site == by.site)
            }
        };
        is_own.then_some(before)
    }

    /// The parts under the old name of a recovered segment don't match: all of them have to be sent again
    /// under the new name.
    fn is_unlike_recovered(&self, ledger: &LedgerId, number: SegmentNumber) {
        let mut unlike = self.unlike_recovered.lock();
        if unlike.len() >= MISMATCHES_MAX {
            unlike.pop_first();
        }
        unlike.insert((ledger.clone(), number));
    }

    /// Forgets the parts of a complete segment, under both names.
    async fn forget(&self, ledger: &LedgerId, number: SegmentNumber, seq: Seq) {
        let entry = self.archive().entry(ledger, seq).ok().flatten();
        let segment = entry.as_ref().and_then(Entry::segment);
        let held = segment.filter(|_| self.archive().is_present(ledger, seq));
        self.forget_held(ledger, number, held.map(part_count));
        let Some(segment) = segment.cloned() else { return };
        let Some(before) = self.name_before_recovery(ledger, &segment) else { return };
        let (vault, id) = (self.clone(), ledger.clone());
        let compare = tokio::task::spawn_blocking(move || {
            if vault.first_missing_from_segment(&id, &segment, &before).is_none() {
                vault.journal().forget(&before.0, before.1);
            }
        });
        let _ = compare.await; // what is not forgotten is looked at again when the site connects next
    }

    /// The first stored part of an unfinished segment that a complete segment doesn't contain.
    pub(crate) fn first_missing_from_segment(
        &self,
        ledger: &LedgerId,
        segment: &proto::Segment,
        (before, number): &(LedgerId, SegmentNumber),
    ) -> Option<u32> {
        let parts = self.journal().parts(before, *number);
        let file = self.archive().reader(ledger, segment).ok();
        let is_held = |part: u32| {
            let file = file.as_ref().filter(|_| part < part_count(segment))?;
            match self.journal().read_intact(before, *number, part) {
                Ok(Some(data)) => file.part(part).ok().map(|held| held == data),
                Ok(None) => Some(true), // it is damaged, and of no use to anybody
                Err(_) => None,
            }
        };
        parts
            .values()
            .map(|part| u32::try_from(part).unwrap_or(u32::MAX))
            .find(|part| is_held(*part) != Some(true))
    }
}
