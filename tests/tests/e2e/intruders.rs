//! Sites with a wrong identity are refused with a reason, and don't affect other sites.

use std::path::Path;

use anyhow::{Context, ensure};
use holdfast_tests::account::{CameraAccount, stop_and_verify};
use holdfast_tests::scene::{PATIENCE, QUICK, Side, camera, number, play, site};
use ops::init::{InstallationPlan, SitePlan, init};
use serde_json::json;
use testbed::rig::wait_until;
use wire::SiteId;

#[test]
fn a_foreign_site_is_refused_without_affecting_others() {
    let sites = [site("shop-1", vec![camera("till-1")]), site("shop-2", vec![camera("till-2")])];
    play(&sites, &QUICK, |scene| {
        let folder = scene.rig.sites[1].config.parent().context("the site's folder")?.to_owned();
        scene.rig.start_hub()?;
        for site in 0..2 {
            scene.rig.start_cameras(site)?;
        }
        scene.rig.start_agent(0)?;
        scene.await_recording(0)?;
        let began = wire::clock::wall();

        // With a certificate from another authority, the site is refused but keeps recording.
        let own = take_certificate(&folder)?;
        strange_certificate(&scene.file("strangers"), &folder)?;
        scene.rig.start_agent(1)?;
        let refused = || Ok(scene.uplink(1)?["detail"].as_str().is_some_and(|why| why.contains("authority")));
        wait_until("the strange site is told why it is refused", PATIENCE, refused)?;
        ensure!(scene.uplink(1)?["connects"] == 0, "it was let in");
        let log = std::fs::read_to_string(scene.rig.hub_log())?;
        ensure!(log.contains("rejected a connection"), "the hub did not say that it refused a connection");
        scene.await_recorded(Side::Site, 1, began, 3.0)?;
        scene.rig.stop_agent(1)?;

        // Configure the other site's id.
        own.iter().try_for_each(|(name, bytes)| std::fs::write(folder.join(name), bytes))?;
        let config = std::fs::read_to_string(folder.join("site.toml"))?;
        std::fs::write(folder.join("site.toml"), config.replace("id = \"shop-2\"", "id = \"shop-1\""))?;
        let error = match scene.rig.start_agent(1) {
            Ok(()) => anyhow::bail!("it started with another's id"),
            Err(error) => format!("{error:#}"),
        };
        let clear = error.contains("site.id is `shop-1`") && error.contains("belongs to `shop-2`");
        ensure!(clear, "it did not say what is wrong: {error}");

        // The other site was unaffected.
        scene.await_recorded(Side::Hub, 0, wire::clock::wall(), 2.0)?;
        ensure!(number(&scene.uplink(0)?["connects"])? == 1, "the other site's connection broke");

        // Once corrected, the site is accepted and sends its backlog.
        std::fs::write(folder.join("site.toml"), config)?;
        scene.rig.start_agent(1)?;
        scene.await_recording(1)?;
        let now = wire::clock::wall();
        scene.await_recorded(Side::Hub, 1, now, 2.0)?;
        let accounts = stop_and_verify(scene)?;
        let undisturbed = accounts.iter().find(|account| account.camera == "till-1");
        undisturbed.context("the first site's camera").and_then(CameraAccount::ensure_no_gap)
    });
}

const CERTIFICATE: [&str; 2] = ["site.pem", "site-key.pem"];

fn take_certificate(folder: &Path) -> anyhow::Result<Vec<(&'static str, Vec<u8>)>> {
    CERTIFICATE.iter().map(|name| Ok((*name, std::fs::read(folder.join(name))?))).collect()
}

/// Takes a certificate from a newly created, unrelated installation.
fn strange_certificate(elsewhere: &Path, folder: &Path) -> anyhow::Result<()> {
    let mut plan = InstallationPlan::new(elsewhere);
    plan.sites.push(SitePlan::new(SiteId::new("shop-2")?));
    let made = init(&plan)?;
    let theirs = made.sites[0].1.parent().context("the other site's folder")?;
    for (name, bytes) in take_certificate(theirs)? {
        std::fs::write(folder.join(name), bytes)?;
    }
    Ok(())
}

#[test]
fn a_revoked_site_is_disconnected_at_once_and_keeps_recording() {
    let sites = [site("shop-1", vec![camera("till-1")]), site("shop-2", vec![camera("till-2")])];
    play(&sites, &QUICK, |scene| {
        scene.start()?;
        let known = || Ok(scene.why(1).is_ok_and(|why| why["known"]["vault"].is_number()));
        wait_until("the control log knows the site", PATIENCE, known)?;
        let request = json!({ "action": "revoke", "by": "tester", "dry_run": true });
        scene.rig.hub()?.post("/sites/shop-2/actions", &request)?;
        ensure!(scene.uplink(1)?["connected"] == true, "a dry run revoked it");
        scene.rig.hub()?.post("/sites/shop-2/actions", &json!({ "action": "revoke", "by": "tester" }))?;
        let took = scene.await_link(1, false)?;
        ensure!(took.as_secs() < 5, "it was cut after {took:?}");
        let refused = || Ok(scene.uplink(1)?["detail"].as_str().is_some_and(|why| why.contains("revoked")));
        wait_until("the site is told that it was revoked", PATIENCE, refused)?;
        let cut = wire::clock::wall();
        scene.await_recorded(Side::Site, 1, cut, 3.0)?;
        scene.await_recorded(Side::Hub, 0, cut, 3.0)?;
        ensure!(number(&scene.uplink(1)?["connects"])? == 1, "it was let in again");
        ensure!(number(&scene.uplink(0)?["connects"])? == 1, "the other site's connection broke");
        scene.rig.stop()
    });
}
