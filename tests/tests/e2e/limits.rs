//! The limits that a site reaches by running long enough. Each is named in the hub's status, and none locks the site out.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::ensure;
use holdfast_tests::account::stop_and_verify;
use holdfast_tests::cluster::{Cluster, Layout, play_in};
use holdfast_tests::scene::{PATIENCE, QUICK, Scene, Side, camera, play, site};
use testbed::rig::{CameraPlan, Daemon, Settings, eventually, wait_until};
use wire::clock::wall;

use super::signatures::Period;

/// A camera that makes a megabyte a second.
fn large_camera() -> CameraPlan {
    CameraPlan::new("till-1", "codec=h264,size=640x360,fps=10,gop=10,kbit=8000")
}

fn start_with_limit(scene: &Scene, line: &str) -> anyhow::Result<()> {
    scene.rig.hubs[0].change(|text| text.replace("\n[limits]\n", &format!("\n[limits]\n{line}\n")))?;
    scene.start()
}

/// Waits until the hub has a problem of the site that contains these words, or has none.
fn await_problem(scene: &Scene, words: &str, wanted: bool) -> anyhow::Result<()> {
    eventually(&format!("a problem says `{words}`: {wanted}"), 2 * PATIENCE, || {
        let problems = scene.rig.hubs[0].get("/status")?["problems"].take();
        let mut all = problems.as_array().into_iter().flatten();
        ensure!(
            all.any(|one| one["site"] == "shop-1" && one.to_string().contains(words)) == wanted,
            "{problems:#}"
        );
        Ok(())
    })
}

#[test]
fn footage_goes_on_arriving_at_the_limit_on_unfinished_segments() {
    // No segment ends within this test.
    play(&[site("shop-1", vec![large_camera()])], &Settings { segment_s: 600, ..QUICK }, |scene| {
        start_with_limit(scene, "tail_mb_per_site_max = 8")?;
        let began = wall();
        let connects = scene.uplink(0)?["connects"].take();
        await_problem(scene, "unfinished segments", true)?;
        let hub = &scene.rig.hubs[0];
        Period::first_at(hub, began)?.export(hub, scene.file("salvaged.mp4"))?;
        scene.await_recorded(Side::Hub, 0, wall(), 2.0)?;
        ensure!(scene.uplink(0)?["connects"] == connects, "the hub has dropped the site");
        Ok(())
    });
}

#[test]
fn a_site_that_a_node_has_no_time_to_watch_is_called_unprotected_and_the_others_are_taken_over() {
    let cluster = Cluster::new(Layout { hubs: 3, sites: 2, one_camera: true, ..Layout::default() }).unwrap();
    let limit = |sites: u32| format!("\nsites_max = {sites}\n# The failure domain");
    cluster.hubs[2].change(|text| text.replace("\n# The failure domain", &limit(2))).unwrap();
    play_in(cluster, |cluster| {
        let await_words = |words: &str| {
            eventually(&format!("the status says `{words}`"), PATIENCE, || {
                let status = cluster.hubs[0].get("/status")?;
                ensure!(status["problems"].to_string().contains(words), "{:#}", status["problems"]);
                Ok(status)
            })
        };
        await_words("watches for a takeover is nearly reached")?;

        cluster.hubs[2].stop()?;
        cluster.hubs[2].change(|text| text.replace(&limit(2), &limit(1)))?;
        cluster.hubs[2].start()?;
        let status = await_words("has no standby, since the nodes can't watch that many sites")?;
        let unwatched = usize::from(status["problems"].to_string().contains("shop-2 has no standby"));
        let camera = &status["standby_cameras"][format!("{}/till-1", cluster.sites[unwatched].name)];
        ensure!(camera["protected"] == false, "{camera}");
        let plan = cluster.hubs[0].get("/plan?lose=0")?;
        ensure!(plan["ok"] == false && plan["cases"].to_string().contains("standby.sites_max"), "{plan:#}");

        await_rare_heartbeats(&cluster.hubs[0], &cluster.sites[unwatched].name)?;

        cluster.await_home(1 - unwatched)?;
        cluster.sites[1 - unwatched].kill()?;
        cluster.await_standby((0, 1 - unwatched)).map(drop)
    });
}

