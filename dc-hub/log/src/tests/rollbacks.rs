//! Disks that are put back to a snapshot.

use std::collections::BTreeMap;
use std::time::Duration;

use decide::control::review::ReviewCause;
use openraft::raft::AppendEntriesRequest;

use super::cluster::{
    Cluster, add_voter, commit_host, has_host, host, members, wait_for_host, wait_for_leader, with_timeout,
};
use crate::{ControlLog, LogBackup, SeenEntry, TwoVoterPolicy, wait_for_failure_reason};

type Logs = BTreeMap<u64, ControlLog>;

async fn until(what: &str, holds: impl Fn() -> bool) {
    let looking = async {
        while !holds() {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    with_timeout(what, looking).await;
}

async fn commit_at_all(logs: &Logs, name: &str) {
    commit_host(logs.values().next().unwrap(), name).await;
    for log in logs.values() {
        wait_for_host(log, name).await;
    }
}

/// Three nodes of which `back` have a snapshot from before the entry "later".
async fn with_snapshots(back: impl Fn(u64) -> Vec<u64>) -> (Cluster, Logs, Vec<u64>) {
    let (cluster, mut logs, leader) = Cluster::start_three().await;
    commit_at_all(&logs, "earlier").await;
    let back = back(leader);
    for id in &back {
        cluster.stop(*id).await;
        cluster.take_snapshot(*id);
        logs.insert(*id, cluster.start(*id).await);
    }
    commit_at_all(&logs, "later").await;
    (cluster, logs, back)
}

/// Lets every node see what the others have promised, which takes two seconds otherwise.
async fn introduce_all(logs: &Logs) {
    for (log, other) in logs.values().flat_map(|log| logs.values().map(move |other| (log, other))) {
        if log.me() != other.me() {
            log.peer_client().ask_format(other.me(), None).await;
        }
    }
}

async fn put_back(cluster: &Cluster, logs: &mut Logs, ids: &[u64]) {
    for id in ids {
        cluster.stop(*id).await;
        cluster.put_back(*id);
    }
    for id in ids {
        logs.insert(*id, cluster.start(*id).await);
    }
}

async fn all_take_part(logs: &Logs) {
    until("all have caught up", || logs.values().all(|log| log.why_behind().is_none())).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_went_back_is_caught_up_by_a_new_leader_and_counts_again() {
    let (cluster, mut logs, back) = with_snapshots(|leader| vec![leader % 3 + 1]).await;
    introduce_all(&logs).await;
    // As on its disk, since the status may lag behind the state.
    let term_of = |log: &ControlLog| log.rollbacks().progress().unwrap().term;
    let term = term_of(&logs[&back[0]]);
    put_back(&cluster, &mut logs, &back).await;
    wait_for_host(&logs[&back[0]], "later").await;
    assert!(term_of(&logs[&back[0]]) > term);
    all_take_part(&logs).await;

    let leader = wait_for_leader(logs.values()).await;
    let third = (1..=3).find(|id| ![leader, back[0]].contains(id)).unwrap();
    cluster.stop(third).await;
    commit_host(&logs[&back[0]], "without-the-third").await;
    assert!(!logs[&leader].state().deletion_suspended(), "nothing was lost");
    cluster.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_went_back_makes_no_majority_also_after_all_have_restarted() {
    let (cluster, mut logs, back) = with_snapshots(|leader| vec![leader]).await;
    introduce_all(&logs).await;
    let [back, witness, away] = [0, 1, 2].map(|step| (back[0] - 1 + step) % 3 + 1);
    cluster.end().await;
    cluster.put_back(back);
    for id in [back, witness] {
        logs.insert(id, cluster.start(id).await);
    }
    until("it is found", || logs[&back].why_behind().is_some_and(|why| why.contains("snapshot"))).await;
    cluster.stop(back).await;
    logs.insert(back, cluster.start(back).await);
    assert!(logs[&back].why_behind().is_some(), "the finding outlives a restart");

    let elected =
        tokio::time::timeout(Duration::from_secs(4), wait_for_leader([&logs[&back], &logs[&witness]]));
    assert!(elected.await.is_err() && logs[&witness].propose(host("too-early")).await.is_err());
    logs.insert(away, cluster.start(away).await);
    wait_for_host(&logs[&back], "later").await;
    all_take_part(&logs).await;
    assert!(!logs[&back].state().deletion_suspended());
    cluster.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_majority_that_went_back_follows_the_remaining_node_into_a_new_generation() {
    let (cluster, mut logs, back) = with_snapshots(|leader| vec![leader % 3 + 1, (leader + 1) % 3 + 1]).await;
    introduce_all(&logs).await;
    let before = logs[&back[0]].state().generation();
    put_back(&cluster, &mut logs, &back).await;
    // The remaining node may take this before it has found the others, and then it precedes the new generation.
    commit_at_all(&logs, "afterwards").await;
    all_take_part(&logs).await;
    until("a new generation begins", || logs.values().all(|log| log.state().generation() > before)).await;
    for log in logs.values() {
        let state = log.state();
        assert!(has_host(log, "later"), "a node that went back was elected, and not the one that has more");
        assert!(has_host(log, "afterwards") && state.deletion_suspended());
        assert_eq!(state.review().unwrap().cause, ReviewCause::WentBack);
    }
    cluster.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn after_a_majority_went_on_unnoticed_all_nodes_end_with_one_history_and_the_other_is_set_aside() {
    let (cluster, mut logs, back) = with_snapshots(|leader| vec![leader % 3 + 1, (leader + 1) % 3 + 1]).await;
    introduce_all(&logs).await;
    let away = (1..=3).find(|id| !back.contains(id)).unwrap();
    cluster.stop(away).await;
    logs.remove(&away);
    put_back(&cluster, &mut logs, &back).await;
    commit_at_all(&logs, "unnoticed").await;
    logs.insert(away, cluster.start(away).await);

    let is_one = |logs: &Logs| {
        let takes_part = |log: &ControlLog| log.why_behind().is_none() && log.stopped().borrow().is_none();
        logs.values().all(|log| takes_part(log) && log.state() == logs[&away].state())
    };
    // Does what a service manager does.
    let supervising = async {
        while !is_one(&logs) {
            for id in 1..=3 {
                let mut stopped = logs[&id].stopped();
                if let Ok(why) =
                    tokio::time::timeout(Duration::from_millis(20), wait_for_failure_reason(&mut stopped))
                        .await
                {
                    assert!(why.contains("set-aside.json"), "{why}");
                    cluster.stop(id).await;
                    logs.insert(id, cluster.start(id).await);
                }
            }
        }
    };
    with_timeout("one history", supervising).await;
    commit_at_all(&logs, "afterwards").await;
    assert!(logs[&away].state().deletion_suspended());
    let lost = if has_host(&logs[&away], "later") { "unnoticed" } else { "later" };
    let set_aside =
        (1..=3).filter_map(|id| std::fs::read_to_string(cluster.folder(id).join("set-aside.json")).ok());
    let mut states = set_aside.map(|text| LogBackup::from_json(&text).unwrap().state);
    assert!(states.any(|state| state.hosts().keys().any(|host| host.as_str() == lost)));
    cluster.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_fetches_the_log_anew_does_not_lead_where_it_was_once_the_only_voter() {
    let cluster = Cluster::new();
    let mut logs = Logs::new();
    for id in 1..=3 {
        logs.insert(id, cluster.start(id).await);
    }
    logs[&1].bootstrap(members([1]), TwoVoterPolicy::Refuse).await.unwrap();
    let alone = commit_host(&logs[&1], "alone").await.index;
    for id in [2, 3] {
        add_voter(&logs[&1], id, TwoVoterPolicy::Accept).await;
    }
    commit_at_all(&logs, "together").await;
    logs[&1].rollbacks().discard();
    logs[&1].rollbacks().save().await.unwrap();
    cluster.stop(1).await;
    let leader = wait_for_leader([&logs[&2], &logs[&3]]).await;
    cluster.cut([1]);
    logs.insert(1, cluster.start(1).await);

    // The leader's first batch arrives, and no other.
    let vote = logs[&leader].disk().get("vote").unwrap().unwrap();
    let entries = logs[&leader].disk().entries(0..alone + 1).unwrap();
    let batch = AppendEntriesRequest { vote, prev_log_id: None, entries, leader_commit: None };
    assert!(logs[&1].raft().append_entries(batch).await.unwrap().is_ok());
    assert!(tokio::time::timeout(Duration::from_secs(3), wait_for_leader([&logs[&1]])).await.is_err());
    assert!(logs[&1].is_fetched_anew());

    cluster.cut([]);
    commit_at_all(&logs, "afterwards").await;
    all_take_part(&logs).await;
    assert!(!logs[&1].is_fetched_anew());
    assert!(!logs[&1].state().deletion_suspended(), "nothing was lost");
    cluster.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_only_node_misses_an_entry_that_it_has_lost_although_its_log_has_grown_past_it() {
    let cluster = Cluster::new();
    let seen =
        |log: &ControlLog| SeenEntry { generation: log.state().generation(), at: log.state().at().unwrap() };
    let log = cluster.start(1).await;
    log.bootstrap(members([1]), TwoVoterPolicy::Refuse).await.unwrap();
    commit_host(&log, "earlier").await;
    let kept = seen(&log);
    cluster.stop(1).await;
    cluster.take_snapshot(1);
    let mut logs = Logs::from([(1, cluster.start(1).await)]);
    commit_at_all(&logs, "later").await;
    let lost = seen(&logs[&1]);
    put_back(&cluster, &mut logs, &[1]).await;
    let log = &logs[&1];
    assert!(log.misses(lost));
    while commit_host(log, "another").await.index <= lost.at.index {}
    assert!(log.misses(lost) && !log.misses(kept) && !log.state().deletion_suspended());

    log.report_lost(lost);
    commit_host(log, "afterwards").await;
    assert!(log.state().generation() > lost.generation && log.state().deletion_suspended());
    assert!(!log.misses(lost), "it is reported once");
    cluster.end().await;
}
