//! Ordinary faults of real file systems, at a site and at the hub: a read-only disk, no inodes left, a flipped bit.

use std::io::Write;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, ensure};
use holdfast_tests::account::stop_and_verify;
use holdfast_tests::scene::{PATIENCE, QUICK, Scene, Side, camera, number, play, site};
use media::proof::{FootageRole, verify_export};
use serde_json::Value;
use testbed::rig::{eventually, programs, wait_until};

use super::disk_full::{Disk, verify};

const SIDES: [Side; 2] = [Side::Site, Side::Hub];

fn status(scene: &Scene, side: Side) -> anyhow::Result<Value> {
    scene.client(side, 0)?.get("/status")
}

/// The message of the daemon's own problem of this kind, once there is one.
fn await_problem(scene: &Scene, side: Side, kind: &str) -> anyhow::Result<String> {
    let mut message = None;
    wait_until(&format!("the status reports {kind}"), PATIENCE, || {
        let status = status(scene, side)?;
        let all = status["problems"].as_array().into_iter().flatten();
        let mut problems = all.filter(|problem| problem["reported_kind"].is_null());
        message =
            problems.find(|problem| problem["kind"] == kind).map(|problem| problem["message"].to_string());
        Ok(message.is_some())
    })?;
    message.context("a message")
}

fn await_acked_segments(scene: &Scene, since: wire::UnixMicros, count: usize) -> anyhow::Result<()> {
    let enough = || Ok(scene.acked(0, "till-1", since)?.len() >= count);
    wait_until("enough segments are acked", 2 * PATIENCE, enough).map(drop)
}

#[test]
fn daemons_start_with_a_read_only_disk_and_use_it_once_they_can() {
    play(&[site("shop-1", vec![camera("till-1")])], &QUICK, |scene| {
        let configs =
            [("archive", scene.rig.sites[0].config.clone()), ("vault", scene.rig.hub_config().into())];
        let mut disks = Vec::new();
        for (section, config) in configs {
            let dir = scene.file(&format!("second-{section}"));
            let disk = Disk::mount_with(&dir, "size=96m,ro")?;
            // Only the file system is read-only, as after an error. The agent has its own copy of the mount's flags.
            disk.remount("bind,rw")?;
            disks.push(disk);
            let mut config = std::fs::OpenOptions::new().append(true).open(config)?;
            writeln!(config, "\n[[{section}.disk]]\ndir = \"{}\"", dir.display())?;
        }
        scene.start()?;
        scene.await_recorded(Side::Hub, 0, wire::clock::wall(), 1.0)?;
        for side in SIDES {
            let message = await_problem(scene, side, "disk")?;
            ensure!(message.contains("Read-only file system"), "{message}");
        }
        disks.iter().try_for_each(|disk| disk.remount("rw"))?;
        for side in SIDES {
            let is_used = || Ok(scene.client(side, 0)?.get("/disks")?["disks"][1]["in_use"] == true);
            wait_until("the disk is used", PATIENCE, is_used)?;
        }
        scene.rig.stop()
    });
}

#[test]
fn daemons_start_and_a_site_records_on_disks_without_free_inodes() {
    play(&[site("shop-1", vec![camera("till-1")])], &QUICK, |scene| {
        let (archive, vault) = (scene.rig.sites[0].archive.clone(), scene.rig.vault.clone());
        let small = |dir| Disk::mount_with(dir, "size=8g,nr_inodes=512");
        let disks = [small(&archive)?, small(&vault)?];
        scene.start()?;
        let began = wire::clock::wall();
        await_acked_segments(scene, began, 3)?;
        scene.rig.kill_hub()?;
        scene.rig.kill_agent(0)?;
        disks.iter().try_for_each(|disk| disk.use_up_inodes(0))?;
        scene.rig.start_hub()?;
        scene.rig.start_agent(0)?;
        scene.await_recorded(Side::Hub, 0, wire::clock::wall(), 2.0)?;

        // Below the mark at which footage is deleted, and above that at which recording stops.
        disks.iter().try_for_each(|disk| disk.use_up_inodes(40))?;
        let message = await_problem(scene, Side::Hub, "disk_full")?;
        ensure!(message.contains("inodes"), "{message}");
        let archive_status = || anyhow::Ok(status(scene, Side::Site)?["archive"].clone());
        let has_deleted = || Ok(number(&archive_status()?["retention"]["freed_segments"])? > 0);
        wait_until("the site deletes footage", PATIENCE, has_deleted)?;
        ensure!(number(&archive_status()?["disks"][0]["free_inodes"])? < 100, "{:#}", archive_status()?);
        scene.await_recorded(Side::Hub, 0, wire::clock::wall(), 2.0)?;
        scene.rig.stop()?;
        verify(&archive)
    });
}

