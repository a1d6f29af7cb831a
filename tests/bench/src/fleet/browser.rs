//! Measures the web interface of a hub with many sites, in Chromium.

use std::path::Path;

use anyhow::{Context, bail};
use holdfast_tests::browser::run_described;
use serde_json::{Value, json};

pub(super) struct BrowserFigures {
    pub(super) figures: Value,
    /// Whether they meet their targets.
    pub(super) ok: bool,
}

pub(super) fn measure(http: &str, vault: &Path) -> anyhow::Result<BrowserFigures> {
    let dir = tempfile::tempdir().context("make a folder")?;
    let rig = json!({ "hub": format!("http://{http}"), "tokenFile": vault.join("http-token") });
    let outcome =
        run_described("fleet-bench", dir.path(), rig, None, |action| bail!("unknown action `{action}`"));
    let figures = std::fs::read(dir.path().join("figures.json"));
    let figures = figures.with_context(|| format!("nothing was measured: {outcome:?}"))?;
    Ok(BrowserFigures { figures: serde_json::from_slice(&figures)?, ok: outcome.is_ok() })
}
