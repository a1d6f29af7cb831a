//! Liveness: once all faults have healed, authority settles where the failback policy puts it.
//!
//! A hub that does nothing satisfies every safety invariant. This check requires it to close every round, fail back to
//! healthy sites, and apply the whole log on every node.

use decide::authority::AuthorityStage;

use crate::world::World;

impl World {
    /// Describes the first thing that has not settled, if any.
    pub fn unsettled(&self) -> Option<String> {
        let end = self.log.entries.len();
        if let Some(late) = self.hub_ixs().find(|hub| self.hubs[hub.index()].applied != end) {
            let applied = self.hubs[late.index()].applied;
            return Some(format!("h{} has applied {applied} of {end} entries", late.0));
        }
        for (name, site) in self.newest_state().sites() {
            if site.round.is_some() {
                return Some(format!("{name}: a round is open"));
            }
            let stage = site.authority.stage();
            let may_stay = self.stage.params.manual_failback
                && matches!(stage, AuthorityStage::Recording | AuthorityStage::Healing);
            if stage != AuthorityStage::Home && !may_stay {
                return Some(format!("{name}: authority is not at home, but {:?}", site.authority));
            }
        }
        None
    }
}
