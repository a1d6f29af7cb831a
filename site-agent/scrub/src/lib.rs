//! Scrub: re-reads the whole archive within a certain period, compares it with the entries, and has damaged
//! segments replaced.
//!
//! [`plan`], which is pure, decides how fast. This module runs it in a thread with idle priority, at sites
//! and in vaults. Progress is stored in the index, so that it continues after a restart. Damaged segments
//! don't count as present any more ([`ArchiveChange::Damaged`]), so another copy is requested; [`lost`] handles those
//! for which there is none.
//!
//! While a commit is waiting, it pauses as far as the period allows.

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

use prost::Message;
use service::failpoint;
use service::workers::{Thread, Worker, Workers};
use wire::{LedgerId, Seq};

use archive::compare::{FileCheckResult, check};
use archive::{Archive, ArchiveChange, ArchiveError, Disk, Result, SegmentEntry};

pub use lost::RepairSource;
pub use status::ScrubStatus;

use pace::{MeasuredSpeed, Pace};
use plan::{ReadRate, ScrubProgress, ScrubRules};
use read::{DiskFindings, DiskStep, Ending};

/// How often to look at damaged segments and at the rate.
const TICK: Duration = Duration::from_secs(2);
/// Damaged segments examined at a time.
const SETTLED: usize = 64;
/// How often progress is stored: after this time, or after this many segments.
const NOTE_EVERY: Duration = Duration::from_secs(60);
const NOTE_SEGMENTS: u64 = 256;

#[derive(Clone, Debug)]
pub struct ScrubSettings {
    pub rules: ScrubRules,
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
    let spawned = workers.spawn_thread("scrub", run, move || status.end());
    spawned.map_err(ArchiveError::io("start the scrub thread of archive", archive.dir()))
}

struct Scrubber {
    archive: Archive,
    settings: ScrubSettings,
    status: Arc<ScrubStatus>,
    worker: Worker,
    progress: ScrubProgress,
    /// The archive's counters when `progress` was last updated.
    counted: archive::DamageCounts,
    /// When the last step began, and how much it read.
    last: Option<(Instant, u64)>,
    speed: MeasuredSpeed,
    noted: (Instant, u64),
    settled: Option<(LedgerId, Seq)>,
}

impl Scrubber {
    fn new(archive: Archive, settings: ScrubSettings, status: Arc<ScrubStatus>) -> Result<Self> {
        let note = archive.saved_scrub_progress()?;
        // If the stored progress is unreadable, it starts from the beginning.
        let progress = note.and_then(|note| ScrubProgress::decode(&*note).ok()).unwrap_or_default();
        let noted = (wire::clock::now(), progress.totals.read_segments);
        let counted = archive.damage_counts();
        let (worker, speed) = (Worker::default(), MeasuredSpeed::default());
        Ok(Self {
            archive,
            settings,
            status,
            worker,
            progress,
            counted,
            last: None,
            speed,
            noted,
            settled: None,
        })
    }

    fn run(&mut self) {
        if self.progress.pass == 0 {
            self.progress.begin(wire::clock::wall(), false);
        }
        self.look_again();
        let mut settle_at = wire::clock::now();
        while !self.status.is_stopping() {
            if wire::clock::now() >= settle_at {
                settle_at = wire::clock::now() + TICK;
                self.record_unrepairable();
            }
            if self.status.take_request() {
                self.progress.begin(wire::clock::wall(), true);
                self.look_again();
                self.note();
            }
            self.publish_progress();
            let Some(pace) = self.read_rate() else {
                self.worker.set_waiting("footage to check, or a request");
                self.status.wait(TICK);
                continue;
            };
            self.worker.set_running();
            let wait = self.wait(pace);
            if !wait.is_zero() {
                self.status.wait(wait.min(TICK));
            } else if let Err(error) = self.step(pace.rate) {
                self.failed("can't scrub the archive", &error);
                self.status.wait(TICK);
            }
        }
        self.note();
    }

    /// Also tells the status whether the period can be kept.
    fn read_rate(&self) -> Option<ReadRate> {
        let (present, sizes) = (self.archive.stored_bytes(), sizes(&self.archive.disks().in_use()));
        let rate_max = pace::rate_max(self.settings.rules.rate_max, &sizes);
        let rules = ScrubRules { rate_max, ..self.settings.rules };
        let pace = plan::read_rate(&rules, &self.progress, wire::clock::wall(), present);
        let measured = self.speed.latest();
        let late = pace.is_some_and(|pace| pace.is_late_at(measured));
        if self.status.set_late(late) && late {
            tracing::warn!(
                target: "archive::scrub",
                present,
                rate_max,
                measured,
                "the scrub can't verify the whole archive within scrub_days: increase that setting"
            );
        }
        pace
    }

    /// The time until the next step.
    fn wait(&self, pace: ReadRate) -> Duration {
        let Some((at, bytes)) = self.last.filter(|_| !self.progress.asked) else { return Duration::ZERO };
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
        let paces =
            Pace { rate, rate_max: pace::rate_max(self.settings.rules.rate_max, &sizes) }.shared(&sizes);
        let step = |(disk, pace): (Arc<Disk>, Pace)| DiskStep {
            after: self.progress.after(disk.number()),
            disk,
            pace,
        };
        let steps: Vec<_> = disks.into_iter().zip(paces).map(step).collect();
        let (began, before) = (wire::clock::now(), self.progress.bytes);
        let mut done = Ok(());
        for (step, findings) in steps.iter().zip(read::read_disks(&self.archive, &self.status, &steps)) {
            done = done.and(findings.and_then(|findings| self.take_findings(&step.disk, findings)));
        }
        let bytes = self.progress.bytes - before;
        self.last = Some((began, bytes));
        self.speed.add(bytes, began.elapsed());
        let (at, segments) = self.noted;
        if at.elapsed() >= NOTE_EVERY || self.progress.totals.read_segments >= segments + NOTE_SEGMENTS {
            self.note();
        }
        done
    }

