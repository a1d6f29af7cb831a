//! Drills through the command line: a recorder failure, as a shadow drill and for real, and a cut link.

use std::process::Command;

use anyhow::{Context, ensure};
use holdfast_tests::account::stop_and_verify_merged;
use holdfast_tests::cluster;
use holdfast_tests::scene::{PATIENCE, QUICK, STANDBY, Scene, Side, camera, play, site};
use serde_json::{Value, json};
use testbed::rig::{Settings, programs, wait_until};

/// A long failback delay, which a drill must bypass.
const LATE: Settings = Settings { failback_s: QUICK.failback_s, ..STANDBY };
/// A generous limit for a takeover, even on a busy machine.
const TAKEOVER_MS: u64 = 20_000;

#[test]
fn a_shadow_drill_of_all_sites_shows_takeovers_and_touches_nothing() {
    let two =
        [site("shop-1", vec![camera("till-1"), camera("door-1")]), site("shop-2", vec![camera("till-1")])];
    play(&two, &LATE, |scene| {
        start(scene)?;
        let began = wire::clock::wall();
        let response = drill(scene, &["--all", "--shadow", "--for", "12s"])?;
        ensure!(
            response["ok"] == true && response["cameras"] == 3 && response["frames_lost"] == 0,
            "{response:#}"
        );
        let reports = response["reports"].as_array().cloned().unwrap_or_default();
        ensure!(reports.len() == 2, "{response:#}");
        for report in &reports {
            ensure!(report["course"]["verdict"] == "recorder-lost" && report["shadow"] == true, "{report:#}");
            for camera in report["cameras"].as_array().into_iter().flatten() {
                let gap = camera["gap_ms"].as_u64().context("a camera has a gap")?;
                ensure!((1..TAKEOVER_MS).contains(&gap), "{camera:#}");
                ensure!(camera["frames"]["compared"].as_u64() > Some(50), "{camera:#}");
            }
        }
        let now = wire::clock::wall();
        for (index, of) in two.iter().enumerate() {
            ensure!(
                scene.authority_changes(index)? == 2,
                "authority moved {} times",
                scene.authority_changes(index)?
            );
            let known = scene.why(index)?["known"].clone();
            ensure!(known["life"] == "Home" && known["drill"].is_null(), "{known:#}");
            for camera in &of.cameras {
                let coverage = scene.coverage(Side::Site, index, &camera.id, (began, now))?;
                ensure!(coverage["gaps_s"] == 0.0, "{coverage:#}");
            }
            scene.await_acked(index, (began, now))?;
        }
        let metrics = metrics(scene)?;
        let age = metrics
            .lines()
            .find(|line| line.starts_with("holdfast_drill_last_good_age_seconds{site=\"shop-2\"} "));
        let age = age.and_then(|line| line.rsplit(' ').next()?.parse::<u64>().ok());
        ensure!(age.is_some_and(|age| (12..300).contains(&age)), "{metrics}");
        ensure!(metrics.contains("holdfast_drill_last_ok{site=\"shop-1\",kind=\"recorder\"} 1"), "{metrics}");
        stop_and_verify_merged(scene)?.iter().try_for_each(|account| {
            ensure!(account.holes.is_empty(), "{}: {:?}", account.camera, account.holes);
            Ok(())
        })
    });
}

/// The drill's report excludes the standby's footage from before the failback, and the time in between.
#[test]
fn a_drill_report_excludes_the_preceding_failback() {
    play(&[site("shop-1", vec![camera("till-1")])], &STANDBY, |scene| {
        start(scene)?;
        scene.rig.kill_agent(0)?;
        let is_recording = |life: &Value| life["Standby"]["mode"] == "Recording";
        scene.await_authority(0, "the standby has authority", is_recording)?;
        scene.await_recorded(Side::Hub, 0, wire::clock::wall(), 3.0)?;
        scene.rig.start_agent(0)?;
        scene.await_authority(0, "authority is back home", |life| life == "Home")?;
        let response = drill(scene, &["shop-1", "--shadow", "--for", "15s"])?;
        ensure!(response["ok"] == true && response["frames_lost"] == 0, "{response:#}");
        let (report, camera) = (&response["reports"][0], &response["reports"][0]["cameras"][0]);
        let missing = camera["frames_missing"].as_f64().zip(camera["gap_ms"].as_f64());
        let is_frame_rate = |(frames, ms): (f64, f64)| (2.0..60.0).contains(&(1000.0 * frames / ms));
        ensure!(missing.is_some_and(is_frame_rate) && report["steps"][2]["name"] == "record", "{report:#}");
        Ok(())
    });
}

