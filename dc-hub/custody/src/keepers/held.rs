//! What keepers have found out about held footage. Every node keeps asking, since it matters most once a keeper is dead.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use api::status::HoldFinding;
use cluster::relay::call;
use decide::control::{ControlState, HoldId};
use wire::SiteId;
use wire::expiry::is_in_force;

use super::{ANSWER_TIMEOUT, Keepers};

call!(pub(super) HOLD_FINDINGS = "keepers/holds": () => Vec<HoldFinding>, within ANSWER_TIMEOUT);

const ASK_INTERVAL: Duration = Duration::from_secs(1);

pub(super) fn own_findings(keepers: &Keepers, (): ()) -> Result<Vec<HoldFinding>, String> {
    Ok(keepers.own_hold_findings.lock().clone())
}

pub(super) async fn run(keepers: &Keepers) {
    let nodes = || {
        let state = keepers.log.state();
        let has_holds = state.sites().values().any(|site| !site.holds.is_empty());
        state.full_voters().filter(|_| has_holds).collect()
    };
    let ask = |node| async move { keepers.relay.ask(node, HOLD_FINDINGS, &()).await.ok().map(Arc::new) };
    keepers.hold_findings.keep_learning(ASK_INTERVAL, nodes, ask).await;
}

impl Keepers {
    /// Replaces what this node says about the holds of its sites.
    pub(crate) fn set_hold_findings(&self, findings: Vec<HoldFinding>) {
        *self.own_hold_findings.lock() = findings;
    }

    /// The findings about the holds in force. The last word of a former keeper counts until the present one has its own.
    pub fn hold_findings(&self, state: &ControlState) -> BTreeMap<(SiteId, HoldId), HoldFinding> {
        let (mut all, now) = (BTreeMap::new(), wire::clock::trusted());
        for node in state.full_voters() {
            for finding in self.hold_findings.last(node).unwrap_or_default().iter() {
                let Ok(name) = SiteId::new(&finding.site) else { continue };
                let Some(site) = state.site(&name) else { continue };
                let key = (name, HoldId(finding.hold));
                let hold = site.holds.get(&key.1);
                if hold.is_some_and(|hold| hold.is_in_force() && is_in_force(hold.order.until, now))
                    && (site.vault == Some(node) || !all.contains_key(&key))
                {
                    all.insert(key, finding.clone());
                }
            }
        }
        all
    }
}
