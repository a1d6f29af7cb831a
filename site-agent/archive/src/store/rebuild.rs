//! Rebuilds a lost or damaged index from the files, and from what the other side knows.
//!
//! Recording continues at once with what is left of the index ([`super::index_damage`]). The original entries are
//! requested from the other side: a site's from its hub, a vault's from its sites. If a file matches its
//! entry, it doesn't have to be transferred again. Files without an entry on either side are recorded under
//! a new run. A vault doesn't wait long for a site: see [`super::rescue`].

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use service::disk_calls;
use wire::{LedgerId, SegmentNumber, Seq, SiteId};

use super::change::ArchiveChange;
use super::damage::SegmentEntry;
use super::disks::Disk;
use super::recover::{RecoveredFile, salvage_or_discard};
use super::{Archive, ArchiveError, Result, layout};
use crate::compare::{FileCheckResult, check};

impl Archive {
    /// The file for an entry without footage, if one of the disks has a matching file at the expected path.
    pub fn find_existing_file(&self, placed: &SegmentEntry) -> Result<Option<PathBuf>> {
        let SegmentEntry { ledger, segment, .. } = placed;
        let record = self.ledger(ledger).ok_or_else(|| ArchiveError::UnknownLedger(ledger.clone()))?;
        let site = record.site()?;
        let good = |path: &PathBuf| {
            disk_calls::exists(path)
                && matches!(check(path, segment, &mut |_, _| true), FileCheckResult::Intact)
        };
        let paths = self.disks().in_use().into_iter();
        let mut paths =
            paths.map(|disk| layout::segment_path(disk.dir(), &site, ledger, SegmentNumber(segment.number)));
        Ok(paths.find(good))
    }

    /// Records a site's files without entries under a new run, after everybody who might know them was
    /// asked. Returns their number. Files of active ledgers are skipped, unless their entries are pruned.
    /// `standby`: is this a vault? Then
    /// the files come from its own standbys or from other hosts.
    pub fn recover_unindexed_files(&self, site: &SiteId, standby: bool) -> Result<u64> {
        let mut unknown: Vec<RecoveredFile> = Vec::new();
        for disk in self.disks().in_use() {
            let files = layout::list_files(&disk.dir().join("media").join(site.as_str()))?;
            self.note_missing_files(&disk, site, &files)?;
            for file in files {
                let Some((_, ledger, number)) = layout::parse_segment_path(disk.dir(), &file) else {
                    continue;
                };
                match self.seq_of(&ledger, number)? {
                    Some(seq) => self.hold_again(ledger, seq, &file)?,
                    // An entry that the other side has pruned will never come.
                    None if self.ledger(&ledger).is_some_and(|record| !record.ended)
                        && !self.is_segment_pruned(&ledger, number)? => {}
                    None => unknown.extend(salvage_or_discard(&disk, &file)),
                }
            }
        }
        self.record_as_new_run(site, unknown, standby)
    }

    /// The index may have forgotten deletions. Their footage must not count as being here. `files` is sorted.
    fn note_missing_files(&self, disk: &Disk, site: &SiteId, files: &[PathBuf]) -> Result<()> {
        let of_site =
            self.map_ledgers(|ledger, record| (record.site == site.as_str()).then(|| ledger.clone()));
        for ledger in of_site {
            let present = self.ledger(&ledger).map(|record| record.local()).unwrap_or_default();
            let mut missing = Vec::new();
            self.inner.index.walk_disk(&ledger, disk.number(), |number, seq| {
                let is_there = || {
                    let path = layout::segment_path(disk.dir(), site, &ledger, number);
                    files.binary_search(&path).is_ok()
                        || disk_calls::on_disk(&path, Path::try_exists).unwrap_or(true)
                };
                if present.contains(seq.0) && !is_there() {
                    missing.push(ArchiveChange::Damaged { ledger: ledger.clone(), seq });
                }
            })?;
            self.submit_all_blocking(missing).into_iter().try_for_each(|done| done.map(drop))?;
        }
        Ok(())
    }

    /// The index may know an entry, and have forgotten that its footage arrived.
    fn hold_again(&self, ledger: LedgerId, seq: Seq, file: &Path) -> Result<()> {
        if self.has_file(&ledger, seq) {
            return Ok(());
        }
        let matches = |segment| matches!(check(file, segment, &mut |_, _| true), FileCheckResult::Intact);
        let entry = self.entry(&ledger, seq)?;
        if !entry.as_ref().and_then(|entry| entry.segment()).is_some_and(matches) {
            return Ok(());
        }
        match self.submit_blocking(ArchiveChange::Bytes { ledger, seq, file: file.to_owned() }) {
            Ok(_) | Err(ArchiveError::BeingFreed(..)) => Ok(()),
            Err(error) => Err(error),
        }
    }

    /// Completes a lost index from the files alone, where no hub knows more about them. Nothing may be recording.
    pub fn rebuild_index_alone(&self, site: &SiteId) -> Result<()> {
        for ledger in self.open_ledgers() {
            if self.ledger(&ledger).is_some_and(|record| record.is_recorded_by_site()) {
                self.submit_blocking(ArchiveChange::End { ledger })?;
            }
        }
        self.finish_index_rebuild(self.recover_unindexed_files(site, false)?)
    }

    /// Sites with recordings on the disks, whether the index knows them or not.
    pub fn sites_on_disk(&self) -> Result<BTreeSet<SiteId>> {
        let mut sites = BTreeSet::new();
        for disk in self.disks().in_use() {
            sites.extend(
                layout::list_names(&disk.dir().join("media"))?
                    .iter()
                    .filter_map(|name| SiteId::new(name).ok()),
            );
        }
        Ok(sites)
    }
}
