//! Signatures with a hub, a site and a verifier of the previous release.

use anyhow::ensure;
use holdfast_tests::cluster::CAMERA;
use holdfast_tests::scene::camera;
use media::proof::rfc3339;
use testbed::rig::programs::Release;

use super::events_releases::with_previous_release;
use crate::e2e::signatures::{Period, is_confirmed, list, recorder_key};

const UNSIGNED: &str = "intact, unsigned";

#[test]
#[ignore = "long"]
fn a_hub_of_the_previous_release_keeps_a_sites_signatures_and_its_verifier_accepts_them() {
    with_previous_release(camera(CAMERA), |rig| {
        let (hub, shop, old) = (&rig.hubs[0], &rig.sites[0].agent, Release::Second.programs()?);
        let (authority, file) = (rig.authority(), |name| rig.dir().join(name));
        shop.install(None);
        rig.start()?;
        let early = Period::next_at(hub)?;
        let at_site = early.export(shop, file("at-site.mp4"))?;
        at_site.verify_with(&authority)?.passes_as("verified")?.says("no hub confirms")?;
        let at_old_hub = early.export(hub, file("at-old-hub.mp4"))?;
        at_old_hub.verify(&[])?.passes_as(UNSIGNED)?;
        at_old_hub.verify_with(&authority)?.fails_as(UNSIGNED)?;
        let seekable = early.export_when(hub, file("seekable.mp4"), " --seekable", |_| true)?;
        ensure!(seekable.verify(&[])?.passes_as(UNSIGNED)?.json["seekable"] == true);
        let ([from, to], chosen) = ([early.from, early.to].map(rfc3339), file("chosen.mp4"));
        let choice =
            format!("export shop-1/till-1 --from {from} --to {to} --recorder site -o {}", chosen.display());
        let refusal = hub.holdfast_of(None, &choice)?.json;
        ensure!(refusal.to_string().contains("can't choose a recorder") && !chosen.exists(), "{refusal}");

        hub.stop()?;
        hub.install(None);
        hub.start()?;
        let at_new_hub = early.export(hub, file("at-new-hub.mp4"))?;
        let strictly = ["--ca", &authority.to_string_lossy(), "--recorder-key", &recorder_key(shop)?];
        at_new_hub.verify(&strictly)?.passes_as("verified")?.has_roles(&["recorder"])?;
        let confirmed = Period::next_at(hub)?.export_when(shop, file("confirmed.mp4"), "", is_confirmed)?;
        confirmed.verify(&strictly)?.passes_as("verified")?;
        for export in [at_site, at_old_hub, at_new_hub, confirmed] {
            export.verify_by(Some(&old), &[])?.passes_as("verified")?;
        }
        Ok(())
    })
    .unwrap();
}

#[test]
#[ignore = "long"]
fn footage_of_a_site_of_the_previous_release_is_unsigned_until_its_update() {
    with_previous_release(camera(CAMERA), |rig| {
        let (hub, shop, old) = (&rig.hubs[0], &rig.sites[0].agent, Release::Second.programs()?);
        let (authority, file) = (rig.authority(), |name| rig.dir().join(name));
        hub.install(None);
        rig.start()?;
        let early = Period::next_at(hub)?;
        let unsigned = early.export_when(hub, file("unsigned.mp4"), "", is_confirmed)?;
        unsigned.verify(&[])?.passes_as(UNSIGNED)?.has_roles(&["unsigned"])?.says("by hub node hub-1")?;
        unsigned.verify_with(&authority)?.fails_as(UNSIGNED)?;
        early.export(shop, file("at-old-site.mp4"))?.verify(&[])?.passes_as(UNSIGNED)?;

        shop.stop()?;
        shop.install(None);
        shop.start()?;
        let late = Period::next_at(hub)?;
        let signed = late.export(hub, file("signed.mp4"))?;
        signed.verify_with(&authority)?.passes_as("verified")?;
        let both =
            Period { from: early.from, to: late.to }.export_when(hub, file("both.mp4"), "", |_| true)?;
        let mixed = both.verify_with(&authority)?.fails_as(UNSIGNED)?.has_roles(&["unsigned", "recorder"])?;
        let last_unsigned = mixed.footage().iter().rfind(|part| part["role"] == "unsigned");
        let last_finding = list(&mixed.json["findings"]).iter().rfind(|one| one["kind"] == "unsigned");
        ensure!(last_finding.map(|one| &one["to"]) == last_unsigned.map(|one| &one["to"]), "{}", mixed.json);
        for export in [unsigned, signed, both] {
            export.verify_by(Some(&old), &[])?.passes_as("verified")?;
        }
        Ok(())
    })
    .unwrap();
}
