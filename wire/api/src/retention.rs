//! For how long the hub keeps the footage of each site and camera.

use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

pub use crate::status::DoomedFootage;
use crate::status::RetentionLimits;

pub const DAYS_RANGE: RangeInclusive<f64> = 0.0001..=36_500.0;
pub const GB_RANGE: RangeInclusive<f64> = 0.01..=1_000_000.0;

/// A number, or `"unlimited"`.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(untagged, expecting = "a number or \"unlimited\"")]
pub enum RetentionLimit {
    AtMost(f64),
    None(NoLimit),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum NoLimit {
    Unlimited,
}

/// Limits for each camera in its scope. Where one is null, that of the site applies, and then the default.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct RetentionRule {
    /// Null: the hub's default, which takes the place of `[vault]` in the nodes' files.
    pub site: Option<String>,
    /// Null: all cameras of the site.
    pub camera: Option<String>,
    /// Older footage is deleted: 0.0001 to 36,500.
    pub days: Option<RetentionLimit>,
    /// Beyond this size a camera's oldest footage is deleted, but none younger than `vault.keep_days_min`: 0.01 to 1,000,000.
    pub gb: Option<RetentionLimit>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct RetentionRuleView {
    /// Null for the default.
    pub site: Option<String>,
    pub camera: Option<String>,
    /// As stated.
    pub days: Option<RetentionLimit>,
    pub gb: Option<RetentionLimit>,
    /// Together with the wider rules.
    pub applied: RetentionLimits,
}

/// The hub's retention. Holds win over all of it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct RetentionList {
    /// The default first. Each site comes before its cameras.
    pub rules: Vec<RetentionRuleView>,
    /// The longest that the nodes' files say.
    pub configured: RetentionLimits,
    /// Whether that is longer than in the files of the present nodes, because of a node that was removed.
    pub is_of_removed_node: bool,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct ChangeRetention {
    /// Each replaces the rule of its scope; one without limits removes it. All are made or none. At most 2,048.
    pub rules: Vec<RetentionRule>,
    /// Without it, a change that would delete footage is refused.
    #[serde(default)]
    pub accept_deletion: bool,
    /// The operator's name. Only whoever has the daemon's own token may choose it.
    #[serde(default)]
    pub by: String,
    /// Only say what would happen.
    #[serde(default)]
    pub dry_run: bool,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct RetentionChanged {
    /// What happened, or would happen.
    pub message: String,
    /// False if the hub had these rules already.
    pub is_change: bool,
    /// The footage that the earlier rules kept and the new ones delete at once.
    pub deleted: Vec<DoomedFootage>,
    /// Why there may be more of it.
    pub unknown: Vec<String>,
}

impl RetentionLimit {
    pub const UNLIMITED: Self = Self::None(NoLimit::Unlimited);
}

impl RetentionRule {
    /// Such as `shop-1/till-1`.
    pub fn scope(&self) -> String {
        match (&self.site, &self.camera) {
            (Some(site), Some(camera)) => format!("{site}/{camera}"),
            (Some(site), None) => site.clone(),
            (None, _) => "the default".to_owned(),
        }
    }
}

impl RetentionChanged {
    pub fn may_delete(&self) -> bool {
        !self.deleted.is_empty() || !self.unknown.is_empty()
    }
}
