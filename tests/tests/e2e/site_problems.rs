//! What only a site knows to be wrong is a problem at every node of its hub, with the right cause.

mod system_updates;

use std::collections::BTreeSet;

use anyhow::{Context, ensure};
use holdfast_tests::cluster::{Cluster, Layout, play_in};
use holdfast_tests::scene::{PATIENCE, QUICK, Side, camera, play, site};
use holdfast_tests::status::Hub;
use serde_json::Value;
use testbed::rig::{Daemon, eventually, wait_until};

use super::disk_full::Disk;

fn disk_problems(node: &Daemon) -> anyhow::Result<Vec<Value>> {
    let all: Vec<Value> = serde_json::from_value(node.get("/problems")?["problems"].take())?;
    Ok(all.into_iter().filter(|problem| problem["kind"] == "disk").collect())
}

fn await_disk_problem(node: &Daemon, is_right: impl Fn(&Value) -> bool) -> anyhow::Result<Value> {
    eventually(&format!("{} names the site's disk", node.name), PATIENCE, || {
        let found = disk_problems(node)?;
        ensure!(found.len() == 1 && is_right(&found[0]), "{found:#?}");
        Ok(found[0].clone())
    })
}

#[test]
fn every_node_names_a_sites_read_only_disk_also_after_a_restart_and_without_the_keeper() -> anyhow::Result<()>
{
    let cluster = Cluster::new(Layout { hubs: 3, sites: 1, ..Layout::default() })?;
    let folder = tempfile::tempdir()?;
    let dir = folder.path().join("second-disk");
    let disk = Disk::mount_with(&dir, "size=96m,ro")?;
    // Only the file system is read-only, as after an error. The agent has its own copy of the mount's flags.
    disk.remount("bind,rw")?;
    cluster.sites[0].change(|text| format!("{text}\n[[archive.disk]]\ndir = \"{}\"\n", dir.display()))?;
    play_in(cluster, |cluster| {
        let at = cluster.vault_node(0)?;
        let [keeper, one, other] = [0, 1, 2].map(|next| &cluster.hubs[(at + next) % 3]);
        let problem = await_disk_problem(keeper, |problem| {
            let message = problem["message"].as_str().unwrap_or_default();
            message.starts_with("site shop-1: ") && message.contains("second-disk")
        })?;
        ensure!(problem["site"] == "shop-1" && problem["reported_kind"] == "disk", "{problem:#}");
        let id = problem["id"].as_str().context("an id")?;
        await_disk_problem(one, |problem| problem["id"] == id)?;
        let acknowledged = Hub::of(one).holdfast(&["alert", "acknowledge", id])?;
        ensure!(acknowledged["ok"] == true, "{acknowledged:#}");
        let is_acknowledged = |problem: &Value| problem["id"] == id && !problem["silenced"].is_null();
        await_disk_problem(other, is_acknowledged)?;

        // The list hasn't changed, and no other node can pass it on to this one.
        keeper.kill()?;
        other.kill()?;
        other.start()?;
        await_disk_problem(other, is_acknowledged)?;

        disk.remount("rw")?;
        eventually("the problem is over", PATIENCE, || {
            let found = [disk_problems(one)?, disk_problems(other)?].concat();
            ensure!(found.is_empty(), "{found:#?}");
            Ok(())
        })
    });
    Ok(())
}

#[test]
#[ignore = "long: waits until a silent camera is given up; ops/test.sh --long"]
fn a_camera_that_stalls_is_never_blamed_on_the_disk() {
    play(&[site("shop-1", vec![camera("till-1")])], &QUICK, |scene| {
        scene.start()?;
        scene.await_recorded(Side::Hub, 0, wire::clock::wall(), 1.0)?;
        scene.rig.sites[0].camera_server.freeze()?;
        let mut said = [BTreeSet::new(), BTreeSet::new()];
        wait_until("the recorder has given up the camera", PATIENCE, || {
            let mut is_down = true;
            for (side, said) in [Side::Site, Side::Hub].into_iter().zip(&mut said) {
                let camera =
                    scene.client(side, 0)?.get("/status")?["recording"]["shop-1"]["cameras"][0].take();
                said.extend(camera["detail"].as_str().map(str::to_owned));
                is_down &= camera["cause"] == "camera_down";
            }
            Ok(is_down)
        })?;
        scene.rig.sites[0].camera_server.thaw()?;
        for said in said {
            let names_camera = said.iter().any(|text| text.contains("the camera has stopped sending"));
            ensure!(names_camera && !said.iter().any(|text| text.contains("disk")), "{said:#?}");
        }
        scene.rig.stop()
    });
}
