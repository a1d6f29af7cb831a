//! Creates folders atomically, with private keys readable by their owner only.

use std::fs::{self, OpenOptions, Permissions};
use std::io::Write;
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};
use std::path::Path;

use anyhow::{Context, Result};
use wire::durable;

pub(super) struct File {
    name: String,
    text: String,
    mode: u32,
}

impl File {
    /// A file that anybody may read.
    pub(super) fn public(name: impl Into<String>, text: String) -> Self {
        Self { name: name.into(), text, mode: 0o644 }
    }

    /// A file with a secret, readable by its owner.
    pub(super) fn private(name: impl Into<String>, text: String) -> Self {
        Self { name: name.into(), text, mode: 0o600 }
    }
}

/// Creates `folder` with all `files`, or nothing if an error occurs.
pub(super) fn folder(folder: &Path, mode: u32, files: &[File]) -> Result<()> {
    let verb = || format!("write {}", folder.display());
    let parent = folder.parent().unwrap_or(Path::new("."));
    fs::create_dir_all(parent).with_context(verb)?;
    // Created under a temporary name, so that an interrupted run leaves no incomplete folder.
    let aside = tempfile::Builder::new().prefix(".new-").tempdir_in(parent).with_context(verb)?;
    for file in files {
        let mut options = OpenOptions::new();
        let path = aside.path().join(&file.name);
        let mut open = options.write(true).create_new(true).mode(file.mode).open(&path).with_context(verb)?;
        open.write_all(file.text.as_bytes()).and_then(|()| open.sync_all()).with_context(verb)?;
    }
    fs::set_permissions(aside.path(), Permissions::from_mode(mode)).with_context(verb)?;
    // Fails if the folder was created in the meantime and is not empty.
    fs::rename(aside.path(), folder).with_context(verb)?;
    let _moved = aside.keep();
    durable::sync_folder_of(folder).with_context(verb)
}

/// Writes `files` into a folder that exists, in place of those of the same names.
pub(super) fn replace(folder: &Path, files: &[File]) -> Result<()> {
    let verb = || format!("write into {}", folder.display());
    for file in files {
        durable::replace_with_mode(&folder.join(&file.name), file.text.as_bytes(), file.mode)
            .with_context(verb)?;
    }
    Ok(())
}
