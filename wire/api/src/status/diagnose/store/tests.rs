use super::*;
use crate::status::{HubStatus, NodeReport, NodeState, Status, StoreFailure};

const NOW: UnixMicros = at(10_000);

const fn at(seconds: i64) -> UnixMicros {
    UnixMicros(seconds * 1_000_000)
}

/// It uploads every two minutes, so it is late after seven.
fn healthy() -> NodeStore {
    NodeStore {
        url: Some("s3://footage".to_owned()),
        has_key: true,
        began_us: at(1),
        upload_every_s: 120,
        stored_until_us: at(9_900),
        indexed_us: Some(at(9_900)),
        pending_bytes: 100_000,
        room_bytes: 1 << 40,
        received_bytes_per_s: 1000,
        hours_left: Some(49.5),
        ..NodeStore::default()
    }
}

fn failed(why: &str) -> Option<StoreFailure> {
    Some(StoreFailure { since_us: at(9_000), why: why.to_owned() })
}

fn nodes(stores: impl IntoIterator<Item = Option<NodeStore>>) -> Vec<HubNode> {
    let node = |(store, id)| HubNode {
        name: format!("hub-{id}"),
        state: NodeState::Up,
        report: Some(NodeReport { store, ..NodeReport::default() }),
        ..HubNode::default()
    };
    stores.into_iter().zip(1..).map(node).collect()
}

fn summary(state: StoreState) -> StoreSummary {
    StoreSummary { state, ..StoreSummary::default() }
}

fn found(summary: &StoreSummary, stores: impl IntoIterator<Item = NodeStore>) -> Vec<Problem> {
    store_problems(summary, &nodes(stores.into_iter().map(Some)), NOW)
}

fn kinds(problems: &[Problem]) -> Vec<Kind> {
    problems.iter().map(|problem| problem.kind).collect()
}

#[test]
fn a_failing_store_is_one_warning_until_a_node_has_no_room() {
    let down = NodeStore {
        failure: failed("it refuses connections"),
        stored_until_us: at(2),
        indexed_us: None,
        ..healthy()
    };
    let mut store = summary(StoreState::Failing);
    store.backup.failure = failed("it refuses connections");
    let warned =
        found(&store, [down.clone(), NodeStore { hours_left: Some(7.9), ..down.clone() }, healthy()]);
    assert_eq!((kinds(&warned), warned[0].severity), (vec![Kind::StoreFailing], Severity::Warning));
    assert_eq!(
        warned[0].message,
        "the object store fails at hub-1, hub-2, with room left for 7 h: it refuses connections"
    );
    let full = found(&store, [down.clone(), NodeStore { room_bytes: 0, ..down }]);
    assert_eq!((&full[0].id, full[0].severity), (&warned[0].id, Severity::Critical));
    assert!(full[0].summary.ends_with("no room for more footage at hub-2"), "{full:?}");
}

#[test]
fn the_first_upload_is_no_problem_while_new_footage_keeps_up() {
    let is_late = |store| kinds(&found(&summary(StoreState::Behind), [store])) == [Kind::StoreBehind];
    let old = NodeStore { stored_until_us: at(9_500), pending_bytes: 500_000, ..healthy() };
    let first = |new_bytes: u64| NodeStore {
        first_upload_bytes: 1 << 40,
        pending_bytes: (1 << 40) + new_bytes,
        ..old.clone()
    };
    assert!(is_late(old.clone()) && is_late(first(500_000)));
    assert!(!is_late(healthy()) && !is_late(first(130_000)));
    assert!(!is_late(NodeStore { pending_bytes: 100_000, ..old.clone() }), "a long segment is open");
    assert!(!is_late(NodeStore { began_us: at(9_990), ..old }), "it has just started");
}

#[test]
fn nodes_without_the_store_are_named() {
    let before = store_problems(&summary(StoreState::NotInitialised), &nodes([Some(healthy()), None]), NOW);
    assert!(before[0].message.ends_with("hasn't been run: [store] is still missing at hub-2"), "{before:?}");
    let opening = NodeStore { has_key: false, ..healthy() };
    let locked = NodeStore { failure: failed("it can't open the key"), ..opening.clone() };
    let after =
        found(&summary(StoreState::Failing), [opening, locked.clone(), NodeStore { url: None, ..locked }]);
    assert_eq!(Vec::from_iter(after.iter().map(|one| one.node.as_deref())), [Some("hub-2"), Some("hub-3")]);
    assert!(
        after[0].id != after[1].id && after[1].summary.starts_with("node hub-3 has no [store]"),
        "{after:?}"
    );
}

#[test]
fn the_index_losses_and_jobs_have_problems_of_their_own() {
    let mut store = summary(StoreState::Working);
    assert_eq!(kinds(&found(&store, [healthy()])), []);
    (store.lost_objects, store.backup.failure, store.expiry.failure) = (2, failed("a"), failed("b"));
    let waits = NodeStore { waiting_objects: 3, ..healthy() };
    assert_eq!(
        kinds(&found(&store, [waits.clone(), NodeStore { indexed_us: Some(at(9_500)), ..waits }])),
        [
            Kind::StoreIndexStale,
            Kind::StoreIndexIncomplete,
            Kind::StoreObjectsLost,
            Kind::StoreBackupFailing,
            Kind::StoreExpiryFailing
        ]
    );
}

#[test]
fn a_scrub_that_fails_again_is_a_problem() {
    let failing_since = |since_us| {
        let mut store = summary(StoreState::Working);
        store.verification.note(Err("a listing fails".to_owned()), since_us);
        found(&store, [healthy()])
    };
    assert_eq!(kinds(&failing_since(NOW)), []);
    assert_eq!(kinds(&failing_since(NOW - 2 * SCRUB_RETRIED_AFTER)), [Kind::StoreScrubFailing]);
}

#[test]
fn a_dead_node_hides_footage_only_without_a_store() {
    let consequence = |state| {
        let mut nodes = nodes([Some(healthy()), None]);
        (nodes[1].state, nodes[1].report) = (NodeState::Down, None);
        let hub = HubStatus { nodes, store: Some(summary(state)), ..HubStatus::default() };
        Status::Hub(Box::new(hub)).diagnosed(NOW).problems()[0].consequence.clone()
    };
    assert!(consequence(StoreState::NoStore).starts_with("Footage on it can't be seen"));
    assert!(consequence(StoreState::Working).starts_with("Stored footage plays at the other nodes"));
}
