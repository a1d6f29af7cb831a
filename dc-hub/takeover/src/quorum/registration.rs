//! Registers this node and the sites that connect to it in the control log, by comparing what is known here
//! with the log. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use api::status::LineLoad;
use cluster::config::StandbyPolicy;
use decide::control::fleet::DEFAULT_PRIORITY;
use decide::control::{
    BitsPerSecond, ControlCommand, ControlState, Hold, HostKind, HostSpec, RecordingLoad, SiteSpec,
};
use decide::{BootInstant, HostId, NodeId, SiteId};
use wire::clock::TrustedTime;
use wire::holds::Digest;

use super::line_rate::{RateBounds, RateFollower, keeps_standby};
use crate::standby::SiteStandbySpec;

/// A proposal that has no effect yet is repeated after this time.
const RETRY_INTERVAL: Duration = Duration::from_secs(2);
/// A site is registered in several steps. The next one is proposed after this time.
const STEP_INTERVAL: Duration = Duration::from_millis(100);
/// With more unfinished sites, a new one waits for the next step, which looks at all of them.
const UNFINISHED_FEW: usize = 8;
/// An expired hold stays visible for this long before it is removed from the log.
const EXPIRED_HOLDS_SHOWN: Duration = Duration::from_secs(24 * 3600);

/// This node, as registered in the control log.
#[derive(Clone, Debug)]
pub struct LocalNode {
    pub node: NodeId,
    pub host: HostId,
    /// Whether it stores footage. A witness doesn't.
    pub full: bool,
    /// Its capacity, and settings for sites.
    pub policy: StandbyPolicy,
}

/// What this node has to register.
#[derive(Debug)]
pub(super) struct Registration {
    own: LocalNode,
    sites: BTreeMap<SiteId, SiteStandbySpec>,
    /// Sites that may need another step. The others are only checked at `next`.
    unfinished: BTreeSet<SiteId>,
    /// The holds that sites have confirmed.
    kept: BTreeMap<SiteId, Digest>,
    /// When to check everything again, and when to take the next step for sites that are not completely
    /// registered.
    next: BootInstant,
    step: BootInstant,
    /// The last proposal for each site.
    proposed: BTreeMap<SiteId, (ControlCommand, BootInstant)>,
    followers: BTreeMap<SiteId, RateFollower>,
    /// The rates of lines that should replace those in the log.
    new_rates: BTreeMap<SiteId, BitsPerSecond>,
}

impl Registration {
    pub(super) fn new(own: LocalNode) -> Self {
        Self {
            own,
            sites: BTreeMap::new(),
            unfinished: BTreeSet::new(),
            kept: BTreeMap::new(),
            next: BootInstant(0),
            step: BootInstant(0),
            proposed: BTreeMap::new(),
            followers: BTreeMap::new(),
            new_rates: BTreeMap::new(),
        }
    }

    /// A connected site sent its configuration.
    pub(super) fn handle_site(&mut self, facts: SiteStandbySpec) {
        if self.sites.is_empty() {
            self.next = BootInstant(0); // this node may not be a host yet
        }
        if self.unfinished.len() < UNFINISHED_FEW {
            self.step = BootInstant(0);
        }
        self.unfinished.insert(facts.site.clone());
        self.sites.insert(facts.site.clone(), facts);
    }

    /// Takes in what the connected sites report about their lines. All other sites keep their rates, and no rate falls while
    /// this node `is_overloaded`.
    pub(super) fn handle_lines(
        &mut self,
        now: BootInstant,
        lines: &BTreeMap<SiteId, LineLoad>,
        is_overloaded: bool,
        state: &ControlState,
    ) {
        self.followers.retain(|site, _| lines.contains_key(site));
        self.new_rates.clear();
        for (name, load) in lines {
            let Some(site) = state.site(name) else { continue };
            let bounds = RateBounds::of(state, name, &self.own.policy);
            let follower = self.followers.entry(name.clone()).or_default();
            if is_overloaded {
                follower.handle_overload(now);
            }
            match follower.update(now, site, bounds, *load) {
                Some(rate) if keeps_standby(state, name, site, rate) => {
                    self.new_rates.insert(name.clone(), rate);
                }
                Some(_) => follower.postpone_rise(),
                None => {}
            }
        }
    }

    /// A site confirmed its holds.
    pub(super) fn handle_holds(&mut self, site: SiteId, digest: Digest) {
        self.kept.insert(site, digest);
    }

