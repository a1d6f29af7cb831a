//! What `fleet.toml` says.

use std::collections::BTreeMap;

use catalog::settings::{Decimal, PartnerSettings, SiteSettings};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::cameras::CameraDefinition;
use crate::retention::RetentionLimit;

pub const SITES_MAX: usize = wire::limits::SITES_OF_FLEET.max;
/// Of all sites together.
pub const CAMERAS_MAX: usize = wire::limits::CAMERAS_OF_FLEET.max;

#[derive(Clone, Copy, Debug, Default, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct ExportFleet {
    /// Include the sites' `camera_networks`.
    pub camera_networks: Option<bool>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct FleetDescription {
    /// Where several apply to a site, a later one wins, key by key. The site's own settings win over all.
    pub profiles: Vec<FleetProfile>,
    pub sites: Vec<FleetSite>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct FleetProfile {
    pub name: String,
    /// It applies to the sites that have all of these labels; if there are none, to every site.
    pub labels: BTreeMap<String, String>,
    pub settings: FleetSettings,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct FleetSite {
    pub id: String,
    /// The label `name` is the site's name for people.
    pub labels: BTreeMap<String, String>,
    /// No profile applies to it.
    pub ignore_profiles: bool,
    pub settings: FleetSettings,
    pub cameras: Vec<FleetCamera>,
    /// The site whose machine records these cameras as well.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub partner: Option<PartnerSettings>,
    /// Where standbys may connect to its cameras, as with `PUT /camera-networks/{site}`. Null leaves that as it is, also
    /// with `prune`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub camera_networks: Option<Vec<String>>,
}

impl FleetProfile {
    /// The name of the profile without labels whose `hub_keep_days_max` is the hub's default.
    pub const EVERYWHERE: &str = catalog::keep::EVERYWHERE_PROFILE;
}

impl FleetSite {
    /// The label that has a site's name for people.
    pub const NAME: &str = "name";
}

/// With a username and no password, the camera keeps the password that it has.
pub type FleetCamera = CameraDefinition;

/// Null is not set.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct FleetSettings {
    /// What the site applies.
    pub site: SiteSettings,
    /// For how long the hub keeps each camera's footage.
    pub hub_keep_days_max: Option<RetentionLimit>,
    pub hub_keep_gb_max: Option<RetentionLimit>,
    /// Sites with higher values get standby capacity first.
    #[schema(maximum = 255)]
    pub priority: Option<u8>,
    /// The upload rate of the site's line, from 0.1 to 100000. A takeover counts on no more, whatever the site measures.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub uplink_mbit: Option<Decimal>,
}
