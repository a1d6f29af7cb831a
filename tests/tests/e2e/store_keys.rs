//! The store's keys, and a hub that is made anew from its store.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, ensure};
use enroll::recovery_key::RecoveryKey;
use holdfast_tests::cluster::{CAMERA, Layout, play_with_store};
use holdfast_tests::scene::PATIENCE;
use serde_json::{Value, json};
use testbed::rig::{Daemon, StoreKind, TestStore, eventually, programs};
use wire::clock::wall;

#[test]
fn a_rebuilt_hub_has_its_footage_holds_accounts_and_revocations_and_its_site_returns() {
    let layout = Layout { hubs: 1, sites: 2, one_camera: true, ..Layout::default() };
    play_with_store(layout, StoreKind::Directory, "", |cluster, store| {
        let (hub, began) = (&cluster.hubs[0], wall());
        let (kept, stolen) = (&cluster.sites[0].name, &cluster.sites[1].name);
        (0..2).try_for_each(|site| cluster.await_recorded(hub, site, began, 2.0))?;
        let first_key = store.init(hub).context("a repeated init")?["key"].clone();
        let other = cluster.dir().join("other-key");
        let refused = hub.holdfast(&format!("store init --recovery-key-file {}", other.display()));
        ensure!(refused.is_err() && !other.exists(), "a second recovery key was written: {refused:?}");
        let rotated = hub.holdfast("store rotate-key")?;
        ensure!(rotated["key"].is_string() && rotated["key"] != first_key, "{rotated}, before {first_key}");

        // A revoked site sends nothing more, so its footage can only come back from the store.
        let recorded = wall();
        eventually("a finished segment of each site is stored", PATIENCE, || {
            let packs = store.objects("packs/")?;
            let sites: std::collections::BTreeSet<_> =
                packs.iter().map(|pack| pack.name.split('/').nth(1)).collect();
            ensure!(sites.len() == 2, "{packs:?}");
            Ok(())
        })?;
        let until = recorded + Duration::from_secs(3600);
        let hold = json!({ "from_us": began, "to_us": recorded, "until_us": until, "reason": "burglary", "by": "tester" });
        hub.post(&format!("/sites/{kept}/holds"), &hold)?;
        hub.post("/users", &json!({ "user": "vic", "grants": [] }))?;
        hub.holdfast(&format!("revoke {stolen}"))?;
        await_backup(hub, store)?;
        says(rebuild(&hub.config, &store.recovery_key_file()), "already has a control log")?;
        // Only `stored_until_us` says that this is backed up.
        hub.post("/users", &json!({ "user": "latecomer", "grants": [] }))?;
        hub.await_stored(wall())?;

        hub.kill()?;
        let mut restore = Command::new(programs::sibling_binary("dc-hub")?);
        let restored = restore.args(["restore", "--without-backup", "--config"]).arg(&hub.config).output()?;
        let said = String::from_utf8_lossy(&restored.stderr);
        ensure!(!restored.status.success() && said.contains("use `dc-hub rebuild`"), "{said}");
        hub.wipe()?;
        let folder = hub.config.parent().context("a configuration is in a folder")?;
        std::fs::remove_dir_all(folder)
            .and_then(|()| std::fs::create_dir(folder))
            .context("lose the node's files")?;
        std::fs::write(&hub.config, format!("[store]\nurl = {:?}\n", folder.join("certificates")))?;
        says(rebuild(&hub.config, &store.recovery_key_file()), "has no holdfast.json")?;
        std::fs::write(&hub.config, store.section(hub)?)?;
        RecoveryKey::random().save(&other)?;
        says(rebuild(&hub.config, &other), "not the recovery key")?;
        let mailed = format!(
            "\u{feff} {}\r\n",
            std::fs::read_to_string(store.recovery_key_file())?.trim().to_uppercase()
        );
        std::fs::write(&other, mailed)?;
        store.delete("holdfast.json")?;
        let rebuilt = rebuild(&hub.config, &other)?;
        let names_marker = rebuilt["warnings"][0].as_str().is_some_and(|text| text.contains("holdfast.json"));
        ensure!(rebuilt["sites"] == 2 && names_marker && rebuilt["warnings"][1].is_null(), "{rebuilt}");
        let config = std::fs::read_to_string(&hub.config)?;
        ensure!(config.contains("\nshorten_after_s = 259200\n"), "the rebuilt hub doesn't wait: {config}");

        let restarted = wall();
        hub.start()?;
        let init = format!("store init --recovery-key-file {}", store.recovery_key_file().display());
        eventually("a repeated init writes the marker again", PATIENCE, || hub.holdfast(&init))?;
        eventually("the revoked site's footage plays", PATIENCE, || {
            let path = format!(
                "/sites/{stolen}/cameras/{CAMERA}/export.mp4?from={}&to={}",
                (began - PATIENCE).0,
                recorded.0
            );
            ensure!(!hub.download(&path)?.is_empty(), "the export is empty");
            Ok(())
        })?;
        for (path, expected) in
            [("/holds", "burglary"), ("/users", "vic"), ("/users", "latecomer"), ("/audit", "rotateStoreKey")]
        {
            let answer = hub.get(path)?;
            ensure!(answer.to_string().contains(expected), "{path} lacks {expected}: {answer}");
        }
        let known = cluster.why(0, 1)?["known"].take();
        ensure!(known["revoked_until"].is_i64() && known["vault"] == rebuilt["node"], "{known}");
        ensure!(
            hub.get("/control")?["deletion_suspended"] == true,
            "it deletes before the holds were checked"
        );
        cluster.await_recorded(hub, 0, restarted, 1.0)?;
        ensure!(cluster.recorded_s(hub, 1, restarted)? == 0.0, "the revoked site uploads again");
        await_keys(store, 3)
    });
}

