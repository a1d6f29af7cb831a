//! A shop closes: its site is removed and no longer reported. Then it reopens.

use anyhow::{Context, ensure};
use holdfast_tests::cluster::{self, Layout};
use holdfast_tests::scene::{PATIENCE, QUICK, STANDBY, Scene, Side, camera, play, site};
use ops::init::renew;
use testbed::rig::{CameraPlan, StoreKind, eventually, wait_until};
use wire::{ReplicationMode, SiteId};

#[test]
fn a_closed_shop_is_removed_and_opens_again_with_a_new_certificate() {
    let sites = ["shop-1", "shop-2"].map(|id| site(id, vec![camera("till-1")]));
    play(&sites, &STANDBY, |scene| {
        scene.start()?;
        let began = wire::clock::wall();
        scene.await_recorded(Side::Hub, 1, began, 6.0)?;
        let closed = wire::clock::wall();
        scene.await_acked(1, (began, closed))?;
        await_clean(scene, "all is well with both")?;

        let remove = ["site", "remove", "shop-2", "--reason", "closed"];
        let running = scene.holdfast(Side::Hub, 0, &remove)?;
        ensure!(running["error"].to_string().contains("stop it first"), "{running:#}");
        scene.rig.stop_agent(1)?;
        scene.rig.kill_cameras(1)?;
        let missed = || Ok(scene.holdfast(Side::Hub, 0, &["status"])?["ok"] == false);
        wait_until("shop-2 is missed", PATIENCE, missed)?;
        let response = || {
            let dry = scene.holdfast(Side::Hub, 0, &[&remove[..], &["--dry-run"]].concat())?;
            Ok(dry["message"].as_str().is_some_and(|says| says.starts_with("would: shop-2 is removed")))
        };
        wait_until("it could be removed", PATIENCE, response)?;
        ensure!(!scene.why(1)?["known"]["removed"].is_object(), "a dry run did something");
        let removed = scene.holdfast(Side::Hub, 0, &remove)?;
        ensure!(removed["ok"] == true, "{removed:#}");
        await_clean(scene, "nothing is said of shop-2 any more")?;
        ensure!(scene.why(1)?["known"]["placement"].is_null(), "somebody stands by for it");
        let history = scene.coverage(Side::Hub, 1, "till-1", (began, closed))?;
        ensure!(history["recorded_s"].as_f64() > Some(5.0), "its footage is gone: {history:#}");

        // Its machine is switched on again.
        scene.rig.start_cameras(1)?;
        scene.rig.start_agent(1)?;
        let refused = || {
            Ok(scene.uplink(1)?["detail"].to_string().contains("was removed from this hub (reason: closed"))
        };
        wait_until("the site is told why it is not let in", PATIENCE, refused)?;
        await_clean(scene, "it is still nobody's business")?;
        scene.rig.stop_agent(1)?;

        // The shop opens again.
        renew(&scene.file("installation"), &[SiteId::new("shop-2")?], &[])?;
        scene.rig.start_agent(1)?;
        let opened = wire::clock::wall();
        scene.await_recorded(Side::Hub, 1, opened, 3.0)?;
        scene.await_protected(1)?;
        ensure!(scene.why(1)?["known"]["removed"].is_null(), "{:#}", scene.why(1)?);
        await_clean(scene, "all is well with both again")?;
        scene.rig.stop()
    });
}

#[test]
#[ignore = "long: a minute or more; ops/test.sh --long"]
fn footage_that_only_the_site_has_is_named_and_fetched_before_its_removal() {
    let safe = CameraPlan { replicate: ReplicationMode::OnDemand, ..camera("safe") };
    play(&[site("shop-1", vec![safe])], &QUICK, |scene| {
        scene.start()?;
        let began = wire::clock::wall();
        scene.await_recorded(Side::Site, 0, began, 4.0)?;
        let until = wire::clock::wall();
        scene.rig.kill_cameras(0)?;
        let holdfast =
            |scene: &Scene, line: &str| scene.holdfast(Side::Hub, 0, &Vec::from_iter(line.split(' ')));
        eventually("the hub knows of the footage", PATIENCE, || {
            let plan = holdfast(scene, "reconcile shop-1")?;
            let staying = &plan["stays_at_site"];
            ensure!(plan["ok"] == false && staying["to_us"].as_i64() > Some(began.0 + 3_000_000), "{plan:#}");
            Ok(())
        })?;
        let refused = holdfast(scene, "site remove shop-1 --running")?;
        ensure!(
            refused["ok"] == false && refused["error"].to_string().contains("B of safe/main"),
            "{refused:#}"
        );
        let accepted = holdfast(scene, "site remove shop-1 --running --accept-loss --dry-run")?;
        ensure!(accepted["message"].to_string().contains("B of safe/main"), "{accepted:#}");

        let fetched = holdfast(scene, "reconcile shop-1 --all --timeout 90")?;
        ensure!(fetched["ok"] == true, "{fetched:#}");
        let [at_site, at_hub] =
            [Side::Site, Side::Hub].map(|side| scene.coverage(side, 0, "safe", (began, until)));
        ensure!(at_site?["recorded_s"] == at_hub?["recorded_s"], "the hub lacks some of it");

        scene.rig.stop_agent(0)?;
        eventually("a search says that the site may have more events", PATIENCE, || {
            let found = holdfast(scene, "events")?;
            ensure!(
                found["ok"] == false && found["elsewhere"].to_string().contains("not connected"),
                "{found:#}"
            );
            Ok(())
        })?;
        ensure!(holdfast(scene, "events --from=-2h --to=-1h")?["ok"] == true, "the past isn't in doubt");
        eventually("it is removed without consent to a loss", PATIENCE, || {
            let removed = holdfast(scene, "site remove shop-1")?;
            ensure!(removed["ok"] == true, "{removed:#}");
            Ok(())
        })?;
        ensure!(holdfast(scene, "events")?["ok"] == true, "a removed site sends no more events");
        Ok(())
    });
}

