//! Moves the cameras that were held for a site into its queue, as soon as it has reported a catalog and with it its key.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use catalog::{CatalogMirror, Rejection};
use cluster::sharing;
use control_log::ControlLog;
use decide::SiteId;
use decide::control::fleet::{FleetCommand, PlannedSite};
use decide::control::{ControlCommand, ControlState};
use service::workers::Worker;

use super::cameras::{Author, CameraPlanner};
use super::passwords::Keyring;
use super::present::Present;

/// To notice that this node has become the leader, which takes no entry.
const LOOK_EVERY: Duration = Duration::from_secs(2);

/// `None` if nothing can be released.
pub(super) fn command(
    state: &ControlState,
    site: &SiteId,
    author: &Author,
) -> Result<Option<ControlCommand>, Rejection> {
    let (site, keyring) =
        (Present::of(state, site), Keyring::new(state.fleet().key().unwrap_or(author.spare_key)));
    let mut planner = CameraPlanner::new(&site, &keyring, author);
    planner.release()?;
    let cameras = planner.finish()?;
    let is_due = !cameras.held.is_empty() && !site.is_out_of_service();
    Ok(is_due
        .then(|| ControlCommand::Fleet(Box::new(FleetCommand::Release { site: site.id.clone(), cameras }))))
}

/// Only the leader acts. If two nodes think that they are, the log refuses the second.
pub(super) async fn run(log: &ControlLog, worker: &Worker) {
    let (mut entries, leadership) = (log.follow(), log.leadership());
    // Not tried again until something about the site changes.
    let mut stuck: BTreeMap<SiteId, (Arc<PlannedSite>, Arc<CatalogMirror>)> = BTreeMap::new();
    loop {
        worker.rest_until(tokio::time::timeout(LOOK_EVERY, entries.latest())).await;
        if leadership.borrow().own_term.is_none() {
            continue;
        }
        let state = log.state();
        for (site, planned) in state.fleet().sites().iter().filter(|(_, planned)| !planned.held.is_empty()) {
            let Some(mirror) = state.camera_catalogs().get(site) else { continue };
            let is_stuck = stuck
                .get(site)
                .is_some_and(|then| Arc::ptr_eq(&then.0, planned) && Arc::ptr_eq(&then.1, mirror));
            if is_stuck || state.site(site).is_none_or(|known| known.revoked) {
                continue;
            }
            stuck.remove(site);
            let mut latest_first = state.fleet().history().iter().rev();
            let by = latest_first.find(|one| one.sites.contains_key(site)).map_or("fleet", |one| &one.by);
            let command = command(&state, site, &Author::now(by, false)).unwrap_or_else(|why| {
                tracing::warn!(%site, %why, "can't give the site the cameras that were planned for it");
                None
            });
            let Some(command) = command else {
                stuck.insert(site.clone(), (planned.clone(), mirror.clone()));
                continue;
            };
            sharing::repeat_unless_done(worker, sharing::tell(log, command).await);
        }
    }
}
