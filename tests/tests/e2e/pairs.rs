//! Pairs at a hub of three nodes of which one is dead: the others answer alike, and never call a pair well that isn't.

use std::time::Duration;

use anyhow::{Context, ensure};
use holdfast_tests::scene::{STANDBY, camera};
use ops::client::Client;
use serde_json::{Value, json};
use testbed::rig::{Daemon, Pair, PairPlan, Rig, RigPlan, eventually};

const PATIENCE: Duration = Duration::from_secs(60);
const PARTNER: &str = "/sites/shop-a/partner";

/// The sites are not paired yet, and the node that kept the first one is dead.
struct Hub {
    rig: Rig,
}

fn play(story: impl FnOnce(&Hub) -> anyhow::Result<()>) {
    let mut dir = tempfile::Builder::new().prefix("holdfast-pairs-").tempdir().expect("make a folder");
    let sites = PairPlan::new(vec![camera("till-1"), camera("till-2")]).sites().expect("plan the sites");
    let rig = Rig::with_plan(dir.path(), RigPlan::new(3, sites.into(), STANDBY)).expect("install");
    let hub = Hub { rig };
    if let Err(error) = hub.start().and_then(|()| story(&hub)) {
        dir.disable_cleanup(true);
        hub.rig.print_logs();
        panic!("{error:#}");
    }
}

impl Hub {
    fn start(&self) -> anyhow::Result<()> {
        self.rig.prepare_pair(Pair::FIRST)?;
        self.rig.start()?;
        eventually("the hub knows both sites, and the cameras of the first", PATIENCE, || {
            let asked = json!({ "partner": { "site": "shop-b", "cameras": ["till-9"] }, "dry_run": true });
            let answer = self.rig.hubs[0].ask(|client| client.put(PARTNER, &asked));
            let error = answer.err().map(|error| format!("{error:#}")).unwrap_or_default();
            ensure!(error.contains("no camera `till-9`") && !error.contains("neither"), "{error}");
            Ok(())
        })?;
        self.rig.hubs[eventually("a node keeps the site", PATIENCE, || self.rig.keeper(0))?].kill().map(drop)
    }

    fn living(&self) -> Vec<&Daemon> {
        self.rig.hubs.iter().filter(|node| node.is_running()).collect()
    }

    /// Repeats it until a leader is elected.
    fn set_partner(&self, node: usize, partner: &Value) -> anyhow::Result<Value> {
        let (node, asked) = (self.living()[node], json!({ "partner": partner }));
        eventually("the pair is set", PATIENCE, || node.ask(|client| client.put(PARTNER, &asked)))
    }

    /// Waits until `/pairs` and `/status` of both nodes are the same, and have these states: the pair's, then each camera's.
    fn await_states(&self, expected: &[&str]) -> anyhow::Result<()> {
        eventually(&format!("both nodes show {expected:?}"), PATIENCE, || {
            let mut answers = Vec::new();
            for node in self.living() {
                answers.extend([node.get("/pairs")?["pairs"].take(), node.get("/status")?["pairs"].take()]);
            }
            ensure!(answers.iter().all(|answer| *answer == answers[0]), "they differ: {answers:?}");
            let pair = answers[0].get(0);
            let cameras = pair.and_then(|pair| pair["cameras"].as_array()).into_iter().flatten();
            let states: Vec<_> = pair.into_iter().chain(cameras).map(|one| &one["state"]).collect();
            ensure!(
                states.iter().map(|state| state.as_str().unwrap_or_default()).eq(expected.iter().copied()),
                "{}",
                answers[0]
            );
            Ok(())
        })
    }

    /// Of an administrator of these sites, at the first living node.
    fn administrator(&self, sites: &[&str]) -> anyhow::Result<Client> {
        let (node, name) = (self.living()[0], sites.join("-"));
        let grant = json!({ "role": "administrator", "scope": { "sites": sites } });
        let created = node.post("/tokens", &json!({ "name": name, "grants": [grant], "days": 1 }))?;
        let file = self.rig.dir().join(format!("{name}.token"));
        std::fs::write(&file, created["token"].as_str().context("no token")?)?;
        Client::open(&node.url(), &file, PATIENCE)
    }
}

#[test]
#[ignore = "long: three nodes, an election and a takeover"]
fn both_living_nodes_follow_a_pair_through_the_death_of_either_machine() {
    play(|hub| {
        hub.await_states(&[])?;
        hub.set_partner(0, &json!({ "site": "shop-b" }))?;
        hub.await_states(&["protected", "protected", "protected"])?;

        hub.rig.kill_agent(1)?;
        hub.await_states(&["unknown", "unknown", "unknown"])?;
        let problems = hub.living()[1].get("/problems")?;
        ensure!(problems.to_string().contains("pair_does_not_protect"), "{problems}");

        hub.rig.set_pair_key(1, "cameras_max", "1")?;
        hub.rig.start_agent(1)?;
        hub.await_states(&["incomplete", "protected", "beyond_capacity"])?;
        hub.set_partner(1, &json!({ "site": "shop-b", "cameras": ["till-2"] }))?;
        hub.await_states(&["protected", "protected"])?;

        // The camera that the partner doesn't have still has a standby at the hub.
        eventually("a living node stands by", PATIENCE, || {
            let status = hub.living()[0].get("/status")?;
            let shown = &status["standby_cameras"]["shop-a/till-1"];
            ensure!(shown["protected"] == true, "{shown}");
            Ok(())
        })?;
        hub.rig.kill_agent(0)?;
        hub.await_states(&["incomplete", "disconnected_at_site"])?;
        for node in hub.living() {
            eventually("both cameras are recorded", PATIENCE, || {
                let status = node.get("/status")?;
                let cameras = status["recording"]["shop-a"]["cameras"].as_array().context("no cameras")?;
                let is_replaced = |camera: &&Value| camera["recorded_now"] == true && camera["by"] != "site";
                ensure!(cameras.iter().filter(is_replaced).count() == 2, "{cameras:?}");
                Ok(())
            })?;
        }
        Ok(())
    });
}

#[test]
fn a_pair_needs_an_administrator_of_both_sites_and_is_audited() {
    play(|hub| {
        hub.set_partner(1, &json!({ "site": "shop-b" }))?;
        hub.rig.await_pair(Pair::FIRST, 2)?;
        let both = hub.administrator(&["shop-a", "shop-b"])?;
        let asked = json!({ "partner": { "site": "shop-b", "stream": "sub" } });
        for (site, visible) in [("shop-a", 1), ("shop-b", 0)] {
            let one = hub.administrator(&[site])?;
            ensure!(one.put(PARTNER, &asked).is_err() && one.delete(PARTNER).is_err(), "{site} alone may");
            ensure!(one.get("/pairs")?["pairs"].as_array().map(Vec::len) == Some(visible), "at {site}");
        }
        both.delete(&format!("{PARTNER}?dry_run=true"))?;
        hub.await_states(&["protected", "protected", "protected"])?;
        both.delete(PARTNER)?;
        hub.await_states(&[])?;
        hub.rig.await_pair(Pair::FIRST, 0)?;
        for node in hub.living() {
            eventually("the end of the pair is in the audit log", PATIENCE, || {
                let records = node.get("/audit?who=token%20shop-a-shop-b&site=shop-a")?.to_string();
                ensure!(records.contains("revision 2: partner of shop-a"), "{records}");
                Ok(())
            })?;
        }
        hub.living()[1].post("/fleet/rollback", &json!({}))?;
        hub.await_states(&["protected", "protected", "protected"])
    });
}
