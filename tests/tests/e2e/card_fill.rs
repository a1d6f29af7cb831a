//! Gaps are filled from the camera's card: by the site when it is back, and by the standby for a takeover. The cameras'
//! clocks are 7 minutes ahead, and GStreamer's ONVIF server replays their cards.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context, ensure};
use archive::Archive;
use holdfast_tests::account::{open, stop_and_verify_merged};
use holdfast_tests::scene::{PATIENCE, QUICK, STANDBY, Scene, Side, ends, play, site, spans};
use media::read::segment_frames;
use serde_json::Value;
use testbed::oracle::{self, Hash};
use testbed::rig::{CameraPlan, GatewayLine, SiteSpec, wait_until};
use wire::clock::wall;
use wire::{OriginKind, StreamId, TimeRange, UnixMicros};

use super::card_status::{await_card, camera_with_card};

type Period = (UnixMicros, UnixMicros);

/// The site waits for the hub first, and tries a bad card three times.
const FILL_PATIENCE: Duration = PATIENCE.saturating_mul(4);

#[test]
#[ignore = "long: a recorder is dead for a minute; ops/test.sh --long"]
fn a_recorder_that_was_dead_for_a_minute_gets_every_frame_at_the_right_time() {
    let mut camera = camera_with_card("till-1", "on");
    camera.spec += ",user=recorder,password=secret-7431";
    camera.credentials = Some(("recorder".to_owned(), "secret-7431".to_owned()));
    play(&[site("shop-1", vec![camera])], &QUICK, |scene| {
        let began = start(scene)?;
        let (killed, back) = outage(scene, Duration::from_secs(60))?;
        for side in [Side::Site, Side::Hub] {
            let from_card = await_filled(scene, side, "till-1", (began, back))?;
            ensure!(from_card >= back.since(killed) - Duration::from_secs(10), "{from_card:?} ({side:?})");
        }
        scene.await_acked(0, (began, back))?;
        let stored = stop_and_check(scene, "till-1")?;
        ensure!(stored.from_card >= 600 && stored.twice < 60, "{stored:?}");
        Ok(())
    });
}

#[test]
#[ignore = "long: two outages, and footage from a card; ops/test.sh --long"]
fn a_long_gap_is_resumed_after_a_crash_without_fetching_anything_again() {
    let camera = camera_with_card("till-1", "on");
    let camera = CameraPlan { spec: format!("{},audio=aac", camera.spec), audio: true, ..camera };
    play(&[site("shop-1", vec![camera])], &QUICK, |scene| {
        let began = start(scene)?;
        let (killed, back) = outage(scene, Duration::from_secs(100))?;
        let timeline = || scene.coverage(Side::Site, 0, "till-1", (killed, back));
        wait_until("the first piece is stored", FILL_PATIENCE, || {
            Ok(spans(&timeline()?)?.iter().any(is_from_card))
        })?;
        let (_, back_again) = outage(scene, Duration::ZERO)?;
        ensure!(
            spans(&timeline()?)?.iter().any(|span| span["state"] == "gap"),
            "it was filled before the crash"
        );
        for side in [Side::Site, Side::Hub] {
            await_filled(scene, side, "till-1", (began, back_again))?;
        }
        scene.await_acked(0, (began, back_again))?;
        let stored = stop_and_check(scene, "till-1")?;
        ensure!(stored.from_card >= 1_000 && stored.twice < 120, "{stored:?}");
        Ok(())
    });
}

#[test]
#[ignore = "long: each bad card is tried three times; ops/test.sh --long"]
fn an_empty_slow_or_lying_card_leaves_an_explained_gap() {
    let expected = [
        ("empty", "the camera's card is empty", "empty"),
        ("slow", "the camera's card is too slow", "failing"),
        ("stalled", "the camera's card", "failing"),
        ("lying", "before the time that was asked for", "failing"),
        ("shifted", "the camera's card has wrong times", "failing"),
    ];
    let cameras = expected.map(|(card, ..)| camera_with_card(card, card));
    play(&[site("shop-1", cameras.into())], &QUICK, |scene| {
        start(scene)?;
        let (killed, back) = outage(scene, Duration::from_secs(20))?;
        let middle = (killed + Duration::from_secs(10), killed + Duration::from_secs(15));
        for (camera, reason, state) in expected {
            for side in [Side::Site, Side::Hub] {
                let timeline = || scene.coverage(side, 0, camera, middle);
                let is_explained = |span: &Value| {
                    span["cause"] == "host_down"
                        && span["detail"].as_str().is_some_and(|text| text.contains(reason))
                };
                let waited = wait_until("the gap is explained", FILL_PATIENCE, || {
                    Ok(spans(&timeline()?)?.iter().all(is_explained))
                });
                ensure!(waited.is_ok(), "{camera} ({side:?}): {:#}", timeline()?);
                await_card(scene, side, camera, state)?;
            }
            let since = scene.coverage(Side::Site, 0, camera, (back, wall()))?;
            ensure!(
                spans(&since)?.iter().all(|span| span["state"] != "gap"),
                "{camera} was disturbed: {since:#}"
            );
        }
        let status = scene.holdfast(Side::Hub, 0, &["status"])?;
        ensure!(status["problems"].to_string().contains("card_failing"), "{:#}", status["problems"]);
        scene.await_acked(0, (killed, wall()))?;
        stop_and_verify_merged(scene)?;
        let archive = open(&scene.rig.sites[0].archive)?;
        for camera in ["empty", "lying", "shifted"] {
            let stored = stored_frames(scene, &archive, camera)?;
            ensure!(
                stored.iter().all(|frame| frame.kind != OriginKind::Card),
                "footage of {camera} was stored"
            );
        }
        Ok(())
    });
}

