//! The log's RocksDB. Every change is synced, and after the first failed write nothing more is written.
//!
//! | family | key | value |
//! |---|---|---|
//! | `meta` | name | JSON: `format`, `node`, `store` (the disk's id), `vote`, `committed`, `purged`, `snapshot`, `member formats`, `promises`, `rollbacks` |
//! | `log` | index, big-endian | JSON of an entry |
//!
//! If the kernel fails to write a page, it reports the error once and then forgets the page. So nothing is
//! written after a failed write, and the node stops taking part. When it is opened again, RocksDB first
//! rewrites the contents of its journal to new files.

use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use decide::NodeId;
use decide::control::LogFormat;
use parking_lot::{Mutex, RwLock};
use rocksdb::{
    BottommostLevelCompaction, ColumnFamily, ColumnFamilyDescriptor, CompactOptions, DB, DBCompressionType,
    DBRecoveryMode, Direction, FlushOptions, IteratorMode, Options, WriteBatch, WriteOptions,
};
use serde::Serialize;
use serde::de::DeserializeOwned;
use service::startup::database_log::find_damage;
use tokio::sync::watch;

use crate::disk_id::DiskId;
use crate::error::OpenError;
use crate::promises::Promises;
use crate::write_times::WriteTimes;

const FAMILIES: [&str; 2] = ["meta", "log"];
const PROMISES: &str = "promises";
const WRITE_BUFFER_BYTES: usize = 4 << 20;

/// An atomic change of several rows.
pub(crate) struct Change<'a> {
    disk: &'a Disk,
    rows: WriteBatch,
    /// Set if a value can't be encoded as JSON, which would be a bug.
    unwritable: Option<String>,
}

pub(crate) struct Disk {
    dir: PathBuf,
    /// `None` once closed.
    db: RwLock<Option<DB>>,
    failed: watch::Sender<Option<String>>,
    pace: WriteTimes,
    /// Only those that are on disk.
    promises: Mutex<Promises>,
    /// Held while a promise is written.
    promising: Mutex<()>,
    /// Simulates a full or broken disk.
    #[cfg(test)]
    pub(crate) breaks: std::sync::atomic::AtomicBool,
}

impl Disk {
    pub(crate) fn open(dir: PathBuf, me: NodeId) -> Result<Arc<Self>, OpenError> {
        refuse_damage(&dir)?;
        let mut options = Options::default();
        options.create_if_missing(true);
        options.create_missing_column_families(true);
        options.set_paranoid_checks(true);
        options.set_track_and_verify_wals_in_manifest(true);
        // An incomplete last record was never acknowledged. Any other damaged record may have been a vote.
        options.set_wal_recovery_mode(DBRecoveryMode::TolerateCorruptedTailRecords);
        options.set_write_buffer_size(WRITE_BUFFER_BYTES);
        options.set_max_total_wal_size(32 << 20);
        // By default, the text log grows for as long as the daemon runs.
        options.set_max_log_file_size(1 << 20);
        options.set_keep_log_file_num(4);
        options.set_max_open_files(64);
        let family = |name: &str| {
            let mut options = Options::default();
            // The default depends on how the library was built, and no release can read LZ4 or Snappy.
            options.set_compression_type(DBCompressionType::None);
            options.set_write_buffer_size(WRITE_BUFFER_BYTES);
            ColumnFamilyDescriptor::new(name, options)
        };
        let families = FAMILIES.into_iter().chain(["default"]).map(family);
        let db = DB::open_cf_descriptors(&options, &dir, families)
            .map_err(|source| OpenError::Database { dir: dir.clone(), source })?;
        service::exit::skip_destructors();
        // RocksDB doesn't sync the parent folder.
        wire::durable::sync_folder_of(&dir)
            .map_err(|source| OpenError::Folder { dir: dir.clone(), source })?;
        let disk = Self {
            dir,
            db: RwLock::new(Some(db)),
            failed: watch::Sender::default(),
            pace: WriteTimes::default(),
            promises: Mutex::default(),
            promising: Mutex::default(),
            #[cfg(test)]
            breaks: Default::default(),
        };
        disk.belongs_to(me)?;
        let unreadable =
            |error: io::Error| OpenError::Unreadable { dir: disk.dir.clone(), why: error.to_string() };
        *disk.promises.lock() = disk.get(PROMISES).map_err(unreadable)?.unwrap_or_default();
        Ok(Arc::new(disk))
    }