#[test]
#[ignore = "long: three nodes, and one is replaced"]
fn a_node_that_joins_gets_the_keys_and_its_removal_brings_a_new_one() {
    let layout = Layout { hubs: 3, sites: 1, one_camera: true, ..Layout::default() };
    play_with_store(layout, StoreKind::Directory, "", |cluster, store| {
        cluster.hubs[2].kill()?;
        cluster.hubs[2].wipe()?;
        cluster.replace_node(2)?;
        await_keys(store, 2)?;
        eventually("the new node can make a key for all three", PATIENCE, || {
            let rotated = cluster.hubs[2].holdfast("store rotate-key")?;
            ensure!(rotated["nodes"].as_array().map(Vec::len) == Some(3), "{rotated}");
            Ok(())
        })?;
        let unlock = format!("store unlock --recovery-key-file {}", store.recovery_key_file().display());
        cluster.hubs[1].holdfast(&unlock)?;
        cluster.hubs[0].await_stored(wall()).map(drop)
    });
}

/// Waits for a backup of the control log as it is now.
fn await_backup(hub: &Daemon, store: &TestStore) -> anyhow::Result<()> {
    let backup = hub.get("/control/export")?;
    let index = backup["state"]["at"]["index"].as_u64().with_context(|| format!("no index in {backup}"))?;
    // Entries that only concern standbys are backed up at leisure, and an account at once.
    hub.post("/users", &json!({ "user": "last", "grants": [] }))?;
    eventually("the hub is backed up", PATIENCE, || {
        let (objects, audit) = (store.objects("hub/")?, store.objects("audit/")?);
        let indexes = objects.iter().filter_map(|object| object.name.rsplit('-').nth(1)?.parse::<u64>().ok());
        ensure!(indexes.max() > Some(index) && !audit.is_empty(), "entry {index} isn't in {objects:?}");
        Ok(())
    })
}

fn await_keys(store: &TestStore, count: usize) -> anyhow::Result<()> {
    eventually("the removal of a node has brought a new key", PATIENCE, || {
        let keys = store.objects("keys/")?;
        ensure!(keys.len() >= count, "{keys:?}");
        Ok(())
    })
}

fn rebuild(config: &Path, recovery_key: &Path) -> anyhow::Result<Value> {
    let mut command = Command::new(programs::sibling_binary("dc-hub")?);
    command.args(["rebuild", "--json", "--config"]).arg(config).arg("--recovery-key-file").arg(recovery_key);
    let output = command.output().context("start dc-hub rebuild")?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    Ok(serde_json::from_slice(&output.stdout)?)
}

fn says(outcome: anyhow::Result<Value>, refusal: &str) -> anyhow::Result<()> {
    let said = outcome.map_err(|error| format!("{error:#}"));
    ensure!(said.as_ref().is_err_and(|error| error.contains(refusal)), "expected `{refusal}`, got {said:?}");
    Ok(())
}
