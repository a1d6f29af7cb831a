//! The index: column families, keys and records in RocksDB.
//!
//! | family | key | value |
//! |---|---|---|
//! | `meta` | name | schema, vault id, generation; files to delete; scrub progress; disks; [extents](super::extent); [packs]; [typed events](events); [pruned] entries |
//! | `ledgers` | ledger | `LedgerRecord` |
//! | `entries` | ledger, seq | the chain's head after it (32 bytes), the original encoding of the entry |
//! | `numbers` | ledger, segment number | seq; the disk, unless it is the first |
//! | `times` | site, stream, start, ledger's origin, seq | end; when the row was written, which is missing in early versions |
//! | | 1, magnitude, and the same | the same, for [long entries](super::long_entries) |
//! | | 2, ledger, seq | the hash of a [receipt](receipts)'s certificates (32 bytes), the receipt without them |
//! | | 3, that hash | the certificates |
//!
//! A ledger's key consists of the origin (16 bytes), the length of the stream's name (1 byte) and the name.
//! Numbers are big-endian, so that RocksDB sorts them correctly. Names of sites never begin with a byte from 1 to 3.

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use prost::Message;
use rocksdb::{
    BlockBasedOptions, Cache, ColumnFamily, ColumnFamilyDescriptor, DB, DBCompressionType, Direction,
    IteratorMode, Options, ReadOptions, WriteBatch, WriteOptions,
};
use service::startup::database_log::{self, LogDamage};
use wire::chain::ChainHead;
use wire::entry::Entry;
use wire::{LedgerId, OriginId, SegmentNumber, Seq, SiteId, StreamId, TimeRange, UnixMicros};

use super::disk_number::{DiskNumber, FIRST};
use super::records::LedgerRecord;
use super::{ArchiveError, Result, long_entries, read_counts};

pub(super) mod compaction;
pub(super) mod events;
mod extents;
mod keys;
mod meta;
mod packs;
mod pruned;
mod receipts;

use keys::{entry_key, from_ordered, ledger_key, number, number_key, ordered, parse_ledger_key, time_prefix};
pub(crate) use meta::FileDisposal;

const FAMILIES: [&str; 5] = ["meta", "ledgers", "entries", "numbers", "times"];
const DAMAGE_NOTE: &str = "damaged";
/// The size of RocksDB's memory buffers. It is less than the space that [`super::SpaceReservation::Index`] leaves free,
/// so that their contents can always be written. After the disk was full, RocksDB needs this much space to
/// continue.
const WRITE_BUFFER_BYTES: usize = 2 << 20;
/// For the blocks that were read last, of all families together. By default each family has this much.
const CACHE_BYTES: usize = 32 << 20;

pub(crate) struct Index {
    dir: PathBuf,
    db: DB,
    is_writable: bool,
    deleted_entries: AtomicU64,
}

/// Rows to be written together. Unlike RocksDB's own batches, they can be appended to another batch.
#[derive(Default)]
pub(crate) struct Batch(Vec<Row>);

struct Row {
    family: &'static str,
    key: Vec<u8>,
    /// `None` deletes the row.
    value: Option<Vec<u8>>,
}

/// A row of the time index.
pub(crate) struct Span {
    pub(crate) ledger: LedgerId,
    pub(crate) seq: Seq,
    pub(crate) start: UnixMicros,
    pub(crate) end: UnixMicros,
    /// When the row was written.
    pub(crate) received: Option<UnixMicros>,
}

