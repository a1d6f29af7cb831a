//! Applies commands. All checks come before the first change, so that a refused command changes nothing.

mod authority;
mod cases;
mod certificate;
mod drill;
mod expiry;
mod fleet;
mod gateways;
mod holds;
mod join;
mod keepers;
mod members;
mod newer;
mod request_holds;
mod restore;
mod review;
mod rounds;
mod site_waits;
mod storage;
mod store_keys;
#[cfg(test)]
mod tests;
mod updates;
mod waits;

use std::sync::Arc;

use wire::holds::Digest;

use super::command::ControlCommand;
use super::event::{ControlEvent, OperatorAlert};
use super::refusal::{CommandRefusal, IneligibleReason};
use super::state::{ControlState, RemovedSite, SiteRecord};
use crate::authority::apply_state_transition;
use crate::authority::{AuthorityState, InvalidTransition};
use crate::control::log_position::LogPosition;
use crate::control::spec::{HostKind, StandbyTier};
use crate::control::{ConfigVersion, HostRecord, RoomUse, RoundEndReason};
use crate::epoch::Epoch;
use crate::ids::{HostId, NodeId, SiteId};
use crate::mutant::Mutant;

type Applied = Result<Vec<ControlEvent>, CommandRefusal>;

impl ControlState {
    /// Applies a committed command. Every replica gets the same result.
    pub fn apply(&mut self, at: LogPosition, command: &ControlCommand) -> Applied {
        assert!(self.at.is_none_or(|before| before.index < at.index), "the log was applied out of order");
        self.at = Some(at);
        let mut events = self.change_and_wait(at, command)?;
        let changed = command.site().into_iter().chain(events.iter().filter_map(ControlEvent::site));
        events.extend(self.update_reservations(changed.cloned().collect()));
        Ok(events)
    }

