//! The retention of a hub whose nodes are configured differently.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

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