impl Index {
    pub(crate) fn open(archive: &Path) -> Result<Self> {
        let dir = archive.join("index");
        let mut options = Options::default();
        options.create_if_missing(true);
        // RocksDB doesn't open an index with a family that the program doesn't name, so the version before couldn't.
        options
            .create_missing_column_families(!service::trial::is_running() || !dir.join("CURRENT").exists());
        // Detect missing log files instead of opening without them. For damaged ones see `log_damage`.
        options.set_paranoid_checks(true);
        options.set_track_and_verify_wals_in_manifest(true);
        // Rows are small and rare (a few per camera and segment), so memory buffers and logs can be small,
        // too. The whole log is written to new files at each start, and when RocksDB continues after a full
        // disk.
        options.set_write_buffer_size(WRITE_BUFFER_BYTES);
        options.set_max_total_wal_size(4 * WRITE_BUFFER_BYTES as u64);
        // By default, the text log and the list of changes to the tables grow for as long as the daemon runs.
        options.set_max_log_file_size(1 << 20);
        options.set_keep_log_file_num(4);
        options.set_max_manifest_file_size(64 << 20);
        options.set_max_open_files(256);
        // After a write that found no space, RocksDB flushes all families. Without this option, a power
        // failure in between could leave entries without their numbers.
        options.set_atomic_flush(true);
        let mut tables = BlockBasedOptions::default();
        tables.set_block_cache(&Cache::new_lru_cache(CACHE_BYTES));
        let family = |name: &str| {
            let mut options = Options::default();
            // The default depends on how the library was built, and no release can read LZ4 or Snappy.
            options.set_compression_type(DBCompressionType::None);
            options.set_block_based_table_factory(&tables);
            options.set_write_buffer_size(WRITE_BUFFER_BYTES);
            // Merge many small files at a time, since each merge rewrites most of the next level.
            options.set_level_zero_file_num_compaction_trigger(16);
            options.set_level_zero_slowdown_writes_trigger(48);
            options.set_level_zero_stop_writes_trigger(64);
            // Tables with many deletions are merged at once, so that the space of pruned entries comes back.
            if ["entries", "numbers", "times"].contains(&name) {
                options.add_compact_on_deletion_collector_factory(64, 32, 0.0);
            }
            ColumnFamilyDescriptor::new(name, options)
        };
        // The default family has no rows, but without these options it would need 64 MiB of free space.
        let families = FAMILIES.into_iter().chain(["default"]).map(family);
        let db = DB::open_cf_descriptors(&options, &dir, families)
            .map_err(|source| ArchiveError::Index { dir: dir.clone(), source })?;
        service::exit::skip_destructors();
        Ok(Self { dir, db, is_writable: true, deleted_entries: AtomicU64::new(0) })
    }

    /// Opens without writing anything. Fails while another process has it open for writing.
    pub(crate) fn open_read_only(archive: &Path) -> Result<Self> {
        if let Some(damage) = Self::log_damage(archive) {
            return Err(ArchiveError::LogDamaged(damage));
        }
        let dir = archive.join("index");
        let mut options = Options::default();
        // Without this, RocksDB tries to drop the logs that its manifest lists, and crashes since it can't write.
        options.set_track_and_verify_wals_in_manifest(true);
        let db = DB::open_cf_for_read_only(&options, &dir, FAMILIES, false)
            .map_err(|source| ArchiveError::Index { dir: dir.clone(), source })?;
        service::exit::skip_destructors();
        Ok(Self { dir, db, is_writable: false, deleted_entries: AtomicU64::new(0) })
    }

    /// Damage that RocksDB would pass over. It has to be dealt with before [`Self::open`].
    pub(crate) fn log_damage(archive: &Path) -> Option<LogDamage> {
        database_log::find_damage(&archive.join("index"), true)
    }

    /// A file with the reason, if the index was found to be damaged while it was open.
    pub(crate) fn damage_note(archive: &Path) -> PathBuf {
        archive.join("index").join(DAMAGE_NOTE)
    }

    pub(crate) fn ledgers(&self) -> Result<BTreeMap<LedgerId, LedgerRecord>> {
        let mut ledgers = BTreeMap::new();
        for row in self.db.iterator_cf(self.family("ledgers"), IteratorMode::Start) {
            let (key, value) = row.map_err(|source| self.error(source))?;
            let damaged = |what: String| ArchiveError::Damaged("a ledger".into(), what);
            let ledger = parse_ledger_key(&key).ok_or_else(|| damaged(format!("key {key:02x?}")))?;
            let record = LedgerRecord::decode(&*value).map_err(|error| damaged(error.to_string()))?;
            ledgers.insert(ledger, record);
        }
        Ok(ledgers)
    }

    pub(crate) fn entry(&self, ledger: &LedgerId, seq: Seq) -> Result<Option<(ChainHead, Entry)>> {
        let value = self.get("entries", &entry_key(ledger, seq))?;
        value.map(|value| parse_entry(ledger, seq, value)).transpose()
    }

    /// See [`super::ArchiveReader::head_before`].
    pub(crate) fn head_before(&self, ledger: &LedgerId, next: Seq) -> Result<Option<ChainHead>> {
        let Some(last) = next.0.checked_sub(1).map(Seq) else { return Ok(Some(ChainHead::genesis(ledger))) };
        if let Some((head, _)) = self.entry(ledger, last)? {
            return Ok(Some(head));
        }
        Ok(self.piece(ledger, last)?.filter(|piece| piece.next == next.0).and_then(|piece| piece.head()))
    }

