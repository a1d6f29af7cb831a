//! How well each site was recorded in a period.

mod table;
#[cfg(test)]
mod tests;
mod words;

use std::cmp::Reverse;
use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::{SiteId, UnixMicros};

use crate::footage::Period;

/// Lengths of time are summed over the main streams of the cameras, unless stated otherwise.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct RecordingReport {
    #[serde(flatten)]
    pub range: Period,
    /// The worst first.
    pub sites: Vec<ReportedSite>,
    /// Those of the sites whose machine is revoked now. Footage that only such a machine has counts as missing.
    #[schema(value_type = Vec<String>)]
    pub revoked: Vec<SiteId>,
    /// A node didn't answer, so only the last drill of each site and kind is sure to be listed.
    pub drills_incomplete: bool,
    /// As it is now, whatever the period.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub kept_longer: Vec<crate::status::KeptLonger>,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct ReportedSite {
    #[schema(value_type = String)]
    pub site: SiteId,
    /// Its label `name`.
    pub name: Option<String>,
    /// By id, of the cameras that have a name.
    #[serde(default)]
    pub camera_names: BTreeMap<String, String>,
    /// Whether it hadn't begun to record in the period, or had closed before. It lacks nothing then.
    #[serde(default)]
    pub out_of_service: bool,
    /// Those that were to be recorded in the period.
    pub cameras: usize,
    /// From 0 to 1: `recorded_s` of the sum of it, `missing_s` and `unknown_s`. Null if that sum is 0.
    pub recorded_share: Option<f64>,
    /// By the site or a standby, wherever the footage is now, and also if it has expired.
    pub recorded_s: f64,
    /// Not recorded, or lost before its time.
    pub missing_s: f64,
    /// Neither recorded nor missing: the site hasn't told, or a node that is down keeps it.
    pub unknown_s: f64,
    /// The part of `missing_s` and `unknown_s` in which another stream of the camera was recorded, as by a standby on a thin line.
    #[serde(default)]
    pub recorded_instead_s: f64,
    /// From 0 to 1: how much of the period counts, on average over `cameras`. The rest wasn't to be recorded, as outside a camera's
    /// hours or before it existed, or is too recent. Null if there are no cameras.
    #[serde(default)]
    pub counted_share: Option<f64>,
    /// The part of `recorded_s` whose footage is known to be at the hub, or to have been there until it expired.
    #[serde(default)]
    pub off_site_s: f64,
    /// The start of the oldest footage that the hub or the site has now, whatever the period.
    #[serde(default)]
    #[schema(value_type = Option<i64>)]
    pub oldest_us: Option<UnixMicros>,
    /// The figures of each of `cameras`.
    #[serde(default)]
    pub by_camera: Vec<ReportedCamera>,
    /// All of `missing_s`, the largest part first.
    pub causes: Vec<CauseTotal>,
    /// The 20 worst, or 5,000 if one site is asked for: those that go on first, then the longest.
    pub gaps: Vec<ReportedGap>,
    pub gaps_more: usize,
    /// As many of the worst times of `unknown_s`.
    pub unknown: Vec<ReportedGap>,
    pub unknown_more: usize,
    /// As many of the first. Those of drills are left out.
    pub takeovers: Vec<ReportedTakeover>,
    pub takeovers_more: usize,
    /// The length of all takeovers by the clock, not summed over cameras.
    pub takeovers_s: f64,
    /// Those that began in the period, in order.
    pub drills: Vec<ReportedDrill>,
    /// How long the site could record without the hub before footage is lost, as it said last.
    pub storage_days: Option<f64>,
}

/// One camera's part of the figures of its site.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ReportedCamera {
    pub camera: String,
    pub recorded_s: f64,
    pub missing_s: f64,
    pub unknown_s: f64,
    pub off_site_s: f64,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct CauseTotal {
    /// For example `camera_down`.
    pub cause: String,
    pub missing_s: f64,
}