/// Flips a bit in the middle of the index's log. Returns what `verify` then prints.
fn flip_a_bit(daemon: &str, dir: &Path) -> anyhow::Result<String> {
    let files = archive::layout::list_files(&dir.join("index"))?;
    let log = files.into_iter().rfind(|file| file.extension().is_some_and(|ending| ending == "log"));
    let log = log.context("the index has a log")?;
    let mut bytes = std::fs::read(&log)?;
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    std::fs::write(&log, bytes)?;
    let output = Command::new(programs::sibling_binary(daemon)?).arg("verify").arg(dir).output()?;
    ensure!(!output.status.success(), "{daemon} verify finds nothing wrong");
    Ok(String::from_utf8(output.stdout)?)
}

#[test]
fn a_flipped_bit_in_the_log_of_an_index_is_reported_and_costs_no_footage() {
    play(&[site("shop-1", vec![camera("till-1")])], &QUICK, |scene| {
        scene.start()?;
        let began = wire::clock::wall();
        await_acked_segments(scene, began, 3)?;
        let acked = scene.acked(0, "till-1", began)?;

        scene.rig.kill_hub()?;
        let printed = flip_a_bit("dc-hub", &scene.rig.vault)?;
        ensure!(printed.contains("is damaged at byte"), "{printed}");
        scene.rig.start_hub()?;
        await_problem(scene, Side::Hub, "index_rebuilt")?;
        ensure!(std::fs::read_to_string(scene.rig.hub_log())?.contains("the index's log is damaged"));
        let held = scene.held_at_hub(0, "till-1", began)?;
        ensure!(acked.is_subset(&held), "acked were {acked:?}, held are {held:?}");

        scene.rig.stop_agent(0)?;
        flip_a_bit("site-agent", &scene.rig.sites[0].archive)?;
        scene.rig.start_agent(0)?;
        await_problem(scene, Side::Site, "index_rebuilt")?;
        let known = scene.acked(0, "till-1", began)?;
        ensure!(acked.is_subset(&known), "acked were {acked:?}, and are {known:?}");
        ensure!(scene.uplink(0)?["restore"]["restored_segments"] == 0, "the files were there");
        await_acked_segments(scene, wire::clock::wall(), 1)?;
        stop_and_verify(scene).map(drop)
    });
}

#[test]
#[ignore = "long: the hub waits for a site that stays away; ops/test.sh --long"]
fn after_a_flipped_bit_all_files_export_without_their_site_and_with_its_proof_once_it_returns() {
    play(&[site("shop-1", vec![camera("till-1")])], &QUICK, |scene| {
        scene.start()?;
        let (hub, began) = (&scene.rig.hubs[0], wire::clock::wall());
        await_acked_segments(scene, began, 6)?;
        let until = wire::clock::wall();
        scene.await_acked(0, (began, until))?;
        let path = format!("{}/export.mp4?from={}&to={}", scene.camera_path(0, "till-1"), began.0, until.0);
        let export = || anyhow::Ok(verify_export(hub.download(&path)?.as_slice()));
        let before = export()?;
        let exports_all_as = |is_salvage: bool| {
            eventually("all frames are exported", PATIENCE, || {
                let report = export()?;
                let has_salvage = report.footage.iter().any(|part| part.role == FootageRole::Salvage);
                ensure!(report.ok && report.gaps.is_empty(), "{report:?}");
                ensure!((report.frames, has_salvage) == (before.frames, is_salvage), "{report:?}");
                Ok(())
            })
        };

        scene.rig.kill_hub()?;
        scene.rig.kill_agent(0)?;
        let files = archive::layout::list_files(&scene.rig.vault.join("media"))?;
        flip_a_bit("dc-hub", &scene.rig.vault)?;
        scene.rig.start_hub()?;
        exports_all_as(true)?;
        await_problem(scene, Side::Hub, "index_rebuilt")?;
        let rescued = files.iter().filter(|file| !file.exists()).count();
        ensure!(rescued > 0, "the index had lost no file");

        scene.rig.start_agent(0)?;
        exports_all_as(false)?;
        eventually("each file is in its old place, and only there", PATIENCE, || {
            let all = archive::layout::list_files(&scene.rig.vault.join("media"))?;
            let all = Vec::from_iter(all.iter().filter_map(|file| std::fs::read(file).ok()));
            for file in &files {
                let content = std::fs::read(file)?;
                ensure!(all.iter().filter(|other| **other == content).count() == 1, "{}", file.display());
            }
            Ok(())
        })?;
        ensure!(export()?.footage.iter().all(|part| part.role == FootageRole::Recorder));
        scene.rig.stop()?;
        let mut command = Command::new(programs::sibling_binary("dc-hub")?);
        let printed =
            String::from_utf8(command.args(["verify", "--json"]).arg(&scene.rig.vault).output()?.stdout)?;
        let report: Value = serde_json::from_str(printed.lines().last().context("verify prints nothing")?)?;
        // The entries of the rescued copies stay, like those of all that is deleted.
        ensure!(
            report["ok"] == true && report["orphans"] == 0 && report["without_bytes"] == rescued,
            "{report}"
        );
        Ok(())
    });
}
