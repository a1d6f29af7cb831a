//! A hub node's vault and control log are put back to a snapshot.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, ensure};
use holdfast_tests::cluster::{CAMERA, Cluster, Layout, play_in, play_with, play_with_store};
use holdfast_tests::scene::PATIENCE;
use ops::client::Client;
use serde_json::{Value, json};
use testbed::rig::{CameraPlan, Daemon, StoreKind, eventually};
use wire::UnixMicros;

type Range = (UnixMicros, UnixMicros);

fn layout(hubs: u8) -> Layout {
    Layout { hubs, sites: 1, one_camera: true, ..Layout::default() }
}

fn folders(cluster: &Cluster, node: usize) -> [PathBuf; 2] {
    [cluster.hubs[node].store.clone(), cluster.control_dir(node)]
}

fn copy_of(folder: &Path) -> PathBuf {
    folder.with_extension("snapshot")
}

/// Like a hypervisor's, without the memory.
fn take_snapshot(cluster: &Cluster, node: usize) -> anyhow::Result<()> {
    cluster.hubs[node].freeze()?;
    for folder in folders(cluster, node) {
        let copied =
            Command::new("cp").args(["-a", "--sparse=always"]).arg(&folder).arg(copy_of(&folder)).status();
        ensure!(copied?.success(), "copy {}", folder.display());
    }
    cluster.hubs[node].thaw()
}

/// Leaves the node stopped.
fn put_back(cluster: &Cluster, node: usize) -> anyhow::Result<()> {
    cluster.hubs[node].kill()?;
    for folder in folders(cluster, node) {
        std::fs::remove_dir_all(&folder)?;
        std::fs::rename(copy_of(&folder), &folder)?;
    }
    Ok(())
}

fn hold(node: &Daemon, reason: &str) -> anyhow::Result<()> {
    let command = format!("hold add shop-1 --from -1s --to now --until +30d --reason {reason}");
    eventually("a hold is placed", PATIENCE, || node.holdfast(&command)).map(drop)
}

fn await_hold(machine: &Daemon, reason: &str) -> anyhow::Result<()> {
    eventually(&format!("{} has the hold `{reason}`", machine.name), PATIENCE, || {
        let holds = machine.get("/holds")?.to_string();
        ensure!(holds.contains(reason), "{holds}");
        Ok(())
    })
}

fn await_problems(node: &Daemon, what: &str, is_right: impl Fn(&[Value]) -> bool) -> anyhow::Result<()> {
    eventually(&format!("{}: {what}", node.name), PATIENCE, || {
        let status = node.get("/status")?;
        ensure!(is_right(status["problems"].as_array().context("a list")?), "{:#}", status["problems"]);
        Ok(())
    })
}

fn await_restore_treatment(node: &Daemon) -> anyhow::Result<()> {
    await_problems(node, "it is as after a restore", |problems| {
        ["deletion_suspended", "restore_not_reviewed"]
            .iter()
            .all(|kind| problems.iter().any(|one| one["kind"] == *kind))
    })
}

fn spans(machine: &Daemon, (from, to): Range) -> anyhow::Result<Vec<Value>> {
    let coverage =
        machine.get(&format!("/sites/shop-1/cameras/{CAMERA}/coverage?from={}&to={}", from.0, to.0))?;
    coverage["spans"].as_array().cloned().context("a list")
}

fn await_spans(
    machine: &Daemon,
    range: Range,
    what: &str,
    is_right: impl Fn(&Value) -> bool,
) -> anyhow::Result<()> {
    eventually(&format!("{}: {what}", machine.name), 3 * PATIENCE, || {
        let spans = spans(machine, range)?;
        ensure!(!spans.is_empty() && spans.iter().all(&is_right), "{spans:#?}");
        Ok(())
    })
}

/// A second of new footage, which the hub has acknowledged.
fn acknowledged(cluster: &Cluster) -> anyhow::Result<Range> {
    // The segment that is being written may have begun before the snapshot.
    let from = wire::clock::wall() + Duration::from_secs(2);
    let range = (from, from + Duration::from_secs(1));
    await_spans(&cluster.sites[0], range, "the hub acknowledges", |span| span["acked"] == true)?;
    Ok(range)
}

fn await_footage(node: &Daemon, range: Range) -> anyhow::Result<()> {
    await_spans(node, range, "it has the footage again", |span| span["state"] == "recorded")
}

