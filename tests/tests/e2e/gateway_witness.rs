//! A gateway on a line of its own tells a recorder that is cut off from one that is dead.

use std::process::Command;
use std::time::Duration;

use anyhow::ensure;
use holdfast_tests::scene::{PATIENCE, STANDBY, Scene, Side, camera, play, site};
use testbed::rig::{GatewayLine, programs, wait_until};

/// Longer than the timeout for silence without other evidence.
const LONG_S: f64 = 18.0;
/// Well below that timeout.
const TAKEOVER: Duration = Duration::from_secs(10);

#[test]
fn only_the_recorders_signature_prevents_a_takeover() {
    let sites =
        ["shop-1", "shop-2"].map(|id| site(id, vec![camera("till-1")]).with_gateway(GatewayLine::Lte));
    play(&sites, &STANDBY, |scene| {
        let (cut_off, killed) = (0, 1);
        scene.start()?;
        rotate_key(scene, cut_off)?;
        scene.rig.gateway(cut_off)?.signal("HUP")?; // must not end it
        for site in [cut_off, killed] {
            scene.await_protected(site)?;
            await_testimony(scene, site, "signs")?;
        }

        scene.rig.sites[cut_off].cable.cut()?;
        let cut = wire::clock::wall();
        kill_and_await_takeover(scene, killed)?;
        scene.await_recorded(Side::Site, cut_off, cut, LONG_S)?;
        let why = scene.why(cut_off)?;
        ensure!(
            scene.authority_changes(cut_off)? == 0 && why["verdict"]["telling"]["line"] == "Isolated",
            "{why:#}"
        );
        ensure!(
            why["recording"]["cameras"][0]["cause"] == "no_contact",
            "it must not be called down: {why:#}"
        );

        kill_and_await_takeover(scene, cut_off)
    });
}

fn kill_and_await_takeover(scene: &mut Scene, site: usize) -> anyhow::Result<()> {
    scene.rig.kill_agent(site)?;
    let took = scene
        .await_authority(site, "the standby has authority", |life| life["Standby"]["mode"] == "Recording")?;
    println!("taken over after {took:?}");
    ensure!(took < TAKEOVER, "it took {took:?}: {:#}", scene.why(site)?);
    await_testimony(scene, site, "machine_only")?;
    scene.await_recorded(Side::Hub, site, wire::clock::wall(), 1.0).map(drop)
}

fn await_testimony(scene: &Scene, site: usize, response: &str) -> anyhow::Result<Duration> {
    wait_until(&format!("the gateway reports `{response}`"), PATIENCE, || {
        Ok(scene.why(site)?["witnesses"][0]["recorder"] == response)
    })
}

/// Replaces the recorder's key, and waits until the gateway has pinned the new one.
fn rotate_key(scene: &mut Scene, site: usize) -> anyhow::Result<Duration> {
    let (agent, config) = (programs::sibling_binary("site-agent")?, scene.rig.sites[site].config.clone());
    let gateway_key = |options: &[&str]| {
        let output =
            Command::new(&agent).args(["gateway-key", "--config"]).arg(&config).args(options).output()?;
        ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        Ok(String::from_utf8(output.stdout)?.trim().to_owned())
    };
    let old = gateway_key(&[])?;
    gateway_key(&["--rotate"])?;
    wait_until("the gateway has pinned the new key", PATIENCE, || {
        let key = gateway_key(&[])?;
        Ok(key != old && scene.rig.gateway(site)?.run(&["status"])?.contains(&key))
    })
}
