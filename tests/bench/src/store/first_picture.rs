//! How long a viewer waits for footage that is only in the store. Each request is for a segment that nobody has read before.

use std::time::Duration;

use anyhow::{Context, ensure};
use serde::Serialize;
use testbed::playlist;
use testbed::rig::{
    CameraPlan, Daemon, Rig, RigPlan, Settings, SiteSpec, StoreKind, TestStore, Weather, eventually,
};
use wire::clock::{now, wall};
use wire::{SiteId, UnixMicros};

/// Added to every request to the store.
const DELAY: Duration = Duration::from_millis(20);
const CAMERA: &str = "till-1";
const CAMERAS: usize = 8;
/// As installed: 5 MB at this camera's rate.
const SEGMENT: Duration = Duration::from_secs(10);
const PATIENCE: Duration = Duration::from_secs(120);

#[derive(Serialize)]
pub(super) struct FirstPicture {
    /// A JPEG, with its decoding.
    pub(super) still_ms: Times,
    /// A playlist, its header and its first segment.
    pub(super) hls_ms: Times,
}

#[derive(Serialize)]
pub(super) struct Times {
    median: f64,
    pub(super) max: f64,
}

pub(super) fn measure(kind: StoreKind) -> anyhow::Result<FirstPicture> {
    let mut dir = tempfile::Builder::new().prefix("holdfast-picture-").tempdir().context("make a folder")?;
    let site = SiteSpec::new(
        SiteId::new("shop-1")?,
        vec![CameraPlan::new(CAMERA, "codec=h264,size=960x540,kbit=4000")],
    );
    let settings = Settings { tier: "none", segment_s: SEGMENT.as_secs(), ..Settings::default() };
    let rig =
        Rig::with_plan(dir.path(), RigPlan { copies: CAMERAS - 1, ..RigPlan::new(1, vec![site], settings) })?;
    let store = TestStore::start(kind, dir.path())?;
    play(&rig, &store).inspect_err(|_| {
        dir.disable_cleanup(true);
        rig.print_logs();
    })
}

fn play(rig: &Rig, store: &TestStore) -> anyhow::Result<FirstPicture> {
    let (node, names) = (&rig.hubs[0], std::iter::once(CAMERA.to_owned()));
    let names = names.chain((1..CAMERAS).map(|copy| format!("copy-{copy}")));
    let cameras: Vec<_> = names.map(|name| format!("/sites/{}/cameras/{name}", rig.sites[0].id)).collect();
    store.configure(&rig.hubs, "cache_mb = 0")?;
    rig.start()?;
    store.init(node)?;
    await_recorded(node, &cameras, wall())?;
    // Past the first segments, which are shorter, and a whole segment apart.
    let still_at = wall() + SEGMENT;
    let hls_from = still_at + SEGMENT + Duration::from_secs(1);
    await_recorded(node, &cameras, hls_from + SEGMENT)?;
    rig.stop_agent(0)?;
    rig.kill_cameras(0)?;
    eventually("all footage is only in the store", PATIENCE, || {
        let status = node.store_status()?;
        ensure!(status["pending_bytes"] == 0 && status["cached_bytes"] == 0, "{status}");
        Ok(())
    })?;
    store.set_weather(Weather::Slow(DELAY))?;

    let still_ms =
        time(&cameras, |camera| node.download(&format!("{camera}/still?at={}", still_at.0)).map(drop))?;
    let hls_ms = time(&cameras, |camera| {
        let list =
            node.download(&format!("{camera}/hls.m3u8?from={}&to={}", hls_from.0, (hls_from + SEGMENT).0))?;
        let list = String::from_utf8(list)?;
        let files = playlist::files(&list);
        let first = files.get(..2).with_context(|| format!("the playlist is {list}"))?;
        first.iter().try_for_each(|file| node.download(&format!("{camera}/{file}")).map(drop))
    })?;
    Ok(FirstPicture { still_ms, hls_ms })
}

/// Waits until the node has footage of every camera from after `time`.
fn await_recorded(node: &Daemon, cameras: &[String], time: UnixMicros) -> anyhow::Result<()> {
    eventually("the hub has footage of all cameras", PATIENCE, || {
        ensure!(wall() > time, "it is too early");
        cameras.iter().try_for_each(|camera| {
            let coverage = node.get(&format!("{camera}/coverage?from={}&to={}", time.0, wall().0))?;
            ensure!(coverage["recorded_s"].as_f64() > Some(0.0), "{camera} has {coverage}");
            Ok(())
        })
    })
}

fn time(cameras: &[String], fetch: impl Fn(&str) -> anyhow::Result<()>) -> anyhow::Result<Times> {
    let mut times = Vec::new();
    for camera in cameras {
        let began = now();
        fetch(camera).with_context(|| format!("play {camera}"))?;
        times.push(began.elapsed().as_secs_f64() * 1e3);
    }
    times.sort_by(f64::total_cmp);
    Ok(Times { median: times[times.len() / 2], max: times[times.len() - 1] })
}
