//! Nodes, voters, hosts and sites.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use wire::UnixMicros;

use super::{Applied, CommandRefusal, ControlEvent, ControlState, OperatorAlert};
use crate::authority::AuthorityState;
use crate::control::command::PlannedOutage;
use crate::control::drill::DrillPolicy;
use crate::control::membership::{Membership, NodeRole};
use crate::control::spec::{HostKind, HostSpec, SiteSpec};
use crate::control::state::{NodeRecord, SiteRecord};
use crate::control::{COLOCATED_HOSTS_MAX, HostRecord};
use crate::epoch::Epoch;
use crate::ids::{HostId, NodeId, SiteId};

impl ControlState {
    pub(super) fn add_node(&mut self, node: NodeId, role: NodeRole) -> Applied {
        // Lower ids may have been used in a lost part of the log's history.
        if self.nodes.keys().next_back().is_some_and(|highest| node <= *highest) {
            return Err(CommandRefusal::NodeIdUsed(node));
        }
        self.nodes.insert(node, NodeRecord { role, removed: false });
        Ok(Vec::new())
    }

    /// Takes over the voters of the consensus log. A node that is no longer in any set is removed
    /// permanently; if its id comes back, its votes don't count.
    pub(super) fn change_membership(&mut self, membership: &Membership) -> Vec<ControlEvent> {
        let (before, after) = (self.membership.voters(), membership.voters());
        let mut events = Vec::new();
        for node in &after {
            let known =
                self.nodes.entry(*node).or_insert(NodeRecord { role: NodeRole::Full, removed: false });
            if known.removed && !before.contains(node) {
                events.push(ControlEvent::OperatorNeeded(OperatorAlert::NodeIdReused { node: *node }));
            }
        }
        for gone in before.difference(&after) {
            if let Some(node) = self.nodes.get_mut(gone) {
                node.removed = true;
            }
            self.forget_footage_at(*gone);
        }
        self.membership = membership.clone();
        events
    }

    /// A host name can't be reused by another machine, with one exception: a node that was removed because it
    /// lost its disk may come back with its old name and a new id.
    pub(super) fn set_host(&mut self, host: &HostId, spec: &HostSpec) -> Applied {
        let gone = |node: &NodeId| self.nodes.get(node).is_some_and(|node| node.removed);
        let known = self.hosts.get(host).map(|known| &known.spec.kind);
        let replaced = matches!(
            (known, &spec.kind),
            (Some(HostKind::Node(old)), HostKind::Node(new)) if gone(old) && !gone(new) && self.nodes.contains_key(new)
        );
        let hosts = Arc::make_mut(&mut self.hosts);
        match hosts.get_mut(host) {
            Some(known) if known.revoked => return Err(CommandRefusal::HostRevoked(host.clone())),
            Some(known) if known.spec.kind != spec.kind && !replaced => {
                return Err(CommandRefusal::HostNameTaken(host.clone()));
            }
            Some(known) => known.spec = spec.clone(),
            None => {
                hosts.insert(host.clone(), HostRecord { spec: spec.clone(), revoked: false, sites_max: None })
            }
        }
        Ok(Vec::new())
    }

    pub(super) fn limit_watched_sites(&mut self, host: &HostId, sites_max: u32) -> Applied {
        let known = Arc::make_mut(&mut self.hosts).get_mut(host);
        known.ok_or_else(|| CommandRefusal::UnknownHost(host.clone()))?.sites_max = Some(sites_max);
        Ok(Vec::new())
    }

    /// A revoked host keeps its authority until a round, an operator or the site takes it over under a new
    /// epoch. From now on it gets no standbys, its votes don't count, and camera passwords that it may know
    /// must be replaced.
    pub(super) fn revoke_host(&mut self, host: &HostId) -> Applied {
        let known = self.hosts.get(host).ok_or_else(|| CommandRefusal::UnknownHost(host.clone()))?;
        if known.revoked {
            return Err(CommandRefusal::NoChange);
        }
        let kind = known.spec.kind.clone();
        if let HostKind::Node(node) = kind {
            self.check_majority_without(host, node)?;
            if let Some(node) = self.nodes.get_mut(&node) {
                node.removed = true;
            }
            self.forget_footage_at(node);
        }
        Ok(self.revoke_and_expose_passwords(host, &kind))
    }

