//! Holds: footage that must not be deleted. They are stored in the control log; this module applies them to
//! the vault's retention and has their HTTP API.
//!
//! After a start nothing is deleted before all committed log entries have been applied. From then on a hold
//! takes effect when its log entry is applied. While deletion is suspended, nothing is deleted at all.
//!
//! It must not know how sites are told about holds.

mod copies;
mod footage;
mod freshness;
pub mod http;
mod survey;
mod view;

use std::sync::Arc;

use cluster::positions::committed;
use control_log::ControlLog;
use decide::control::{ControlState, HoldSpec};
use retention::{self, plan};
use service::workers::Worker;
use tokio::sync::watch;
use wire::TimeRange;

pub use freshness::Freshness;
pub use view::{at_risk, counts, encode_metrics, views_by_id};

pub const SUSPENDED: &str = "the control log was restored, or went back to a snapshot, and may lack recent holds: check `holdfast hold list`, place missing ones, then run `holdfast resume-deletion`";

/// Applies the log's holds to the vault's retention, and tells `enforced` up to which entry.
pub async fn enforce(
    log: ControlLog,
    obeyed: Arc<retention::Holds>,
    enforced: watch::Sender<Option<u64>>,
    worker: Worker,
) {
    worker.set_waiting("the control log");
    let from = committed(&log).await;
    worker.set_running();
    let mut follow = log.follow();
    let mut before = None;
    while let Some(applied) = follow.next().await {
        // Holds are only applied after all committed entries: earlier ones may have been released since.
        if applied.index < from {
            continue;
        }
        let now = (in_force(&applied.state), applied.state.deletion_suspended());
        if before.as_ref() == Some(&now) {
            enforced.send_replace(Some(applied.index));
            continue;
        }
        log_suspension(before.as_ref().is_some_and(|(_, suspended)| *suspended), now.1);
        before = Some(now.clone());
        let obeyed = obeyed.clone();
        let (holds, suspended) = now;
        let set = move || match suspended {
            true => obeyed.set_suspended(holds, SUSPENDED.to_owned()),
            false => obeyed.set(holds),
        };
        if tokio::task::spawn_blocking(set).await.is_err() {
            return; // the hub is stopping
        }
        enforced.send_replace(Some(applied.index));
    }
}

fn log_suspension(before: bool, now: bool) {
    match (before, now) {
        (false, true) => tracing::error!("deletion of old footage is suspended: {SUSPENDED}"),
        (true, false) => tracing::info!("an operator has resumed the deletion of old footage"),
        _ => {}
    }
}

/// The holds in force, for retention.
fn in_force(state: &ControlState) -> Vec<plan::Hold> {
    let of = |site, order: &HoldSpec| plan::Hold {
        site,
        cameras: order.cameras.iter().map(|camera| camera.local().to_owned()).collect(),
        time: TimeRange::new(order.from, order.to),
        until: order.until,
        reason: order.reason.clone(),
    };
    let sites = state.sites().keys();
    sites
        .flat_map(|site| state.holds_in_force(site).into_iter().map(move |(_, hold)| of(site.clone(), hold)))
        .collect()
}
