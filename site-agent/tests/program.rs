//! The program itself, started as an operator would. Its other tests are in `tests/`, with a hub and cameras; this one also
//! has cargo build the program before those run.

use std::process::{Command, Output};

fn site_agent(arguments: &[&str]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_site-agent")).args(arguments).output().expect("site-agent starts")
}

#[test]
fn a_missing_configuration_file_is_named() {
    let missing = tempfile::tempdir().unwrap().path().join("site.toml");
    let missing = missing.to_str().unwrap();
    for command in ["run", "check"] {
        let output = site_agent(&[command, "--config", missing]);
        let printed = [output.stdout, output.stderr].concat();
        let printed = String::from_utf8_lossy(&printed);
        assert!(!output.status.success() && printed.contains(missing), "{command}: {printed}");
    }
}
