//! Makes plain copies of the footage on a site's disk. It needs no index, and writes nothing to that disk.

mod selection;

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use anyhow::{Context, ensure};
use serde::Serialize;
use service::disk_calls::DiskFile;
use wire::footage_key::HubSecret;
use wire::{SiteId, UnixMicros};

use crate::footage_files::{EncryptedSegment, FootageKeys};
use selection::Recording;
pub use selection::Selection;

/// How copies are named below their folder.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Names {
    AsInArchive,
    /// `SITE/CAMERA/STREAM/2027-01-03T14-05-00Z_RUN-NUMBER.mp4`. Discarded files, exports and files without a time keep their paths.
    Dated,
}

#[derive(Debug, Default, Serialize)]
pub struct DecryptReport {
    /// Those that were written, also if a part is missing.
    pub files: u64,
    /// Those that the target had already.
    pub skipped: u64,
    /// The files that are sealed to another recovery key.
    pub other_key: u64,
    /// The files that a selection has left out because their camera and time can't be read.
    pub undated: u64,
    /// By `CAMERA/STREAM`, the footage that was written or that the target had already.
    pub streams: BTreeMap<String, CopiedPeriod>,
    pub bad: Vec<String>,
    pub ok: bool,
}

/// From the first frame to the last. There may be gaps in between.
#[derive(Debug, PartialEq, Eq, Serialize)]
pub struct CopiedPeriod {
    pub from_us: UnixMicros,
    pub to_us: UnixMicros,
}

impl DecryptReport {
    fn add_period(&mut self, recording: &Recording) {
        let own = CopiedPeriod { from_us: recording.start, to_us: recording.end };
        let period = self.streams.entry(recording.ledger.stream.to_string()).or_insert(own);
        period.from_us = period.from_us.min(recording.start);
        period.to_us = period.to_us.max(recording.end);
    }
}

/// No file below `to` is overwritten, so a run that was interrupted can be repeated. A copy's time of modification is that of its
/// first frame, or else that of the original.
pub fn decrypt(
    dir: &Path,
    hub: HubSecret,
    to: &Path,
    selection: &Selection,
    names: Names,
) -> anyhow::Result<DecryptReport> {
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
    for file in selection.candidates(dir)? {
        let path = file.strip_prefix(dir)?;
        let recording = if path.starts_with("exports") { None } else { Recording::read(&file) };
        if !selection.is_everything() && !recording.as_ref().is_some_and(|found| selection.has(found)) {
            report.undated += u64::from(recording.is_none());
            continue;
        }
        let dated =
            recording.as_ref().filter(|_| names == Names::Dated).and_then(|found| dated_path(path, found));
        let copy = to.join(dated.as_deref().unwrap_or(path));
        if copy.exists() {
            report.skipped += 1;
        } else {
            let start = recording.as_ref().and_then(|found| system_time(found.start));
            let time = start.or_else(|| fs::metadata(&file).ok()?.modified().ok());
            copy_file(&keys, &file, &copy, time, &mut report)
                .with_context(|| format!("can't write {}", copy.display()))?;
        }
        if let Some(recording) = recording.filter(|_| copy.exists()) {
            report.add_period(&recording);
        }
    }
    let is_missed = !selection.is_everything() && report.streams.is_empty();
    let is_readable = report.bad.is_empty() && report.other_key == 0;
    ensure!(
        !is_missed || !is_readable || report.undated > 0,
        "{} has no footage of that period and those cameras",
        dir.display()
    );
    report.ok = is_readable && !is_missed;
    Ok(report)
}

/// `path` is relative to the archive. The run and the number tell files apart that begin in the same second.
fn dated_path(path: &Path, recording: &Recording) -> Option<PathBuf> {
    if path.starts_with("discarded") {
        return None;
    }
    let site_in_path = || SiteId::new(path.strip_prefix("media").ok()?.iter().next()?.to_str()?).ok();
    let site = site_in_path().or_else(|| recording.site.clone())?;
    let time = wire::time::rfc3339(recording.start).get(.."2027-01-03T14:05:00".len())?.replace(':', "-");
    let name = format!("{time}Z_{}-{}.mp4", recording.ledger.origin, recording.number);
    Some(Path::new(site.as_str()).join(recording.ledger.stream.as_str()).join(name))
}

fn system_time(at: UnixMicros) -> Option<SystemTime> {
    SystemTime::UNIX_EPOCH.checked_add(Duration::from_micros(at.0.try_into().ok()?))
}

/// What can't be read goes into the report.
fn copy_file(
    keys: &FootageKeys,
    from: &Path,
    to: &Path,
    time: Option<SystemTime>,
    report: &mut DecryptReport,
) -> io::Result<()> {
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
    // The footage matters more than its time, which a network share may refuse to set.
    if let Some(Err(error)) = time.map(|time| copy.set_modified(time)) {
        tracing::warn!(file = %to.display(), %error, "can't give a copy its time");
    }
    copy.sync_all()?;
    report.files += 1;
    fs::rename(unfinished, to)
}
