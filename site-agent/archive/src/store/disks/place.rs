//! Matches the configured folders with the archive's disks: known disks, new ones, and those that belong to
//! others.

use std::collections::{BTreeMap, BTreeSet};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use prost::Message;
use service::disk_calls::{self, NO_ANSWER};

use super::identity::{self, FolderIdentity, Identity, new_id};
use super::probe::{probe, why_not_writable};
use super::{Disk, DiskConfig, DiskNumber, Disks, FIRST};
use crate::store::index::Index;
use crate::store::{ArchiveError, DiskSpace, Result, SpaceReservation, layout};

/// A disk in the index.
#[derive(Clone, Debug)]
pub(super) struct RegisteredDisk {
    pub(super) number: DiskNumber,
    id: String,
    pub(super) dir: PathBuf,
    /// The mark on the disk. Two marks if power failed while it was changed.
    marks: Vec<String>,
    /// Was it written off?
    pub(super) given_up: bool,
}

impl RegisteredDisk {
    fn row(&self) -> Vec<u8> {
        let (id, dir) = (self.id.clone(), self.dir.to_string_lossy().into_owned());
        Row { id, dir, marks: self.marks.clone(), given_up: self.given_up }.encode_to_vec()
    }
}

/// Its encoding in the index.
#[derive(Clone, PartialEq, prost::Message)]
struct Row {
    #[prost(string, tag = "1")]
    id: String,
    #[prost(string, tag = "2")]
    dir: String,
    #[prost(string, repeated, tag = "3")]
    marks: Vec<String>,
    #[prost(bool, tag = "4")]
    given_up: bool,
}

/// All disks that ever belonged to the archive.
pub(super) fn registered(index: &Index) -> Result<Vec<RegisteredDisk>> {
    let damaged = |error: String| ArchiveError::Damaged("a disk".into(), error);
    let rows = index.disks()?.into_iter().map(|(number, row)| {
        let row = Row::decode(&*row).map_err(|error| damaged(error.to_string()))?;
        let Row { id, dir, marks, given_up } = row;
        Ok(RegisteredDisk { number, id, dir: dir.into(), marks, given_up })
    });
    rows.collect()
}

/// An index that has lost entries may have lost the latest marks, and would take its own disks for copies.
pub(in crate::store) fn forget_marks(index: &Index) -> Result<()> {
    let forget =
        |one: RegisteredDisk| index.put_disk(one.number, &RegisteredDisk { marks: Vec::new(), ..one }.row());
    registered(index)?.into_iter().try_for_each(forget)
}

/// The folders of an archive's available disks: those in `configured`, or else the last known ones. This only
/// reads, and locks nothing.
pub(in crate::store) fn folders(
    index: &Index,
    first: &Path,
    configured: &[PathBuf],
) -> Result<BTreeMap<DiskNumber, PathBuf>> {
    let mut folders = BTreeMap::from([(FIRST, first.to_owned())]);
    let Some(archive) = index.archive_id()? else { return Ok(folders) };
    let registered = registered(index)?;
    let last: Vec<_> = registered.iter().map(|one| one.dir.clone()).collect();
    for dir in if configured.is_empty() { &last } else { configured } {
        if let FolderIdentity::Disk(identity) = identity::identify(dir)
            && identity.archive == archive
            && let Some(one) = registered.iter().find(|one| one.id == identity.disk)
        {
            folders.insert(one.number, dir.clone());
        }
    }
    Ok(folders)
}

/// The archive's id, which its additional disks contain. It is drawn when the first of them is added.
pub(super) fn archive_id(index: &Index, dir: &Path, places: &[DiskConfig], several: bool) -> Result<String> {
    if let Some(id) = index.archive_id()? {
        return Ok(id);
    }
    if places.is_empty() && !several {
        return Ok(String::new());
    }
    // The index was lost: take the id from the files on the disks.
    let beside = match identity::identify(dir) {
        FolderIdentity::Disk(identity) => Some(identity.archive),
        _ => None,
    };
    let as_new = index.ledgers()?.is_empty() && layout::list_files(&dir.join("media"))?.is_empty();
    let id = beside.or_else(|| of_all(places).filter(|_| as_new)).unwrap_or_else(new_id);
    index.put_archive_id(&id)?;
    let first = Identity { archive: id.clone(), disk: new_id(), mark: String::new() };
    identity::write(dir, &first)
        .map_err(ArchiveError::io("write the archive's id to", &dir.join(identity::FILE)))?;
    Ok(id)
}

