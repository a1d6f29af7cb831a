//! A site's only disk fails, with the index on it. What still reaches the hub can be exported there.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, ensure};
use bytes::Bytes;
use holdfast_tests::cluster::{CAMERA, Cluster, Layout, play_in};
use holdfast_tests::scene::{PATIENCE, ends, spans};
use media::export::read_export_fragments;
use media::proof::{FootageRole, verify_export};
use testbed::oracle;
use testbed::rig::{Daemon, FragileDisk, Share, StoreKind, TestStore, eventually};
use wire::UnixMicros;
use wire::clock::wall;

use super::disk_full::Disk;
use super::signatures::Period;

fn installation(hubs: u8, segment_s: u32) -> anyhow::Result<Cluster> {
    let cluster = Cluster::new(Layout { hubs, sites: 1, ..Layout::default() })?.without_standbys()?;
    let changed = |line: &str| match line.starts_with("segment_s") {
        true => format!("segment_s = {segment_s}\n"),
        false => format!("{line}\n"),
    };
    cluster.sites[0].change(|text| text.lines().map(changed).collect())?;
    Ok(cluster)
}

fn archive(cluster: &Cluster) -> &Path {
    &cluster.sites[0].archive
}

/// Waits until the keeper has so many more seconds, and returns them.
fn next_seconds(cluster: &Cluster, seconds: u64) -> anyhow::Result<Period> {
    let from = wall();
    cluster.await_recorded(&cluster.hubs[cluster.vault_node(0)?], 0, from, seconds as f64)?;
    Ok(Period { from, to: from + Duration::from_secs(seconds) })
}

/// The end of what a node has received.
fn received_until(hub: &Daemon, since: UnixMicros) -> anyhow::Result<UnixMicros> {
    let coverage = hub.get(&format!("/sites/shop-1/cameras/{CAMERA}/coverage?from={}", since.0))?;
    let last = spans(&coverage)?.iter().rfind(|span| span["state"] == "tail" || span["state"] == "recorded");
    Ok(ends(last.with_context(|| coverage.to_string())?).1)
}

/// Waits until a node exports every frame that the camera has sent in the period. Returns who has signed them, in order.
fn await_export(
    cluster: &Cluster,
    hub: &Daemon,
    Period { from, to }: Period,
) -> anyhow::Result<Vec<FootageRole>> {
    let path = format!("/sites/shop-1/cameras/{CAMERA}/export.mp4?from={}&to={}", from.0, to.0);
    let (file, report) = eventually(&format!("{} exports all of it", hub.name), PATIENCE, || {
        let file = hub.download(&path)?;
        let report = verify_export(file.as_slice());
        let is_whole = report.from_us <= from.0 && to.0 <= report.to_us && report.gaps.is_empty();
        ensure!(report.ok && is_whole, "{path}: {report:?}");
        Ok((Bytes::from(file), report))
    })?;
    // Where the site's file ends and a salvage goes on, frames may be repeated.
    let mut frames = Vec::new();
    for fragment in read_export_fragments(&file)? {
        let fragment = fragment?;
        for hash in fragment.video.iter().map(|sample| oracle::frame_hash(fragment.codec, &sample.data)) {
            if !frames.contains(&hash) {
                frames.push(hash);
            }
        }
    }
    let log = oracle::read_log(&cluster.sites[0].camera_logs.join(format!("{CAMERA}.log")))?;
    let is_as_sent =
        !frames.is_empty() && oracle::video_hashes(&log)?.windows(frames.len()).any(|run| run == frames);
    ensure!(is_as_sent, "the {} frames from {} aren't the camera's, in its order", frames.len(), hub.name);
    let mut roles = Vec::from_iter(report.footage.iter().map(|part| part.role));
    roles.dedup();
    Ok(roles)
}

#[test]
fn footage_of_a_site_whose_only_disk_is_read_only_is_exported_as_received_by_the_hub() {
    let cluster = installation(1, 3).unwrap();
    let disk = FragileDisk::mount(archive(&cluster), 1 << 30).unwrap();
    play_in(cluster, move |cluster| {
        let (hub, site) = (&cluster.hubs[0], &cluster.sites[0]);
        let before = next_seconds(cluster, 3)?;
        disk.turn_read_only()?;
        let period = Period { to: next_seconds(cluster, 4)?.to, ..before };
        let roles = await_export(cluster, hub, period)?;
        ensure!(roles == [FootageRole::Recorder, FootageRole::Salvage], "{roles:?}");
        let file = period.export(hub, cluster.dir().join("export.mp4"))?;
        let verified = file.verify_with(&cluster.authority())?.passes_as("verified")?;
        verified.says("received by the hub, not signed by the recorder")?;
        let uplink = site.get("/status")?["uplink"].take();
        ensure!(uplink["connected"] == true && uplink["connects"] == 1, "{uplink:#}");
        Ok(())
    });
}

