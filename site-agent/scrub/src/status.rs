//! The status of scrubbing, for status pages and metrics, and requests for a pass.

use std::collections::BTreeMap;
use std::time::Duration;

use api::status::{Scrub, ScrubTotals};
use parking_lot::{Condvar, Mutex};
use service::metrics::Encoder;
use wire::UnixMicros;

use super::plan::{ScrubCounters, ScrubProgress};
use archive::{DamageCounts, DiskNumber};

#[derive(Debug, Default)]
pub struct ScrubStatus {
    state: Mutex<State>,
    changed: Condvar,
}

#[derive(Debug, Default)]
struct State {
    shown: Scrub,
    asked: bool,
    ending: bool,
}

impl ScrubStatus {
    pub fn snapshot(&self) -> Scrub {
        self.state.lock().shown.clone()
    }

    /// Requests a pass. [`Scrub::asked`] is true until it has ended.
    pub fn ask(&self) {
        let mut state = self.state.lock();
        (state.asked, state.shown.asked) = (true, true);
        self.changed.notify_all();
    }

    pub fn encode_metrics(&self, metrics: &mut Encoder) {
        let shown = self.snapshot();
        let only = BTreeMap::from([(shown.disk.clone(), shown.totals)]);
        let disks = if shown.disks.is_empty() { &only } else { &shown.disks };
        let each = |value: fn(&ScrubTotals) -> u64| {
            disks.iter().map(move |(disk, totals)| ([("disk", disk.as_str())], value(totals)))
        };
        metrics
            .counter("holdfast_scrub_read_segments", "Segments read by the scrub.")
            .values(each(|totals| totals.read_segments));
        metrics
            .counter("holdfast_scrub_read_bytes", "Bytes read by the scrub.")
            .values(each(|totals| totals.read_bytes));
        metrics.counter("holdfast_scrub_bad", "Files found damaged.").values(each(|totals| totals.bad));
        metrics
            .counter("holdfast_scrub_missing", "Files found missing.")
            .values(each(|totals| totals.missing));
        metrics
            .counter("holdfast_scrub_failing", "Files that the disk could not read.")
            .values(each(|totals| totals.failing));
        let archive = |value: u64| [([("disk", shown.disk.as_str())], value)];
        metrics
            .counter("holdfast_scrub_repaired", "Damaged segments that were repaired.")
            .values(archive(shown.totals.repaired));
        metrics
            .counter("holdfast_scrub_given_up", "Damaged segments of which no intact copy exists.")
            .values(archive(shown.totals.given_up));
        metrics
            .gauge("holdfast_scrub_wanted", "Damaged segments that wait for repair.")
            .values(archive(shown.wanted));
        metrics
            .gauge("holdfast_scrub_late", "1 while the scrub can't verify the archive within scrub_days.")
            .values(archive(shown.late.into()));
        metrics
            .gauge("holdfast_scrub_ended_seconds", "Unix time when the last complete scrub ended.")
            .values(archive(shown.ended_us.0.unsigned_abs() / 1_000_000));
    }

    /// Updates the status. The archive's own disk is the first.
    pub(crate) fn publish_progress(
        &self,
        disks: Vec<(String, DiskNumber)>,
        progress: &ScrubProgress,
        damage: DamageCounts,
    ) {
        let mut state = self.state.lock();
        let (late, detail) = (state.shown.late, std::mem::take(&mut state.shown.detail));
        state.shown = Scrub {
            disk: disks.first().map(|(dir, _)| dir.clone()).unwrap_or_default(),
            disks: if disks.len() > 1 { by_disk(disks, progress) } else { BTreeMap::new() },
            totals: progress.totals.into(),
            wanted: damage.wanted,
            pass: progress.pass,
            asked: progress.asked || state.asked,
            began_us: UnixMicros(progress.began_us),
            pass_segments: progress.segments,
            pass_bytes: progress.bytes,
            ended_us: UnixMicros(progress.ended_us),
            late,
            detail,
        };
    }

    /// Returns `true` if this has changed.
    pub(crate) fn set_late(&self, late: bool) -> bool {
        late != std::mem::replace(&mut self.state.lock().shown.late, late)
    }

    pub(crate) fn failed(&self, detail: String) {
        self.state.lock().shown.detail = detail;
    }

    /// Takes a request for a pass, if there is one.
    pub(crate) fn take_request(&self) -> bool {
        std::mem::take(&mut self.state.lock().asked)
    }

    /// Waits for `patience` or until there is something to do. Returns `false` when the thread has to stop.
    pub(crate) fn wait(&self, patience: Duration) -> bool {
        let idle = |state: &mut State| !state.asked && !state.ending;
        let mut state = self.state.lock();
        self.changed.wait_while_for(&mut state, idle, patience);
        !state.ending
    }

    /// Pauses for `length`. Returns `false` when the thread has to stop.
    pub(crate) fn rest(&self, length: Duration) -> bool {
        let mut state = self.state.lock();
        self.changed.wait_while_for(&mut state, |state| !state.ending, length);
        !state.ending
    }

    pub(crate) fn is_stopping(&self) -> bool {
        self.state.lock().ending
    }

    pub(crate) fn end(&self) {
        self.state.lock().ending = true;
        self.changed.notify_all();
    }
}

fn by_disk(disks: Vec<(String, DiskNumber)>, progress: &ScrubProgress) -> BTreeMap<String, ScrubTotals> {
    disks.into_iter().map(|(dir, disk)| (dir, progress.of_disk(disk).into())).collect()
}

impl From<ScrubCounters> for ScrubTotals {
    fn from(stored: ScrubCounters) -> Self {
        let ScrubCounters { read_segments, read_bytes, bad, missing, failing, repaired, given_up } = stored;
        Self { read_segments, read_bytes, bad, missing, failing, repaired, given_up }
    }
}
