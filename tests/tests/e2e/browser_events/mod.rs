//! Finding events in a browser. The steps and assertions are in `ops/web/browser/events.spec.ts`.

mod night;

use std::time::Duration;

use holdfast_tests::browser;
use holdfast_tests::scene::{play, site};
use night::NightCamera;
use testbed::rig::{CameraPlan, Settings};

const CAMERAS: [NightCamera; 9] = [
    NightCamera { id: "aisle-1", scene: "aisle", moves_in: None },
    NightCamera { id: "aisle-2", scene: "aisle", moves_in: None },
    NightCamera { id: "door", scene: "entrance", moves_in: Some(223) },
    NightCamera { id: "forecourt", scene: "forecourt", moves_in: None },
    NightCamera { id: "office", scene: "stockroom", moves_in: None },
    NightCamera { id: "pumps", scene: "forecourt", moves_in: None },
    NightCamera { id: "stockroom", scene: "stockroom", moves_in: None },
    NightCamera { id: "till", scene: "till", moves_in: Some(401) },
    NightCamera { id: "yard", scene: "yard", moves_in: Some(72) },
];

#[test]
#[ignore = "long"]
fn a_movement_is_found_in_eight_hours_of_nine_cameras() {
    browser::isolate_network();
    let live = |camera: &NightCamera| CameraPlan::new(camera.id, "size=128x72,fps=4,gop=4,kbit=40");
    let settings = Settings { segment_s: 4, ..Settings::default() };
    play(&[site("shop-1", CAMERAS.iter().map(live).collect())], &settings, |scene| {
        let shop = &scene.rig.sites[0];
        let began = night::record(&shop.archive, &shop.id, &CAMERAS)?;
        scene.start()?;
        scene.await_acked(0, (began, began + night::LENGTH - Duration::from_secs(1)))?;
        browser::run(scene, "events")
    });
}
