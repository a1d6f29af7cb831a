//! `holdfast-bench archive`: startup time, retention step time and memory use of a large archive.
//!
//! The archive is on disk and its index has real entries and chains. There are no segment files, so only the index is
//! measured.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, ensure};
use archive::TombstoneDestination;
use archive::{Archive, random_origin_id};
use recorder::recording::virtual_server;
use retention::plan::{DeletionRules, RetentionPolicy};
use retention::{self, RetentionSettings, RetentionStatus};
use serde_json::json;

use crate::cpu::Snapshot;
use crate::reconcile::archives::{self, SEGMENT_BYTES, Shape};
use crate::reconcile::resident_mb;

/// Target for the startup time.
const START_MAX: Duration = Duration::from_secs(5);
/// Target for the index time of one retention step.
const STEP_MAX: Duration = Duration::from_millis(50);
/// Segments freed per step, and the pause between steps, as in `site-agent/retention/src/lib.rs`.
const STEP: u64 = 64;
const REST: Duration = Duration::from_millis(20);
/// Steps that are measured.
const STEPS: u64 = 50;
const LOOK: Duration = Duration::from_millis(5);
/// The index counts as idle once CPU use has stayed below this for a while.
const IDLE_CORES: f64 = 0.02;
const IDLE_FOR: Duration = Duration::from_secs(1);
const PATIENCE: Duration = Duration::from_secs(120);

/// Arguments of `holdfast-bench archive`.
#[derive(clap::Args, Clone, Debug)]
pub(crate) struct Args {
    /// Segments in the archive
    #[arg(long, default_value_t = 1_000_000)]
    segments: u64,
    /// Streams
    #[arg(long, default_value_t = 32)]
    streams: u64,
    /// Runs that ended, each with a ledger for every stream
    #[arg(long, default_value_t = 30)]
    ended_origins: u64,
    /// The last line of the output is one JSON object
    #[arg(long)]
    json: bool,
}

/// Returns whether the targets were met.
pub(crate) fn run(args: &Args) -> anyhow::Result<bool> {
    let shape = Shape {
        segments: args.segments,
        streams: args.streams,
        ended_origins: args.ended_origins,
        gaps: 0,
        lost: 0,
    };
    shape.check()?;
    let dir = tempfile::Builder::new().prefix("holdfast-archive-").tempdir().context("make a folder")?;
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build()?;
    eprintln!("writing {} segments in {} ledgers", shape.segments, shape.ledgers());
    runtime.block_on(archives::fill_site(dir.path(), &shape)).context("fill the archive")?;
    std::fs::write("/proc/sys/vm/drop_caches", "3").context("empty the page cache; run it as root")?;

    let before = resident_mb()?;
    let began = wire::clock::now();
    let archive = archives::open_site(dir.path())?;
    virtual_server::recover(&archive, &archives::site()?).context("recover")?;
    let start = began.elapsed();
    let opened = resident_mb()?;
    await_idle()?;
    let (first, step) = retain(&archive, &shape)?;
    let retained = resident_mb()?;

    eprintln!(
        "start with an empty page cache {start:.2?}; {before} MB before, {opened} open, {retained} after retention"
    );
    eprintln!("first look and step of retention {first:.1?}; each later step {step:.1?}");
    let mut problems = Vec::new();
    if start > START_MAX {
        problems.push(format!("a start takes {start:.1?}, {START_MAX:.0?} may be"));
    }
    if step > STEP_MAX {
        problems.push(format!("a step of retention takes {step:.1?}, {STEP_MAX:.0?} may be"));
    }
    problems.iter().for_each(|problem| eprintln!("{problem}"));
    if args.json {
        let ms = |took: Duration| (took.as_secs_f64() * 1e4).round() / 10.0;
        let line = json!({
            "segments": shape.segments, "ledgers": shape.ledgers(), "start_ms": ms(start),
            "retention_first_ms": ms(first), "retention_step_ms": ms(step),
            "rss_mb": {"before": before, "open": opened, "after_retention": retained},
        });
        println!("{line}");
    }
    Ok(problems.is_empty())
}

/// Waits until the index has ordered what was just written by the million, which no real archive has to do.
pub(crate) fn await_idle() -> anyhow::Result<()> {
    let began = wire::clock::now();
    loop {
        let (at, used) = (wire::clock::now(), Snapshot::take(std::process::id()));
        std::thread::sleep(IDLE_FOR);
        if Snapshot::take(std::process::id()).since(&used, at.elapsed()).cores < IDLE_CORES {
            return Ok(());
        }
        ensure!(began.elapsed() < PATIENCE, "the index is still busy after {PATIENCE:.0?}");
    }
}

/// The time until retention completes its first step, and the time per later step, excluding pauses.
fn retain(archive: &Archive, shape: &Shape) -> anyhow::Result<(Duration, Duration)> {
    let each = shape.segments / shape.streams * SEGMENT_BYTES;
    let freed = STEPS * STEP / shape.streams * SEGMENT_BYTES;
    ensure!(each > freed, "too few segments to free any");
    let policy = RetentionPolicy { age_max: None, bytes_max: Some(each - freed) };
    let status = Arc::<RetentionStatus>::default();
    let settings = RetentionSettings {
        rules: Arc::new(move || DeletionRules { policy, ..DeletionRules::default() }),
        holds: Arc::default(),
        ballast_bytes: 0,
        writer: TombstoneDestination::Run(random_origin_id()),
    };
    let began = wire::clock::now();
    let _retention = retention::start(archive, settings, status.clone(), &Default::default())?;
    let until = |wanted: u64| loop {
        let freed = status.snapshot().freed_segments;
        if freed >= wanted {
            return Ok((freed, began.elapsed()));
        }
        ensure!(
            began.elapsed() < PATIENCE,
            "{freed} segments freed, {wanted} were to be: {:?}",
            status.snapshot()
        );
        std::thread::sleep(LOOK);
    };
    let (some, first) = until(1)?;
    let (all, last) = until(STEPS * STEP * 9 / 10)?;
    let steps = u32::try_from((all - some).div_ceil(STEP))?;
    Ok((first, ((last - first) / steps.max(1)).saturating_sub(REST)))
}
