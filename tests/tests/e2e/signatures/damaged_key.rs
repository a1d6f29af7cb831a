//! A recorder whose own key is damaged goes on recording, and says what its footage lacks.

use anyhow::ensure;
use holdfast_tests::cluster::CAMERA;
use holdfast_tests::scene::{PATIENCE, QUICK, camera, play, site};
use testbed::rig::eventually;

use super::{Period, is_confirmed, list, recorder_key};

#[test]
fn a_damaged_key_is_a_problem_until_it_is_put_back() {
    play(&[site("shop-1", vec![camera(CAMERA)])], &QUICK, |scene| {
        scene.start()?;
        let shop = &scene.rig.sites[0];
        let problem = || {
            let status = shop.get("/status")?;
            let found = list(&status["problems"]).iter().find(|problem| problem["kind"] == "not_signing");
            anyhow::Ok(found.map(|problem| problem["message"].to_string()))
        };
        ensure!(problem()?.is_none());
        let (key, file) = (recorder_key(shop)?, shop.archive.join("gateway-key"));
        let saved = std::fs::read(&file)?;

        shop.stop()?;
        std::fs::write(&file, &saved[..saved.len() / 2])?;
        shop.start()?;
        let meanwhile =
            Period::next_at(shop)?.export_when(shop, scene.file("meanwhile.mp4"), "", is_confirmed)?;
        let said = problem()?;
        ensure!(said.as_ref().is_some_and(|message| message.contains("gateway-key")), "{said:?}");
        meanwhile.verify_with(&scene.rig.authority())?.passes_as("verified")?;
        meanwhile.verify(&["--recorder-key", &key])?.fails_for("other_key")?;

        std::fs::write(&file, saved)?;
        eventually("the key is loaded", PATIENCE, || {
            ensure!(problem()?.is_none(), "the problem is still there");
            Ok(())
        })?;
        let afterwards = Period::next_at(shop)?.export(shop, scene.file("afterwards.mp4"))?;
        afterwards
            .verify(&["--recorder-key", &key, "--ca", &scene.rig.authority().to_string_lossy()])?
            .passes_as("verified")?;
        scene.rig.stop()
    });
}
