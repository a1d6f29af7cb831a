//! Gives a site that joins without a plan the profiles that match it.
//!
//! A site is new until its first connection, and if it appears while this node leads. So neither an update of the hub nor a new label
//! changes a site. While there is a profile `retention-everywhere`, no site stays without a plan.

use std::collections::BTreeSet;
use std::time::Duration;

use decide::SiteId;
use decide::control::ControlState;
use decide::control::fleet::Profile;
use service::workers::Worker;

use super::cameras::Author;
use super::changes::{FleetApi, Terms, refused};
use super::described;
use super::present::Present;

/// The pause after which the job notices that this node has become the leader, which takes no entry.
const LOOK_EVERY: Duration = Duration::from_secs(2);

/// The sites that have connected or used their join command. A plan for the latter is there before their first connection.
fn joined(state: &ControlState) -> impl Iterator<Item = &SiteId> {
    state.sites().keys().chain(state.joins().sites.keys())
}

fn needs_plan(state: &ControlState, id: &SiteId) -> bool {
    let site = Present::of(state, id);
    !site.is_out_of_service() && site.replanned().resolved != site.settings()
}

/// Only the leader acts. If the site has connected already, the change waits like any other.
pub async fn run(api: &FleetApi, worker: &Worker) {
    let mut entries = api.log.follow();
    let mut known: Option<BTreeSet<SiteId>> = None;
    loop {
        worker.rest_until(tokio::time::timeout(LOOK_EVERY, entries.latest())).await;
        if api.log.leadership().borrow().own_term.is_none() {
            known = None;
            continue;
        }
        let state = api.log.state();
        let known = known.get_or_insert_with(|| joined(&state).cloned().collect());
        let is_for_all = state.fleet().profiles().iter().any(Profile::is_everywhere);
        let is_new = |site: &&SiteId| is_for_all || !known.contains(*site) || state.site(site).is_none();
        let without_plan = joined(&state).filter(|site| state.fleet().site(site).is_none());
        let new: BTreeSet<_> = without_plan.filter(is_new).cloned().collect();
        let unplanned = Vec::from_iter(new.iter().filter(|site| needs_plan(&state, site)).cloned());
        if !unplanned.is_empty() {
            let terms =
                Terms { author: Author::now("fleet", false), accept_deletion: true, base_revision: None };
            let plan = move |state: &ControlState, author: &Author| {
                described::plan_newcomers(state, &unplanned, author).map_err(refused)
            };
            if let Err(error) = api.change(terms, plan).await {
                worker.retry(error);
                continue;
            }
        }
        known.extend(new);
    }
}
