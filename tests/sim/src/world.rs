//! The complete state of a run. Events are handled in [`crate::dispatch`].

use std::collections::BTreeSet;
use std::rc::Rc;

use decide::NodeId;
use decide::fence::EpochFence;

use crate::fault::ScheduledFault;
use crate::indices::{PlaceIx, SiteIx, VaultIx};
use crate::stage::Stage;
use crate::state::control::{ControlLog, Gateway, HubNode, Names};
use crate::state::place::{Place, Site};
use crate::state::vault::Vault;
use crate::state::watched::Observations;
use crate::time::Time;

#[derive(Debug)]
pub struct World {
    pub stage: Stage,
    /// Sites and their cameras.
    pub sites: Vec<Site>,
    /// The sites' own recorders, followed by standbys.
    pub places: Vec<Place>,
    /// By site. Used only if [`crate::params::Params::gateways`] is set.
    pub gateways: Vec<Gateway>,
    /// A vault for each site.
    pub vaults: Vec<Vault>,
    /// The fault schedule.
    pub plan: Vec<ScheduledFault>,
    pub hubs: Vec<HubNode>,
    pub log: ControlLog,
    /// Current and former voters.
    pub voted: BTreeSet<NodeId>,
    pub names: Rc<Names>,
    /// The hub's epoch fence for each site.
    pub fences: Vec<EpochFence>,
    pub watched: Observations,
    /// When a fault last began or ended.
    pub disturbed_at: Time,
    /// Indices into `plan` of the active faults.
    pub active: BTreeSet<usize>,
    /// When the recorders were stopped for the final checks.
    pub stopped_at: Time,
    pub(crate) done: bool,
}

impl World {
    /// Runs to the end or to the first violation.
    pub fn run(&mut self) {
        while !self.done && self.stage.violations.is_empty() {
            let Some((at, event)) = self.stage.queue.take() else { return };
            self.stage.now = at;
            self.handle(event);
        }
    }

    pub fn vault_of(&self, site: SiteIx) -> VaultIx {
        VaultIx(site.0)
    }

    /// The name of a place's machine, for the trace.
    pub fn name_of(&self, ix: PlaceIx) -> String {
        let place = &self.places[ix.index()];
        self.stage.node(place.node).name.clone()
    }
}
