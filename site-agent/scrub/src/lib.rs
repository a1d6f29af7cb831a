//! The scrub: reads a whole archive again within a set period, compares its files with their entries, and has damaged segments
//! replaced.
//!
//! | module | content |
//! |---|---|
//! | [`start`] | the thread that runs the scrub with idle priority, at sites and in vaults |
//! | [`plan`] | how fast to read, and the progress of a pass |
//! | `pace` | how that rate is limited by the disks and shared among them |
//! | `read`, `idle` | reads the next segments of all disks at the same time; lowers a thread's priority |
//! | [`RepairSource`] | where other copies may be; damaged segments without one are recorded as lost |
//! | [`ScrubStatus`] | the status and metrics, and requests for a pass, also from the hub |
//! | [`settings`] | the setting `scrub_days` |
//!
//! The progress is stored in the index, so that a pass continues after a restart. A damaged segment doesn't count as present any
//! more ([`archive::ArchiveChange::Damaged`]), so another copy is requested. While a commit is waiting, the scrub pauses as far as
//! the period allows.
//!
//! Log lines keep the targets `archive::…` that releases had.

mod hub_request;
mod idle;
mod lost;
mod pace;
pub mod plan;
mod read;
pub mod settings;
mod status;
#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::time::{Duration, Instant};

use archive::compare::{FileCheckResult, check};
use archive::{Archive, ArchiveChange, ArchiveError, Disk, Result, SegmentEntry};
use prost::Message;
use service::failpoint;
use service::workers::{Thread, Worker, Workers};
use wire::{LedgerId, Seq};

pub use lost::RepairSource;
pub use status::ScrubStatus;

use pace::{MeasuredSpeed, Pace};
use plan::{ReadRate, ScrubProgress, ScrubRules};
use read::{DiskFindings, DiskStep, Ending};

/// How often the thread looks for damaged segments that nobody can replace, and the longest wait before it computes the rate again.
const TICK: Duration = Duration::from_secs(2);
/// How many damaged segments are examined at a time.
const DAMAGED_BATCH: usize = 64;
/// The progress is stored after this time, or after [`SAVE_AFTER_SEGMENTS`] segments if that is sooner.
const SAVE_INTERVAL: Duration = Duration::from_secs(60);
const SAVE_AFTER_SEGMENTS: u64 = 256;

/// How an archive is scrubbed.
#[derive(Clone, Debug)]
pub struct ScrubSettings {
    /// Everything is read once in this time. With `None`, it is read only on request.
    pub period: Option<Duration>,
    /// Where copies of damaged segments may be.
    pub repair_source: RepairSource,
}

/// Starts the scrub thread. It can be stopped even within a file.
pub fn start(
    archive: &Archive,
    settings: ScrubSettings,
    status: Arc<ScrubStatus>,
    workers: &Workers,
) -> Result<Thread> {
    let mut scrubber = Scrubber::new(archive.clone(), settings, Arc::clone(&status))?;
    let run = move |worker: &Worker| {
        idle::lower_thread_priority();
        scrubber.worker = worker.clone();
        scrubber.run();
    };
    let spawned = workers.spawn_thread("scrub", run, move || status.stop());
    spawned.map_err(ArchiveError::io("start the scrub thread of archive", archive.dir()))
}

/// The state of the scrub thread.
struct Scrubber {
    archive: Archive,
    settings: ScrubSettings,
    status: Arc<ScrubStatus>,
    worker: Worker,
    progress: ScrubProgress,
    /// The archive's counters when `progress` was last updated.
    counted: archive::DamageCounts,
    /// When the last step began, and how many bytes it read.
    last_step: Option<(Instant, u64)>,
    speed: MeasuredSpeed,
    /// When the progress was last stored, and how many segments had been read in total by then.
    last_saved: (Instant, u64),
    /// The damaged segment after which the search for unrepairable ones continues. With `None`, it begins at the first.
    last_examined: Option<(LedgerId, Seq)>,
}

impl Scrubber {
    fn new(archive: Archive, settings: ScrubSettings, status: Arc<ScrubStatus>) -> Result<Self> {
        let saved = archive.saved_scrub_progress()?;
        // If the stored progress is unreadable, the scrub starts from the beginning.
        let progress = saved.and_then(|saved| ScrubProgress::decode(&*saved).ok()).unwrap_or_default();
        let last_saved = (wire::clock::now(), progress.totals.read_segments);
        let counted = archive.damage_counts();
        Ok(Self {
            archive,
            settings,
            status,
            worker: Worker::default(),
            progress,
            counted,
            last_step: None,
            speed: MeasuredSpeed::default(),
            last_saved,
            last_examined: None,
        })
    }

