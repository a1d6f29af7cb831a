//! What every node does for updates, whichever sites it keeps.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use decide::control::ControlState;
use decide::control::updates::{SiteOutcome, SiteResult, UpdateCommand};
use service::workers::Worker;
use tokio::time::timeout;

use super::Updates;

const INTERVAL: Duration = Duration::from_secs(5);
/// More than twice what a site takes to try a version that doesn't start, and to go back.
const TURN_MAX: Duration = Duration::from_secs(15 * 60);

/// Deletes the packages that are no longer needed. It acts at once, or it could end a reservation that was made for the next update
/// with the same package.
pub(super) async fn follow_log(updates: &Updates, worker: &Worker) {
    let mut seen = 0;
    loop {
        let all = updates.log.state().updates().clone();
        updates.changed.send_replace(());
        for (id, update) in all.all() {
            if id > seen {
                update
                    .spec
                    .packages
                    .iter()
                    .for_each(|package| updates.packages.end_reservation(&package.sha256));
                seen = id;
            }
        }
        let (packages, known) = (updates.packages.clone(), all.clone());
        let _ = tokio::task::spawn_blocking(move || packages.delete_all_but(&known.needed_packages())).await;
        worker
            .rest_until(timeout(
                12 * INTERVAL,
                updates.log.wait_for(|state| !Arc::ptr_eq(state.updates(), &all)),
            ))
            .await;
    }
}

/// For a full node that was down when an update began, or has joined since.
pub(super) async fn copy_packages(updates: &Updates, worker: &Worker) {
    loop {
        let state = updates.log.wait_for(|state| !state.updates().needed_packages().is_empty()).await;
        if state.full_voters().any(|node| node == updates.relay.me()) {
            for sha256 in state.updates().needed_packages() {
                if let Err(error) = updates.packages.obtain(sha256).await {
                    tracing::debug!(%error, "can't get the package of an update yet");
                    worker.record_error(error);
                }
            }
        }
        worker.rest(INTERVAL).await;
    }
}

pub(super) async fn end_overdue_sites(updates: &Updates, worker: &Worker) {
    let mut turns = Turns::default();
    loop {
        worker.rest(INTERVAL).await;
        let overdue = turns.overdue(&updates.log.state(), wire::clock::now());
        let leads = updates.log.leadership().borrow().leader == Some(updates.relay.me());
        for command in overdue.into_iter().filter(|_| leads) {
            if let Err(error) = updates.tell(command).await {
                cluster::sharing::repeat_unless_done(worker, Err(error));
                break;
            }
        }
    }
}

/// When this node first saw each turn, by its log index. No wall clock is involved, so a wrong one stops no update.
#[derive(Default)]
struct Turns(BTreeMap<u64, Instant>);

impl Turns {
    /// Ends the update for sites that can't be expected to report any more.
    fn overdue(&mut self, state: &ControlState, now: Instant) -> Vec<UpdateCommand> {
        let (seen, mut commands) = (std::mem::take(&mut self.0), Vec::new());
        for (id, update) in state.updates().all().filter(|(_, update)| update.is_open()) {
            let mut conclude = |site: &wire::SiteId, outcome, detail: String| {
                commands.push(UpdateCommand::Conclude {
                    id,
                    site: site.clone(),
                    result: SiteResult { outcome, detail },
                });
            };
            for (site, index) in &update.installing {
                let since = seen.get(index).copied().unwrap_or(now);
                self.0.insert(*index, since);
                if now.saturating_duration_since(since) >= TURN_MAX {
                    let minutes = TURN_MAX.as_secs() / 60;
                    let detail = format!("it isn't back in service {minutes} minutes after its turn began");
                    conclude(site, SiteOutcome::Vanished, detail);
                }
            }
            for site in &update.waiting {
                if !state.site(site).is_some_and(|site| site.is_in_service()) {
                    conclude(site, SiteOutcome::Skipped, "it was taken out of service".to_owned());
                }
            }
        }
        commands
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_site_vanishes_when_one_turn_has_lasted_too_long_and_a_removed_one_is_skipped() {
        let with_turn = |index: u64| {
            let spec = json!({ "version": "1", "packages": [], "chosen": "", "at_once": 1, "by": "ada", "asked": 1 });
            let update = json!({
                "spec": spec, "waiting": ["gone"], "installing": { "shop-1": index }, "results": {}, "is_proven": false,
            });
            let mut state = json!(ControlState::default());
            state["updates"] = json!({ "updates": { "1": update } });
            serde_json::from_value::<ControlState>(state).unwrap()
        };
        let (mut turns, began) = (Turns::default(), wire::clock::now());
        let mut outcomes = |index, halves: u32| {
            let commands = turns.overdue(&with_turn(index), began + TURN_MAX / 2 * halves).into_iter();
            Vec::from_iter(commands.map(|command| match command {
                UpdateCommand::Conclude { result, .. } => result.outcome,
                other => panic!("{other:?}"),
            }))
        };
        for (index, halves) in [(5, 0), (5, 1), (9, 2), (9, 3)] {
            assert_eq!(outcomes(index, halves), [SiteOutcome::Skipped]);
        }
        assert_eq!(outcomes(9, 4), [SiteOutcome::Vanished, SiteOutcome::Skipped]);
    }
}
