//! The retention of a hub whose nodes are configured differently.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::UnixMicros;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct DifferingRetention {
    /// What applies at this node: the longest times of all nodes, and its own size limit.
    pub applied: RetentionLimits,
    /// What each full node has in its configuration, by name.
    pub configured: BTreeMap<String, RetentionLimits>,
    /// With an object store the largest size applies too, and removed nodes count.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_store: bool,
}

/// The keys of `[vault]`. Null is no limit.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct RetentionLimits {
    pub keep_days_max: Option<f64>,
    pub keep_days_min: f64,
    pub keep_gb_max: Option<f64>,
}

impl DifferingRetention {
    /// One sentence for each key that differs.
    pub fn sentences(&self) -> Vec<String> {
        let longest = |value| format!("the longest applies at every node, {}", Limit(value));
        let size = match self.has_store {
            true => format!("the largest applies, {}", Limit(self.applied.keep_gb_max)),
            false => "each applies to its own node's disks".to_owned(),
        };
        [
            self.sentence("keep_days_max", |one| one.keep_days_max, &longest(self.applied.keep_days_max)),
            self.sentence(
                "keep_days_min",
                |one| Some(one.keep_days_min),
                &longest(Some(self.applied.keep_days_min)),
            ),
            self.sentence("keep_gb_max", |one| one.keep_gb_max, &size),
        ]
        .into_iter()
        .flatten()
        .collect()
    }

    fn sentence(
        &self,
        key: &str,
        value: fn(&RetentionLimits) -> Option<f64>,
        effect: &str,
    ) -> Option<String> {
        let differs = self.configured.values().any(|limits| value(limits) != value(&self.applied));
        let values = self.configured.iter().map(|(node, limits)| format!("{node}: {}", Limit(value(limits))));
        differs.then(|| format!("{key} differs ({}); {effect}", values.collect::<Vec<_>>().join(", ")))
    }
}

struct Limit(Option<f64>);

impl fmt::Display for Limit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            Some(number) => write!(f, "{}", (number * 1e6).round() / 1e6),
            None => f.write_str("no limit"),
        }
    }
}

/// For how long a site's machine really keeps footage, by its own word.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct AppliedRetention {
    /// Its `fleet.keep_days_min`.
    pub floor_s: u64,
    /// After which a shorter limit from the hub applies.
    pub delay_s: u64,
    pub limits: Vec<AppliedLimit>,
    /// The machine has no older footage. Null if it can't tell.
    #[serde(default)]
    #[schema(value_type = Option<i64>)]
    pub oldest_us: Option<UnixMicros>,
    /// The shortest limit on the age that it still delays.
    #[serde(default)]
    pub waiting_keep_s: Option<u64>,
    /// How much footage its disks hold, if that is less than one of its limits.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub room_s: Option<u64>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct AppliedLimit {
    /// The machine's own, or one whose partner it is or was.
    pub site: String,
    /// Null: all cameras that aren't named.
    pub camera: Option<String>,
    /// Null: until the disk is full.
    pub keep_s: Option<u64>,
    /// `site.toml` states it.
    pub in_file: bool,
}

/// The age that a site's new limit must exceed, beyond its wait, to need nobody's attention. It is twice that of the oldest footage, so
/// that a thief can't choose a limit that begins to delete just after the wait.
pub fn harmless_age_min(oldest: UnixMicros, now: UnixMicros) -> Duration {
    now.since(oldest).saturating_mul(2)
}

impl AppliedRetention {
    pub fn of(&self, site: &str, camera: Option<&str>) -> Option<&AppliedLimit> {
        let find =
            |camera| self.limits.iter().find(|limit| limit.site == site && limit.camera.as_deref() == camera);
        find(camera).or_else(|| find(None))
    }

    /// The limit on the age that the site's own file has for a camera.
    pub fn in_file(&self, site: &str, camera: Option<&str>) -> Option<Duration> {
        self.of(site, camera).filter(|limit| limit.in_file)?.keep_s.map(Duration::from_secs)
    }

    /// The age at which the site will delete a camera's footage once the hub's limit `asked` has had its wait.
    pub fn age_with(&self, site: &str, camera: Option<&str>, asked: Option<Duration>) -> Option<Duration> {
        catalog::keep::age_at_site(self.in_file(site, camera), asked, Duration::from_secs(self.floor_s))
    }
}

/// Sites whose footage at the hub doesn't follow its default, because the profile `retention-everywhere` gives each a rule.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct CopiedRetention {
    /// Null is no limit.
    pub default_days: Option<f64>,
    /// Null is no limit.
    pub copied_days: Option<f64>,
    pub sites: Vec<String>,
}

/// A place that keeps a site's footage for longer than was asked.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct KeptLonger {
    pub site: String,
    /// Null: all its cameras that have no limit of their own.
    pub camera: Option<String>,
    /// `site`, `partner`, `hub` or `store`.
    pub place: String,
    pub asked_days: f64,
    /// Null: without a limit, or not known.
    pub kept_days: Option<f64>,
    /// Where, for how long, and why.
    pub detail: String,
}

impl KeptLonger {
    /// One for all sites with the same `detail`.
    pub fn sentences(all: &[Self]) -> Vec<String> {
        let mut alike = BTreeMap::<&str, Vec<String>>::new();
        for Self { site, camera, detail, .. } in all {
            alike
                .entry(detail)
                .or_default()
                .push(camera.as_ref().map_or_else(|| site.clone(), |camera| format!("{site}/{camera}")));
        }
        alike.into_iter().map(|(detail, names)| format!("Footage {detail}: {}.", names.join(", "))).collect()
    }
}