#[test]
#[ignore = "long: the hub waits twice before it salvages; ops/test.sh --long"]
fn a_site_without_a_disk_reconnects_and_its_last_seconds_are_exported_once_it_is_dead() {
    let cluster = installation(3, 600).unwrap();
    let disk = FragileDisk::mount(archive(&cluster), 1 << 30).unwrap();
    play_in(cluster, move |cluster| {
        let (keeper, site) = (&cluster.hubs[cluster.vault_node(0)?], &cluster.sites[0]);
        next_seconds(cluster, 2)?;
        disk.turn_read_only()?;
        let period = next_seconds(cluster, 4)?;
        cluster.hubs.iter().try_for_each(|hub| await_export(cluster, hub, period).map(drop))?;
        keeper.kill()?;
        keeper.start()?;
        eventually("the site is back", PATIENCE, || next_seconds(cluster, 1))?;
        let from = next_seconds(cluster, 12)?.from;
        site.kill()?;
        let last = Period { from, to: received_until(keeper, from)? };
        cluster.hubs.iter().try_for_each(|hub| await_export(cluster, hub, last).map(drop))
    });
}

#[test]
#[ignore = "long: the hub waits before it salvages; ops/test.sh --long"]
fn footage_of_a_site_whose_only_disk_is_full_reaches_the_store_and_every_node() {
    let cluster = installation(3, 8).unwrap();
    let disk = Disk::mount(archive(&cluster)).unwrap();
    let store = TestStore::start(StoreKind::Directory, cluster.dir()).unwrap();
    store.configure(&cluster.hubs, "").unwrap();
    play_in(cluster, move |cluster| {
        store.init(&cluster.hubs[0])?;
        let keeper = cluster.vault_node(0)?;
        next_seconds(cluster, 2)?;
        disk.fill(0)?;
        let period = next_seconds(cluster, 20)?;
        for hub in &cluster.hubs {
            let roles = await_export(cluster, hub, period)?;
            ensure!(roles.contains(&FootageRole::Salvage), "{roles:?}");
        }
        cluster.hubs[keeper].await_stored(wall())?;
        cluster.hubs[keeper].kill()?;
        await_export(cluster, &cluster.hubs[(keeper + 1) % 3], period).map(drop)
    });
}

#[test]
#[ignore = "long: the hub waits before it salvages; ops/test.sh --long"]
fn a_segment_that_was_salvaged_while_the_only_disk_hung_arrives_signed_once_it_answers() {
    let cluster = installation(1, 8).unwrap();
    let share = Share::mount(archive(&cluster)).unwrap();
    play_in(cluster, move |cluster| {
        let (hub, site) = (&cluster.hubs[0], &cluster.sites[0]);
        let from = next_seconds(cluster, 2)?.from;
        eventually("a segment is arriving", PATIENCE, || {
            let coverage = hub.get(&format!("/sites/shop-1/cameras/{CAMERA}/coverage?from={}", from.0))?;
            let tail = spans(&coverage)?.iter().rfind(|span| span["state"] == "tail").map(ends);
            let is_begun = |(start, end): (UnixMicros, UnixMicros)| {
                start > from && (1..4).contains(&end.since(start).as_secs())
            };
            ensure!(tail.is_some_and(is_begun), "{coverage}");
            Ok(())
        })?;
        share.hang()?;
        let period = Period { from, to: received_until(hub, from)? };
        let roles = await_export(cluster, hub, period)?;
        ensure!(roles.last() == Some(&FootageRole::Salvage), "{roles:?}");
        share.answer()?;
        // The site's segment ends when its last synced frame arrived, which is a frame and some jitter before that frame ends. The
        // margin is less than a fragment, so a missing one shows.
        let own = Period { from, to: period.to - Duration::from_millis(300) };
        // The site's timeline can't tell when: it may get the salvage back before it enters its own segment.
        eventually("the hub exports the site's own segment", PATIENCE, || {
            let roles = await_export(cluster, hub, own)?;
            ensure!(roles == [FootageRole::Recorder], "{roles:?}");
            Ok(())
        })?;
        let path = format!("/sites/shop-1/cameras/{CAMERA}/coverage?from={}&to={}", from.0, period.to.0);
        eventually("the hub has acknowledged it", PATIENCE, || {
            let coverage = site.get(&path)?;
            ensure!(spans(&coverage)?.iter().all(|span| span["acked"] == true), "{coverage}");
            Ok(())
        })
    });
}

#[test]
#[ignore = "long: the only disk hangs for a minute; ops/test.sh --long"]
fn footage_reaches_the_hub_while_the_only_disk_hangs_and_the_site_has_all_of_it_afterwards() {
    let cluster = installation(1, 8).unwrap();
    let share = Share::mount(archive(&cluster)).unwrap();
    play_in(cluster, move |cluster| {
        let (hub, site) = (&cluster.hubs[0], &cluster.sites[0]);
        let from = next_seconds(cluster, 3)?.from;
        share.hang()?;
        let hung = wall();
        // Longer than a camera's queue lasts.
        eventually("the hub has what came since", 3 * PATIENCE, || {
            ensure!(received_until(hub, from)? > hung + Duration::from_secs(30));
            Ok(())
        })?;
        let period = Period { from, to: hung + Duration::from_secs(30) };
        await_export(cluster, hub, period)?;
        share.answer()?;
        await_export(cluster, site, period)?;
        let after = next_seconds(cluster, 12)?;
        let roles = await_export(cluster, hub, after)?;
        ensure!(roles.last() == Some(&FootageRole::Recorder), "{roles:?}");
        Ok(())
    });
}