#[test]
fn the_standby_fills_the_seconds_of_its_takeover() {
    takeover_leaves_no_gap(site("shop-1", vec![slow_to_start()]));
}

#[test]
#[ignore = "long: a takeover, and footage from a card; ops/test.sh --long"]
fn the_standby_fills_them_through_a_gateway_that_passes_replay() {
    takeover_leaves_no_gap(site("shop-1", vec![slow_to_start()]).with_gateway(GatewayLine::Wan));
}

#[test]
#[ignore = "long: a takeover of two minutes; ops/test.sh --long"]
fn a_cut_late_in_a_takeover_is_put_down_to_the_line_and_filled() {
    let cameras = vec![camera_with_card("till-1", "on"), holdfast_tests::scene::camera("yard")];
    play(&[site("shop-1", cameras)], &STANDBY, |scene| {
        start(scene)?;
        scene.await_protected(0)?;
        scene.rig.kill_agent(0)?;
        scene.await_recorded(Side::Hub, 0, wall(), 65.0)?;
        let cut = wall();
        scene.rig.sites[0].cable.cut()?;
        wait_until("the standby has lost its sessions", PATIENCE, || {
            let why = scene.why(0)?;
            Ok(["shop-1/till-1", "shop-1/yard"]
                .iter()
                .all(|name| why["standby_cameras"][name]["detail"].is_string()))
        })?;
        scene.rig.sites[0].cable.heal()?;
        let outage = (cut, wall());
        await_filled(scene, Side::Hub, "till-1", outage)?;
        let timeline = scene.coverage(Side::Hub, 0, "yard", outage)?;
        let gap = spans(&timeline)?.last().context("a span")?;
        ensure!(
            gap["cause"] == "lost_packets" && gap["detail"].to_string().contains("the line was down"),
            "{timeline:#}"
        );
        Ok(())
    });
}

fn slow_to_start() -> CameraPlan {
    let camera = camera_with_card("till-1", "on");
    CameraPlan { spec: camera.spec.replace("gop=10", "gop=30"), ..camera }
}

fn takeover_leaves_no_gap(spec: SiteSpec) {
    let has_gateway = spec.gateway.is_some();
    play(&[spec], &STANDBY, |scene| {
        if has_gateway {
            let config = &scene.rig.gateway(0)?.config;
            std::fs::write(config, std::fs::read_to_string(config)? + "replay = true\n")?;
        }
        let began = start(scene)?;
        await_card(scene, Side::Hub, "till-1", "working")?;
        scene.await_protected(0)?;
        scene.rig.kill_agent(0)?;
        scene.await_recorded(Side::Hub, 0, wall(), 3.0)?;
        let takeover = (began, wall() - Duration::from_secs(2));
        let from_card = await_filled(scene, Side::Hub, "till-1", takeover)?;
        ensure!(from_card < Duration::from_secs(30), "{from_card:?}");

        scene.rig.start_agent(0)?;
        scene.await_authority(0, "authority is back home", |life| life == "Home")?;
        let back = wall();
        await_filled(scene, Side::Site, "till-1", takeover)?;
        wait_until("the site has the standby's footage", PATIENCE, || {
            let timeline = scene.coverage(Side::Site, 0, "till-1", (began, back))?;
            Ok(spans(&timeline)?.iter().all(|span| span["state"] == "recorded"))
        })?;
        scene.await_acked(0, (began, back))?;
        stop_and_check(scene, "till-1").map(drop)
    });
}

/// Returns a time since which the first camera has been recorded for a while.
fn start(scene: &Scene) -> anyhow::Result<UnixMicros> {
    scene.start()?;
    let began = wall();
    scene.await_recorded(Side::Hub, 0, began, 8.0)?;
    Ok(began)
}

/// Returns when the recorder was killed, and when it recorded again.
fn outage(scene: &Scene, length: Duration) -> anyhow::Result<Period> {
    scene.rig.kill_agent(0)?;
    let killed = wall();
    std::thread::sleep(length);
    scene.rig.start_agent(0)?;
    wait_until("the cameras are recorded again", PATIENCE, || {
        let status = scene.rig.site(0)?.get("/status")?;
        let streams = status["streams"].as_object().context("streams")?;
        Ok(!streams.is_empty() && streams.values().all(|stream| !stream["last_durable_us"].is_null()))
    })?;
    Ok((killed, wall()))
}

fn is_from_card(span: &Value) -> bool {
    span["source"] == "card"
}