/// The archive id that all additional disks contain. If the first disk is empty, it was replaced.
fn of_all(places: &[DiskConfig]) -> Option<String> {
    let ids: BTreeSet<_> = places
        .iter()
        .filter_map(|place| match identity::identify(&place.dir) {
            FolderIdentity::Disk(identity) => Some(identity.archive),
            _ => None,
        })
        .collect();
    ids.into_iter().next().filter(|id| places.iter().all(|place| names(place, id)))
}

fn names(place: &DiskConfig, id: &str) -> bool {
    match identity::identify(&place.dir) {
        FolderIdentity::Disk(identity) => identity.archive == id,
        _ => true,
    }
}

impl Disks {
    /// Disks that have become available. They are used after their contents have been restored
    /// ([`super::restored`]).
    pub(super) fn find_available_disks(
        &self,
        index: &Index,
        may: impl Fn(&PathBuf) -> bool,
    ) -> Result<Vec<Disk>> {
        let mut found = Vec::new();
        for place in &self.places {
            if self.in_use().iter().any(|disk| disk.dir == place.dir) || !may(&place.dir) {
                continue;
            }
            match self.take(index, place, &found) {
                Ok(disk) => {
                    self.trouble.lock().remove(&place.dir);
                    found.push(disk);
                }
                Err(why) => self.not_usable(&place.dir, why),
            }
        }
        Ok(found)
    }

    fn not_usable(&self, dir: &Path, why: String) {
        let before = self.trouble.lock().insert(dir.to_owned(), why.clone());
        if before.as_ref() != Some(&why) {
            tracing::error!(disk = %dir.display(), why, "can't use a disk of the archive: using the others");
        }
        // Known disks in this folder have the same problem.
        let was_here = |disk: &&std::sync::Arc<Disk>| disk.number != FIRST && disk.dir == dir;
        for disk in self.all().iter().filter(was_here) {
            disk.state.lock().why.clone_from(&why);
        }
    }

    /// Takes a disk into use, or returns why it can't be used.
    fn take(&self, index: &Index, place: &DiskConfig, besides: &[Disk]) -> Result<Disk, String> {
        if !disk_calls::guard(&place.dir).resume() {
            return Err(NO_ANSWER.to_owned());
        }
        let identity = match identity::identify(&place.dir) {
            FolderIdentity::Disk(identity) => identity,
            FolderIdentity::Empty => self.begin(place, besides)?,
            FolderIdentity::Nothing(why) => return Err(why),
        };
        if identity.archive != self.archive {
            return Err(format!(
                "it belongs to another archive ({}; this one is {}), so it isn't used or changed",
                identity.archive, self.archive
            ));
        }
        let known = self.registered.lock().iter().find(|one| one.id == identity.disk).cloned();
        let unlisted = known.as_ref().is_none_or(|known| known.marks.is_empty());
        let known = known.unwrap_or_else(|| RegisteredDisk {
            number: self.registered.lock().iter().map(|one| one.number).max().unwrap_or(FIRST) + 1,
            id: identity.disk.clone(),
            dir: place.dir.clone(),
            marks: Vec::new(),
            given_up: false,
        });
        if known.given_up {
            return Err(
                "it was written off (`holdfast disk lost`), so it isn't used or changed. To use it as a new disk, delete its \
                contents"
                    .to_owned(),
            );
        }
        let used = self.in_use();
        let mut used = used.iter().map(|disk| &**disk).chain(besides);
        if let Some(other) = used.find(|disk| disk.number == known.number) {
            return Err(format!("it is a copy of the disk in {}", other.dir.display()));
        }
        if !identity.mark.is_empty() && !known.marks.is_empty() && !known.marks.contains(&identity.mark) {
            return Err(format!(
                "it is an older copy of the disk, or the index is an older copy. If it is the right disk, set `mark` in its {} to \"\"",
                identity::FILE
            ));
        }
        // A full disk gives up its ballast here. If it weren't used, nothing on it would ever be deleted.
        DiskSpace::new(&place.dir).admits(0, SpaceReservation::Index);
        disk_calls::on_disk(&place.dir, probe).map_err(|error| why_not_writable(&error))?;
        let is_new = !disk_calls::exists(&place.dir.join(identity::FILE));
        let disk = self.mark(index, place, identity, known)?;
        if is_new {
            tracing::info!(disk = %place.dir.display(), "added a new disk to the archive");
        }
        Ok(Disk { unlisted, ..disk })
    }

