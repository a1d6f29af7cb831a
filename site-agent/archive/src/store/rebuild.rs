//! Rebuilds a lost or damaged index from the files, and from what the other side knows.
//!
//! What is left of the index is moved aside, and an empty one is created, so that recording continues
//! immediately. A marker file exists until the archive is complete again. The original entries are
//! requested from the other side: a site's from its hub, a vault's from its sites. If a file matches its
//! entry, it doesn't have to be transferred again. Files without an entry on either side are recorded under
//! a new run.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use wire::{SegmentNumber, SiteId};

use super::damage::SegmentEntry;
use super::disks::DiskConfig;
use super::recover::{RecoveredFile, salvage_or_discard};
use super::{Archive, ArchiveError, Index, Result, layout};
use crate::compare::{FileCheckResult, check};

/// The marker file, which exists until the index is complete again.
const MARK: &str = "index-lost";

/// Opens the index, or creates a new one if it is missing or damaged.
pub(super) fn open_index(dir: &Path, places: &[DiskConfig]) -> Result<Index> {
    if dir.join("index/CURRENT").exists() {
        match Index::open(dir) {
            Err(ArchiveError::Index { source, .. }) if is_damage(&source) => {
                begin_anew(dir, source.as_ref())?;
            }
            opened => return opened,
        }
    } else if !layout::list_files(&dir.join("media"))?.is_empty() || places.iter().any(has_segments) {
        begin_anew(dir, "it is missing")?;
    }
    Index::open(dir)
}

/// Are there recordings on an additional disk? Unreadable disks are ignored.
fn has_segments(place: &DiskConfig) -> bool {
    layout::list_files(&place.dir.join("media")).is_ok_and(|files| !files.is_empty())
}

/// Is the index itself damaged? A disk that can't be read may work again later.
fn is_damage(error: &rocksdb::Error) -> bool {
    let missing = || error.as_ref().contains("No such file or directory");
    match error.kind() {
        rocksdb::ErrorKind::Corruption => true,
        rocksdb::ErrorKind::IOError => missing(),
        _ => false,
    }
}

/// Moves the damaged index aside. The marker file is created first, since without it the files would never
/// be identified.
fn begin_anew(dir: &Path, why: &str) -> Result<()> {
    let io = |what: &'static str, path: &Path| {
        let path = path.to_owned();
        move |source| ArchiveError::Io { what, path, source }
    };
    let mark = dir.join(MARK);
    fs::write(&mark, why).map_err(io("mark the index as lost", &mark))?;
    layout::sync_folder(dir)?;
    let index = dir.join("index");
    let aside = (1..).map(|n| dir.join(format!("index-damaged-{n}"))).find(|path| !path.exists());
    let aside = aside.unwrap_or_else(|| unreachable!("some number is free"));
    tracing::error!(
        archive = %dir.display(), why, aside = %aside.display(),
        "can't read the index: moved it aside, and rebuilding it from the segment files and the copy at the \
         hub or site"
    );
    match fs::rename(&index, &aside) {
        Err(source) if source.kind() != std::io::ErrorKind::NotFound => {
            return Err(io("move aside", &index)(source));
        }
        _ => {}
    }
    layout::create_folders(dir)
}

impl Archive {
    /// Is the index being rebuilt?
    pub fn is_index_lost(&self) -> bool {
        self.dir().join(MARK).exists()
    }

    /// The file for an entry without footage, if one of the disks has a matching file at the expected path.
    pub fn find_existing_file(&self, placed: &SegmentEntry) -> Result<Option<PathBuf>> {
        let SegmentEntry { ledger, segment, .. } = placed;
        let record = self.ledger(ledger).ok_or_else(|| ArchiveError::UnknownLedger(ledger.clone()))?;
        let site = record.site()?;
        let good = |path: &PathBuf| {
            path.exists() && matches!(check(path, segment, &mut |_, _| true), FileCheckResult::Intact)
        };
        let paths = self.disks().in_use().into_iter();
        let mut paths =
            paths.map(|disk| layout::segment_path(disk.dir(), &site, ledger, SegmentNumber(segment.number)));
        Ok(paths.find(good))
    }

    /// Records a site's files without entries under a new run, after everybody who might know them was
    /// asked. Returns their number. Files of active ledgers are skipped. `standby`: is this a vault? Then
    /// the files come from its own standbys or from other hosts.
    pub fn recover_unindexed_files(&self, site: &SiteId, standby: bool) -> Result<u64> {
        let mut unknown: Vec<RecoveredFile> = Vec::new();
        for disk in self.disks().in_use() {
            for file in layout::list_files(&disk.dir().join("media").join(site.as_str()))? {
                let Some((_, ledger, number)) = layout::parse_segment_path(disk.dir(), &file) else {
                    continue;
                };
                let goes_on = self.ledger(&ledger).is_some_and(|record| !record.ended);
                if !goes_on
                    && self.seq_of(&ledger, number)?.is_none()
                    && let Some(found) = salvage_or_discard(&disk, &file)
                {
                    unknown.push(found);
                }
            }
        }
        self.record_as_new_run(site, unknown, standby)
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

    /// Deletes the marker file after everything has been recovered.
    pub fn finish_index_rebuild(&self, entered: u64) -> Result<()> {
        let mark = self.dir().join(MARK);
        match fs::remove_file(&mark) {
            Err(source) if source.kind() != std::io::ErrorKind::NotFound => {
                Err(ArchiveError::Io { what: "delete", path: mark, source })
            }
            _ => {
                tracing::info!(archive = %self.dir().display(), entered, "finished rebuilding the index");
                layout::sync_folder(self.dir())
            }
        }
    }
}
