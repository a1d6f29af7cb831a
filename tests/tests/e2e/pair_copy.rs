//! What a partner's copy is for: it reaches the hub, and the site, wherever the site's own footage can't.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::ensure;
use bytes::Bytes;
use holdfast_tests::rot::names;
use holdfast_tests::scene::{PATIENCE, QUICK, Scene, Side, camera, play};
use media::export::read_export_fragments;
use media::proof::verify_export;
use serde_json::json;
use testbed::oracle;
use testbed::rig::{CameraPlan, Daemon, Pair, PairPlan, eventually};
use wire::clock::wall;
use wire::{OriginId, OriginKind, ReplicationMode, UnixMicros};

const SITE: usize = Pair::FIRST.site;
const PARTNER: usize = Pair::FIRST.partner;
const CAMERA: &str = "till-1";
/// A frame may be this long on its way from the camera, so the edges of an export aren't compared.
const EDGE: Duration = Duration::from_secs(1);

type Period = (UnixMicros, UnixMicros);

#[test]
fn no_frame_is_lost_if_each_recorder_is_killed_while_the_line_is_cut() {
    kill_each_recorder(1);
}

#[test]
#[ignore = "long: forty kills; ops/test.sh --long"]
fn no_frame_is_lost_if_each_recorder_is_killed_twenty_times() {
    kill_each_recorder(20);
}

/// The line is cut in every other round, beginning with the first.
fn kill_each_recorder(rounds: usize) {
    play(
        &PairPlan::new(vec![camera(CAMERA)]).sites().unwrap_or_else(|error| panic!("{error}")),
        &QUICK,
        |scene| {
            scene.rig.start_paired(Pair::FIRST)?;
            let (began, line) = (wall(), &scene.rig.sites[SITE].cable);
            await_footage_at(scene, PARTNER, 2.0)?;
            for round in 0..rounds {
                let is_cut = round % 2 == 0;
                if is_cut {
                    line.cut()?;
                }
                for (killed, other) in [(SITE, PARTNER), (PARTNER, SITE)] {
                    scene.rig.kill_agent(killed)?;
                    // Not always at the same place in a segment.
                    await_footage_at(scene, other, 0.5 + (round % 5) as f64 * 0.7)?;
                    scene.rig.start_agent(killed)?;
                    await_footage_at(scene, killed, 1.5)?;
                }
                if is_cut {
                    line.heal()?;
                }
            }
            let period = (began, wall());
            await_every_frame(scene, &scene.rig.hubs[0], CAMERA, period)?;
            await_every_frame(scene, &scene.rig.sites[SITE], CAMERA, period)?;
            let (at_hub, all) = (
                copy_files(&scene.rig.vault, CAMERA)?,
                copy_files(&scene.rig.sites[PARTNER].archive, CAMERA)?,
            );
            ensure!(at_hub > 0 && at_hub < all, "the hub has {at_hub} of the partner's {all} segments");
            Ok(())
        },
    );
}