    /// The commands to propose now.
    pub(super) fn poll(
        &mut self,
        now: BootInstant,
        time: Option<TrustedTime>,
        state: &ControlState,
    ) -> Vec<ControlCommand> {
        let kept = std::mem::take(&mut self.kept);
        let mut commands: Vec<ControlCommand> =
            kept.into_iter().filter_map(|(site, digest)| confirmed(state, site, digest)).collect();
        if now < self.poll_timeout() {
            return commands;
        }
        let all = now >= self.next;
        if all {
            self.next = now + RETRY_INTERVAL;
        }
        self.step = self.next;
        // Nothing can be registered before this node itself is in the log.
        if !state.nodes().contains_key(&self.own.node) {
            return commands;
        }
        if all {
            self.unfinished = self.sites.keys().cloned().collect();
            commands.extend(self.host(state));
            commands.extend(self.watch_limit(state));
            commands.extend(time.into_iter().flat_map(|time| self.expired_holds(state, time)));
        }
        commands.extend(self.steps(now, state));
        commands
    }

    /// The next step for each site, unless it was proposed a moment ago.
    fn steps(&mut self, now: BootInstant, state: &ControlState) -> Vec<ControlCommand> {
        let wanted = self
            .unfinished
            .iter()
            .filter_map(|site| Some((site.clone(), self.site(state, self.sites.get(site)?)?)));
        let wanted: BTreeMap<SiteId, ControlCommand> = wanted.collect();
        self.unfinished.retain(|site| wanted.contains_key(site));
        self.proposed.retain(|site, _| wanted.contains_key(site));
        if !wanted.is_empty() {
            self.step = self.next.min(now + STEP_INTERVAL);
        }
        let mut steps = Vec::new();
        for (site, command) in wanted {
            let under_way =
                |(known, at): &(ControlCommand, BootInstant)| *known == command && now < *at + RETRY_INTERVAL;
            if !self.proposed.get(&site).is_some_and(under_way) {
                steps.push(command.clone());
                self.proposed.insert(site, (command, now));
            }
        }
        steps
    }

    /// When to call [`Self::poll`] again.
    pub(super) fn poll_timeout(&self) -> BootInstant {
        self.next.min(self.step)
    }

    /// Holds that expired a while ago, of sites whose vault is here.
    fn expired_holds(&self, state: &ControlState, time: TrustedTime) -> Vec<ControlCommand> {
        let here = state.sites().iter().filter(|(_, site)| site.vault == Some(self.own.node));
        let over =
            |hold: &Hold| hold.is_in_force() && time.has_reached(hold.order.until + EXPIRED_HOLDS_SHOWN);
        here.flat_map(|(name, site)| {
            let ids = site.holds.iter().filter(|(_, hold)| over(hold)).map(|(id, _)| *id);
            ids.map(|hold| ControlCommand::ExpireHold { site: name.clone(), hold }).collect::<Vec<_>>()
        })
        .collect()
    }

    fn host(&self, state: &ControlState) -> Option<ControlCommand> {
        let policy = &self.own.policy;
        let spec = HostSpec {
            kind: HostKind::Node(self.own.node),
            capacity: RecordingLoad { streams: policy.streams_max, rate: BitsPerSecond(policy.rate_bps_max) },
            domain: policy.domain.clone(),
            draining: state.is_draining(self.own.node),
            sites_at_once: policy.sites_at_once,
        };
        let known = state.hosts().get(&self.own.host);
        // A witness runs no standbys, and registers only to name its failure domain.
        let spec = match self.own.full {
            true => spec,
            false => HostSpec { capacity: RecordingLoad::default(), sites_at_once: None, ..spec },
        };
        let has_news = self.own.full || known.is_some() || policy.domain != self.own.host.as_str();
        let wanted = has_news && known.is_none_or(|known| known.spec != spec && !known.revoked);
        wanted.then(|| ControlCommand::SetHost { host: self.own.host.clone(), spec })
    }

    /// This node's limit enters the log only when the hub comes near it, since that raises the log's format.
    fn watch_limit(&self, state: &ControlState) -> Option<ControlCommand> {
        let known = state.hosts().get(&self.own.host).filter(|known| self.own.full && !known.revoked)?;
        let sites_max = self.own.policy.sites_max;
        let matters =
            known.sites_max.is_some() || wire::limits::is_near(state.sites().len(), sites_max as usize);
        let host = self.own.host.clone();
        (matters && known.sites_max != Some(sites_max))
            .then_some(ControlCommand::LimitWatchedSites { host, sites_max })
    }

