//! Files and folders of an archive.
//!
//! ```text
//! index/                                              RocksDB
//! media/<site>/<camera>/<stream>/<origin>/<thousands>/<number>.mp4
//! open/<camera>/<stream>/<origin>/<number>.mp4        being recorded
//! incoming/                                           being assembled in a vault, or being restored
//! lock                                                locked while the archive is open; a folder once it encrypts
//! ```
//!
//! An additional disk has `media`, `open` and `incoming`, and a file that identifies it. Each folder
//! contains at most a thousand segments.

use std::collections::BTreeSet;
use std::fs::{self, File, OpenOptions, TryLockError};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use service::disk_calls::{self, is_timeout, on_disk};
use wire::{LedgerId, SegmentNumber, SiteId};

use super::transient::retry_transient;
use super::{ArchiveError, Result, read_counts};

const SEGMENTS_PER_FOLDER: u64 = 1000;

/// Creates all folders, durably.
pub fn create_folders(dir: &Path) -> Result<()> {
    if let Some(there) = dir.ancestors().find(|folder| folder.is_dir()) {
        create_folder_synced(there, dir)?;
    }
    ["index", "media", "open", "incoming"]
        .iter()
        .try_for_each(|part| create_folder_synced(dir, &dir.join(part)))
}

/// Creates the folders of a disk without an index.
pub(super) fn make_segment_folders(dir: &Path) -> Result<()> {
    ["media", "open", "incoming"].iter().try_for_each(|part| create_folder_synced(dir, &dir.join(part)))
}

/// It is released when this is dropped, also if the process crashes.
#[derive(Debug)]
pub struct ArchiveLock {
    file: File,
    pub(super) is_encrypted: bool,
}

impl ArchiveLock {
    /// Returns how often footage was deleted in vain to open the index. The file's length is that number, since a disk that
    /// takes no more data still lets a length change.
    pub(super) fn vain_deletions(&self) -> std::io::Result<u64> {
        Ok(self.file.metadata()?.len())
    }

    pub(super) fn set_vain_deletions(&self, count: u64) -> std::io::Result<()> {
        match self.vain_deletions()? == count {
            true => Ok(()),
            false => self.file.set_len(count),
        }
    }
}

pub fn lock_path(dir: &Path) -> PathBuf {
    dir.join(if dir.join("lock").is_dir() { "lock/encrypted" } else { "lock" })
}

/// Makes `lock` a folder. Releases that would take encrypted files for damaged fail at that, before they touch anything.
pub(super) fn mark_encrypted(dir: &Path, held: &mut ArchiveLock) -> Result<()> {
    if held.is_encrypted {
        return Ok(());
    }
    let (path, new) = (dir.join("lock"), dir.join("lock.new"));
    let replace = || {
        // All that needs room comes first, so that a full disk leaves the old lock in place.
        fs::create_dir_all(&new)?;
        File::create(new.join("encrypted"))?;
        let _ = fs::remove_file(&path); // the rename fails if it is still there
        fs::rename(&new, &path)
    };
    if !path.is_dir() {
        replace().map_err(ArchiveError::io("replace", &path))?;
    }
    let locked = lock(dir)?;
    sync_folder(dir)?;
    *held = locked;
    Ok(())
}

pub fn lock(dir: &Path) -> Result<ArchiveLock> {
    let path = lock_path(dir);
    let is_encrypted = !path.ends_with("lock");
    let open = OpenOptions::new().create(true).truncate(false).write(true).open(&path);
    let file = open.map_err(|source| ArchiveError::Io { what: "open lock", path, source })?;
    match file.try_lock() {
        Ok(()) => Ok(ArchiveLock { file, is_encrypted }),
        Err(TryLockError::WouldBlock) => Err(ArchiveError::Locked(dir.to_owned())),
        Err(TryLockError::Error(source)) => {
            Err(ArchiveError::Io { what: "lock", path: dir.join("lock"), source })
        }
    }
}

/// The path of a committed segment.
pub fn segment_path(dir: &Path, site: &SiteId, ledger: &LedgerId, number: SegmentNumber) -> PathBuf {
    ledger_media_dir(dir, site, ledger)
        .join(format!("{:06}", number.0 / SEGMENTS_PER_FOLDER))
        .join(format!("{:09}.mp4", number.0))
}

