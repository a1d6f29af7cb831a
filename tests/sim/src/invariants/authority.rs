//! Invariant 1: at most one authority per virtual server and epoch, and epoch fences never go back.
//!
//! Two hosts that both handle alarms, apply retention or steer a camera would conflict. Checked whenever authority
//! moves: each epoch goes to one host, and epochs increase. [`crate::watched`] checks that all nodes apply entries
//! identically, and [`crate::control::effects`] checks the fences.

use decide::{Epoch, HostId, SiteId};

use crate::stage::Stage;
use crate::state::watched::Observations;
use crate::violation::Invariant;

/// Checks a grant of authority over `site` to `host` in `epoch`.
pub fn check(stage: &mut Stage, watched: &mut Observations, (site, epoch, host): (&SiteId, Epoch, &HostId)) {
    let before = watched.given.insert((site.clone(), epoch), host.clone());
    if let Some(before) = before.filter(|before| before != host) {
        let what = format!("{site}: epoch {epoch} was given to {before} and to {host}");
        return stage.violate(Invariant::Authority, what);
    }
    let highest = watched.highest.entry(site.clone()).or_default();
    if epoch <= *highest {
        let what = format!("{site}: {host} was given epoch {epoch}, and {highest} was given before");
        return stage.violate(Invariant::Authority, what);
    }
    *highest = epoch;
}
