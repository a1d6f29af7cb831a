//! Adds to the state of a backup what closes or keeps in a newer state of the same log.
//!
//! This is no command: it happens before the restored log has its first entry, and a new generation must follow.

use std::sync::Arc;

use super::ControlState;
use super::certificate::release_standby;
use crate::control::cases::{CaseRecord, LINKS_MAX, LinkRecord};
use crate::control::hold::{Hold, HoldId};
use crate::control::join::GatewayRecord;
use crate::control::spec::HostKind;
use crate::control::state::{NodeRecord, SiteRecord};
use crate::ids::SiteId;

/// No log gets this far, and a forged state must leave indexes and terms for the restored one.
const INDEX_MAX: u64 = u64::MAX / 2;
const NAMED_MAX: usize = 10;

impl ControlState {
    /// Whether it is of another hub, as far as both states know.
    pub fn is_of_another_log_than(&self, other: &Self) -> bool {
        self.lineage.zip(other.lineage).is_some_and(|(own, other)| own != other)
    }

    /// Orders the states of one log, also across restores.
    pub fn progress(&self) -> impl Ord + use<> {
        let at = self.at.filter(|at| at.index.max(at.term.0) <= INDEX_MAX);
        at.map(|at| (self.generation, at.index))
    }

    /// A copy without secrets, and without the large parts that [`Self::add_from_newer`] doesn't read.
    #[must_use]
    pub fn for_later_restore(&self) -> Self {
        let (fleet, camera_catalogs, alerts, updates) = Default::default();
        Self { fleet, camera_catalogs, alerts, updates, ..self.for_backup() }
    }

    /// Returns each change in words. Nothing is released, deleted, shortened or trusted that wasn't before, except that
    /// later cases come with their links.
    pub fn add_from_newer(&mut self, newer: &Self) -> Vec<String> {
        // Ids of holds are indexes, and epochs must not be used again.
        let own = self.at;
        self.at = newer.at.or(own);
        if let (Some(at), Some(own)) = (&mut self.at, own) {
            (at.index, at.term) = (at.index.max(own.index), at.term.max(own.term));
        }
        let generations = newer.sites.values().map(|site| site.epoch.generation);
        self.generation = generations.fold(self.generation.max(newer.generation), Ord::max);
        // The vaults of the other nodes name it.
        self.lineage = self.lineage.or(newer.lineage);
        self.review = self.review.take().or_else(|| newer.review.clone());

        let mut said = Arc::make_mut(&mut self.accounts).close_like(&newer.accounts);
        self.add_nodes(newer, &mut said);
        for (name, later) in &newer.sites {
            self.add_site(newer, name, later);
            self.add_revocation(name, later, &mut said);
            self.add_holds(newer, name, later, &mut said);
        }
        self.add_joined_machines(newer, &mut said);
        self.add_revoked_hosts(newer, &mut said);
        said.extend(Arc::make_mut(&mut self.issuers).add_from(&newer.issuers));
        self.add_cases(newer, &mut said);
        Arc::make_mut(&mut self.encryption).add_from(&newer.encryption);
        if let (Some(own), Some(later)) = (&self.store, &newer.store)
            && later.keys.len() > own.keys.len()
            && later.keys.starts_with(&own.keys)
        {
            self.store = Some(later.clone());
            said.push("the store's later keys are added".to_owned());
        }
        said
    }

    /// What [`Self::add_from_newer`] has left to a person, in words.
    pub fn left_out_of(&self, newer: &Self) -> Vec<String> {
        let (mut said, mut lacking) = (Vec::new(), self.accounts.lacking_of(&newer.accounts));
        if lacking.len() > NAMED_MAX {
            let more = lacking.split_off(NAMED_MAX).len();
            lacking.push(format!("{more} more"));
        }
        if !lacking.is_empty() {
            said.push(format!("later accounts and tokens are not added: {}", lacking.join(", ")));
        }
        if newer.accounts.has_administrator() && !self.accounts.has_administrator() {
            said.push("no administrator is left: run `holdfast admin link` on this machine".to_owned());
        }
        if self.retention_rules != newer.retention_rules {
            said.push(
                "retention was changed later: check `holdfast retention` before you resume deletion"
                    .to_owned(),
            );
        }
        if self.waits.waiting.keys().any(|id| !newer.waits.waiting.contains_key(id)) {
            said.push(
                "deletions wait again that may have been cancelled: check `holdfast deletions`".to_owned(),
            );
        }
        said
    }

