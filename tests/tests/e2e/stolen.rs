//! A recorder is stolen. Its certificate is revoked, and a replacement continues as the same site.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, ensure};
use holdfast_tests::cluster::{Cluster, Layout, play_with};
use holdfast_tests::scene::{PATIENCE, QUICK, Scene, Side, camera, number, play, site};
use ops::init::renew;
use serde_json::json;
use testbed::rig::wait_until;
use wire::SiteId;

use super::restore::allow_restore;

/// The limit for "immediately" on a busy machine.
const AT_ONCE: Duration = Duration::from_secs(5);

#[test]
fn a_replacement_machine_keeps_the_sites_history_holds_and_vault() {
    play(&[site("shop-1", vec![camera("till-1")])], &QUICK, |scene| {
        scene.start()?;
        let began = wire::clock::wall();
        scene.await_recorded(Side::Hub, 0, began, 8.0)?;
        let stolen = wire::clock::wall();
        scene.await_acked(0, (began, stolen))?;
        let order = json!({
            "cameras": [], "from_us": began, "to_us": stolen, "until_us": stolen + Duration::from_secs(86_400),
            "reason": "burglary", "by": "tester",
        });
        scene.rig.hub()?.post("/sites/shop-1/holds", &order)?;
        wait_until("the site keeps the hold", PATIENCE, || confirmed(scene))?;
        let before = scene.why(0)?["known"].clone();

        let revoked = scene.holdfast(Side::Hub, 0, &["revoke", "shop-1"])?;
        ensure!(revoked["ok"] == true, "{revoked:#}");
        let took = scene.await_link(0, false)?;
        ensure!(took < AT_ONCE, "it was cut after {took:?}");
        refused(scene)?;
        scene.rig.stop_agent(0)?;
        scene.rig.start_agent(0)?;
        refused(scene)?;
        ensure!(number(&scene.uplink(0)?["connects"])? == 0, "it was let in again");
        scene.rig.stop_agent(0)?;

        // A replacement with a new certificate and an empty disk.
        std::fs::rename(&scene.rig.sites[0].archive, scene.file("stolen-disk"))
            .context("take the disk away")?;
        let folder = scene.rig.sites[0].config.parent().context("the site's folder")?.to_owned();
        copy_certificate(&folder, &scene.file("stolen"))?;
        renew(&scene.file("installation"), &[SiteId::new("shop-1")?], &[])?;
        let config = scene.rig.sites[0].config.clone();
        let text = std::fs::read_to_string(&config)?;
        std::fs::write(&config, text.replace("\n[archive]\n", "\n[archive]\nrestore = \"all\"\n"))?;
        scene.rig.start_agent(0)?;
        let replaced = wire::clock::wall();
        scene.await_recorded(Side::Hub, 0, replaced, 3.0)?;
        wait_until("the new machine keeps the hold", PATIENCE, || {
            let at_site = scene.rig.site(0)?.get("/holds")?["holds"].clone();
            Ok(at_site.as_array().is_some_and(|holds| holds.len() == 1) && confirmed(scene)?)
        })?;
        let after = scene.why(0)?["known"].clone();
        ensure!(after["vault"] == before["vault"], "{after:#}");
        ensure!(after["certificate"].as_i64() > before["certificate"].as_i64(), "{after:#}");
        let history = scene.coverage(Side::Hub, 0, "till-1", (began, stolen))?;
        ensure!(history["recorded_s"].as_f64() > Some(7.0), "{history:#}");

        allow_restore(scene)?;
        scene.await_recorded(Side::Site, 0, began, 10.0)?;

        // The thief tries again.
        scene.rig.stop_agent(0)?;
        copy_certificate(&scene.file("stolen"), &folder)?;
        scene.rig.start_agent(0)?;
        refused(scene)?;
        ensure!(number(&scene.uplink(0)?["connects"])? == 0, "the stolen certificate was let in");
        scene.rig.stop()
    });
}

/// Has the site confirmed every hold?
fn confirmed(scene: &Scene) -> anyhow::Result<bool> {
    Ok(scene.rig.hub()?.get("/status")?["holds"]["pending"] == 0)
}

/// Checks that the site learns why it is refused, and what to do.
fn refused(scene: &Scene) -> anyhow::Result<()> {
    let response =
        || Ok(scene.uplink(0)?["detail"].as_str().is_some_and(|why| why.contains("`holdfast init`")));
    wait_until("the site is told that its certificate is revoked", PATIENCE, response).map(drop)
}

fn copy_certificate(from: &Path, to: &Path) -> anyhow::Result<()> {
    std::fs::create_dir_all(to)?;
    let copy = |name| std::fs::copy(from.join(name), to.join(name)).map(drop);
    ["site.pem", "site-key.pem"].into_iter().try_for_each(copy).context("copy the certificate")
}

/// The machine was a colocated site's standby, a role that its certificate also authorizes.
#[test]
fn a_stolen_machine_is_cut_off_by_every_node_as_a_host_too() {
    play_with(Layout { hubs: 3, sites: 2, neighbour: Some("always"), ..Layout::default() }, |cluster| {
        let keeper = cluster.vault_node(0)?;
        let brings = |cluster: &Cluster| -> anyhow::Result<bool> {
            let status = cluster.hubs[keeper].get("/status")?;
            let brought = status["standbys"]["brought"].as_array().cloned().unwrap_or_default();
            Ok(brought.iter().any(|one| one["host"] == "shop-2" && one["site"] == "shop-1"))
        };
        wait_until("shop-2 brings what it records of shop-1", PATIENCE, || brings(cluster))?;
        let request = json!({ "action": "revoke", "by": "tester" });
        cluster.hubs[(keeper + 1) % 3].post("/sites/shop-2/actions", &request)?;
        let took = wait_until("no node hears it any more", PATIENCE, || {
            let status = cluster.sites[1].get("/status")?;
            let voters = status["voters"].as_object().cloned().unwrap_or_default();
            let heard = voters.values().any(|voter| voter["over"].is_string());
            Ok(!heard && status["uplink"]["connected"] == false && !brings(cluster)?)
        })?;
        ensure!(took < 2 * AT_ONCE, "it was cut off after {took:?}");
        let known = cluster.why((keeper + 2) % 3, 0)?["known"].clone();
        ensure!(known["placement"] != "shop-2", "{known:#}");
        Ok(())
    });
}
