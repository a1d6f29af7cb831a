//! A store that burns or goes back is refilled from what nodes and sites still have.

use std::time::Duration;

use anyhow::{Context, ensure};
use holdfast_tests::cluster::{CAMERA, Cluster, Layout, play_with_store};
use holdfast_tests::scene::PATIENCE;
use serde_json::{Value, json};
use testbed::rig::{Daemon, StoreKind, TestStore, eventually, wait_until};
use wire::time::rfc3339;

use super::store_moves::{NOTHING_LOST, Period, await_move, await_playable};
use super::store_status::await_status;

const NOTICED_WITHIN: Duration = Duration::from_secs(60);

/// The nodes keep no file that the store has.
fn without_caches(
    hubs: u8,
    sites: u8,
    kind: StoreKind,
    story: impl FnOnce(&mut Cluster, &TestStore) -> anyhow::Result<()>,
) {
    play_with_store(
        Layout { hubs, sites, one_camera: true, ..Layout::default() },
        kind,
        "cache_mb = 0",
        story,
    );
}

/// Waits for a second that begins now to be acknowledged, and for the nodes to delete their files of it.
fn second_in_store(cluster: &Cluster) -> anyhow::Result<Period> {
    let from = wire::clock::wall();
    for site in 0..cluster.sites.len() {
        cluster.await_recorded(&cluster.hubs[cluster.vault_node(site)?], site, from, 1.5)?;
    }
    cluster.hubs[0].await_stored(wire::clock::wall())?;
    await_status(&cluster.hubs[0], "no node has a stored file", |status| status["cached_bytes"] == 0)?;
    Ok((from, from + Duration::from_secs(1)))
}

fn export_at_once(cluster: &Cluster, node: &Daemon, (from, to): Period) -> anyhow::Result<()> {
    let file = cluster.dir().join("fetched.mp4");
    let range = format!("--from {} --to {}", rfc3339(from), rfc3339(to));
    node.holdfast(&format!("export {CAMERA} {range} -o {}", file.display())).map(drop)
}

fn refusal(node: &Daemon, command: &str) -> anyhow::Result<String> {
    let printed = node.holdfast_of(None, command)?.json;
    Ok(printed["error"]
        .as_str()
        .with_context(|| format!("`{command}` wasn't refused: {printed}"))?
        .to_owned())
}

/// Waits until the store has all that the index names, except footage of these sites.
fn await_verified(node: &Daemon, lacking: &[&str]) -> anyhow::Result<Value> {
    eventually("the store has all that it can get", PATIENCE, || {
        let found = node.holdfast_of(None, "store verify --all --patience 1")?.json;
        let findings = found["findings"].as_array().with_context(|| found.to_string())?;
        let lost = findings.iter().filter(|finding| finding["is_repaired"] == false);
        let mut sites = Vec::from_iter(lost.filter_map(|finding| finding["site"].as_str()));
        sites.dedup();
        ensure!(
            sites == lacking && found["ok"] == lacking.is_empty() && found["errors"] == json!([]),
            "{found}"
        );
        Ok(found)
    })
}