    /// Up to the first that is missing.
    pub(crate) fn entries(&self, ledger: &LedgerId, seqs: Range<u64>) -> Result<Vec<Entry>> {
        let (first, mut entries) = (seqs.start, Vec::new());
        self.walk_while(ledger, seqs, |seq, _, entry| {
            let follows = seq.0 - first == entries.len() as u64;
            entries.extend(follows.then_some(entry));
            Ok(follows)
        })?;
        Ok(entries)
    }

    /// Calls `visit` for each entry in `seqs`, in order.
    pub(crate) fn walk(
        &self,
        ledger: &LedgerId,
        seqs: Range<u64>,
        mut visit: impl FnMut(Seq, ChainHead, Entry) -> Result<()>,
    ) -> Result<()> {
        self.walk_while(ledger, seqs, |seq, head, entry| visit(seq, head, entry).map(|()| true))
    }

    /// Calls `visit` for each entry in `seqs`, in order, until it returns `false`.
    pub(crate) fn walk_while(
        &self,
        ledger: &LedgerId,
        seqs: Range<u64>,
        mut visit: impl FnMut(Seq, ChainHead, Entry) -> Result<bool>,
    ) -> Result<()> {
        if seqs.is_empty() {
            return Ok(());
        }
        let (start, end) = (entry_key(ledger, Seq(seqs.start)), entry_key(ledger, Seq(seqs.end)));
        let prefix = ledger_key(ledger);
        let mode = IteratorMode::From(&start, Direction::Forward);
        for row in self.db.iterator_cf_opt(self.family("entries"), below(end), mode) {
            let (key, value) = row.map_err(|source| self.error(source))?;
            let Some(seq) = key.strip_prefix(prefix.as_slice()).map(number) else { break };
            read_counts::row_read();
            let (head, entry) = parse_entry(ledger, Seq(seq), value.into_vec())?;
            if !visit(Seq(seq), head, entry)? {
                break;
            }
        }
        Ok(())
    }

    pub(crate) fn seq_of(&self, ledger: &LedgerId, segment: SegmentNumber) -> Result<Option<Seq>> {
        let value = self.get("numbers", &number_key(ledger, segment))?;
        Ok(value.map(|value| Seq(number(&value))))
    }

    /// The disk of a segment's file.
    pub(crate) fn disk_of(&self, ledger: &LedgerId, segment: SegmentNumber) -> Result<DiskNumber> {
        let value = self.get("numbers", &number_key(ledger, segment))?;
        Ok(value.map_or(FIRST, |value| disk_in(&value)))
    }

    /// Calls `visit` for the segments of a ledger on a disk.
    pub(crate) fn walk_disk(
        &self,
        ledger: &LedgerId,
        disk: DiskNumber,
        mut visit: impl FnMut(SegmentNumber, Seq),
    ) -> Result<()> {
        self.scan("numbers", &ledger_key(ledger), |rest, value| {
            if disk_in(value) == disk {
                visit(SegmentNumber(number(rest)), Seq(number(value)));
            }
            Ok(true)
        })
    }

    /// Rows of a stream that overlap with `from..to`, ordered by start.
    pub(crate) fn spans(&self, site: &SiteId, stream: &StreamId, range: TimeRange) -> Result<Vec<Span>> {
        let mut spans = Vec::new();
        for (magnitude, earliest) in long_entries::earliest_starts(range.start) {
            let prefix = time_prefix(magnitude, site, stream);
            let start = [prefix.as_slice(), &ordered(earliest)].concat();
            let mode = IteratorMode::From(&start, Direction::Forward);
            let end = [prefix.as_slice(), &ordered(range.end.max(earliest))].concat();
            for row in self.db.iterator_cf_opt(self.family("times"), below(end), mode) {
                let (key, value) = row.map_err(|source| self.error(source))?;
                let Some(rest) = key.strip_prefix(prefix.as_slice()) else { break };
                let span = parse_span(stream, rest, &value)
                    .ok_or_else(|| ArchiveError::Damaged("time index".into(), format!("key {key:02x?}")))?;
                // After a stall, all frames of a segment may have arrived at once.
                if span.end > range.start || span.start >= range.start {
                    spans.push(span);
                }
            }
        }
        spans.sort_by_key(|span| span.start);
        Ok(spans)
    }

    /// When this archive learned of an entry on the timeline.
    pub(crate) fn received(
        &self,
        site: &SiteId,
        (ledger, seq): (&LedgerId, Seq),
        entry: &Entry,
    ) -> Result<Option<UnixMicros>> {
        let Some(TimeRange { start, end }) = super::query::span_of(entry) else { return Ok(None) };
        let value = self.get("times", &time_key(site, (ledger, seq), start, end))?;
        Ok(value.and_then(|value| value.get(8..16).map(from_ordered)))
    }

