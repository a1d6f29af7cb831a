//! Every log is raised to the baseline, and nothing enters it that a member can't read.

use std::collections::{BTreeMap, BTreeSet};

use decide::NodeId;
use decide::control::{ControlCommand, ControlState, LogFormat};
use serde_json::json;

use super::cluster::{
    Cluster, commit_host, has_host, host, leadership, member, members, wait_for_baseline, wait_for_host,
    with_timeout,
};
use super::releases::sample;
use super::shape::samples;
use crate::message::{Request, Response};
use crate::peer_client::MEMBER_FORMATS;
use crate::{ControlLog, ProposeError, TwoVoterPolicy};

/// The format that introduced each path.
fn listed_paths() -> BTreeMap<String, u32> {
    let mut listed = BTreeMap::new();
    for format in 1..=u32::from(LogFormat::NEWEST) {
        for path in sample("formats", &format!("{format}.txt")).lines() {
            assert_eq!(listed.insert(path.to_owned(), format), None, "{path} is listed twice");
        }
    }
    listed
}

#[test]
fn every_command_and_field_belongs_to_a_format() {
    let commands = samples::<ControlCommand>("command").into_iter().flat_map(|sample| sample.paths);
    let state = samples::<ControlState>("state").into_iter().flat_map(|sample| sample.paths);
    let (paths, listed): (BTreeSet<_>, BTreeSet<_>) =
        (commands.chain(state).collect(), listed_paths().into_keys().collect());
    let lines = |paths: Vec<&String>| paths.into_iter().map(|path| format!("{path}\n")).collect::<String>();
    let (new, gone) =
        (lines(paths.difference(&listed).collect()), lines(listed.difference(&paths).collect()));
    assert!(gone.is_empty(), "stored logs have these, so they must stay:\n{gone}");
    assert!(new.is_empty(), "these need a new format, see docs/design/control-log.md:\n{new}");
}

/// The format that introduced the newest part of each command.
fn listed_formats() -> Vec<(ControlCommand, u32)> {
    let listed = listed_paths();
    let format_of = |path| listed.get(&path).copied().unwrap_or(u32::MAX);
    let commands = samples::<ControlCommand>("command").into_iter();
    commands.map(|sample| (sample.value, sample.paths.into_iter().map(format_of).max().unwrap())).collect()
}

#[test]
fn a_command_needs_the_baseline_or_the_format_of_its_newest_field() {
    for (command, listed) in listed_formats() {
        assert_eq!(u32::from(command.format()), listed.max(LogFormat::BASELINE.into()), "{command:?}");
    }
}

/// A leader of the release before raises its log to the format that introduced a command.
#[test]
fn the_command_that_asks_for_the_baseline_came_with_it() {
    let asking = (ControlCommand::asking_for_baseline(), LogFormat::BASELINE.into());
    assert!(listed_formats().contains(&asking));
}

#[test]
fn the_sample_of_1928378e_has_every_command_of_the_first_format() {
    let entries = sample("1928378e", "entries.jsonl");
    for (path, _) in listed_paths().iter().filter(|(_, format)| **format == 1) {
        let Some(command) = path.strip_prefix("command.") else { continue };
        let name = command.split(['.', ' ']).next().unwrap();
        assert!(entries.contains(&format!("{{\"{name}\":")), "{name}");
    }
}

fn stored_format(log: &ControlLog) -> u32 {
    log.disk().get("format").unwrap().unwrap()
}

