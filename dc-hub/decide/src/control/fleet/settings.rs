//! Settings, and how profiles and a site's own ones combine.

use std::collections::BTreeMap;

use access::LabelName;
use catalog::keep::EVERYWHERE_PROFILE;
use catalog::settings::{Decimal, PartnerSettings, SiteSettings};
use serde::{Deserialize, Serialize};

use crate::control::retention::RetentionRule;
use crate::control::spec::BitsPerSecond;

/// Of a site for which none is stated.
pub const DEFAULT_PRIORITY: u8 = 100;

pub type Labels = BTreeMap<LabelName, String>;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Settings {
    /// What the site applies.
    pub site: SiteSettings,
    /// For how long the hub keeps the site's footage.
    pub hub: RetentionRule,
    pub priority: Option<u8>,
    /// The rate of the site's line. Only the hub uses it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub uplink_mbit: Option<Decimal>,
    /// Only a site has one, no profile.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub partner: Option<PartnerSettings>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Profile {
    pub name: String,
    pub labels: Labels,
    pub settings: Settings,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SitePlan {
    pub ignore_profiles: bool,
    pub own: Settings,
    /// `own` over the profiles, as they and the labels were when an operator last changed the site.
    pub resolved: Settings,
}

impl Settings {
    pub fn uplink(&self) -> Option<BitsPerSecond> {
        self.uplink_mbit.map(|mbit| BitsPerSecond((f64::from(mbit) * 1e6).round() as u64))
    }

    /// `wider`, with the keys that these state. A list is one key, and so is the partner with its settings.
    #[must_use]
    pub fn over(&self, wider: &Self) -> Self {
        let (own, other) = (&self.site, &wider.site);
        let mut cameras = other.cameras.clone();
        for (id, camera) in &own.cameras {
            let combined = cameras.entry(id.clone()).or_default();
            *combined = camera.over(combined);
        }
        Self {
            site: SiteSettings {
                time_zone: own.time_zone.as_ref().or(other.time_zone.as_ref()).cloned(),
                footage: own.footage.over(&other.footage),
                cameras,
                rate_mbit_max: own.rate_mbit_max.or(other.rate_mbit_max),
                windows: own.windows.as_ref().or(other.windows.as_ref()).cloned(),
                limits: own.limits.as_ref().or(other.limits.as_ref()).cloned(),
                tier: own.tier.or(other.tier),
                encrypt: own.encrypt.or(other.encrypt),
            },
            hub: RetentionRule {
                age: self.hub.age.or(wider.hub.age),
                bytes: self.hub.bytes.or(wider.hub.bytes),
            },
            priority: self.priority.or(wider.priority),
            uplink_mbit: self.uplink_mbit.or(wider.uplink_mbit),
            partner: self.partner.as_ref().or(wider.partner.as_ref()).cloned(),
        }
    }
}

impl Profile {
    /// Finds the profile whose limit on the age at the hub stands for the hub's default. It is `retention-everywhere`, if that
    /// follows no profile with such a limit, since a default can't win over one.
    pub fn position_of_default(profiles: &[Self]) -> Option<usize> {
        let first =
            profiles.iter().position(|profile| profile.is_everywhere() || profile.settings.hub.age.is_some());
        first.filter(|at| profiles[*at].is_everywhere())
    }

    /// Whether it is `retention-everywhere`, and has no labels.
    pub fn is_everywhere(&self) -> bool {
        self.name == EVERYWHERE_PROFILE && self.labels.is_empty()
    }

    pub fn matches(&self, labels: &Labels) -> bool {
        self.labels.iter().all(|(name, value)| labels.get(name) == Some(value))
    }
}

impl SitePlan {
    /// A later profile wins over an earlier one, and the site's own settings over all.
    #[must_use]
    pub fn resolved_with(self, profiles: &[Profile], labels: &Labels) -> Self {
        let matching = profiles.iter().filter(|profile| !self.ignore_profiles && profile.matches(labels));
        let shared = matching.fold(Settings::default(), |wider, profile| profile.settings.over(&wider));
        Self { resolved: self.own.over(&shared), ..self }
    }
}
