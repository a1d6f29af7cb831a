//! Measures the web interface of a hub with many sites, in Chromium.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, ensure};
use serde_json::json;

/// Prints the figures, and fails if one misses its target.
pub(super) fn measure(http: &str, vault: &Path) -> anyhow::Result<()> {
    let dir = tempfile::tempdir().context("make a folder")?;
    let file = dir.path().join("rig.json");
    let rig =
        json!({ "dir": dir.path(), "hub": format!("http://{http}"), "tokenFile": vault.join("http-token") });
    std::fs::write(&file, rig.to_string())?;
    let status = Command::new("npx")
        .args(["--no", "playwright", "test", "browser/fleet-bench.spec.ts"])
        .current_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("../../site-agent/serve/ui"))
        .env("HOLDFAST_RIG", file)
        .stdout(std::io::stderr())
        .status();
    ensure!(
        status.context("start Playwright: run ops/setup.sh --tests")?.success(),
        "the web interface missed a target"
    );
    Ok(())
}
