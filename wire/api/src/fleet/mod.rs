//! The sites of a hub with their cameras and settings, described as a whole.

mod applied;
mod description;
mod import;
mod plan;

pub use applied::{AppliedSetting, SettingSource};
pub use description::{
    CAMERAS_MAX, ExportFleet, FleetCamera, FleetDescription, FleetProfile, FleetSettings, FleetSite,
    SITES_MAX,
};
pub use import::{FILE_BYTES_MAX, FleetImport, ImportFleet, ImportRemark};
pub use plan::{
    ApplyFleet, ChangeAction, ChangeSiteSettings, DeliveryState, FleetChange, FleetHistory, FleetPlan,
    FleetRevision, FleetStatus, RollBackFleet, SiteDelivery, SiteSettingsView, UnprotectedSites,
};
