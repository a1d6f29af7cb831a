//! Retention: deletes what is too old or too much, and frees space before a disk is full, so that recording
//! never stops as long as something may be deleted.
//!
//! | module | content |
//! |---|---|
//! | [`plan`] | decides which segments are deleted, in which order, and why; pure |
//! | `survey`, `context` | collects the candidates for that plan from the index |
//! | `groups`, `summary` | the entries, and the lines of the log, that record what was deleted |
//! | `unindexed`, `file_sizes` | the candidates and sizes of files without entries, while the index is being rebuilt |
//! | `eviction` | frees a vault's cache when the hub has an object store |
//! | `refused` | makes room on disks that refuse writes although they report free space |
//! | `emergency_deletions` | files that are deleted so that a full archive can be opened |
//! | [`Holds`], [`site_holds`] | the holds that retention respects; how a site stores those that the hub sends |
//! | `events`, `hidden_events` | removes expired events from the index, and hides them from searches until then |
//! | `prunable`, `pruning` | decides which entries may leave the index, and removes them |
//! | `erasure`, `leftovers`, `daily` | removes what is left of expired footage outside its segment files |
//! | [`RetentionStatus`], [`settings`] | the status and metrics; the configuration of the limits |
//!
//! [`start`] runs the survey and the plan in a thread, every few seconds and immediately when a writer finds no space. It
//! deletes in small steps, so that commits aren't delayed.
//!
//! The crate doesn't know about cameras or the network; what the hub has acknowledged is stored in the archive.
//! Its log lines keep the targets `archive::…` that releases had.

#[cfg(test)]
mod clock_tests;
mod context;
mod daily;
mod emergency_deletions;
mod erasure;
#[cfg(test)]
mod erasure_tests;
#[cfg(test)]
mod event_tests;
mod events;
mod eviction;
mod file_sizes;
mod groups;
mod hidden_events;
#[cfg(test)]
mod hold_tests;
mod holds;
mod lead_ins;
mod leftovers;
#[cfg(test)]
mod partner_tests;
pub mod plan;
mod prunable;
mod pruning;
#[cfg(test)]
mod pruning_tests;
mod refused;
pub mod settings;
pub mod site_holds;
mod status;
mod summary;
mod survey;
#[cfg(test)]
mod tests;
mod unindexed;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use archive::disks::FIRST;
use archive::{
    Archive, ArchiveChange, ArchiveError, ChangeOutcome, DiskNumber, EmergencyDeletion, Result,
    TombstoneDestination,
};
use service::workers::{Thread, Worker, Workers};
use wire::clock::TrustedTime;
use wire::{OriginId, UnixMicros};

pub use daily::DailySchedule;
pub use emergency_deletions::allows_emergency_deletion;
pub use erasure::start_erasure;
pub use holds::Holds;
pub use prunable::{OwedLedgers, PRUNING_MARGIN, PruningRules};
pub use pruning::prune;
pub use status::RetentionStatus;

use context::SurveyContext;
use events::{EventSweep, ExpiryContext};
use groups::{DeletionGroup, deletion_groups};
use holds::{HeldBytesMeter, KeptBytes};
use lead_ins::HeldLeadIns;
use plan::{CameraKey, DeletionRules, DiskFreeInodes, DiskFreeSpace, Hold, RetentionInputs, Watermarks};
use pruning::{PruningContext, PruningSweep};
use summary::{Deleted, DeletionSummary};
use survey::Survey;

/// How often retention runs if no writer asks for space.
const EVERY: Duration = Duration::from_secs(5);
/// The most segments that one step deletes. A step takes one commit.
const STEP: usize = 64;
/// The pause between two steps, in which recorders can commit.
const PAUSE: Duration = Duration::from_millis(20);
/// The most steps of pruning in a row. No space is freed meanwhile.
const PRUNING_STEPS: usize = 16;

/// Returns the current rules, which change when the configuration is reloaded.
pub type DeletionRulesLookup = dyn Fn() -> DeletionRules + Send + Sync;

