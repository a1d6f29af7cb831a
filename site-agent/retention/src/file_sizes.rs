//! The minimum size of each camera's footage while the index is being rebuilt and doesn't know most files.
//!
//! The files of earlier runs are counted once, a few folders at a time, since there may be millions.
//! Deleted files are subtracted. It doesn't matter whether a file has received an entry since. So a
//! camera's footage may be underestimated but never overestimated, which would delete too much.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use archive::{Result, layout};
use service::disk_calls;
use wire::{LedgerId, SiteId};

use super::plan::CameraKey;

/// How many folders a step counts. Each has up to a thousand files.
const FOLDERS: usize = 5;

/// The bytes that earlier runs have recorded of each camera, as far as their files have been counted.
#[derive(Default)]
pub(crate) struct FileSizes {
    /// The folders that haven't been counted yet.
    folders: Vec<(CameraKey, PathBuf)>,
    cameras: BTreeMap<CameraKey, u64>,
}

impl FileSizes {
    /// Adds the folders of an earlier run's ledger to those that have to be counted.
    pub(crate) fn add(&mut self, dir: &Path, site: &SiteId, ledger: &LedgerId) -> Result<()> {
        let media = layout::ledger_media_dir(dir, site, ledger);
        let folders = layout::list_names(&media)?.into_iter();
        self.folders.extend(folders.map(|name| (CameraKey::of(site, ledger), media.join(name))));
        Ok(())
    }

    /// Counts the next few folders.
    pub(crate) fn count_next_folders(&mut self) -> Result<()> {
        for (camera, folder) in self.folders.drain(self.folders.len().saturating_sub(FOLDERS)..) {
            let files = layout::list_names(&folder)?.into_iter().map(|name| folder.join(name));
            let files = files.filter(|file| layout::parse_segment_number(file).is_some());
            // A file that was deleted meanwhile has no length.
            let bytes: u64 = files.filter_map(|file| Some(disk_calls::metadata(&file).ok()?.len())).sum();
            *self.cameras.entry(camera).or_default() += bytes;
        }
        Ok(())
    }

    /// Subtracts files of an earlier run that were deleted.
    pub(crate) fn freed(&mut self, camera: &CameraKey, bytes: u64) {
        if let Some(known) = self.cameras.get_mut(camera) {
            *known = known.saturating_sub(bytes);
        }
    }

    /// Returns for each camera the minimum size of what is left of earlier runs.
    pub(crate) fn left(&self) -> &BTreeMap<CameraKey, u64> {
        &self.cameras
    }
}
