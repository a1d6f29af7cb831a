//! A short run of each torture test. Use `holdfast-torture` for long runs.

use std::process::Command;

use serde_json::Value;

/// A fixed seed, to make failures reproducible. [`power_kill_and_rot_tests_pass_with_random_seeds`] tries random ones; add a test for anything it finds.
const SEED: &str = "9788571235484542429";

/// Runs `holdfast-torture` and returns whether it passed, and its JSON summary.
fn torture(arguments: &str) -> (bool, Value) {
    torture_from(&format!("{arguments} --seed {SEED}"))
}

fn torture_from(arguments: &str) -> (bool, Value) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_holdfast-torture"));
    let output = command.args(arguments.split(' ')).output().expect("start holdfast-torture");
    let stdout = String::from_utf8_lossy(&output.stdout).into_owned();
    let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
    let summary = stdout.lines().last().and_then(|line| serde_json::from_str(line).ok());
    // Shown if the test fails.
    eprintln!("{stderr}");
    (output.status.success(), summary.unwrap_or_else(|| panic!("{arguments}: {stdout}")))
}

#[test]
fn an_archive_keeps_its_promises_across_power_cuts() {
    let (held, summary) = torture("schedules --seeds 40");
    assert!(held && summary["promises"].as_u64() > Some(200), "{summary}");
    assert!(summary["pages_undone"].as_u64() > Some(100), "the disk lost nothing: {summary}");
    for trouble in ["pages_torn", "refused", "stalls", "rotten", "put_back"] {
        assert!(summary[trouble].as_u64() > Some(0), "no {trouble}: {summary}");
    }
}

#[test]
fn disks_that_lie_break_promises() {
    let (held, summary) = torture("schedules --seeds 3 --lying-disks");
    assert!(!held && summary["broken"].as_u64() > Some(0), "{summary}");
}

/// Whether one of the first `seeds` schedules breaks a promise of this kind when `rule` is disabled.
fn is_broken_without(rule: &str, seeds: u32, kind: &str) -> bool {
    (0..seeds).any(|seed| {
        let (held, summary) = torture(&format!("schedules --seeds 1 --from {seed} --without {rule}"));
        !held && summary["broken_by"][kind].as_u64() > Some(0)
    })
}

#[test]
fn an_ack_before_its_sync_breaks_promises() {
    assert!(is_broken_without("sync-before-ack", 10, "entries"));
}

#[test]
fn an_index_that_names_a_file_before_it_is_durable_breaks_promises() {
    assert!(is_broken_without("file-before-index", 10, "files"));
}

#[test]
fn reusing_an_origin_causes_name_collisions() {
    assert!(is_broken_without("new-origin", 40, "names"));
}

#[test]
fn acked_footage_survives_power_cuts() {
    let (held, summary) = torture("power --times 3");
    assert!(held && summary["cuts"] == 6, "{summary}");
}

#[test]
fn acked_footage_survives_crashes() {
    let (held, summary) = torture("kill --times 3");
    assert!(held && summary["kills"] == 6, "{summary}");
}

#[test]
fn one_scrub_finds_and_repairs_all_bit_rot() {
    let (held, summary) = torture("rot --bits 4");
    assert!(held && summary["flipped"] == 8 && summary["repaired"] == 8, "{summary}");
}

#[test]
fn daemons_recover_from_full_and_failed_disks() {
    let (held, summary) = torture("full");
    assert!(held && summary["steps"] == 4, "{summary}");
}

#[test]
#[ignore = "takes minutes; uses random seeds, which are printed on failure"]
fn power_kill_and_rot_tests_pass_with_random_seeds() {
    for what in ["power --times 10", "kill --times 10", "rot --bits 20"] {
        let seed = wire::clock::seed();
        let (held, summary) = torture_from(&format!("{what} --seed {seed}"));
        assert!(held, "{what} --seed {seed}: {summary}");
    }
}

#[test]
fn removing_and_returning_a_disk_loses_nothing() {
    let (held, summary) = torture("disks");
    assert!(held && summary["pulls"] == 2, "{summary}");
}

#[test]
fn a_written_off_disk_loses_no_acked_footage_and_is_rejected_later() {
    let (held, summary) = torture("disk-lost");
    assert!(held, "{summary}");
}

#[test]
fn a_stolen_sites_certificate_harms_nothing_that_was_acked_and_nobody_else() {
    let (harmless, summary) = torture("hostile");
    assert!(harmless && summary["attacks"] == summary["harmless"], "{summary}");
}

#[test]
fn three_nodes_answer_alike_and_say_nothing_false_while_one_is_dead() {
    let (held, summary) = torture("hub --faults 1");
    assert!(held && summary["checks"].as_u64() > Some(100), "{summary:#}");
}

#[test]
#[ignore = "long"]
fn three_nodes_say_nothing_false_while_each_is_killed_paused_and_cut_off() {
    let (held, summary) = torture("hub");
    assert!(held && summary["faults"] == 9, "{summary:#}");
}

#[test]
fn a_node_that_is_lost_with_its_disks_loses_nothing_with_a_store() {
    let (held, summary) = torture("store --times 1");
    assert!(held && summary["times"] == 1 && summary["objects_searched"].as_u64() > Some(10), "{summary:#}");
}

