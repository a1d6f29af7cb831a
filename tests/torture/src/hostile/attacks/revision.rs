//! Sends a configuration with the maximum revision, which would block all later ones.

use std::time::Duration;

use anyhow::{Context, ensure};
use testbed::rig::wait_until;
use wire::proto;

use crate::hostile::forgery::origin;
use crate::hostile::{STOLEN, Stage};

const KNOWN_WITHIN: Duration = Duration::from_secs(15);

pub(super) fn run(stage: &mut Stage<'_>) -> anyhow::Result<()> {
    let known = || -> anyhow::Result<_> { Ok(stage.scene.why(STOLEN)?["known"]["revision"].as_u64()) };
    let refused = || -> anyhow::Result<bool> {
        let log = std::fs::read_to_string(stage.scene.rig.hub_log())?;
        Ok(log.contains(&format!("revision {} is too far above", u64::MAX)))
    };
    configure(stage, u64::MAX, || Ok(refused()? || known()? == Some(u64::MAX)))?;
    // Agents derive revisions from Unix time, so this supersedes the site's real configuration.
    let next = wire::clock::wall().0 as u64 / 1_000_000 + 20_000;
    configure(stage, next, || Ok(known()? == Some(next)))
        .context("the hub no longer accepts this site's configuration")?;
    ensure!(known()? == Some(next), "an older configuration is in force again");
    Ok(())
}

/// Sends a configuration and stays connected until `done` returns true.
fn configure(
    stage: &Stage<'_>,
    revision: u64,
    done: impl FnMut() -> anyhow::Result<bool>,
) -> anyhow::Result<()> {
    stage.thief.run(async {
        let session = stage.thief.log_in(origin(), stage.ledgers.clone()).await?;
        let configuration = proto::Configuration {
            revision,
            tier: "warm".to_owned(),
            segment_ms: 2_000,
            fragment_ms: 500,
            ..Default::default()
        };
        let _heartbeats = session.configure(&configuration).await?;
        wait_until("the hub has read the configuration", KNOWN_WITHIN, done).map(drop)
    })
}
