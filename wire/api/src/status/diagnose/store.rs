//! Problems of the object store. Each is one problem of the hub, however many sites it affects.

mod protection;
#[cfg(test)]
mod tests;

use std::time::Duration;

use wire::UnixMicros;

use crate::status::human;
use crate::status::nodes::{HubNode, HubNodeRole};
use crate::status::problem::{Problem, ProblemKind as Kind, Severity};
use crate::status::store::{NodeStore, StoreState, StoreSummary};
use crate::status::store_job::StoreJob;

/// The scrub tries again after a minute. One attempt fails whenever it meets a new key or a short outage.
const SCRUB_RETRIED_AFTER: Duration = Duration::from_secs(90);

/// A node that is up, with what it says of the store.
#[derive(Clone, Copy)]
struct Reporter<'a> {
    name: &'a str,
    store: &'a NodeStore,
}

/// The part of a hub's problems that is about its store.
pub fn store_problems(store: &StoreSummary, nodes: &[HubNode], now: UnixMicros) -> Vec<Problem> {
    match store.state {
        StoreState::NoStore | StoreState::Unknown => return Vec::new(),
        StoreState::NotInitialised => return vec![not_initialised(nodes)],
        StoreState::Working | StoreState::Behind | StoreState::Failing => {}
    }
    let reporters = nodes
        .iter()
        .filter_map(|node| Some(Reporter { name: &node.name, store: node.report.as_ref()?.store.as_ref()? }));
    let (with_key, without): (Vec<_>, Vec<_>) = reporters.partition(|node| node.store.has_key);
    let (failing, working): (Vec<_>, Vec<_>) = with_key.iter().partition(|node| node.store.failure.is_some());
    let mut problems = Vec::from_iter(failure(&failing));
    problems.extend(without.into_iter().filter_map(unusable));
    if store.state != StoreState::Working {
        problems.extend(behind(&working, now).or_else(|| waiting(store)));
    }
    problems.extend(working.iter().filter_map(|node| stale_index(*node, now)));
    problems.extend(refilling(&with_key).or_else(|| incomplete_index(&with_key)));
    if store.lost_objects > 0 {
        let what = format!("the object store has lost {}", human::count(store.lost_objects, "object"));
        problems.push(Problem::new(
            Kind::StoreObjectsLost,
            "",
            what,
            "missing or damaged, and no node has a copy",
        ));
    }
    // A store that fails explains these.
    if failing.is_empty() {
        problems.extend(job(
            Kind::StoreBackupFailing,
            "the hub's backup to the object store fails",
            &store.backup,
        ));
        problems.extend(job(
            Kind::StoreExpiryFailing,
            "old footage isn't deleted from the object store",
            &store.expiry,
        ));
        let scrub = &store.verification;
        if scrub.failure.as_ref().is_some_and(|failure| now.since(failure.since_us) > SCRUB_RETRIED_AFTER) {
            problems.extend(job(
                Kind::StoreScrubFailing,
                "the object store can't be checked for damage",
                scrub,
            ));
        }
    }
    let wants_locks =
        with_key.iter().any(|node| node.store.protection.as_ref().is_some_and(|own| own.lock.is_some()));
    problems.extend(
        store
            .protection
            .iter()
            .flat_map(|found| protection::problems(found, wants_locks, failing.is_empty(), now)),
    );
    problems
}

/// Corrects what other problems mean when the nodes' disks are a cache.
pub(super) fn reassess(problem: &mut Problem) {
    let (consequence, advice) = match problem.kind {
        Kind::NodeDown => (
            Some(
                "Stored footage plays at the other nodes. Its sites move to them, unless the hub has no majority.",
            ),
            None,
        ),
        Kind::NodeNotKnown => {
            (Some("Its problems don't show here, nor footage that it hasn't stored yet."), None)
        }
        Kind::DiskFull => {
            (None, Some("Only stored footage makes room: see `holdfast store status`, or add a disk."))
        }
        Kind::Disk => (Some("Footage on this disk that isn't stored yet is unavailable here."), None),
        Kind::DeletionSuspended => (Some("The object store grows."), None),
        _ => return,
    };
    if let Some(consequence) = consequence {
        consequence.clone_into(&mut problem.consequence);
    }
    if let Some(advice) = advice {
        advice.clone_into(&mut problem.advice);
    }
}

fn not_initialised(nodes: &[HubNode]) -> Problem {
    let lacks = |node: &&HubNode| {
        node.role == HubNodeRole::Full && node.report.as_ref().is_some_and(|report| report.store.is_none())
    };
    let lacking = Vec::from_iter(nodes.iter().filter(lacks).map(|node| node.name.as_str())).join(", ");
    let why = if lacking.is_empty() { lacking } else { format!("[store] is still missing at {lacking}") };
    let what = "an object store is configured, but `holdfast store init` hasn't been run";
    Problem::new(Kind::StoreNotInitialised, "", what, &why)
}

