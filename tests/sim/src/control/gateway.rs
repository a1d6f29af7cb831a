//! Gateways: the hub's only way to the cameras of their sites, and witnesses of their recorders.
//!
//! A gateway is an end point in the network model, but no process. It is connected again the moment that its line
//! works, which is the worst case: the cameras then answer long before the recorder's heartbeats are back. It can't
//! forge signatures, so it has proofs only for nonces that a running recorder has seen.

use std::time::Duration;

use decide::PathId;

use crate::event::Event;
use crate::fault::Lie;
use crate::indices::{HubIx, NodeIx, SiteIx};
use crate::model::net::Direction;
use crate::mutant::Mutant;
use crate::params::GatewayLine;
use crate::time::{ms, secs};
use crate::world::World;

/// How long [`Lie::Delay`] keeps a proof: not so long that it expires.
const PROOF_DELAY: Duration = secs(2);

impl World {
    /// The end point through which hub nodes reach a site's cameras.
    pub fn camera_access(&self, site: SiteIx) -> NodeIx {
        let params = &self.stage.params;
        match params.gateways {
            Some(_) => NodeIx::at(params.sites + params.hubs + site.index()),
            None => site.node(),
        }
    }

    /// The line that gateways say they use.
    pub fn gateway_line(&self) -> Option<PathId> {
        self.stage.params.gateways.map(|line| match line {
            GatewayLine::Own => self.names.gateway_line.clone(),
            GatewayLine::Shared | GatewayLine::OwnUndeclared => self.names.path.clone(),
        })
    }

    /// Applies a change of the link from `from` to `to` to a gateway that shares it.
    pub fn change_shared_line(&mut self, from: NodeIx, to: NodeIx, change: impl Fn(&mut Direction)) {
        let end = |node| self.site_at(node).map_or(node, |site| self.camera_access(site));
        let link = (end(from), end(to));
        if self.stage.params.gateways == Some(GatewayLine::Shared) && link != (from, to) {
            self.change_link(link, change);
        }
    }

    /// Changes the links between a site's gateway and one hub node, or all of them.
    pub fn change_gateway_links(&mut self, site: SiteIx, only: Option<NodeIx>, change: fn(&mut Direction)) {
        let gateway = self.camera_access(site);
        for hub in self.hub_ixs() {
            let node = self.hub_node(hub);
            if gateway != site.node() && only.is_none_or(|only| only == node) {
                self.change_link((gateway, node), change);
                self.change_link((node, gateway), change);
            }
        }
    }

    fn change_link(&mut self, (from, to): (NodeIx, NodeIx), change: impl Fn(&mut Direction)) {
        let link = self.stage.net.way_mut(from, to);
        if !link.is_cut() {
            link.cut_at = self.stage.now;
        }
        change(link);
    }

    /// Delivers an event after the delay of a stream, unless the link is cut.
    fn send_on_stream(&mut self, (from, to): (NodeIx, NodeIx), wait: Duration, event: Event) {
        if self.stage.net.flows(from, to) {
            let delay = self.stage.net.delay(from, to);
            self.stage.after(wait + delay, event);
        }
    }

    /// Sends the gateway's own heartbeat to all hub nodes, and schedules the next one.
    pub fn gateway_beats(&mut self, site: SiteIx) {
        self.stage.after(self.stage.params.beat_every, Event::GatewayBeat(site));
        for hub in self.hub_ixs() {
            let link = (self.camera_access(site), self.hub_node(hub));
            self.send_on_stream(link, Duration::ZERO, Event::GatewayBeatArrives { hub, site });
        }
    }

    pub fn gateway_beat_arrives(&mut self, hub: HubIx, site: SiteIx) {
        let (Some(line), name) = (self.gateway_line(), self.names.sites[site.index()].clone()) else {
            return;
        };
        self.with_core(hub, |core, now, _| core.handle_gateway_heartbeat(now, &name, &line));
    }

    /// Sends a challenge if one is due, and schedules the next check.
    pub fn challenge(&mut self, hub: HubIx, site: SiteIx) {
        let node = self.hub_node(hub);
        let (now, incarnation) = (self.boot(node), self.stage.node(node).incarnation);
        let state = &mut self.hubs[hub.index()];
        let heard = state.core.as_ref().and_then(|core| core.last_heartbeat(&self.names.sites[site.index()]));
        let challenger = &mut state.challengers[site.index()];
        let nonce = challenger.poll_challenge(now, heard, || self.stage.chance.hub.seed());
        let wait = challenger.poll_timeout(heard).since(now) + ms(1);
        self.stage.after(wait, Event::Challenge { hub, incarnation, site });
        if let Some(nonce) = nonce {
            let link = (node, self.camera_access(site));
            self.send_on_stream(link, Duration::ZERO, Event::ChallengeArrives { hub, site, nonce });
        }
    }

    /// The gateway asks the recorder, and relays what it likes.
    pub fn challenge_arrives(&mut self, hub: HubIx, site: SiteIx, nonce: u64) {
        let (recorder, gateway) = (self.stage.node(site.node()), &mut self.gateways[site.index()]);
        let relayed = if recorder.up && !recorder.paused {
            gateway.proofs.truncate(self.hubs.len());
            gateway.proofs.insert(0, nonce);
            vec![nonce]
        } else if gateway.lies.contains(&Lie::Replay) {
            gateway.proofs.clone()
        } else {
            return;
        };
        let (withholds, delays) = (gateway.lies.contains(&Lie::Withhold), gateway.lies.contains(&Lie::Delay));
        if withholds || delays {
            gateway.last_withheld = Some(self.stage.now);
        }
        let link = (self.camera_access(site), self.hub_node(hub));
        let wait = if delays { PROOF_DELAY } else { Duration::ZERO };
        for nonce in relayed.into_iter().filter(|_| !withholds) {
            self.send_on_stream(link, wait, Event::ProofArrives { hub, site, nonce });
        }
    }

    pub fn proof_arrives(&mut self, hub: HubIx, site: SiteIx, nonce: u64) {
        let now = self.boot(self.hub_node(hub));
        let challenged = match self.stage.mutant {
            Some(Mutant::AnyNonce) => Some(now),
            Some(Mutant::NoWitness) => None,
            _ => self.hubs[hub.index()].challengers[site.index()].handle_answer(now, nonce),
        };
        let (Some(challenged), Some(line)) = (challenged, self.gateway_line()) else { return };
        let name = self.names.sites[site.index()].clone();
        self.with_core(hub, |core, now, _| core.handle_liveness_proof(now, &name, &line, challenged));
    }
}