    /// Marks a host as revoked: it gets no more standbys.
    pub(super) fn exclude_host(&mut self, host: &HostId) -> Vec<ControlEvent> {
        if let Some(known) = Arc::make_mut(&mut self.hosts).get_mut(host) {
            known.revoked = true;
        }
        let mut events = vec![ControlEvent::HostRevoked(host.clone())];
        for (name, site) in self.sites.iter_mut().filter(|(_, site)| site.placement.as_ref() == Some(host)) {
            Arc::make_mut(site).placement = None;
            events.push(ControlEvent::StandbyAssigned { site: name.clone(), host: None });
        }
        events
    }

    /// Revokes a host, and marks all camera passwords that it may know as exposed.
    pub(super) fn revoke_and_expose_passwords(
        &mut self,
        host: &HostId,
        kind: &HostKind,
    ) -> Vec<ControlEvent> {
        let mut events = self.exclude_host(host);
        for (name, site) in &mut self.sites {
            // Colocated hosts have the passwords in their own configuration.
            let knew = may_know_passwords(kind, &self.nodes, name) || site.colocated_hosts.contains(host);
            if site.log_ins_since.is_some() && !site.revoked && knew {
                let site = Arc::make_mut(site);
                let exposed = site.exposed_passwords.get_or_insert_default();
                exposed.hosts.insert(host.clone());
                exposed.revision = site.revision;
                events.push(ControlEvent::NewPasswordsNeeded { site: name.clone(), needed: true });
            }
        }
        events
    }

    /// The remaining voters must be a majority of the configured ones, or not even the revoked node could be
    /// removed.
    fn check_majority_without(&self, host: &HostId, node: NodeId) -> Result<(), CommandRefusal> {
        let counts = |id: &NodeId| *id != node && self.check_node(*id).is_ok();
        let left: BTreeSet<_> = self.membership.voters().into_iter().filter(counts).collect();
        match !self.membership.contains(node) || self.membership.is_majority(&left) {
            true => Ok(()),
            false => Err(CommandRefusal::NoMajorityLeft(host.clone())),
        }
    }

    pub(super) fn set_site(&mut self, name: &SiteId, spec: &SiteSpec) -> Applied {
        if !self.hosts.contains_key(&spec.home) {
            return Err(CommandRefusal::UnknownHost(spec.home.clone()));
        }
        if self.sites.contains_key(name) {
            let site = self.active_site_mut(name)?;
            if site.spec.home != spec.home {
                return Err(CommandRefusal::HomeIsFixed { site: name.clone(), home: site.spec.home.clone() });
            }
            site.spec = spec.clone();
            return Ok(Vec::new());
        }
        let epoch = Epoch { generation: self.generation, n: 0 };
        let planned_rule = self.site_rule(name);
        self.sites.insert(name.clone(), Arc::new(new_site(spec, epoch)));
        self.set_site_rule(name, planned_rule);
        Ok(Vec::new())
    }

    pub(super) fn set_colocated_hosts(&mut self, name: &SiteId, hosts: &BTreeSet<HostId>) -> Applied {
        let site = self.active_site_mut(name)?;
        if site.colocated_hosts == *hosts {
            return Err(CommandRefusal::NoChange);
        }
        if hosts.len() > COLOCATED_HOSTS_MAX {
            return Err(CommandRefusal::TooManyColocatedHosts(hosts.len()));
        }
        site.colocated_hosts.clone_from(hosts);
        site.hosts_without_footage.retain(|host| hosts.contains(host));
        Ok(Vec::new())
    }

