//! Plans for a site that has joined without a plan, if the operator has asked for one retention everywhere.

use std::time::Duration;

use api::fleet::FleetProfile;
use service::workers::Worker;

use super::cameras::Author;
use super::changes::{FleetApi, Terms, refused};
use super::present::{self, Present};
use super::{described, settings};

const LOOK_EVERY: Duration = Duration::from_secs(2);

/// Only the leader acts. The change waits and is announced like any other.
pub async fn run(api: &FleetApi, worker: &Worker) {
    loop {
        worker.rest(LOOK_EVERY).await;
        let state = api.log.state();
        let is_asked = state
            .fleet()
            .profiles()
            .iter()
            .any(|one| one.name == FleetProfile::EVERYWHERE && one.labels.is_empty());
        if !is_asked || api.log.leadership().borrow().own_term.is_none() {
            continue;
        }
        for site in
            Vec::from_iter(present::sites(&state).filter(|site| site.planned.is_none()).map(|site| site.id))
        {
            let terms =
                Terms { author: Author::now("fleet", false), accept_deletion: true, base_revision: None };
            let changed = api.change(terms, move |state, author| {
                described::plan_site(state, &site, &settings::shown(&Present::of(state, &site).own()), author)
                    .map_err(refused)
            });
            if let Err(error) = changed.await {
                worker.retry(error);
            }
        }
    }
}
