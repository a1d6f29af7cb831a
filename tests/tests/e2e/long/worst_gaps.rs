//! Goal 3 of `docs/design/quorum.md`, where a standby first has to move to another node, or to wait for a majority.

use std::time::Duration;

use anyhow::{Context, ensure};
use holdfast_tests::cluster::{CAMERA, Cluster, Layout, play_in, play_with, play_with_store};
use holdfast_tests::scene::{CAMERA_SPEC, PATIENCE};
use media::proof::verify_export;
use testbed::rig::{CameraPlan, StoreKind, eventually};
use wire::UnixMicros;
use wire::clock::wall;

/// It is a matter of the hub's timers: waiting for one of the long silences takes 15 s.
const GOAL: Duration = Duration::from_secs(10);

fn ensure_in_time(died: UnixMicros) -> anyhow::Result<()> {
    let took = wall().since(died);
    println!("it took {took:?}");
    ensure!(took < GOAL, "it took {took:?}");
    Ok(())
}

#[test]
#[ignore = "long"]
fn three_recorders_that_share_one_nodes_room_are_taken_over_by_the_idle_nodes() {
    let cluster = Cluster::new(Layout { hubs: 3, sites: 4, one_camera: true, ..Layout::default() }).unwrap();
    for (node, streams) in cluster.hubs.iter().zip([1, 0, 0]) {
        let room = format!("\nsites_at_once = 1\nstreams_max = {streams}\n");
        node.change(|text| text.replace("\n#sites_at_once = 10\n", &room)).unwrap();
    }
    play_in(cluster, |cluster| {
        for node in &cluster.hubs[1..] {
            node.stop()?;
            node.change(|text| text.replace("\nstreams_max = 0\n", "\nstreams_max = 1\n"))?;
            node.start()?;
            (0..4).try_for_each(|site| cluster.await_home(site))?;
        }
        let places = (0..4).map(|site| cluster.standby_node(site)).collect::<anyhow::Result<Vec<_>>>()?;
        ensure!(places == [0; 4], "the standbys are on {places:?}");
        let died = wall();
        cluster.sites[..3].iter().try_for_each(|site| site.kill().map(drop))?;
        (0..3).try_for_each(|site| cluster.await_standby((0, site)).map(drop))?;
        ensure_in_time(died)
    });
}

#[test]
#[ignore = "long"]
fn a_site_is_protected_again_after_its_standby_has_died_with_the_leader_of_five_nodes() {
    play_with(Layout { hubs: 5, sites: 1, one_camera: true, ..Layout::default() }, |cluster| {
        let (standby, leader) = (cluster.standby_node(0)?, cluster.leader()?);
        let dead = [standby, if leader == standby { (standby + 1) % 5 } else { leader }];
        let died = wall();
        dead.iter().try_for_each(|node| cluster.hubs[*node].kill().map(drop))?;
        eventually("a living node protects the site", PATIENCE, || {
            let protects = |node: usize| {
                cluster.why(node, 0).is_ok_and(|why| {
                    why["known"]["placement"] == cluster.hubs[node].name
                        && why["protection"]["shop-1/till-1"] == "Protected"
                })
            };
            ensure!((0..5).filter(|node| !dead.contains(node)).any(protects), "none does");
            Ok(())
        })?;
        ensure_in_time(died)
    });
}

#[test]
#[ignore = "long"]
fn a_dead_recorders_cameras_are_kept_for_as_long_as_the_hub_has_no_majority() {
    const WITHOUT_MAJORITY: Duration = Duration::from_secs(35);
    play_with(Layout { hubs: 3, sites: 1, ..Layout::default() }, |cluster| {
        let standby = cluster.standby_node(0)?;
        let others = || (0..3).filter(|node| *node != standby).map(|node| &cluster.hubs[node]);
        others().try_for_each(|node| node.kill().map(drop))?;
        let died = cluster.sites[0].kill()?;
        // This waits for something that must not happen: after a silence, a head start ends within 20 s.
        std::thread::sleep(WITHOUT_MAJORITY);
        others().try_for_each(|node| node.start())?;
        cluster.await_standby((standby, 0))?;
        let until = died + WITHOUT_MAJORITY;
        let path = format!("/sites/shop-1/cameras/{CAMERA}/coverage?from={}&to={}", died.0, until.0);
        eventually("the hub has the time without a majority", PATIENCE, || {
            let coverage = cluster.hubs[standby].get(&path)?;
            ensure!(
                coverage["recorded_s"].as_f64() > Some(WITHOUT_MAJORITY.as_secs_f64() - 3.0),
                "{coverage}"
            );
            Ok(())
        })
    });
}

#[test]
#[ignore = "long"]
fn five_nodes_that_have_lost_a_sites_keeper_export_its_last_seconds() {
    /// A fragment dies with the recorder, and the one before may still be on its way.
    const LOST_MAX: Duration = Duration::from_millis(1200);
    let layout = Layout { hubs: 5, sites: 1, ..Layout::default() };
    play_with_store(layout, StoreKind::Directory, "", |cluster, _| {
        let keeper = cluster.vault_node(0)?;
        cluster.hubs[keeper].await_stored(wall())?;
        let living = &cluster.hubs[(keeper + 2) % 5];
        [keeper, (keeper + 1) % 5].iter().try_for_each(|node| cluster.hubs[*node].kill().map(drop))?;
        // The scene's own interval.
        std::thread::sleep(Duration::from_secs(20));
        let died = cluster.sites[0].kill()?;
        let (from, to) = (died - Duration::from_secs(4), died + Duration::from_secs(4));
        let path = format!("/sites/shop-1/cameras/{CAMERA}/export.mp4?from={}&to={}", from.0, to.0);
        eventually("an export has the time until the death", 2 * PATIENCE, || {
            let report = verify_export(&living.download(&path)?[..]);
            let gaps = report.gaps.iter().filter(|gap| gap.from_us < died.0);
            let lost_from = gaps.map(|gap| gap.from_us).chain([report.to_us]).min().context("it ends")?;
            ensure!(
                report.from_us <= from.0 && died.since(UnixMicros(lost_from)) <= LOST_MAX,
                "{died:?}: {report:?}"
            );
            println!(
                "{:?} are lost, as known after {:?}",
                died.since(UnixMicros(lost_from)),
                wall().since(died)
            );
            Ok(())
        })
    });
}

#[test]
#[ignore = "long"]
fn a_camera_that_serves_one_client_needs_no_setting_to_return_to_its_site() {
    let camera = CameraPlan::new(CAMERA, format!("{CAMERA_SPEC},sessions=1"));
    let cluster = Cluster::with_camera(Layout { hubs: 1, sites: 1, ..Layout::default() }, &camera).unwrap();
    play_in(cluster, |cluster| {
        let died = cluster.sites[0].kill()?;
        cluster.await_recorded(&cluster.hubs[cluster.await_standby((0, 0))?], 0, died, 3.0)?;
        cluster.start_agent(0)?;
        eventually("the site has its authority back", 4 * PATIENCE, || {
            ensure!(cluster.why(0, 0)?["known"]["life"] == "Home", "it hasn't");
            Ok(())
        })?;
        cluster.await_recorded(&cluster.hubs[0], 0, wall(), 2.0)?;
        for (from, to) in &cluster.account()?["shop-1"].holes {
            println!("{:?} are missing", to.since(*from));
            ensure!(to.since(*from) < Duration::from_secs(4), "{:?} are missing", to.since(*from));
        }
        Ok(())
    });
}
