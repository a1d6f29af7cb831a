//! Camera status as reported to users: the real [`decide::recording`], driven as in the daemon.

use std::collections::BTreeMap;
use std::time::Duration;

use decide::recording::RecordedBy;

use crate::event::Event;
use crate::indices::{HubIx, NodeIx, SiteIx};
use crate::mutant::Mutant;
use crate::time::{micros, secs};
use crate::world::World;

/// Interval between status refreshes. Users see the cached status in between.
const REFRESH_INTERVAL: Duration = secs(1);

impl World {
    /// Checks and refreshes every hub node's camera status, and schedules the next refresh.
    pub fn refresh_status(&mut self) {
        if self.stage.now >= self.stopped_at {
            return;
        }
        self.stage.after(REFRESH_INTERVAL, Event::Status);
        let stale = self.stage.mutant == Some(Mutant::StaleStatus);
        self.register_sites();
        self.check_reported_status();
        if stale && !self.stage.now.0.is_multiple_of(micros(secs(60))) {
            return;
        }
        for hub in self.hub_ixs() {
            for site in self.site_ixs() {
                let reported = self.recorded(hub, site);
                self.watched.reported[hub.index()][site.index()] = reported;
            }
        }
    }

    /// Whether this hub node is responsive.
    pub fn is_responsive(&self, hub: HubIx) -> bool {
        let machine = self.stage.node(self.hub_node(hub));
        machine.up && !machine.paused
    }

    fn recorded(&mut self, hub: HubIx, site: SiteIx) -> Option<BTreeMap<usize, RecordedBy>> {
        if !self.is_responsive(hub) {
            return None;
        }
        let now = self.boot(self.hub_node(hub));
        let names = self.names.clone();
        let asked = &mut self.hubs[hub.index()];
        let cameras = asked.core.as_mut()?.cameras(now, &asked.state, &names.sites[site.index()]);
        let reported =
            cameras.iter().map(|(id, status)| (names.camera(site, id), status.recorded_by.clone()));
        Some(reported.collect())
    }

    /// Notifies reachable hub nodes that the kernel has closed a killed recorder's connections.
    pub fn connections_close(&mut self, node: NodeIx) {
        let Some(site) = self.site_at(node) else { return };
        let Some(origin) = self.places[site.index()].run.as_ref().map(|run| run.origin) else { return };
        let name = self.names.sites[site.index()].clone();
        for hub in self.hub_ixs() {
            if self.stage.net.flows(node, self.hub_node(hub)) && self.is_admitted(site, hub) {
                self.with_core(hub, |core, now, _| core.handle_closed(now, &name, origin));
                if let Some(runner) = self.hubs[hub.index()].runners.get_mut(site.index()) {
                    runner.handle_connection_closed();
                }
            }
        }
    }
}
