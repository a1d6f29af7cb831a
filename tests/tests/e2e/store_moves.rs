//! With an object store, sites leave a failed keeper by themselves, and every node plays old and new footage.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Context, ensure};
use archive::Archive;
use bytes::Bytes;
use holdfast_tests::cluster::{CAMERA, Cluster, Layout, play_in, play_with_store};
use holdfast_tests::scene::{PATIENCE, spans};
use media::export::read_export_fragments;
use media::proof::verify_export;
use testbed::oracle;
use testbed::rig::{Daemon, StoreKind, TestStore, eventually};
use wire::{StreamId, TimeRange, UnixMicros};

const MOVE_MAX: Duration = Duration::from_secs(15);
pub(super) const NOTHING_LOST: &str = "Nothing that was acknowledged is lost";

pub(super) type Period = (UnixMicros, UnixMicros);

fn three_nodes(story: impl FnOnce(&mut Cluster) -> anyhow::Result<()>) {
    let layout = Layout { hubs: 3, sites: 1, ..Layout::default() };
    play_with_store(layout, StoreKind::Directory, "", |cluster, _| story(cluster));
}

/// Returns the node that the site uploads to now.
pub(super) fn await_move(cluster: &Cluster, former: usize) -> anyhow::Result<usize> {
    eventually("the site uploads to another node", MOVE_MAX, || {
        let uplink = cluster.sites[0].get("/status")?["uplink"].clone();
        let at = uplink["hub"].as_str().and_then(|at| at.parse::<SocketAddr>().ok());
        let is_there = |hub: &Daemon| at.is_some_and(|at| at.ip().to_canonical() == hub.address());
        let node = cluster.hubs.iter().position(is_there);
        node.filter(|node| *node != former && uplink["connected"] == true).with_context(|| uplink.to_string())
    })
}

/// Waits until the store has so many seconds that begin now. Returns when they began.
fn await_stored_footage(cluster: &Cluster, keeper: usize, seconds: f64) -> anyhow::Result<UnixMicros> {
    let (hub, from) = (&cluster.hubs[keeper], wire::clock::wall());
    cluster.await_recorded(hub, 0, from, seconds)?;
    hub.await_stored(wire::clock::wall())?;
    Ok(from)
}

/// The node exports the whole period, as the camera has sent it.
pub(super) fn await_playable(cluster: &Cluster, hub: &Daemon, (from, to): Period) -> anyhow::Result<()> {
    let site = &cluster.sites[0];
    let path = format!("/sites/{}/cameras/{CAMERA}/export.mp4?from={}&to={}", site.name, from.0, to.0);
    let file = eventually(&format!("{} exports all of it", hub.name), PATIENCE, || {
        let file = hub.download(&path)?;
        let report = verify_export(file.as_slice());
        let is_whole = report.from_us <= from.0 && to.0 <= report.to_us && report.gaps.is_empty();
        ensure!(report.ok && is_whole, "{path}: {report:?}");
        Ok(Bytes::from(file))
    })?;
    let mut frames = Vec::new();
    for fragment in read_export_fragments(&file)? {
        let fragment = fragment?;
        frames.extend(fragment.video.iter().map(|sample| oracle::frame_hash(fragment.codec, &sample.data)));
    }
    let sent = oracle::video_hashes(&oracle::read_log(&site.camera_logs.join(format!("{CAMERA}.log")))?)?;
    let is_as_sent = !frames.is_empty() && sent.windows(frames.len()).any(|run| run == frames);
    ensure!(is_as_sent, "the {} frames from {} aren't the camera's, in its order", frames.len(), hub.name);
    Ok(())
}

fn ensure_nothing_lost_with(hub: &Daemon, lost: &Daemon) -> anyhow::Result<()> {
    let answer = hub.holdfast(&format!("node remove {} --lost --dry-run", lost.name))?;
    ensure!(answer.to_string().contains(NOTHING_LOST), "{}: {answer:#}", hub.name);
    Ok(())
}

#[test]
fn a_site_leaves_a_dead_keeper_and_its_footage_plays_at_each_living_node() {
    three_nodes(|cluster| {
        let dead = cluster.vault_node(0)?;
        let living = [(dead + 1) % 3, (dead + 2) % 3];
        let from = await_stored_footage(cluster, dead, 3.0)?;
        for node in living {
            eventually("the others know how far the keeper has uploaded", PATIENCE, || {
                ensure_nothing_lost_with(&cluster.hubs[node], &cluster.hubs[dead])
            })?;
        }
        cluster.hubs[dead].kill()?;
        let keeper = await_move(cluster, dead)?;
        let to = wire::clock::wall() + Duration::from_secs(1);
        for node in living {
            await_playable(cluster, &cluster.hubs[node], (from, to))?;
            ensure_nothing_lost_with(&cluster.hubs[node], &cluster.hubs[dead])?;
        }
        let why = cluster.why(keeper, 0)?;
        let [former, present] = [dead, keeper].map(|node| &cluster.hubs[node].name);
        let told = format!("{former} doesn't answer: the site uploads to {present}");
        ensure!(why["evidence"].to_string().contains(&told), "{}", why["evidence"]);
        Ok(())
    });
}