#[test]
fn a_site_stands_in_for_a_burnt_store_and_refills_its_successor() {
    without_caches(1, 1, StoreKind::Directory, |cluster, store| {
        let hub = &cluster.hubs[0];
        let (fetched, other) = (second_in_store(cluster)?, second_in_store(cluster)?);
        let replace =
            |key: &std::path::Path| format!("store replace --lost --recovery-key-file {}", key.display());
        let why = refusal(hub, &replace(&store.recovery_key_file()))?;
        ensure!(why.contains("isn't lost"), "{why}");

        store.take_away()?;
        // The hub hasn't noticed that yet.
        hub.holdfast(&format!("fetch {CAMERA} --from {} --to +1s --timeout 60", rfc3339(fetched.0)))?;
        export_at_once(cluster, hub, fetched)?;
        await_status(hub, "the store fails", |status| status["state"] == "failing")?;
        await_playable(cluster, hub, fetched)?;

        let wrong_key = cluster.dir().join("wrong-key");
        let mut text = std::fs::read_to_string(store.recovery_key_file())?;
        text.truncate(text.trim_end().len() - 1);
        std::fs::copy(store.recovery_key_file(), &wrong_key)
            .and_then(|_| std::fs::write(&wrong_key, text))?;
        let why = refusal(hub, &replace(&wrong_key))?;
        ensure!(why.contains("recovery key"), "{why}");
        store.check_replacement(hub)?;
        ensure!(store.objects("keys/")?.is_empty(), "a dry run has written keys");

        let replaced = store.replace(hub, "--patience 60")?;
        ensure!(replaced["ok"] == true && replaced["verification"]["lost"] == 0, "{replaced:#}");
        // Only the new store can have it now.
        cluster.sites[0].stop()?;
        await_status(hub, "all is well", |status| {
            status["problems"] == json!([]) && status["cached_bytes"] == 0
        })?;
        await_playable(cluster, hub, (fetched.0, other.1))
    });
}

#[test]
#[ignore = "long: three nodes, a move, and two restarts; ops/test.sh --long"]
fn what_burnt_with_a_datacenter_is_named_and_a_node_that_returns_with_the_old_store_harms_nothing() {
    without_caches(3, 2, StoreKind::Directory, |cluster, store| {
        let before = second_in_store(cluster)?;
        let burnt = cluster.vault_node(0)?;
        let living = [1, 2].map(|step| &cluster.hubs[(burnt + step) % 3]);
        let stolen = &cluster.sites[1];
        stolen.kill()?;
        cluster.hubs[burnt].kill()?;
        store.take_away()?;
        await_move(cluster, burnt)?;
        for node in living {
            let said = node
                .holdfast(&format!("node remove {} --lost --dry-run", cluster.hubs[burnt].name))?
                .to_string();
            ensure!(!said.contains(NOTHING_LOST) && said.contains("may lack acknowledged footage"), "{said}");
        }

        store.replace(living[0], "--no-wait")?;
        let after = (before.0, wire::clock::wall());
        living.iter().try_for_each(|node| await_playable(cluster, node, after))?;
        let found = await_verified(living[1], &[&stolen.name])?;
        let moment = Some(before.0.0);
        let names_it = |finding: &Value| {
            let footage = &finding["footage"];
            footage["camera"] == CAMERA
                && footage["from_us"].as_i64() <= moment
                && moment < footage["to_us"].as_i64()
        };
        ensure!(found["findings"].as_array().into_iter().flatten().any(names_it), "{found:#}");

        // It was only cut off, and so was its store.
        let (new, old) =
            (store.directory().display().to_string(), store.old_directory().display().to_string());
        cluster.hubs[burnt].change(|text| text.replace(&new, &old))?;
        cluster.hubs[burnt].start()?;
        await_status(living[0], "the node refuses the old store", |status| {
            status["nodes"][burnt]["report"]["failure"].to_string().contains("was given up")
        })?;
        let meanwhile = (before.0, wire::clock::wall() + Duration::from_secs(2));
        living.iter().try_for_each(|node| await_playable(cluster, node, meanwhile))?;

        cluster.hubs[burnt].stop()?;
        cluster.hubs[burnt].change(|text| text.replace(&old, &new))?;
        store.burn_old_one()?;
        cluster.hubs[burnt].start()?;
        living[0].await_stored(meanwhile.1)?;
        cluster.sites[0].kill()?;
        cluster.hubs.iter().try_for_each(|node| await_playable(cluster, node, meanwhile))?;
        await_verified(&cluster.hubs[burnt], &[&stolen.name]).map(drop)
    });
}

