//! Applies commands. All checks come before the first change, so that a refused command changes nothing.

mod authority;
mod certificate;
mod drill;
mod holds;
mod join;
mod members;
mod restore;
mod rounds;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use wire::holds::Digest;

use super::command::Command;
use super::event::{Alert, Event};
use super::refusal::{IneligibleReason, Refusal};
use super::state::{Removal, Site, State};
use crate::authority::checked_transition;
use crate::authority::{AuthorityState, InvalidTransition};
use crate::control::spec::{HostKind, Tier};
use crate::control::stamp::LogStamp;
use crate::control::{ConfigVersion, Host, RoundOutcome};
use crate::epoch::Epoch;
use crate::ids::{HostId, NodeId, SiteId};
use crate::mutant::Mutant;

type Applied = Result<Vec<Event>, Refusal>;

impl State {
    /// Applies a committed command. Every replica gets the same result.
    pub fn apply(&mut self, at: LogStamp, command: &Command) -> Applied {
        debug_assert!(
            self.at.is_none_or(|before| before.index < at.index),
            "the log was applied out of order"
        );
        self.at = Some(at);
        let mut events = self.change(at, command)?;
        let changed = command.site().into_iter().chain(events.iter().filter_map(Event::site));
        events.extend(self.update_reservations(changed.cloned().collect()));
        Ok(events)
    }

    fn change(&mut self, at: LogStamp, command: &Command) -> Applied {
        match command {
            Command::AddNode { node, role } => self.add_node(*node, *role),
            Command::Membership(membership) => Ok(self.change_membership(membership)),
            Command::SetHost { host, spec } => self.set_host(host, spec),
            Command::RevokeHost { host } => self.revoke_host(host),
            Command::SetSite { site, spec } => self.set_site(site, spec),
            Command::RevokeSite { site, until } => self.revoke_site(site, *until),
            Command::RemoveSite { site, until, by, reason } => {
                let removal = Removal { at: at.time, by: by.clone(), reason: reason.clone() };
                self.remove_site(site, *until, &removal)
            }
            Command::AllowRestore { site, approval } => self.allow_restore(site, approval),
            Command::Join(command) => self.change_joins(at.time, command),
            Command::EndRestore { site, by } => self.end_restore(site, by),
            Command::SetSiteConfig { site, revision, cameras, log_ins_since, certificate } => {
                let version = ConfigVersion { certificate: *certificate, revision: *revision };
                self.set_config(site, version, *log_ins_since, cameras)
            }
            Command::SetColocatedHosts { site, hosts } => self.set_colocated_hosts(site, hosts),
            Command::ReportFootage { site, host, arrives } => self.report_footage(site, host, *arrives),
            Command::Cameras { site, command } => {
                self.active_site(site)?;
                let mut mirror = self.camera_catalogs.get(site).cloned().unwrap_or_default();
                Arc::make_mut(&mut mirror).apply(command)?;
                Arc::make_mut(&mut self.camera_catalogs).insert(site.clone(), mirror);
                Ok(Vec::new())
            }
            Command::AllowDrills { site, allowed } => self.allow_drills(site, *allowed),
            Command::SetVault { site, node } => self.set_vault(site, *node),
            Command::AssignStandby { site, host } => self.assign_standby(site, host.as_ref()),
            Command::PlaceHold { site, order } => self.place_hold(at, site, order),
            Command::ReleaseHold { site, hold, by } => self.release_hold(at, site, *hold, by),
            Command::ConfirmHolds { site, digest } => self.confirm_holds(at, site, Digest(*digest)),
            Command::ExpireHold { site, hold } => self.expire_hold(at, site, *hold),

            Command::OpenRound { site, holder, answers } => {
                self.open_round(at, site, holder, answers.as_ref())
            }
            Command::VoteSilent { site, round, voter, quiet } => {
                self.vote_silent(site, *round, *voter, *quiet)
            }
            Command::VoteHeard { site, round, voter, path } => self.vote_heard(site, *round, *voter, path),
            Command::Verdict(verdict) => self.verdict(at, verdict),

            Command::SetPlannedOutage { site, plan } => self.set_planned_outage(site, plan.as_ref()),
            Command::TakeOver { site, expected, host, reason } => {
                self.take_over(at, site, *expected, host, reason)
            }
            Command::MarkHealing { site, expected } => self.mark_healing(site, *expected),
            Command::MarkRelapsed { site, expected } => self.mark_relapsed(site, *expected),
            Command::BeginFailback { site, expected, by } => {
                self.begin_failback(at, site, *expected, by.as_ref())
            }
            Command::CompleteFailback(back) => self.complete_failback(at, back),
            Command::AssistCameras { site, cameras } => self.assist_cameras(site, cameras),
            Command::HandOverCameras { site, expected, cameras } => {
                self.hand_over_cameras(site, *expected, cameras)
            }

            Command::BeginDrill { site, order } => self.begin_drill(at, site, order),
            Command::EndSimulatedFailure { site, drill, by } => {
                self.end_simulated_failure(at, site, *drill, by.as_ref())
            }
            Command::FinishDrill { site, drill } => self.finish_drill(at, site, *drill),
            Command::RecordDrillResult { site, drill, passed, node } => {
                self.record_drill_result(site, *drill, *passed, *node)
            }

            Command::Freeze { sites, total_sites } => self.freeze(sites, *total_sites),
            Command::Unfreeze { sites, .. } => self.unfreeze(sites),
            Command::BeginGeneration { seen, salt } => Ok(self.begin_generation(*seen, *salt)),
            Command::ReportForeignEpoch { site, epoch, salt } => {
                self.report_foreign_epoch(site, *epoch, *salt)
            }
            Command::Accounts(command) => {
                Arc::make_mut(&mut self.accounts).apply(at.time, command)?;
                Ok(Vec::new())
            }
            Command::ConfirmDeletion { .. } => self.confirm_deletion(),
        }
    }

