//! The installer's own files, which only root can change.
//!
//! ```text
//! status.json  lock
//! trial/journal.json  trial/holdfast-installer  trial/new.deb  trial/earlier.deb  trial/ballast
//! ```

use std::fs::{self, File, Permissions};
use std::io::{self, Read};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use update::Places;
use wire::durable::{replace_with_mode, sync_folder_of};

use crate::installation::{Journal, Record};

pub(crate) struct Folder {
    lock: PathBuf,
    status: PathBuf,
    /// It has the files below, and exists only during an installation.
    pub(crate) trial: PathBuf,
    /// Every version must take this file to mean that another installer is at work.
    pub(crate) journal: PathBuf,
    /// A copy of this program, which no package replaces.
    pub(crate) program: PathBuf,
    pub(crate) new_package: PathBuf,
    pub(crate) earlier_package: PathBuf,
    /// The files of which `earlier_package` is being made.
    pub(crate) earlier_files: PathBuf,
    /// Keeps the room that going back needs.
    pub(crate) ballast: PathBuf,
}

impl Folder {
    pub(crate) fn of(places: &Places) -> Self {
        let trial = places.installer.join("trial");
        Self {
            lock: places.installer.join("lock"),
            status: places.status_file(),
            journal: trial.join("journal.json"),
            program: trial.join("holdfast-installer"),
            new_package: trial.join("new.deb"),
            earlier_package: trial.join("earlier.deb"),
            earlier_files: trial.join("earlier"),
            ballast: trial.join("ballast"),
            trial,
        }
    }

    /// Waits until no other installer runs.
    pub(crate) fn lock(&self) -> Result<File> {
        let lock = || {
            let file = File::create(&self.lock)?;
            // Whoever can open it can hold it.
            file.set_permissions(Permissions::from_mode(0o600))?;
            file.lock().map(|()| file)
        };
        lock().with_context(|| format!("lock {}", self.lock.display()))
    }

    pub(crate) fn journal(&self) -> Result<Option<Journal>> {
        match fs::read(&self.journal) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            text => {
                serde_json::from_slice(&text?).with_context(|| format!("read {}", self.journal.display()))
            }
        }
    }

    pub(crate) fn save(&self, journal: &Journal) -> Result<()> {
        replace(&self.journal, serde_json::to_vec_pretty(journal)?.as_slice(), 0o600)
    }

    pub(crate) fn record(&self) -> Option<Record> {
        serde_json::from_slice(&fs::read(&self.status).ok()?).ok()
    }

    pub(crate) fn publish(&self, record: &Record) -> Result<()> {
        if self.record().as_ref() == Some(record) {
            return Ok(());
        }
        if let Some(last) = &record.status.last {
            eprintln!("request {}: {}", last.request, last.outcome);
        }
        replace(&self.status, serde_json::to_vec_pretty(record)?.as_slice(), 0o644)
    }
}

/// Atomically, and on disk when it returns.
pub(crate) fn replace(file: &Path, content: impl Read, mode: u32) -> Result<()> {
    replace_with_mode(file, content, mode).with_context(|| format!("write {}", file.display()))
}

/// Removes a file or a folder, if it exists. That is on disk when it returns.
pub(crate) fn remove(path: &Path) -> Result<()> {
    let removed = if path.is_dir() { fs::remove_dir_all(path) } else { fs::remove_file(path) };
    match removed {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => {
            removed.and_then(|()| sync_folder_of(path)).with_context(|| format!("remove {}", path.display()))
        }
    }
}
