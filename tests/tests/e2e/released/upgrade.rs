//! What the changelog asks of an operator whose installation the first release has set up.

use anyhow::{Context, ensure};
use serde_json::Value;
use toml_edit::DocumentMut;

use super::installation::{HUB, Installation, items, text};

pub(super) fn take_the_changelogs_steps(installation: &Installation) -> anyhow::Result<()> {
    remove_unknown_keys(installation, HUB)?;
    for site in installation.sites() {
        remove_unknown_keys(installation, &site)?;
        let cameras = format!("[[standby.allow]]\nsite = \"{site}\"\ncameras = [\"127.0.0.1/32\"]\n");
        installation.edit_config(HUB, |config| format!("{config}\n{cameras}"))?;
    }
    Ok(())
}

/// Removes the keys that the daemon's `check` names. It must find nothing else wrong.
fn remove_unknown_keys(installation: &Installation, daemon: &str) -> anyhow::Result<()> {
    let (program, file, _) = Installation::files(daemon);
    let check = format!("{program} check --json --config {file}");
    let report: Value = serde_json::from_slice(&installation.run(&check)?.stdout)?;
    let mut config: DocumentMut = std::fs::read_to_string(installation.path(&file))?.parse()?;
    for problem in items(&report["problems"]) {
        ensure!(text(&problem["message"]).starts_with("unknown key"), "{daemon}: {problem}");
        let (section, key) = text(&problem["key"]).split_once('.').context("the key is in a section")?;
        let removed = config[section].as_table_mut().and_then(|section| section.remove(key));
        ensure!(removed.is_some(), "{file} lacks the key of {problem}");
    }
    std::fs::write(installation.path(&file), config.to_string())?;
    installation.must_run(&check).map(drop)
}
