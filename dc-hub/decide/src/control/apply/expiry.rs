//! Rules of retention, and approvals to delete from the object store.

use std::collections::BTreeMap;
use std::ops::RangeBounds;
use std::sync::Arc;
use std::time::Duration;

use wire::UnixMicros;
use wire::clock::TrustedTime;

use super::{Applied, CommandRefusal, ControlEvent, ControlState, LogPosition};
use crate::control::expiry::{Expire, Marks, SiteExpiry};
use crate::control::hold::{HoldId, HoldSpec};
use crate::control::retention::{
    CAMERA_RULES_MAX, RETENTION_CHANGES_MAX, RetentionChange, RetentionRule, RetentionRules, RetentionScope,
    SiteRetention, SiteRules,
};
use crate::control::storage::NodeRetention;
use crate::ids::{NodeId, SiteId};

impl ControlState {
    pub fn retention_rules(&self) -> &Arc<RetentionRules> {
        &self.retention_rules
    }

    /// The longest times and the largest size in the files of the full nodes. Removed nodes count until an operator
    /// changes the default, so that the store's footage outlives a node that is replaced by one with shorter limits.
    pub fn configured_store_retention(&self) -> NodeRetention {
        let unlimited = NodeRetention { age_max: None, age_min: Duration::ZERO, bytes_max: None };
        self.storage.retention.values().copied().reduce(NodeRetention::widened_by).unwrap_or(unlimited)
    }

    /// What was in the files of full nodes that are removed.
    pub fn retention_of_removed_nodes(&self) -> impl Iterator<Item = (NodeId, NodeRetention)> {
        let all = self.storage.retention.iter().map(|(node, retention)| (*node, *retention));
        all.filter(|(node, _)| !self.stores_footage(*node))
    }

    /// The limits for a site's footage in the store. They are the same whichever node keeps the site.
    pub fn store_retention(&self, site: &SiteId) -> SiteRetention {
        self.kept_retention(site, self.configured_store_retention(), ..)
    }

    /// The limits by which a site's footage is deleted: the present ones, or earlier ones that are longer and belong to one
    /// of these waits. `configured` is what the nodes' files say.
    pub fn kept_retention(
        &self,
        site: &SiteId,
        configured: NodeRetention,
        waits: impl RangeBounds<u64>,
    ) -> SiteRetention {
        let earlier = self.waits.waiting.range(waits).filter_map(|(_, wait)| wait.spared.retention());
        let earlier = earlier.filter_map(|earlier| earlier.of_site(site, configured));
        earlier
            .fold(self.retention_rules.of_site(site, configured), |kept, earlier| kept.widened_by(&earlier))
    }

    /// Like [`Self::kept_retention`] with all waits: the default, and the sites that may differ from it.
    pub fn all_kept_retention(
        &self,
        configured: NodeRetention,
    ) -> (NodeRetention, BTreeMap<&SiteId, SiteRetention>) {
        let earlier = || self.waits.waiting.values().filter_map(|wait| wait.spared.retention());
        let ruled = earlier().flat_map(|earlier| earlier.rules.sites.keys());
        let mut sites: BTreeMap<_, _> = (self.retention_rules.sites.keys().chain(ruled))
            .map(|site| (site, self.retention_rules.of_site(site, configured)))
            .collect();
        let mut default = self.retention_rules.default.over(configured);
        for earlier in earlier() {
            default = earlier.default(configured).map_or(default, |earlier| default.widened_by(earlier));
            let widen = |site: &SiteId, kept: &mut SiteRetention| {
                if let Some(earlier) = earlier.of_site(site, configured) {
                    *kept = kept.widened_by(&earlier);
                }
            };
            if earlier.is_hub_wide {
                sites.iter_mut().for_each(|(site, kept)| widen(site, kept));
                continue;
            }
            for site in earlier.rules.sites.keys() {
                sites.entry(site).and_modify(|kept| widen(site, kept));
            }
        }
        (default, sites)
    }

    /// Whether the node keeps the site. Any full node may delete footage of a site that has no keeper.
    pub fn may_expire(&self, site: &SiteId, node: NodeId) -> bool {
        let keeper = |site: &super::SiteRecord| site.vault.filter(|keeper| self.stores_footage(*keeper));
        self.stores_footage(node)
            && self.site(site).is_some_and(|site| keeper(site).is_none_or(|keeper| keeper == node))
    }

    pub fn expiry(&self, site: &SiteId) -> Option<&SiteExpiry> {
        self.expiry.get(site).map(Arc::as_ref)
    }

    /// From when on a hold is certain, for the cameras of which earlier footage was approved for deletion before the hold
    /// was placed. `None` if all of it is certain.
    pub fn hold_certain_from(&self, site: &SiteId, hold: HoldId) -> Option<&Marks> {
        self.expiry(site)?.late_holds.get(&hold)
    }

