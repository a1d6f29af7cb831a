//! An independent observer of the control log, which feeds the invariant checks.

use decide::control::{CommandRefusal, ControlCommand, ControlEvent};
use decide::{HostId, SiteId};

use crate::indices::HubIx;
use crate::invariants::{authority, majority};
use crate::reach::State;
use crate::state::control::Entry;
use crate::violation::Invariant;
use crate::world::World;

impl World {
    /// Checks the result of applying an entry against the other nodes and the invariants.
    pub fn note_applied(
        &mut self,
        hub: HubIx,
        index: usize,
        entry: &Entry,
        applied: &Result<Vec<ControlEvent>, CommandRefusal>,
    ) {
        while self.watched.applied.len() < index {
            self.watched.applied.push(Ok(Vec::new())); // a leader's first entry
        }
        if let Some(first) = self.watched.applied.get(index) {
            if first != applied {
                let what =
                    format!("h{} applied entry {index} and got {applied:?}, another got {first:?}", hub.0);
                self.stage.violate(Invariant::Authority, what);
            }
            return;
        }
        self.watched.applied.push(applied.clone());
        let Some(command) = &entry.command else { return };
        self.stage.log(|| match applied {
            Ok(events) => format!("log {index}: {} -> {}", brief(command), brief_events(events)),
            Err(refusal) => format!("log {index}: {} refused: {refusal}", brief(command)),
        });
        for event in applied.as_deref().unwrap_or_default() {
            if let Some(line) = crate::story::describe(event) {
                self.stage.log_key_event(|| line);
            }
        }
        self.note_reached(command, applied);
        majority::follow(&mut self.watched, index, entry, command, applied.is_ok());
        self.schedule_hasty_verdicts(applied.as_deref().unwrap_or_default());
        for event in applied.as_deref().unwrap_or_default() {
            if let ControlEvent::AuthorityMoved { site, epoch, host, decision } = event {
                authority::check(&mut self.stage, &mut self.watched, (site, *epoch, host));
                majority::check(&mut self.stage, &self.watched, entry.term, site, decision);
                self.note_moved(site, host);
            }
        }
    }

    fn note_reached(
        &mut self,
        command: &ControlCommand,
        applied: &Result<Vec<ControlEvent>, CommandRefusal>,
    ) {
        let reach = &mut self.stage.reach;
        match command {
            ControlCommand::VoteHeard { site, .. } => {
                let away = self.watched.left_home.contains_key(site);
                reach.note_if(applied.is_err() && away, State::HeardAfterVerdict);
            }
            ControlCommand::Verdict(_) => reach.note_if(applied.is_err(), State::VerdictRefused),
            ControlCommand::Membership(membership) => {
                let open = self.watched.rounds.values().any(|round| round.open);
                reach.note_if(membership.sets.len() > 1 && open, State::JointDuringRound);
            }
            ControlCommand::OpenRound { .. } => {
                reach.note_if(self.watched.membership.sets.len() > 1, State::JointDuringRound);
            }
            _ => {}
        }
        for event in applied.as_deref().unwrap_or_default() {
            match event {
                ControlEvent::StandbyArmed { host, .. } => reach.note_if(host.is_some(), State::Armed),
                ControlEvent::StageChanged { from, to, .. } if from == to => reach.note(State::StandbyMoved),
                ControlEvent::StageChanged { to: decide::authority::AuthorityStage::Failback, .. } => {
                    reach.note(State::Failback)
                }
                ControlEvent::OperatorNeeded(decide::control::OperatorAlert::ManySitesDark { .. }) => {
                    reach.note(State::ManyDark)
                }
                ControlEvent::AssistedCamerasChanged { cameras, .. } => {
                    reach.note_if(!cameras.is_empty(), State::Assisting)
                }
                _ => {}
            }
        }
    }

    /// Updates the takeover statistics after authority has moved.
    fn note_moved(&mut self, site: &SiteId, host: &HostId) {
        let now = self.stage.now;
        let home = self.names.homes.contains(host);
        if home {
            self.watched.left_home.remove(site);
            return;
        }
        if let Some(died) = self.watched.deaths.remove(site) {
            self.watched.takeovers.push(now.since(died));
        }
        if !self.watched.left_home.contains_key(site) {
            self.watched.activations += 1;
            self.watched.left_home.insert(site.clone(), now);
            self.check_activation(site);
            self.check_isolation(self.names.site(site));
        }
    }
}

impl World {
    /// Checks an activation against the backoff window, and counts it as needless if the recorder is running.
    fn check_activation(&mut self, site: &SiteId) {
        let now = self.stage.now;
        let before = self.watched.last_left.insert(site.clone(), now);
        let window = self.stage.params.stable_min;
        if let Some(before) =
            before.filter(|before| now.since(*before) < window && self.stage.params.backoff_holds)
        {
            let what = format!("{site} was activated at {before}, and again within {window:?}");
            self.stage.violate(Invariant::Backoff, what);
        }
        let home = self.stage.node(self.names.site(site).node());
        self.watched.needless += u64::from(home.up && !home.paused);
    }
}

/// Abbreviates a command for the trace.
fn brief(command: &ControlCommand) -> String {
    let text = format!("{command:?}");
    text.chars().take(150).collect()
}

fn brief_events(events: &[ControlEvent]) -> String {
    let text = format!("{events:?}");
    text.chars().take(200).collect()
}
