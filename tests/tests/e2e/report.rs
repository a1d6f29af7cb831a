//! A camera's outage is in the report, and the daily mail arrives once.

use std::io::Read;

use anyhow::{Context, ensure};
use holdfast_tests::mail_server::MailServer;
use holdfast_tests::scene::{PATIENCE, QUICK, Scene, Side, camera, play, site};
use jiff::Timestamp;
use serde_json::json;
use testbed::rig::{eventually, wait_until};

#[test]
fn an_outage_is_reported_and_the_mail_arrives_once() {
    let sites = [site("shop-1", vec![camera("till-1")]), site("shop-2", vec![camera("till-2")])];
    play(&sites, &QUICK, |scene| {
        let (server, began) = (MailServer::start(scene.rig.dir())?, wire::clock::wall());
        scene.start()?;
        scene.await_recorded(Side::Hub, 1, began, 2.0)?;
        scene.rig.kill_cameras(1)?;
        check_outage(scene)?;
        check_scope(scene)?;

        // A moment ago, so that the report is due at once.
        let at = Timestamp::from_microsecond(began.0)?.strftime("%H:%M");
        let sections =
            format!("{}\n[report]\nmail = [\"ops@example.com\"]\nat = \"{at}\"\n", server.section());
        scene.rig.hubs[0].change(|text| format!("{text}{sections}"))?;
        scene.rig.hubs[0].signal("HUP")?;
        await_nothing_due(scene)?;
        scene.rig.kill_hub()?;
        scene.rig.start_hub()?;
        await_nothing_due(scene)?;
        let mails = server.mails()?;
        let [mail] = &mails[..] else { anyhow::bail!("expected one mail: {mails:#?}") };
        ensure!(
            mail.to == ["ops@example.com"] && mail.subject.starts_with("Holdfast report for "),
            "{mail:#?}"
        );
        let file = mail.attachments.values().next().context("the mail has no attachment")?;
        ensure!([&mail.text, &mail.html, file].iter().all(|part| part.contains("shop-2")), "{mail:#?}");
        scene.rig.stop()
    });
}

fn check_outage(scene: &Scene) -> anyhow::Result<()> {
    let hub = scene.rig.hub()?;
    eventually("the site with the dead camera is the worst", PATIENCE, || {
        let report = scene.holdfast(Side::Hub, 0, &["report"])?;
        let [worst, other] = [0, 1].map(|place| &report["sites"][place]);
        let gap = &worst["gaps"][0];
        ensure!(
            report["ok"] == false && worst["site"] == "shop-2" && other["site"] == "shop-1",
            "{report:#}"
        );
        ensure!(gap["cause"] == "camera_down" && gap["ongoing"] == true, "{report:#}");
        ensure!(gap["cameras"] == json!(["till-2"]) && worst["missing_s"].as_f64() > Some(2.0), "{report:#}");
        ensure!(
            worst["recorded_s"].as_f64() >= Some(2.0) && other["storage_days"].as_f64() > Some(0.0),
            "{report:#}"
        );
        Ok(())
    })?;
    hub.put("/sites/shop-2/labels", &json!({ "name": "=1+1" }))?;
    eventually("the CSV has the site's name as text, and the cause", PATIENCE, || {
        let mut file = String::new();
        hub.download("/report.csv")?.1.read_to_string(&mut file)?;
        let row = file.lines().nth(1).unwrap_or_default();
        ensure!(file.starts_with("\u{feff}site,name,") && row.starts_with("shop-2,'=1+1,"), "{file}");
        ensure!(row.contains("camera down"), "{file}");
        Ok(())
    })?;
    for (query, reason) in [("from=1700000000", "at most"), ("site=shop-3", "no site shop-3")] {
        let refusal = hub.get(&format!("/report?{query}")).err().context(query)?;
        ensure!(format!("{refusal:#}").contains(reason), "{query}: {refusal:#}");
    }
    Ok(())
}

fn check_scope(scene: &Scene) -> anyhow::Result<()> {
    let grant = json!({ "role": "viewer", "scope": { "sites": ["shop-1"] } });
    let made = scene.rig.hub()?.post("/tokens", &json!({ "name": "shop", "grants": [grant], "days": 1 }))?;
    std::fs::write(scene.file("token"), made["token"].as_str().context("no token")?)?;
    let viewer =
        ops::client::Client::open(&format!("http://{}", scene.rig.hub_http), &scene.file("token"), PATIENCE)?;
    let report = viewer.get("/report")?.to_string();
    ensure!(report.contains("shop-1") && !report.contains("shop-2"), "{report}");
    Ok(())
}

fn await_nothing_due(scene: &Scene) -> anyhow::Result<()> {
    let waits = || {
        let status = scene.rig.hub()?.get("/status")?;
        let mut workers = status["workers"].as_array().into_iter().flatten();
        Ok(workers.any(|worker| worker["waiting_for"] == "the time of the next report"))
    };
    wait_until("the hub waits for the time of the next report", PATIENCE, waits).map(drop)
}
