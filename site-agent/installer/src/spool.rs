//! Reads the agent's spool. Whoever has taken over the agent can put anything there, and change it at any moment.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use rustix::fs::{Mode, OFlags};
use serde::de::DeserializeOwned;

const JSON_BYTES_MAX: u64 = 1 << 20;

/// Opens only a plain file. It yields one byte more than `bytes_max` at most, however it grows.
pub(crate) fn open(spool: &Path, name: &str, bytes_max: u64) -> io::Result<impl Read> {
    // The spool's own name is the agent's to replace, but nothing above it. A named pipe would block without NONBLOCK.
    let flags = OFlags::RDONLY | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::NOCTTY | OFlags::CLOEXEC;
    let not_plain = || io::Error::other(format!("{name} is not a plain file"));
    let folder = rustix::fs::open(spool, flags | OFlags::DIRECTORY, Mode::empty())?;
    let file = match rustix::fs::openat(folder, name, flags, Mode::empty()) {
        Err(rustix::io::Errno::LOOP) => return Err(not_plain()),
        file => File::from(file?),
    };
    let metadata = file.metadata()?;
    if !metadata.is_file() {
        return Err(not_plain());
    }
    if metadata.len() > bytes_max {
        return Err(io::ErrorKind::FileTooLarge.into());
    }
    Ok(file.take(bytes_max + 1))
}

pub(crate) fn read(spool: &Path, name: &str, bytes_max: u64) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    open(spool, name, bytes_max)?.read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// `None` if the file is missing, or anything else than expected.
pub(crate) fn read_json<T: DeserializeOwned>(spool: &Path, name: &str) -> Option<T> {
    serde_json::from_slice(&read(spool, name, JSON_BYTES_MAX).ok()?).ok()
}