/// The folder with all segments of a ledger.
pub fn ledger_media_dir(dir: &Path, site: &SiteId, ledger: &LedgerId) -> PathBuf {
    dir.join("media").join(site.as_str()).join(ledger.stream.as_str()).join(ledger.origin.to_string())
}

/// The path of a segment that is being recorded.
pub fn open_segment_path(dir: &Path, ledger: &LedgerId, number: SegmentNumber) -> PathBuf {
    dir.join("open")
        .join(ledger.stream.as_str())
        .join(ledger.origin.to_string())
        .join(format!("{:09}.mp4", number.0))
}

/// The path for assembling a segment. It is different for each attempt, so that an attempt from a lost
/// connection can't write to the file of the next one.
pub fn incoming_path(dir: &Path, ledger: &LedgerId, number: SegmentNumber) -> PathBuf {
    static ATTEMPTS: AtomicU64 = AtomicU64::new(0);
    let attempt = ATTEMPTS.fetch_add(1, Ordering::Relaxed);
    let stream = ledger.stream.as_str().replace('/', "_");
    dir.join("incoming").join(format!("{stream}-{}-{:09}-{attempt}.mp4", ledger.origin, number.0))
}

/// Deletes incomplete files of the last run, which are assembled again, and the empty folders in `open/`, which
/// would cost some inodes for each run.
pub(super) fn clear_leftovers(dir: &Path) -> Result<()> {
    remove_empty_folders(&dir.join("open"), 3);
    for path in list_files(&dir.join("incoming"))? {
        if let Err(error) = retry_transient(|| disk_calls::remove_file(&path)) {
            tracing::error!(
                path = %path.display(), %error,
                "can't delete an incomplete file left by the previous run"
            );
        }
    }
    Ok(())
}

/// The ledger and number of a file in `open/`.
pub fn parse_open_segment_path(dir: &Path, path: &Path) -> Option<(LedgerId, SegmentNumber)> {
    let parts: Vec<_> =
        path.strip_prefix(dir.join("open")).ok()?.iter().filter_map(|part| part.to_str()).collect();
    let [camera, stream, origin, file] = parts.as_slice() else { return None };
    let stream = wire::StreamId::new(camera, stream).ok()?;
    let number = file.strip_suffix(".mp4")?.parse().ok()?;
    Some((LedgerId { origin: origin.parse().ok()?, stream }, SegmentNumber(number)))
}

/// The number of a committed segment.
pub fn parse_segment_number(path: &Path) -> Option<SegmentNumber> {
    path.file_name()?.to_str()?.strip_suffix(".mp4")?.parse().ok().map(SegmentNumber)
}

/// The names in `dir`. Empty if the folder doesn't exist.
pub fn list_names(dir: &Path) -> Result<Vec<String>> {
    use std::io::ErrorKind::{NotADirectory, NotFound};
    match list(dir, fs::DirEntry::file_name) {
        Ok(listed) => {
            let names = listed.into_iter().filter_map(|name| name.into_string().ok());
            Ok(names.inspect(|_| read_counts::names_listed(1)).collect())
        }
        Err(error) if matches!(error.kind(), NotFound | NotADirectory) => Ok(Vec::new()),
        Err(source) => Err(ArchiveError::Io { what: "list folder", path: dir.to_owned(), source }),
    }
}

/// All files in `dir` and its subfolders, sorted. Empty if the folder doesn't exist. Subfolders that can't
/// be read are reported and skipped.
pub fn list_files(dir: &Path) -> Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    let mut folders = vec![dir.to_owned()];
    while let Some(folder) = folders.pop() {
        let listed = match list(&folder, |entry| (entry.path(), is_folder(entry))) {
            Ok(listed) => listed,
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => continue,
            Err(error) if folder != dir && !is_timeout(&error) => {
                let folder = folder.display();
                tracing::error!(%folder, %error, "can't read a folder of the archive: skipping its files");
                continue;
            }
            Err(source) => return Err(ArchiveError::Io { what: "list folder", path: folder, source }),
        };
        for (path, is_folder) in listed {
            read_counts::names_listed(1);
            if is_folder { folders.push(path) } else { found.push(path) }
        }
    }
    found.sort();
    Ok(found)
}