/// What the retention and the erasure of an archive are started with.
#[derive(Clone)]
pub struct RetentionSettings {
    /// Returns what is deleted and when. The holds in its result are replaced by `holds`.
    pub rules: Arc<DeletionRulesLookup>,
    pub holds: Arc<Holds>,
    /// The size of the reserve for a full disk.
    pub ballast_bytes: u64,
    /// The ledgers in which deletions are recorded.
    pub writer: TombstoneDestination,
}

/// Starts the retention thread. When it is stopped, it finishes its current step first.
pub fn start(
    archive: &Archive,
    settings: RetentionSettings,
    status: Arc<RetentionStatus>,
    workers: &Workers,
) -> Result<Thread> {
    let mut retention = RetentionWorker::new(archive.clone(), settings, status, wire::clock::wall());
    let stopped = archive.clone();
    let spawned = workers.spawn_thread(
        "retention",
        move |worker| retention.run(worker),
        move || stopped.disk_space().end(),
    );
    spawned.map_err(ArchiveError::io("start the retention thread of archive", archive.dir()))
}

/// Deletes at once what retention would delete in the background if it were `now`. Simulations use it.
#[doc(hidden)]
pub fn delete_due(archive: &Archive, settings: RetentionSettings, now: TrustedTime) -> Result<()> {
    let now = Now { wall: now.get(), trusted: Some(now) };
    let mut worker = RetentionWorker::new(archive.clone(), settings, Arc::default(), now.wall);
    let free = worker.free_on_disks()?;
    while worker.step(&now, &free)? > 0 {}
    Ok(())
}

/// The time of a step, by this machine's clock and as far as it can be trusted.
#[derive(Clone, Copy, Debug)]
struct Now {
    /// The time with which deletions are recorded. It decides no deletion of footage.
    wall: UnixMicros,
    /// The time by which footage and holds expire, or `None` while the clock is in doubt.
    trusted: Option<TrustedTime>,
}

impl Now {
    fn read() -> Self {
        Self { wall: wire::clock::wall(), trusted: wire::clock::trusted() }
    }
}

/// The state of the retention thread, which surveys, plans and deletes step by step.
struct RetentionWorker {
    archive: Archive,
    settings: RetentionSettings,
    /// The rules of the current step.
    rules: DeletionRules,
    status: Arc<RetentionStatus>,
    survey: Survey,
    events: EventSweep,
    pruning: PruningSweep,
    held_bytes_meter: HeldBytesMeter,
    held_lead_ins: HeldLeadIns,
    summary: DeletionSummary,
    /// When retention was started. At a site, this counts as the start of the current run.
    began: UnixMicros,
    /// The disks on which the last step freed bytes without reaching the upper watermark.
    making_room: BTreeSet<DiskNumber>,
    /// The disks on which the last step freed inodes without reaching the upper watermark.
    freeing_inodes: BTreeSet<DiskNumber>,
    /// Files that were deleted to open the archive and aren't recorded yet.
    emergency_deletions: Vec<EmergencyDeletion>,
    /// Whether the last step couldn't record its deletions, because another program has taken even the reserve.
    too_full_to_delete: bool,
}

impl RetentionWorker {
    fn new(
        archive: Archive,
        settings: RetentionSettings,
        status: Arc<RetentionStatus>,
        began: UnixMicros,
    ) -> Self {
        let emergency_deletions = archive.take_emergency_deletions();
        Self {
            archive,
            rules: (settings.rules)(),
            settings,
            status,
            survey: Survey::default(),
            events: EventSweep::default(),
            pruning: PruningSweep::default(),
            held_bytes_meter: HeldBytesMeter::default(),
            held_lead_ins: HeldLeadIns::default(),
            summary: DeletionSummary::default(),
            began,
            making_room: BTreeSet::new(),
            freeing_inodes: BTreeSet::new(),
            emergency_deletions,
            too_full_to_delete: false,
        }
    }

    /// Runs retention until it is stopped. It is called again after a panic, so it relies on nothing that an interrupted step may
    /// have left half updated.
    fn run(&mut self, worker: &Worker) {
        self.survey = Survey::default();
        self.events = EventSweep::default();
        self.pruning = PruningSweep::default();
        let archive = self.archive.clone();
        let room = archive.disk_space();
        room.serve();
        self.steps(worker);
        while room.wait(if archive.has_store() { eviction::EVERY } else { EVERY }) {
            self.steps(worker);
        }
    }

