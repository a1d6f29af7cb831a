//! The parts of the scripts in `ops` that can be checked in a moment.

use std::process::Command;

const SCRIPTS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../ops/scripts");

#[test]
fn the_compose_file_names_the_images_of_this_version() {
    let compose = include_str!("../../../ops/container/compose.yaml");
    let version = concat!(":${HOLDFAST_VERSION:-", env!("CARGO_PKG_VERSION"), "}\n");
    assert_eq!(compose.matches(version).count(), compose.matches(" image: ").count());
}

fn run_examples_of(script: &str) -> std::io::Result<()> {
    let tested = Command::new("/usr/bin/python3")
        .args(["-B", "-m", "doctest", &format!("{SCRIPTS}/{script}")])
        .output()?;
    assert!(tested.status.success(), "{}", String::from_utf8_lossy(&tested.stdout));
    Ok(())
}

#[test]
fn the_estimate_of_a_first_build_follows_the_machine() -> std::io::Result<()> {
    run_examples_of("estimate.py")
}

#[test]
fn each_long_test_is_in_one_part() -> std::io::Result<()> {
    run_examples_of("long-part.py")
}

#[test]
fn a_first_build_changes_nothing_but_incremental_compilation() -> std::io::Result<()> {
    let printed = Command::new(format!("{SCRIPTS}/first-rustc.sh"))
        .args(["printf", "%s|", "-C", "opt-level=1", "-C", "incremental=/a b", "--cfg", "x=\"y z\"", ""])
        .output()?;
    assert_eq!(String::from_utf8_lossy(&printed.stdout), "-C|opt-level=1|--cfg|x=\"y z\"||");
    Ok(())
}