#[test]
fn scheduled_drills_run() {
    play(&[site("shop-1", vec![camera("till-1")])], &LATE, |scene| {
        let file = scene.file("installation/hub/hub.toml");
        let config = std::fs::read_to_string(&file).context("the hub's configuration")?;
        std::fs::write(&file, config + "\n[[drill]]\nlength_s = 10\n").context("plan a drill")?;
        start(scene)?;
        let mut good = Value::Null;
        wait_until("the planned drill is told of", PATIENCE, || {
            good = scene.rig.hub()?.get("/drills")?["drills"][0].clone();
            // It is listed a moment before it has been measured.
            Ok(good["ok"].is_boolean())
        })?;
        ensure!(good["ok"] == true && good["by"] == "schedule" && good["shadow"] == true, "{good:#}");
        Ok(())
    });
}

#[test]
fn a_real_drill_stops_the_recorder_and_fails_back_automatically() {
    play(&[site("shop-1", vec![camera("till-1")])], &LATE, |scene| {
        start(scene)?;
        let began = wire::clock::wall();
        let response = drill(scene, &["shop-1", "--for", "12s"])?;
        ensure!(response["ok"] == true && response["reports"][0]["shadow"] == false, "{response:#}");
        let gap = response["gap_ms"]["max"].as_u64().context("there is a gap")?;
        ensure!((1..TAKEOVER_MS).contains(&gap), "{response:#}");
        let back = wire::clock::wall();
        scene.await_recorded(Side::Site, 0, back, 3.0)?;
        let coverage = scene.coverage(Side::Site, 0, "till-1", (began, back))?;
        let spans = coverage["spans"].as_array().cloned().unwrap_or_default();
        let drilled = |span: &&Value| span["detail"].as_str().is_some_and(|detail| detail.contains("drill"));
        ensure!(spans.iter().filter(drilled).count() > 0, "the site says nothing of the drill: {coverage:#}");
        scene.await_acked(0, (began, wire::clock::wall()))?;
        for account in stop_and_verify_merged(scene)? {
            ensure!(account.holes.len() == 1, "{}: {:?}", account.camera, account.holes);
        }
        Ok(())
    });
}

/// The request goes to a node that doesn't keep the site's vault and dies right away. The drill is in the control log, so
/// the vault's node follows it, measures it and publishes the result.
#[test]
#[ignore = "long"]
fn a_drill_survives_the_loss_of_the_node_that_accepted_it() {
    cluster::play(3, 1, |cluster| {
        cluster.await_home(0)?;
        let keeper = cluster.vault_node(0)?;
        // Avoid the leader: its death ends a drill, which another test covers.
        let leader = cluster.leader()?;
        let asked = (0..3).find(|hub| *hub != keeper && *hub != leader).context("a third node")?;
        let body = json!({ "sites": ["shop-1"], "kind": "recorder", "shadow": true, "length_s": 30, "by": "tester" });
        let came = cluster.hubs[asked].post("/drills", &body)?;
        let (id, at) = (came["id"].as_str().context("it has a name")?.to_owned(), &came["sites"]["shop-1"]);
        ensure!(at["ok"] == true && at["here"] == false, "{came:#}");
        ensure!(at["vault"] == cluster.hubs[keeper].name.as_str(), "{came:#}");
        cluster.hubs[asked].kill()?;
        let mut response = Value::Null;
        wait_until("the drill is told of", 3 * PATIENCE, || {
            response = cluster.hubs[keeper].get(&format!("/drills/{id}")).unwrap_or_default();
            Ok(response["reports"].as_array().is_some_and(|reports| reports.len() == 1))
        })?;
        ensure!(response["ok"] == true && response["frames_lost"] == 0, "{response:#}");
        for hub in (0..3).filter(|hub| *hub != asked) {
            let good = || {
                let metrics = cluster.hubs[hub].metrics()?;
                Ok(metrics.contains("holdfast_drill_last_ok{site=\"shop-1\",kind=\"recorder\"} 1"))
            };
            wait_until("every node knows that it was good", PATIENCE, good)?;
        }
        cluster.await_node_view((keeper, 0), "authority is home", |known| known["life"] == "Home").map(drop)
    });
}