    /// Runs steps until nothing is left to do.
    fn steps(&mut self, worker: &Worker) {
        service::failpoint::reached("retention/due");
        let archive = self.archive.clone();
        let room = archive.disk_space();
        let mut pruned_at = wire::clock::now();
        loop {
            let freed = self.free_on_disks().and_then(|free| self.step(&Now::read(), &free));
            self.too_full_to_delete = freed.as_ref().is_err_and(ArchiveError::is_out_of_space);
            let again = match freed {
                Ok(freed) => freed > 0,
                Err(error) => {
                    tracing::error!(target: "archive::retention", archive = %archive.dir().display(), %error, "can't delete old footage");
                    self.status.failed(&error);
                    worker.record_error(error);
                    false
                }
            };
            let has_usable_disk =
                archive.disks().in_use().iter().any(|disk| !disk.disk_space().is_hopeless());
            room.answer(has_usable_disk && archive.disks().admit(0));
            if !again || room.is_stopping() {
                break;
            }
            // With many cameras, some segment may be too old at every step.
            if pruned_at.elapsed() >= EVERY && self.making_room.is_empty() && self.freeing_inodes.is_empty() {
                self.prune_or_report(worker);
                pruned_at = wire::clock::now();
            }
            std::thread::sleep(PAUSE);
        }
        if let Some(Deleted { segments, bytes, unsent }) = self.summary.take_if_due(wire::clock::now()) {
            tracing::info!(target: "archive::retention", segments, bytes, unsent, "deleted footage since the last such line");
        }
        self.prune_or_report(worker);
        match self.settings.holds.is_unknown() {
            true => worker.set_waiting("the holds, without which nothing may be deleted"),
            false => worker.set_running(),
        }
        for disk in archive.disks().in_use() {
            if let Err(error) = disk.disk_space().ensure_ballast_file(self.settings.ballast_bytes) {
                tracing::warn!(
                    target: "archive::retention",
                    disk = %disk.dir().display(), %error,
                    "can't create the file that reserves emergency space on this disk"
                );
            }
        }
    }

    fn prune_or_report(&mut self, worker: &Worker) {
        // Pruning waits while the disk is full, since removing entries takes room at first.
        if let Err(error) = self.prune(wire::clock::trusted())
            && !error.is_out_of_space()
        {
            tracing::error!(target: "archive::retention", archive = %self.archive.dir().display(), %error, "can't prune the index");
            worker.record_error(error);
        }
    }

    /// Runs up to [`PRUNING_STEPS`] steps of pruning. It prunes nothing without a trusted time, while the index is being rebuilt,
    /// or while deletion is suspended.
    fn prune(&mut self, now: Option<TrustedTime>) -> Result<()> {
        let Some(now) = now.filter(|_| !self.archive.is_index_lost()) else { return Ok(()) };
        let mut rules = (self.settings.rules)();
        let Some(pruning) = rules.pruning.take() else { return Ok(()) };
        for _ in 0..PRUNING_STEPS {
            let holds_state = self.settings.holds.lock_for_step();
            if holds_state.unknown.is_some() || self.archive.disk_space().is_stopping() {
                break;
            }
            rules.holds.clone_from(&holds_state.holds);
            let context = PruningContext { archive: &self.archive, rules: &rules, pruning: &pruning, now };
            if !self.pruning.step(&context)? {
                tracing::debug!(target: "archive::retention::pruning", "no more entries are due for pruning");
                break;
            }
        }
        Ok(())
    }

    /// Returns the free bytes on each disk. Additional disks that don't respond are left out; the disk watcher handles them.
    fn free_on_disks(&self) -> Result<BTreeMap<DiskNumber, u64>> {
        let mut free = BTreeMap::new();
        for disk in self.archive.disks().in_use() {
            match disk.disk_space().free_bytes() {
                Ok(bytes) => drop(free.insert(disk.number(), bytes)),
                Err(_) if disk.number() != FIRST => {}
                Err(source) => {
                    let path = disk.dir().to_owned();
                    return Err(ArchiveError::Io { what: "get the free space of", path, source });
                }
            }
        }
        Ok(free)
    }

