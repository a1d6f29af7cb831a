//! The web interface in Chromium. The steps and assertions are in `ops/web/browser`.

use std::process::Command;

use holdfast_tests::browser;
use holdfast_tests::scene::{CAMERA_SPEC, QUICK, STANDBY, camera, play, site};
use testbed::rig::{CameraPlan, GatewayLine};
use wire::ReplicationMode;

#[test]
fn unit_tests_of_the_interface_pass() {
    let status = Command::new("npm").args(["test", "--silent"]).current_dir(browser::ui_dir()).status();
    assert!(status.expect("start npm: run ops/setup.sh").success());
}

#[test]
fn a_new_hub_gets_its_administrator_a_site_and_cameras() {
    browser::isolate_network();
    // Only the site's network is used: the test joins a machine of its own there.
    play(&[site("spare", vec![camera("unused")])], &STANDBY, |scene| {
        scene.rig.start_hub()?;
        browser::run(scene, "first-start")
    });
}

#[test]
fn people_operate_sites_within_their_rights() {
    browser::isolate_network();
    let size = browser::camera_size(384, 216);
    let showing =
        |id| CameraPlan::new(id, format!("{size},fps=10,gop=10,kbit=300,{}", browser::camera_scene(id)));
    let sites = [
        site("shop-1", ["till", "entrance", "forecourt", "stockroom"].map(showing).into()),
        site("shop-2", ["aisle", "yard"].map(showing).into()),
    ];
    play(&sites, &STANDBY, |scene| {
        scene.rig.start_hub()?;
        browser::run(scene, "operations")
    });
}

#[test]
fn a_site_behind_a_gateway_is_managed_and_its_footage_fetched() {
    browser::isolate_network();
    let till = CameraPlan { replicate: ReplicationMode::OnDemand, ..camera("till") };
    play(&[site("shop-1", vec![till]).with_gateway(GatewayLine::Wan)], &STANDBY, |scene| {
        scene.start()?;
        browser::run(scene, "remote-site")
    });
}

#[test]
#[ignore = "long: a browser, and cameras that are added; ops/test.sh --long"]
fn a_camera_is_added_with_multicast_and_pages_give_its_file() {
    browser::isolate_network();
    let door = CameraPlan::new("door", format!("{CAMERA_SPEC},multicast=239.77.0.1"));
    // With a gateway, the cameras have a network of their own.
    play(&[site("shop-1", vec![camera("yard"), door]).with_gateway(GatewayLine::Wan)], &QUICK, |scene| {
        let site = &scene.rig.sites[0];
        // `yard` has no multicast, and the test adds `door`.
        site.change(|text| text.split("\n[[camera]]\n").take(2).collect::<Vec<_>>().join("\n[[camera]]\n"))?;
        site.change(|text| text.replace("/yard\"", "/yard\"\ntransport = \"multicast\""))?;
        scene.rig.start_hub()?;
        scene.rig.start_cameras(0)?;
        scene.rig.start_agent(0)?;
        browser::run(scene, "multicast")
    });
}