#[test]
fn a_link_drill_activates_no_standby() {
    play(&[site("shop-1", vec![camera("till-1")])], &STANDBY, |scene| {
        start(scene)?;
        let began = wire::clock::wall();
        let response = drill(scene, &["shop-1", "--kind", "wan", "--for", "30s"])?;
        ensure!(response["ok"] == true, "{response:#}");
        ensure!(response["reports"][0]["course"]["verdict"] == "dark", "{response:#}");
        ensure!(scene.authority_changes(0)? == 0, "authority moved, though the recorder lived");
        scene.await_link(0, true)?;
        scene.await_acked(0, (began, wire::clock::wall()))?;
        let refused = drill(scene, &["shop-1", "--kind", "site"]).err().map(|error| error.to_string());
        ensure!(refused.is_some_and(|why| why.contains("accept the loss")), "a whole site was lost");
        scene.await_protected(0)?;
        let body = json!({ "action": "maintenance", "for_s": 600, "by": "tester" });
        scene.rig.hub()?.post("/sites/shop-1/actions", &body)?;
        let asked = json!({ "sites": ["shop-1"], "kind": "wan", "length_s": 30, "by": "tester" });
        let came = scene.rig.hub()?.post("/drills", &asked)?;
        let says = came["sites"]["shop-1"]["message"].as_str().unwrap_or_default().to_owned();
        ensure!(came["ok"] == false && says.contains("maintenance"), "{came:#}");
        scene
            .rig
            .hub()?
            .post("/sites/shop-1/actions", &json!({ "action": "maintenance", "by": "tester" }))?;
        scene.await_authority(0, "authority is home", |life| life == "Home")?;
        scene.await_acked(0, (began, wire::clock::wall()))?;
        stop_and_verify_merged(scene)?.iter().try_for_each(|account| {
            ensure!(account.holes.is_empty(), "{}: {:?}", account.camera, account.holes);
            Ok(())
        })
    });
}

fn start(scene: &mut Scene) -> anyhow::Result<()> {
    scene.start()?;
    let began = wire::clock::wall();
    (0..scene.rig.sites.len()).try_for_each(|site| {
        scene.await_protected(site)?;
        scene.await_recorded(Side::Hub, site, began, 3.0)
    })
}

fn metrics(scene: &Scene) -> anyhow::Result<String> {
    let token = std::fs::read_to_string(scene.rig.vault.join("http-token")).context("the hub's token")?;
    let request = ureq::get(format!("http://{}/metrics", scene.rig.hub_http));
    let mut answer = request
        .header("Authorization", format!("Bearer {}", token.trim()))
        .call()
        .context("ask for metrics")?;
    answer.body_mut().read_to_string().context("read metrics")
}

/// Runs `holdfast drill … --json` and returns the last line of output, or the error.
fn drill(scene: &Scene, arguments: &[&str]) -> anyhow::Result<Value> {
    let mut command = Command::new(programs::sibling_binary("holdfast")?);
    command.arg("drill").args(arguments).args(["--json", "--by", "tester"]);
    command.args(["--at", &format!("http://{}", scene.rig.hub_http)]);
    command.arg("--token-file").arg(scene.rig.vault.join("http-token"));
    let output = command.output().context("start holdfast drill")?;
    let printed = String::from_utf8_lossy(&output.stdout);
    let response: Value =
        serde_json::from_str(printed.lines().last().unwrap_or_default()).with_context(|| {
            format!("holdfast drill said `{printed}`, and `{}`", String::from_utf8_lossy(&output.stderr))
        })?;
    ensure!(
        output.status.success() == (response["ok"] == true),
        "its exit status is {:?}: {response:#}",
        output.status
    );
    match response["error"].as_str() {
        Some(error) => anyhow::bail!("{error}"),
        None => Ok(response),
    }
}