    /// Later nodes are gone like all others, and their ids are used up.
    fn add_nodes(&mut self, newer: &Self, said: &mut Vec<String>) {
        for (id, later) in &newer.nodes {
            let known = self.nodes.entry(*id).or_insert(NodeRecord { removed: true, ..*later });
            known.removed |= later.removed;
        }
        for (name, later) in newer.hosts.nodes().filter(|(_, later)| later.revoked) {
            if !self.hosts.contains_key(name) {
                Arc::make_mut(&mut self.hosts).insert(name.clone(), later.clone());
                said.push(format!("node {name} is revoked"));
            }
        }
    }

    /// A site gets its record by connecting, so only one with something to close or keep needs it from here.
    fn add_site(&mut self, newer: &Self, name: &SiteId, later: &SiteRecord) {
        let is_needed = later.revoked
            || later.revoked_until.is_some()
            || !(later.holds.is_empty() && later.spared_holds.is_empty())
            || newer.cases.all().values().any(|case| case.site == *name);
        let home = &later.spec.home;
        let Some(host) = newer.hosts.get(home).filter(|_| is_needed && !self.sites.contains_key(name)) else {
            return;
        };
        if !self.hosts.contains_key(home) {
            Arc::make_mut(&mut self.hosts).insert(home.clone(), host.clone());
        }
        if self.set_site(name, &later.spec).is_ok()
            && let Some(site) = self.sites.get_mut(name).map(Arc::make_mut)
        {
            (site.certificate, site.revision, site.vault) = (later.certificate, later.revision, later.vault);
            (site.cameras, site.log_ins_since) = (later.cameras.clone(), later.log_ins_since);
            site.past_standbys.clone_from(&later.past_standbys);
        }
    }

    fn add_revocation(&mut self, name: &SiteId, later: &SiteRecord, said: &mut Vec<String>) {
        let Some(site) = self.sites.get_mut(name).map(Arc::make_mut) else { return };
        site.restore_approval.take_if(|own| later.restore_approval.as_ref() != Some(own));
        if later.exposed_passwords.is_some() {
            site.exposed_passwords.clone_from(&later.exposed_passwords);
        }
        let is_newly_revoked = later.revoked_until > site.revoked_until;
        site.revoked_until = site.revoked_until.max(later.revoked_until);
        let is_given_up = |site: &SiteRecord| site.revoked && site.removed.is_none();
        if is_given_up(site) {
            return;
        }
        if is_given_up(later) {
            said.push(format!("site {name} is revoked for ever"));
        } else if later.revoked && !site.revoked {
            said.push(format!("site {name} is removed"));
        } else if is_newly_revoked {
            said.push(format!("the recorder of site {name} is revoked"));
        }
        if later.revoked {
            (site.removed, site.drill) = (later.removed.clone(), None);
            release_standby(name, site);
        }
    }

    /// Also those whose release was waiting, since the wait isn't added.
    fn add_holds(&mut self, newer: &Self, name: &SiteId, later: &SiteRecord, said: &mut Vec<String>) {
        let (Some(site), Some(at)) = (self.sites.get_mut(name).map(Arc::make_mut), &mut self.at) else {
            return;
        };
        let in_force = later.holds.iter().filter(|(_, hold)| hold.is_in_force());
        let spared = later.spared_holds.iter().filter(|(id, _)| !site.spared_holds.contains_key(id));
        for (later_id, hold) in Vec::from_iter(in_force.chain(spared)) {
            if site.holds.values().any(|own| own.is_in_force() && own.order.is_equivalent(&hold.order)) {
                continue;
            }
            let mut id = *later_id;
            if site.holds.contains_key(&id) || site.spared_holds.contains_key(&id) {
                at.index += 1;
                id = HoldId(at.index);
            }
            site.holds.insert(id, Hold { confirmed: None, ..hold.clone() });
            site.holds_revision = at.index;
            if let Some(certain_from) = newer.hold_certain_from(name, *later_id) {
                let expiry = Arc::make_mut(&mut self.expiry).entry(name.clone()).or_default();
                Arc::make_mut(expiry).late_holds.insert(id, certain_from.clone());
            }
            said.push(format!("hold {id} of site {name} is added: {}", hold.order.reason));
        }
    }