#[test]
fn one_of_three_nodes_that_is_put_back_is_a_problem_until_the_others_have_caught_it_up() {
    play_with(layout(3), |cluster| {
        let back = cluster.vault_node(0)?;
        let [node, other, third] = [0, 1, 2].map(|step| &cluster.hubs[(back + step) % 3]);
        let removed = node.holdfast("token add removed --role viewer")?;
        let kept = node.holdfast("token add kept --role viewer")?;
        let list_sites = |asked: &Daemon, token: &Value| {
            let file = cluster.dir().join("token");
            std::fs::write(&file, token["token"].as_str().context("a token")?)?;
            asked.beside_api(|| Client::open(&asked.url(), &file, PATIENCE)?.get("/sites"))
        };
        list_sites(node, &removed)?;
        take_snapshot(cluster, back)?;
        other.holdfast("token remove removed")?;
        hold(other, "forgotten")?;
        await_hold(node, "forgotten")?;
        let range = acknowledged(cluster)?;

        third.kill()?;
        put_back(cluster, back)?;
        node.start()?;
        for asked in [node, other] {
            await_problems(asked, "the node is named", |problems| {
                let names_it =
                    |one: &Value| one.to_string().contains(&format!("node {} is not part", node.name));
                problems.iter().any(|one| one["kind"] == "node_outside" && names_it(one))
            })?;
        }
        ensure!(node.get("/holds").is_err(), "it answers as if it knew the holds");
        let refusal = list_sites(node, &removed).err().context("it accepts a removed token")?;
        ensure!(format!("{refusal:#}").contains("can't tell who has access"), "{refusal:#}");
        list_sites(other, &kept).context("a node that has merely lost its majority")?;

        third.start()?;
        await_hold(node, "forgotten")?;
        list_sites(node, &kept)?;
        ensure!(list_sites(node, &removed).is_err());
        await_footage(node, range)?;
        for asked in &cluster.hubs {
            await_problems(asked, "all is well", <[Value]>::is_empty)?;
        }
        third.kill()?;
        hold(node, "without-the-third")
    });
}

#[test]
fn a_site_shows_the_only_node_that_it_was_put_back_and_keeps_the_forgotten_hold() {
    play_with(layout(1), |cluster| {
        let (node, site) = (&cluster.hubs[0], &cluster.sites[0]);
        take_snapshot(cluster, 0)?;
        hold(node, "forgotten")?;
        await_hold(site, "forgotten")?;
        let range = acknowledged(cluster)?;

        // The log grows past the site's holds before the site can speak.
        site.kill()?;
        put_back(cluster, 0)?;
        node.start()?;
        (0..8).try_for_each(|number| hold(node, &format!("since-{number}")))?;
        site.start()?;
        await_hold(site, "since-7")?;
        ensure!(site.get("/holds")?.to_string().contains("forgotten"), "the site has dropped a hold");
        await_restore_treatment(node)?;
        await_footage(node, range)?;

        node.post("/resume-deletion", &json!({ "by": "tester" }))?;
        node.kill()?;
        node.start()?;
        hold(node, "after-a-restart")?;
        await_hold(site, "after-a-restart")?;
        ensure!(node.get("/control")?["deletion_suspended"] == false, "a restart is taken for a snapshot");
        Ok(())
    });
}

#[test]
fn the_store_shows_the_only_node_that_it_was_put_back_and_has_its_footage() {
    play_with_store(layout(1), StoreKind::Directory, "", |cluster, _| {
        let node = &cluster.hubs[0];
        take_snapshot(cluster, 0)?;
        hold(node, "forgotten")?;
        let range = acknowledged(cluster)?;
        node.await_stored(wire::clock::wall())?;
        cluster.sites[0].kill()?;
        put_back(cluster, 0)?;
        node.start()?;
        await_restore_treatment(node)?;
        await_footage(node, range)
    });
}

#[test]
#[ignore = "long: a site fills its smallest limit; ops/test.sh --long"]
fn footage_that_a_node_loses_with_a_snapshot_and_that_its_site_has_deleted_is_called_lost() {
    let camera = CameraPlan::new(CAMERA, "codec=h264,size=640x360,kbit=4000");
    let cluster = Cluster::with_camera(Layout { one_camera: false, ..layout(1) }, &camera).unwrap();
    cluster.sites[0].set_environment(vec!["HOLDFAST__ARCHIVE__KEEP_GB_MAX=0.01".to_owned()]);
    play_in(cluster, |cluster| {
        take_snapshot(cluster, 0)?;
        let range = acknowledged(cluster)?;
        await_spans(&cluster.sites[0], range, "it deletes its copy", |span| span["state"] == "gap")?;
        put_back(cluster, 0)?;
        cluster.hubs[0].start()?;
        await_footage(&cluster.hubs[0], acknowledged(cluster)?)?;
        await_spans(&cluster.hubs[0], range, "it is called lost", |span| {
            span["state"] == "gap" && span["cause"] == "disk_lost"
        })
    });
}
