//! An in-memory disk that gives only the durability guarantees of POSIX.
//!
//! - A power cut may drop any suffix of a file's unsynced writes, and tear the last surviving one.
//! - A directory change is durable only once its folder is synced. Unsynced changes survive a power cut independently
//!   of each other. Renames are atomic.
//! - Killing a process loses nothing, because the page cache survives.
//!
//! A sync covers what was written before [`Disk::begin_sync`], and takes effect at [`Disk::finish_sync`]. The caller
//! decides how much time passes in between.
//!
//! [`Disk::trouble`] makes writes fail, and [`Disk::flip`] simulates bit rot.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;

use crate::chance::Chance;

pub type Folder = u32;

/// A file's path.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Name {
    pub folder: Folder,
    /// By convention, the ledger number and the segment number.
    pub file: (u32, u64),
}

type Inode = u64;

/// A sync in progress.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sync {
    inode: Inode,
    writes: usize,
}

impl Sync {
    /// How many of the file's writes it covers.
    pub fn writes(&self) -> usize {
        self.writes
    }
}

/// Why writes fail.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WriteError {
    Full,
    Failed,
}

#[derive(Clone, Debug, Default)]
struct File {
    writes: Vec<Bytes>,
    synced: usize,
}

/// What a power cut destroyed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PowerCutLosses {
    /// Writes lost entirely.
    pub writes: usize,
    /// Writes that survived in part.
    pub torn: usize,
    /// Directory changes that were rolled back.
    pub names: usize,
}

#[derive(Clone, Debug, Default)]
pub struct Disk {
    /// If set, writes fail with this error.
    pub trouble: Option<WriteError>,
    files: BTreeMap<Inode, File>,
    /// The namespace as processes see it.
    names: BTreeMap<Name, Inode>,
    /// The namespace after a worst-case power cut.
    durable: BTreeMap<Name, Inode>,
    /// Unsynced names, in groups that persist atomically, such as both sides of a rename.
    changed: Vec<Vec<Name>>,
    next: Inode,
}

impl Disk {
    /// Creates an empty file, replacing any existing one.
    pub fn create(&mut self, name: Name) -> Result<(), WriteError> {
        self.check()?;
        self.next += 1;
        self.files.insert(self.next, File::default());
        self.names.insert(name, self.next);
        self.note(&[name]);
        Ok(())
    }

    /// Appends to a file if it exists.
    pub fn append(&mut self, name: Name, data: Bytes) -> Result<(), WriteError> {
        self.check()?;
        if let Some(file) = self.names.get(&name).and_then(|inode| self.files.get_mut(inode)) {
            file.writes.push(data);
        }
        Ok(())
    }

    /// Starts a sync of everything written so far.
    pub fn begin_sync(&self, name: Name) -> Option<Sync> {
        let inode = *self.names.get(&name)?;
        Some(Sync { inode, writes: self.files.get(&inode)?.writes.len() })
    }

    /// Makes the writes covered by `sync` durable.
    pub fn finish_sync(&mut self, sync: Sync) {
        if let Some(file) = self.files.get_mut(&sync.inode) {
            file.synced = file.synced.max(sync.writes);
        }
    }

    /// Renames a file. This is visible immediately, and durable after [`Self::sync_folder`].
    pub fn rename(&mut self, from: Name, to: Name) {
        if let Some(inode) = self.names.remove(&from) {
            self.names.insert(to, inode);
            self.note(&[from, to]);
        }
    }

    pub fn remove(&mut self, name: Name) {
        if self.names.remove(&name).is_some() {
            self.note(&[name]);
        }
    }

    /// Makes a folder's names durable.
    pub fn sync_folder(&mut self, folder: Folder) {
        for group in std::mem::take(&mut self.changed) {
            if group.iter().any(|name| name.folder == folder) {
                self.settle(&group);
            } else {
                self.changed.push(group);
            }
        }
        self.forget_nameless();
    }

    /// A file's contents, one element per write.
    pub fn read(&self, name: Name) -> Option<&[Bytes]> {
        Some(&self.files.get(self.names.get(&name)?)?.writes)
    }