/// What one outage has left in the cameras of a site.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct ReportedGap {
    #[serde(flatten)]
    pub period: Period,
    pub cameras: Vec<String>,
    /// Null if it isn't known whether they were recorded.
    pub cause: Option<String>,
    pub detail: String,
    /// It lasts to the end of the period.
    pub ongoing: bool,
    /// Another stream of the cameras that was recorded meanwhile.
    pub recorded_instead: Option<String>,
}

/// A time that only a standby has recorded.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct ReportedTakeover {
    #[serde(flatten)]
    pub period: Period,
    pub cameras: usize,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct ReportedDrill {
    pub id: String,
    #[schema(value_type = i64)]
    pub begun_us: UnixMicros,
    /// Null until it is measured.
    pub ok: Option<bool>,
}

impl RecordingReport {
    #[must_use]
    pub fn worst_first(mut self) -> Self {
        self.sites.sort_by_cached_key(|site| {
            // The bits of numbers that aren't negative have their order.
            let share = site.recorded_share.unwrap_or(1.0).to_bits();
            let others = (site.failed_drills(), site.recorded_share.is_none(), site.takeover_count());
            (site.out_of_service, share, Reverse((site.missing_s.to_bits(), others)), site.site.clone())
        });
        self
    }

    /// Whether all is known to be recorded, and no drill failed.
    pub fn is_well(&self) -> bool {
        let is_well = |site: &ReportedSite| site.is_complete() && site.failed_drills() == 0;
        let has_site = self.sites.is_empty() || self.in_service().next().is_some();
        has_site && self.in_service().all(is_well) && !self.drills_incomplete
    }

    fn in_service(&self) -> impl Iterator<Item = &ReportedSite> {
        self.sites.iter().filter(|site| !site.out_of_service)
    }
}

impl ReportedSite {
    /// With nothing to record.
    pub fn new(site: SiteId) -> Self {
        Self {
            site,
            name: None,
            camera_names: BTreeMap::new(),
            out_of_service: false,
            cameras: 0,
            recorded_share: None,
            recorded_s: 0.0,
            missing_s: 0.0,
            unknown_s: 0.0,
            recorded_instead_s: 0.0,
            counted_share: None,
            off_site_s: 0.0,
            oldest_us: None,
            by_camera: Vec::new(),
            causes: Vec::new(),
            gaps: Vec::new(),
            gaps_more: 0,
            unknown: Vec::new(),
            unknown_more: 0,
            takeovers: Vec::new(),
            takeovers_more: 0,
            takeovers_s: 0.0,
            drills: Vec::new(),
            storage_days: None,
        }
    }

    /// Whether there is footage, and none is missing or not known.
    pub fn is_complete(&self) -> bool {
        self.recorded_s > 0.0 && self.missing_s == 0.0 && self.unknown_s == 0.0
    }

    pub fn gap_count(&self) -> usize {
        self.gaps.len() + self.gaps_more
    }

    pub fn takeover_count(&self) -> usize {
        self.takeovers.len() + self.takeovers_more
    }

    pub fn failed_drills(&self) -> usize {
        self.drills.iter().filter(|drill| drill.ok == Some(false)).count()
    }

    /// Rounded down to hundredths, so that 100 means all. `None` if nothing is known to be recorded or missing.
    pub fn recorded_percent(&self) -> Option<f64> {
        let share = self.recorded_share.filter(|_| self.recorded_s + self.missing_s > 0.0)?;
        Some(percent(share))
    }

    /// How much of the recorded time is off site, rounded down to hundredths. `None` if nothing is recorded.
    pub fn off_site_percent(&self) -> Option<f64> {
        (self.recorded_s > 0.0).then(|| percent(self.off_site_s / self.recorded_s))
    }

    /// How much of the period counts, rounded down to hundredths.
    pub fn counted_percent(&self) -> Option<f64> {
        self.counted_share.map(percent)
    }
}

fn percent(share: f64) -> f64 {
    (share * 10_000.0).floor() / 100.0
}
