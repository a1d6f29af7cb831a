//! The schema of a site's file. All keys are optional here, so that all problems can be reported at once; [`super::site_check`]
//! validates them.

use archive::settings::disks::DiskSection;
use modules::ModuleSection;
use recorder::settings::sections::CameraSection;
use recorder::settings::standby::StandbySection;
use sender::settings::{LimitSection, WindowSection};
use serde::Deserialize;
use service::config::HttpSection;
use service::config::identity::IdentitySection;
use service::config::values::{Flag, Integer, Number, Text};

/// Every section of a site's file, as an example path.
pub const SITE_SECTIONS: &[&str] = &[
    "",
    "site",
    "identity",
    "hub",
    "uplink",
    "uplink.path[0]",
    "uplink.limit[0]",
    "uplink.window[0]",
    "archive",
    "archive.disk[0]",
    "http",
    "rtsp",
    "event_token[0]",
    "watch_token[0]",
    "standby",
    "camera[0]",
    "camera[0].stream[0]",
    "module[0]",
    "host[0]",
    "host[0].camera[0]",
    "host[0].camera[0].stream[0]",
    "fleet",
    "pair",
];

#[derive(Deserialize, Default)]
#[serde(expecting = "sections such as [site]", default)]
pub(super) struct SiteFile {
    pub(super) site: Option<SiteSection>,
    pub(super) identity: Option<IdentitySection>,
    pub(super) hub: Option<HubSection>,
    pub(super) uplink: Option<UplinkSection>,
    pub(super) archive: Option<ArchiveSection>,
    pub(super) http: Option<HttpSection>,
    pub(super) rtsp: Option<rtsp::Section>,
    pub(super) event_token: Option<Vec<super::device_tokens::EventTokenSection>>,
    pub(super) watch_token: Option<Vec<super::device_tokens::WatchTokenSection>>,
    pub(super) standby: Option<StandbySection>,
    pub(super) camera: Option<Vec<CameraSection>>,
    pub(super) module: Option<Vec<ModuleSection>>,
    pub(super) host: Option<Vec<HostSection>>,
    pub(super) fleet: Option<FleetSection>,
    pub(super) pair: Option<super::pair::PairSection>,
}

#[derive(Clone, Copy, Deserialize, Default)]
#[serde(expecting = "a section, [fleet]", default)]
pub(super) struct FleetSection {
    pub(super) keep_days_min: Option<Number>,
    pub(super) shorten_after_s: Option<Integer>,
    pub(super) unlock: Option<Flag>,
    pub(super) restarts_per_hour: Option<Integer>,
}

#[derive(Deserialize, Default)]
#[serde(expecting = "a section, [[host]]", default)]
pub(super) struct HostSection {
    pub(super) site: Option<Text>,
    pub(super) when: Option<Text>,
    pub(super) camera: Option<Vec<CameraSection>>,
}

#[derive(Deserialize, Default)]
#[serde(expecting = "a section, [site]", default)]
pub(super) struct SiteSection {
    pub(super) id: Option<Text>,
    pub(super) name: Option<Text>,
    pub(super) time_zone: Option<Text>,
}

#[derive(Deserialize, Default)]
#[serde(expecting = "a section, [hub]", default)]
pub(super) struct HubSection {
    pub(super) address: Option<Text>,
    pub(super) proxy: Option<Text>,
}

#[derive(Deserialize, Default)]
#[serde(expecting = "a section, [uplink]", default)]
pub(super) struct UplinkSection {
    pub(super) congestion: Option<Text>,
    pub(super) transport: Option<Text>,
    pub(super) rate_mbit_max: Option<Number>,
    pub(super) path: Option<Vec<PathSection>>,
    pub(super) limit: Option<Vec<LimitSection>>,
    pub(super) window: Option<Vec<WindowSection>>,
}

#[derive(Deserialize, Default)]
#[serde(expecting = "a section, [[uplink.path]]", default)]
pub(super) struct PathSection {
    pub(super) name: Option<Text>,
    pub(super) interface: Option<Text>,
    pub(super) budget_gb: Option<Number>,
    pub(super) budget_day: Option<Integer>,
}

#[derive(Deserialize, Default)]
#[serde(expecting = "a section, [archive]", default)]
pub(super) struct ArchiveSection {
    pub(super) dir: Option<Text>,
    pub(super) disk: Option<Vec<DiskSection>>,
    pub(super) segment_s: Option<Integer>,
    pub(super) fragment_ms: Option<Integer>,
    pub(super) keep_days_max: Option<Number>,
    pub(super) keep_gb_max: Option<Number>,
    pub(super) free_low_mb: Option<Integer>,
    pub(super) unacked: Option<Text>,
    pub(super) scrub_days: Option<Number>,
    pub(super) restore: Option<Text>,
    pub(super) restore_mbit_max: Option<Number>,
    pub(super) encrypt: Option<Flag>,
    pub(super) recovery_fingerprint: Option<Text>,
}
