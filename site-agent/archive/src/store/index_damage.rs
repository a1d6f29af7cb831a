//! Opens an index that may be damaged, keeps what can be trusted of it, and remembers what happened.
//!
//! If the newest log is damaged, only its rest is cut off: the index is then as it was some time ago. With any other
//! damage the whole index is set aside. Either way a marker file exists until [`super::rebuild`] has completed it.

use std::fs::{self, OpenOptions};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::UNIX_EPOCH;

use api::status::{IndexDamage, IndexRepair};
use service::startup::database_log::LogDamage;
use wire::UnixMicros;

use super::disks::{self, DiskConfig, LastAnswer};
use super::index::Batch;
use super::{Archive, ArchiveError, ArchiveReader, Index, Result, layout};

/// Exists until the index is complete again, and contains the reason.
const LOST: &str = "index-lost";
/// What that file is called afterwards.
const REBUILT: &str = "index-rebuilt";

/// Opens the index, or creates a new one if it is missing.
pub(super) fn open_index(dir: &Path, places: &[DiskConfig]) -> Result<Index> {
    let index = if dir.join("index/CURRENT").exists() {
        open_existing(dir)?
    } else {
        if !layout::list_files(&dir.join("media"))?.is_empty() || places.iter().any(has_segments) {
            begin_anew(dir, "it is missing")?;
        }
        Index::open(dir)?
    };
    if is_lost(dir) {
        prepare_for_rebuild(&index)?;
    }
    Ok(index)
}

fn open_existing(dir: &Path) -> Result<Index> {
    let beyond_repair = match (fs::read_to_string(Index::damage_note(dir)), Index::log_damage(dir)) {
        (Ok(why), _) => Some(why),
        (_, Some(damage)) if damage.is_newest => cut_log(dir, &damage).map(|()| None)?,
        (_, damage) => damage.map(|damage| damage.to_string()),
    };
    let why = match beyond_repair.map_or_else(|| Ok(Index::open(dir)), Err) {
        Ok(Err(ArchiveError::Index { source, .. })) if is_damage(&source) => source.into_string(),
        Ok(opened) => return opened,
        Err(why) => why,
    };
    begin_anew(dir, &why)?;
    Index::open(dir)
}

/// Are there recordings on an additional disk? Unreadable disks are ignored.
fn has_segments(place: &DiskConfig) -> bool {
    layout::list_files(&place.dir.join("media")).is_ok_and(|files| !files.is_empty())
}

/// Is the index itself damaged? A disk that can't be read may work again later.
fn is_damage(error: &rocksdb::Error) -> bool {
    let missing = || error.as_ref().contains("No such file or directory");
    match error.kind() {
        rocksdb::ErrorKind::Corruption => true,
        rocksdb::ErrorKind::IOError => missing(),
        _ => false,
    }
}

fn cut_log(dir: &Path, damage: &LogDamage) -> Result<()> {
    mark_as_lost(dir, &damage.to_string())?;
    let aside = unused_folder(dir);
    let copy = aside.join(damage.file.file_name().unwrap_or_default());
    // A disk without room for the copy must not prevent recording.
    let kept = fs::create_dir(&aside).and_then(|()| fs::copy(&damage.file, &copy));
    tracing::error!(
        archive = %dir.display(), why = %damage, copy = kept.ok().map(|_| copy.display().to_string()),
        "the index's log is damaged: check this disk. Entering what was recorded after that point again, from \
         the segment files and the copy at the hub or site"
    );
    let cut = || {
        let log = OpenOptions::new().write(true).open(&damage.file)?;
        log.set_len(damage.flaw.offset as u64)?;
        log.sync_all()
    };
    cut().map_err(ArchiveError::io("cut off the damaged part of", &damage.file))
}

fn begin_anew(dir: &Path, why: &str) -> Result<()> {
    mark_as_lost(dir, why)?;
    let (index, aside) = (dir.join("index"), unused_folder(dir));
    tracing::error!(
        archive = %dir.display(), why, aside = %aside.display(),
        "can't read the index: moved it aside, and rebuilding it from the segment files and the copy at the \
         hub or site"
    );
    match fs::rename(&index, &aside) {
        Err(source) if source.kind() != io::ErrorKind::NotFound => {
            Err(ArchiveError::io("move aside", &index)(source))
        }
        _ => layout::create_folders(dir),
    }
}

