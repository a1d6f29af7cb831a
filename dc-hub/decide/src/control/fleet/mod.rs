//! What operators have described for their sites: profiles, each site's settings, and cameras that wait for a site to join.
//! Labels, the hub's retention and the cameras of joined sites stay where they are without a fleet. See `docs/design/fleet.md`.

mod command;
mod history;
mod record;
mod settings;

pub use command::{CameraChanges, FleetCommand, FleetRefusal, RevisionPart, SiteChange};
pub use history::{Fingerprint, HISTORY_BYTES_MAX, HISTORY_ITEMS_MAX, REVISIONS_MAX, ReplacedSite, Revision};
pub use record::{FleetKey, FleetRecord, HELD_PASSWORD_MARK, PlannedSite};
pub use settings::{DEFAULT_PRIORITY, Labels, Profile, Settings, SitePlan};
