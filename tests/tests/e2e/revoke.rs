//! A revoked hub node is disconnected by nodes and sites, its vote no longer counts, and every password that it may have
//! known must be changed.

use std::time::Duration;

use anyhow::{Context, ensure};
use holdfast_tests::cluster::{Cluster, play};
use holdfast_tests::scene::PATIENCE;
use serde_json::{Value, json};
use testbed::rig::wait_until;

/// The limit for "immediately" on a busy machine.
const AT_ONCE: Duration = Duration::from_secs(10);

#[test]
fn a_revoked_node_is_cut_off_and_its_passwords_must_be_changed() {
    play(3, 1, |cluster| {
        log_in(cluster, None, "secret")?;
        restart(cluster)?;
        let keeper = cluster.vault_node(0)?;
        let gone = (0..3)
            .find(|hub| *hub != keeper && Ok(*hub) != cluster.leader().map_err(drop))
            .context("a third")?;
        let (name, asked) = (cluster.hubs[gone].name.clone(), keeper);
        let request =
            |dry_run| json!({ "action": "revoke", "name": name, "by": "tester", "dry_run": dry_run });

        let refused = json!({ "action": "revoke", "name": cluster.hubs[keeper].name, "by": "tester" });
        let refused =
            cluster.hubs[asked].post("/nodes", &refused).err().context("the vault's keeper was revoked")?;
        ensure!(format!("{refused:#}").contains("stores the footage"), "{refused:#}");
        let response = cluster.hubs[asked].post("/nodes", &request(true))?;
        let says = response["message"].as_str().unwrap_or_default();
        ensure!(says.starts_with("would: ") && says.contains("shop-1"), "{response:#}");
        ensure!(
            control(cluster, asked)?["sites"]["shop-1"]["new_passwords"].is_null(),
            "a dry run did something"
        );

        let response = cluster.hubs[asked].post("/nodes", &request(false))?;
        ensure!(response["message"].as_str().is_some_and(|says| says.contains("shop-1")), "{response:#}");
        let took = wait_until("the site beats to two nodes, and to no third", PATIENCE, || {
            let voters = cluster.sites[0].get("/status")?["voters"].clone();
            let heard =
                voters.as_object().context("voters")?.iter().filter(|(_, voter)| voter["over"].is_string());
            let heard: Vec<_> = heard.map(|(node, _)| node.clone()).collect();
            Ok(heard.len() == 2 && !heard.contains(&name))
        })?;
        ensure!(took < AT_ONCE, "it beat on to it for {took:?}");
        wait_until("nobody talks to it", PATIENCE, || {
            Ok(cluster.hubs[gone].get("/status")?["control_log"]["no_majority"] == true)
        })?;
        for hub in (0..3).filter(|hub| *hub != gone) {
            let control = control(cluster, hub)?;
            ensure!(control["hosts"][&name]["revoked"] == true, "{control:#}");
            ensure!(
                control["quorum"].as_str().is_some_and(|words| words.starts_with("2 voters")),
                "{control:#}"
            );
            let exposed = &control["sites"]["shop-1"]["new_passwords"];
            ensure!(exposed["nodes"] == json!([name]), "{control:#}");
            ensure!(metric(cluster, hub)? == Some(1), "the metric says otherwise");
        }
        let again = json!({
            "action": "add", "node": 9, "name": name, "address": "198.19.200.9:7443", "by": "tester", "two_voters": true,
        });
        let again = cluster.hubs[asked].post("/nodes", &again).err().context("it was let in again")?;
        ensure!(format!("{again:#}").contains("permanently revoked"), "{again:#}");

        // The revoked node gets no further log entries, and takeovers still work.
        await_protected(cluster, asked, gone)?;
        cluster.sites[0].kill()?;
        let standby = cluster.await_standby((asked, 0))?;
        ensure!(standby != gone, "the revoked node stands by");
        log_in(cluster, Some("secret"), "changed")?;
        cluster.start_agent(0)?;
        wait_until("the new passwords are noticed", PATIENCE, || {
            Ok(control(cluster, asked)?["sites"]["shop-1"]["new_passwords"].is_null())
        })?;
        ensure!(metric(cluster, asked)? == Some(0), "the metric says otherwise");
        wait_until("authority is home", PATIENCE, || Ok(cluster.why(asked, 0)?["known"]["life"] == "Home"))?;
        Ok(())
    });
}

