//! Tracks which cameras answer probes, and for how long the path to them has been up.
//!
//! The caller probes each camera regularly (RTSP OPTIONS without credentials) and passes in every answer and
//! every timeout.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use crate::evidence::{CameraProbeResult, CameraProbeResults};
use crate::ids::{CameraId, HostId, PathId, SiteId};
use crate::time::BootInstant;

/// The longest pause between two answers that the host's own lateness explains.
pub const EXCUSED_PAUSE_MAX: Duration = Duration::from_secs(5);

/// The reachability of one site's cameras from one host.
#[derive(Clone, Debug)]
pub struct CameraReachability {
    site: SiteId,
    host: HostId,
    path: PathId,
    through_gateway: bool,
    /// After this time without any answer the path counts as down.
    break_after: Duration,
    /// Since when the path has been up, and the time of the last answer.
    path_up: Option<(BootInstant, BootInstant)>,
    late_at: Option<BootInstant>,
    /// A drill simulates that the path is cut.
    cut_simulated: bool,
    // Shared with the reports, since it rarely changes.
    cameras: Arc<BTreeMap<CameraId, CameraProbeResult>>,
}

impl CameraReachability {
    /// `break_after` is the probe interval plus the probe timeout: any longer interruption is noticed. It
    /// must be at most half of [`Timers::short_silence_min`](crate::detector::DetectorTimers).
    pub fn new(site: SiteId, host: HostId, path: PathId, break_after: Duration) -> Self {
        Self {
            site,
            host,
            path,
            through_gateway: false,
            break_after,
            path_up: None,
            late_at: None,
            cut_simulated: false,
            cameras: Arc::default(),
        }
    }

    /// For probes that go through a gateway, whose line is the path.
    #[must_use]
    pub fn through_gateway(self) -> Self {
        Self { through_gateway: true, ..self }
    }

    /// A camera answered a probe, or (`None`) didn't answer in time.
    pub fn handle_answer(&mut self, now: BootInstant, camera: &CameraId, answer: Option<CameraProbeResult>) {
        if self.cut_simulated {
            return;
        }
        let Some(answer) = answer else {
            if self.cameras.contains_key(camera) {
                Arc::make_mut(&mut self.cameras).remove(camera);
            }
            return;
        };
        let since = match self.path_up {
            Some((since, last)) if self.has_held(last, now) => since,
            _ => now,
        };
        self.path_up = Some((since, now));
        if self.cameras.get(camera) != Some(&answer) {
            Arc::make_mut(&mut self.cameras).insert(camera.clone(), answer);
        }
    }

    /// When the host was last late with its questions or their answers. That is no interruption of the path. Its own vote,
    /// which a quick takeover needs, waits for the same reason.
    pub fn set_late_at(&mut self, late_at: Option<BootInstant>) {
        self.late_at = late_at;
    }

    /// Sets the longest pause between two answers, for a line whose round trip is longer than the probes' interval.
    pub fn set_break_after(&mut self, break_after: Duration) {
        self.break_after = break_after;
    }

    fn has_held(&self, last_answer: BootInstant, now: BootInstant) -> bool {
        let excused_until = self.late_at.map_or(last_answer, |late| late.max(last_answer));
        now.since(excused_until) <= self.break_after
            && now.since(last_answer) <= EXCUSED_PAUSE_MAX.max(self.break_after)
    }

    /// Simulates that the path is cut, or ends the simulation. The path then counts as newly opened.
    pub fn simulate_path_failure(&mut self, hidden: bool) {
        if self.cut_simulated != hidden {
            (self.cut_simulated, self.path_up, self.cameras) = (hidden, None, Arc::default());
        }
    }

    /// The report to send after every round of probes, even if no camera answers.
    pub fn report(&self, now: BootInstant) -> CameraProbeResults {
        let held = self.path_up.filter(|(_, last)| self.has_held(*last, now));
        CameraProbeResults {
            site: self.site.clone(),
            host: self.host.clone(),
            path: self.path.clone(),
            through_gateway: self.through_gateway,
            path_up_for: held.map(|(since, last)| last.since(since)),
            age: held.map_or(Duration::ZERO, |(_, last)| now.since(last)),
            cameras: if held.is_some() { self.cameras.clone() } else { Arc::default() },
        }
    }

    /// The cameras that answered their last probe.
    pub fn answering(&self) -> &BTreeMap<CameraId, CameraProbeResult> {
        &self.cameras
    }
}