#[test]
fn damage_in_the_store_is_found_and_repaired_where_a_copy_exists() {
    let (held, summary) = torture("store --only damage");
    assert!(held, "{summary:#}");
}

#[test]
fn a_locked_store_outlives_a_thief_with_the_hubs_keys() {
    if !testbed::rig::TestStore::can_have_versions() {
        return;
    }
    let (held, summary) = torture("store --only break-in");
    assert!(held && summary["scenarios"]["break-in"]["restored_objects"].as_u64() > Some(10), "{summary:#}");
}

#[test]
#[ignore = "long"]
fn a_store_loses_nothing_in_every_scenario() {
    let (held, summary) = torture("store");
    assert!(held && summary["times"] == 20, "{summary:#}");
}

#[test]
#[ignore = "long"]
fn garage_and_a_directory_lose_nothing_in_every_scenario() {
    for store in ["garage --all", "dir --only lost-node,steps,outage,two-keepers,rebuild,damage"] {
        let (held, summary) = torture(&format!("store --times 3 --store {store}"));
        assert!(held, "{store}: {summary:#}");
    }
}

/// The other scenes are long tests.
#[test]
fn a_hub_outlives_the_datacenter_that_has_its_bucket() {
    if !testbed::rig::TestStore::can_have_versions() {
        return;
    }
    let (held, summary) = torture("datacenter --layout replicated --fate destroyed --datacenter east");
    assert!(
        held && summary["scenes"]["replicated/destroyed/east"]["played"].as_u64() > Some(10),
        "{summary:#}"
    );
}

#[test]
#[ignore = "long"]
fn a_hub_outlives_each_of_its_datacenters_in_every_scenario() {
    let (held, summary) = torture("datacenter");
    assert!(held && summary["scenes"].as_object().map(|scenes| scenes.len()) == Some(8), "{summary:#}");
}

fn history_holds(arguments: &str) {
    let (held, summary) = torture_from(&format!("history --shrink 0 {arguments}"));
    // The last checks ask three nodes for three sites. How often they are asked before that depends on the machine's speed.
    assert!(held && summary["counts"]["exports"].as_u64() >= Some(9), "{arguments}: {summary}");
}

fn saved(history: &str) -> String {
    format!("--seed 1 --replay {}/histories/{history}.jsonl", env!("CARGO_MANIFEST_DIR"))
}

#[test]
fn a_short_random_history_breaks_no_rule() {
    history_holds("--seed 3 --for 40");
}

#[test]
#[ignore = "long"]
fn a_keeper_on_a_new_disk_says_nothing_false_while_the_store_is_away() {
    history_holds(&saved("new-disk-while-the-store-is-away"));
}

/// All at once would be too much for one part of the long tests.
fn saved_histories_hold(third: usize) {
    let folder =
        std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/histories")).expect("the folder exists");
    let mut files = Vec::from_iter(folder.map(|file| file.expect("the folder is readable").path()));
    files.sort();
    for file in files.iter().skip(third).step_by(3) {
        history_holds(&saved(&file.file_stem().unwrap_or_default().to_string_lossy()));
    }
}

#[test]
#[ignore = "long: `ops/test.sh --long`"]
fn the_first_third_of_the_saved_histories_breaks_no_rule_in_every_scenario() {
    saved_histories_hold(0);
}

#[test]
#[ignore = "long: `ops/test.sh --long`"]
fn the_second_third_of_the_saved_histories_breaks_no_rule_in_every_scenario() {
    saved_histories_hold(1);
}

#[test]
#[ignore = "long: `ops/test.sh --long`"]
fn the_last_third_of_the_saved_histories_breaks_no_rule_in_every_scenario() {
    saved_histories_hold(2);
}

#[test]
#[ignore = "long: `ops/test.sh --long`"]
fn random_histories_break_no_rule_in_every_scenario() {
    (6..12).for_each(|seed| history_holds(&format!("--seed {seed} --for 120")));
}

#[test]
#[ignore = "long: `ops/test.sh --long`"]
fn histories_of_settings_break_no_rule_in_every_scenario() {
    for seed in 1..=4 {
        let (held, summary) = torture_from(&format!("history --shrink 0 --settings --seed {seed} --for 60"));
        assert!(held && summary["counts"]["operations"].as_u64() >= Some(4), "{seed}: {summary}");
    }
}

#[test]
#[ignore = "long: `ops/test.sh --long`"]
fn an_update_from_the_last_release_breaks_no_rule_in_every_scenario() {
    let release = testbed::rig::programs::last_release().unwrap();
    (12..14)
        .for_each(|seed| history_holds(&format!("--seed {seed} --for 120 --release {}", release.display())));
}

#[test]
#[ignore = "long: `ops/test.sh --long`"]
fn a_planted_fault_is_found_in_every_scenario() {
    for (plant, rule) in [
        ("early-expiry", "footage_lost"),
        ("weak-hold", "footage_lost"),
        ("lost-packs", "false_gap"),
        ("lost-case", "case_lost"),
        ("hidden-fault", "falsely_well"),
        ("fewer-frames", "falsely_recorded"),
    ] {
        let (held, summary) = torture(&format!("history --shrink 0 --plant {plant}"));
        assert!(!held && summary["violations"].to_string().contains(rule), "{plant}: {summary}");
    }
}
