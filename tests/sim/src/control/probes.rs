//! Camera probes. A candidate host probes a site's cameras every half second, with a deadline.

use std::sync::Arc;

use decide::evidence::{CameraProbeResult, CameraProbeResults};

use crate::event::Event;
use crate::indices::{HubIx, SiteIx};
use crate::world::World;

impl World {
    /// Whether this host should probe the site's cameras, as its active, assigned or next standby.
    fn watches(&self, hub: HubIx, site: SiteIx) -> bool {
        let host = &self.names.hosts[hub.index()];
        self.hubs[hub.index()].state.probes_cameras_of(&self.names.sites[site.index()], host)
    }

    /// Starts the probe loop if it is needed and not yet running.
    pub fn probe_if_watching(&mut self, hub: HubIx, site: SiteIx) {
        let probing = self.hubs[hub.index()].probing.get(site.index()).copied().unwrap_or(true);
        if !probing && self.watches(hub, site) {
            self.hubs[hub.index()].probing[site.index()] = true;
            let wait = self.stage.chance.hub.span(std::time::Duration::ZERO, self.stage.params.probe_every);
            self.probe(hub, site, wait);
        }
    }

    /// Schedules a probe of all of a site's cameras after `wait`.
    fn probe(&mut self, hub: HubIx, site: SiteIx, wait: std::time::Duration) {
        let (node, there, every) =
            (self.hub_node(hub), self.camera_access(site), self.stage.params.probe_every);
        let incarnation = self.stage.node(node).incarnation;
        let round_trip = self.stage.net.delay(node, there) + self.stage.net.delay(there, node);
        let reached = self.stage.net.flows(node, there) && round_trip < every;
        let takes = if reached { round_trip } else { every };
        self.stage.after(wait + takes, Event::ProbeDone { hub, incarnation, site, reached });
    }

    /// Records the result of a probe and reports it to all hub nodes.
    pub fn probe_done(&mut self, hub: HubIx, site: SiteIx, reached: bool) {
        let node = self.hub_node(hub);
        let now = self.boot(node);
        let reached = reached && self.stage.net.flows(node, self.camera_access(site));
        let cameras = &self.sites[site.index()].cameras;
        let prober = &mut self.hubs[hub.index()].probers[site.index()];
        for (camera, name) in cameras.iter().zip(self.names.cameras[site.index()].iter()) {
            let free = camera.sessions < camera.sessions_max;
            let answer = (reached && camera.up).then_some(if free {
                CameraProbeResult::Free
            } else {
                CameraProbeResult::Busy
            });
            prober.handle_answer(now, name, answer);
        }
        let report = Arc::new(prober.report(now));
        for other in self.hub_ixs() {
            if other == hub {
                self.probe_results_arrive(hub, &report);
                continue;
            }
            let to = self.hub_node(other);
            if let [Some(delay), _] = self.stage.net.datagram(node, to, false) {
                self.stage.after(delay, Event::AnswersArrive { hub: other, answers: report.clone() });
            }
        }
        self.run_next_standby_action(hub, site);
        if self.watches(hub, site) {
            let every = self.stage.params.probe_every;
            let round_trip = 2 * self.stage.net.way(node, self.camera_access(site)).delay;
            self.probe(hub, site, every.saturating_sub(if reached { round_trip } else { every }));
        } else {
            self.hubs[hub.index()].probing[site.index()] = false;
        }
    }

    /// Delivers a probe report to a hub node.
    pub fn probe_results_arrive(&mut self, hub: HubIx, answers: &CameraProbeResults) {
        self.with_core(hub, |core, now, _| core.handle_probe_results(now, answers));
    }
}