    fn change(&mut self, at: LogPosition, command: &ControlCommand) -> Applied {
        match command {
            ControlCommand::AddNode { node, role } => self.add_node(*node, *role),
            ControlCommand::Membership(membership) => Ok(self.change_membership(membership)),
            ControlCommand::SetHost { host, spec } => self.set_host(host, spec),
            ControlCommand::LimitWatchedSites { host, sites_max } => {
                self.limit_watched_sites(host, *sites_max)
            }
            ControlCommand::RevokeHost { host } => self.revoke_host(host),
            ControlCommand::SetSite { site, spec } => self.set_site(site, spec),
            ControlCommand::RevokeSite { site, until } => self.revoke_site(site, *until),
            ControlCommand::RemoveSite { site, until, by, reason } => {
                let removal = RemovedSite { at: at.time, by: by.clone(), reason: reason.clone() };
                self.remove_site(site, *until, &removal)
            }
            ControlCommand::AllowRestore { site, approval } => self.allow_restore(site, approval),
            ControlCommand::Join(command) => self.apply_join_command(at.time, command),
            ControlCommand::EndRestore { site, by } => self.end_restore(site, by),
            ControlCommand::SetSiteConfig { site, revision, cameras, log_ins_since, certificate } => {
                let version = ConfigVersion { certificate: *certificate, revision: *revision };
                self.set_config(site, version, *log_ins_since, cameras)
            }
            ControlCommand::SetColocatedHosts { site, hosts } => self.set_colocated_hosts(site, hosts),
            ControlCommand::ReportFootage { site, host, arrives } => {
                self.record_footage_arrival(site, host, *arrives)
            }
            ControlCommand::Cameras { site, command } => {
                self.active_site(site)?;
                let mut mirror = self.camera_catalogs.get(site).cloned().unwrap_or_default();
                Arc::make_mut(&mut mirror).apply(command)?;
                Arc::make_mut(&mut self.camera_catalogs).insert(site.clone(), mirror);
                Ok(Vec::new())
            }
            ControlCommand::AcceptLine { site, shortfall } => {
                self.active_site_mut(site)?.accepted_line = *shortfall;
                Ok(Vec::new())
            }
            ControlCommand::AllowDrills { site, allowed } => self.allow_drills(site, *allowed),
            ControlCommand::SetVault { site, node } => self.set_vault(site, *node),
            ControlCommand::MoveVault { site, from, to } => self.move_vault(at, site, *from, *to),
            ControlCommand::MoveVaults { from, sites, reason } => self.move_vaults(at, *from, sites, *reason),
            ControlCommand::SetElsewhere { site, node, period } => self.set_elsewhere(site, *node, *period),
            ControlCommand::Encryption(command) => {
                Arc::make_mut(&mut self.encryption).apply(command);
                Ok(Vec::new())
            }
            ControlCommand::Losses(command) => self.note_losses(command),
            ControlCommand::AssignStandby { site, host } => self.assign_standby(site, host.as_ref()),
            ControlCommand::ShareRoomByPriority => {
                match std::mem::replace(&mut self.room_by_priority, true) {
                    true => Err(CommandRefusal::NoChange),
                    false => Ok(Vec::new()),
                }
            }
            ControlCommand::PlaceHold { site, order } => self.place_hold(at, site, order),
            ControlCommand::ReleaseHold { site, hold, by } => self.release_hold(at, site, *hold, by),
            ControlCommand::ConfirmHolds { site, digest } => self.confirm_holds(at, site, Digest(*digest)),
            ControlCommand::ExpireHold { site, hold } => self.expire_hold(at, site, *hold),
            ControlCommand::Expire(asked) => self.expire(at, asked),
            ControlCommand::ChangeRetention { changes, .. } => self.change_retention(changes),

            ControlCommand::OpenRound { site, holder, answers } => {
                self.open_round(at, site, holder, answers.as_ref())
            }
            ControlCommand::VoteSilent { site, round, voter, quiet } => {
                self.vote_silent(site, *round, *voter, *quiet)
            }
            ControlCommand::VoteHeard { site, round, voter, path } => {
                self.vote_heard(site, *round, *voter, path)
            }
            ControlCommand::Verdict(verdict) => self.verdict(at, verdict),

            ControlCommand::SetPlannedOutage { site, plan } => self.set_planned_outage(site, plan.as_ref()),
            ControlCommand::TakeOver { site, expected, host, reason } => {
                self.take_over(at, site, *expected, host, reason)
            }
            ControlCommand::MarkHealing { site, expected } => self.mark_healing(site, *expected),
            ControlCommand::MarkRelapsed { site, expected } => self.mark_relapsed(site, *expected),
            ControlCommand::BeginFailback { site, expected, by } => {
                self.begin_failback(at, site, *expected, by.as_ref())
            }
            ControlCommand::CompleteFailback(back) => self.complete_failback(at, back),
            ControlCommand::AssistCameras { site, cameras } => self.assist_cameras(site, cameras),
            ControlCommand::HandOverCameras { site, expected, cameras } => {
                self.hand_over_cameras(site, *expected, cameras)
            }

            ControlCommand::BeginDrill { site, order } => self.begin_drill(at, site, order),
            ControlCommand::EndSimulatedFailure { site, drill, by } => {
                self.end_simulated_failure(at, site, *drill, by.as_ref())
            }
            ControlCommand::FinishDrill { site, drill } => self.finish_drill(at, site, *drill),
            ControlCommand::RecordDrillResult { site, drill, passed, node } => {
                self.record_drill_result(site, *drill, *passed, *node)
            }

            ControlCommand::Freeze { sites, total_sites } => self.freeze(sites, *total_sites),
            ControlCommand::Unfreeze { sites, .. } => self.unfreeze(sites),
            ControlCommand::BeginGeneration { seen, salt } => Ok(self.begin_generation(*seen, *salt)),
            ControlCommand::Review(command) => self.apply_review_command(at, command).map(|()| Vec::new()),
            ControlCommand::ReportForeignEpoch { site, epoch, salt } => {
                self.report_foreign_epoch(site, *epoch, *salt)
            }
            ControlCommand::Accounts(command) => {
                Arc::make_mut(&mut self.accounts).apply(at.time, command)?;
                self.follow_requests(at);
                Ok(Vec::new())
            }
            ControlCommand::StoreKeys(command) => {
                self.apply_store_key_command(at.time, command).map(|()| Vec::new())
            }
            ControlCommand::Alerts(command) => {
                Arc::make_mut(&mut self.alerts).apply(at, command).map(|()| Vec::new())
            }
            ControlCommand::Issuers(command) => {
                Arc::make_mut(&mut self.issuers).apply(command).map(|()| Vec::new())
            }
            ControlCommand::Storage(command) => self.apply_storage_command(command).map(|()| Vec::new()),
            ControlCommand::Cases(command) => self.apply_case_command(at, command).map(|()| Vec::new()),
            ControlCommand::Fleet(command) => self.apply_fleet_command(at.time, command).map(|()| Vec::new()),
            ControlCommand::Updates(command) => self.apply_update_command(at, command).map(|()| Vec::new()),
            ControlCommand::Waits(command) => self.apply_wait_command(at, command),
            ControlCommand::ConfirmDeletion { by } => self.confirm_deletion(at, by),
            ControlCommand::RaiseFormat { format } if *format <= self.format => Err(CommandRefusal::NoChange),
            ControlCommand::RaiseFormat { format } => {
                self.format = *format;
                Ok(Vec::new())
            }
        }
    }

