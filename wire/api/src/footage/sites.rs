//! All sites at a glance.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::{SiteId, UnixMicros};

use super::bars::BarSpan;
use super::cameras::Footage;
use crate::status::SiteOutlook;

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct SiteList {
    pub sites: Vec<SiteSummary>,
    /// How many match, on all pages together.
    pub total: usize,
    /// The `cursor` of the next page.
    pub next: Option<String>,
}

/// A site at a glance.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct SiteSummary {
    #[schema(value_type = String)]
    pub site: SiteId,
    pub state: SiteState,
    /// Since when: Unix time in microseconds.
    #[schema(value_type = Option<i64>)]
    pub since_us: Option<UnixMicros>,
    /// The state in a sentence.
    pub description: String,
    pub cameras: CameraCounts,
    /// Set by an administrator, for example `region`.
    pub labels: BTreeMap<String, String>,
    /// Why its footage may arrive late.
    pub late: Option<String>,
    #[serde(flatten)]
    pub footage: Footage,
    #[serde(flatten)]
    pub figures: SiteFigures,
    /// With `strip`: what differed in the last 24 hours at any camera. What isn't listed was recorded by the site. Missing in the
    /// first minutes after a start.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub strip: Option<Vec<BarSpan>>,
    /// At a site: this machine is only its partner.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_copy: bool,
}

/// The state of a site, the worst first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum SiteState {
    /// Nobody records at least one camera.
    FootageMissing,
    /// Neither the recorder nor the cameras can be reached. The recorder may be recording.
    Dark,
    /// The hub has started a moment ago, the site has never connected, or its keeper doesn't tell whether it has.
    Unknown,
    /// A standby records at least one camera.
    OnStandby,
    /// The site records, and isn't connected to the hub.
    RecordingOffline,
    /// The site is running, but has nothing to record.
    NoCameras,
    Recording,
}

/// Who records the cameras of a site at the moment.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CameraCounts {
    pub total: usize,
    pub by_site: usize,
    pub by_standby: usize,
    pub not_recorded: usize,
    pub unknown: usize,
    /// Outside their hours of recording.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub not_scheduled: Option<usize>,
}

/// Replication, storage and standby of a site. What isn't known is null.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct SiteFigures {
    /// How far the hub is behind: the median for live footage, or the time since the connection was lost. Null while a standby
    /// records in place of a disconnected site.
    pub delay_s: Option<f64>,
    #[serde(flatten)]
    pub outlook: SiteOutlook,
    /// Only a hub knows it.
    pub standby: Option<StandbySummary>,
    /// At a hub: the site's own recorder is known to be dead or stopped.
    #[serde(default)]
    pub recorder_down: bool,
    /// At a hub: the node that it uploads to.
    #[serde(default)]
    pub keeper: Option<String>,
    /// Nodes with footage of it that don't report now. `first`, `last` and `bytes` count what they reported last, if anything.
    #[serde(default)]
    pub silent_nodes: Vec<String>,
    /// Of its agent, as it last said.
    #[serde(default)]
    pub version: Option<String>,
    /// A node of the hub runs a later version.
    #[serde(default)]
    pub outdated: bool,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct StandbySummary {
    pub host: String,
    /// It has authority over the site.
    pub recording: bool,
    /// How many cameras it could record. Null while its node doesn't report.
    pub ready_cameras: Option<usize>,
}

impl SiteFigures {
    /// `since` is when the site connected or disconnected; 0 if it never did.
    pub fn delay_s(is_connected: bool, since: UnixMicros, live_lag_ms: u64) -> Option<f64> {
        match is_connected {
            true => Some(live_lag_ms as f64 / 1000.0),
            false => (since.0 > 0).then(|| wire::clock::wall().since(since).as_secs_f64()),
        }
    }
}

impl CameraCounts {
    /// For a site that is well, although it doesn't record all cameras.
    pub fn describe_hours(&self) -> Option<String> {
        let (paused, total) = (self.not_scheduled?, self.total);
        Some(match total - paused {
            0 => "Outside the hours of recording".to_owned(),
            recorded => format!("Recording {recorded} of {total} cameras, as scheduled"),
        })
    }

    /// The state of a site with these cameras. `is_connected`: to the hub.
    pub fn state(&self, is_connected: bool) -> SiteState {
        match self {
            Self { not_recorded: 1.., .. } => SiteState::FootageMissing,
            Self { unknown: 1.., .. } if is_connected => SiteState::Unknown,
            Self { unknown: 1.., .. } => SiteState::Dark,
            Self { by_standby: 1.., .. } => SiteState::OnStandby,
            Self { total: 0, .. } if !is_connected => SiteState::Unknown,
            Self { total: 0, .. } => SiteState::NoCameras,
            _ if is_connected => SiteState::Recording,
            _ => SiteState::RecordingOffline,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_worst_camera_determines_the_site_state() {
        let state = |by_site, by_standby, not_recorded, unknown, is_connected| {
            let total = by_site + by_standby + not_recorded + unknown;
            CameraCounts { total, by_site, by_standby, not_recorded, unknown, not_scheduled: None }
                .state(is_connected)
        };
        assert_eq!(state(2, 0, 0, 0, true), SiteState::Recording);
        assert_eq!(state(2, 0, 0, 0, false), SiteState::RecordingOffline);
        assert_eq!(state(1, 1, 0, 0, true), SiteState::OnStandby);
        assert_eq!(state(0, 0, 0, 2, false), SiteState::Dark);
        assert_eq!(state(9, 1, 1, 1, true), SiteState::FootageMissing);
        assert_eq!(state(0, 0, 0, 0, true), SiteState::NoCameras);
        assert_eq!(state(0, 0, 0, 0, false), SiteState::Unknown);
    }
}
