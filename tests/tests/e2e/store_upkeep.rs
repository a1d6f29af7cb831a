//! Footage expires in the object store by its camera's retention unless it is held, and what the store loses is uploaded again.

use std::time::Duration;

use anyhow::{Context, ensure};
use holdfast_tests::cluster::{Layout, play_with};
use holdfast_tests::scene::{PATIENCE, QUICK, Scene, Side, camera, number, play, site};
use serde_json::{Value, json};
use testbed::rig::{StoreKind, TestStore, eventually};
use wire::UnixMicros;

use super::disk_full::causes;

type Range = (UnixMicros, UnixMicros);

/// 8.64 s.
const SHORTEST_DAYS: &str = "0.0001";

#[test]
fn footage_expires_unless_it_is_held_or_kept_longer_and_lost_objects_are_repaired() {
    play(&[site("shop-1", vec![camera("till-1"), camera("door")])], &QUICK, |scene| {
        let store = TestStore::start(StoreKind::Directory, scene.rig.dir())?;
        store.configure(&scene.rig.hubs, "expire_every_s = 1")?;
        scene.start()?;
        store.init(&scene.rig.hubs[0])?;
        let held = stored_moment(scene)?;
        // It is in a later pack, since the held one is complete.
        let unheld = stored_moment(scene)?;
        let placed = hold(scene, held)?;
        ensure!(placed["certain_from_us"].is_null(), "{placed:#}");
        scene.rig.kill_cameras(0)?;
        scene.rig.hubs[0].await_stored(wire::clock::wall())?;

        repairs(scene, &store)?;
        let packs = store.objects("packs/")?;
        shorten_retention(scene)?;
        eventually("footage of till-1 has expired", PATIENCE, || {
            let coverage = scene.coverage(Side::Hub, 0, "till-1", unheld)?;
            ensure!(coverage["recorded_s"] == 0.0 && is_expired(&coverage)?, "{coverage:#}");
            let left: Vec<_> = store.objects("packs/")?.into_iter().map(|pack| pack.name).collect();
            ensure!(packs.iter().any(|pack| !left.contains(&pack.name)), "no pack was deleted: {left:?}");
            Ok(())
        })?;
        for (camera, range) in [("till-1", held), ("door", held), ("door", unheld)] {
            let coverage = scene.coverage(Side::Hub, 0, camera, range)?;
            ensure!(coverage["gaps_s"] == 0.0 && coverage["recorded_s"] != 0.0, "{camera}: {coverage:#}");
        }
        let whole = verify(scene)?;
        ensure!(whole["ok"] == true && whole["found"] == 0 && number(&whole["read_bytes"])? > 0, "{whole:#}");

        let late = hold(scene, unheld)?;
        ensure!(late["certain_from_us"] == json!({ "till-1": unheld.1 }), "{late:#}");
        scene.rig.stop()
    });
}

/// A tenth of a second from now on, once it is in the store.
fn stored_moment(scene: &Scene) -> anyhow::Result<Range> {
    let now = wire::clock::wall();
    let range = (now, now + Duration::from_millis(100));
    scene.await_recorded(Side::Hub, 0, now, 0.2)?;
    scene.await_acked(0, range)?;
    Ok(range)
}

fn hold(scene: &Scene, (from, to): Range) -> anyhow::Result<Value> {
    let until = to + Duration::from_secs(3600);
    let hold =
        json!({ "cameras": ["till-1"], "from_us": from, "to_us": to, "until_us": until, "reason": "theft" });
    scene.rig.hub()?.post("/sites/shop-1/holds", &hold)
}

fn is_expired(coverage: &Value) -> anyhow::Result<bool> {
    let causes = causes(coverage)?;
    Ok(!causes.is_empty() && causes.iter().all(|cause| cause == "expired"))
}

fn verify(scene: &Scene) -> anyhow::Result<Value> {
    scene.holdfast(Side::Hub, 0, &["store", "verify", "--all", "--patience", "30"])
}

/// One at a time, so that no new pack joins held and other footage.
fn repairs(scene: &Scene, store: &TestStore) -> anyhow::Result<()> {
    let (packs, index) = (store.objects("packs/")?, store.objects("index/")?);
    let [altered, deleted, ..] = &packs[..] else { anyhow::bail!("{} packs", packs.len()) };
    let is_repaired = |name: &str| {
        let report = verify(scene)?;
        ensure!(
            report["ok"] == true && report["found"] == 1 && report["repaired"] == 1,
            "{name}: {report:#}"
        );
        ensure!(report["findings"][0]["object"] == name, "{name}: {report:#}");
        Ok(())
    };
    let mut bytes = store.read(&altered.name)?;
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    store.write(&altered.name, &bytes)?;
    is_repaired(&altered.name)?;
    for object in [deleted, index.first().context("no index object")?] {
        store.delete(&object.name)?;
        is_repaired(&object.name)?;
    }

    store.take_away()?;
    let report = verify(scene)?;
    ensure!(report["ok"] == false && report["found"] == 0, "an unmounted store has lost nothing: {report:#}");
    store.bring_back()
}

fn shorten_retention(scene: &Scene) -> anyhow::Result<()> {
    let retention = |arguments: &[&str]| scene.holdfast(Side::Hub, 0, &[&["retention"], arguments].concat());
    let longer = retention(&["set", "shop-1", "door", "--days", "30"])?;
    ensure!(longer["ok"] == true && longer["deleted"] == json!([]), "{longer:#}");
    let shorten = ["set", "shop-1", "--days", SHORTEST_DAYS];
    eventually("a dry run names footage of till-1 alone", PATIENCE, || {
        let would = retention(&[&shorten[..], &["--dry-run"]].concat())?;
        ensure!(would["deleted"][0]["camera"] == "till-1" && would["deleted"][1].is_null(), "{would:#}");
        Ok(())
    })?;
    let unconfirmed = retention(&shorten)?;
    ensure!(unconfirmed["error"].as_str().is_some_and(|error| error.contains("--yes")), "{unconfirmed:#}");
    let rules = retention(&["list"])?;
    ensure!(rules["rules"][1]["camera"] == "door" && rules["rules"][2].is_null(), "{rules:#}");
    let confirmed = retention(&[&shorten[..], &["--yes"]].concat())?;
    ensure!(confirmed["ok"] == true, "{confirmed:#}");
    Ok(())
}

#[test]
#[ignore = "three nodes for one command"]
fn a_node_without_a_cameras_footage_sets_its_retention() {
    play_with(Layout { hubs: 3, sites: 1, one_camera: true, ..Layout::default() }, |cluster| {
        let index = (cluster.vault_node(0)? + 1) % 3;
        let other = &cluster.hubs[index];
        // The control log has only the cameras of sites with a standby.
        cluster.sites[0].stop()?;
        cluster.sites[0].change(|text| text.replace("tier = \"warm\"", "tier = \"none\""))?;
        cluster.sites[0].start()?;
        eventually("the site has no standby", PATIENCE, || {
            let site = cluster.why(index, 0)?;
            ensure!(site["known"]["spec"]["tier"] == "None", "{site}");
            Ok(())
        })?;
        other.holdfast("retention set shop-1 till-1 --days 30")?;
        let mistyped = other.holdfast_of(None, "retention set shop-1 till-9 --days 30")?;
        ensure!(!mistyped.succeeded && mistyped.json.to_string().contains("known: till-1"), "{mistyped:?}");
        Ok(())
    });
}
