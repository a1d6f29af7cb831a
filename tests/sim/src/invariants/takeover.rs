//! Invariant 2, liveness: a silent site with reachable cameras *is* taken over.
//!
//! This applies when the agent's death is the only recent fault, the hub has a leader, and a camera is up. The takeover
//! must then happen within 10 s, and within 5 s in 99 % of cases across all runs (see [`crate::run::Summary`]).

use std::time::Duration;

use decide::authority::AuthorityStage;

use crate::event::Event;
use crate::fault::{Fault, Lie};
use crate::indices::{NodeIx, SiteIx};
use crate::time::{Time, secs};
use crate::violation::Invariant;
use crate::world::World;

/// Deadline for every takeover.
pub const ALL_WITHIN: Duration = secs(10);
/// Deadline for 99 % of takeovers.
pub const MOST_WITHIN: Duration = secs(5);
/// The fault-free time that must precede a death for the deadlines to apply.
const CALM_BEFORE: Duration = secs(45);

impl World {
    /// Cancels pending takeover deadlines. Called when a fault begins or ends, or a process starts.
    pub fn cancel_takeover_deadlines(&mut self) {
        self.watched.deaths.clear();
        self.disturbed_at = self.stage.now;
    }

    /// Sets a takeover deadline for a process that has just died, if the preconditions hold.
    pub fn note_death(&mut self, node: NodeIx, calm_since: Time) {
        // A gateway that pretends that the recorder is running is no excuse.
        let excuses = |index: &&usize| {
            !matches!(self.plan[**index].fault, Fault::GatewayLies(_, Lie::Replay | Lie::Delay))
        };
        let faults = self.active.iter().filter(excuses).count();
        if node.index() >= self.sites.len() || faults != 1 || !self.stage.params.clean_beats {
            return;
        }
        let site = SiteIx(node.0);
        let name = self.names.sites[site.index()].clone();
        let calm =
            self.stage.now.since(calm_since) >= CALM_BEFORE && self.stage.now > Time::ZERO + CALM_BEFORE;
        let ran_long = self.stage.node(node).ran.last().is_some_and(|ran| ran.1.since(ran.0) >= CALM_BEFORE);
        let state = self.newest_state();
        let Some(known) = state.site(&name) else { return };
        let at_home = known.authority.stage() == AuthorityStage::Home
            && known.planned_outage.is_none()
            && state.frozen().is_empty();
        let placed = known.placement.is_some();
        let camera = self.sites[site.index()].cameras.iter().any(|camera| camera.up);
        let led = self.log.leader.is_some_and(|leader| self.leads(leader));
        if calm && ran_long && at_home && placed && camera && led {
            self.watched.deaths.insert(name, self.stage.now);
            self.stage.after(ALL_WITHIN, Event::TakeoverDue { site, died: self.stage.now });
        }
    }

    /// Reports a violation if the takeover is still pending.
    pub fn takeover_due(&mut self, site: SiteIx, died: Time) {
        let name = &self.names.sites[site.index()];
        if self.watched.deaths.get(name) == Some(&died) {
            let what = format!("{name}: its recorder died at {died}, and nobody has taken over");
            self.stage.violate(Invariant::Takeover, what);
        }
    }
}
