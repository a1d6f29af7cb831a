//! The status of scrubbing, for status pages and metrics, and requests for a pass.

use std::collections::BTreeMap;
use std::time::Duration;

use api::status::{Scrub, ScrubTotals};
use archive::{DamageCounts, DiskNumber};
use parking_lot::{Condvar, Mutex};
use service::metrics::Encoder;
use wire::UnixMicros;

use super::plan::{ScrubCounters, ScrubProgress};

/// What the scrub thread shares with the rest of its daemon: it publishes its progress here, and learns of requests and of the stop.
#[derive(Debug, Default)]
pub struct ScrubStatus {
    state: Mutex<State>,
    changed: Condvar,
}

#[derive(Debug, Default)]
struct State {
    /// The status as the API shows it.
    shown: Scrub,
    /// Whether there is a request for a pass that the thread hasn't taken yet.
    asked: bool,
    is_stopping: bool,
}

impl ScrubStatus {
    pub fn snapshot(&self) -> Scrub {
        self.state.lock().shown.clone()
    }

    /// Requests a pass. [`Scrub::asked`] is true until it has ended.
    pub fn ask(&self) {
        let mut state = self.state.lock();
        state.asked = true;
        state.shown.asked = true;
        self.changed.notify_all();
    }

    pub fn encode_metrics(&self, metrics: &mut Encoder) {
        let shown = self.snapshot();
        let single_disk = BTreeMap::from([(shown.disk.clone(), shown.totals)]);
        let disks = if shown.disks.is_empty() { &single_disk } else { &shown.disks };
        let per_disk = |value: fn(&ScrubTotals) -> u64| {
            disks.iter().map(move |(disk, totals)| ([("disk", disk.as_str())], value(totals)))
        };
        metrics
            .counter("holdfast_scrub_read_segments", "Segments read by the scrub.")
            .values(per_disk(|totals| totals.read_segments));
        metrics
            .counter("holdfast_scrub_read_bytes", "Bytes read by the scrub.")
            .values(per_disk(|totals| totals.read_bytes));
        metrics.counter("holdfast_scrub_bad", "Files found damaged.").values(per_disk(|totals| totals.bad));
        metrics
            .counter("holdfast_scrub_missing", "Files found missing.")
            .values(per_disk(|totals| totals.missing));
        metrics
            .counter("holdfast_scrub_failing", "Files that the disk could not read.")
            .values(per_disk(|totals| totals.failing));
        let whole_archive = |value: u64| [([("disk", shown.disk.as_str())], value)];
        metrics
            .counter("holdfast_scrub_repaired", "Damaged segments that were repaired.")
            .values(whole_archive(shown.totals.repaired));
        metrics
            .counter("holdfast_scrub_given_up", "Damaged segments of which no intact copy exists.")
            .values(whole_archive(shown.totals.given_up));
        metrics
            .gauge("holdfast_scrub_wanted", "Damaged segments that wait for repair.")
            .values(whole_archive(shown.wanted));
        metrics
            .gauge("holdfast_scrub_late", "1 while the scrub can't verify the archive within scrub_days.")
            .values(whole_archive(shown.late.into()));
        metrics
            .gauge("holdfast_scrub_ended_seconds", "Unix time when the last complete scrub ended.")
            .values(whole_archive(shown.ended_us.0.unsigned_abs() / 1_000_000));
    }

    /// Updates the status. `disks` has the folder and the number of each disk, with the archive's own disk first.
    pub(crate) fn publish_progress(
        &self,
        disks: Vec<(String, DiskNumber)>,
        progress: &ScrubProgress,
        damage: DamageCounts,
    ) {
        let mut state = self.state.lock();
        let late = state.shown.late;
        let detail = std::mem::take(&mut state.shown.detail);
        state.shown = Scrub {
            disk: disks.first().map(|(dir, _)| dir.clone()).unwrap_or_default(),
            disks: if disks.len() > 1 { by_disk(disks, progress) } else { BTreeMap::new() },
            totals: progress.totals.into(),
            wanted: damage.wanted,
            away: damage.away,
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

    /// Shows whether the period can't be kept. Returns `true` if that has changed.
    pub(crate) fn set_late(&self, late: bool) -> bool {
        late != std::mem::replace(&mut self.state.lock().shown.late, late)
    }

    /// Shows the latest failure in the status.
    pub(crate) fn set_failure(&self, detail: String) {
        self.state.lock().shown.detail = detail;
    }

    /// Takes a request for a pass, if there is one.
    pub(crate) fn take_request(&self) -> bool {
        std::mem::take(&mut self.state.lock().asked)
    }

    /// Waits for `timeout` or until a pass or the stop is requested. Returns `false` when the thread has to stop.
    pub(crate) fn wait(&self, timeout: Duration) -> bool {
        let idle = |state: &mut State| !state.asked && !state.is_stopping;
        let mut state = self.state.lock();
        self.changed.wait_while_for(&mut state, idle, timeout);
        !state.is_stopping
    }

    /// Pauses for `length`, even if a pass is requested meanwhile. Returns `false` when the thread has to stop.
    pub(crate) fn sleep(&self, length: Duration) -> bool {
        let mut state = self.state.lock();
        self.changed.wait_while_for(&mut state, |state| !state.is_stopping, length);
        !state.is_stopping
    }

    pub(crate) fn is_stopping(&self) -> bool {
        self.state.lock().is_stopping
    }

    /// Tells the thread to stop, and ends its waits.
    pub(crate) fn stop(&self) {
        self.state.lock().is_stopping = true;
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