    /// Checks whether `host` can be the standby of `site`, including its capacity.
    pub fn check_eligible(&self, site: &SiteId, host: &HostId) -> Result<(), CommandRefusal> {
        let known = self.active_site(site)?;
        let machine = self.hosts.get(host).ok_or_else(|| CommandRefusal::UnknownHost(host.clone()))?;
        let room = || self.room_without(host, Some(site));
        let fits = || match (known.is_current_or_next_standby(host), known.use_of(host)) {
            // Others may have taken the room that it shares.
            (true, RoomUse::Waiting) if machine.spec.sites_at_once.is_some() => {
                room().can_record_at(known.spec.priority, known.reserved_on(host))
            }
            (true, _) => true,
            (false, how) => room().admits_at(known.spec.priority, known.load(), how),
        };
        match self.ineligible(site, host).or_else(|| (!fits()).then_some(IneligibleReason::NoCapacity)) {
            None => Ok(()),
            Some(why) => Err(CommandRefusal::NotEligible { host: host.clone(), site: site.clone(), why }),
        }
    }

    /// Like [`Self::check_eligible`], and `host` must not have authority already.
    fn eligible_to_take_over(&self, site: &SiteId, host: &HostId) -> Result<(), CommandRefusal> {
        if self.active_site(site)?.holder() == host {
            let (host, site, why) = (host.clone(), site.clone(), IneligibleReason::HasAuthority);
            return Err(CommandRefusal::NotEligible { host, site, why });
        }
        self.check_eligible(site, host)
    }

    /// Why `host` can't be the standby of `site`, apart from its capacity.
    pub fn ineligible(&self, site: &SiteId, host: &HostId) -> Option<IneligibleReason> {
        self.ineligibility((site, self.sites.get(site)?), (host, self.hosts.get(host)?))
    }

    pub(super) fn ineligibility(
        &self,
        (name, site): (&SiteId, &SiteRecord),
        (host, machine): (&HostId, &HostRecord),
    ) -> Option<IneligibleReason> {
        let witness = |node| self.nodes.get(node).is_some_and(|node| !node.can_store_footage());
        match &machine.spec.kind {
            _ if site.spec.tier == StandbyTier::None => Some(IneligibleReason::TierNone),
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
            _ if machine.spec.draining && !site.is_current_or_next_standby(host) => {
                Some(IneligibleReason::Draining)
            }
            _ => None,
        }
    }

    /// Fails if the site is unknown, removed or revoked.
    fn active_site(&self, site: &SiteId) -> Result<&SiteRecord, CommandRefusal> {
        match self.sites.get(site) {
            None => Err(CommandRefusal::UnknownSite(site.clone())),
            Some(known) if known.removed.is_some() => Err(CommandRefusal::SiteRemoved(site.clone())),
            Some(known) if known.revoked => Err(CommandRefusal::SiteRevoked(site.clone())),
            Some(known) => Ok(known.as_ref()),
        }
    }

    /// Fails if the node is unknown or was removed.
    fn check_node(&self, node: NodeId) -> Result<(), CommandRefusal> {
        match self.nodes.get(&node) {
            None => Err(CommandRefusal::UnknownNode(node)),
            Some(known) if known.removed => Err(CommandRefusal::NodeRemoved(node)),
            Some(_) => Ok(()),
        }
    }

    fn active_site_mut(&mut self, site: &SiteId) -> Result<&mut SiteRecord, CommandRefusal> {
        self.active_site(site)?;
        self.sites.get_mut(site).map(Arc::make_mut).ok_or_else(|| CommandRefusal::UnknownSite(site.clone()))
    }

    fn expect_epoch(&self, site: &SiteRecord, expected: Epoch) -> Result<(), CommandRefusal> {
        if expected == site.epoch || self.rules.injects(Mutant::SkipEpochCheck) {
            return Ok(());
        }
        Err(CommandRefusal::EpochMoved { expected, now: site.epoch })
    }
}

/// Changes a site's authority state.
fn change_stage(
    name: &SiteId,
    site: &mut SiteRecord,
    to: AuthorityState,
) -> Result<ControlEvent, InvalidTransition> {
    let to_stage = to.stage();
    let from = apply_state_transition(&mut site.authority, to)?.stage();
    Ok(ControlEvent::StageChanged { site: name.clone(), from, to: to_stage })
}

/// Closes the open round, if there is one.
fn close_round(name: &SiteId, site: &mut SiteRecord, outcome: RoundEndReason) -> Option<ControlEvent> {
    let round = site.round.take()?.round;
    Some(ControlEvent::RoundClosed { site: name.clone(), round, outcome })
}
