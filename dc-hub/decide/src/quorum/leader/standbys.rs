//! Assigns a standby host to every site that needs one.

use std::sync::Arc;

use super::{Leader, Proposals, SiteView};
use crate::control::{ControlCommand, ControlState, SiteRecord, StandbyRoom};
use crate::ids::{HostId, SiteId};
use crate::quorum::output::QuorumAction;
use crate::quorum::retry::ProposalKind;
use crate::standby::admission::{committed_rooms, needs_standby, place_standbys, unwatched_sites};

impl Leader {
    /// Replaces a standby host that is not eligible any more or sends no reports. If the site's recorder is
    /// silent, too, the second host that probes its cameras takes its place at once.
    pub(super) fn check_standby(&mut self, look: &SiteView<'_>, says: &mut Proposals<'_>) {
        let Some(host) = look.site.candidate() else { return };
        let settings = &look.watch.settings;
        let in_doubt = look.holder.silent_for(look.now) >= settings.timers.short_silence_min;
        // A leader that is late may have missed the host's reports. A move would cost the head start.
        let was_late =
            look.watch.busy.late_at.is_some_and(|at| look.now.since(at) < settings.host_silent_max_in_doubt);
        let limit =
            if in_doubt && !was_late { settings.host_silent_max_in_doubt } else { settings.host_silent_max };
        let mute = look.watch.is_host_silent(look.now, host, look.watched.candidate_since, limit)
            || look.watch.is_node_gone(look.now, look.state, host);
        if mute {
            self.silent_hosts.insert(host.clone(), look.now);
        }
        if mute && !in_doubt && needs_standby(look.site) {
            // Its sites compete for the room that is left, so they are placed together.
            self.has_lost_a_host = true;
        } else if mute || look.state.ineligible(look.name, host).is_some() {
            let (site, host) = (look.name.clone(), self.ready_backup(look));
            says.propose(look.name, ProposalKind::AssignStandby, || ControlCommand::AssignStandby {
                site,
                host,
            });
        }
    }

    /// The second host that probes the site's cameras, if it is healthy and has capacity.
    fn ready_backup(&self, look: &SiteView<'_>) -> Option<HostId> {
        let reserve = look.state.backup_prober(look.name)?;
        let reports = look.watch.reports.get(reserve);
        let well =
            reports.is_some_and(|at| look.now.since(*at) < look.watch.settings.host_silent_max_in_doubt);
        (well && look.state.check_eligible(look.name, reserve).is_ok()).then(|| reserve.clone())
    }

    /// Assigns hosts to sites without a standby, and moves sites whose host is lost or has too little capacity.
    pub(super) fn assign_standbys(&mut self, state: &ControlState, says: &mut Proposals<'_>) {
        let now = says.now;
        let again = says.watch.settings.host_retry_after;
        let reports = &says.watch.reports;
        self.silent_hosts
            .retain(|host, at| now.since(*at) < again && reports.get(host).is_none_or(|report| report < at));
        if state.should_share_room_by_priority() {
            says.out.push(QuorumAction::Propose(ControlCommand::ShareRoomByPriority));
        }
        let wanting = state.sites().iter().filter(|(_, site)| needs_standby(site));
        let unwatched = unwatched_sites(state);
        let is_settled = |(name, site): (&SiteId, &Arc<SiteRecord>)| match unwatched.contains(name) {
            true => site.placement.is_none() && site.colocated_hosts.is_empty(),
            false => site.placement.is_some(),
        };
        if !std::mem::take(&mut self.has_lost_a_host)
            && wanting.clone().all(is_settled)
            && !committed_rooms(state).values().any(StandbyRoom::is_overcommitted)
        {
            return;
        }
        let is_silent =
            |host: &HostId| self.silent_hosts.contains_key(host) || says.watch.is_node_gone(now, state, host);
        let plan = place_standbys(state, is_silent);
        for (name, known) in wanting {
            let host = plan.placed.get(name).cloned();
            if host != known.placement {
                let site = name.clone();
                says.propose(name, ProposalKind::AssignStandby, || ControlCommand::AssignStandby {
                    site,
                    host,
                });
            }
        }
    }
}