#[test]
#[ignore = "long: three nodes for one fetch; ops/test.sh --long"]
fn every_node_exports_what_was_fetched_while_the_store_is_away() {
    without_caches(3, 1, StoreKind::Directory, |cluster, store| {
        let period = second_in_store(cluster)?;
        let keeper = cluster.vault_node(0)?;
        let [asked, dead] = [1, 2].map(|step| &cluster.hubs[(keeper + step) % 3]);
        dead.kill()?;
        store.take_away()?;
        asked.holdfast(&format!("fetch {CAMERA} --from {} --to +1s --timeout 60", rfc3339(period.0)))?;
        cluster.sites[0].kill()?;
        export_at_once(cluster, asked, period)?;
        [asked, &cluster.hubs[keeper]].iter().try_for_each(|node| await_playable(cluster, node, period))
    });
}

#[test]
#[ignore = "long: waits for the second look at recent objects; ops/test.sh --long"]
fn a_failover_to_a_replica_that_lags_is_noticed_within_a_minute_and_repaired() {
    without_caches(3, 1, StoreKind::available(), |cluster, store| {
        let keeper = cluster.vault_node(0)?;
        let [other, dead] = [1, 2].map(|step| &cluster.hubs[(keeper + step) % 3]);
        let replicated = second_in_store(cluster)?;
        let replica = store.replicate()?;
        let lagging = second_in_store(cluster)?;
        dead.kill()?;
        let lost = store.fail_over_to(&replica)?;
        for folder in ["packs/", "index/"] {
            ensure!(lost.iter().any(|name| name.starts_with(folder)), "{lost:?}");
        }
        let log = cluster.dir().join(format!("logs/{}.log", cluster.hubs[keeper].name));
        wait_until("the hub notices it", NOTICED_WITHIN, || {
            Ok(std::fs::read_to_string(&log)?.contains("has lost a recent object"))
        })?;
        // Nothing reads the footage or verifies the store meanwhile, since that would begin a repair too.
        other.await_stored(wire::clock::wall())?;
        await_status(other, "all is compared", |status| {
            status["nodes"][keeper]["report"]["refilling_sites"] == 0
        })?;
        let path =
            format!("/sites/shop-1/cameras/{CAMERA}/coverage?from={}&to={}", replicated.0.0, lagging.1.0);
        wait_until("the site has sent it again", PATIENCE, || Ok(other.get(&path)?["gaps_s"] == 0.0))?;
        other.await_stored(wire::clock::wall())?;
        cluster.sites[0].kill()?;

        // A node with an empty vault has only what the store has.
        std::fs::remove_dir_all(&dead.store).and_then(|()| std::fs::create_dir(&dead.store))?;
        dead.start()?;
        cluster.hubs[keeper].kill()?;
        await_playable(cluster, dead, (replicated.0, lagging.1))?;
        await_verified(dead, &[]).map(drop)
    });
}

#[test]
#[ignore = "long: waits for the second look at recent objects; ops/test.sh --long"]
fn a_failover_is_noticed_although_the_keeper_comes_back_with_an_empty_vault() {
    without_caches(3, 1, StoreKind::available(), |cluster, store| {
        let keeper = &cluster.hubs[cluster.vault_node(0)?];
        second_in_store(cluster)?;
        let replica = store.replicate()?;
        second_in_store(cluster)?;
        keeper.kill()?;
        store.fail_over_to(&replica)?;
        std::fs::remove_dir_all(&keeper.store).and_then(|()| std::fs::create_dir(&keeper.store))?;
        keeper.start()?;
        let logs = cluster.hubs.iter().map(|node| cluster.dir().join(format!("logs/{}.log", node.name)));
        wait_until("another node notices it", NOTICED_WITHIN, || {
            let has_noticed =
                |log| std::fs::read_to_string(log).is_ok_and(|log| log.contains("has lost a recent object"));
            Ok(logs.clone().any(has_noticed))
        })?;
        Ok(())
    });
}
