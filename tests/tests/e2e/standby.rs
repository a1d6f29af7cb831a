//! Takeover decisions for a dead recorder with live cameras, a dead WAN with a live recorder, and an operator's request.

use std::time::Duration;

use anyhow::ensure;
use holdfast_tests::account::stop_and_verify_merged;
use holdfast_tests::scene::{STANDBY, Scene, Side, camera, play, site};
use serde_json::{Value, json};
use wire::UnixMicros;

/// A generous limit for a takeover, even on a busy machine.
const TAKEOVER: Duration = Duration::from_secs(20);

fn is_recording(life: &Value) -> bool {
    life["Standby"]["mode"] == "Recording"
}

fn is_home(life: &Value) -> bool {
    life == "Home"
}

#[test]
fn a_dead_recorder_is_taken_over_and_gets_its_authority_back() {
    play(&[site("shop-1", vec![camera("till-1"), camera("door-1")])], &STANDBY, |scene| {
        let began = start(scene)?;
        let killed = scene.rig.sites[0].kill()?;
        let took = scene.await_authority(0, "the standby has authority", is_recording)?;
        ensure!(took < TAKEOVER, "it took {took:?}");
        let taken = wire::clock::wall();
        scene.await_recorded(Side::Hub, 0, taken, 4.0)?;
        scene.rig.start_agent(0)?;
        scene.await_authority(0, "authority is back home", is_home)?;
        let back = wire::clock::wall();
        scene.await_recorded(Side::Site, 0, back, 3.0)?;
        scene.await_acked(0, (began, back))?;
        ensure!(scene.authority_changes(0)? == 2, "authority moved {} times", scene.authority_changes(0)?);
        for account in stop_and_verify_merged(scene)? {
            let gap = account.gap_around(killed);
            ensure!(gap < TAKEOVER, "{}: nothing was recorded for {gap:?}", account.camera);
            ensure!(account.holes_after(killed).len() == 1, "{}: {:?}", account.camera, account.holes);
        }
        Ok(())
    });
}

#[test]
fn a_cut_wan_is_no_reason_to_take_over() {
    play(&[site("shop-1", vec![camera("till-1")])], &STANDBY, |scene| {
        let began = start(scene)?;
        scene.rig.sites[0].cable.cut()?;
        let cut = wire::clock::wall();
        // Outlast the timeout for silence alone, and every connection's idle timeout.
        scene.await_recorded(Side::Site, 0, cut, 20.0)?;
        scene.rig.sites[0].cable.heal()?;
        let healed = wire::clock::wall();
        scene.await_acked(0, (began, healed))?;
        scene.await_authority(0, "the site is at home", is_home)?;
        ensure!(
            scene.authority_changes(0)? == 0,
            "authority moved, though the recorder lived: {:#}",
            scene.why(0)?
        );
        for account in stop_and_verify_merged(scene)? {
            ensure!(account.holes.is_empty(), "{}: {:?}", account.camera, account.holes);
        }
        Ok(())
    });
}

#[test]
fn a_manual_takeover_loses_no_frame() {
    play(&[site("shop-1", vec![camera("till-1")])], &STANDBY, |scene| {
        let began = start(scene)?;
        let request = json!({ "action": "failover", "reason": "a test", "by": "tester", "dry_run": true });
        scene.rig.hub()?.post("/sites/shop-1/actions", &request)?;
        ensure!(scene.authority_changes(0)? == 0, "a dry run moved authority");
        let request = json!({ "action": "failover", "reason": "a test", "by": "tester" });
        scene.rig.hub()?.post("/sites/shop-1/actions", &request)?;
        scene.await_authority(0, "the standby has authority", |life| !is_home(life))?;
        let taken = wire::clock::wall();
        scene.await_recorded(Side::Hub, 0, taken, 3.0)?;
        scene.rig.hub()?.post("/sites/shop-1/actions", &json!({ "action": "failback", "by": "tester" }))?;
        scene.await_authority(0, "authority is back home", is_home)?;
        let back = wire::clock::wall();
        scene.await_recorded(Side::Site, 0, back, 3.0)?;
        scene.await_acked(0, (began, back))?;
        let again =
            scene.rig.hub()?.post("/sites/shop-1/actions", &json!({ "action": "failback", "by": "tester" }));
        let refused = again.err().map(|error| error.to_string()).unwrap_or_default();
        ensure!(refused.contains("is not failed over"), "{refused}");
        for account in stop_and_verify_merged(scene)? {
            ensure!(account.holes.is_empty(), "{}: {:?}", account.camera, account.holes);
        }
        Ok(())
    });
}

/// Starts everything, and waits until the site is protected and some seconds are at the hub.
fn start(scene: &mut Scene) -> anyhow::Result<UnixMicros> {
    scene.start()?;
    let began = wire::clock::wall();
    scene.await_protected(0)?;
    scene.await_recorded(Side::Hub, 0, began, 3.0)?;
    Ok(began)
}