#[test]
#[ignore = "long: a move, and three nodes that upload and follow; ops/test.sh --long"]
fn a_paused_keeper_wakes_up_and_all_nodes_end_with_the_same_footage() {
    three_nodes(|cluster| {
        let paused = cluster.vault_node(0)?;
        let from = await_stored_footage(cluster, paused, 3.0)?;
        cluster.hubs[paused].freeze()?;
        let keeper = await_move(cluster, paused)?;
        cluster.hubs[paused].thaw()?;
        let to = await_stored_footage(cluster, keeper, 10.0)?;
        for (node, hub) in cluster.hubs.iter().enumerate() {
            await_playable(cluster, hub, (from, to))?;
            let why = cluster.why(node, 0)?;
            let moves = why["decided"].to_string().matches("VaultMoved").count();
            ensure!(
                moves <= 1 && why["known"]["vault"] == keeper + 1,
                "{} saw {moves} moves: {why:#}",
                hub.name
            );
        }
        eventually("the former keeper has nothing that the store lacks", PATIENCE, || {
            cluster.hubs[keeper]
                .holdfast(&format!("node remove {} --two-voters --dry-run", cluster.hubs[paused].name))
        })?;
        cluster.stop()?;

        // Over the API, the keeper answers for all.
        let (site, stream) = (&cluster.sites[0].id, StreamId::new(CAMERA, "main")?);
        let segments_of = |machine: &Daemon, must_be_stored: bool| {
            let archive = Archive::open(&machine.store)?;
            let mut found = archive.query(site, &stream, TimeRange::new(from, to))?;
            found.retain(|one| {
                let record = archive.ledger(&one.ledger).unwrap_or_default();
                let is_there = !must_be_stored || record.stored().contains(one.seq.0);
                one.entry.segment().is_some() && record.is_recorded_by_site() && is_there
            });
            anyhow::Ok(found.into_iter().map(|one| (one.ledger, one.seq)).collect::<Vec<_>>())
        };
        let recorded = segments_of(&cluster.sites[0], false)?;
        ensure!(recorded.len() > 1, "the site has recorded {recorded:?}");
        for hub in &cluster.hubs {
            let stored = segments_of(hub, true)?;
            ensure!(stored == recorded, "{} knows {stored:?} as stored, of {recorded:?}", hub.name);
        }
        Ok(())
    });
}

#[test]
#[ignore = "long: waits until a site counts as gone; ops/test.sh --long"]
fn the_last_seconds_of_a_stolen_recorder_reach_the_store() {
    let cluster = Cluster::new(Layout { hubs: 3, sites: 1, ..Layout::default() }).unwrap();
    // The recorder never completes a segment.
    let longer = |line: &str| if line.starts_with("segment_s") { "segment_s = 60" } else { line }.to_owned();
    cluster.sites[0].change(|text| text.lines().map(|line| longer(line) + "\n").collect()).unwrap();
    let store = TestStore::start(StoreKind::Directory, cluster.dir()).unwrap();
    store.configure(&cluster.hubs, "").unwrap();
    play_in(cluster, |cluster| {
        store.init(&cluster.hubs[0])?;
        let (keeper, from) = (cluster.vault_node(0)?, wire::clock::wall());
        let (hub, site) = (&cluster.hubs[keeper], &cluster.sites[0]);
        let states = |to: UnixMicros| {
            let path = format!("/sites/{}/cameras/{CAMERA}/coverage?from={}&to={}", site.name, from.0, to.0);
            let coverage = hub.get(&path)?;
            anyhow::Ok(spans(&coverage)?.iter().map(|span| span["state"].clone()).collect::<Vec<_>>())
        };
        let to = from + Duration::from_secs(3);
        let await_state = |state: &str, limit| {
            eventually(&format!("the keeper shows all of it as {state}"), limit, || {
                let seen = states(to)?;
                ensure!(seen == [state], "{seen:?}");
                Ok(())
            })
        };
        await_state("tail", PATIENCE)?;
        site.kill()?;
        await_state("recorded", PATIENCE + Duration::from_secs(45))?;
        hub.await_stored(wire::clock::wall())?;
        hub.kill()?;
        await_playable(cluster, &cluster.hubs[(keeper + 1) % 3], (from, to))
    });
}
