//! A hub that has footage gets a store. It uploads its vault, and its site sends nothing again.

use std::time::Duration;

use anyhow::{Context, ensure};
use archive::layout::list_files;
use holdfast_tests::scene::{PATIENCE, number};
use serde_json::{Value, json};
use testbed::rig::eventually;
use wire::clock::wall;

use super::run::Run;
use super::stage::{Layout, NO_CACHE, Stage};

/// Several times what is on its way when a node restarts, and is rightly sent again.
const BEFORE: Duration = Duration::from_secs(12);

pub(super) fn play(run: &mut Run) -> anyhow::Result<Value> {
    run.play(Layout { store: None, ..Layout::ONE_NODE }, |stage, _| {
        stage.start_hub()?;
        stage.start_sites()?;
        while wall() < stage.acked.began() + BEFORE {
            stage.await_acked()?;
        }
        let vault_bytes = bytes_in(stage, &["media"])?;
        stage.await_acked()?;
        let node = &stage.hubs[0];
        node.stop()?;
        stage.store.configure(&stage.hubs, NO_CACHE)?;
        stage.start_node(0)?;
        stage.await_problem(&["store init"], PATIENCE)?;
        stage.store.init(node)?;
        // A new session tells the site anew what the hub has.
        node.kill()?;
        stage.start_node(0)?;
        let status = node.await_stored(wall())?;
        ensure!(
            number(&status["stored_bytes"])? >= vault_bytes,
            "the vault had {vault_bytes} bytes: {status}"
        );
        stage.await_acked()?;

        let uplink = stage.sites[0].get("/status")?["uplink"].take();
        let sent_bytes = number(&uplink["live_bytes"])? + number(&uplink["backlog_bytes"])?;
        let again_bytes = sent_bytes.saturating_sub(bytes_in(stage, &["open", "media"])?);
        ensure!(
            again_bytes < vault_bytes / 3,
            "{again_bytes} bytes were sent twice, of {vault_bytes}: {uplink}"
        );
        eventually("the earlier footage is only in the store", PATIENCE, || {
            let status = stage.hubs[0].store_status()?;
            ensure!(
                status["first_upload_bytes"] == 0 && number(&status["cached_bytes"])? < vault_bytes / 3,
                "{status}"
            );
            Ok(())
        })?;
        stage.finish()?;
        Ok(json!({ "vault_bytes": vault_bytes, "sent_twice_bytes": again_bytes }))
    })
}

/// The site has its finished segments in `media`, and the one that it is writing in `open`.
fn bytes_in(stage: &Stage, folders: &[&str]) -> anyhow::Result<u64> {
    let mut bytes = 0;
    for folder in folders {
        let files = list_files(&stage.sites[0].archive.join(folder)).context("list the site's files")?;
        // A file may just have moved.
        bytes += files.iter().filter_map(|file| file.metadata().ok()).map(|file| file.len()).sum::<u64>();
    }
    Ok(bytes)
}
