//! Injects premature, stale and duplicate proposals, which `apply()` must tolerate.
//!
//! A leader may act on outdated state, and a retried proposal may commit twice, much later. The real cores validate
//! before they propose, so without this module the checks in `apply()` would rarely be exercised.

use decide::VoteRound;
use decide::control::{ControlCommand, ControlEvent, RoundOutcome, RoundVerdict};

use crate::event::Event;
use crate::indices::{HubIx, SiteIx};
use crate::time::{ms, secs};
use crate::world::World;

impl World {
    /// Randomly schedules a delayed duplicate of a proposal.
    pub fn propose_again(&mut self, command: &ControlCommand) {
        if self.stage.chance.log.permille(self.stage.params.twice_permille) {
            let wait = self.stage.chance.log.span(ms(1), secs(20));
            self.stage.after(wait, Event::ProposedAgain { command: Box::new(command.clone()) });
        }
    }

    /// Randomly schedules premature verdicts for newly opened rounds.
    pub fn schedule_hasty_verdicts(&mut self, events: &[ControlEvent]) {
        for event in events {
            let ControlEvent::RoundOpened { site, .. } = event else { continue };
            for _ in 0..2 {
                if !self.stage.chance.log.permille(self.stage.params.hasty_permille) {
                    continue;
                }
                let site = self.names.site(site);
                let wait = self.stage.chance.log.span(ms(1), ms(3_000));
                self.stage.after(wait, Event::Hasty { site });
            }
            // Leadership may change after the votes are in, and the new leader may act on the stale round.
            if self.stage.chance.log.permille(self.stage.params.hasty_permille / 8) {
                let elected = self.stage.chance.log.span(ms(100), ms(1_000));
                self.stage.after(elected, Event::Elect { forced: true });
                let site = self.names.site(site);
                let wait = self.stage.chance.log.span(ms(1), ms(300));
                self.stage.after(elected + wait, Event::Hasty { site });
            }
        }
    }

    /// Proposes a verdict on the round that is open, or on the one before it.
    pub fn hasty_verdict(&mut self, site: SiteIx) {
        let name = self.names.sites[site.index()].clone();
        let Some(leader) = self.log.leader else { return };
        let state = self.newest_state();
        let Some(known) = state.site(&name) else { return };
        let Some(round) = known.round.as_ref().map(|open| open.round) else { return };
        let Some(host) = known.placement.as_ref().map(|host| self.names.node(host)) else { return };
        let expected = known.epoch;
        let Some(watching) = self.hub_of(host) else { return };
        let now = self.boot(host);
        let Some(prober) = self.hubs[watching.index()].probers.get(site.index()) else { return };
        let answers = prober.report(now);
        let earlier = self.stage.chance.log.permille(300);
        let round = if earlier { VoteRound(round.0.saturating_sub(1)) } else { round };
        let finding = RoundOutcome::RecorderLost { answers };
        let proposer = HubIx(leader.0).id();
        self.propose_directly(ControlCommand::Verdict(RoundVerdict {
            site: name,
            round,
            expected,
            proposer,
            finding,
        }));
    }
}