/// Comes before anything is changed, since without the marker the files would never be identified.
fn mark_as_lost(dir: &Path, why: &str) -> Result<()> {
    let mark = dir.join(LOST);
    write_synced(&mark, why).map_err(ArchiveError::io("mark the index as lost", &mark))?;
    layout::sync_folder(dir)
}

fn write_synced(path: &Path, text: &str) -> io::Result<()> {
    let mut file = fs::File::create(path)?;
    file.write_all(text.as_bytes())?;
    file.sync_all()
}

fn unused_folder(dir: &Path) -> PathBuf {
    let aside = (1..).map(|n| dir.join(format!("index-damaged-{n}"))).find(|path| !path.exists());
    aside.unwrap_or_else(|| unreachable!("some number is free"))
}

/// The index may be older than its disks and files.
fn prepare_for_rebuild(index: &Index) -> Result<()> {
    disks::forget_marks(index)?;
    // A vault never ends these ledgers, and the rebuild leaves the files of running ledgers alone.
    let mut batch = Batch::default();
    for (ledger, mut record) in index.ledgers()? {
        if record.salvage && !record.ended {
            record.ended = true;
            record.extents.finish();
            batch.put_ledger(&ledger, &record);
        }
    }
    index.write(&batch)
}

pub(super) fn is_lost(dir: &Path) -> bool {
    dir.join(LOST).exists()
}

fn noted_damage(dir: &Path) -> Option<IndexDamage> {
    let noted = |(state, note): (IndexRepair, PathBuf)| {
        let since = fs::metadata(&note).ok()?.modified().ok()?.duration_since(UNIX_EPOCH).ok()?;
        let why = fs::read_to_string(&note).unwrap_or_default();
        Some(IndexDamage { state, why, since_us: UnixMicros(0) + since })
    };
    let notes = [
        (IndexRepair::NeedsRestart, Index::damage_note(dir)),
        (IndexRepair::Rebuilding, dir.join(LOST)),
        (IndexRepair::Rebuilt, dir.join(REBUILT)),
    ];
    notes.into_iter().find_map(noted)
}

/// What the marker files say, for callers that must not wait for the disk.
pub(super) struct IndexCondition {
    is_lost: AtomicBool,
    damage: LastAnswer<Option<IndexDamage>>,
}

impl IndexCondition {
    /// The index must be open: only opening it can mark it as lost.
    pub(super) fn read(dir: &Path) -> Self {
        Self { is_lost: AtomicBool::new(is_lost(dir)), damage: LastAnswer::new(noted_damage(dir)) }
    }
}

impl ArchiveReader {
    /// Is the index being rebuilt?
    pub fn is_index_lost(&self) -> bool {
        self.inner.index_condition.is_lost.load(Ordering::Acquire)
    }

    /// `None` if the index was never damaged, or an operator has deleted the note of it.
    pub fn index_damage(&self) -> Option<IndexDamage> {
        noted_damage(self.dir())
    }

    /// The same for a status, which gets the latest answer while the disk hangs.
    pub fn last_known_index_damage(&self) -> Option<IndexDamage> {
        let dir = self.dir().to_owned();
        self.inner.index_condition.damage.refresh(self.disks().first(), move || noted_damage(&dir))
    }
}

impl Archive {
    /// Removes the marker file after everything has been recovered.
    pub fn finish_index_rebuild(&self, entered: u64) -> Result<()> {
        let (mark, note) = (self.dir().join(LOST), self.dir().join(REBUILT));
        let was_marked = match fs::rename(&mark, &note) {
            Err(source) if source.kind() == io::ErrorKind::NotFound => false,
            renamed => renamed.map(|()| true).map_err(ArchiveError::io("rename", &mark))?,
        };
        self.inner.index_condition.is_lost.store(false, Ordering::Release);
        if !was_marked {
            return Ok(());
        }
        let now = wire::clock::wall().since(UnixMicros(0));
        // Otherwise the note has the time at which the rebuild began.
        let _ = fs::File::open(&note).and_then(|note| note.set_modified(UNIX_EPOCH + now));
        tracing::info!(archive = %self.dir().display(), entered, "finished rebuilding the index");
        layout::sync_folder(self.dir())
    }
}