    /// The record of a machine that has joined revokes the earlier ones of its name.
    fn add_joined_machines(&mut self, newer: &Self, said: &mut Vec<String>) {
        let joins = Arc::make_mut(&mut self.joins);
        for (name, later) in &newer.joins.sites {
            if joins.sites.get(name).is_none_or(|own| own.certificate < later.certificate) {
                joins.sites.insert(name.clone(), later.clone());
            }
        }
        let order = |gateway: &GatewayRecord| (gateway.certificate, gateway.is_revoked());
        for (site, gateways) in &newer.joins.gateways {
            for (name, later) in gateways {
                let own = joins.gateway(site, name).map(order);
                if own < Some(order(later)) {
                    joins.gateways.entry(site.clone()).or_default().insert(name.clone(), later.clone());
                    if later.is_revoked() {
                        said.push(format!("gateway {site}/{name} is revoked"));
                    } else if own.is_some() {
                        said.push(format!("the earlier machine of gateway {site}/{name} is revoked"));
                    }
                }
            }
        }
    }

    fn add_revoked_hosts(&mut self, newer: &Self, said: &mut Vec<String>) {
        for (name, later) in newer.hosts.iter().filter(|(_, later)| later.revoked) {
            if self.hosts.get(name).is_some_and(|own| !own.revoked) {
                self.exclude_host(name);
                said.extend(
                    matches!(later.spec.kind, HostKind::Node(_)).then(|| format!("node {name} is revoked")),
                );
            }
        }
    }

    /// A case is never taken away, and may be one more than the limit allows.
    fn add_cases(&mut self, newer: &Self, said: &mut Vec<String>) {
        let (all, now) = (Arc::make_mut(&mut self.cases), self.at.map(|at| at.time).unwrap_or_default());
        for (id, own) in &mut all.cases {
            let own = Arc::make_mut(own);
            let later = newer.cases.get(id).filter(|later| own.is_deleted || !later.is_deleted);
            for link in &mut own.links {
                let same = later.and_then(|later| later.links.iter().find(|other| other.hash == link.hash));
                let withdrawn = same.map_or(Some(now), |same| same.withdrawn);
                if let Some(same) = same {
                    link.has_ended |= same.has_ended;
                    (link.uses, link.last_used) = (same.uses.clone(), same.last_used);
                }
                if link.withdrawn.is_none() && withdrawn.is_some() {
                    (link.withdrawn, link.keeps_case) = (withdrawn, true);
                    let why = if later.is_none() { ", since the case was deleted or has ended" } else { "" };
                    said.push(format!("link {} of case {id} is withdrawn{why}", link.number));
                }
            }
            let last = own.links.last().map_or(0, |link| link.number);
            let is_later = |link: &&LinkRecord| link.number > last;
            let links = later.into_iter().flat_map(|later| &later.links).filter(is_later);
            for link in links.take(LINKS_MAX.saturating_sub(own.links.len())) {
                own.links.push(link.clone());
                let state = if link.withdrawn.is_some() { ", as withdrawn" } else { "" };
                said.push(format!("link {} of case {id} is added{state}", link.number));
            }
        }
        for (id, later) in newer.cases.all() {
            if !all.cases.contains_key(id) {
                all.cases
                    .insert(id.clone(), Arc::new(CaseRecord { is_new: false, ..CaseRecord::clone(later) }));
                all.discarded.remove(id);
                said.push(format!("case {id} of site {} is added", later.site));
            }
        }
        all.revision += 1;
    }
}
