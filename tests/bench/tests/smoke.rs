//! A smoke test of the benchmark: real daemons, a real peer and a 20 Mbit/s link. It needs root and the packages of
//! `ops/setup.sh --tests`. It checks that results are produced, not that they meet the targets.

#![allow(clippy::unwrap_used)] // a test's helpers panic like the test itself

use std::path::Path;
use std::process::{Command, Output};

use serde_json::Value;

fn bench(arguments: &str, results: &Path) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_holdfast-bench"));
    command.args(arguments.split_whitespace()).arg("--results").arg(results).output().unwrap()
}

#[test]
fn a_line_is_measured_and_reported() {
    let dir = tempfile::tempdir().unwrap();
    let results = dir.path().join("wan.jsonl");
    let quick = "wan --mbit 20 --rtt-ms 20 --loss-percent 0 --contender ours,rsync-cubic \
                 --warm-s 1.5 --steady-s 3 --idle-s 1 --json";
    let done = bench(quick, &results);
    let printed = String::from_utf8_lossy(&done.stdout).into_owned();
    let errors = String::from_utf8_lossy(&done.stderr).into_owned();
    let summary: Value = serde_json::from_str(printed.lines().last().unwrap_or_default())
        .unwrap_or_else(|_| panic!("no summary; it said:\n{errors}"));
    assert_eq!(summary["failed"], serde_json::json!([]), "{errors}");
    let records = std::fs::read_to_string(&results).unwrap();
    let records: Vec<Value> = records.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    assert_eq!(records.len(), 2);
    // Include void results, which a busy machine may cause.
    for record in &records {
        assert!((0.3..1.1).contains(&record["share"].as_f64().unwrap()), "{record}");
        assert!(record["queue_ms"]["max"].as_f64().unwrap() <= 101.0, "{record}");
    }
    assert!(records[0]["live_lag_ms"]["count"].as_u64().unwrap() > 0, "{}", records[0]);
    assert!(records.iter().all(|record| record["uplink"]["packets"].as_u64().unwrap() > 1000), "{records:?}");
    assert!(records[0]["cpu"]["agent"]["cores"].as_f64().unwrap() > 0.0, "{records:?}");

    let reported = bench(&format!("report --to {}", dir.path().display()), &results);
    assert!(reported.status.success(), "{reported:?}");
    let page = std::fs::read_to_string(dir.path().join("performance/wan.md")).unwrap();
    let void = |record: &&Value| record["void"].is_string();
    for record in records.iter().filter(void) {
        assert!(page.contains(record["void"].as_str().unwrap()), "{page}");
    }
    let counts = !records.iter().all(|record| void(&record));
    assert_eq!(page.contains("## 20 Mbit/s"), counts, "{page}");
    assert_eq!(page.contains("(share-20.svg)"), counts, "{page}");
    assert_eq!(dir.path().join("performance/queue-20.svg").is_file(), counts);
}

#[test]
fn a_report_needs_results() {
    let dir = tempfile::tempdir().unwrap();
    let reported = bench(&format!("report --to {}", dir.path().display()), &dir.path().join("none"));
    assert!(!reported.status.success());
    assert!(
        String::from_utf8_lossy(&reported.stderr).contains("run holdfast-bench wan first"),
        "{reported:?}"
    );
}

#[test]
fn a_fleet_is_measured_against_bare_quic() {
    let summary = summary("fleet --sites 3 --for 1 --bare acks");
    assert_eq!(summary["sites"], 3, "{summary}");
}

/// Fails if the benchmark does, but not if it misses a target.
fn summary(arguments: &str) -> Value {
    let mut command = Command::new(env!("CARGO_BIN_EXE_holdfast-bench"));
    let done = command.args(arguments.split_whitespace()).arg("--json").output().unwrap();
    let printed = String::from_utf8_lossy(&done.stdout);
    serde_json::from_str(printed.lines().last().unwrap_or_default())
        .unwrap_or_else(|_| panic!("no summary; it said:\n{}", String::from_utf8_lossy(&done.stderr)))
}

#[test]
fn live_footage_of_simulated_sites_is_acknowledged_and_stored() {
    let summary = summary("live-ingest --sites 2 --cameras 2 --kbit 100 --warm-s 0 --for 1");
    let step = &summary["steps"][0];
    assert_eq!(step["lag"]["count"].as_u64().map(|count| count > 0), Some(true), "{summary}");
    assert!(step["stored_segments"].as_u64().unwrap() >= 4, "{summary}");
}

#[test]
fn a_pruned_vault_is_measured_beside_a_young_one() {
    let summary =
        summary("age --days 32 --keep-days 3 --cameras 1 --segment-s 1200 --rounds 1 --report-sites 2");
    assert!(summary["report"]["ms"].as_f64() > Some(0.0), "{summary}");
    assert!(summary["old"]["pruned_entries"].as_u64() > Some(1500), "{summary}");
}

