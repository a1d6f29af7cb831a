//! Honest footage that has no receipt: a site's line is down, and then its machine is replaced.

use anyhow::ensure;
use holdfast_tests::cluster::CAMERA;
use holdfast_tests::scene::{QUICK, camera, play, site};
use ops::init::renew;
use wire::time::rfc3339;

use super::{Exported, Period, recorder_key, save_authority};

#[test]
fn footage_without_a_receipt_raises_no_alarm_and_stays_provable_after_a_replacement() {
    play(&[site("shop-1", vec![camera(CAMERA)])], &QUICK, |scene| {
        scene.start()?;
        let hub = &scene.rig.hubs[0];
        let shop = &scene.rig.sites[0];
        let key = recorder_key(shop)?;
        let file = scene.file("at-site.mp4");
        Period::next_at(hub)?;

        // The newest seconds are verified at the first attempt, although their receipt is still on its way.
        let report = shop.holdfast(&Period::next_at(shop)?.export_command(&file))?;
        ensure!(report["verified"] == true && report["authority_checked"] == true, "{report}");

        shop.cable.cut()?;
        let unsent = Period::next_at(shop)?;
        let report = shop.holdfast(&unsent.export_command(&file))?;
        ensure!(report["verdict"] == "unconfirmed" && report["verified"] == false, "{report}");
        let [from, to] = [unsent.from, unsent.to].map(rfc3339);
        let case = shop.holdfast(&format!(
            "case create shop-1 --camera {CAMERA} --from {from} --to {to} --number 1 --reason theft"
        ))?;
        ensure!(case["files"][0]["check"]["verdict"] == "unconfirmed", "{case:#}");
        let at_site = Exported(file);
        at_site
            .verify_with(&scene.rig.authority())?
            .fails_as("intact, not confirmed by a hub")?
            .says("--recorder-key")?;

        // The disk goes into a machine with a new certificate, and the old one is revoked.
        shop.stop()?;
        hub.holdfast("revoke shop-1")?;
        renew(&scene.file("installation"), std::slice::from_ref(&shop.id), &[])?;
        shop.cable.heal()?;
        shop.start()?;
        let authority = save_authority(hub, scene.file("fresh-ca.pem"))?;
        let at_hub = unsent.export_revoked(hub, scene.file("at-hub.mp4"))?;
        let fresh = authority.to_string_lossy();
        for file in [at_site, at_hub] {
            file.verify_with(&authority)?.fails_for("revoked")?.says("After a replacement")?;
            file.verify(&["--ca", &fresh, "--recorder-key", &key])?.fails_for("revoked")?;
            let vouched = file.verify(&["--ca", &fresh, "--recorder-key", &key, "--never-stolen"])?;
            vouched.passes_as("verified")?.says("a REVOKED key signed a part")?;
        }
        scene.rig.stop()
    });
}