    /// Writes and syncs a batch: this is the commit point. If it fails because the disk is full, it can be
    /// repeated.
    pub(crate) fn write(&self, batch: &Batch) -> Result<()> {
        self.write_with(batch, true)
    }

    /// Like [`Self::write`]. Unless `syncs` is set, the batch becomes durable only with the next one that is synced.
    pub(crate) fn write_with(&self, batch: &Batch, syncs: bool) -> Result<()> {
        let mut rows = WriteBatch::default();
        for Row { family, key, value } in &batch.0 {
            match value {
                Some(value) => rows.put_cf(self.family(family), key, value),
                None => rows.delete_cf(self.family(family), key),
            }
        }
        let mut options = WriteOptions::default();
        options.set_sync(syncs);
        self.db.write_opt(rows, &options).map_err(|source| self.error(source))?;
        let deleted = batch.0.iter().filter(|row| row.value.is_none() && row.family == "entries").count();
        self.deleted_entries.fetch_add(deleted as u64, Ordering::Relaxed);
        Ok(())
    }

    /// Calls `visit` with the rest of each key that begins with `prefix` and its value, until it returns `false`.
    fn scan(
        &self,
        family: &'static str,
        prefix: &[u8],
        mut visit: impl FnMut(&[u8], &[u8]) -> Result<bool>,
    ) -> Result<()> {
        for row in self.db.iterator_cf(self.family(family), IteratorMode::From(prefix, Direction::Forward)) {
            let (key, value) = row.map_err(|source| self.error(source))?;
            let Some(rest) = key.strip_prefix(prefix) else { break };
            if !visit(rest, &value)? {
                break;
            }
        }
        Ok(())
    }

    fn get(&self, family: &'static str, key: &[u8]) -> Result<Option<Vec<u8>>> {
        read_counts::row_read();
        self.db.get_cf(self.family(family), key).map_err(|source| self.error(source))
    }

    fn family(&self, name: &'static str) -> &ColumnFamily {
        // All families are created when the index is opened.
        self.db.cf_handle(name).unwrap_or_else(|| unreachable!("column family {name} was opened"))
    }

    fn error(&self, source: rocksdb::Error) -> ArchiveError {
        // RocksDB checks a table only when it reads it, so the next start wouldn't notice.
        if self.is_writable && source.kind() == rocksdb::ErrorKind::Corruption {
            let note = self.dir.join(DAMAGE_NOTE);
            if !note.exists() && std::fs::write(&note, source.as_ref()).is_ok() {
                tracing::error!(
                    index = %self.dir.display(), why = %source,
                    "the index is damaged: check this disk, then restart the daemon, which rebuilds it"
                );
            }
        }
        ArchiveError::Index { dir: self.dir.clone(), source }
    }
}

impl Batch {
    fn put(&mut self, family: &'static str, key: impl Into<Vec<u8>>, value: impl Into<Vec<u8>>) {
        self.0.push(Row { family, key: key.into(), value: Some(value.into()) });
    }

    fn delete(&mut self, family: &'static str, key: impl Into<Vec<u8>>) {
        self.0.push(Row { family, key: key.into(), value: None });
    }

    /// Adds the rows of `later`, which take precedence.
    pub(crate) fn append(&mut self, mut later: Self) {
        self.0.append(&mut later.0);
    }

    /// Stores the disk of a segment's file.
    pub(crate) fn put_segment_disk(
        &mut self,
        (ledger, segment): (&LedgerId, SegmentNumber),
        seq: Seq,
        disk: DiskNumber,
    ) {
        let mut value = seq.0.to_be_bytes().to_vec();
        if disk != FIRST {
            value.extend(disk.to_be_bytes());
        }
        self.put("numbers", number_key(ledger, segment), value);
    }

    pub(crate) fn put_ledger(&mut self, ledger: &LedgerId, record: &LedgerRecord) {
        self.put("ledgers", ledger_key(ledger), record.encode_to_vec());
    }

    /// Removes a ledger without entries.
    pub(crate) fn remove_ledger(&mut self, ledger: &LedgerId) {
        self.delete("ledgers", ledger_key(ledger));
    }

    /// Adds an entry and its row in the time index. A segment's file is on the first disk, unless
    /// [`Self::put_segment_disk`] is called afterwards.
    pub(crate) fn put_entry(
        &mut self,
        site: &SiteId,
        ledger: &LedgerId,
        seq: Seq,
        head: ChainHead,
        entry: &Entry,
    ) {
        self.replace_entry(ledger, seq, head, entry);
        if let Some(segment) = entry.segment() {
            self.put_segment_disk((ledger, SegmentNumber(segment.number)), seq, FIRST);
        }
        self.put_time(site, (ledger, seq), entry, wire::clock::wall());
    }