    /// If the host has authority, it keeps it until a round moves it: its heartbeats are ignored from now on.
    pub(super) fn record_footage_arrival(&mut self, name: &SiteId, host: &HostId, arrives: bool) -> Applied {
        let site = self.active_site(name)?;
        if !site.colocated_hosts.contains(host) {
            return Err(CommandRefusal::NotColocated { site: name.clone(), host: host.clone() });
        }
        if site.hosts_without_footage.contains(host) != arrives {
            return Err(CommandRefusal::NoChange);
        }
        let site = self.active_site_mut(name)?;
        let mut events =
            vec![ControlEvent::FootageReported { site: name.clone(), host: host.clone(), arrives }];
        if arrives {
            site.hosts_without_footage.remove(host);
        } else {
            site.hosts_without_footage.insert(host.clone());
            if site.placement.take_if(|placed| placed == host).is_some() {
                events.push(ControlEvent::StandbyAssigned { site: name.clone(), host: None });
            }
        }
        Ok(events)
    }

    pub(super) fn assign_standby(&mut self, name: &SiteId, host: Option<&HostId>) -> Applied {
        if self.active_site(name)?.placement.as_ref() == host {
            return Err(CommandRefusal::NoChange);
        }
        if let Some(host) = host {
            self.eligible_to_take_over(name, host)?;
        }
        let site = self.active_site_mut(name)?;
        site.placement = host.cloned();
        site.gave_way.take_if(|_| host.is_some());
        site.past_standbys.extend(host.cloned());
        Ok(vec![ControlEvent::StandbyAssigned { site: name.clone(), host: host.cloned() }])
    }

    pub(super) fn set_planned_outage(&mut self, name: &SiteId, plan: Option<&PlannedOutage>) -> Applied {
        let site = self.active_site_mut(name)?;
        if site.planned_outage.as_ref() == plan {
            return Err(CommandRefusal::NoChange);
        }
        // A recorder's goodbye doesn't replace maintenance that was declared by an operator.
        if let (Some(PlannedOutage::Maintenance { .. }), Some(PlannedOutage::Goodbye { .. })) =
            (&site.planned_outage, plan)
        {
            return Err(CommandRefusal::NoChange);
        }
        site.planned_outage = plan.cloned();
        Ok(vec![ControlEvent::PlannedOutageChanged { site: name.clone(), outage: plan.cloned() }])
    }
}

/// Whether a host of this kind may know the passwords of the site's cameras. Sites send them to every node
/// that can be a standby.
fn may_know_passwords(kind: &HostKind, nodes: &BTreeMap<NodeId, NodeRecord>, site: &SiteId) -> bool {
    match kind {
        HostKind::Node(node) => nodes.get(node).is_none_or(|node| node.role != NodeRole::Witness),
        HostKind::Site(owner) => owner == site,
    }
}

fn new_site(spec: &SiteSpec, epoch: Epoch) -> SiteRecord {
    SiteRecord {
        spec: spec.clone(),
        revision: 0,
        cameras: BTreeMap::new(),
        epoch,
        authority: AuthorityState::Home,
        round: None,
        placement: None,
        gave_way: None,
        vault: None,
        elsewhere: BTreeMap::new(),
        losses: Default::default(),
        former_partners: Default::default(),
        displaced: false,
        accepted_line: None,
        planned_outage: None,
        pinned: false,
        failback: None,
        assisted: Default::default(),
        handed_over: BTreeMap::new(),
        revoked: false,
        removed: None,
        last_decision: None,
        drill: None,
        last_drills: BTreeMap::new(),
        last_passed_drill: None,
        holds: BTreeMap::new(),
        spared_holds: BTreeMap::new(),
        request_holds: BTreeMap::new(),
        holds_revision: 0,
        past_standbys: BTreeSet::new(),
        log_ins_since: None,
        exposed_passwords: None,
        colocated_hosts: BTreeSet::new(),
        drills_allowed: DrillPolicy::default(),
        reserved: BTreeMap::new(),
        certificate: UnixMicros::default(),
        revoked_until: None,
        hosts_without_footage: BTreeSet::new(),
        restore_approval: None,
    }
}