fn failure(failing: &[Reporter<'_>]) -> Option<Problem> {
    let first =
        failing.iter().filter_map(|node| node.store.failure.as_ref()).min_by_key(|one| one.since_us)?;
    let what = format!("the object store fails at {}", names(failing));
    Some(short_of_room(Kind::StoreFailing, what, &first.why, failing).since(first.since_us))
}

/// A node that is still opening its key has no failure.
fn unusable(node: Reporter<'_>) -> Option<Problem> {
    let failure = node.store.failure.as_ref()?;
    let lacks = if node.store.url.is_some() { "can't use the object store" } else { "has no [store]" };
    let what = format!("node {} {lacks}", node.name);
    let problem = short_of_room(Kind::NodeWithoutStore, what, &failure.why, &[node]);
    let id = Problem::new(Kind::NodeWithoutStore, node.name, "", "").id;
    Some(Problem { id, ..problem }.of_node(node.name).since(failure.since_us))
}

fn behind(working: &[Reporter<'_>], now: UnixMicros) -> Option<Problem> {
    let late = Vec::from_iter(working.iter().copied().filter(|node| node.store.is_behind(now)));
    let since = late.iter().map(|node| node.store.stored_until_us.max(node.store.began_us)).min()?;
    let pending = late.iter().map(|node| node.store.pending_bytes).fold(0, u64::saturating_add);
    let what = format!("uploads to the object store fall behind at {}", names(&late));
    let why = format!("it is slow or throttles, and {} wait", human::bytes(pending));
    Some(short_of_room(Kind::StoreBehind, what, &why, &late).since(since))
}

fn waiting(store: &StoreSummary) -> Option<Problem> {
    (store.state == StoreState::Behind && !store.waits_for.is_empty()).then(|| {
        let what = format!("the object store may lack footage that is on {}", store.waits_for.join(", "));
        let why = "it doesn't report, and not all that it had received has been sent again";
        Problem {
            consequence: "That footage is lost with the node's disks, unless its site still has it."
                .to_owned(),
            advice: "Start the node. If it is lost for good, run `holdfast node remove --lost`.".to_owned(),
            ..Problem::new(Kind::StoreBehind, "silent node", what, why).since(store.stored_until_us)
        }
    })
}

/// Adds how long the nodes go on accepting footage. It is critical once one has stopped.
fn short_of_room(kind: Kind, what: String, why: &str, nodes: &[Reporter<'_>]) -> Problem {
    let full = Vec::from_iter(nodes.iter().copied().filter(|node| node.store.room_bytes == 0));
    if !full.is_empty() {
        let what = format!("{what}, and there is no room for more footage at {}", names(&full));
        let consequence =
            "New footage exists only at the sites, which delete it when their disks are full.".to_owned();
        return Problem { severity: Severity::Critical, consequence, ..Problem::new(kind, "", what, why) };
    }
    let left = nodes.iter().filter_map(|node| node.store.hours_left).min_by(f64::total_cmp);
    let left = left.map(|hours| format!(", with room left for {}", human::hours(hours))).unwrap_or_default();
    Problem::new(kind, "", what + &left, why)
}

fn stale_index(node: Reporter<'_>, now: UnixMicros) -> Option<Problem> {
    let since = node.store.indexed_us.unwrap_or(node.store.began_us);
    (now.since(since) > node.store.patience()).then(|| {
        let what = format!("node {} is behind in reading the object store's index", node.name);
        let why =
            if node.store.indexed_us.is_none() { "it hasn't read all of it since its start" } else { "" };
        Problem::new(Kind::StoreIndexStale, node.name, what, why).of_node(node.name).since(since)
    })
}

fn refilling(nodes: &[Reporter<'_>]) -> Option<Problem> {
    let sites = nodes.iter().map(|node| node.store.refilling_sites).max().filter(|sites| *sites > 0)?;
    let what = "the object store was replaced or has gone back, and is being refilled";
    let why = format!("the nodes have yet to upload what they have of {}", human::count(sites, "site"));
    Some(Problem {
        advice: "Keep all nodes running until this ends. Then `holdfast store verify` names what is still missing."
            .to_owned(),
        ..Problem::new(Kind::StoreIndexIncomplete, "", what, &why)
    })
}

/// All nodes read the same objects, so the highest counts are the hub's.
fn incomplete_index(nodes: &[Reporter<'_>]) -> Option<Problem> {
    let most = |count: fn(&NodeStore) -> u64| nodes.iter().map(|node| count(node.store)).max().unwrap_or(0);
    let found = [
        (most(|store| store.unreadable_objects), "can't be read"),
        (most(|store| store.waiting_objects), "can't be used without an earlier one that is missing"),
    ];
    let found = found.iter().filter(|(count, _)| *count > 0);
    let why =
        Vec::from_iter(found.map(|(count, what)| format!("{} {what}", human::count(*count, "index object"))));
    (!why.is_empty()).then(|| {
        Problem::new(
            Kind::StoreIndexIncomplete,
            "",
            "the object store's index is incomplete",
            &why.join("; "),
        )
    })
}

fn job(kind: Kind, what: &str, job: &StoreJob) -> Option<Problem> {
    job.failure.as_ref().map(|failure| Problem::new(kind, "", what, &failure.why).since(failure.since_us))
}

fn names(nodes: &[Reporter<'_>]) -> String {
    Vec::from_iter(nodes.iter().map(|node| node.name)).join(", ")
}
