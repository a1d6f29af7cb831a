//! Forgers who run the real programs: another installation, and the hub itself.

use std::time::Duration;

use anyhow::{Context, ensure};
use enroll::authority::{CertificateAuthority, ISSUER_FILES};
use holdfast_tests::clock::Clock;
use holdfast_tests::cluster::{CAMERA, Cluster, Layout, play_in};
use holdfast_tests::scene::{QUICK, STANDBY, Scene, camera, play, site};
use wire::clock::wall;
use wire::transport::CertificateSubject;

use super::{Period, is_confirmed, list, recorder_key};

#[test]
fn another_installation_with_the_same_names_and_its_clock_set_back_is_found_out() {
    play(&[site("shop-1", vec![camera(CAMERA)])], &QUICK, |scene| {
        scene.start()?;
        let (hub, shop) = (&scene.rig.hubs[0], &scene.rig.sites[0].agent);
        let first = Period::next_at(hub)?;

        let behind = Duration::from_secs(wall().since(first.from).as_secs());
        let clock = Clock::new(scene, "clock", &format!("-{}", behind.as_secs()))?;
        let mut forger = Cluster::new(Layout { hubs: 1, sites: 1, one_camera: true, ..Layout::default() })?;
        clock.environment()?.into_iter().for_each(|variable| forger.set_variable(variable));
        let mut made = None;
        play_in(forger, |forger| {
            let period = Period::first_at(&forger.hubs[0], first.from)?;
            ensure!(period.to < wall() - behind, "the forger's clock isn't set back");
            let forged = period.export(&forger.hubs[0], scene.file("forged.mp4"))?;
            // Nothing but its authority is wrong with it.
            forged.verify_with(&forger.authority())?.passes_as("verified")?;
            made = Some((period, forged));
            Ok(())
        });
        let (period, forged) = made.context("the forger has exported")?;

        let genuine = period.export(hub, scene.file("genuine.mp4"))?;
        let (authority, key) = (scene.rig.authority(), recorder_key(shop)?);
        let fingerprints = hub.get("/ca")?["fingerprints"].take();
        let fingerprint = fingerprints[0].as_str().context("the authority has a fingerprint")?;
        for flags in [["--ca", &authority.to_string_lossy()], ["--fingerprint", fingerprint]] {
            forged.verify(&flags)?.fails_for("foreign")?;
            let verified = genuine.verify(&flags)?.passes_as("verified")?.has_roles(&["recorder"])?;
            let verified = verified.says("by the recorder of site shop-1")?.says("by hub node hub-1")?;
            ensure!(verified.json["exported"]["signer"]["name"] == "hub-1", "{}", verified.json);
        }
        forged.verify(&["--recorder-key", &key])?.fails_for("other_key")?;
        genuine.verify(&["--recorder-key", &key])?.fails_as("intact, authority not checked")?;
        genuine.verify(&["--recorder-key", &key, "--fingerprint", fingerprint])?.passes_as("verified")?;

        // With nothing to trust, only the fingerprints tell them apart.
        let forged = forged.verify(&[])?.fails_as("intact, signer not checked")?.json;
        let genuine = genuine.verify(&[])?.fails_as("intact, signer not checked")?.says(fingerprint)?.json;
        ensure!(forged["stream"] == genuine["stream"], "{forged}");
        ensure!(list(&forged["authorities"]).len() == 1 && forged["authorities"] != fingerprints, "{forged}");

        let at_site = period.export_when(shop, scene.file("at-site.mp4"), "", is_confirmed)?;
        at_site.verify_with(&authority)?.passes_as("verified")?.says("by hub node hub-1")?;
        scene.rig.stop()
    });
}

#[test]
#[ignore = "long: a takeover, and three recorders"]
fn what_a_hub_makes_up_passes_with_the_authority_and_fails_with_the_recorders_key() {
    play(&[site("shop-1", vec![camera(CAMERA)])], &STANDBY, |scene| {
        scene.start()?;
        scene.await_protected(0)?;
        let (hub, shop) = (&scene.rig.hubs[0], &scene.rig.sites[0].agent);
        let genuine = Period::next_at(hub)?.export(hub, scene.file("genuine.mp4"))?;
        let (authority, key) = (scene.rig.authority(), recorder_key(shop)?);
        let strictly = ["--ca", &authority.to_string_lossy(), "--recorder-key", &key];
        genuine.verify(&strictly)?.passes_as("verified")?;

        shop.kill()?;
        let by_standby = Period::next_at(hub)?.export(hub, scene.file("standby.mp4"))?;
        let verified = by_standby.verify_with(&authority)?.passes_as("verified")?;
        verified.has_roles(&["standby"])?.says("by the standby on hub node hub-1")?;
        by_standby.verify(&strictly)?.fails_for("other_key")?;

        impersonate_the_site(scene)?;
        shop.start()?;
        // Its first seconds may be the standby's, which it has restored.
        Period::next_at(shop)?;
        let made_up = Period::next_at(shop)?.export_when(
            hub,
            scene.file("made-up.mp4"),
            " --recorder site",
            is_confirmed,
        )?;
        made_up.verify_with(&authority)?.passes_as("verified")?.has_roles(&["recorder"])?;
        let refused = made_up.verify(&strictly)?.fails_for("other_key")?.json;
        let finding = &refused["findings"][0];
        ensure!(finding["from"] == refused["from"] && finding["to"] == refused["to"], "{refused}");
        scene.rig.stop()
    });
}

/// Gives the stopped agent an empty disk, and a certificate that needs nothing but the hub's files.
fn impersonate_the_site(scene: &Scene) -> anyhow::Result<()> {
    let shop = &scene.rig.sites[0];
    let issuer =
        CertificateAuthority::open(scene.rig.hub_config().parent().context("a folder")?, ISSUER_FILES)?;
    let (holder, key) = (CertificateSubject::Site(shop.id.clone()), wire::new_key()?);
    let issued = issuer.issue((&holder, &key), wall() - Duration::from_secs(3600), &[], wall())?;
    std::fs::write(shop.config.with_file_name("site.pem"), issued.identity)?;
    std::fs::write(shop.config.with_file_name("site-key.pem"), key.serialize_pem())?;
    Ok(std::fs::rename(&shop.archive, scene.file("genuine-disk"))?)
}
