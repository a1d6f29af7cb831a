//! What releases stored still opens. `dc-hub/log/golden/README.md` describes the samples.

use std::collections::BTreeMap;
use std::path::Path;

use decide::NodeId;
use decide::control::{ControlState, LogFormat};
use decide::epoch::Generation;
use serde_json::{Value, json};
use wire::UnixMicros;

use super::cluster::{Cluster, commit_host, member, wait_for_baseline, wait_for_host, wait_for_leader};
use crate::disk::Disk;
use crate::disk_discovery::query_disk_id;
use crate::raft::Entry;
use crate::state_machine::{AppliedState, StoredSnapshot};
use crate::{ControlLog, LogBackup, OpenError, ReplacedLog, restore};

const RELEASES: [&str; 3] = ["2be55a4", "1928378e", "4acab18f"];
const ALL_RELEASES: [&str; 6] = ["2be55a4", "1928378e", "4acab18f", "d11159c3", "634ffe54", "64260603"];

pub(super) fn sample(release: &str, file: &str) -> String {
    std::fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("golden").join(release).join(file))
        .unwrap()
}

fn json_of(text: &str) -> Value {
    serde_json::from_str(text).unwrap()
}

/// Writes the rows that the release left on a node's disk: all entries, or only the snapshot of them.
pub(super) fn install(release: &str, folder: &Path, id: u64, as_snapshot: bool) {
    let disk = Disk::open(folder.to_owned(), NodeId(id)).unwrap();
    let mut change = disk.change();
    for (name, value) in json_of(&sample(release, "nodes.json"))[id.to_string()].as_object().unwrap() {
        change.put(name, value);
    }
    if as_snapshot {
        let snapshot = json_of(&sample(release, "snapshot.json"));
        change.put("purged", &snapshot["meta"]["last_log_id"]);
        change.put("snapshot", &snapshot);
    } else {
        for entry in sample(release, "entries.jsonl").lines().map(json_of) {
            change.put_entry(entry["log_id"]["index"].as_u64().unwrap(), &entry);
        }
    }
    disk.write_blocking(change.finish().unwrap(), true).unwrap();
    disk.close();
}

/// Collects where `now` lacks something of `stored`. It may have further fields.
fn differences(stored: &Value, now: &Value, path: &str, found: &mut Vec<String>) {
    match (stored, now) {
        (Value::Object(fields), Value::Object(_)) if !fields.is_empty() => {
            for (name, value) in fields {
                differences(value, &now[name], &format!("{path}.{name}"), found);
            }
        }
        // Later releases have no such timer in the log.
        _ if stored == now || path.ends_with(".Automatic.active_min") => {}
        // Since 1928378e, revoking a site also revokes its machine as a standby for others.
        _ if path == "2be55a4.hosts.shop-6.revoked" && *now == true => {}
        _ => found.push(format!("{path}: {stored} became {now}")),
    }
}

fn assert_state_of(release: &str, state: &ControlState) {
    let (stored, mut found) = (json_of(&sample(release, "snapshot.json")), Vec::new());
    differences(&stored["state"], &json!(state), release, &mut found);
    assert!(found.is_empty(), "{found:#?}");
}

#[test]
fn every_command_of_a_release_has_the_effect_that_it_had() {
    for release in RELEASES {
        let (mut applied, mut refused) = (AppliedState::default(), Vec::new());
        for line in sample(release, "entries.jsonl").lines() {
            let entry: Entry = serde_json::from_str(line).unwrap_or_else(|error| panic!("{line}: {error}"));
            let index = entry.log_id.index;
            refused.extend(applied.apply_entry(entry).err().map(|refusal| format!("{index}: {refusal}")));
        }
        // The release refused it too, as its snapshot shows: entry 44 has revoked that host.
        let expected = (release == "4acab18f")
            .then_some("136: host hub-4 is permanently revoked: add it under a new name");
        assert_eq!(refused, Vec::from_iter(expected), "{release}");
        assert_state_of(release, &applied.state);
    }
}

#[test]
fn snapshots_and_backups_of_a_release_are_read_whole() {
    for release in RELEASES {
        let snapshot: StoredSnapshot = serde_json::from_str(&sample(release, "snapshot.json")).unwrap();
        assert_state_of(release, &snapshot.state);
        let backup = LogBackup::from_json(&sample(release, "backup.json")).unwrap();
        assert_eq!((backup.members.len(), &*backup.state), (3, &snapshot.state.for_backup()));
    }
}

#[test]
fn what_a_release_since_1928378e_stored_is_written_in_the_same_way() {
    for release in &RELEASES[1..] {
        for line in sample(release, "entries.jsonl").lines() {
            assert_eq!(json!(serde_json::from_str::<Entry>(line).unwrap()), json_of(line));
        }
        let snapshot = sample(release, "snapshot.json");
        assert_eq!(json!(serde_json::from_str::<StoredSnapshot>(&snapshot).unwrap()), json_of(&snapshot));
    }
}

#[test]
fn a_log_since_d11159c3_gives_the_state_of_its_backup_and_is_written_in_the_same_way() {
    for release in ["d11159c3", "634ffe54", "634ffe54/chain", "64260603", "64260603/two-rooms"] {
        assert_log_gives_backup(release);
    }
    for release in ["d11159c3", "634ffe54", "64260603"] {
        let snapshot = sample(release, "snapshot.json");
        assert_eq!(json!(serde_json::from_str::<StoredSnapshot>(&snapshot).unwrap()), json_of(&snapshot));
    }
}

