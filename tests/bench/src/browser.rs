//! `holdfast-bench live` and `timeline`: the web interface in Chromium. The measurements themselves are in
//! `site-agent/serve/ui/browser/bench-*.spec.ts`.

use std::time::Duration;

use anyhow::Context;
use archive::ArchiveChange;
use dc_hub::vault::Vault;
use holdfast_tests::browser;
use holdfast_tests::scene::{Scene, site, try_play};
use testbed::rig::{CameraPlan, Settings};
use wire::proto::entry::Kind;
use wire::proto::{Gap, GapCause};
use wire::{LedgerId, OriginId, UnixMicros};

use crate::reconcile::archives::{self, JOURNAL_FILE_BYTES, SITE};

const SEGMENT: Duration = Duration::from_secs(10);
const SEGMENTS_PER_DAY: u32 = 8640;
/// About four gaps a day for each camera.
const GAP_EVERY: u32 = 2003;

#[derive(clap::Args, Clone, Debug)]
pub(crate) struct TimelineArgs {
    /// Days of footage; 30 are 2.3 million entries
    #[arg(long, default_value_t = 30, value_parser = clap::value_parser!(u32).range(1..=366))]
    days: u32,
}

pub(crate) fn live() -> anyhow::Result<bool> {
    let camera = |number| CameraPlan::new(format!("cam-{number:02}"), "clock=1,size=320x180,fps=15,gop=15");
    try_play(&[site(SITE, (1..=16).map(camera).collect())], &Settings::default(), |scene| {
        scene.start()?;
        measure(scene, "bench-live")
    })
}

/// The hub's index is real. The segments' files don't exist, so no video is played.
pub(crate) fn timeline(args: &TimelineArgs) -> anyhow::Result<bool> {
    try_play(&[site(SITE, Vec::new())], &Settings::default(), |scene| {
        let entries = args.days * SEGMENTS_PER_DAY;
        let start = wire::clock::wall() - SEGMENT * entries;
        let (vault, runtime) =
            (Vault::open(&scene.rig.vault, JOURNAL_FILE_BYTES)?, tokio::runtime::Runtime::new()?);
        for camera in 1..=9 {
            eprintln!("writing {entries} entries of camera {camera}");
            runtime.block_on(archives::submit(vault.archive(), ledger(camera, start, entries)?.map(Ok)))?;
        }
        drop(vault);
        scene.rig.start_hub()?;
        measure(scene, "bench-timeline")
    })
}

fn ledger(
    camera: u32,
    opened: UnixMicros,
    entries: u32,
) -> anyhow::Result<impl Iterator<Item = ArchiveChange>> {
    let ledger = LedgerId { origin: OriginId([1; 16]), stream: format!("cam-{camera}/main").parse()? };
    let open = ArchiveChange::Open { ledger: ledger.clone(), site: archives::site()?, opened };
    let append = move |seq: u32| {
        let (start, end) = (opened + SEGMENT * seq, opened + SEGMENT * (seq + 1));
        let gap = Gap {
            start_us: start.0,
            end_us: end.0,
            cause: GapCause::CameraDown.into(),
            detail: String::new(),
        };
        let is_gap = (seq + 211 * camera).is_multiple_of(GAP_EVERY);
        let kind = if is_gap { Kind::Gap(gap) } else { archives::segment(seq.into(), start..end) };
        ArchiveChange::Append { ledger: ledger.clone(), at: end, kind, file: None }
    };
    Ok(std::iter::once(open).chain((0..entries).map(append)))
}

/// Prints the figures as one JSON object. True if they meet their targets.
fn measure(scene: &mut Scene, spec: &str) -> anyhow::Result<bool> {
    let outcome = browser::run(scene, spec);
    let figures = std::fs::read_to_string(scene.rig.dir().join("figures.json"));
    println!("{}", figures.with_context(|| format!("nothing was measured: {outcome:?}"))?);
    Ok(outcome.is_ok())
}
