//! Whoever follows the pages in their order gets an installation that is quiet. Only names and addresses are replaced, so every
//! wait has its default. The browser's steps are in `ops/web/browser/guide.spec.ts`.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, bail, ensure};
use holdfast_tests::browser;
use holdfast_tests::http_receiver::HttpReceiver;
use holdfast_tests::mail_server::{MAIL_PASSWORD, MailServer};
use nix::sched::{CloneFlags, setns};
use serde_json::json;
use testbed::machine::Machine;
use testbed::rig::wait_until;

use super::branch::Branch;
use super::machines::{HUB_ADDRESS, await_success, eventually, hub_machine, run_typing};
use super::page::{ALERTS, DRILLS, INSTALL, STANDBY, TRY};
use super::shop::{PASSWORD, Shop};

const PING: &str = "/TOKEN";
/// Pings are a minute apart, so this many span two minutes. That is twice the time after which a problem is reported.
const QUIET_PINGS: usize = 3;
/// Whether the disks are large enough is judged once a camera has been recorded for ten minutes.
const ROOM_IS_JUDGED: Duration = Duration::from_secs(11 * 60);
const TEST_SUBJECT: &str = "Holdfast: a test from node";
/// It is sent if the test runs at seven in the morning.
const REPORT_SUBJECT: &str = "Holdfast report for";

#[test]
#[ignore = "long: five machines, four drills and a browser; ops/test.sh --long"]
fn the_pages_to_start_with_and_a_later_shop_raise_no_alarm() -> anyhow::Result<()> {
    let dir = tempfile::tempdir()?;
    let hub = hub_machine(dir.path())?;
    let first = Shop::build(dir.path(), 1, &hub)?;
    let later = Shop::build(dir.path(), 2, &hub)?;
    let branch = Branch::build(dir.path(), &hub)?;
    // The mail server, the service that takes pings and the browser are in the hub's network.
    setns(hub.network()?.namespace()?, CloneFlags::CLONE_NEWNET)?;
    let mail = MailServer::start(dir.path())?;
    let pings = HttpReceiver::start()?;

    let began = wire::clock::now();
    let done = |step: &str| eprintln!("{:4} s  {step}", began.elapsed().as_secs());
    let await_well = |step: &str| {
        await_success(&hub, "holdfast status").with_context(|| format!("after {step}")).map(|_| done(step))
    };
    try_it(&hub)?;
    done("try.md");
    install(&hub, &first)?;
    await_well("install.md")?;
    let installed = wire::clock::now();
    // The branch isn't protected before it has its gateway, and the status says so.
    branch.roll_out(&hub)?;
    done("fleet.md");
    use_standby(&hub)?;
    done("standby.md");
    branch.add_gateway(&hub)?;
    await_well("gateway.md")?;
    branch.pair(&hub)?;
    await_well("pairs.md")?;
    set_up_alerts(&hub, &mail, &pings)?;
    await_well("alerts.md")?;
    drill(&hub)?;
    await_well("drills.md")?;
    later.add(&hub)?;
    await_well("the later shop")?;

    let machines = [&hub, &first.machine, &later.machine, &branch.recorder, &branch.second];
    stay_well(&machines, &pings, installed + ROOM_IS_JUDGED)?;
    done("the quiet minutes");
    open_every_page(&hub, dir.path())?;
    done("the web interface");
    let mut alerts = mail.mails()?;
    alerts.retain(|mail| ![TEST_SUBJECT, REPORT_SUBJECT].iter().any(|start| mail.subject.starts_with(start)));
    ensure!(alerts.is_empty(), "{:#?}", Vec::from_iter(alerts.iter().map(|mail| &mail.text)));
    Ok(())
}

/// With the program from the hub's package, and the options for a script.
fn try_it(hub: &Machine) -> anyhow::Result<()> {
    let [command] = TRY.blocks()?;
    let command = command.trim().replace("10.0.0.5/stream1", "10.7.1.9:8554/till");
    let command = TRY.inline("dpkg-deb")?.replace("holdfast try", &command);
    run_typing(hub, &format!("{command} {}", TRY.inline("--for")?), PASSWORD).map(drop)
}