async fn commit_everywhere(logs: &BTreeMap<u64, ControlLog>, name: &str) {
    commit_host(logs.values().next().unwrap(), name).await;
    for log in logs.values() {
        wait_for_host(log, name).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_log_is_raised_without_a_command() {
    let (cluster, logs, leader) = Cluster::start_three().await;
    for log in logs.values() {
        wait_for_baseline(log).await;
        assert_eq!((stored_format(log), log.export().version), (11, 11));
    }
    let raise = ControlCommand::RaiseFormat { format: LogFormat::NEWEST };
    assert!(matches!(logs[&leader].propose(raise).await, Err(ProposeError::NotYours { .. })));
    cluster.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_command_that_races_with_the_raise_is_applied_after_it() {
    let cluster = Cluster::new();
    let log = cluster.start(1).await;
    let mut entries = log.follow();
    log.bootstrap(members([1]), TwoVoterPolicy::Refuse).await.unwrap();
    let proposing = async {
        while log.propose(host("early")).await.is_err() {
            tokio::task::yield_now().await;
        }
    };
    with_timeout("the proposal is in", proposing).await;
    let mut state = entries.next().await.unwrap().state;
    while state.hosts().is_empty() {
        state = entries.next().await.unwrap().state;
    }
    assert_eq!(state.format(), LogFormat::BASELINE);
    cluster.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_below_the_baseline_is_named_and_gets_nothing_until_it_is_updated() {
    let (cluster, mut logs, leader) = Cluster::start_three().await;
    commit_everywhere(&logs, "all-new").await;
    let old = leader % 3 + 1;
    let refused = logs.remove(&old).unwrap();
    cluster.downgrade([old]);
    let asked = logs[&leader].peer_client().ask(NodeId(old), None, &Request::Introduce).await;
    let refusal = asked.err().unwrap().to_string();
    assert_eq!(refusal, format!("node {old} runs a version that is too old for this hub: update it"));
    let answer = refused.ask(NodeId(leader), &Request::Propose(host("of-the-old"))).await.unwrap();
    assert!(matches!(answer, Response::NotDone(why) if why == refusal));

    commit_everywhere(&logs, "without-it").await;
    assert!(!has_host(&refused, "without-it"));
    assert_eq!(logs[&leader].status().outdated_voters(), [format!("hub-{old}")]);
    cluster.downgrade([]);
    wait_for_host(&refused, "without-it").await;
    assert!(logs[&leader].members_below(LogFormat::NEWEST).await.is_empty());
    assert!(!has_host(&refused, "of-the-old"));
    cluster.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_is_down_is_taken_at_its_last_word_also_after_a_restart() {
    let (cluster, logs, _) = Cluster::start_three().await;
    let stored = || logs[&1].disk().get::<BTreeMap<u64, u32>>(MEMBER_FORMATS).unwrap().unwrap_or_default();
    let both_are_stored = async {
        while stored().len() < 2 {
            tokio::time::sleep(logs[&1].timing().heartbeat / 10).await;
        }
    };
    with_timeout("it has stored what the others read", both_are_stored).await;
    cluster.end().await;
    let alone = cluster.start(1).await;
    assert_eq!(alone.members().borrow().len(), 3);
    assert!(alone.members_below(LogFormat::NEWEST).await.is_empty());
    cluster.end().await;
}

async fn single_node(cluster: &Cluster) -> ControlLog {
    let log = cluster.start(1).await;
    log.bootstrap(members([1]), TwoVoterPolicy::Refuse).await.unwrap();
    leadership(&log, |now| now.own_term.is_some()).await;
    log
}

#[tokio::test(flavor = "multi_thread")]
async fn a_learner_that_has_never_answered_counts_as_old() {
    let cluster = Cluster::new();
    let log = single_node(&cluster).await;
    let replica = crate::member::Replica { member: member(2), disk: None };
    log.raft().add_learner(2, replica, false).await.unwrap();
    commit_host(&log, "with-a-learner").await;
    assert_eq!(log.members_below(LogFormat::NEWEST).await, ["hub-2"]);
    cluster.start(2).await;
    assert!(log.members_below(LogFormat::NEWEST).await.is_empty());
    cluster.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_below_the_baseline_is_added_only_after_its_update() {
    let cluster = Cluster::new();
    let log = single_node(&cluster).await;
    cluster.downgrade([2]);
    let second = cluster.start(2).await;
    let refusal = log.add_node(NodeId(2), member(2), TwoVoterPolicy::Accept).await.unwrap_err().to_string();
    assert!(refusal.contains("node 2 runs a version that is too old for this hub: update it"), "{refusal}");
    commit_host(&log, "alone").await;
    assert!(!second.has_entries());
    cluster.downgrade([]);
    log.add_node(NodeId(2), member(2), TwoVoterPolicy::Accept).await.unwrap();
    wait_for_host(&second, "alone").await;
    assert_eq!(stored_format(&second), 11);
    cluster.end().await;
}

#[test]
fn a_later_format_is_refused() {
    let later = json!({ "RaiseFormat": { "format": u32::from(LogFormat::NEWEST) + 1 } });
    let error = serde_json::from_value::<ControlCommand>(later).unwrap_err().to_string();
    assert!(error.contains("update this program"), "{error}");
}

/// JSON allows only text and numbers as keys.
#[test]
fn any_state_can_be_written_as_a_snapshot() {
    for sample in samples::<ControlState>("state") {
        let text = serde_json::to_string(&sample.value).unwrap();
        assert_eq!(serde_json::from_str::<ControlState>(&text).unwrap(), sample.value);
    }
}