    /// Like [`Self::open`], but changes nothing. `None` if the database can't be opened, which may be because
    /// another process is writing to it.
    pub(crate) fn open_read_only(dir: &Path, me: NodeId) -> Result<Option<Self>, OpenError> {
        refuse_damage(dir)?;
        let mut options = Options::default();
        // Without this, RocksDB tries to drop the logs that its manifest lists, and crashes since it can't write.
        options.set_track_and_verify_wals_in_manifest(true);
        let Ok(db) = DB::open_cf_for_read_only(&options, dir, FAMILIES, false) else {
            return Ok(None);
        };
        service::exit::skip_destructors();
        let disk = Self {
            dir: dir.to_owned(),
            db: RwLock::new(Some(db)),
            failed: watch::Sender::default(),
            pace: WriteTimes::default(),
            promises: Mutex::default(),
            promising: Mutex::default(),
            #[cfg(test)]
            breaks: Default::default(),
        };
        disk.has_owner(me)?;
        Ok(Some(disk))
    }

    /// Returns false if it is new. Fails if it belongs to another node.
    fn has_owner(&self, me: NodeId) -> Result<bool, OpenError> {
        let dir = || self.dir.clone();
        let unreadable = |error: io::Error| OpenError::Unreadable { dir: dir(), why: error.to_string() };
        let format = self.get::<u32>("format").map_err(unreadable)?;
        if let Some(found) = format.filter(|found| LogFormat::try_from(*found).is_err()) {
            return Err(OpenError::Format { dir: dir(), found, known: LogFormat::NEWEST.into() });
        }
        match self.get::<NodeId>("node").map_err(unreadable)? {
            Some(found) if found == me => Ok(true),
            Some(found) => Err(OpenError::OtherNode { dir: dir(), found, me }),
            None => Ok(false),
        }
    }

    fn belongs_to(&self, me: NodeId) -> Result<(), OpenError> {
        if self.has_owner(me)? {
            return Ok(());
        }
        let unreadable =
            |error: io::Error| OpenError::Unreadable { dir: self.dir.clone(), why: error.to_string() };
        let mut change = self.change();
        change.put("format", &LogFormat::FIRST);
        change.put("node", &me);
        self.write_blocking(change.finish().map_err(unreadable)?, true).map_err(unreadable)
    }

    /// The id of this disk, created by the first call.
    pub(crate) fn id(&self) -> io::Result<DiskId> {
        if let Some(known) = self.get("store")? {
            return Ok(known);
        }
        let drawn = DiskId(wire::clock::seed());
        let mut change = self.change();
        change.put("store", &drawn);
        self.write_blocking(change.finish()?, true)?;
        Ok(drawn)
    }

    /// The newest format of anything that was written here, committed or not.
    pub(crate) fn format(&self) -> io::Result<LogFormat> {
        Ok(self.get("format")?.unwrap_or_default())
    }

