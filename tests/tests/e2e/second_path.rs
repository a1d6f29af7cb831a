//! A site with two paths to the hub. When the first is cut, heartbeats and footage move to the second, and later back.

use std::time::Duration;

use anyhow::ensure;
use holdfast_tests::cluster::{CAMERA, Cluster, Layout, play_with};
use holdfast_tests::scene::{PATIENCE, number, spans};
use testbed::rig::{eventually, wait_until};

/// Longer than any timeout for silence without other evidence.
const LONG_S: f64 = 20.0;
/// Limit from a cut until footage uses the other path: 4 s without an ack, a dial that tries the first path for a second,
/// and slack for a busy machine.
const MOVED: Duration = Duration::from_secs(15);

#[test]
fn traffic_moves_to_the_second_path_during_a_wan_cut() {
    play_with(Layout { hubs: 3, sites: 1, second_path: true, ..Layout::default() }, |cluster| {
        await_path(cluster, "wan")?;
        let cut = wire::clock::wall();
        cluster.hubs.iter().try_for_each(|hub| hub.cut(&cluster.sites[0]))?;
        let took = await_path(cluster, "lte")?;
        ensure!(took < MOVED, "it took {took:?} until footage went over the other path");
        cluster.await_recorded(&cluster.sites[0], 0, cut, LONG_S)?;
        wait_until("the footage of the cut is at the hub", PATIENCE, || {
            let seconds = cluster.hubs.iter().map(|hub| cluster.recorded_s(hub, 0, cut));
            Ok(seconds.collect::<anyhow::Result<Vec<_>>>()?.into_iter().any(|seconds| seconds >= LONG_S))
        })?;
        for hub in 0..3 {
            let why = cluster.why(hub, 0)?;
            ensure!(cluster.authority_changes(hub, 0)? == 0 && why["known"]["life"] == "Home", "{why:#}");
        }
        cluster.daemons().try_for_each(|machine| machine.heal())?;
        await_path(cluster, "wan")?;
        cluster.await_home(0)?;
        let account = cluster.account()?;
        let holes: Vec<_> = account.values().flat_map(|account| &account.holes).collect();
        ensure!(holes.is_empty(), "{holes:?}");
        Ok(())
    });
}

#[test]
#[ignore = "long: a second line is a problem only after 30 s; ops/test.sh --long"]
fn every_node_names_the_second_line_while_it_stands_in() {
    play_with(Layout { hubs: 3, sites: 1, second_path: true, ..Layout::default() }, |cluster| {
        let await_problem = |wanted: bool| {
            cluster.daemons().try_for_each(|daemon| {
                wait_until(&format!("{} names lte: {wanted}", daemon.name), 2 * PATIENCE, || {
                    Ok(daemon.get("/status")?["problems"].to_string().contains("second line lte") == wanted)
                })
                .map(drop)
            })
        };
        await_path(cluster, "wan")?;
        cluster.hubs.iter().try_for_each(|hub| hub.cut(&cluster.sites[0]))?;
        await_problem(true)?;
        for hub in cluster.hubs.iter() {
            let link = hub.get("/status")?["sites"][&cluster.sites[0].name].take();
            ensure!(link["path"] == "lte", "{link:#}");
        }
        cluster.daemons().try_for_each(|machine| machine.heal())?;
        await_problem(false)
    });
}

#[test]
#[ignore = "long: watches a session for 20 s; ops/test.sh --long"]
fn footage_stays_on_the_second_line_while_the_first_has_no_budget() {
    play_with(Layout { hubs: 1, sites: 1, second_path: true, ..Layout::default() }, |cluster| {
        let site = &cluster.sites[0];
        let await_session = |path: &str| {
            let mut uplink = serde_json::Value::Null;
            wait_until(&format!("the session is on {path}"), 2 * PATIENCE, || {
                uplink = site.get("/status")?["uplink"].take();
                Ok(uplink["connected"] == true && uplink["path"] == path)
            })?;
            anyhow::Ok(uplink["connects"].take())
        };
        site.change(|text| text.replace("\nname = \"wan\"\n", "\nname = \"wan\"\nbudget_gb = 0.0001\n"))?;
        site.signal("HUP")?;
        let connects = await_session("lte")?;
        cluster.await_recorded(&cluster.hubs[0], 0, wire::clock::wall(), LONG_S)?;
        ensure!(await_session("lte")? == connects, "the session was interrupted");
        site.change(|text| text.replace("budget_gb = 0.0001\n", "budget_gb = 1\n"))?;
        site.signal("HUP")?;
        await_session("wan").map(drop)
    });
}

#[test]
#[ignore = "long: measures a rate for 20 s; ops/test.sh --long"]
fn a_limit_on_the_second_line_slows_that_line_alone() {
    const BYTES_PER_S: f64 = 6000.0;
    play_with(Layout { hubs: 3, sites: 1, second_path: true, ..Layout::default() }, |cluster| {
        let (site, keeper) = (&cluster.sites[0], cluster.vault_node(0)?);
        let (hub, dead) = (&cluster.hubs[keeper], (keeper + 1) % 3);
        let limit = |class: &str, mbit: f64| {
            format!("\n[[uplink.limit]]\npath = \"lte\"\nclass = \"{class}\"\nrate_mbit_max = {mbit}\n")
        };
        site.change(|text| format!("{text}{}{}", limit("live", BYTES_PER_S * 8e-6), limit("backlog", 0.0)))?;
        site.signal("HUP")?;
        cluster.hubs[dead].kill()?;
        let rate_on = |path: &str| {
            let sent = || {
                let uplink = site.get("/status")?["uplink"].take();
                ensure!(uplink["connected"] == true && uplink["path"] == path, "{uplink:#}");
                Ok(number(&uplink["live_bytes"])? + number(&uplink["backlog_bytes"])?)
            };
            let before = eventually(&format!("the session is on {path}"), PATIENCE, sent)?;
            let from = wire::clock::wall();
            cluster.await_recorded(site, 0, from, LONG_S)?;
            anyhow::Ok((sent()? - before) as f64 / wire::clock::wall().since(from).as_secs_f64())
        };
        let unlimited = rate_on("wan")?;
        let cut = wire::clock::wall();
        cluster.hubs.iter().try_for_each(|hub| hub.cut(site))?;
        let limited = rate_on("lte")?;
        eprintln!("{unlimited:.0} bytes/s on wan, {limited:.0} on lte");
        ensure!(unlimited > 2.0 * BYTES_PER_S && (0.5..1.5).contains(&(limited / BYTES_PER_S)));

        cluster.daemons().try_for_each(|machine| machine.heal())?;
        let path =
            format!("/sites/shop-1/cameras/{CAMERA}/coverage?from={}&to={}", cut.0, wire::clock::wall().0);
        eventually("what was held back is at the hub", PATIENCE, || {
            let coverage = hub.get(&path)?;
            ensure!(spans(&coverage)?.iter().all(|span| span["state"] == "recorded"), "{coverage:#}");
            Ok(())
        })
    });
}

/// Waits until footage and the heartbeats to all voters use this path.
fn await_path(cluster: &Cluster, path: &str) -> anyhow::Result<Duration> {
    wait_until(&format!("everything goes over {path}"), PATIENCE, || {
        let status = cluster.sites[0].get("/status")?;
        let voters = status["voters"].as_object().cloned().unwrap_or_default();
        let uplink = &status["uplink"];
        Ok(voters.len() == 3
            && voters.values().all(|voter| voter["path"] == path)
            && uplink["connected"] == true
            && uplink["path"] == path)
    })
}
