//! The program's command line. What it does needs a machine of its own: see `tests/tests/e2e/site_updates`.

use std::process::Command;

#[test]
fn a_trial_that_no_agent_could_pass_is_refused() {
    let mut installer = Command::new(env!("CARGO_BIN_EXE_holdfast-installer"));
    let output = installer.args(["check", "--trial-s", "5"]).output().unwrap();
    assert_eq!(output.status.code(), Some(2));
    assert!(String::from_utf8_lossy(&output.stderr).contains("30..=3600"), "{output:?}");
}
