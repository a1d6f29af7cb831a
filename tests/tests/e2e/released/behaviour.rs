//! A release's installation goes on working.

use std::time::Duration;

use anyhow::{Context, ensure};
use serde_json::Value;

use super::installation::{HUB, Installation, PATIENCE, SHOP, items};

const WHY: &str = "/sites/shop-1/why";

fn await_new_footage(installation: &Installation, what: &str) -> anyhow::Result<()> {
    let coverage = format!("/sites/shop-1/cameras/till-1/coverage?from={}", installation.now().0);
    let is_footage = |span: &Value| span["state"] == "recorded" || span["state"] == "tail";
    installation.wait_for(what, HUB, &coverage, |coverage| items(&coverage["spans"]).iter().any(is_footage))
}

/// The standby still has authority. It records, and then the site does.
pub(super) fn goes_on_recording(installation: &mut Installation) -> anyhow::Result<()> {
    installation.start_camera()?;
    await_new_footage(installation, "the standby records")?;
    installation.start(SHOP)?;
    let is_at = |stage: &'static str| move |state: &Value| state["sites"][SHOP]["stage"] == stage;
    installation.wait_for("the site is heard", HUB, "/control", is_at("Healing"))?;
    ensure!(installation.ask(HUB, "holdfast failback shop-1")?.status == 0, "no failback");
    installation.wait_for("the site has authority", HUB, "/control", is_at("Home"))?;
    await_new_footage(installation, "the site replicates")?;
    installation
        .wait_for("the standby is ready", HUB, WHY, |why| why["protection"]["shop-1/till-1"] == "Protected")
}

pub(super) fn signals_reload_and_restart(installation: &mut Installation) -> anyhow::Result<()> {
    let mut agent = installation.running.remove(SHOP).context("the agent")?;
    for signal in ["USR1", "HUP"] {
        agent.signal(signal)?;
        agent.await_line("configuration reloaded", PATIENCE)?;
    }
    agent.signal("USR2")?;
    let line = agent.await_line("received a signal", PATIENCE)?;
    ensure!(line.contains("restart=true") && agent.await_end(Duration::from_secs(30)), "{line}");
    Ok(())
}
