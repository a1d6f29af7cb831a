//! Side effects that require authority. Any host that believes it has authority emits them periodically, and the hub's
//! epoch fence accepts or rejects them.

use decide::{Epoch, HostId};

use crate::event::Event;
use crate::indices::{NodeIx, SiteIx};
use crate::reach::State;
use crate::time::{ms, secs};
use crate::violation::Invariant;
use crate::world::World;

impl World {
    /// Emits an effect if the host believes it has authority.
    pub fn effect(&mut self, node: NodeIx, site: SiteIx) {
        let incarnation = self.stage.node(node).incarnation;
        let epoch = match self.hub_of(node) {
            Some(hub) => {
                self.hubs[hub.index()].runners.get(site.index()).and_then(|runner| runner.authority())
            }
            None => self.places[site.index()].run.as_ref().filter(|run| run.holds).map(|run| run.epoch),
        };
        if epoch.is_none() && node != site.node() {
            return;
        }
        let wait = self.stage.chance.hub.span(secs(2), secs(8));
        self.stage.after(wait, Event::Effect { node, incarnation, site });
        let Some(epoch) = epoch else { return };
        // The delay is long enough for the sender to lose authority in the meantime.
        let late = self.stage.chance.net.span(ms(5), secs(3));
        self.stage.after(late, Event::EffectArrives { node, site, epoch: Box::new(epoch) });
    }

    /// Passes an effect to the epoch fence.
    pub fn effect_arrives(&mut self, node: NodeIx, site: SiteIx, epoch: Epoch) {
        let host = self.names.host(node).clone();
        match self.fences[site.index()].accept(epoch, &host) {
            Ok(()) => self.effect_accepted(site, epoch, &host),
            Err(_) => self.stage.reach.note(State::Fenced),
        }
    }

    /// Checks that the fence never accepts an older epoch, or two hosts in one epoch.
    fn effect_accepted(&mut self, site: SiteIx, epoch: Epoch, host: &HostId) {
        let last = &mut self.watched.accepted[site.index()];
        let broken =
            last.as_ref().is_some_and(|(before, by)| epoch < *before || (epoch == *before && by != host));
        if broken {
            let what = format!("{site}: an effect of {host} at epoch {epoch} was let through after {last:?}");
            self.stage.violate(Invariant::Authority, what);
        } else {
            *last = Some((epoch, host.clone()));
        }
    }
}
