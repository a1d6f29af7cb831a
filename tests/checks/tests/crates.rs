//! What keeps the way from an edit to its test short.

#![allow(clippy::unwrap_used)] // a test's helpers panic like the test itself

use std::collections::BTreeSet;
use std::process::Command;

use checks::root;

/// The lines of `cargo tree`.
fn tree(arguments: &str) -> BTreeSet<String> {
    let mut cargo = Command::new(env!("CARGO"));
    cargo
        .current_dir(root())
        .args(["tree", "--locked", "--prefix=none", "--color=never"])
        .args(arguments.split(' '));
    let output = cargo.output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let text = String::from_utf8(output.stdout).unwrap();
    text.lines()
        .filter(|line| !line.is_empty())
        .map(|line| line.trim_end_matches(" (*)").to_owned())
        .collect()
}

fn names(arguments: &str) -> BTreeSet<String> {
    tree(arguments).iter().map(|line| line.split(' ').next().unwrap().to_owned()).collect()
}

#[test]
fn the_tests_of_each_crate_get_the_features_of_the_workspace() {
    let asked = tree("--format={p}:{f} --package=holdfast-all-features");
    let mut missing = &tree("--format={p}:{f} --workspace") - &asked;
    // Our own crates have a path.
    missing.retain(|line| !line.contains(" (/"));
    assert!(missing.is_empty(), "tests/features/Cargo.toml has to ask for {missing:#?}");

    let mut without =
        &names("--workspace --depth=0") - &names("--workspace --invert=holdfast-all-features --depth=1");
    without.retain(|name| names(&format!("--package={name}")).len() > 1);
    assert!(without.is_empty(), "these need all-features as a dev-dependency: {without:?}");
}

#[test]
fn the_crates_of_the_hubs_third_floor_do_not_use_each_other() {
    let floor = BTreeSet::from(["holdfast-takeover", "holdfast-fleet", "holdfast-people"].map(str::to_owned));
    for name in &floor {
        assert_eq!(&names(&format!("--package={name}")) & &floor, BTreeSet::from([name.clone()]));
    }
}

#[test]
fn the_sites_crates_use_only_the_floors_below() {
    let floors = [
        "archive",
        "timeline retention scrub events",
        "sender playback modules",
        "recorder serve",
        "provision rtsp",
    ];
    let packages = |floors: &[&str]| -> BTreeSet<String> {
        floors.iter().flat_map(|floor| floor.split(' ')).map(|name| format!("holdfast-{name}")).collect()
    };
    for floor in 0..floors.len() {
        for name in packages(&floors[floor..=floor]) {
            let used = names(&format!("--package={name} --edges=normal"));
            assert_eq!(&used & &packages(&floors[floor..]), BTreeSet::from([name]));
        }
    }
}

/// `HOLDFAST_LOG=archive=debug` and scripts that read the log rely on the targets of the releases.
#[test]
fn the_crates_that_were_part_of_the_archive_log_under_its_name() {
    for name in ["retention", "scrub", "timeline"] {
        for file in std::fs::read_dir(root().join("site-agent").join(name).join("src")).unwrap() {
            let path = file.unwrap().path();
            let text = std::fs::read_to_string(&path).unwrap_or_default();
            for call in text.split("tracing::").skip(1) {
                let (_, arguments) = call.split_once('(').unwrap();
                assert!(arguments.trim_start().starts_with("target: \"archive::"), "{}", path.display());
            }
        }
    }
}

#[test]
fn an_edit_of_the_hubs_floors_compiles_no_end_to_end_test_again() {
    assert!(!names("--package=holdfast-tests").contains("holdfast-cluster"));
}