#[test]
#[ignore = "long: both daemons and all peers, twice; ops/test.sh --long"]
fn a_backlog_is_moved_by_every_contender() {
    let summary = summary("ingest --mb 10 --rounds 2");
    for contender in ["ours", "rsync", "rclone", "quic", "disk"] {
        assert!(summary["contenders"][contender]["mb_s"].as_f64().unwrap() > 0.0, "{summary}");
    }
}

#[test]
#[ignore = "long: two hubs and a site on slow disks; ops/test.sh --long"]
fn every_slow_disk_gets_footage() {
    let summary = summary("slow-disks --disks 2 --sites 4 --warm-s 2 --for 3 --site-s 5");
    assert_eq!(summary["frames_lost"], 0.0, "{summary}");
    let busy = summary["several"]["busy"].as_array().unwrap();
    assert!(busy.len() == 2 && busy.iter().all(|share| share.as_f64().unwrap() > 0.0), "{summary}");
}

#[test]
#[ignore = "long: eight takeovers in turn; ops/test.sh --long"]
fn light_sites_are_taken_over_one_by_one_together_and_after_a_node_has_died() {
    let summary = summary("storm --sites 8 --deaths 2 --cut-s 0");
    assert_eq!(summary["figures"]["false_takeovers_in_all"], 0.0, "{summary}");
}

#[test]
#[ignore = "long: two hubs, a new node, a restore and a rebuild; ops/test.sh --long"]
fn a_hub_whose_passwords_have_changed_comes_back_whole() {
    let summary = summary("passwords --sites 20 --cameras 2 --changes 2");
    assert!(summary["figures"]["rebuild_s"].as_f64() > Some(0.0), "{summary}");
}

#[test]
#[ignore = "long: three nodes and a slow store; ops/test.sh --long"]
fn a_new_node_takes_the_sites_of_a_dead_keeper_one_by_one() {
    let summary = summary("store --parts new-node --sites 4 --objects 3 --delay-ms 1500");
    assert!(summary["moves_before_the_last"].as_f64() >= Some(1.0), "{summary}");
}

#[test]
#[ignore = "long: sends and uploads 1.2 GB; ops/test.sh --long"]
fn the_index_of_a_shop_takes_at_most_1300_bytes_a_segment_in_the_store() {
    let summary = summary("store --parts uploads --cap-mb-s 100");
    let bytes = summary["index_bytes_per_segment"].as_f64().unwrap();
    assert!((700.0..=1300.0).contains(&bytes), "its hashes alone have 700 bytes: {summary}");
}

/// Checks what doesn't depend on the machine's speed.
fn the_reference_shop_works(takeover: &str) {
    let summary = summary(&format!("shop --takeover {takeover}"));
    let figure = |key: &str| summary[key].as_f64().unwrap_or_else(|| panic!("no {key}: {summary}"));
    for key in ["newest_picture_s_p99", "useful_share", "fetch_s", "takeover_first_share", "till_ms_p95"] {
        assert!(figure(key) > 0.0, "{key}: {summary}");
    }
    assert!(figure("exportable_share_of_stored") > 0.95, "the hub stores what it can't export: {summary}");
    assert!(figure("fetch_exported_share") >= 1.0, "the fetch lacks frames: {summary}");
    assert!(figure("takeover_later_share") > 0.9, "the standby takes more than the line carries: {summary}");
    assert!(figure("report_error") <= 0.01, "the report differs from the frames: {summary}");
}

#[test]
#[ignore = "long: four minutes of a shop at its real rates; ops/test.sh --long"]
fn a_shop_on_a_thin_line_is_fetched_from_and_taken_over_by_route() {
    the_reference_shop_works("route");
}

#[test]
#[ignore = "long: four minutes of a shop at its real rates; ops/test.sh --long"]
fn a_shop_on_a_thin_line_is_fetched_from_and_taken_over_by_gateway() {
    the_reference_shop_works("gateway");
}

#[test]
#[ignore = "long: seven machines with Debian 12 and 13, and three shops at their real rates; ops/test.sh --long"]
fn a_chain_of_shops_is_installed_and_its_frames_are_accounted_for() {
    let packages = Path::new(env!("CARGO_BIN_EXE_holdfast-bench")).parent().unwrap();
    let summary = summary(&format!("chain --minutes 2 --packages {}", packages.display()));
    assert_eq!(summary["frames_unaccounted"], 0.0, "{summary}");
    assert!(summary["frames"]["AtHub"].as_u64() >= Some(3 * 8 * 20 * 120), "{summary}");
    assert_eq!(summary["crashes"], 0.0, "{summary}");
}
