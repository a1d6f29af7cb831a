//! A pair and a camera's card in a browser. The steps are in `ops/web/browser/pairs.spec.ts`.

use holdfast_tests::browser;
use holdfast_tests::scene::{QUICK, play};
use testbed::rig::{CameraPlan, Pair, PairPlan};

fn camera(id: &str, spec: &str) -> CameraPlan {
    let (size, scene) = (browser::camera_size(384, 216), browser::camera_scene(id));
    CameraPlan::new(id, format!("{size},fps=10,gop=10,kbit=200,{scene}{spec}"))
}

#[test]
#[ignore = "long: two outages, and footage from a card"]
fn a_pair_is_made_and_the_partner_and_a_card_stand_in() {
    browser::isolate_network();
    let cameras = vec![camera("till", ""), camera("yard", ",onvif=wsse,card=on,onvif_ahead=420")];
    play(&PairPlan::new(cameras).sites().unwrap(), &QUICK, |scene| {
        scene.rig.prepare_pair(Pair::FIRST)?;
        scene.rig.set_pair_key(Pair::FIRST.partner, "cameras_max", "1")?;
        scene.rig.start()?;
        scene.await_recording(Pair::FIRST.site)?;
        browser::run(scene, "pairs")
    });
}