    /// The holds that keep footage at `now`. Without a time, none has ended.
    pub fn holds_at(&self, site: &SiteId, now: Option<TrustedTime>) -> Vec<HoldSpec> {
        self.holds_by(site, now.map(TrustedTime::get))
    }

    fn holds_by(&self, site: &SiteId, now: Option<UnixMicros>) -> Vec<HoldSpec> {
        let in_force = self.holds_in_force(site).into_iter().map(|(_, hold)| hold);
        in_force.filter(|hold| now < Some(hold.until)).cloned().collect()
    }

    pub(super) fn expire(&mut self, at: LogPosition, asked: &Expire) -> Applied {
        let site = &asked.site;
        self.site(site).ok_or_else(|| CommandRefusal::UnknownSite(site.clone()))?;
        if self.deletion_suspended {
            return Err(CommandRefusal::DeletionSuspended);
        }
        if !self.may_expire(site, asked.keeper) {
            return Err(CommandRefusal::KeeperChanged(site.clone()));
        }
        if asked.planned_under != self.store_retention(site) {
            return Err(CommandRefusal::RetentionChanged(site.clone()));
        }
        let now = asked.now.min(Some(at.time));
        let holds = self.holds_by(site, now);
        let expiry = self.expiry_mut(site);
        expiry.marks.advance(&asked.marks);
        expiry.holds_ended_by = expiry.holds_ended_by.max(now);
        Ok(vec![ControlEvent::ExpiryApproved { site: site.clone(), holds }])
    }

    /// Call it before the hold is added.
    pub(super) fn note_late_hold(
        &mut self,
        site: &SiteId,
        id: HoldId,
        new: &HoldSpec,
    ) -> Option<ControlEvent> {
        let expiry = self.expiry(site)?;
        let earlier = self.holds_in_force(site);
        let doubts = expiry.doubts(new, &earlier);
        let earlier: Vec<_> = earlier.into_iter().map(|(id, _)| id).collect();
        let late_holds = &mut self.expiry_mut(site).late_holds;
        late_holds.retain(|id, _| earlier.contains(id));
        (!doubts.is_empty()).then(|| {
            late_holds.insert(id, doubts.clone());
            ControlEvent::HoldCameLate { site: site.clone(), hold: id, certain_from: doubts }
        })
    }

    fn expiry_mut(&mut self, site: &SiteId) -> &mut SiteExpiry {
        Arc::make_mut(Arc::make_mut(&mut self.expiry).entry(site.clone()).or_default())
    }

    pub(super) fn change_retention(&mut self, changes: &[RetentionChange]) -> Applied {
        if changes.len() > RETENTION_CHANGES_MAX {
            return Err(CommandRefusal::TooManyRetentionChanges);
        }
        if changes.iter().any(|change| change.scope == RetentionScope::DefaultAndCopies) {
            let mut inheriting = self.clone();
            if inheriting.drop_copied_default() {
                match inheriting.change_retention(changes) {
                    Ok(_) | Err(CommandRefusal::NoChange) => *self = inheriting,
                    Err(refusal) => return Err(refusal),
                }
                return Ok(Vec::new());
            }
        }
        let (mut rules, mut configured) =
            (RetentionRules::clone(&self.retention_rules), self.storage.retention.clone());
        for RetentionChange { scope, rule } in changes {
            match scope {
                RetentionScope::Default | RetentionScope::DefaultAndCopies => {
                    rules.default = *rule;
                    configured.retain(|node, _| self.stores_footage(*node));
                }
                RetentionScope::Site(site) => self.rules_of(&mut rules, site.as_str())?.site = *rule,
                RetentionScope::Camera(camera) => {
                    let cameras = &mut self.rules_of(&mut rules, camera.site())?.cameras;
                    cameras.insert(camera.clone(), *rule);
                    cameras.retain(|_, rule| *rule != RetentionRule::default());
                }
            }
        }
        rules.sites.retain(|_, rules| **rules != SiteRules::default());
        if let Some((site, _)) = rules.sites.iter().find(|(_, rules)| rules.cameras.len() > CAMERA_RULES_MAX)
        {
            return Err(CommandRefusal::TooManyCameraRules(site.clone()));
        }
        if rules == *self.retention_rules && configured == self.storage.retention {
            return Err(CommandRefusal::NoChange);
        }
        self.retention_rules = Arc::new(rules);
        Arc::make_mut(&mut self.storage).retention = configured;
        Ok(Vec::new())
    }

    /// Also of a site that is out of service, since its footage is kept.
    fn rules_of<'a>(
        &self,
        rules: &'a mut RetentionRules,
        site: &str,
    ) -> Result<&'a mut SiteRules, CommandRefusal> {
        // The name was checked as part of a site's or a camera's id.
        let site = SiteId::new(site).map_err(|_| CommandRefusal::NoChange)?;
        self.site(&site).ok_or_else(|| CommandRefusal::UnknownSite(site.clone()))?;
        Ok(Arc::make_mut(rules.sites.entry(site).or_default()))
    }
}
