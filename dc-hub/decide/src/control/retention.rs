//! For how long the hub keeps footage: a default, and rules for single sites and cameras.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::storage::NodeRetention;
use crate::ids::{CameraId, SiteId};

/// Cameras of one site that have a rule of their own.
pub const CAMERA_RULES_MAX: usize = 256;
/// Changes in one command.
pub const RETENTION_CHANGES_MAX: usize = 2048;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Limit<T> {
    AtMost(T),
    Unlimited,
}

/// Limits for each camera. Where one is `None`, that of the next wider rule applies.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RetentionRule {
    pub age: Option<Limit<Duration>>,
    pub bytes: Option<Limit<u64>>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RetentionScope {
    /// Takes the place of the nodes' configuration.
    Default,
    Site(SiteId),
    Camera(CameraId),
    /// The default, which also replaces the [copies](super::fleet::FleetRecord::copied_default_age) that sites have of an earlier one.
    DefaultAndCopies,
}

/// Replaces a rule. An empty rule removes it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RetentionChange {
    pub scope: RetentionScope,
    pub rule: RetentionRule,
}

/// What operators have stated.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RetentionRules {
    pub default: RetentionRule,
    pub sites: BTreeMap<SiteId, Arc<SiteRules>>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SiteRules {
    pub site: RetentionRule,
    pub cameras: BTreeMap<CameraId, RetentionRule>,
}

/// The limits that apply to the cameras of a site.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SiteRetention {
    pub cameras: BTreeMap<CameraId, NodeRetention>,
    pub other_cameras: NodeRetention,
}

impl<T> Limit<T> {
    pub fn at_most(self) -> Option<T> {
        match self {
            Self::AtMost(most) => Some(most),
            Self::Unlimited => None,
        }
    }
}

impl RetentionRule {
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// `wider`, with the limits that this rule states.
    pub fn over(self, wider: NodeRetention) -> NodeRetention {
        NodeRetention {
            age_max: self.age.map_or(wider.age_max, Limit::at_most),
            bytes_max: self.bytes.map_or(wider.bytes_max, Limit::at_most),
            ..wider
        }
    }
}

impl RetentionRules {
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// `configured` is what the nodes' files say.
    pub fn of_site(&self, site: &SiteId, configured: NodeRetention) -> SiteRetention {
        let default = self.default.over(configured);
        let Some(rules) = self.sites.get(site) else {
            return SiteRetention { cameras: BTreeMap::new(), other_cameras: default };
        };
        let other_cameras = rules.site.over(default);
        let cameras = rules.cameras.iter().map(|(camera, rule)| (camera.clone(), rule.over(other_cameras)));
        SiteRetention { cameras: cameras.collect(), other_cameras }
    }
}

impl SiteRetention {
    pub fn of(&self, camera: &CameraId) -> NodeRetention {
        self.cameras.get(camera).copied().unwrap_or(self.other_cameras)
    }

    /// The limits that delete today what these will after `time`.
    #[must_use]
    pub fn aged_by(mut self, time: Duration) -> Self {
        for limits in self.cameras.values_mut().chain([&mut self.other_cameras]) {
            limits.age_max = limits.age_max.map(|age| age.saturating_sub(time));
            limits.age_min = limits.age_min.saturating_sub(time);
        }
        self
    }

    /// Keeps whatever one of both does.
    #[must_use]
    pub fn widened_by(&self, other: &Self) -> Self {
        let named = self.cameras.keys().chain(other.cameras.keys());
        Self {
            cameras: named.map(|id| (id.clone(), self.of(id).widened_by(other.of(id)))).collect(),
            other_cameras: self.other_cameras.widened_by(other.other_cameras),
        }
    }
}