    fn run(&mut self) {
        if self.progress.pass == 0 {
            self.progress.begin(wire::clock::wall(), false);
        }
        self.recheck_damaged();
        let mut examine_at = wire::clock::now();
        while !self.status.is_stopping() {
            if wire::clock::now() >= examine_at {
                examine_at = wire::clock::now() + TICK;
                self.record_unrepairable();
            }
            if self.status.take_request() {
                self.progress.begin(wire::clock::wall(), true);
                self.recheck_damaged();
                self.save_progress();
            }
            self.publish_progress();
            let Some(pace) = self.read_rate() else {
                self.worker.set_waiting("footage to check, or a request");
                self.status.wait(TICK);
                continue;
            };
            self.worker.set_running();
            let wait = self.time_until_step(pace);
            if !wait.is_zero() {
                self.status.wait(wait.min(TICK));
            } else if let Err(error) = self.step(pace.rate) {
                self.report_failure("can't scrub the archive", &error);
                self.status.wait(TICK);
            }
        }
        self.save_progress();
    }

    /// Returns how fast to read now, or `None` if nothing is to be read. It also tells the status whether the period can be kept.
    fn read_rate(&self) -> Option<ReadRate> {
        let present = self.archive.stored_bytes();
        let sizes = sizes(&self.archive.disks().in_use());
        let rate_max = pace::rate_max(&sizes);
        let rules = ScrubRules { period: self.settings.period, rate_max };
        let pace = plan::read_rate(&rules, &self.progress, wire::clock::wall(), present);
        let measured = self.speed.latest();
        let late = pace.is_some_and(|pace| pace.is_late_at(measured));
        if self.status.set_late(late) && late {
            tracing::warn!(
                target: "archive::scrub",
                held = present,
                rate_max,
                measured,
                "the scrub can't verify the whole archive within scrub_days: increase that setting"
            );
        }
        pace
    }

    /// Returns how long to pause so that the last step keeps to the rate. A requested pass doesn't pause between steps.
    fn time_until_step(&self, pace: ReadRate) -> Duration {
        let Some((at, bytes)) = self.last_step.filter(|_| !self.progress.asked) else {
            return Duration::ZERO;
        };
        (at + plan::pause_between_segments(pace, bytes)).saturating_duration_since(wire::clock::now())
    }

    /// Reads the next segments of every disk, or ends the pass.
    fn step(&mut self, rate: f64) -> Result<()> {
        let mut disks = self.archive.disks().in_use();
        disks.retain(|disk| !self.progress.is_finished(disk.number()));
        if disks.is_empty() {
            self.end_pass();
            return Ok(());
        }
        let sizes = sizes(&disks);
        let rate_max = pace::rate_max(&sizes);
        let paces = Pace { rate, rate_max }.shared(&sizes);
        let step = |(disk, pace): (Arc<Disk>, Pace)| DiskStep {
            after: self.progress.after(disk.number()),
            disk,
            pace,
        };
        let steps: Vec<_> = disks.into_iter().zip(paces).map(step).collect();
        let began = wire::clock::now();
        let bytes_before = self.progress.bytes;
        let mut done = Ok(());
        for (step, findings) in steps.iter().zip(read::read_disks(&self.archive, &self.status, &steps)) {
            done = done.and(findings.and_then(|findings| self.take_findings(&step.disk, findings)));
        }
        let bytes = self.progress.bytes - bytes_before;
        self.last_step = Some((began, bytes));
        self.speed.add(bytes, began.elapsed());
        let (at, segments) = self.last_saved;
        if at.elapsed() >= SAVE_INTERVAL
            || self.progress.totals.read_segments >= segments + SAVE_AFTER_SEGMENTS
        {
            self.save_progress();
        }
        done
    }

    fn end_pass(&mut self) {
        let ScrubProgress { pass, segments, bytes, asked, .. } = self.progress;
        tracing::info!(target: "archive::scrub", pass, segments, bytes, "scrub finished: verified the checksums of all segments");
        self.progress.end(wire::clock::wall());
        self.save_progress();
        // All footage may be on a disk that has just failed. Empty passes must not follow each other at full speed.
        if segments == 0 && !asked {
            self.status.wait(TICK);
        }
    }

    /// Records what a step has found on one disk, and where that disk continues.
    fn take_findings(&mut self, disk: &Disk, findings: DiskFindings) -> Result<()> {
        for (entry, finding) in findings.read {
            self.record_finding(disk, &entry, finding)?;
        }
        match findings.ending {
            Ending::AtLastRead => {}
            Ending::LookedUp(ledger, seq) => self.progress.continue_after(disk.number(), &ledger, seq),
            Ending::DiskFinished => self.progress.finish(disk.number()),
        }
        Ok(())
    }

