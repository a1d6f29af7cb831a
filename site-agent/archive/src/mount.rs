//! Notices at a daemon's start that its first disk isn't mounted.
//!
//! A *note* outside that disk says where it was mounted. The disk is missing if the archive's folder now lies on a file system
//! further up, and has no archive. A disk that was emptied or replaced is still mounted in its place, so it counts as new.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use service::state_file::{StateFile, VersionedState};

/// A first disk that isn't mounted.
#[derive(Debug, PartialEq, Eq)]
pub struct MissingDisk {
    mount_point: PathBuf,
    note: PathBuf,
}

impl std::fmt::Display for MissingDisk {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(
            out,
            "{} at {}; to do without that disk, delete {} and restart the daemon",
            api::status::Disk::NOT_MOUNTED,
            self.mount_point.display(),
            self.note.display()
        )
    }
}

/// Where an archive's folder lay at the last start.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Note {
    dir: PathBuf,
    mount_point: PathBuf,
    /// The disk was missing, so an archive below the mount point only stands in for the real one.
    is_missing: bool,
}

impl VersionedState for Note {}

impl Note {
    /// Returns the note for a start that finds `dir` on the file system that is mounted at `mount_point`.
    fn after(before: Option<&Self>, dir: &Path, mount_point: &Path, has_archive: bool) -> Self {
        let is_missing = |before: &&Self| {
            let is_further_up =
                before.mount_point != mount_point && before.mount_point.starts_with(mount_point);
            before.dir == dir && is_further_up && (before.is_missing || !has_archive)
        };
        match before.filter(is_missing) {
            Some(before) => Self { is_missing: true, ..before.clone() },
            None => Self { dir: dir.to_owned(), mount_point: mount_point.to_owned(), is_missing: false },
        }
    }
}

/// Returns the disk of the archive in `dir` if it is missing, and brings the note up to date. Call it before the archive is opened.
///
/// The note lies beside the daemon's `certificate`, since that is the only other folder to which its service may write.
pub fn find_missing_disk(dir: &Path, certificate: &Path) -> Option<MissingDisk> {
    let file = StateFile::<Note>::new(certificate.with_extension("disk.json"));
    let before = file.load_or_set_aside("a first disk that isn't mounted goes unnoticed at this start");
    let mount_point = mount_point_of(dir)?;
    if before.is_none() && mount_point_of(file.path())? == mount_point {
        return None; // the note would be missing together with the disk
    }
    let note = Note::after(before.as_ref(), dir, &mount_point, dir.join("index/CURRENT").is_file());
    if before.as_ref() != Some(&note)
        && let Err(error) = file.save(&note)
    {
        tracing::info!(file = %file.path().display(), %error, "can't note where the first disk is mounted, so its absence would go unnoticed");
    }
    note.is_missing.then(|| MissingDisk { mount_point: note.mount_point, note: file.path().to_owned() })
}

/// Returns the topmost folder of the file system on which `path` lies, or would be created.
fn mount_point_of(path: &Path) -> Option<PathBuf> {
    let nearest = std::path::absolute(path).ok()?.ancestors().find_map(|path| path.canonicalize().ok())?;
    let device = |path: &Path| fs::metadata(path).ok().map(|found| found.dev());
    let own = device(&nearest)?;
    nearest.ancestors().take_while(|folder| device(folder) == Some(own)).last().map(Path::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    const DIR: &str = "/mnt/video/site";

    /// Plays starts, each with the folder, its mount point and whether it has an archive. Returns whether each misses the disk.
    fn missed_at(starts: &[(&str, &str, bool)]) -> Vec<bool> {
        let mut note = None;
        let start = |&(dir, mount_point, has_archive): &(&str, &str, bool)| {
            let next = Note::after(note.as_ref(), Path::new(dir), Path::new(mount_point), has_archive);
            note.insert(next).is_missing
        };
        starts.iter().map(start).collect()
    }

    #[test]
    fn a_disk_is_missed_until_it_is_back_although_another_archive_stands_in() {
        let starts =
            [(DIR, "/mnt/video", true), (DIR, "/", false), (DIR, "/", true), (DIR, "/mnt/video", true)];
        assert_eq!(missed_at(&starts), [false, true, true, false]);
    }

    #[test]
    fn a_new_disk_a_moved_archive_and_another_folder_are_accepted() {
        for start in
            [(DIR, "/mnt/video", false), (DIR, DIR, false), (DIR, "/", true), ("/srv/site", "/", false)]
        {
            assert_eq!(missed_at(&[(DIR, "/mnt/video", true), start]), [false, false], "{start:?}");
        }
    }

    #[test]
    fn a_missing_disk_is_found_until_its_note_is_deleted() {
        let temporary = tempfile::tempdir().unwrap();
        let dir = temporary.path().canonicalize().unwrap().join("site");
        let certificate = temporary.path().join("site.pem");
        let note = temporary.path().join("site.disk.json");
        let mounted = Note { dir: dir.clone(), mount_point: dir.clone(), is_missing: false };
        StateFile::new(&note).save(&mounted).unwrap();
        let expected = MissingDisk { mount_point: dir.clone(), note: note.clone() };
        assert_eq!(find_missing_disk(&dir, &certificate), Some(expected));
        fs::remove_file(&note).unwrap();
        assert_eq!(find_missing_disk(&dir, &certificate), None);
        assert!(!note.exists());
    }
}
