use anyhow::{Context, ensure};
use holdfast_tests::scene::{PATIENCE, STANDBY, Scene, Side, camera, play, site};
use serde_json::Value;
use testbed::rig::{GatewayLine, wait_until};

use super::{MINUTE, await_log, await_renewal, backdate_certificate, fails_with, is_fresh, run};

#[test]
fn a_gateway_joins_renews_and_is_revoked_alone_and_with_its_site() {
    let sites = [site("shop-1", vec![camera("till-1")]).with_gateway(GatewayLine::Wan)];
    play(&sites, &STANDBY, |scene| {
        scene.start()?;
        let gateway = scene.rig.gateway(0)?;
        let (config, log) = (gateway.config.clone(), gateway.log.clone());
        let certificate = config.with_file_name("certificates/gateway.pem");
        let restart_expired = |scene: &mut Scene| {
            scene.rig.gateway(0)?.kill()?;
            backdate_certificate(&certificate, scene.rig.hub_config(), wire::clock::wall() - 60 * MINUTE)?;
            scene.rig.gateway(0)?.start()
        };
        restart_expired(scene)?;
        await_renewal(&certificate)?;
        scene.await_protected(0)?;
        scene.rig.kill_agent(0)?;

        fails_with(holdfast(scene, "gateway add shop-2 nas-1"), "no key for the current recorder")?;
        fails_with(holdfast(scene, "gateway revoke shop-1 nas-2"), "has no gateway nas-2")?;
        revoke_while_recording(scene, "gateway revoke shop-1 nas-1")?;
        restart_expired(scene)?;
        await_log(&log, "hub-1 refused: gateway nas-1 of site shop-1 is revoked")?;
        ensure!(!is_fresh(&certificate)?, "a revoked certificate was renewed");

        // It joins again while the recorder is dead. Mistakes don't spend the token.
        let invitation = holdfast(scene, "gateway add shop-1 nas-1")?;
        let line = invitation["command"].as_str().context("a command")?;
        let (without_key, key) = line.split_once(" --recorder-key ").context("a key")?;
        let as_site = without_key.replace("holdfast-gateway", "site-agent");
        fails_with(run(&as_site, &scene.file("thief/site.toml")), "the token is for gateway shop-1/nas-1")?;
        fails_with(run(line, &config), "stop it first")?;
        scene.rig.gateway(0)?.stop()?;
        fails_with(run(&line.replace(key, &"0".repeat(64)), &config), "trusts another recorder")?;
        run(line, &config)?;
        ensure!(scene.rig.gateway(0)?.run(&["status"])?.contains("till-1/main"), "it forgot its list");
        fails_with(run(line, &config), "already used")?;
        scene.rig.gateway(0)?.start()?;
        revoke_while_recording(scene, "revoke shop-1")?;
        fails_with(holdfast(scene, "gateway add shop-1 nas-1"), "no key for the current recorder")?;
        scene.rig.stop()
    });
}

/// Checks by the camera's own log that the stream ends within a second.
fn revoke_while_recording(scene: &mut Scene, command: &str) -> anyhow::Result<()> {
    scene.await_recorded(Side::Hub, 0, wire::clock::wall(), 1.0)?;
    holdfast(scene, command)?;
    let (revoked, log) = (wire::clock::wall(), scene.rig.sites[0].camera_logs.join("till-1.log"));
    wait_until("the camera has been idle for a second", PATIENCE, || {
        let last = wire::UnixMicros(testbed::oracle::read_log(&log)?.last().context("a frame")?.wall_us);
        ensure!(last.since(revoked).as_secs() < 1, "the camera still sends after `{command}`");
        Ok(wire::clock::wall().since(last).as_secs() >= 1)
    })?;
    let gateway = scene.rig.gateway(0)?;
    let is_saved = || Ok(gateway.run(&["status"])?.contains("says that this gateway is revoked"));
    wait_until("the gateway has saved its revocation", PATIENCE, is_saved).map(drop)
}

fn holdfast(scene: &Scene, arguments: &str) -> anyhow::Result<Value> {
    let answer = scene.holdfast(Side::Hub, 0, &arguments.split(' ').collect::<Vec<_>>())?;
    ensure!(answer["ok"] == true, "{answer}");
    Ok(answer)
}