fn list<T: Send + 'static>(dir: &Path, take: fn(&fs::DirEntry) -> T) -> std::io::Result<Vec<T>> {
    let list = move |dir: &Path| -> std::io::Result<Vec<T>> {
        Ok(fs::read_dir(dir)?.flatten().map(|entry| take(&entry)).collect())
    };
    retry_transient(|| on_disk(dir, list))
}

/// Follows links.
fn is_folder(entry: &fs::DirEntry) -> bool {
    entry.file_type().is_ok_and(|kind| kind.is_dir() || (kind.is_symlink() && entry.path().is_dir()))
}

/// Syncs a folder, so that the names in it survive a power failure.
pub fn sync_folder(folder: &Path) -> Result<()> {
    on_disk(folder, wire::durable::sync_folder).map_err(ArchiveError::io("sync folder", folder))
}

/// Removes a folder of an ended ledger if it is empty, and its parent if that is empty, too.
pub fn remove_folder_if_empty(folder: &Path) {
    for folder in folder.ancestors().take(2) {
        if disk_calls::remove_dir(folder).is_err() {
            return; // not empty
        }
    }
}

/// Removes the empty folders down to `depth` levels below `dir`. Nobody may be writing there.
pub(super) fn remove_empty_folders(dir: &Path, depth: u32) {
    let Some(below) = depth.checked_sub(1) else { return };
    for name in list_names(dir).unwrap_or_default() {
        let folder = dir.join(name);
        remove_empty_folders(&folder, below);
        let _ = disk_calls::remove_dir(&folder); // fails unless it is an empty folder
    }
}

/// Folders that this process has already synced.
static DURABLE: Mutex<BTreeSet<PathBuf>> = Mutex::new(BTreeSet::new());
/// When there are more, the list is cleared, which costs one more sync for each.
const DURABLE_MAX: usize = 10_000;

/// Forgets the folders in `dir`, because another disk may be there next time.
pub(super) fn forget_synced_folders(dir: &Path) {
    DURABLE.lock().retain(|folder| !folder.starts_with(dir));
}

/// Creates a folder in `root` and all folders in between, durably. Existing folders are synced, too,
/// because a process may have been killed between creating and syncing them.
pub fn create_folder_synced(root: &Path, folder: &Path) -> Result<()> {
    let durable = || DURABLE.lock();
    let Some(parent) = folder.parent().filter(|_| folder != root) else { return Ok(()) };
    if disk_calls::is_dir(folder) && durable().contains(folder) {
        return Ok(());
    }
    // It may have been removed since. Other threads must not trust it until it is synced again.
    durable().remove(folder);
    create_folder_synced(root, parent)?;
    match on_disk(folder, |folder| fs::create_dir(folder)) {
        Err(error) if error.kind() != std::io::ErrorKind::AlreadyExists => {
            return Err(ArchiveError::Io { what: "create folder", path: folder.to_owned(), source: error });
        }
        _ => {}
    }
    sync_folder(parent)?;
    let mut durable = durable();
    if durable.len() >= DURABLE_MAX {
        durable.clear();
    }
    durable.insert(folder.to_owned());
    Ok(())
}

/// The site, ledger and number of a committed segment's file.
pub(super) fn parse_segment_path(dir: &Path, path: &Path) -> Option<(SiteId, LedgerId, SegmentNumber)> {
    let parts: Vec<_> =
        path.strip_prefix(dir.join("media")).ok()?.iter().filter_map(|part| part.to_str()).collect();
    let [site, camera, stream, origin, _, _] = parts.as_slice() else { return None };
    let stream = wire::StreamId::new(camera, stream).ok()?;
    let ledger = LedgerId { origin: origin.parse().ok()?, stream };
    Some((SiteId::new(*site).ok()?, ledger, parse_segment_number(path)?))
}

#[cfg(test)]
mod tests {
    use wire::OriginId;

    use super::*;

    #[test]
    fn open_segments_are_recognised() {
        let dir = Path::new("/a");
        let ledger = LedgerId { origin: OriginId([7; 16]), stream: "till-1/main".parse().unwrap() };
        let path = open_segment_path(dir, &ledger, SegmentNumber(12));
        assert_eq!(parse_open_segment_path(dir, &path), Some((ledger, SegmentNumber(12))));
        assert_eq!(parse_open_segment_path(dir, Path::new("/a/open/x.mp4")), None);
    }
}
