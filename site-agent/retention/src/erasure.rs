//! Removes what is left of expired footage outside its segment files, in a worker of its own, since nobody waits for that room.
//! `docs/design/retention.md` lists every place.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use service::workers::{Worker, Workers};
use wire::UnixMicros;

use super::daily::Daily;
use super::{RetentionSettings, hidden_events, leftovers};
use archive::{Archive, IndexSlice, Result, layout};

const EVERY: Duration = Duration::from_secs(10);
/// Looking at damaged files takes one part in so many of the time, at most.
const SHARE: u32 = 50;
/// When the index was last compacted.
const COMPACTED: &str = "index-compacted";
/// Compaction waits for the end of a round of pruning, but not for more steps than this.
const POSTPONED_MAX: u32 = 360;
/// No transfer of one segment takes as long.
const INCOMING_FOR: Duration = Duration::from_secs(24 * 3600);

/// Starts the worker. From now on, searches also leave out expired events that retention hasn't removed yet.
pub fn start_erasure(archive: &Archive, settings: RetentionSettings, workers: &Workers) {
    let hiding = hidden_events::hide(archive, &settings);
    let state = (archive.clone(), settings, hiding);
    workers.keep_running("erasure of expired data", state, |(archive, settings, _hiding), worker| {
        Box::pin(keep_erasing(Erasure::new(archive, settings.clone()), worker))
    });
}

async fn keep_erasing(mut erasure: Erasure, worker: &Worker) {
    loop {
        if erasure.slices.is_empty() {
            worker.rest(EVERY).await;
        }
        let reporting = worker.clone();
        let stepping = worker.blocking(move || {
            erasure.step(&reporting);
            erasure
        });
        erasure = stepping.await;
    }
}

pub(crate) struct Erasure {
    archive: Archive,
    settings: RetentionSettings,
    resting_until: Instant,
    /// Since when each file in `incoming/` has been there.
    incoming: BTreeMap<PathBuf, Instant>,
    compacted: Daily,
    /// The count of deleted rows at the last step, and when the last compaction began. The last run may have left some.
    deleted_rows: u64,
    compacted_rows: Option<u64>,
    postponed: u32,
    /// What is left of the compaction that is under way.
    slices: Vec<IndexSlice>,
}

impl Erasure {
    pub(crate) fn new(archive: &Archive, settings: RetentionSettings) -> Self {
        Self {
            archive: archive.clone(),
            settings,
            resting_until: wire::clock::now(),
            incoming: BTreeMap::new(),
            compacted: Daily::open(archive.dir().join(COMPACTED), wire::clock::wall()),
            deleted_rows: 0,
            compacted_rows: None,
            postponed: 0,
            slices: Vec::new(),
        }
    }

    fn step(&mut self, worker: &Worker) {
        let began = wire::clock::now();
        let mut deleted = self.delete_abandoned_transfers(began);
        if let Some(now) = wire::clock::trusted().filter(|_| began >= self.resting_until) {
            deleted = deleted.and(leftovers::delete_expired(&self.archive, &self.settings, now));
            self.resting_until = began + began.elapsed() * SHARE;
        }
        match self.compact(wire::clock::wall()) {
            Ok(_) => worker.set_running(),
            Err(error) if error.is_out_of_space() => worker.set_waiting("room to compact the index"),
            Err(error) => worker.record_error(error),
        }
        if let Err(error) = deleted {
            worker.record_error(error);
        }
    }

    /// They are copies of what the sender has, so no hold is about them.
    pub(crate) fn delete_abandoned_transfers(&mut self, now: Instant) -> Result<()> {
        let mut present = BTreeMap::new();
        for disk in self.archive.disks().in_use() {
            for file in layout::list_files(&disk.dir().join("incoming"))? {
                let since = self.incoming.get(&file).copied().unwrap_or(now);
                if now.duration_since(since) < INCOMING_FOR
                    || service::disk_calls::remove_file(&file).is_err()
                {
                    present.insert(file, since);
                }
            }
        }
        self.incoming = present;
        Ok(())
    }

    /// One step of the daily compaction. Returns whether more is to come.
    pub(crate) fn compact(&mut self, now: UnixMicros) -> Result<bool> {
        let rows = self.archive.deleted_entry_rows();
        let is_pruning = std::mem::replace(&mut self.deleted_rows, rows) != rows;
        if let Some(slice) = self.slices.pop() {
            if let Err(error) = self.archive.compact(&slice) {
                (self.slices, self.compacted_rows) = (Vec::new(), None);
                return Err(error);
            }
            if self.slices.is_empty() {
                self.compacted.done(now);
                tracing::info!(target: "archive::retention::erasure", archive = %self.archive.dir().display(), "compacted the index");
            }
            return Ok(!self.slices.is_empty());
        }
        if self.compacted_rows == Some(rows) || !self.compacted.is_due(now) {
            return Ok(false);
        }
        if is_pruning && self.postponed < POSTPONED_MAX {
            self.postponed += 1;
            return Ok(true);
        }
        self.slices = self.archive.begin_compaction()?;
        (self.compacted_rows, self.postponed) = (Some(rows), 0);
        Ok(true)
    }
}
