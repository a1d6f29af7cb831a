//! `holdfast-bench live` and `timeline`: the web interface in Chromium. The measurements themselves are in
//! `ops/web/browser/bench-*.spec.ts`.

use std::time::Duration;

use anyhow::Context;
use archive::ArchiveChange;
use holdfast_tests::browser;
use holdfast_tests::scene::{Scene, site, try_play};
use testbed::rig::{CameraPlan, Settings};
use vault::Vault;
use wire::proto::entry::Kind;
use wire::proto::{Gap, GapCause};
use wire::{LedgerId, OriginId, UnixMicros};

use crate::reconcile::archives::{self, JOURNAL_FILE_BYTES, SITE};

const DAY_S: u32 = 24 * 3600;
/// About four gaps a day for each camera.
const GAP_EVERY_S: u32 = 20_030;

#[derive(clap::Args, Clone, Debug)]
pub(crate) struct TimelineArgs {
    /// Days of footage; 30 are 2.3 million entries
    #[arg(long, default_value_t = 30, value_parser = clap::value_parser!(u32).range(1..=366))]
    days: u32,
    /// Length of a segment; longer ones give the same gaps with fewer entries
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u32).range(1..=3600))]
    segment_s: u32,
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
        let entries = args.days * DAY_S / args.segment_s;
        let start = wire::clock::wall() - Duration::from_secs((entries * args.segment_s).into());
        let (vault, runtime) =
            (Vault::open(&scene.rig.vault, JOURNAL_FILE_BYTES)?, tokio::runtime::Runtime::new()?);
        for camera in 1..=9 {
            eprintln!("writing {entries} entries of camera {camera}");
            runtime.block_on(archives::submit(
                vault.archive(),
                ledger(camera, start, entries, args.segment_s)?.map(|change| Ok(change.into())),
            ))?;
        }
        crate::archive::await_idle()?;
        drop(vault);
        scene.rig.start_hub()?;
        measure(scene, "bench-timeline")
    })
}

fn ledger(
    camera: u32,
    opened: UnixMicros,
    entries: u32,
    segment_s: u32,
) -> anyhow::Result<impl Iterator<Item = ArchiveChange>> {
    let ledger = LedgerId { origin: OriginId([1; 16]), stream: format!("cam-{camera}/main").parse()? };
    let open = ArchiveChange::Open { ledger: ledger.clone(), site: archives::site()?, opened };
    let length = Duration::from_secs(segment_s.into());
    let append = move |seq: u32| {
        let (start, end) = (opened + length * seq, opened + length * (seq + 1));
        let gap = Gap {
            start_us: start.0,
            end_us: end.0,
            cause: GapCause::CameraDown.into(),
            detail: String::new(),
        };
        let is_gap = (seq + 211 * camera).is_multiple_of(GAP_EVERY_S / segment_s);
        let mut kind = if is_gap { Kind::Gap(gap) } else { archives::segment(seq.into(), start..end) };
        if let Kind::Segment(segment) = &mut kind {
            segment.fragments.truncate(1); // ten would make the index 2 GB, and take minutes to write
            segment.bytes = u64::from(segment.header_bytes) + u64::from(segment.fragments[0].bytes);
        }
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