fn install(hub: &Machine, shop: &Shop) -> anyhow::Result<()> {
    let [start_hub, _, _, _, _, check, limit] = INSTALL.blocks()?;
    hub.run(&start_hub)?;
    hub.run("rm -r holdfast-authority")?;
    shop.add(hub)?;
    await_success(hub, &check)?;
    hub.run(&limit).map(drop)
}

/// Of the page's table, `relocate` needs a second node, and `maintenance` would keep alerts back.
fn use_standby(hub: &Machine) -> anyhow::Result<()> {
    for commands in STANDBY.blocks::<2>()? {
        hub.run(&commands)?;
    }
    let why = "holdfast why shop-1 --json";
    hub.run(STANDBY.inline("holdfast failover")?)?;
    eventually(hub, why, |why| why["known"]["life"].is_object())?;
    await_success(hub, STANDBY.inline("holdfast failback")?)?;
    eventually(hub, why, |why| why["known"]["life"] == "Home")
}

fn set_up_alerts(hub: &Machine, mail: &MailServer, pings: &HttpReceiver) -> anyhow::Result<()> {
    // The machine trusts the mail server as it would trust a public one.
    hub.copy(&mail.certificate(), "/usr/local/share/ca-certificates/mail.crt")?;
    hub.run("update-ca-certificates")?;
    let [rule, save_password, apply, test, ping, report] = ALERTS.blocks()?;
    configure(hub, &rule.replace("smtp.example.com", &mail.address().to_string()))?;
    run_typing(hub, &save_password, MAIL_PASSWORD)?;
    hub.run(&apply)?;
    await_success(hub, &test)?;
    let mails = mail.mails_to("ops@example.com")?;
    ensure!(mails.iter().any(|mail| mail.subject.starts_with(TEST_SUBJECT)), "no test message: {mails:?}");
    configure(hub, &ping.replace("https://ping.example.com", &pings.url("")))?;
    configure(hub, &report)?;
    hub.run(&apply).map(drop)
}

fn configure(hub: &Machine, sections: &str) -> anyhow::Result<()> {
    hub.run(&format!("cat >> /etc/holdfast/hub.toml <<'END'\n{sections}END")).map(drop)
}

/// Each drill of the page's table, and then the weekly one.
fn drill(hub: &Machine) -> anyhow::Result<()> {
    let [command, weekly] = DRILLS.blocks()?;
    let shadow = DRILLS.inline("--shadow")?;
    for option in [shadow, "", DRILLS.inline("--kind wan")?, DRILLS.inline("--kind site")?] {
        hub.run(&command.replace(shadow, option))?;
        await_success(hub, "holdfast status").with_context(|| format!("after the drill `{option}`"))?;
    }
    configure(hub, &weekly)?;
    hub.run("dc-hub check && systemctl reload dc-hub").map(drop)
}

/// The status succeeds at every machine, whenever it is asked during [`QUIET_PINGS`] and until `end`.
fn stay_well(machines: &[&Machine], pings: &HttpReceiver, end: Instant) -> anyhow::Result<()> {
    machines.iter().try_for_each(|machine| await_success(machine, "holdfast status").map(drop))?;
    let enough = pings.requests(PING).len() + QUIET_PINGS;
    let mut failure = None;
    wait_until("the hub has pinged", ROOM_IS_JUDGED, || {
        failure = machines.iter().find_map(|machine| machine.run("holdfast status").err());
        Ok(failure.is_some() || (pings.requests(PING).len() >= enough && wire::clock::now() >= end))
    })?;
    failure.map_or(Ok(()), Err)
}

fn open_every_page(hub: &Machine, dir: &Path) -> anyhow::Result<()> {
    let [_, _, _, _, _, check, _] = INSTALL.blocks()?;
    let printed = hub.run(&check)?;
    let link = printed.split_whitespace().find(|word| word.contains("/welcome#")).context("a link")?;
    let hosts = dir.join("hosts");
    std::fs::write(&hosts, format!("127.0.0.1 localhost\n{HUB_ADDRESS} hub.example.com\n"))?;
    let rig = json!({ "hub": "https://hub.example.com:8443", "link": link, "hosts": hosts });
    browser::run_described("guide", dir, rig, None, |action| bail!("unknown action `{action}`"))
}
