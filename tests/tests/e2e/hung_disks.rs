//! Disks that stop answering, as a share does at every reboot of its server, and disks that fail while they are idle.

use anyhow::{Context, ensure};
use holdfast_tests::scene::{PATIENCE, QUICK, Scene, Side, camera, play, site, spans};
use ops::client::Client;
use testbed::rig::{Daemon, FragileDisk, Share, eventually, wait_until};

use super::disk_full::Disk;

const CAMERAS: [&str; 2] = ["till-1", "till-2"];

/// A daemon's first disk, and a share that has far more room and so gets its footage.
struct Disks {
    _first: Disk,
    share: Share,
}

fn add_share(scene: &Scene, daemon: &Daemon, section: &str) -> anyhow::Result<Disks> {
    let first = Disk::mount_with(&daemon.store, "size=128m")?;
    let share = Share::mount(&scene.file(&format!("share-of-{section}")))?;
    daemon.change(|text| format!("{text}\n[[{section}.disk]]\ndir = \"{}\"\n", share.dir().display()))?;
    Ok(Disks { _first: first, share })
}

fn await_footage_on(share: &Share) -> anyhow::Result<()> {
    let has_some = || Ok(!archive::layout::list_files(&share.files().join("media"))?.is_empty());
    wait_until("the share has footage", PATIENCE, has_some).map(drop)
}

/// Waits until a daemon's status says that the disk in `dir` doesn't answer, or no longer names it.
fn await_named(daemon: &Daemon, dir: &std::path::Path, is_named: bool) -> anyhow::Result<()> {
    daemon.ask(|client| await_named_to(&client, dir, is_named))
}

fn await_named_to(client: &Client, dir: &std::path::Path, is_named: bool) -> anyhow::Result<()> {
    let dir = dir.display().to_string();
    eventually(&format!("{dir} is named: {is_named}"), 2 * PATIENCE, || {
        let problems = client.get("/status")?["problems"].take();
        let mut messages = problems.as_array().into_iter().flatten().map(|one| one["message"].to_string());
        let message = messages.find(|message| message.contains(&dir));
        ensure!(message.is_some() == is_named, "{problems:#}");
        ensure!(message.is_none_or(|message| message.contains("doesn't answer")), "{problems:#}");
        Ok(())
    })
}

#[test]
fn shares_that_hang_at_a_site_and_at_its_hub_are_left_named_and_taken_back_without_a_gap() {
    play(&[site("shop-1", CAMERAS.map(camera).into())], &QUICK, |scene| {
        let (agent, hub) = (&scene.rig.sites[0].agent, &scene.rig.hubs[0]);
        let both = [(agent, add_share(scene, agent, "archive")?), (hub, add_share(scene, hub, "vault")?)];
        scene.start()?;
        both.iter().try_for_each(|(_, disks)| await_footage_on(&disks.share))?;
        let began = wire::clock::wall();
        both.iter().try_for_each(|(_, disks)| disks.share.hang())?;
        both.iter().try_for_each(|(daemon, disks)| await_named(daemon, disks.share.dir(), true))?;
        let left = wire::clock::wall();
        scene.await_acked(0, (left, left))?;

        both.iter().try_for_each(|(_, disks)| disks.share.answer())?;
        both.iter().try_for_each(|(daemon, disks)| await_named(daemon, disks.share.dir(), false))?;
        eventually("both sides have all footage", PATIENCE, || {
            for (side, camera) in
                [Side::Site, Side::Hub].into_iter().flat_map(|side| CAMERAS.map(|id| (side, id)))
            {
                let coverage = scene.coverage(side, 0, camera, (began, left))?;
                let is_whole = spans(&coverage)?.iter().all(|span| span["state"] == "recorded");
                ensure!(is_whole, "{camera} at {side:?}: {coverage:#}");
            }
            Ok(())
        })
    });
}

#[test]
#[ignore = "long: each daemon stops and starts while its share hangs; ops/test.sh --long"]
fn daemons_stop_and_start_while_a_share_hangs() {
    play(&[site("shop-1", CAMERAS.map(camera).into())], &QUICK, |scene| {
        let (agent, hub) = (&scene.rig.sites[0].agent, &scene.rig.hubs[0]);
        let both = [(agent, add_share(scene, agent, "archive")?), (hub, add_share(scene, hub, "vault")?)];
        scene.start()?;
        for (daemon, disks) in &both {
            await_footage_on(&disks.share)?;
            disks.share.hang()?;
            daemon.stop().context("stop before the share is left")?;
            daemon.start()?;
            await_named(daemon, disks.share.dir(), true)?;
            let started = wire::clock::wall();
            scene.await_acked(0, (started, started))?;
            scene.await_recorded(Side::Hub, 0, started, 2.0)?;
            disks.share.answer()?;
            await_named(daemon, disks.share.dir(), false)?;
        }
        Ok(())
    });
}