/// Waits until four heartbeats in a row have come at the interval of an unwatched site.
fn await_rare_heartbeats(hub: &Daemon, site: &str) -> anyhow::Result<()> {
    let mut heard = Vec::new();
    wait_until("the site sends fewer heartbeats", PATIENCE, || {
        heard.extend(hub.get("/status")?["sites"][site]["last_beat_us"].as_i64());
        heard.dedup();
        let is_rare = |pair: &[i64]| (1_100_000..1_400_000).contains(&(pair[1] - pair[0]));
        Ok(heard.last_chunk::<4>().is_some_and(|last| last.windows(2).all(is_rare)))
    })
    .map(drop)
}

#[test]
fn the_threads_that_watch_recorders_come_before_all_others_of_a_node() {
    play(&[site("shop-1", vec![camera("till-1")])], &QUICK, |scene| {
        scene.rig.hubs[0].start()?;
        let mut nice_values = BTreeMap::<String, BTreeSet<i32>>::new();
        for thread in std::fs::read_dir(format!("/proc/{}/task", scene.rig.hubs[0].process_id()?))? {
            // A thread may have ended meanwhile.
            let Ok(stat) = std::fs::read_to_string(thread?.path().join("stat")) else { continue };
            let (name, fields) = stat.split_once('(').unwrap().1.rsplit_once(") ").unwrap();
            nice_values
                .entry(name.to_owned())
                .or_default()
                .insert(fields.split(' ').nth(16).unwrap().parse()?);
        }
        let mut before = None;
        for names in [&["control", "heartbeats", "quorum"][..], &["quic", "watch"]] {
            let values =
                BTreeSet::from_iter(names.iter().flat_map(|name| nice_values.remove(*name).unwrap()));
            ensure!(values.len() == 1 && values.first().copied() > before, "{names:?}: {values:?}");
            before = values.first().copied();
        }
        ensure!(nice_values.values().flatten().min().copied() > before, "{before:?} beside {nice_values:?}");
        Ok(())
    });
}

#[test]
#[ignore = "long: fills a quota with a large camera; ops/test.sh --long"]
fn a_site_catches_up_once_its_quota_is_raised() {
    const SMALL: &str = "vault_gb_per_site_max = 0.01";
    play(&[site("shop-1", vec![large_camera()])], &QUICK, |scene| {
        start_with_limit(scene, SMALL)?;
        let began = wall();
        await_problem(scene, "over_quota", true)?;
        scene.rig.hubs[0].change(|text| text.replace(SMALL, "vault_gb_per_site_max = 1"))?;
        scene.rig.hubs[0].signal("HUP")?;
        await_problem(scene, "over_quota", false)?;
        scene.await_acked(0, (began, wall()))?;
        stop_and_verify(scene).map(drop)
    });
}

#[test]
#[ignore = "long: a run has to last for five minutes; ops/test.sh --long"]
fn a_site_that_has_used_up_its_ledgers_is_taken_again_once_it_stops_restarting() {
    play(&[site("shop-1", vec![camera("till-1")])], &QUICK, |scene| {
        start_with_limit(scene, "ledgers_per_site_max = 16")?;
        for _ in 0..16 {
            scene.await_recorded(Side::Hub, 0, wall(), 0.5)?;
            scene.rig.stop_agent(0)?;
            scene.rig.start_agent(0)?;
        }
        let refused = wall();
        await_problem(scene, "recordings of one site", true)?;
        let connects = scene.uplink(0)?["connects"].as_u64().max(Some(1));
        wait_until("the site offers its run again", Duration::from_secs(300) + PATIENCE, || {
            Ok(scene.uplink(0)?["connects"].as_u64() > connects)
        })?;
        scene.await_acked(0, (refused, wall()))?;
        stop_and_verify(scene).map(drop)
    });
}
