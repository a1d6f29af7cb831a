//! Checks whether a disk works, by writing and reading a file.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::Path;

/// The content of the test file.
pub(crate) const PIECE: [u8; 4096] = [0x5a; 4096];
/// The name of the test file.
pub(crate) const PROBE: &str = "probe";

/// Writes a file and reads it back.
pub(crate) fn probe(dir: &Path) -> io::Result<()> {
    let path = dir.join(PROBE);
    let mut file = File::create(&path)?;
    file.write_all(&PIECE)?;
    file.sync_all()?;
    drop(file);
    let same = fs::read(&path)? == PIECE;
    fs::remove_file(&path)?;
    wire::durable::sync_folder(dir)?;
    if same { Ok(()) } else { Err(io::ErrorKind::InvalidData.into()) }
}

pub(crate) fn why_not_writable(error: &io::Error) -> String {
    let advice = match error.kind() {
        io::ErrorKind::ReadOnlyFilesystem => {
            "; is it mounted for writing, and listed in the unit's ReadWritePaths?"
        }
        io::ErrorKind::PermissionDenied => "; is it mounted, and does it belong to the daemon's user?",
        _ => "",
    };
    format!("can't write to it: {error}{advice}")
}
