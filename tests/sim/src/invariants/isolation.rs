//! Invariant 2, with a witness: a running recorder is not taken over, whatever happens to lines and gateways.
//!
//! A gateway that withholds proofs can cause a needless takeover, and so can faults within the hub.

use std::time::Duration;

use crate::indices::SiteIx;
use crate::time::{Time, secs};
use crate::violation::Invariant;
use crate::world::World;

/// How long a death of the recorder or a withheld proof may still lead to a takeover.
const AFTERMATH: Duration = secs(5);

impl World {
    /// Called when a standby takes a site over.
    pub fn check_isolation(&mut self, site: SiteIx) {
        let is_past = |at: Time| self.stage.now.since(at) > AFTERMATH;
        let recorder = self.stage.node(site.node());
        let is_running = recorder.up && recorder.ran.last().is_some_and(|(started, _)| is_past(*started));
        let is_honest = self.gateways[site.index()].last_withheld.is_none_or(is_past);
        if self.stage.params.isolation_holds && is_running && is_honest {
            self.stage.violate(Invariant::Isolation, format!("{site} was taken over while its recorder ran"));
        }
    }
}
