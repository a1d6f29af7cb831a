//! The retention as it was before a change that waits.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::retention::{Limit, RetentionRule, RetentionRules, SiteRetention, SiteRules};
use super::storage::NodeRetention;
use crate::ids::{NodeId, SiteId};

/// It remembers rules and not their result, so that a change of the nodes' files applies at once.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EarlierRetention {
    pub rules: RetentionRules,
    /// Otherwise it is only about the sites in `rules`.
    pub is_hub_wide: bool,
    /// The files of removed nodes that counted until the change.
    pub files: BTreeMap<NodeId, NodeRetention>,
}

impl EarlierRetention {
    pub(super) fn unlimited() -> &'static Self {
        const DEFAULT: RetentionRule =
            RetentionRule { age: Some(Limit::Unlimited), bytes: Some(Limit::Unlimited) };
        static UNLIMITED: EarlierRetention = EarlierRetention {
            rules: RetentionRules { default: DEFAULT, sites: BTreeMap::new() },
            is_hub_wide: true,
            files: BTreeMap::new(),
        };
        &UNLIMITED
    }

    /// `configured` is what the files of the present nodes say, here and below.
    pub fn default(&self, configured: NodeRetention) -> Option<NodeRetention> {
        self.is_hub_wide.then(|| self.rules.default.over(self.with_files(configured)))
    }

    pub fn of_site(&self, site: &SiteId, configured: NodeRetention) -> Option<SiteRetention> {
        (self.is_hub_wide || self.rules.sites.contains_key(site))
            .then(|| self.rules.of_site(site, self.with_files(configured)))
    }

    fn with_files(&self, configured: NodeRetention) -> NodeRetention {
        self.files.values().copied().fold(configured, NodeRetention::widened_by)
    }

    pub(super) fn rule_count(&self) -> usize {
        self.rules.sites.values().map(|rules| 1 + rules.cameras.len()).sum()
    }

    /// Whether it keeps anything that `present` doesn't.
    pub(super) fn keeps_more_than(&self, present: &RetentionRules, configured: NodeRetention) -> bool {
        let mut restored = present.clone();
        self.restore(&mut restored, configured);
        restored != *present
    }

    /// Lengthens `present` until it keeps all that this does. A limit that is long enough stays as it is.
    pub(super) fn restore(&self, present: &mut RetentionRules, configured: NodeRetention) {
        if let Some(kept) = self.default(configured) {
            lengthen(&mut present.default, self.rules.default, configured, kept);
        }
        let others = present.sites.keys().filter(|_| self.is_hub_wide);
        for site in self.rules.sites.keys().chain(others).cloned().collect::<BTreeSet<_>>() {
            let Some(kept) = self.of_site(&site, configured) else { continue };
            let stated = self.rules.sites.get(&site).cloned().unwrap_or_default();
            let mut rules = present.sites.remove(&site).map(Arc::unwrap_or_clone).unwrap_or_default();
            let default = present.default.over(configured);
            lengthen(&mut rules.site, stated.site, default, kept.other_cameras);
            for camera in stated.cameras.keys() {
                rules.cameras.entry(camera.clone()).or_default();
            }
            for (camera, rule) in &mut rules.cameras {
                let stated = stated.cameras.get(camera).copied().unwrap_or_default();
                lengthen(rule, stated, rules.site.over(default), kept.of(camera));
            }
            rules.cameras.retain(|_, rule| !rule.is_empty());
            if rules != SiteRules::default() {
                present.sites.insert(site, Arc::new(rules));
            }
        }
    }
}

fn lengthen(rule: &mut RetentionRule, stated: RetentionRule, wider: NodeRetention, kept: NodeRetention) {
    rule.age = long_enough::<Duration>([rule.age, stated.age], wider.age_max, kept.age_max);
    rule.bytes = long_enough([rule.bytes, stated.bytes], wider.bytes_max, kept.bytes_max);
}

/// The first of `choices` that is at least `kept`, or else that itself.
fn long_enough<T: Copy + Ord>(
    choices: [Option<Limit<T>>; 2],
    wider: Option<T>,
    kept: Option<T>,
) -> Option<Limit<T>> {
    let is_enough = |choice: &Option<Limit<T>>| {
        choice.map_or(wider, Limit::at_most).is_none_or(|most| kept.is_some_and(|kept| kept <= most))
    };
    choices.into_iter().find(is_enough).unwrap_or(Some(kept.map_or(Limit::Unlimited, Limit::AtMost)))
}
