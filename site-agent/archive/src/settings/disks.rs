//! The sections `[[archive.disk]]` of a site and `[[vault.disk]]` of a hub: additional disks for segments.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use serde::Deserialize;
use service::config::check::Validator;
use service::config::values::{Flag, Text};
use service::disk_calls::{self, briefly, is_timeout};
use service::startup::check_writable;

use crate::store::disks::probe::why_not_writable;
use crate::store::disks::{DISKS_MAX, DiskConfig};

#[derive(Deserialize, Default)]
#[serde(expecting = "a section, [[archive.disk]]", default)]
pub struct DiskSection {
    dir: Option<Text>,
    same_file_system: Option<Flag>,
}

/// The folders of the additional disks. `first` is the folder of the section `prefix` itself.
pub fn configured_disks(
    prefix: &str,
    first: &Path,
    sections: Vec<DiskSection>,
    check: &mut Validator,
) -> Vec<DiskConfig> {
    if sections.len() > DISKS_MAX {
        let message = format!("there are {}, but at most {DISKS_MAX} are supported", sections.len());
        check.problem(&format!("{prefix}.disk"), message);
    }
    let mut used = vec![(format!("{prefix}.dir"), first.to_owned())];
    let (mut places, mut guards) = (Vec::new(), Vec::new());
    for (at, section) in sections.into_iter().enumerate() {
        let key = format!("{prefix}.disk[{at}].dir");
        let Some(dir) = check.required(&key, section.dir, "dir = \"/mnt/disk2\"") else { continue };
        let dir = check.path(&key, Some(Text(dir)), "");
        // A call that hangs outlives this, so that the archive doesn't wait for the disk again.
        guards.push(disk_calls::guard(&dir));
        let same_file_system = check.flag(section.same_file_system, false);
        if let Some((other, _)) = used.iter().find(|(_, folder)| overlap(folder, &dir)) {
            let message =
                format!("{} overlaps with the folder of {other}; use a separate folder", dir.display());
            check.problem(&key, message);
        } else {
            fits(&key, (&dir, same_file_system), &used, check);
        }
        used.push((key, dir.clone()));
        places.push(DiskConfig { dir, same_file_system });
    }
    places
}

/// Checks that depend on the machine. None is an error: the daemon records without a disk that it can't use, and
/// takes it as soon as it can.
fn fits(key: &str, (dir, same): (&Path, bool), used: &[(String, PathBuf)], check: &mut Validator) {
    let found = match briefly(dir, |dir| fs::metadata(dir)) {
        Ok(found) if found.is_dir() => found,
        Ok(_) => {
            return check.problem(key, format!("{} is not a folder; choose another path", dir.display()));
        }
        Err(error) => {
            let fails_to = if is_timeout(&error) { "answer" } else { "exist" };
            let message = format!(
                "{} doesn't {fails_to}: nothing is recorded on this disk until it does",
                dir.display()
            );
            return check.warn(key, message);
        }
    };
    if let Err(error) = briefly(dir, check_writable) {
        let why = why_not_writable(&error);
        check.warn(key, format!("nothing is recorded on {} for now: {why}", dir.display()));
    }
    let nearest = |folder: &Path| Ok(folder.ancestors().find_map(|folder| fs::metadata(folder).ok()));
    let device = |folder: &Path| briefly(folder, nearest).ok().flatten().map(|found| found.dev());
    let shares = used.iter().find(|(_, folder)| device(folder) == Some(found.dev()));
    if let Some((other, _)) = shares.filter(|_| !same) {
        let message = format!(
            "{} is on the same file system as {other}: is its disk mounted? If this is intended, add same_file_system = true",
            dir.display()
        );
        check.warn(key, message);
    }
}

/// Is one of them the other, or inside it?
fn overlap(one: &Path, other: &Path) -> bool {
    let real = |path: &Path| briefly(path, Path::canonicalize).unwrap_or_else(|_| path.to_owned());
    let (one, other) = (real(one), real(other));
    one.starts_with(&other) || other.starts_with(&one)
}
