//! A site's own report about its line.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::proto;

/// Higher rates in a report count as this one: 100 Gbit/s.
const RATE_BPS_MAX: u64 = 100_000_000_000;

/// What a site has measured of the line that it uses now, and what it sends over it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct LineLoad {
    /// What the line has carried, or 0 if it hasn't been measured.
    pub measured_bps: u64,
    /// The line wasn't full then, so it may carry more.
    pub is_lower_bound: bool,
    /// The site's `rate_mbit_max`.
    pub limit_bps: Option<u64>,
    /// The sum of the streams that are to be sent live.
    pub wanted_bps: u64,
    /// Cameras that record such a stream.
    pub cameras: u32,
    /// Those of which some stream fits. If that isn't all of them, the cameras take turns.
    pub cameras_live: u32,
    /// Those of which all live streams fit.
    pub cameras_in_full: u32,
    /// The line stands in for the site's first one.
    pub is_second_line: bool,
}

impl LineLoad {
    /// For this long after a standby has used the line, or an overloaded node has slowed it, a site's measurement may still show that.
    pub const LAGS_FOR: Duration = Duration::from_secs(60);

    /// Makes the figures consistent, whatever was sent.
    pub fn from_report(report: &proto::LineReport, is_second_line: bool) -> Self {
        let cameras_live = report.cameras_live.min(report.cameras);
        Self {
            measured_bps: report.measured_rate.min(RATE_BPS_MAX),
            is_lower_bound: report.is_lower_bound,
            limit_bps: report.limit.map(|limit| limit.min(RATE_BPS_MAX)),
            wanted_bps: report.wanted_rate.min(RATE_BPS_MAX),
            cameras: report.cameras,
            cameras_live,
            cameras_in_full: report.cameras_in_full.min(cameras_live),
            is_second_line,
        }
    }

    /// The rate at which the line itself was full. A measurement near the site's limit has only found that limit.
    pub fn full_at_bps(&self) -> Option<u64> {
        let is_limit = self.limit_bps.is_some_and(|limit| self.measured_bps >= limit / 5 * 4);
        (self.measured_bps > 0 && !self.is_lower_bound && !is_limit).then_some(self.measured_bps)
    }

    /// The most that the site can send, if that is known.
    pub fn rate_bps(&self) -> Option<u64> {
        self.full_at_bps().or(self.limit_bps)
    }

    /// Whether the site's first line has no room for all its live streams. A second line is a problem of its own.
    pub fn is_thin(&self) -> bool {
        !self.is_second_line && self.cameras_in_full < self.cameras
    }
}