    /// The names in a folder, in order.
    pub fn list(&self, folder: Folder) -> impl Iterator<Item = Name> + '_ {
        let from = Name { folder, file: (0, 0) };
        self.names.range(from..).map(|(name, _)| *name).take_while(move |name| name.folder == folder)
    }

    /// Cuts a file after its first `writes` writes, as recovery does.
    pub fn truncate(&mut self, name: Name, writes: usize) {
        if let Some(file) = self.names.get(&name).and_then(|inode| self.files.get_mut(inode)) {
            file.writes.truncate(writes);
            file.synced = file.synced.min(writes);
        }
    }

    /// Flips a bit of a file's `write`-th write.
    pub fn flip(&mut self, name: Name, write: usize) {
        let file = self.names.get(&name).and_then(|inode| self.files.get_mut(inode));
        if let Some(data) = file.and_then(|file| file.writes.get_mut(write)) {
            let mut bytes = data.to_vec();
            if let Some(last) = bytes.last_mut() {
                *last ^= 1;
            }
            *data = bytes.into();
        }
    }

    /// Randomly discards unsynced state.
    pub fn power_cut(&mut self, chance: &mut Chance) -> PowerCutLosses {
        let mut lost = PowerCutLosses::default();
        for group in std::mem::take(&mut self.changed) {
            if chance.coin() {
                self.settle(&group);
            } else {
                lost.names += group.len();
            }
        }
        self.names = self.durable.clone();
        self.forget_nameless();
        for file in self.files.values_mut() {
            let unsynced = file.writes.len() - file.synced;
            let kept = chance.below(unsynced + 1);
            if kept < unsynced {
                lost.writes += unsynced - kept;
                file.writes.truncate(file.synced + kept);
                if kept > 0
                    && chance.coin()
                    && let Some(last) = file.writes.last_mut()
                {
                    *last = last.slice(..last.len() / 2);
                    lost.torn += 1;
                }
            }
            // Whatever survived is now durable.
            file.synced = file.writes.len();
        }
        lost
    }

    fn check(&self) -> Result<(), WriteError> {
        self.trouble.map_or(Ok(()), Err)
    }

    /// Records an atomic change to `names`.
    fn note(&mut self, names: &[Name]) {
        let mut together = names.to_vec();
        for group in std::mem::take(&mut self.changed) {
            if group.iter().any(|name| together.contains(name)) {
                together.extend(group);
            } else {
                self.changed.push(group);
            }
        }
        self.changed.push(together);
    }

    /// Makes the current state of `names` durable.
    fn settle(&mut self, names: &[Name]) {
        for name in names {
            match self.names.get(name) {
                Some(inode) => drop(self.durable.insert(*name, *inode)),
                None => drop(self.durable.remove(name)),
            }
        }
    }

    /// Frees unlinked files.
    fn forget_nameless(&mut self) {
        if self.changed.is_empty() && self.files.len() > self.names.len() {
            let named: BTreeSet<_> = self.names.values().chain(self.durable.values()).copied().collect();
            self.files.retain(|inode, _| named.contains(inode));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const OPEN: Name = Name { folder: 0, file: (1, 1) };
    const MEDIA: Name = Name { folder: 1, file: (1, 1) };

    fn written() -> Disk {
        let mut disk = Disk::default();
        disk.create(OPEN).unwrap();
        disk.append(OPEN, Bytes::from_static(b"header")).unwrap();
        disk
    }

    fn cuts(disk: &Disk) -> impl Iterator<Item = Disk> + '_ {
        (0..64).map(|seed| {
            let mut cut = disk.clone();
            cut.power_cut(&mut Chance::of(seed, "disk"));
            cut
        })
    }

    #[test]
    fn a_synced_file_in_a_synced_folder_survives() {
        let mut disk = written();
        let sync = disk.begin_sync(OPEN).unwrap();
        disk.append(OPEN, Bytes::from_static(b"later")).unwrap();
        disk.finish_sync(sync);
        disk.sync_folder(0);
        assert!(cuts(&disk).all(|cut| cut.read(OPEN).unwrap()[0] == "header"));
        assert!(cuts(&disk).any(|cut| cut.read(OPEN).unwrap().len() == 1), "the later write was not synced");
    }

    #[test]
    fn a_synced_file_in_an_unsynced_folder_may_be_lost() {
        let mut disk = written();
        let sync = disk.begin_sync(OPEN).unwrap();
        disk.finish_sync(sync);
        assert!(cuts(&disk).any(|cut| cut.read(OPEN).is_none()));
        assert!(cuts(&disk).any(|cut| cut.read(OPEN).is_some()));
    }

    #[test]
    fn a_rename_is_durable_with_its_folder() {
        let mut disk = written();
        let sync = disk.begin_sync(OPEN).unwrap();
        disk.finish_sync(sync);
        disk.sync_folder(0);
        disk.rename(OPEN, MEDIA);
        assert!(cuts(&disk).any(|cut| cut.read(MEDIA).is_none()));
        assert!(cuts(&disk).all(|cut| cut.read(MEDIA).is_some() != cut.read(OPEN).is_some()));
        disk.sync_folder(1);
        assert!(cuts(&disk).all(|cut| cut.read(MEDIA).is_some()));
    }

    #[test]
    fn a_torn_write_is_shorter() {
        let mut disk = written();
        disk.sync_folder(0);
        disk.append(OPEN, Bytes::from_static(b"fragment")).unwrap();
        disk.append(OPEN, Bytes::from_static(b"fragment")).unwrap();
        let torn = |cut: Disk| cut.read(OPEN).unwrap().iter().any(|write| write == "frag");
        assert!(cuts(&disk).any(torn));
    }
}
