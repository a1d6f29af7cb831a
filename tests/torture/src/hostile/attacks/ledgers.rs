//! Opens thousands of ledgers over several connections, then restarts the hub.

use anyhow::{Context, ensure};
use archive::Archive;

use crate::hostile::Stage;
use crate::hostile::forgery::origin;

const CONNECTIONS: usize = 12;
const LEDGERS_EACH: usize = 500;
/// Far fewer than it tries to open.
const LEDGERS_MAX: usize = 1_100;

pub(super) fn run(stage: &mut Stage<'_>) -> anyhow::Result<()> {
    for _ in 0..CONNECTIONS {
        // The hub is expected to refuse.
        let _ = stage.thief.run(async {
            let mut session = stage.thief.log_in(origin(), Vec::new()).await?;
            for number in 0..LEDGERS_EACH {
                session.open(&format!("till-2/s{number}")).await?;
            }
            session.finish()?;
            session.await_answer().await
        });
    }
    stage.scene.rig.stop_hub()?;
    let vault = Archive::open(&stage.scene.rig.vault)?;
    let ledgers = vault.ledgers().iter().filter(|(_, record)| record.site == "shop-2").count();
    drop(vault);
    stage.scene.rig.start_hub().context("start the hub again")?;
    ensure!(ledgers <= LEDGERS_MAX, "the hub keeps {ledgers} ledgers of one site");
    Ok(())
}