#[test]
#[ignore = "long: waits until a site counts as gone; ops/test.sh --long"]
fn the_backlog_of_a_stolen_recorder_comes_from_its_partner_by_its_policies() {
    let with = |id, replicate| CameraPlan { replicate, ..camera(id) };
    let cameras = vec![
        camera(CAMERA),
        with("held-1", ReplicationMode::OnDemand),
        with("asked-1", ReplicationMode::OnDemand),
        with("never-1", ReplicationMode::Never),
    ];
    play(&PairPlan::new(cameras).sites().unwrap(), &QUICK, |scene| {
        scene.rig.start_paired(Pair::FIRST)?;
        let (began, hub, vault) = (wall(), &scene.rig.hubs[0], &scene.rig.vault);
        scene.await_recorded(Side::Hub, SITE, began, 10.0)?;
        ensure!(copy_files(vault, "")? == 0, "the copy crosses the line in calm times");
        let restore = &scene.uplink(SITE)?["restore"];
        ensure!(restore["segments"] == 0 && restore["restored_segments"] == 0, "{restore:#}");

        scene.rig.sites[SITE].cable.cut()?;
        await_footage_at(scene, SITE, 8.0)?;
        scene.rig.kill_agent(SITE)?;
        await_footage_at(scene, PARTNER, 3.0)?;
        let period = (began, wall());
        scene.rig.sites[SITE].cable.heal()?;
        hub.holdfast("revoke shop-a")?;
        await_every_frame(scene, hub, CAMERA, period)?;
        for stays in ["held-1", "asked-1", "never-1"] {
            ensure!(copy_files(vault, stays)? == 0, "{stays} has left the site");
        }

        let hold = json!({
            "cameras": ["held-1", "never-1"], "from_us": period.0, "to_us": period.1,
            "until_us": wall() + Duration::from_secs(3600), "reason": "burglary", "by": "tester",
        });
        hub.post("/sites/shop-a/holds", &hold)?;
        await_every_frame(scene, hub, "held-1", period)?;
        ensure!(copy_files(vault, "asked-1")? == 0, "a hold on other cameras has fetched asked-1");

        let fetch = json!({ "stream": "main", "from_us": period.0, "to_us": period.1 });
        hub.post("/sites/shop-a/cameras/asked-1/fetch", &fetch)?;
        await_every_frame(scene, hub, "asked-1", period)?;
        eventually("the fetch is done", PATIENCE, || {
            let progress = hub.get("/fetches/1")?;
            ensure!(progress["done"] == true && progress["left"]["segments"] == 0, "{progress:#}");
            Ok(())
        })?;
        ensure!(copy_files(vault, "never-1")? == 0, "never-1 has left the site");
        ensure!(copy_files(&scene.rig.sites[PARTNER].archive, "never-1")? > 0, "the partner has no never-1");
        Ok(())
    });
}

/// Waits until one of the two machines has recorded so much more of the camera.
fn await_footage_at(scene: &Scene, machine: usize, seconds: f64) -> anyhow::Result<()> {
    let (from, path) = (wall(), scene.camera_path(SITE, CAMERA));
    eventually(&format!("{} records {seconds} s", scene.rig.sites[machine].id), PATIENCE, || {
        let coverage =
            scene.rig.sites[machine].get(&format!("{path}/coverage?from={}&to={}", from.0, wall().0 + 1))?;
        ensure!(coverage["recorded_s"].as_f64() >= Some(seconds), "{coverage}");
        Ok(())
    })
}

/// Waits until a machine's export is proven and has, by hash, every frame that the camera has sent.
fn await_every_frame(
    scene: &Scene,
    machine: &Daemon,
    camera: &str,
    (from, to): Period,
) -> anyhow::Result<()> {
    let mut sent = oracle::read_log(&scene.rig.sites[SITE].camera_logs.join(format!("{camera}.log")))?;
    sent.retain(|frame| frame.t == "video" && (from + EDGE..to - EDGE).contains(&UnixMicros(frame.wall_us)));
    let hashes = oracle::video_hashes(&sent)?;
    ensure!(hashes.len() >= 20, "the camera has sent {} frames", hashes.len());
    let path = format!("{}/export.mp4?from={}&to={}", scene.camera_path(SITE, camera), from.0, to.0);
    eventually(&format!("{} exports every frame of {camera}", machine.name), 2 * PATIENCE, || {
        let file = Bytes::from(machine.download(&path)?);
        let mut exported = BTreeSet::new();
        for fragment in read_export_fragments(&file)? {
            let fragment = fragment?;
            exported
                .extend(fragment.video.iter().map(|sample| oracle::frame_hash(fragment.codec, &sample.data)));
        }
        let missing = sent.iter().zip(&hashes).filter(|(_, hash)| !exported.contains(*hash));
        let missing: Vec<_> = missing.map(|(frame, _)| frame.wall_us).collect();
        let report = verify_export(&file[..]);
        ensure!(
            missing.is_empty(),
            "{} of {} frames are missing: {missing:?}, {:?}",
            missing.len(),
            sent.len(),
            report.gaps
        );
        ensure!(report.ok && report.gaps.is_empty(), "{report:?}");
        Ok(())
    })
}

/// The number of segment files of the partner's copy, of cameras whose id contains `camera`.
fn copy_files(archive: &std::path::Path, camera: &str) -> anyhow::Result<usize> {
    let mark = OriginId([0; 16]).with_kind(OriginKind::Partner).to_string();
    let is_copy = |name: &str| name.contains(mark.trim_end_matches('0')) && name.contains(camera);
    Ok(names(archive)?.iter().filter(|name| is_copy(&name.to_string_lossy())).count())
}