#[test]
fn a_node_that_has_just_started_never_calls_a_removed_site_unknown() {
    cluster::play(3, 1, |cluster| {
        let (site, began) = (&cluster.sites[0].name, wire::clock::wall());
        let keeper = cluster.vault_node(0)?;
        let footage = || Ok(cluster.recorded_s(&cluster.hubs[keeper], 0, began)? > 0.0);
        wait_until("the keeper has footage", PATIENCE, footage)?;
        let standby = cluster.standby_node(0)?;
        let other = (0..3).find(|node| ![keeper, standby].contains(node)).context("a node is left")?;
        let other = &cluster.hubs[other];
        other.holdfast(&format!("site remove {site} --reason closed --running --accept-loss"))?;

        other.kill()?;
        other.start()?;
        let from = began.0;
        let paths = [
            format!("/events?site={site}&from={from}"),
            format!("/sites/{site}/cameras/{}/coverage?from={from}", cluster::CAMERA),
        ];
        // The other nodes report within a moment, so it is asked without a pause.
        let end = wire::clock::now() + PATIENCE;
        while let Some(error) = paths.iter().find_map(|path| other.get(path).err()) {
            ensure!(
                !format!("{error:#}").contains("is known") && !format!("{error:#}").contains("is unknown"),
                "{error:#}"
            );
            ensure!(wire::clock::now() < end, "{error:#}");
        }
        cluster.stop()
    });
}

#[test]
fn a_node_that_cannot_read_the_store_never_calls_a_removed_site_unknown() {
    let layout = Layout { hubs: 1, sites: 1, ..Layout::default() };
    cluster::play_with_store(layout, StoreKind::Directory, "", |cluster, store| {
        let (hub, site, began) = (&cluster.hubs[0], &cluster.sites[0].name, wire::clock::wall());
        cluster.await_recorded(hub, 0, began, 1.0)?;
        hub.await_stored(wire::clock::wall())?;
        hub.holdfast(&format!("site remove {site} --reason closed --running --accept-loss"))?;

        store.take_away()?;
        hub.kill()?;
        std::fs::remove_dir_all(&hub.store).context("lose the vault's disk")?;
        hub.start()?;
        let (camera, from) = (cluster::CAMERA, began.0);
        let events = hub.get(&format!("/events?site={site}&from={from}"))?;
        ensure!(events["elsewhere"].to_string().contains("object store"), "{events:#}");
        let timelines = [
            format!("/sites/{site}/cameras/{camera}/coverage?from={from}"),
            format!("/coverage?cameras={site}/{camera}&from={from}"),
        ];
        for path in &timelines {
            let error = hub.get(path).err().context("it has a timeline without the store")?;
            ensure!(format!("{error:#}").contains("it may be on the object store"), "{error:#}");
        }

        store.bring_back()?;
        for path in &timelines {
            eventually("it has read the store", PATIENCE, || hub.get(path))?;
        }
        eventually("a slip of the pen is an error again", PATIENCE, || {
            let error = hub.get("/events?site=shop-99").err().context("it is searched")?;
            ensure!(format!("{error:#}").contains("site shop-99 is unknown"), "{error:#}");
            Ok(())
        })?;
        cluster.stop()
    });
}

/// Waits until `holdfast status` reports no problems and exits with 0.
fn await_clean(scene: &Scene, what: &str) -> anyhow::Result<()> {
    let mut last = serde_json::Value::Null;
    let clean = || {
        last = scene.holdfast(Side::Hub, 0, &["status"])?;
        Ok(last["ok"] == true)
    };
    let waited = wait_until(what, PATIENCE, clean).map(drop);
    waited.map_err(|error| error.context(format!("{:#}", last["problems"])))
}