    fn end_pass(&mut self) {
        let ScrubProgress { pass, segments, bytes, asked, .. } = self.progress;
        tracing::info!(target: "archive::scrub", pass, segments, bytes, "scrub finished: verified the checksums of all segments");
        self.progress.end(wire::clock::wall());
        self.note();
        // All footage may be on a disk that has just failed. Empty passes must not follow each other at full speed.
        if segments == 0 && !asked {
            self.status.wait(TICK);
        }
    }

    fn take_findings(&mut self, disk: &Disk, findings: DiskFindings) -> Result<()> {
        for (placed, finding) in findings.read {
            self.found(disk, &placed, finding)?;
        }
        match findings.ending {
            Ending::AtLastRead => {}
            Ending::LookedUp(ledger, seq) => self.progress.continue_after(disk.number(), &ledger, seq),
            Ending::DiskFinished => self.progress.finish(disk.number()),
        }
        Ok(())
    }

    fn found(&mut self, disk: &Disk, placed: &SegmentEntry, finding: FileCheckResult) -> Result<()> {
        let SegmentEntry { ledger, seq, segment } = placed;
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
        let mut count = |one: fn(&mut plan::ScrubCounters)| self.progress.count(disk.number(), one);
        match &finding {
            FileCheckResult::Damaged => count(|totals| totals.bad += 1),
            FileCheckResult::Missing => count(|totals| totals.missing += 1),
            FileCheckResult::ReadError(_) => count(|totals| totals.failing += 1),
            FileCheckResult::Unknown(error) => {
                tracing::warn!(target: "archive::scrub", %ledger, %seq, %error, "can't read a segment to check it for damage: the next scrub tries again");
                self.status.failed(format!("{ledger} entry {seq}: {error}"));
                return Ok(());
            }
            FileCheckResult::Intact | FileCheckResult::Interrupted => return Ok(()),
        }
        tracing::error!(target: "archive::scrub", %ledger, %seq, ?finding, disk = %disk.dir().display(), "a segment is damaged: requesting another copy");
        failpoint::reached("scrub/found");
        self.archive.submit_blocking(ArchiveChange::Damaged { ledger: ledger.clone(), seq: *seq })?;
        failpoint::reached("scrub/recorded");
        self.note();
        Ok(())
    }

    /// Missing files may be back, for example after a disk was reconnected. Intact ones count as present
    /// again.
    fn look_again(&mut self) {
        if let Err(error) = self.back_in_place() {
            self.failed("can't check damaged segments again", &error);
        }
    }

    fn back_in_place(&mut self) -> Result<()> {
        let rate_max = pace::rate_max(self.settings.rules.rate_max, &[0]);
        let (pace, mut after) = (Pace { rate: rate_max, rate_max }, None);
        loop {
            let some = self.archive.damaged(after.as_ref(), SETTLED)?;
            let Some(last) = some.last() else { return Ok(()) };
            after = Some((last.ledger.clone(), last.seq));
            // Segments on a missing disk are handled when the disk is back.
            let here = |placed: &SegmentEntry| !self.archive.is_on_missing_disk(placed);
            for SegmentEntry { ledger, seq, segment } in some.into_iter().filter(here) {
                let file = self.archive.segment_path(&ledger, wire::SegmentNumber(segment.number))?;
                let throttle = &mut |bytes, spent| self.status.rest(pace.pause_after_read(bytes, spent));
                if matches!(check(&file, &segment, throttle), FileCheckResult::Intact) {
                    self.archive.submit_blocking(ArchiveChange::Bytes { ledger, seq, file })?;
                }
            }
        }
    }

    fn record_unrepairable(&mut self) {
        let settled = lost::record_unrepairable(
            &self.archive,
            self.settings.repair_source,
            self.settled.as_ref(),
            SETTLED,
        );
        self.settled = settled.unwrap_or_else(|error| {
            self.failed("can't record lost segments", &error);
            None
        });
    }

    /// Updates the counters.
    fn count(&mut self) {
        let damage = self.archive.damage_counts();
        let totals = &mut self.progress.totals;
        totals.repaired += damage.repaired - self.counted.repaired;
        totals.given_up += damage.given_up - self.counted.given_up;
        let news = (damage.repaired, damage.given_up) != (self.counted.repaired, self.counted.given_up);
        self.counted = damage;
        if news {
            self.note();
        }
    }

    fn publish_progress(&mut self) {
        self.count();
        // The order keeps the numbers of damaged and repaired segments consistent.
        let disks = self.archive.disks().all();
        let disks = disks.iter().map(|disk| (disk.dir().display().to_string(), disk.number()));
        self.status.publish_progress(disks.collect(), &self.progress, self.counted);
    }

    fn note(&mut self) {
        self.noted = (wire::clock::now(), self.progress.totals.read_segments);
        let note = self.progress.encode_to_vec();
        // Without it, the next start only reads some files again.
        if let Err(error) = self.archive.submit_blocking(ArchiveChange::Scrubbed { note }) {
            self.failed("can't save the progress of the scrub", &error);
        }
    }

    fn failed(&self, what: &'static str, error: &ArchiveError) {
        tracing::error!(target: "archive::scrub", archive = %self.archive.dir().display(), %error, what);
        let message = format!("{what}: {error}");
        self.worker.record_error(&message);
        self.status.failed(message);
    }
}

/// A disk that doesn't tell its size counts as a small one.
fn sizes(disks: &[Arc<Disk>]) -> Vec<u64> {
    disks.iter().map(|disk| disk.disk_space().total_bytes().unwrap_or(0)).collect()
}