    /// Runs one step. `free` has the free bytes of each disk.
    ///
    /// Returns the number of segments that it has deleted or, if there were none, the number of hours from which it has removed
    /// events. So 0 means that no further step is needed now.
    fn step(&mut self, now: &Now, free: &BTreeMap<DiskNumber, u64>) -> Result<usize> {
        self.record_emergency_deletions(now.wall)?;
        let deleted = self.archive.delete_freed_files(STEP)?;
        // Locked until the end of the step: whoever changes the holds can rely on nothing being deleted by
        // the old ones afterwards.
        let shared = self.settings.holds.clone();
        let holds_state = shared.lock_for_step();
        let holds = &holds_state.holds;
        // The rules are read after the holds: once a hub node knows the holds, it also knows the other nodes' retention.
        self.rules = (self.settings.rules)();
        self.rules.holds = self.held_lead_ins.extend(&self.archive, holds);
        let evicts = self.archive.has_store();
        // Events expire before eviction replaces the rules. Their error is returned last, so that footage is deleted anyway.
        let is_vault = matches!(self.settings.writer, TombstoneDestination::Vault(_));
        let context = ExpiryContext { archive: &self.archive, rules: &self.rules, now: *now, is_vault };
        let expired_hours = if holds_state.unknown.is_none() { self.events.step(&context) } else { Ok(0) };
        let marks = self.rules.marks;
        let mut planned_free = free.clone();
        if evicts {
            let cache = eviction::CacheState::of(&self.archive, free.values().sum());
            let inputs = eviction::inputs(marks, free, cache);
            self.rules = inputs.rules;
            planned_free = inputs.free;
        }
        let own = self.settings.writer.origin();
        let is_current_run = |origin: OriginId| origin == own;
        let rules = &self.rules;
        let disks: Vec<_> = free.keys().copied().collect();
        let survey_context = SurveyContext {
            archive: &self.archive,
            rules,
            now: now.trusted,
            is_current_run: &is_current_run,
            run_began: (!is_vault).then_some(self.began),
            evicts,
            disks: &disks,
        };
        let (mut segments, on_disk) = self.survey.refresh(&survey_context)?;
        if holds_state.unknown.is_some() && !evicts {
            segments.clear();
        }
        let in_force: Vec<_> = holds.iter().filter(|hold| hold.is_in_force(now.trusted)).cloned().collect();
        let kept = self.held_bytes_meter.kept(&self.archive, &in_force);
        let state = RetentionInputs {
            now: now.trusted,
            disks: planned_free.iter().map(|(disk, free)| (*disk, self.room_on(*disk, *free))).collect(),
            inodes: free.keys().filter_map(|disk| Some((*disk, self.inodes_on(*disk)?))).collect(),
            refused: refused::wanted(&self.archive, &segments, on_disk.values().sum(), marks),
            kept: held_bytes_by_camera(&on_disk, &in_force, kept.as_ref()),
            on_disk,
        };
        let plan = plan::plan(rules, &state, segments, STEP);
        let for_refusals = refused::planned(&state.refused, &plan);
        let is_hopeless = |disk: &DiskNumber| {
            self.archive.disks().get(*disk).is_some_and(|disk| disk.disk_space().is_hopeless())
        };
        let is_full = |disk: &DiskNumber| {
            plan.stuck.contains(disk)
                && (!evicts || !plan.out_of_inodes.is_empty() || eviction::has_stopped_sites(&self.archive))
        };
        // Recording continues as long as one disk has space.
        let stuck = self.too_full_to_delete || free.keys().all(|disk| is_hopeless(disk) || is_full(disk));
        let is_refused = free.keys().all(is_hopeless);
        self.making_room = plan.making_room;
        self.freeing_inodes = plan.freeing_inodes;
        let has_all_disks = self.archive.disks().all().iter().all(|disk| free.contains_key(&disk.number()));
        let is_all_surveyed = has_all_disks && !self.archive.is_index_lost();
        self.status.record_step(status::StepFindings {
            free_bytes: free.values().sum(),
            ballast_bytes: self
                .archive
                .disks()
                .in_use()
                .iter()
                .map(|disk| disk.disk_space().ballast_bytes())
                .sum(),
            stuck,
            is_refused,
            out_of_inodes: !plan.out_of_inodes.is_empty(),
            holds: in_force.len(),
            oldest: is_all_surveyed.then(|| self.survey.oldest().unwrap_or(now.wall)),
            kept_bytes: kept.map(|kept| kept.values().sum()),
            unknown: holds_state.unknown.clone(),
            undeletable: self.archive.undeletable_message(),
        });
        // Held footage is evicted like any other.
        let note = status::held_space_note(&self.status.snapshot()).filter(|_| !evicts);
        self.archive.disk_space().set_held_space_note(note);
        let to_delete = plan.free.into_iter().map(|(segment, _)| segment);
        let (indexed, unindexed): (Vec<_>, Vec<_>) =
            to_delete.partition(|segment| segment.unindexed.is_none());
        let freed = match evicts {
            true => eviction::evict(&self.archive, &indexed)?,
            false => {
                self.free(deletion_groups(&self.rules, indexed.into_iter()), now.wall)?
                    + self.free_unindexed(&unindexed, now.wall)?
            }
        };
        self.archive.delete_freed_files(STEP)?;
        refused::note_deleted(&self.archive, &for_refusals);
        // What expires in the store frees any number of files at once.
        let freed = if evicts { freed + deleted } else { freed };
        if freed > 0 { Ok(freed) } else { expired_hours }
    }