fn assert_log_gives_backup(release: &str) {
    let folder = tempfile::tempdir().unwrap();
    install(release, folder.path(), 1, false);
    let state = ReplacedLog::open(folder.path(), NodeId(2)).unwrap().unwrap().state().unwrap();
    let backup = sample(release, "backup.json");
    let mut stored = json_of(&backup);
    // The API of these releases added this key to a backup. The log doesn't have it.
    for site in stored["state"]["sites"].as_object_mut().unwrap().values_mut() {
        site["spec"]["failback"]["Automatic"].as_object_mut().unwrap().remove("active_min").unwrap();
    }
    assert_eq!(json!(state.for_backup()), stored["state"], "{release}");
    assert_eq!(json!(LogBackup::from_json(&backup).unwrap()), stored, "{release}");
    for line in sample(release, "entries.jsonl").lines() {
        assert_eq!(json!(serde_json::from_str::<Entry>(line).unwrap()), json_of(line));
    }
}

async fn three_nodes_go_on(release: &str) {
    let (cluster, mut logs) = (Cluster::new(), BTreeMap::new());
    for id in 1..=3 {
        install(release, &cluster.folder(id), id, id == 3);
        ControlLog::check(&cluster.folder(id), NodeId(id)).unwrap();
        let log = cluster.start(id).await;
        assert_eq!(log.state().sites().len(), 8, "{release}: node {id}");
        logs.insert(id, log);
    }
    let leader = wait_for_leader(logs.values()).await;
    commit_host(&logs[&leader], "after-the-update").await;
    let stored = json_of(&sample(release, "snapshot.json"));
    for log in logs.values() {
        wait_for_host(log, "after-the-update").await;
        let mut found = Vec::new();
        differences(&stored["state"]["sites"], &json!(log.state().sites()), release, &mut found);
        assert!(found.is_empty(), "{found:#?}");
    }
    cluster.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn three_nodes_of_a_release_go_on_from_their_entries_or_a_snapshot() {
    futures::future::join_all(RELEASES.map(three_nodes_go_on)).await;
}

fn backup_of(release: &str) -> LogBackup {
    LogBackup::from_json(&sample(release, "backup.json")).unwrap()
}

/// Of three nodes, one stays dead, and has never said what it reads.
async fn assert_is_raised(release: &str) {
    let cluster = Cluster::new();
    let backup = backup_of(release);
    let has_three = backup.members.len() == 3;
    let mut logs = Vec::new();
    for id in 1..=(if has_three { 2 } else { 1 }) {
        install(release, &cluster.folder(id), id, has_three);
        logs.push(cluster.start(id).await);
    }
    let content = |state: &ControlState| {
        let mut content = json!(state);
        // A log of 0.1.0 gets its lineage from its next leader.
        content
            .as_object_mut()
            .unwrap()
            .retain(|key, _| !["at", "format", "lineage"].contains(&key.as_str()));
        content
    };
    for log in &logs {
        let raised = wait_for_baseline(log).await;
        assert_eq!(content(&raised.for_backup()), content(&backup.state), "{release}");
        assert_eq!(log.disk().format().unwrap(), LogFormat::BASELINE, "{release}");
    }
    cluster.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_leader_raises_the_log_of_each_release_and_changes_nothing_else() {
    futures::future::join_all(ALL_RELEASES.map(assert_is_raised)).await;
}

#[test]
fn a_log_that_is_restored_from_the_backup_of_each_release_begins_at_the_baseline() {
    for release in ALL_RELEASES {
        let folder = tempfile::tempdir().unwrap();
        let backup = backup_of(release);
        let node = (NodeId(99), member(99));
        restore(folder.path().to_owned(), &backup, node, Generation::default(), (UnixMicros(7), 7)).unwrap();
        let state = ReplacedLog::open(folder.path(), NodeId(100)).unwrap().unwrap().state().unwrap();
        assert_eq!(state.format(), LogFormat::BASELINE, "{release}");
        assert!(state.sites().keys().eq(backup.state.sites().keys()), "{release}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_lost_the_disk_that_2be55a4_knew_stays_excluded() {
    let cluster = Cluster::new();
    for id in [1, 2] {
        install("2be55a4", &cluster.folder(id), id, false);
    }
    let first = cluster.start(1).await;
    cluster.start(2).await;
    cluster.start(3).await;
    assert!(matches!(query_disk_id(first.peer_client(), NodeId(2)).await, Ok(Some(_))));
    let refusal = query_disk_id(first.peer_client(), NodeId(3)).await.unwrap_err().to_string();
    assert!(refusal.contains("node 3 has lost its control log"), "{refusal}");
    cluster.end().await;
}

#[test]
fn the_check_finds_an_entry_or_a_snapshot_that_cannot_be_read() {
    for is_snapshot in [false, true] {
        let folder = tempfile::tempdir().unwrap();
        install("1928378e", folder.path(), 1, false);
        let disk = Disk::open(folder.path().to_owned(), NodeId(1)).unwrap();
        let mut change = disk.change();
        let payload = json!({ "Normal": { "time": 1, "command": { "Unheard": {} } } });
        match is_snapshot {
            true => change.put("snapshot", &json!({ "meta": 7 })),
            false => {
                change.put_entry(5, &json!({ "log_id": { "leader_id": 1, "index": 5 }, "payload": payload }))
            }
        }
        disk.write_blocking(change.finish().unwrap(), true).unwrap();
        disk.close();
        let Err(OpenError::Unreadable { why, .. }) = ControlLog::check(folder.path(), NodeId(1)) else {
            panic!("the check passed");
        };
        assert!(why.contains(if is_snapshot { "read snapshot" } else { "read entry 5" }), "{why}");
    }
}