    /// Checks whether `host` can be the standby of `site`, including its capacity.
    pub fn check_eligible(&self, site: &SiteId, host: &HostId) -> Result<(), Refusal> {
        let known = self.active_site(site)?;
        let machine = self.hosts.get(host).ok_or_else(|| Refusal::UnknownHost(host.clone()))?;
        let fits = || {
            known.has_place_on(host)
                || (self.reserved_for_others(host, site) + known.load()).fits(machine.spec.usable_capacity())
        };
        match self.ineligible(site, host).or_else(|| (!fits()).then_some(IneligibleReason::NoCapacity)) {
            None => Ok(()),
            Some(why) => Err(Refusal::NotEligible { host: host.clone(), site: site.clone(), why }),
        }
    }

    /// Like [`Self::check_eligible`], and `host` must not have authority already.
    fn eligible_to_take_over(&self, site: &SiteId, host: &HostId) -> Result<(), Refusal> {
        if self.active_site(site)?.holder() == host {
            let (host, site, why) = (host.clone(), site.clone(), IneligibleReason::HasAuthority);
            return Err(Refusal::NotEligible { host, site, why });
        }
        self.check_eligible(site, host)
    }

    /// Why `host` can't be the standby of `site`, apart from its capacity.
    pub fn ineligible(&self, site: &SiteId, host: &HostId) -> Option<IneligibleReason> {
        self.ineligibility((site, self.sites.get(site)?), (host, self.hosts.get(host)?))
    }

    pub(super) fn ineligibility(
        &self,
        (name, site): (&SiteId, &Site),
        (host, machine): (&HostId, &Host),
    ) -> Option<IneligibleReason> {
        let witness = |node| self.nodes.get(node).is_some_and(|node| !node.keeps_vaults());
        match &machine.spec.kind {
            _ if site.spec.tier == Tier::None => Some(IneligibleReason::TierNone),
            _ if *host == site.spec.home => Some(IneligibleReason::IsHome),
            _ if machine.revoked => Some(IneligibleReason::Revoked),
            HostKind::Site(owner) if owner != name && !site.colocated_hosts.contains(host) => {
                Some(IneligibleReason::OtherSite)
            }
            HostKind::Site(_) if site.hosts_without_footage.contains(host) => {
                Some(IneligibleReason::NoFootage)
            }
            HostKind::Node(node) if witness(node) => Some(IneligibleReason::Witness),
            // A host that is being emptied keeps its present standbys.
            _ if machine.spec.draining && !site.has_place_on(host) => Some(IneligibleReason::Draining),
            _ => None,
        }
    }

    /// Fails if the site is unknown, removed or revoked.
    fn active_site(&self, site: &SiteId) -> Result<&Site, Refusal> {
        match self.sites.get(site) {
            None => Err(Refusal::UnknownSite(site.clone())),
            Some(known) if known.removed.is_some() => Err(Refusal::SiteRemoved(site.clone())),
            Some(known) if known.revoked => Err(Refusal::SiteRevoked(site.clone())),
            Some(known) => Ok(known.as_ref()),
        }
    }

    /// Fails if the node is unknown or was removed.
    fn check_node(&self, node: NodeId) -> Result<(), Refusal> {
        match self.nodes.get(&node) {
            None => Err(Refusal::UnknownNode(node)),
            Some(known) if known.removed => Err(Refusal::NodeRemoved(node)),
            Some(_) => Ok(()),
        }
    }

    fn active_site_mut(&mut self, site: &SiteId) -> Result<&mut Site, Refusal> {
        self.active_site(site)?;
        self.sites.get_mut(site).map(Arc::make_mut).ok_or_else(|| Refusal::UnknownSite(site.clone()))
    }

    fn expect_epoch(&self, site: &Site, expected: Epoch) -> Result<(), Refusal> {
        if expected == site.epoch || self.rules.injects(Mutant::SkipEpochCheck) {
            return Ok(());
        }
        Err(Refusal::EpochMoved { expected, now: site.epoch })
    }
}

/// Changes a site's authority state.
fn change_stage(name: &SiteId, site: &mut Site, to: AuthorityState) -> Result<Event, InvalidTransition> {
    let to_stage = to.stage();
    let from = checked_transition(&mut site.authority, to)?.stage();
    Ok(Event::StageChanged { site: name.clone(), from, to: to_stage })
}

/// Closes the open round, if there is one.
fn close_round(name: &SiteId, site: &mut Site, outcome: RoundOutcome) -> Option<Event> {
    let round = site.round.take()?.round;
    Some(Event::RoundClosed { site: name.clone(), round, outcome })
}