#[test]
#[ignore = "long: the first disk hangs for ten seconds; ops/test.sh --long"]
fn an_only_disk_that_hangs_is_named_and_kept() {
    play(&[site("shop-1", vec![camera("till-1")])], &QUICK, |scene| {
        let agent = &scene.rig.sites[0].agent;
        let disk = holdfast_tests::disk::Disk::mount(&agent.store)?;
        scene.start()?;
        disk.hang()?;
        await_named(agent, &agent.store, true)?;
        disk.resume()?;
        await_named(agent, &agent.store, false)?;
        scene.await_recorded(Side::Site, 0, wire::clock::wall(), 2.0)
    });
}

#[test]
#[ignore = "long: the first disk hangs for ten seconds; ops/test.sh --long"]
fn a_site_whose_only_disk_answers_no_read_says_so_itself_and_to_a_hub_that_has_restarted() {
    play(&[site("shop-1", vec![camera("till-1")])], &QUICK, |scene| {
        // With one thread, any task that waits for the disk stops the heartbeats.
        scene.rig.environment.push("TOKIO_WORKER_THREADS=1".to_owned());
        let (agent, hub) = (&scene.rig.sites[0].agent, &scene.rig.hubs[0]);
        let share = Share::mount(&agent.store)?;
        scene.start()?;
        // The client comes first, since its token is on that disk.
        let client = agent.client()?;
        share.hang()?;
        await_named_to(&client, &agent.store, true)?;
        let refusal = format!("{:?}", agent.holdfast("status"));
        ensure!(refusal.contains("doesn't answer"), "{refusal}");
        await_named(hub, &agent.store, true)?;
        hub.kill()?;
        hub.start()?;
        await_named(hub, &agent.store, true)?;
        share.answer()?;
        await_named(hub, &agent.store, false)?;
        scene.await_recorded(Side::Hub, 0, wire::clock::wall(), 2.0)
    });
}

#[test]
#[ignore = "long: the first disk hangs for half a minute; ops/test.sh --long"]
fn a_first_disk_that_hangs_holds_up_no_other_disk() {
    play(&[site("shop-1", CAMERAS.map(camera).into())], &QUICK, |scene| {
        let agent = &scene.rig.sites[0].agent;
        // The first has far more room, and so gets the footage.
        let (first, dir) = (Share::mount(&agent.store)?, scene.file("second"));
        let _second = Disk::mount_with(&dir, "size=128m")?;
        agent.change(|text| format!("{text}\n[[archive.disk]]\ndir = \"{}\"\n", dir.display()))?;
        scene.start()?;
        await_footage_on(&first)?;
        let (client, began) = (agent.client()?, wire::clock::wall());
        first.hang()?;
        await_named_to(&client, &agent.store, true)?;
        // Longer than a camera's queue lasts.
        wait_until("the hub has half a minute", 2 * PATIENCE, || {
            let coverage = scene.coverage(Side::Hub, 0, CAMERAS[0], (began, wire::clock::wall()))?;
            Ok(coverage["recorded_s"].as_f64() > Some(30.0))
        })?;
        let ended = wire::clock::wall();
        first.answer()?;
        await_named(agent, &agent.store, false)?;
        scene.await_acked(0, (began, ended))?;
        for camera in CAMERAS {
            let coverage = scene.coverage(Side::Site, 0, camera, (began, ended))?;
            ensure!(spans(&coverage)?.iter().all(|span| span["state"] == "recorded"), "{coverage:#}");
        }
        let left = archive::layout::list_files(&first.files().join("open"))?;
        ensure!(left.len() <= CAMERAS.len(), "the moved segments are still on the first disk: {left:?}");
        Ok(())
    });
}

#[test]
#[ignore = "long: a stop waits 20 s for the first disk; ops/test.sh --long"]
fn a_site_whose_only_disk_hangs_ends_when_it_is_told_to() {
    play(&[site("shop-1", vec![camera("till-1")])], &QUICK, |scene| {
        let agent = &scene.rig.sites[0].agent;
        let share = Share::mount(&agent.store)?;
        scene.start()?;
        share.hang()?;
        agent.signal("TERM")?;
        // The kernel keeps a thread whose request the share had already taken, until the share answers.
        let state = format!("/proc/{}/status", agent.process_id()?);
        wait_until("it has exited", 2 * PATIENCE, || {
            Ok(std::fs::read_to_string(&state)?.contains("(zombie)"))
        })?;
        share.answer()?;
        ensure!(agent.await_end(PATIENCE), "it is still running");
        Ok(())
    });
}

#[test]
#[ignore = "long: it needs a loop device; ops/test.sh --long"]
fn a_disk_that_turns_read_only_is_named_although_nothing_is_written_to_it() {
    play(&[site("shop-1", vec![camera("till-1")])], &QUICK, |scene| {
        let hub = &scene.rig.hubs[0];
        let disk = FragileDisk::mount(&scene.file("idle"), 1 << 30)?;
        hub.change(|text| format!("{text}\n[[vault.disk]]\ndir = \"{}\"\n", disk.dir().display()))?;
        hub.start()?;
        disk.turn_read_only()?;
        eventually("the disk is named", PATIENCE, || {
            let problems = hub.get("/status")?["problems"].to_string();
            ensure!(problems.contains(&disk.dir().display().to_string()), "{problems}");
            Ok(())
        })
    });
}
