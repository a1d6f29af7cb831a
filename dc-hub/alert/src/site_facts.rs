//! What the control log says about a site, beyond its problems.

use std::collections::BTreeMap;
use std::time::Duration;

use decide::authority::AuthorityStage;
use decide::control::{AuthorityReason, ControlState, LastDrill, PlannedOutage, SiteRecord};
use decide::heartbeat::ShutdownNotice;
use wire::SiteId;

/// A takeover this long after a drill's failure has ended is still the drill's.
const DRILL_SLACK: Duration = Duration::from_secs(10);

#[derive(Clone, Debug, Default)]
pub struct SiteFacts {
    pub labels: BTreeMap<String, String>,
    pub plan: Plan,
    /// Its recorder is heard again, but a standby still has authority.
    pub is_returning: bool,
    /// The hub has moved it off a failed keeper.
    pub is_displaced: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Plan {
    #[default]
    None,
    /// Maintenance, an announced restart or a drill.
    Outage,
    /// The failback after one of those.
    Failback,
    /// An operator has given the cameras to the standby.
    Failover,
}

impl SiteFacts {
    pub fn of(state: &ControlState, site: &str) -> Self {
        let Ok(name) = SiteId::new(site) else { return Self::default() };
        let Some(site) = state.site(&name) else { return Self::default() };
        let labels = state.accounts().labels(&name).into_iter().flatten();
        let is_returning =
            matches!(site.authority.stage(), AuthorityStage::Healing | AuthorityStage::Failback);
        let plan = if site.planned_outage.as_ref().is_some_and(has_end) || site.drill.is_some() {
            Plan::Outage
        } else if site.pinned {
            Plan::Failover
        } else if is_returning && was_planned(site) {
            Plan::Failback
        } else {
            Plan::None
        };
        Self {
            labels: labels.map(|(name, value)| (name.to_string(), value.clone())).collect(),
            plan,
            is_returning,
            is_displaced: site.displaced,
        }
    }
}

/// A recorder that was shut down has said goodbye, but nobody may know of that, and nothing brings it back.
fn has_end(outage: &PlannedOutage) -> bool {
    !matches!(outage, PlannedOutage::Goodbye { goodbye: ShutdownNotice::Shutdown, .. })
}

/// Whether the last takeover was.
fn was_planned(site: &SiteRecord) -> bool {
    let Some(decision) = &site.last_decision else { return false };
    let caused_it = |drill: &LastDrill| {
        let length = drill.order.as_ref().map_or(Duration::ZERO, |order| order.length);
        drill.index < decision.index && decision.decided_at <= drill.begun + length + DRILL_SLACK
    };
    matches!(decision.reason, AuthorityReason::PlannedOutage(_) | AuthorityReason::Person { .. })
        || site.last_drills.values().any(caused_it)
}
