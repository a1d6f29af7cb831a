//! From an alert mail to the playing moment, at three nodes of which one is dead. The browser's steps are in
//! `ops/web/browser/alert-mail.spec.ts`.

use std::fs;

use anyhow::{Context, ensure};
use holdfast_tests::browser;
use holdfast_tests::mail_server::{MailServer, ReceivedMail};
use holdfast_tests::scene::{PATIENCE, STANDBY, site};
use serde_json::json;
use testbed::rig::{CameraPlan, Rig, RigPlan, eventually};

const NAME: &str = "Köln <b>Süd";
const RULES: &str = "[[alert]]\nmail = [\"guard@example.com\"]\nevents = [\"door\"]\n\
                     [[alert]]\nmail = [\"manager@example.com\"]\nkinds = [\"standby_records\"]\nafter_s = 2\n";

#[test]
#[ignore = "long: three nodes, a browser and a takeover; ops/test.sh --long"]
fn a_mail_leads_to_the_playing_moment_with_one_of_three_nodes_dead() {
    browser::isolate_network();
    let mut dir = tempfile::Builder::new().prefix("holdfast-alert-mail-").tempdir().unwrap();
    let camera = CameraPlan::new("till-1", "size=320x180,fps=10,gop=10,kbit=200,clock=1");
    let rig =
        Rig::with_plan(dir.path(), RigPlan::new(3, vec![site("shop-1", vec![camera])], STANDBY)).unwrap();
    if let Err(error) = story(&rig) {
        dir.disable_cleanup(true);
        rig.print_logs();
        panic!("{error:#}");
    }
}

fn story(rig: &Rig) -> anyhow::Result<()> {
    let server = MailServer::start(rig.dir())?;
    rig.hubs.iter().try_for_each(|node| node.change(|text| format!("{text}{}{RULES}", server.section())))?;
    rig.sites[0].change(|text| {
        text.replace("\n#time_zone = ", "\ntime_zone = ").replace("\nname = \"till-1\"", "\nname = \"Tür\"")
    })?;
    rig.start()?;
    await_protected(rig, 0, "")?;
    rig.hubs[0].ask(|client| client.put("/sites/shop-1/labels", &json!({ "name": NAME })))?;
    // Without an object store, only the keeper has the footage.
    let (leader, keeper) = (rig.leader()?, rig.keeper(0)?);
    let dead = if leader == keeper { (keeper + 1) % 3 } else { leader };
    rig.hubs[dead].kill()?;
    await_protected(rig, keeper, &rig.hubs[dead].name)?;

    let event = rig.hubs[keeper].post("/sites/shop-1/cameras/till-1/events", &json!({ "kind": "door" }))?;
    let start_us = event["event"]["start_us"].as_i64().with_context(|| format!("no start in {event}"))?;
    let mail = receive(&server, "guard@example.com")?;
    let there =
        jiff::Timestamp::from_microsecond(start_us)?.in_tz("Europe/Berlin")?.strftime("%T %Z").to_string();
    ensure!(mail.subject == format!("Event: door at {NAME}, camera Tür, {there}"), "{mail:#?}");
    ensure!(mail.text.contains(&format!("{there} (Europe/Berlin)")), "{mail:#?}");
    fs::write(rig.dir().join("event.html"), mail.html)?;
    fs::write(rig.dir().join("event-us"), start_us.to_string())?;

    let living = Vec::from_iter((0..3).filter(|node| *node != dead).map(|node| rig.hubs[node].url()));
    let described =
        json!({ "hub": rig.hubs[keeper].url(), "tokenFile": rig.hubs[keeper].token_file(), "nodes": living });
    browser::run_described("alert-mail", rig.dir(), described, None, |_| {
        rig.kill_agent(0)?;
        let mail = receive(&server, "manager@example.com")?;
        let subject = format!("Warning: the recorder at {NAME} is down; a standby records 1 camera");
        ensure!(mail.subject == subject && mail.text.contains("(Europe/Berlin)"), "{mail:#?}");
        Ok(fs::write(rig.dir().join("recorder.html"), mail.html)?)
    })
}

fn await_protected(rig: &Rig, node: usize, not_by: &str) -> anyhow::Result<()> {
    eventually("the site is protected", PATIENCE, || {
        let why = rig.why(node, 0)?;
        let has_standby = why["known"]["placement"].as_str().is_some_and(|host| host != not_by);
        ensure!(has_standby && why["protection"]["shop-1/till-1"] == "Protected", "{why:#}");
        Ok(())
    })
}

fn receive(server: &MailServer, address: &str) -> anyhow::Result<ReceivedMail> {
    eventually("the mail arrives", PATIENCE, || server.mails_to(address)?.pop().context("there is none"))
}