    pub(crate) fn change(&self) -> Change<'_> {
        Change { disk: self, rows: WriteBatch::default(), unwritable: None }
    }

    /// Writes a change and syncs it.
    pub(crate) async fn write(self: &Arc<Self>, rows: WriteBatch) -> io::Result<()> {
        self.write_elsewhere(rows, true).await
    }

    /// Like [`Self::write`], for what other nodes will rely on. `lost` writes off the promises up to that count.
    pub(crate) async fn write_promise(
        self: &Arc<Self>,
        rows: WriteBatch,
        lost: Option<u64>,
    ) -> io::Result<()> {
        let disk = self.clone();
        let write = move || {
            let _turn = disk.promising.lock();
            let mut promises = disk.promises();
            lost.into_iter().for_each(|count| promises.write_off(count));
            promises.add(wire::clock::seed);
            let mut change = Change { rows, ..disk.change() };
            change.put(PROMISES, &promises);
            disk.write_blocking(change.finish()?, true)?;
            *disk.promises.lock() = promises;
            Ok(())
        };
        tokio::task::spawn_blocking(write).await.map_err(io::Error::other)?
    }

    pub(crate) fn promises(&self) -> Promises {
        self.promises.lock().clone()
    }

    /// Writes a change without syncing it. The last such changes may be lost in a power failure.
    pub(crate) async fn write_unsynced(self: &Arc<Self>, rows: WriteBatch) -> io::Result<()> {
        self.write_elsewhere(rows, false).await
    }

    /// A sync may take long, so it must not block an async thread.
    async fn write_elsewhere(self: &Arc<Self>, rows: WriteBatch, sync: bool) -> io::Result<()> {
        let disk = self.clone();
        let written = tokio::task::spawn_blocking(move || disk.write_blocking(rows, sync)).await;
        written.map_err(io::Error::other)?
    }

    pub(crate) fn write_blocking(&self, rows: WriteBatch, sync: bool) -> io::Result<()> {
        if let Some(why) = &*self.failed.borrow() {
            return Err(io::Error::other(why.clone()));
        }
        let mut options = WriteOptions::default();
        options.set_sync(sync);
        let write = |db: &DB| self.broken().and_then(|()| db.write_opt(rows, &options).map_err(other));
        let written = self.pace.of(|| self.with(write));
        if let Err(error) = &written {
            self.poison(error);
        }
        written
    }

    fn poison(&self, error: &io::Error) {
        let why = format!("write control log {}: {error}", self.dir.display());
        tracing::error!(
            "{why}: this node neither leads nor votes until it is restarted; check its disk first"
        );
        self.failed.send_if_modified(|failed| {
            let first = failed.is_none();
            failed.get_or_insert(why);
            first
        });
    }

    #[cfg(test)]
    fn broken(&self) -> io::Result<()> {
        match self.breaks.load(std::sync::atomic::Ordering::SeqCst) {
            true => Err(io::Error::other("no space left on device")),
            false => Ok(()),
        }
    }

    #[cfg(not(test))]
    fn broken(&self) -> io::Result<()> {
        Ok(())
    }

    /// The duration of the slowest write since the last call, including unfinished ones.
    pub(crate) fn slowest_write(&self) -> Duration {
        self.pace.slowest()
    }

    pub(crate) fn waiting_write(&self) -> Duration {
        self.pace.waiting()
    }

    /// The first write error, after which nothing more is written.
    pub(crate) fn failed(&self) -> watch::Receiver<Option<String>> {
        self.failed.subscribe()
    }

    /// Reads the value of a name.
    pub(crate) fn get<T: DeserializeOwned>(&self, name: &str) -> io::Result<Option<T>> {
        let value =
            self.with(|db| db.get_pinned_cf(family(db, "meta"), name).map_err(other)?.map(parse).transpose());
        value.map_err(|error| self.about(name, error))
    }

    /// Entries of the log whose index is in `range`, in order.
    pub(crate) fn entries<T: DeserializeOwned>(&self, range: Range<u64>) -> io::Result<Vec<T>> {
        self.entries_within(range, usize::MAX)
    }

    /// Stops after the entry with which `bytes_max` is reached.
    pub(crate) fn entries_within<T: DeserializeOwned>(
        &self,
        range: Range<u64>,
        bytes_max: usize,
    ) -> io::Result<Vec<T>> {
        self.with(|db| {
            let (start, mut found, mut bytes) = (range.start.to_be_bytes(), Vec::new(), 0);
            for row in db.iterator_cf(family(db, "log"), IteratorMode::From(&start, Direction::Forward)) {
                let (key, value) = row.map_err(other)?;
                let index = index_of(&key)?;
                if index >= range.end || bytes >= bytes_max {
                    break;
                }
                bytes += value.len();
                let entry = parse(value).map_err(|error| self.about(&format!("entry {index}"), error))?;
                found.push(entry);
            }
            Ok(found)
        })
    }

    /// Looks at one entry at a time, from the last. All of them together can be hundreds of megabytes.
    pub(crate) fn find_last<T: DeserializeOwned, F>(
        &self,
        find: impl Fn(T) -> Option<F>,
    ) -> io::Result<Option<F>> {
        self.with(|db| {
            for row in db.iterator_cf(family(db, "log"), IteratorMode::End) {
                let (key, value) = row.map_err(other)?;
                let index = index_of(&key)?;
                let entry = parse(value).map_err(|error| self.about(&format!("entry {index}"), error))?;
                if let Some(found) = find(entry) {
                    return Ok(Some(found));
                }
            }
            Ok(None)
        })
    }

    /// The entry with the highest index.
    pub(crate) fn last_entry<T: DeserializeOwned>(&self) -> io::Result<Option<T>> {
        self.find_last(Some)
    }

    /// Rewrites all files, so that none has a deleted or replaced row any more.
    pub(crate) fn compact(&self) -> io::Result<()> {
        if let Some(why) = &*self.failed.borrow() {
            return Err(io::Error::other(why.clone()));
        }
        let mut options = CompactOptions::default();
        options.set_bottommost_level_compaction(BottommostLevelCompaction::ForceOptimized);
        self.with(|db| {
            let families = FAMILIES.map(|name| family(db, name));
            db.flush_cfs_opt(&families, &FlushOptions::default()).map_err(other)?;
            for family in families {
                db.compact_range_cf_opt(family, None::<&[u8]>, None::<&[u8]>, &options);
            }
            Ok(())
        })
    }

    /// Closes the database even if there are other references to it.
    pub(crate) fn close(&self) {
        *self.db.write() = None;
    }

    fn with<T>(&self, act: impl FnOnce(&DB) -> io::Result<T>) -> io::Result<T> {
        match &*self.db.read() {
            Some(db) => act(db),
            None => Err(io::Error::other("the control log is closed")),
        }
    }

    fn about(&self, what: &str, error: io::Error) -> io::Error {
        io::Error::new(error.kind(), format!("read {what} of control log {}: {error}", self.dir.display()))
    }
}

