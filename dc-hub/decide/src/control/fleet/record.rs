//! The fleet's part of the control log's state.

use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use catalog::settings::{SettingsReport, SiteSettings};
use catalog::{CameraSettings, ChangeId};
use serde::{Deserialize, Serialize};

use super::history::{Fingerprint, Revision};
use super::settings::{Profile, SitePlan};
use crate::control::retention::Limit;
use crate::control::spec::BitsPerSecond;
use crate::ids::SiteId;

/// Begins a password that is sealed with the [`FleetKey`] and not for its site.
pub const HELD_PASSWORD_MARK: &str = "fleet:";

/// Seals the passwords of cameras whose site has no key yet, and makes fingerprints. No backup has it.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct FleetKey(pub [u8; 32]);

impl fmt::Debug for FleetKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("FleetKey(..)")
    }
}

/// Copied for every change, so its parts are shared.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FleetRecord {
    pub(in crate::control) key: Option<FleetKey>,
    pub(in crate::control) profiles: Arc<Vec<Profile>>,
    pub(in crate::control) sites: Arc<BTreeMap<SiteId, Arc<PlannedSite>>>,
    pub(in crate::control) reports: Arc<BTreeMap<SiteId, Arc<SettingsReport>>>,
    /// Oldest first. The latest revision always stays.
    pub(in crate::control) history: VecDeque<Arc<Revision>>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlannedSite {
    pub plan: SitePlan,
    /// Of `plan.resolved.site`; 0 if nothing was ever set. Taken from the leader's clock, so that a log that was restored
    /// from a backup doesn't use a number again for other settings.
    pub settings_revision: u64,
    /// Cameras that wait for the site's catalog, by id.
    pub held: BTreeMap<String, CameraSettings>,
    /// By camera id.
    pub fingerprints: BTreeMap<String, Fingerprint>,
    /// The changes of its cameras whose outcome is of interest.
    pub queued: Vec<ChangeId>,
}

impl PlannedSite {
    /// The site has to confirm its settings again.
    pub(in crate::control) fn revise_settings(&mut self, now: wire::UnixMicros) {
        let time = u64::try_from(now.0).unwrap_or(0);
        self.settings_revision = self.settings_revision.saturating_add(1).max(time);
    }
}

impl FleetRecord {
    pub fn is_empty(&self) -> bool {
        self.history.is_empty() && self.reports.is_empty()
    }

    /// 0 before the first change.
    pub fn revision(&self) -> u64 {
        self.history.back().map_or(0, |revision| revision.number)
    }

    /// `None` before the first change, and after a restore.
    pub fn key(&self) -> Option<FleetKey> {
        self.key
    }

    pub fn profiles(&self) -> &[Profile] {
        &self.profiles
    }

    /// The limit on the age that the profile `retention-everywhere` still gives to each site as a rule of its own, because it was
    /// written by 0.5.0. Such a rule wins over the hub's default.
    pub fn copied_default_age(&self) -> Option<Limit<Duration>> {
        self.profiles[Profile::position_of_default(&self.profiles)?].settings.hub.age
    }

    /// Also those that haven't joined.
    pub fn sites(&self) -> &Arc<BTreeMap<SiteId, Arc<PlannedSite>>> {
        &self.sites
    }

    pub fn site(&self, site: &SiteId) -> Option<&PlannedSite> {
        self.sites.get(site).map(Arc::as_ref)
    }

    /// With a revision that changes when they do, and when a wait for them ends. `None` if nothing was ever set for the site.
    pub fn site_settings(&self, site: &SiteId) -> Option<(u64, &SiteSettings)> {
        let planned = self.site(site).filter(|planned| planned.settings_revision > 0)?;
        Some((planned.settings_revision, &planned.plan.resolved.site))
    }

    pub fn priority(&self, site: &SiteId) -> Option<u8> {
        self.site(site)?.plan.resolved.priority
    }

    /// The rate of the site's line, if the fleet states it.
    pub fn uplink(&self, site: &SiteId) -> Option<BitsPerSecond> {
        self.site(site)?.plan.resolved.uplink()
    }

    pub fn report(&self, site: &SiteId) -> Option<&SettingsReport> {
        self.reports.get(site).map(Arc::as_ref)
    }

    pub fn reports(&self) -> impl Iterator<Item = (&SiteId, &SettingsReport)> {
        self.reports.iter().map(|(site, report)| (site, report.as_ref()))
    }

    /// Oldest first.
    pub fn history(&self) -> &VecDeque<Arc<Revision>> {
        &self.history
    }
}
