//! Many recorders die at once, as after a bad rollout, and all are taken over.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::ensure;
use holdfast_tests::cluster::{Cluster, Layout, play_in, play_with, recorder};
use holdfast_tests::scene::PATIENCE;
use serde_json::Value;
use testbed::rig::eventually;

const SITES: u8 = 20;
/// Limit from the last kill until standbys have authority over all sites. It takes about 3 s on an idle machine.
const TAKEOVER: Duration = Duration::from_secs(20);

#[test]
#[ignore = "long"]
fn twenty_recorders_that_die_at_once_are_all_taken_over() {
    play_with(Layout { hubs: 3, sites: SITES, one_camera: true, ..Layout::default() }, |cluster| {
        for site in &cluster.sites {
            site.kill()?;
        }
        let died = wire::clock::wall();
        let all = 0..cluster.sites.len();
        for site in all.clone() {
            cluster.await_standby((0, site))?;
        }
        let took = wire::clock::wall().since(died);
        ensure!(took < TAKEOVER, "it took {took:?}");
        for site in all {
            let standby = cluster.await_standby((0, site))?;
            cluster.await_recorded(&cluster.hubs[standby], site, died, 1.0)?;
            let why = cluster.why(0, site)?;
            ensure!(recorder(&why["known"]).is_some() && cluster.authority_changes(0, site)? == 1, "{why:#}");
        }
        Ok(())
    });
}

#[test]
fn sites_share_the_room_for_standbys_and_one_that_is_left_without_is_a_problem_at_every_node() {
    let cluster = Cluster::new(Layout { hubs: 3, sites: 5, one_camera: true, ..Layout::default() }).unwrap();
    for node in &cluster.hubs {
        node.change(|text| text.replace("\n#sites_at_once = 10\n", "\nsites_at_once = 1\nstreams_max = 1\n"))
            .unwrap();
    }
    play_in(cluster, |cluster| {
        let places = (0..5).map(|site| cluster.standby_node(site)).collect::<anyhow::Result<Vec<_>>>()?;
        await_without_room(cluster, &[])?;
        // Two that wait for the same room die first, so one of them has to go elsewhere.
        let is_shared = |site: &usize| places.iter().filter(|node| **node == places[*site]).count() > 1;
        let mut sites = Vec::from_iter(0..5);
        sites.sort_by_key(|site| (!is_shared(site), places[*site]));
        let (dead, living) = sites.split_at(3);
        dead.iter().try_for_each(|site| cluster.sites[*site].kill().map(drop))?;
        let died = wire::clock::wall();
        let mut standbys = BTreeMap::new();
        for site in dead {
            let standby = cluster.await_standby((0, *site))?;
            cluster.await_recorded(&cluster.hubs[standby], *site, died, 1.0)?;
            standbys.insert(standby, *site);
        }
        ensure!(standbys.len() == 3, "a node records more than it may: {standbys:?}");
        await_without_room(cluster, living)?;
        cluster.hubs[2].kill()?;
        let orphan = cluster.sites[standbys[&2]].name.as_str();
        eventually("the site of the dead standby is not recorded", PATIENCE, || {
            // Only one of them asks its cameras.
            for node in &cluster.hubs[..2] {
                let problems = node.get("/status")?["problems"].take();
                let mut all = problems.as_array().into_iter().flatten();
                ensure!(
                    all.any(|one| one["kind"] == "not_recorded" && one["site"] == orphan),
                    "{problems:#}"
                );
            }
            Ok(())
        })?;
        await_without_room(cluster, &[living, &[standbys[&2]]].concat())
    });
}

#[test]
fn a_site_of_high_priority_gets_the_shared_room_of_one_that_died_first() {
    let cluster = Cluster::new(Layout { hubs: 1, sites: 2, one_camera: true, ..Layout::default() }).unwrap();
    cluster.hubs[0]
        .change(|text| text.replace("\n#sites_at_once = 10\n", "\nsites_at_once = 1\nstreams_max = 1\n"))
        .unwrap();
    play_in(cluster, |cluster| {
        let (hub, low, high, fleet) = (&cluster.hubs[0], 0, 1, cluster.dir().join("fleet.toml"));
        std::fs::write(&fleet, format!("[[site]]\nid = \"{}\"\npriority = 200\n", cluster.sites[high].name))?;
        hub.holdfast(&format!("apply {} --yes", fleet.display()))?;
        let mut deaths = Vec::new();
        for site in [low, high] {
            cluster.sites[site].kill()?;
            deaths.push(wire::clock::wall());
            cluster.await_standby((0, site))?;
            cluster.await_recorded(hub, site, deaths[site], 2.0)?;
        }
        await_without_room(cluster, &[low])?;
        eventually("the status says why the other is not recorded", PATIENCE, || {
            let problems = hub.get("/status")?["problems"].take();
            let mut own = problems
                .as_array()
                .into_iter()
                .flatten()
                .filter(|one| one["site"] == cluster.sites[low].name);
            let says_why = |one: &Value| one["message"].to_string().contains("to a site of higher priority");
            ensure!(own.any(|one| one["kind"] == "not_recorded" && says_why(one)), "{problems:#}");
            Ok(())
        })?;
        let (why, stopped) = (cluster.why(0, low)?, wire::clock::wall());
        ensure!(why.to_string().contains("to make room for a site of higher priority"), "{why:#}");
        cluster.await_recorded(hub, high, stopped, 2.0)?;
        ensure!(cluster.recorded_s(hub, low, stopped)? == 0.0, "the node records more than it may");
        ensure!(cluster.recorded_s(hub, low, deaths[low])? >= 2.0, "what it had recorded is gone");

        cluster.sites[high].start()?;
        eventually("the site has its cameras back", PATIENCE, || {
            // The hub may have handed them back by itself, and then refuses the command.
            if cluster.why(0, high)?["known"]["life"] != "Home" {
                hub.holdfast(&format!("failback {}", cluster.sites[high].name))?;
            }
            Ok(())
        })?;
        cluster.await_standby((0, low))?;
        cluster.await_recorded(hub, low, stopped, 1.0)
    });
}

/// Waits until every running node says of these sites, and of no other, that no node has room for them.
fn await_without_room(cluster: &Cluster, sites: &[usize]) -> anyhow::Result<()> {
    let expected = BTreeSet::from_iter(sites.iter().map(|site| cluster.sites[*site].name.as_str()));
    cluster.hubs.iter().filter(|node| node.is_running()).try_for_each(|node| {
        eventually(&format!("{} has no room for {expected:?}", node.name), PATIENCE, || {
            let status = node.get("/status")?;
            let problems = status["problems"].as_array().into_iter().flatten();
            let reached = problems.filter(|problem| problem["kind"] == "limit_reached");
            let named = BTreeSet::from_iter(reached.filter_map(|problem| problem["site"].as_str()));
            ensure!(named == expected, "{:#}", status["problems"]);
            let cameras = status["standby_cameras"].as_object().into_iter().flatten();
            let mut own = cameras
                .filter(|(camera, _)| expected.iter().any(|site| camera.starts_with(&format!("{site}/"))));
            ensure!(own.all(|(_, camera)| camera["protected"] == false), "{:#}", status["standby_cameras"]);
            Ok(())
        })
    })
}
