//! `holdfast-bench coverage`: how long `GET /coverage` takes for a day of many cameras.
//!
//! The index and the HTTP server are real. They run in this process, because there are no segment files and a daemon would
//! start to repair that. Each camera has segments of 10 s.
//!
//! The first request after opening the archive is reported separately, and has the same target.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, ensure};
use api::status::Status;
use archive::Archive;
use archive::unfinished::NoUnfinishedSegments;
use ops::client::Client;
use serde_json::json;
use serve::{ApiSources, CameraInfo, CameraInfoSource, DaemonRole, DaemonRoutes, SiteStatus, Token};
use wire::SiteId;

use crate::latency::Latency;
use crate::reconcile::archives::{self, Shape};

const SEGMENTS_PER_DAY: u64 = 8640;
const P99_MS_MAX: f64 = 50.0;

#[derive(clap::Args, Clone, Debug)]
pub(crate) struct Args {
    /// Cameras in one request
    #[arg(long, default_value_t = 16, value_parser = clap::value_parser!(u64).range(1..=100))]
    cameras: u64,
    /// The last line of the output is one JSON object
    #[arg(long)]
    json: bool,
}

/// Returns whether the target is met.
pub(crate) fn run(args: &Args) -> anyhow::Result<bool> {
    let shape = Shape {
        segments: args.cameras * SEGMENTS_PER_DAY,
        streams: args.cameras,
        ended_origins: 0,
        gaps: 0,
        lost: 0,
    };
    let dir = tempfile::Builder::new().prefix("holdfast-coverage-").tempdir().context("make a folder")?;
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build()?;
    eprintln!("writing {} segments", shape.segments);
    runtime.block_on(archives::fill_site(dir.path(), &shape)).context("fill the archive")?;
    let archive = archives::open_site(dir.path())?;
    crate::archive::await_idle()?;
    let names: Vec<_> =
        archive.streams().iter().map(|(site, stream)| format!("{site}/{}", stream.camera())).collect();
    let base = runtime.block_on(listen(archive.for_recorder(), Token::load_or_generate(dir.path())?))?;
    let client = Client::open(&base, &dir.path().join("http-token"), Duration::from_secs(60))?;
    // The day ends a minute after the footage, so that each camera has a span to explain.
    let (from, end, to) =
        (archives::time(6), archives::time(SEGMENTS_PER_DAY), archives::time(SEGMENTS_PER_DAY + 6));
    let path = format!("/coverage?cameras={}&from={}&to={}", names.join(","), from.0, to.0);
    let began = wire::clock::now();
    client.get(&path)?;
    let first_ms = began.elapsed().as_secs_f64() * 1000.0;
    let latency = Latency::of(|| {
        let bars = client.get(&path)?;
        let is_right = |camera: usize| bars["cameras"][camera]["spans"][0]["from_us"] == end.0;
        ensure!((0..names.len()).all(is_right), "unexpected coverage: {bars}");
        Ok(())
    })?;
    eprintln!(
        "a day of {} cameras: {first_ms:.1} ms uncached, then {latency}; the target is {P99_MS_MAX} ms",
        args.cameras
    );
    let ok = latency.p99_ms.max(first_ms) < P99_MS_MAX;
    if args.json {
        let times = json!({ "uncached": first_ms, "p50": latency.p50_ms, "p99": latency.p99_ms });
        println!("{}", json!({ "cameras": args.cameras, "coverage_ms": times, "ok": ok }));
    }
    Ok(ok)
}

/// Serves until the runtime ends. Returns the address.
pub(crate) async fn listen(archive: Archive, token: Token) -> anyhow::Result<String> {
    let served = ApiSources {
        archive,
        live: Arc::default(),
        tails: Arc::new(NoUnfinishedSegments),
        status: Arc::new(|| Status::Hub(Box::default())),
        unhealthy: Arc::new(|| None),
        metrics: Default::default(),
        scrub: Arc::default(),
        cameras: Arc::new(OnlyFootage),
        role: DaemonRole::Hub,
    };
    let listener = serve::bind(([127, 0, 0, 1], 0).into()).await?;
    let base = format!("http://{}", listener.local_addr()?);
    tokio::spawn(serve::serve(
        listener,
        None,
        serve::router(served, DaemonRoutes::new(token)),
        Default::default(),
    ));
    Ok(base)
}

struct OnlyFootage;

impl CameraInfoSource for OnlyFootage {
    fn cameras(&self) -> Vec<CameraInfo> {
        Vec::new()
    }

    fn site_statuses(&self) -> BTreeMap<SiteId, SiteStatus> {
        BTreeMap::new()
    }
}