    fn room_on(&self, disk: DiskNumber, free_bytes: u64) -> DiskFreeSpace {
        DiskFreeSpace { free_bytes, making_room: self.making_room.contains(&disk) }
    }

    /// Returns the free inodes of a disk with their watermarks, or `None` if no limit on its files is known.
    fn inodes_on(&self, disk: DiskNumber) -> Option<DiskFreeInodes> {
        let inodes = self.archive.disks().get(disk)?.disk_space().inodes()?;
        let marks = Watermarks { low: inodes.low_mark(), high: inodes.high_mark() };
        Some(DiskFreeInodes { free: inodes.free, marks, making_room: self.freeing_inodes.contains(&disk) })
    }

    /// Records the deletions of all groups with a single sync, and returns the number of their segments. The files are deleted
    /// afterwards.
    fn free(&mut self, groups: Vec<DeletionGroup>, at: UnixMicros) -> Result<usize> {
        let change = |group: &DeletionGroup| {
            let ledger = self.settings.writer.ledger_about(&self.archive, &group.site, &group.of, at)?;
            Ok(ArchiveChange::Free {
                ledger,
                at,
                of: group.of.clone(),
                seqs: group.seqs.clone(),
                cause: group.cause,
            })
        };
        let changes = groups.iter().map(change).collect::<Result<Vec<_>>>()?;
        let mut freed = 0;
        for (group, done) in groups.iter().zip(self.archive.submit_all_blocking(changes)) {
            if !matches!(done?, ChangeOutcome::Appended { .. }) {
                continue;
            }
            service::failpoint::reached("free/recorded");
            freed += group.count;
            if group.of.origin != self.settings.writer.origin() {
                let camera = CameraKey::of(&group.site, &group.of);
                self.survey.unindexed.sizes.freed(&camera, group.bytes);
            }
            self.status.freed(group.count, group.bytes, group.cause);
            self.summary.add(group.count, group.bytes, group.cause);
            let cause = group.cause.as_str_name();
            let count = group.count;
            tracing::debug!(target: "archive::retention", ledger = %group.of, seqs = ?group.seqs, count, cause, "deleted footage");
        }
        Ok(freed)
    }
}

/// Returns the bytes under holds for each camera that has a hold. They are `None` until they have been measured.
fn held_bytes_by_camera(
    on_disk: &BTreeMap<CameraKey, u64>,
    in_force: &[Hold],
    kept: Option<&KeptBytes>,
) -> BTreeMap<CameraKey, Option<u64>> {
    let has_hold = |camera: &&CameraKey| in_force.iter().any(|hold| hold.is_of(camera));
    let bytes = |camera: &CameraKey| kept.map(|kept| kept.get(camera).copied().unwrap_or(0));
    on_disk.keys().filter(has_hold).map(|camera| (camera.clone(), bytes(camera))).collect()
}