/// Waits until all of the period is recorded, some of it from the card. Returns how much.
fn await_filled(scene: &Scene, side: Side, camera: &str, period: Period) -> anyhow::Result<Duration> {
    let timeline = || scene.coverage(side, 0, camera, period);
    let waited = wait_until("the gap is filled", FILL_PATIENCE, || {
        let timeline = timeline()?;
        let spans = spans(&timeline)?;
        // A dead recorder's last segment stays unfinished. A tail from the card is still on its way.
        let is_here =
            |span: &Value| span["state"] == "recorded" || (span["state"] == "tail" && !is_from_card(span));
        Ok(spans.iter().any(is_from_card) && spans.iter().all(is_here))
    });
    let timeline = timeline()?;
    ensure!(waited.is_ok(), "{side:?}: {timeline:#}");
    let from_card: Vec<_> = spans(&timeline)?.iter().filter(|span| is_from_card(span)).collect();
    ensure!(from_card.iter().all(|span| span["time_error_us"].as_u64() > Some(0)), "{timeline:#}");
    Ok(from_card.into_iter().map(ends).map(|(from, to)| to.since(from)).sum())
}

struct StoredFrame {
    hash: Hash,
    kind: OriginKind,
    time: UnixMicros,
    time_error: Duration,
}

fn stored_frames(scene: &Scene, archive: &Archive, camera: &str) -> anyhow::Result<Vec<StoredFrame>> {
    let (site, stream) = (&scene.rig.sites[0].id, StreamId::new(camera, "main")?);
    let mut frames = Vec::new();
    for stored in archive.query(site, &stream, TimeRange::new(UnixMicros(0), UnixMicros::MAX))? {
        let Some(segment) = stored.entry.segment().filter(|_| stored.present) else { continue };
        let read = segment_frames(segment, &archive.reader(&stored.ledger, segment)?.whole()?)?;
        for fragment in &read.fragments {
            let first = fragment.video.first().context("a fragment has a frame")?;
            frames.extend(fragment.video.iter().map(|sample| StoredFrame {
                hash: oracle::frame_hash(read.codec, &sample.data),
                kind: stored.ledger.origin.kind(),
                time: UnixMicros(fragment.info.first_arrival_us + (sample.dts - first.dts) * 100 / 9),
                time_error: Duration::from_micros(segment.time_error_us.into()),
            }));
        }
    }
    Ok(frames)
}

/// Numbers of frames at the hub.
#[derive(Debug, Default)]
struct Stored {
    from_card: usize,
    /// Frames from the card that are there more than once.
    twice: usize,
}

/// Site and hub must have every frame that the camera took from their first to their last, and those from the card
/// at the time at which it took them, within the stated error.
fn stop_and_check(scene: &mut Scene, camera: &str) -> anyhow::Result<Stored> {
    stop_and_verify_merged(scene)?;
    let log = oracle::read_log(&scene.rig.sites[0].camera_logs.join(format!("{camera}.log")))?;
    let times = log.iter().filter(|sent| sent.t == "video").map(|sent| UnixMicros(sent.wall_us));
    let taken: Vec<_> = oracle::video_hashes(&log)?.into_iter().zip(times).collect();
    let mut stored = Stored::default();
    for dir in [&scene.rig.sites[0].archive, &scene.rig.vault] {
        let frames = stored_frames(scene, &open(dir)?, camera)?;
        let mut copies: BTreeMap<Hash, usize> = BTreeMap::new();
        frames.iter().for_each(|frame| *copies.entry(frame.hash).or_default() += 1);
        let is_stored = |(hash, _): &(Hash, UnixMicros)| copies.contains_key(hash);
        let first = taken.iter().position(is_stored).context("something was recorded")?;
        let last = taken.iter().rposition(is_stored).context("something was recorded")?;
        let missing: Vec<_> =
            taken[first..=last].iter().filter(|one| !is_stored(one)).map(|(_, at)| at).collect();
        ensure!(missing.is_empty(), "{} lacks the frames of {missing:?}", dir.display());
        let (mut worst, mut stated) = (Duration::ZERO, Duration::ZERO);
        stored = Stored::default();
        for frame in frames.iter().filter(|frame| frame.kind == OriginKind::Card) {
            let twins = taken.iter().filter(|(hash, _)| *hash == frame.hash);
            let off_us =
                twins.map(|(_, at)| at.0.abs_diff(frame.time.0)).min().context("the camera took it")?;
            let off = Duration::from_micros(off_us);
            ensure!(
                off <= frame.time_error,
                "the frame at {} is {off:?} off, not {:?}",
                frame.time,
                frame.time_error
            );
            (worst, stated) = (worst.max(off), stated.max(frame.time_error));
            stored.from_card += 1;
            stored.twice += usize::from(copies[&frame.hash] > 1);
        }
        println!(
            "{}: {stored:?} of {} frames, at most {worst:?} off, stated {stated:?}",
            dir.display(),
            last + 1 - first
        );
        ensure!(stored.from_card > 0 && stated < Duration::from_secs(2), "{stored:?}, {stated:?}");
    }
    Ok(stored)
}