impl Change<'_> {
    /// Sets the value of a name.
    pub(crate) fn put(&mut self, name: &str, value: &impl Serialize) {
        self.row("meta", name.as_bytes(), value);
    }

    pub(crate) fn remove(&mut self, name: &str) {
        let Some(db) = &*self.disk.db.read() else { return };
        self.rows.delete_cf(family(db, "meta"), name);
    }

    /// Keeps programs from opening this disk that don't read `format`.
    pub(crate) fn require_format(&mut self, format: LogFormat) -> io::Result<()> {
        if !format.is_first() && format > self.disk.format()? {
            self.put("format", &format);
        }
        Ok(())
    }

    /// Adds an entry of the log.
    pub(crate) fn put_entry(&mut self, index: u64, entry: &impl Serialize) {
        self.row("log", &index.to_be_bytes(), entry);
    }

    /// Removes entries of the log.
    pub(crate) fn remove_entries(&mut self, range: Range<u64>) {
        let Some(db) = &*self.disk.db.read() else { return };
        self.rows.delete_range_cf(family(db, "log"), range.start.to_be_bytes(), range.end.to_be_bytes());
    }

    /// The rows, for [`Disk::write`].
    pub(crate) fn finish(self) -> io::Result<WriteBatch> {
        match self.unwritable {
            None => Ok(self.rows),
            Some(why) => Err(io::Error::new(io::ErrorKind::InvalidData, why)),
        }
    }

    fn row(&mut self, name: &'static str, key: &[u8], value: &impl Serialize) {
        let Some(db) = &*self.disk.db.read() else { return };
        match serde_json::to_vec(value) {
            Ok(value) => self.rows.put_cf(family(db, name), key, value),
            Err(error) => self.unwritable = Some(format!("{name}: {error}")),
        }
    }
}

fn family<'a>(db: &'a DB, name: &'static str) -> &'a ColumnFamily {
    // All column families were created when the database was opened.
    db.cf_handle(name).unwrap_or_else(|| unreachable!("column family {name} was opened"))
}

fn index_of(key: &[u8]) -> io::Result<u64> {
    let bytes: [u8; 8] =
        key.try_into().map_err(|_| io::Error::new(io::ErrorKind::InvalidData, format!("key {key:02x?}")))?;
    Ok(u64::from_be_bytes(bytes))
}

fn parse<T: DeserializeOwned>(value: impl AsRef<[u8]>) -> io::Result<T> {
    serde_json::from_slice(value.as_ref()).map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))
}

/// RocksDB takes a record with a flipped length for an incomplete last one.
fn refuse_damage(dir: &Path) -> Result<(), OpenError> {
    let is_every_write_synced = false;
    find_damage(dir, is_every_write_synced).map_or(Ok(()), |damage| Err(OpenError::Damaged(damage)))
}

fn other(error: rocksdb::Error) -> io::Error {
    io::Error::other(error)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_family_takes_its_compression_from_the_build_of_the_library() {
        let dir = tempfile::tempdir().unwrap();
        let _open = Disk::open(dir.path().to_owned(), NodeId(1)).unwrap();
        let files = std::fs::read_dir(dir.path()).unwrap().map(|file| file.unwrap().path());
        let is_options = |file: &PathBuf| file.file_name().unwrap().to_string_lossy().starts_with("OPTIONS-");
        let options = std::fs::read_to_string(files.filter(is_options).max().unwrap()).unwrap();
        let named = options.lines().filter_map(|line| line.trim().strip_prefix("compression="));
        // RocksDB adds the family "default".
        assert_eq!(Vec::from_iter(named), ["kNoCompression"; FAMILIES.len() + 1]);
    }

    #[test]
    fn a_database_whose_manifest_lists_a_closed_log_opens_for_reading() {
        let dir = tempfile::tempdir().unwrap();
        let disk = Disk::open(dir.path().to_owned(), NodeId(1)).unwrap();
        let db = disk.db.write().take().unwrap();
        let families = ["meta", "log"].map(|name| db.cf_handle(name).unwrap());
        families.iter().for_each(|family| db.put_cf(family, "row", "1").unwrap());
        // The other family still needs the log that this closes.
        db.flush_cf(&families[1]).unwrap();
        db.flush_wal(true).unwrap();
        drop(db);
        let read = Disk::open_read_only(dir.path(), NodeId(1)).unwrap().unwrap();
        assert_eq!(read.get::<u32>("row").unwrap(), Some(1));
    }
}
