//! The files of a download. The spool holds one package at most.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::path::PathBuf;

use update::{Outcome, Places, Request};

const PART: &str = "part";

pub(super) struct Spool {
    pub(super) places: Places,
}

impl Spool {
    /// Named after the package's hash, so that a download goes on whichever node or update offers it next.
    fn part(&self, sha256: &str) -> PathBuf {
        self.places.spool.join(sha256).with_extension(PART)
    }

    pub(super) fn received(&self, sha256: &str) -> u64 {
        fs::metadata(self.part(sha256)).map_or(0, |file| file.len())
    }

    /// Makes room for a download from its first byte.
    pub(super) fn begin(&self) -> io::Result<()> {
        fs::create_dir_all(&self.places.spool)?;
        self.clear()
    }

    /// It isn't synced: what a power cut spoils fails the check of the whole package.
    pub(super) fn append(&self, sha256: &str, data: &[u8]) -> io::Result<()> {
        OpenOptions::new().create(true).append(true).open(self.part(sha256))?.write_all(data)
    }

    pub(super) fn open(&self, sha256: &str) -> io::Result<File> {
        File::open(self.part(sha256))
    }

    pub(super) fn free_bytes(&self) -> io::Result<u64> {
        let disk = rustix::fs::statvfs(&self.places.spool)?;
        Ok(disk.f_bavail.saturating_mul(disk.f_frsize))
    }

    pub(super) fn hand_over(&self, sha256: &str, request: &Request, signature: &str) -> io::Result<()> {
        self.open(sha256)?.sync_all()?;
        fs::rename(self.part(sha256), self.places.package())?;
        self.places.hand_over(request, signature.as_bytes())
    }

    /// The request whose files are still here.
    pub(super) fn handed_over(&self) -> Option<Outcome> {
        let request = fs::read(self.places.spool.join(Places::REQUEST)).ok()?;
        self.places.outcome(&serde_json::from_slice(&request).ok()?)
    }

    /// The request goes last, so that an interrupted call is repeated.
    pub(super) fn clear(&self) -> io::Result<()> {
        let all = fs::read_dir(&self.places.spool).into_iter().flatten().flatten().map(|file| file.path());
        let parts = Vec::from_iter(all.filter(|path| path.extension().is_some_and(|end| end == PART)));
        let others = [Places::PACKAGE, Places::SIGNATURE, Places::REQUEST];
        for path in parts.into_iter().chain(others.map(|name| self.places.spool.join(name))) {
            match fs::remove_file(path) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
                _ => {}
            }
        }
        Ok(())
    }
}
