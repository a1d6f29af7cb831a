//! Invariant 2 under strain: neither late nodes, nor a thin line, nor rates from a shower leave a dead recorder's site unrecorded.
//!
//! It holds only in runs that have no other faults.

use std::time::Duration;

use crate::event::Event;
use crate::fault::Fault;
use crate::indices::{HubIx, NodeIx, SiteIx};
use crate::time::secs;
use crate::violation::Invariant;
use crate::world::World;

/// A late node votes after 15 s if the line has held, and each step of the verdict may wait for it.
const RECORDING_WITHIN: Duration = secs(30);

impl World {
    /// Sets the deadline for a process that has just died, and stays dead for this long.
    pub fn expect_recording(&mut self, node: NodeIx, dead_for: Duration) {
        let is_checked = self.stage.params.is_strained && dead_for > RECORDING_WITHIN;
        if let Some(site) = self.site_at(node).filter(|_| is_checked) {
            self.stage.after(RECORDING_WITHIN, Event::RecordingDue(site));
        }
    }

    /// A standby must record as many cameras as four fifths of the line carry, and always one.
    pub fn recording_due(&mut self, site: SiteIx) {
        let name = &self.names.sites[site.index()];
        let Some(known) = self.newest_state().site(name) else { return };
        let rate = known.cameras.values().map(|camera| camera.main_rate.0).max().unwrap_or(1);
        let fitting = usize::try_from(known.spec.uplink.0 / 5 * 4 / rate).unwrap_or(usize::MAX);
        let wanted = fitting.clamp(1, known.cameras.len());
        let runners = self.hubs.iter().filter_map(|hub| hub.runners.get(site.index()));
        let recorded: usize = runners.map(|runner| runner.recording().count()).sum();
        if recorded != wanted {
            let what = format!(
                "{name}: its recorder is dead, and {recorded} cameras are recorded instead of {wanted}"
            );
            self.stage.violate(Invariant::Takeover, what);
        }
    }

    /// The frames that a killed recorder lacks must wait at its standby for the verdict.
    pub fn check_dropped_head_start(&mut self, hub: HubIx, site: SiteIx) {
        let host = &self.names.hosts[hub.index()];
        let known = self.hubs[hub.index()].state.site(&self.names.sites[site.index()]);
        let is_standby =
            known.is_some_and(|known| known.placement.as_ref() == Some(host) && !known.is_taken_over());
        let is_killed = self.active_faults().any(|fault| *fault == Fault::Kill(site.node()));
        if self.stage.params.is_strained && is_standby && is_killed {
            let what = format!("{host} has dropped its head start of {site} before the verdict");
            self.stage.violate(Invariant::Takeover, what);
        }
    }
}
