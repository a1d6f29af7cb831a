//! `systemctl reload` with cameras that are added, removed and changed, while another is recorded.

use anyhow::{Context, ensure};
use holdfast_tests::account::stop_and_verify;
use holdfast_tests::scene::{PATIENCE, QUICK, STANDBY, Scene, Side, camera, play, site, spans};
use testbed::rig::wait_until;

#[test]
fn cameras_come_and_go_without_a_restart_and_the_others_miss_no_frame() {
    let cameras = ["steady", "leaving", "moving", "arriving", "spare"].map(camera);
    play(&[site("shop-1", cameras.into())], &STANDBY, |scene| {
        let file = scene.rig.sites[0].config.clone();
        let template = std::fs::read_to_string(&file).context("read the configuration")?;
        let with = |ids: &[&str]| cameras_of(&template, ids);
        std::fs::write(&file, with(&["steady", "leaving", "moving"]))?;
        scene.rig.start()?;
        await_recorded_cameras(scene, &["leaving", "moving", "steady"])?;
        let began = wire::clock::wall();
        scene.await_recorded(Side::Hub, 0, began, 4.0)?;

        std::fs::write(&file, with(&["steady"]) + "\n[[camera]\n")?;
        scene.rig.reload_agent(0)?;
        await_log(scene, "the configuration is invalid; keeping the old one")?;

        let moved = with(&["steady", "moving", "arriving"]).replace("/moving\"", "/spare\"");
        std::fs::write(&file, moved.replace("segment_s = 2", "segment_s = 3"))?;
        scene.rig.reload_agent(0)?;
        await_log(scene, "archive.segment_s has changed; the new value takes effect after a restart")?;
        await_recorded_cameras(scene, &["arriving", "moving", "steady"])?;
        wait_until("the hub can stand by for the new camera", PATIENCE, || {
            Ok(scene.why(0)?["protection"].to_string().contains("arriving"))
        })?;
        let reloaded = wire::clock::wall();
        scene.await_recorded(Side::Hub, 0, reloaded, 4.0)?;

        let status = scene.client(Side::Site, 0)?.get("/status")?;
        let steady = &status["streams"]["steady/main"];
        ensure!(steady["connects"] == 1 && steady["holes"] == 0, "{steady:#}");
        ensure!(status["streams"]["moving/main"]["connects"] == 2, "{:#}", status["streams"]);
        let coverage = scene.coverage(Side::Site, 0, "steady", (began, reloaded))?;
        ensure!(spans(&coverage)?.iter().all(|span| span["state"] == "recorded"), "{coverage:#}");
        let coverage = scene.coverage(Side::Site, 0, "leaving", (began, wire::clock::wall()))?;
        let last = spans(&coverage)?.last().context("a timeline has spans")?;
        ensure!(last["state"] == "gap" && last["cause"] == "not_scheduled", "{coverage:#}");
        ensure!(scene.authority_changes(0)? == 0, "the hub took a reload for a failure");
        scene.rig.stop()
    });
}

#[test]
fn an_agent_that_stops_while_it_reconnects_after_a_reload_still_sends_its_last_footage() {
    play(&[site("shop-1", vec![camera("door")])], &QUICK, |scene| {
        scene.start()?;
        scene.await_recorded(Side::Hub, 0, wire::clock::wall(), 2.0)?;
        let (hub, shop) = (&scene.rig.hubs[0], &scene.rig.sites[0]);
        shop.change(|text| text.replace("id = \"door\"\n", "id = \"door\"\npriority = 7\n"))?;
        // So that the new connection can't be ready before the agent has stopped recording.
        hub.freeze()?;
        scene.rig.reload_agent(0)?;
        await_log(scene, "the configuration was reloaded; reconnecting")?;
        std::thread::scope(|threads| {
            let stopping = threads.spawn(|| shop.stop());
            let stopped = await_log(scene, "stopped recording all cameras");
            hub.thaw().and(stopped)?;
            stopping.join().unwrap()
        })?;
        stop_and_verify(scene).map(drop)
    });
}

/// The configuration with only the cameras in `ids`.
fn cameras_of(template: &str, ids: &[&str]) -> String {
    let mut sections = template.split("\n[[camera]]\n");
    let head = sections.next().unwrap_or_default().to_owned();
    let wanted =
        sections.filter(|section| ids.iter().any(|id| section.contains(&format!("id = \"{id}\"\n"))));
    wanted.fold(head, |text, section| text + "\n[[camera]]\n" + section)
}

/// Waits until the hub knows that exactly these cameras are recorded.
fn await_recorded_cameras(scene: &Scene, ids: &[&str]) -> anyhow::Result<()> {
    let recorded = || {
        let status = scene.rig.hub()?.get("/status")?;
        let cameras = status["sites"]["shop-1"]["cameras"].as_array().cloned().unwrap_or_default();
        let mut recorded: Vec<_> =
            cameras.iter().map(|camera| (&camera["stream"], &camera["state"])).collect();
        recorded.sort_by_key(|(stream, _)| stream.to_string());
        let is = |((stream, state), id): (&(&serde_json::Value, &serde_json::Value), &&str)| {
            **stream == format!("{id}/main") && **state == "recording"
        };
        Ok(recorded.len() == ids.len() && recorded.iter().zip(ids).all(is))
    };
    wait_until("the hub knows which cameras are recorded", PATIENCE, recorded).map(drop)
}

fn await_log(scene: &Scene, text: &str) -> anyhow::Result<()> {
    let file = scene.rig.dir().join("logs/shop-1.log");
    let logged = || Ok(std::fs::read_to_string(&file).context("read the agent's log")?.contains(text));
    wait_until("the agent logs what it did", PATIENCE, logged).map(drop)
}
