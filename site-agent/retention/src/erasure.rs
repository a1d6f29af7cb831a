//! Removes what is left of expired footage outside its segment files, in a worker of its own, since nobody waits for that room.
//! `docs/design/retention.md` lists every place.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use archive::{Archive, IndexSlice, Result, layout};
use service::workers::{Worker, Workers};
use wire::UnixMicros;

use super::daily::DailySchedule;
use super::{RetentionSettings, hidden_events, leftovers};

const EVERY: Duration = Duration::from_secs(10);
/// After a check of the damaged files, the next waits until this many times its duration has passed.
const PAUSE_FACTOR: u32 = 50;
/// The name of the file in the archive that says when the index was last compacted.
const COMPACTED: &str = "index-compacted";
/// Compaction waits for the end of a round of pruning, but not for more steps than this.
const POSTPONED_MAX: u32 = 360;
/// How long a file may stay in `incoming/`. No transfer of one segment takes as long.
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

/// The state of the worker, which deletes abandoned transfers and expired leftovers, and compacts the index daily.
pub(crate) struct Erasure {
    archive: Archive,
    settings: RetentionSettings,
    /// The damaged files aren't checked again before this time.
    resting_until: Instant,
    /// Since when each file in `incoming/` has been there.
    incoming: BTreeMap<PathBuf, Instant>,
    compacted: DailySchedule,
    /// The archive's count of deleted rows at the last step. If it has changed since, pruning is under way.
    deleted_rows: u64,
    /// The count of deleted rows when the last compaction began. It is `None` after a failure, and at first, since the last run may
    /// have left deleted rows.
    compacted_rows: Option<u64>,
    /// For how many steps the compaction has waited for pruning.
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
            compacted: DailySchedule::open(archive.dir().join(COMPACTED), wire::clock::wall()),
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
            self.resting_until = began + began.elapsed() * PAUSE_FACTOR;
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

    /// Deletes the files that have been in `incoming/` for [`INCOMING_FOR`]. They are copies of what the sender has, so no hold
    /// applies to them.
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

    /// Runs one step of the daily compaction. Returns whether more is to come.
    pub(crate) fn compact(&mut self, now: UnixMicros) -> Result<bool> {
        let rows = self.archive.deleted_entry_rows();
        let is_pruning = std::mem::replace(&mut self.deleted_rows, rows) != rows;
        if let Some(slice) = self.slices.pop() {
            if let Err(error) = self.archive.compact(&slice) {
                self.slices = Vec::new();
                self.compacted_rows = None;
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
        self.compacted_rows = Some(rows);
        self.postponed = 0;
        Ok(true)
    }
}
