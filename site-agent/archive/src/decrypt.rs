//! Makes plain copies of the footage on a site's disk. It needs no index, and writes nothing to that disk.

use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::DirBuilderExt;
use std::path::Path;

use anyhow::{Context, ensure};
use serde::Serialize;
use wire::footage_key::HubSecret;

use crate::disk_calls::DiskFile;
use crate::footage_files::{EncryptedSegment, FootageKeys};
use crate::layout;

#[derive(Debug, Default, Serialize)]
pub struct DecryptReport {
    /// Those that were written, also if a part is missing.
    pub files: u64,
    /// Those that the target had already.
    pub skipped: u64,
    /// The files that are sealed to another recovery key.
    pub other_key: u64,
    pub bad: Vec<String>,
    pub ok: bool,
}

/// Files keep their paths below `to`, where none is overwritten. So a run that was interrupted can be repeated.
pub fn decrypt(dir: &Path, hub: HubSecret, to: &Path) -> anyhow::Result<DecryptReport> {
    ensure!(
        dir.join("media").is_dir(),
        "{} has no folder `media`: name the archive's folder, or that of a further disk",
        dir.display()
    );
    let target = std::path::absolute(to)?;
    let existing = target.ancestors().find_map(|folder| folder.canonicalize().ok()).unwrap_or_default();
    ensure!(
        !existing.starts_with(dir.canonicalize()?),
        "{} is inside the archive: name a folder on another disk",
        to.display()
    );
    let (keys, mut report) = (FootageKeys::default(), DecryptReport::default());
    keys.open_with(hub);
    for folder in ["media", "open", "discarded", "exports"] {
        for file in layout::list_files(&dir.join(folder))? {
            let copy = to.join(file.strip_prefix(dir)?);
            if copy.exists() {
                report.skipped += 1;
            } else {
                copy_file(&keys, &file, &copy, &mut report)
                    .with_context(|| format!("can't write {}", copy.display()))?;
            }
        }
    }
    report.ok = report.bad.is_empty() && report.other_key == 0;
    Ok(report)
}

/// What can't be read goes into the report.
fn copy_file(keys: &FootageKeys, from: &Path, to: &Path, report: &mut DecryptReport) -> io::Result<()> {
    let mut note = |what: String| report.bad.push(format!("{}: {what}", from.display()));
    let (encrypted, file) =
        match DiskFile::open(from).and_then(|file| Ok((EncryptedSegment::read(&file)?, file))) {
            Ok(opened) => opened,
            Err(error) => {
                note(error.to_string());
                return Ok(());
            }
        };
    let key = encrypted.as_ref().and_then(|encrypted| keys.key(&encrypted.head));
    if encrypted.is_some() && key.is_none() {
        report.other_key += 1;
        return Ok(());
    }
    fs::DirBuilder::new().recursive(true).mode(0o700).create(to.parent().unwrap_or(to))?;
    let unfinished = to.with_added_extension("part");
    let mut copy = File::create(&unfinished)?;
    if let Some((encrypted, key)) = encrypted.zip(key) {
        for part in 0..encrypted.parts() {
            match encrypted.part(&file, &key, part) {
                Ok(plain) => copy.write_all(&plain)?,
                Err(error) => note(format!("part {part} is left out: {error}")),
            }
        }
        if !encrypted.is_whole {
            note("its end is left out, since it is cut short or damaged".to_owned());
        }
    } else if let Err(error) = io::copy(&mut File::open(from)?, &mut copy) {
        if error.kind() == io::ErrorKind::StorageFull {
            return Err(error);
        }
        note(format!("its end is left out: {error}"));
    }
    copy.sync_all()?;
    report.files += 1;
    fs::rename(unfinished, to)
}