    /// Draws a new mark. It is first added to the index, then written to the disk.
    fn mark(
        &self,
        index: &Index,
        place: &DiskConfig,
        mut identity: Identity,
        mut known: RegisteredDisk,
    ) -> Result<Disk, String> {
        // Another process that uses the disk has locked the current file.
        let there = disk_calls::exists(&place.dir.join(identity::FILE));
        let pinned = if there { Some(identity::pin(&place.dir)?) } else { None };
        let before = std::mem::replace(&mut identity.mark, new_id());
        known.dir.clone_from(&place.dir);
        known.marks = [before, identity.mark.clone()].into();
        index.put_disk(known.number, &known.row()).map_err(|error| error.to_string())?;
        // A write that isn't answered may still happen.
        let is_marked = |one: &&mut RegisteredDisk| one.number == known.number && !one.marks.is_empty();
        if let Some(one) = self.registered.lock().iter_mut().find(is_marked) {
            one.marks.clone_from(&known.marks);
        }
        identity::write(&place.dir, &identity)
            .map_err(|error| format!("can't write its {}: {error}", identity::FILE))?;
        let pin = identity::pin(&place.dir)?;
        drop(pinned);
        // From now on, older copies of the disk can be detected.
        known.marks = [identity.mark].into();
        index.put_disk(known.number, &known.row()).map_err(|error| error.to_string())?;
        let prepared =
            layout::make_segment_folders(&place.dir).and_then(|()| layout::clear_leftovers(&place.dir));
        prepared.map_err(|error| error.to_string())?;
        let number = known.number;
        let mut registered = self.registered.lock();
        registered.retain(|one| one.number != number);
        registered.push(known);
        Ok(Disk::new(number, &place.dir, Some(pin)))
    }

    /// An empty folder: a new disk, if it is on a separate file system.
    fn begin(&self, place: &DiskConfig, besides: &[Disk]) -> Result<Identity, String> {
        let was_one = self.registered.lock().iter().any(|one| one.dir == place.dir && !one.given_up);
        let own = place.same_file_system || self.is_own_file_system(&place.dir, besides);
        if !own || (was_one && place.same_file_system) {
            let why = if was_one {
                "there was a disk before"
            } else {
                "it is on a file system that is used for something else"
            };
            return Err(format!(
                "it is empty, and {why}: is its disk mounted? (To use a folder on a shared file system, set `same_file_system = true`)"
            ));
        }
        Ok(Identity { archive: self.archive.clone(), disk: new_id(), mark: String::new() })
    }

    /// Is it on a file system that neither the archive nor the operating system uses?
    fn is_own_file_system(&self, dir: &Path, besides: &[Disk]) -> bool {
        let device = |dir: &Path| disk_calls::metadata(dir).map(|found| found.dev()).ok();
        let used = self.in_use();
        let used = used.iter().map(|disk| &**disk).chain(besides);
        let mut others = used.map(|disk| device(&disk.dir)).chain([device(Path::new("/"))]);
        let own = device(dir);
        own.is_some() && others.all(|other| other != own)
    }

    /// Stores that a disk was written off.
    pub(super) fn store_written_off(&self, index: &Index, number: DiskNumber) -> Result<()> {
        // The status reads the list, so it isn't locked while the index is written.
        let known = self.registered.lock().iter().find(|one| one.number == number).cloned();
        let Some(known) = known else { return Ok(()) };
        index.put_disk(number, &RegisteredDisk { given_up: true, ..known }.row())?;
        if let Some(one) = self.registered.lock().iter_mut().find(|one| one.number == number) {
            one.given_up = true;
        }
        Ok(())
    }

    /// Recordings can be stored on this disk from now on.
    pub(super) fn use_disk(&self, disk: &Disk) {
        tracing::info!(disk = %disk.dir.display(), number = disk.number, "using a disk of the archive");
        disk.state.lock().returning = false;
    }
}
