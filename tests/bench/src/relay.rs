//! `holdfast-bench relay`: the rate of playback at the node that has the footage, and relayed through another node.
//!
//! One client reads over HTTPS as fast as it can, on one connection to each node. Nothing limits the network, so the rates are
//! those that the processor allows. Direct and relayed rounds alternate, so that a change of the machine's speed hits both.

use std::io::Read;
use std::time::Duration;

use anyhow::{Context, ensure};
use ops::client::Client;
use serde::Serialize;
use serde_json::json;
use testbed::playlist;
use testbed::rig::{Cables, CameraPlan, Rig, RigPlan, Settings, SiteSpec, wait_until};
use wire::SiteId;
use wire::clock::wall;

const NODES: u8 = 3;
const CAMERA: &str = "till-1";
const RATIO_MIN: f64 = 0.7;
const PATIENCE: Duration = Duration::from_secs(90);
const BUFFER_BYTES: usize = 256 << 10;

#[derive(clap::Args, Clone, Debug)]
pub(crate) struct Args {
    /// Seconds of footage of each camera
    #[arg(long = "for", default_value_t = 30, value_parser = clap::value_parser!(u64).range(2..=600))]
    seconds: u64,
    /// Cameras of 4 Mbit/s, which are played one after the other
    #[arg(long, default_value_t = 8, value_parser = clap::value_parser!(u8).range(1..=32))]
    cameras: u8,
    /// How often everything is played at each node; the median counts
    #[arg(long, default_value_t = 7, value_parser = clap::value_parser!(u8).range(1..))]
    rounds: u8,
    /// The last line of the output is one JSON object
    #[arg(long)]
    json: bool,
}

/// What is played.
struct Footage {
    /// Below `/api/v1`.
    cameras: Vec<String>,
    /// As a query.
    range: String,
}

/// Two connections to the same hub.
struct Clients {
    direct: Client,
    relayed: Client,
}

#[derive(Serialize)]
struct Rates {
    /// Of one round.
    bytes: u64,
    direct_mb_s: f64,
    relayed_mb_s: f64,
    ratio: f64,
}

/// Returns whether the target is met.
pub(crate) fn run(args: &Args) -> anyhow::Result<bool> {
    let dir = tempfile::Builder::new().prefix("holdfast-relay-").tempdir().context("make a folder")?;
    let camera = CameraPlan::new(CAMERA, "codec=h264,size=960x540,kbit=4000");
    let site = SiteSpec::new(SiteId::new("shop-1")?, vec![camera]);
    let plan = RigPlan::new(NODES.into(), vec![site], Settings { tier: "none", ..Settings::default() });
    let plan = RigPlan { copies: usize::from(args.cameras) - 1, ..plan };
    let rig = Rig::on(Cables::new(NODES)?.with_https(), dir.path(), plan)?;
    let footage = record(&rig, args).inspect_err(|_| rig.print_logs())?;
    let keeper = rig.keeper(0)?;
    let other = (keeper + 1) % rig.hubs.len();
    let clients = Clients { direct: rig.hubs[keeper].client()?, relayed: rig.hubs[other].client()? };
    let hls = clients.compare(args.rounds, |client| footage.play(client))?;
    let export = clients.compare(args.rounds, |client| footage.export(client))?;
    for (what, Rates { direct_mb_s, relayed_mb_s, ratio, .. }) in [("HLS", &hls), ("export.mp4", &export)] {
        eprintln!(
            "{what}: {direct_mb_s:.0} MB/s direct, {relayed_mb_s:.0} MB/s relayed: {ratio:.2}; the target is {RATIO_MIN}"
        );
    }
    let ratio = hls.ratio.min(export.ratio);
    if args.json {
        println!("{}", json!({ "hls": hls, "export": export, "ratio": ratio, "ok": ratio >= RATIO_MIN }));
    }
    Ok(ratio >= RATIO_MIN)
}

/// Ends with only the nodes running, so that nothing else takes processor time.
fn record(rig: &Rig, args: &Args) -> anyhow::Result<Footage> {
    rig.start()?;
    let site = &rig.sites[0];
    let names =
        std::iter::once(CAMERA.to_owned()).chain((1..args.cameras).map(|copy| format!("copy-{copy}")));
    let cameras: Vec<_> = names.map(|name| format!("/sites/{}/cameras/{name}", site.id)).collect();
    let has = |range: &str, seconds: u64| {
        let Ok(keeper) = rig.keeper(0) else { return false };
        let recorded =
            |camera| rig.hubs[keeper].get(&format!("{camera}/coverage?{range}")).ok()?["recorded_s"].as_f64();
        cameras.iter().all(|camera| recorded(camera) >= Some(seconds as f64 - 0.01))
    };
    let began = wall();
    wait_until("the hub receives all cameras", PATIENCE, || Ok(has(&format!("from={}", began.0), 1)))?;
    let (from, length) = (wall(), Duration::from_secs(args.seconds));
    let range = format!("from={}&to={}", from.0, (from + length).0);
    eprintln!("recording {} cameras for {} s", args.cameras, args.seconds);
    wait_until("the hub has the footage", length + PATIENCE, || {
        Ok(wall() > from + length && has(&range, args.seconds))
    })?;
    site.stop()?;
    site.camera_server.stop()?;
    Ok(Footage { cameras, range })
}

impl Footage {
    /// Each camera's playlist, then its segments one at a time. Returns the bytes read.
    fn play(&self, client: &Client) -> anyhow::Result<u64> {
        let mut bytes = 0;
        for camera in &self.cameras {
            let text =
                std::io::read_to_string(client.download(&format!("{camera}/hls.m3u8?{}", self.range))?.1)?;
            for file in playlist::files(&text) {
                bytes += download(client, &format!("{camera}/{file}"))?;
            }
        }
        Ok(bytes)
    }

    fn export(&self, client: &Client) -> anyhow::Result<u64> {
        self.cameras
            .iter()
            .map(|camera| download(client, &format!("{camera}/export.mp4?{}", self.range)))
            .sum()
    }
}

fn download(client: &Client, path: &str) -> anyhow::Result<u64> {
    let (mut body, mut buffer, mut bytes) = (client.download(path)?.1, vec![0; BUFFER_BYTES], 0);
    loop {
        match body.read(&mut buffer).with_context(|| format!("read {path}"))? {
            0 => return Ok(bytes),
            read => bytes += read as u64,
        }
    }
}

impl Clients {
    fn compare(&self, rounds: u8, read: impl Fn(&Client) -> anyhow::Result<u64>) -> anyhow::Result<Rates> {
        // The first round opens the connections and fills the page cache.
        let (bytes, relayed_bytes) = (read(&self.direct)?, read(&self.relayed)?);
        ensure!(
            bytes > 0 && bytes == relayed_bytes,
            "{bytes} bytes came directly, and {relayed_bytes} relayed"
        );
        let (mut direct, mut relayed) = (Vec::new(), Vec::new());
        for _ in 0..rounds {
            for (client, rates) in [(&self.direct, &mut direct), (&self.relayed, &mut relayed)] {
                let began = wire::clock::now();
                rates.push(read(client)? as f64 / 1e6 / began.elapsed().as_secs_f64());
            }
        }
        let (direct_mb_s, relayed_mb_s) = (median(direct), median(relayed));
        Ok(Rates { bytes, direct_mb_s, relayed_mb_s, ratio: relayed_mb_s / direct_mb_s })
    }
}

fn median(mut rates: Vec<f64>) -> f64 {
    rates.sort_by(f64::total_cmp);
    rates[rates.len() / 2]
}