    /// Counts a segment that was checked. If its file is damaged, missing or has a read error, it marks the segment as damaged.
    fn record_finding(&mut self, disk: &Disk, entry: &SegmentEntry, finding: FileCheckResult) -> Result<()> {
        let SegmentEntry { ledger, seq, segment } = entry;
        if matches!(finding, FileCheckResult::Interrupted) {
            return Ok(());
        }
        if !matches!(finding, FileCheckResult::Intact | FileCheckResult::Damaged) && disk.is_lost() {
            return Ok(()); // the whole disk has failed, which the disk watcher reports
        }
        self.progress.read(ledger, *seq, (disk.number(), segment.bytes));
        // A segment that was deleted in the meantime isn't missing.
        if matches!(finding, FileCheckResult::Intact) || !self.archive.has_file(ledger, *seq) {
            return Ok(());
        }
        let mut count = |add: fn(&mut plan::ScrubCounters)| self.progress.count(disk.number(), add);
        match &finding {
            FileCheckResult::Damaged => count(|totals| totals.bad += 1),
            FileCheckResult::Missing => count(|totals| totals.missing += 1),
            FileCheckResult::ReadError(_) => count(|totals| totals.failing += 1),
            FileCheckResult::Unknown(error) => {
                tracing::warn!(target: "archive::scrub", %ledger, %seq, %error, "can't read a segment to check it for damage: the next scrub tries again");
                self.status.set_failure(format!("{ledger} entry {seq}: {error}"));
                return Ok(());
            }
            FileCheckResult::Intact | FileCheckResult::Interrupted => return Ok(()),
        }
        tracing::error!(target: "archive::scrub", %ledger, %seq, ?finding, disk = %disk.dir().display(), "a segment is damaged: requesting another copy");
        failpoint::reached("scrub/found");
        self.archive.submit_blocking(ArchiveChange::Damaged { ledger: ledger.clone(), seq: *seq })?;
        failpoint::reached("scrub/recorded");
        self.save_progress();
        Ok(())
    }

    /// Checks the files of damaged segments again, since missing files may be back, for example after a disk was reconnected.
    /// Segments whose files are intact count as present again.
    fn recheck_damaged(&mut self) {
        if let Err(error) = self.restore_intact_segments() {
            self.report_failure("can't check damaged segments again", &error);
        }
    }

    fn restore_intact_segments(&mut self) -> Result<()> {
        let rate_max = pace::rate_max(&[0]);
        let pace = Pace { rate: rate_max, rate_max };
        let mut after = None;
        loop {
            let damaged = self.archive.damaged(after.as_ref(), DAMAGED_BATCH)?;
            let Some(last) = damaged.last() else { return Ok(()) };
            after = Some((last.ledger.clone(), last.seq));
            // Segments on a missing disk are handled when the disk is back.
            let is_reachable = |entry: &SegmentEntry| !self.archive.is_on_missing_disk(entry);
            for SegmentEntry { ledger, seq, segment } in damaged.into_iter().filter(is_reachable) {
                let file = self.archive.segment_path(&ledger, wire::SegmentNumber(segment.number))?;
                let throttle = &mut |bytes, spent| self.status.sleep(pace.pause_after_read(bytes, spent));
                if matches!(check(&file, &segment, throttle), FileCheckResult::Intact) {
                    self.archive.submit_blocking(ArchiveChange::Bytes { ledger, seq, file })?;
                }
            }
        }
    }

    /// Examines the next damaged segments, and records those as lost of which no other copy exists.
    fn record_unrepairable(&mut self) {
        let last_examined = lost::record_unrepairable(
            &self.archive,
            self.settings.repair_source,
            self.last_examined.as_ref(),
            DAMAGED_BATCH,
        );
        self.last_examined = last_examined.unwrap_or_else(|error| {
            self.report_failure("can't record lost segments", &error);
            None
        });
    }

    /// Adds to the totals the segments that the archive has repaired or given up since the last call, and stores any change.
    fn count_repairs_and_losses(&mut self) {
        let damage = self.archive.damage_counts();
        let totals = &mut self.progress.totals;
        totals.repaired += damage.repaired - self.counted.repaired;
        totals.given_up += damage.given_up - self.counted.given_up;
        let has_changed =
            (damage.repaired, damage.given_up) != (self.counted.repaired, self.counted.given_up);
        self.counted = damage;
        if has_changed {
            self.save_progress();
        }
    }

    fn publish_progress(&mut self) {
        self.count_repairs_and_losses();
        // The status gets the counts that were just added to the totals, so its numbers of damaged and repaired segments agree.
        let disks = self.archive.disks().all();
        let disks = disks.iter().map(|disk| (disk.dir().display().to_string(), disk.number()));
        self.status.publish_progress(disks.collect(), &self.progress, self.counted);
    }

    fn save_progress(&mut self) {
        self.last_saved = (wire::clock::now(), self.progress.totals.read_segments);
        let note = self.progress.encode_to_vec();
        // If this fails, the next start only reads some files again.
        if let Err(error) = self.archive.submit_blocking(ArchiveChange::Scrubbed { note }) {
            self.report_failure("can't save the progress of the scrub", &error);
        }
    }

    fn report_failure(&self, what: &'static str, error: &ArchiveError) {
        tracing::error!(target: "archive::scrub", archive = %self.archive.dir().display(), %error, what);
        let message = format!("{what}: {error}");
        self.worker.record_error(&message);
        self.status.set_failure(message);
    }
}

/// Returns the size of each disk in bytes. A disk that doesn't tell its size counts as a small one.
fn sizes(disks: &[Arc<Disk>]) -> Vec<u64> {
    disks.iter().map(|disk| disk.disk_space().total_bytes().unwrap_or(0)).collect()
}