    /// Enters an entry into the time index, if it belongs on the timeline.
    pub(crate) fn put_time(
        &mut self,
        site: &SiteId,
        (ledger, seq): (&LedgerId, Seq),
        entry: &Entry,
        received: UnixMicros,
    ) {
        if let Some(TimeRange { start, end }) = super::query::span_of(entry) {
            let value = [ordered(end).as_slice(), &ordered(received)].concat();
            self.put("times", time_key(site, (ledger, seq), start, end), value);
        }
    }

    /// Replaces an entry or its head. The other rows about it don't change.
    pub(crate) fn replace_entry(&mut self, ledger: &LedgerId, seq: Seq, head: ChainHead, entry: &Entry) {
        let value = [head.0.as_slice(), entry.bytes()].concat();
        self.put("entries", entry_key(ledger, seq), value);
    }
}

/// Without a bound, RocksDB would pass over all deleted rows that follow before it ends a scan.
fn below(end: Vec<u8>) -> ReadOptions {
    let mut options = ReadOptions::default();
    options.set_iterate_upper_bound(end);
    options
}

/// The disk in a row of `numbers`. It follows the seq, unless it is the first disk.
fn disk_in(value: &[u8]) -> DiskNumber {
    value.get(8..12).and_then(|disk| disk.try_into().ok()).map_or(FIRST, DiskNumber::from_be_bytes)
}

fn parse_entry(ledger: &LedgerId, seq: Seq, value: Vec<u8>) -> Result<(ChainHead, Entry)> {
    let damaged = |what: String| ArchiveError::Damaged(format!("{ledger} entry {seq}"), what);
    let value = Bytes::from(value);
    if value.len() < 32 {
        return Err(damaged("it is too short".into()));
    }
    let head = ChainHead::from_bytes(&value[..32]).ok_or_else(|| damaged("no head".into()))?;
    let entry = Entry::decode_stored(value.slice(32..)).map_err(|error| damaged(error.to_string()))?;
    Ok((head, entry))
}

fn time_key(site: &SiteId, (ledger, seq): (&LedgerId, Seq), start: UnixMicros, end: UnixMicros) -> Vec<u8> {
    let prefix = time_prefix(long_entries::magnitude(start, end), site, &ledger.stream);
    [prefix.as_slice(), &ordered(start), &ledger.origin.0, &seq.0.to_be_bytes()].concat()
}

fn parse_span(stream: &StreamId, rest: &[u8], value: &[u8]) -> Option<Span> {
    if rest.len() != 32 {
        return None;
    }
    let origin = OriginId::from_bytes(&rest[8..24]).ok()?;
    Some(Span {
        ledger: LedgerId { origin, stream: stream.clone() },
        seq: Seq(number(&rest[24..])),
        start: from_ordered(&rest[..8]),
        end: from_ordered(value),
        received: value.get(8..16).map(from_ordered),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_family_takes_its_compression_from_the_build_of_the_library() {
        let dir = tempfile::tempdir().unwrap();
        let _open = Index::open(dir.path()).unwrap();
        let files = std::fs::read_dir(dir.path().join("index")).unwrap().map(|file| file.unwrap().path());
        let is_options = |file: &PathBuf| file.file_name().unwrap().to_string_lossy().starts_with("OPTIONS-");
        let options = std::fs::read_to_string(files.filter(is_options).max().unwrap()).unwrap();
        let named = options.lines().filter_map(|line| line.trim().strip_prefix("compression="));
        // RocksDB adds the family "default".
        assert_eq!(Vec::from_iter(named), ["kNoCompression"; FAMILIES.len() + 1]);
    }

    #[test]
    fn an_index_whose_manifest_lists_a_closed_log_opens_for_reading() {
        let dir = tempfile::tempdir().unwrap();
        let Index { db, .. } = Index::open(dir.path()).unwrap();
        let families = ["meta", "entries"].map(|name| db.cf_handle(name).unwrap());
        families.iter().for_each(|family| db.put_cf(family, "row", "1").unwrap());
        // The other family still needs the log that this closes.
        db.flush_cf(&families[1]).unwrap();
        db.flush_wal(true).unwrap();
        drop(db);
        let Index { db, .. } = Index::open_read_only(dir.path()).unwrap();
        assert!(db.get_cf(&db.cf_handle("meta").unwrap(), "row").unwrap().is_some());
    }
}
