//! Keeps the index small, and removes deleted rows from the disk. Left alone, RocksDB keeps them in its logs and tables for as long as
//! little is written.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;

use rocksdb::{CompactOptions, FlushOptions};

use super::{FAMILIES, Index};
use crate::store::{Archive, ArchiveError, Result, SpaceReservation, VaultArchive};

/// The families that have the texts of events.
const WITH_TEXTS: [&str; 2] = ["entries", "meta"];
/// About the most that RocksDB rewrites for one slice before it deletes anything: a table and the ten below it.
const REWRITTEN_BYTES_MAX: u64 = 768 << 20;

/// The keys of about one table, so that a step neither takes long nor needs much room.
pub struct IndexSlice {
    family: &'static str,
    from: Option<Vec<u8>>,
    to: Option<Vec<u8>>,
    room_needed: u64,
}

impl Index {
    fn slices(&self) -> Result<Vec<IndexSlice>> {
        let families = FAMILIES.map(|name| self.family(name));
        self.db.flush_cfs_opt(&families, &FlushOptions::default()).map_err(|source| self.error(source))?;
        let (tables, mut slices) = (self.db.live_files().map_err(|source| self.error(source))?, Vec::new());
        for family in WITH_TEXTS {
            let own = || tables.iter().filter(|table| table.column_family_name == family);
            let room_needed = own().map(|table| table.size as u64).sum::<u64>().min(REWRITTEN_BYTES_MAX);
            let bottom = own().map(|table| table.level).max().filter(|level| *level > 0);
            let lowest = own().filter(|table| Some(table.level) == bottom);
            let starts: BTreeSet<_> = lowest.filter_map(|table| table.start_key.clone()).collect();
            let mut from = None;
            for to in starts.into_iter().skip(1).map(Some).chain([None]) {
                let from = std::mem::replace(&mut from, to.clone());
                slices.push(IndexSlice { family, from, to, room_needed });
            }
        }
        Ok(slices)
    }
}

impl VaultArchive {
    /// Compresses the tables of the index that are written from now on, until it is closed.
    ///
    /// Half of a signed segment's rows are the same certificates again, or repeat the rows before; the other half are hashes.
    pub fn compress_index(&self) -> Result<()> {
        let index = &self.inner.index;
        let options = [("compression", "kZSTD"), ("block_based_table_factory", "{block_size=32768}")];
        let compress = |name| index.db.set_options_cf(index.family(name), &options);
        FAMILIES.into_iter().try_for_each(compress).map_err(|source| index.error(source))
    }
}

impl Archive {
    /// Since the archive was opened.
    pub fn deleted_entry_rows(&self) -> u64 {
        self.inner.index.deleted_entries.load(Ordering::Relaxed)
    }

    /// Empties the index's logs. Once all slices are compacted too, no file has a text that was deleted before this call.
    pub fn begin_compaction(&self) -> Result<Vec<IndexSlice>> {
        self.require_room_to_compact(0)?;
        self.inner.index.slices()
    }

    pub fn compact(&self, slice: &IndexSlice) -> Result<()> {
        self.require_room_to_compact(slice.room_needed)?;
        let (index, mut options) = (&self.inner.index, CompactOptions::default());
        options.set_exclusive_manual_compaction(false);
        index.db.compact_range_cf_opt(
            index.family(slice.family),
            slice.from.as_ref(),
            slice.to.as_ref(),
            &options,
        );
        // That call has no result, but after a failure the index takes no writes.
        index.write(&super::Batch::default())
    }

    fn require_room_to_compact(&self, bytes: u64) -> Result<()> {
        if let Some(why) = self.poisoned() {
            return Err(ArchiveError::Poisoned(why.to_owned()));
        }
        let has_room = self.disk_space().admits(bytes, SpaceReservation::Media);
        if has_room { Ok(()) } else { Err(ArchiveError::Full(self.dir().to_owned())) }
    }
}
