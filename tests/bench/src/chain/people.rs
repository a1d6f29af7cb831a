//! Somebody at head office looks after one shop: watches it, plays it back, and fetches, exports and verifies a clip.

use std::io::Read;
use std::time::Duration;

use anyhow::{Context, ensure};
use ops::client::Client;
use wire::clock::wall;
use wire::time::rfc3339;
use wire::{TimeRange, UnixMicros};

use super::Run;
use super::host::Host;
use super::script::Fault;
use crate::findings::{Aim, Findings};
use crate::shop_cameras::{CAMERAS, MAIN, SUB};
use crate::shop_footage::StreamAt;

const VISIT_EVERY: Duration = Duration::from_secs(120);
const WATCHED: Duration = Duration::from_secs(20);
const CLIP: Duration = Duration::from_secs(10);
/// How long ago the clip began.
const CLIP_AGE: Duration = Duration::from_secs(50);
/// After a fault, a shop has this long to connect again and to have such a clip.
const RECOVERY: Duration = Duration::from_secs(90);

/// How the visits to one shop have gone.
#[derive(Default)]
pub(super) struct Visits {
    count: usize,
    /// The visits that have failed during a fault which explains that.
    disturbed: usize,
    failures: Vec<String>,
}

pub(super) fn visit(run: &Run<'_>, shop: usize) -> anyhow::Result<Visits> {
    let mut visits = Visits::default();
    let mut start = run.period.start + CLIP_AGE + VISIT_EVERY * shop as u32 / run.chain.shops.len() as u32;
    while start < run.period.end {
        run.wait_for(start)?;
        let camera = CAMERAS[visits.count % CAMERAS.len()];
        let stream = StreamAt { site: &run.chain.shops[shop].id, camera, stream: SUB };
        let outcome = run.chain.running_node(visits.count + shop).and_then(|node| visit_once(node, stream));
        visits.count += 1;
        match outcome {
            Ok(()) => {}
            Err(_) if is_disturbed(run, shop, start) => visits.disturbed += 1,
            Err(error) => {
                let failure = format!("a visit to {}/{camera} has failed: {error:#}", stream.site);
                run.say(&failure);
                visits.failures.push(failure);
            }
        }
        start = (start + VISIT_EVERY).max(wall());
    }
    Ok(visits)
}

/// Returns whether a fault can have spoiled the visit that began at `start` and ends now.
fn is_disturbed(run: &Run<'_>, shop: usize, start: UnixMicros) -> bool {
    let visit = TimeRange::new(start - RECOVERY, wall());
    run.troubles.lock().iter().any(|trouble| {
        let is_harmless =
            matches!(trouble.fault, Fault::LineChanges { mbit: 10.., .. } | Fault::LinesNotAccepted);
        trouble.fault.shop().is_none_or(|struck| struck == shop)
            && !is_harmless
            && trouble.period.overlaps(visit)
    })
}

fn visit_once(node: &Host, sub: StreamAt<'_>) -> anyhow::Result<()> {
    let start = wall() - CLIP_AGE;
    node.ask(|client| {
        watch_live(client, sub).context("watch it live")?;
        let still = read_all(client, &sub.path("still"))?;
        ensure!(still.starts_with(&[0xff, 0xd8]), "the still picture is no JPEG");
        let playlist = read_all(client, &sub.path_of_period("hls.m3u8", &(start..wall())))?;
        ensure!(String::from_utf8_lossy(&playlist).contains("#EXTINF"), "the playlist has no segment");
        Ok(())
    })?;
    let clip = format!(
        "{}/{} --stream {} --from {} --to {}",
        sub.site,
        sub.camera,
        MAIN.name,
        rfc3339(start),
        rfc3339(start + CLIP)
    );
    let file = format!("{}.mp4", sub.site);
    let commands = format!(
        "holdfast fetch {clip} --timeout 90\nholdfast export {clip} --output {file} --force\nholdfast verify {file}"
    );
    node.machine.run(&commands).map(drop)
}

/// Fails unless at least half of the stream's bytes arrive. The API ends the picture when a standby hands the camera back, so it may end once.
fn watch_live(client: &Client, stream: StreamAt<'_>) -> anyhow::Result<()> {
    let open = || client.download(&stream.path("live.mp4")).map(|(_, body)| body);
    let mut body = open()?;
    let mut has_ended = false;
    let end = wall() + WATCHED;
    let mut buffer = vec![0; 1 << 16];
    let mut bytes = 0;
    while wall() < end {
        let count = body.read(&mut buffer)?;
        if count == 0 {
            ensure!(!std::mem::replace(&mut has_ended, true), "the live picture has ended twice");
            body = open()?;
        }
        bytes += count as u64;
    }
    ensure!(
        bytes >= u64::from(stream.stream.kbit) * 125 * WATCHED.as_secs() / 2,
        "only {bytes} bytes have come"
    );
    Ok(())
}

fn read_all(client: &Client, path: &str) -> anyhow::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    client.download(path)?.1.read_to_end(&mut bytes)?;
    Ok(bytes)
}

pub(super) fn judge(all: &[Visits], findings: &mut Findings) {
    let sum = |figure: fn(&Visits) -> usize| all.iter().map(figure).sum::<usize>() as f64;
    findings.state("visits", sum(|visits| visits.count), Some(Aim::AtLeast(1.0)));
    findings.state("visits_spoiled_by_faults", sum(|visits| visits.disturbed), None);
    all.iter().flat_map(|visits| &visits.failures).for_each(|failure| findings.miss(failure.clone()));
}