/// The leader can't be asked to revoke itself, yet every decision goes through it until it is cut off.
#[test]
fn the_node_that_leads_can_be_revoked() {
    play(3, 1, |cluster| {
        let gone = cluster.leader()?;
        let asked = (gone + 1) % 3;
        let name = cluster.hubs[gone].name.clone();
        let request = json!({ "action": "revoke", "name": name, "by": "tester", "lost": true });
        let response = cluster.hubs[asked].post("/nodes", &request)?;
        ensure!(
            response["message"].as_str().is_some_and(|says| says.contains("no camera passwords")),
            "{response:#}"
        );
        wait_until("both others know", PATIENCE, || {
            let knows = |hub: usize| {
                let control = control(cluster, hub)?;
                let two = control["quorum"].as_str().is_some_and(|words| words.starts_with("2 voters"));
                anyhow::Ok(two && control["hosts"][&name]["revoked"] == true)
            };
            let others = (0..3).filter(|hub| *hub != gone).map(knows);
            Ok(!others.collect::<anyhow::Result<Vec<_>>>()?.contains(&false))
        })?;
        let again = cluster.hubs[asked].post("/nodes", &request).err().context("it was revoked twice")?;
        ensure!(format!("{again:#}").contains("revoked already"), "{again:#}");
        await_protected(cluster, asked, gone)?;
        cluster.sites[0].kill()?;
        let standby = cluster.await_standby((asked, 0))?;
        ensure!(standby != gone, "the revoked node stands by");
        cluster.start_agent(0)?;
        wait_until("authority is home", PATIENCE, || Ok(cluster.why(asked, 0)?["known"]["life"] == "Home"))?;
        Ok(())
    });
}

/// Waits until the site has a standby again, at one of the nodes that are left.
fn await_protected(cluster: &Cluster, asked: usize, gone: usize) -> anyhow::Result<()> {
    let protected = |hub: usize| {
        let cameras = cluster.why(hub, 0)?["protection"].as_object().cloned().unwrap_or_default();
        anyhow::Ok(!cameras.is_empty() && cameras.values().all(|how| how == "Protected"))
    };
    wait_until("the site is at home and protected", PATIENCE, || {
        let why = cluster.why(asked, 0)?;
        let well = why["known"]["life"] == "Home" && why["verdict"]["telling"]["line"] == "Well";
        let left: Vec<_> = (0..cluster.hubs.len()).filter(|hub| *hub != gone).collect();
        Ok(well && left.into_iter().map(protected).collect::<anyhow::Result<Vec<_>>>()?.contains(&true))
    })
    .map(drop)
}

/// Restarts the site's agent with the current configuration.
fn restart(cluster: &mut Cluster) -> anyhow::Result<()> {
    cluster.sites[0].kill()?;
    cluster.start_agent(0)?;
    let known = |site: &Value| site["known"]["log_ins_since"].is_number();
    wait_until("the log knows of the log-in", PATIENCE, || Ok(known(&cluster.why(0, 0)?)))?;
    cluster.await_home(0)
}

/// Adds credentials to the site's configuration. The camera doesn't require them.
fn log_in(cluster: &Cluster, before: Option<&str>, password: &str) -> anyhow::Result<()> {
    let file = &cluster.sites[0].config;
    let text = std::fs::read_to_string(file).context("read the configuration")?;
    let line = |password: &str| format!("username = \"viewer\"\npassword = \"{password}\"\n");
    let text = match before {
        Some(before) => text.replace(&line(before), &line(password)),
        None => text + &line(password),
    };
    std::fs::write(file, text).context("write the configuration")
}

fn control(cluster: &Cluster, hub: usize) -> anyhow::Result<Value> {
    cluster.hubs[hub].get("/control")
}

fn metric(cluster: &Cluster, hub: usize) -> anyhow::Result<Option<u64>> {
    let text = cluster.hubs[hub].metrics()?;
    let line = text
        .lines()
        .find_map(|line| line.strip_prefix("holdfast_site_needs_new_passwords{site=\"shop-1\"} "));
    Ok(line.and_then(|value| value.parse().ok()))
}