    /// The first missing step of a site's registration. Each step depends on the one before.
    fn site(&self, state: &ControlState, facts: &SiteStandbySpec) -> Option<ControlCommand> {
        let site = facts.site.clone();
        let home = home_host_id(&site)?;
        let own = home == self.own.host;
        match state.hosts().get(&home).map(|known| &known.spec.kind) {
            None if own => return self.host(state),
            None => {
                let (kind, domain) = (HostKind::Site(site.clone()), format!("site {site}"));
                let spec = HostSpec {
                    kind,
                    capacity: RecordingLoad::default(),
                    domain,
                    draining: false,
                    sites_at_once: None,
                };
                return Some(ControlCommand::SetHost { host: home, spec });
            }
            Some(HostKind::Node(node)) => {
                tracing::error!(
                    %site, %node,
                    "this site can't have a standby because a hub node has the same name: rename one of them"
                );
                return None;
            }
            Some(HostKind::Site(_)) => {}
        }
        let Some(known) = state.site(&site) else {
            // On the node with its vault, the standby's footage needs no forwarding.
            let prefer = vec![self.own.host.clone()];
            return Some(ControlCommand::SetSite { site, spec: self.spec(state, facts, home, prefer) });
        };
        let keeper = state.keeper_of(known);
        if keeper.is_some_and(|node| node != self.own.node) {
            return None; // nodes with different settings would change it to and fro
        }
        let (have, reported) = (known.config_version(), facts.version);
        let newest = known.trusts(reported.certificate) && have <= reported;
        // A new machine that lacks the exposed passwords is no sign that they were changed.
        let still_exposed = known.exposed_passwords.is_some() && !known.trusts(known.certificate);
        let config = || ControlCommand::SetSiteConfig {
            site: facts.site.clone(),
            revision: reported.revision,
            certificate: reported.certificate,
            cameras: facts.cameras.clone(),
            log_ins_since: facts.log_ins_since.or(still_exposed.then_some(0)),
        };
        if known.revoked {
            // A new certificate puts a removed site back into service.
            return (known.removed.is_some() && newest).then(config);
        }
        // Among several nodes, `custody::keepers` chooses.
        if keeper.is_none() && self.own.full && state.full_voters().all(|node| node == self.own.node) {
            return Some(ControlCommand::SetVault { site, node: self.own.node });
        }
        let spec = self.spec(state, facts, home, known.spec.prefer.clone());
        if known.spec != spec {
            return Some(ControlCommand::SetSite { site, spec });
        }
        if newest && known.colocated_hosts != facts.colocated_hosts {
            return Some(ControlCommand::SetColocatedHosts { site, hosts: facts.colocated_hosts.clone() });
        }
        if newest && known.drills_allowed != facts.drills {
            return Some(ControlCommand::AllowDrills { site, allowed: facts.drills });
        }
        (newest && have.check_next(reported).is_ok()).then(config)
    }

    fn spec(
        &self,
        state: &ControlState,
        facts: &SiteStandbySpec,
        home: HostId,
        prefer: Vec<HostId>,
    ) -> SiteSpec {
        let policy = &self.own.policy;
        let bounds = RateBounds::of(state, &facts.site, policy);
        let stored = state.site(&facts.site).map(|site| &site.spec.uplink);
        let uplink_bps = self.new_rates.get(&facts.site).or(stored).map_or(bounds.assumed, |rate| rate.0);
        SiteSpec {
            home,
            priority: state.fleet().priority(&facts.site).unwrap_or(DEFAULT_PRIORITY),
            tier: facts.tier,
            failback: policy.failback,
            uplink: BitsPerSecond(uplink_bps.min(bounds.ceiling)),
            streams_max: policy.streams_per_site_max,
            prefer,
        }
    }
}

/// The command that records a site's confirmation, if it matches the log.
fn confirmed(state: &ControlState, site: SiteId, digest: Digest) -> Option<ControlCommand> {
    let known = state.site(&site)?;
    let confirms = known.has_unconfirmed_holds() && state.holds_digest(known) == digest;
    confirms.then_some(ControlCommand::ConfirmHolds { site, digest: digest.0 })
}

/// The host id of a site's own machine.
pub(super) fn home_host_id(site: &SiteId) -> Option<HostId> {
    HostId::new(site.as_str()).ok() // both are slugs: it always fits
}

#[cfg(test)]
mod tests;
