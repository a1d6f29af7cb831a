//! Measures crash recovery time for a large archive.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use ::recorder::recording::virtual_server;
use anyhow::{Context, ensure};
use archive::{Archive, ArchiveChange, OpenSegment, layout};
use serde_json::{Value, json};
use tokio::task::JoinSet;
use wire::proto::entry::Kind;
use wire::{LedgerId, SegmentNumber, SiteId};

use crate::chance;
use crate::schedules::recorder::{self, SITE};

/// Concurrent commits, equal to the writer's group size.
const GROUP: u64 = 256;
const RECOVERY_MAX: Duration = Duration::from_secs(5);

#[derive(Debug)]
pub struct Outcome {
    segments: u64,
    recovered: u64,
    took: Duration,
    /// Whether the page cache was dropped first.
    cold: bool,
}

/// Builds an archive with `segments` small segments and an open one, then times recovery in a new process.
pub fn run(segments: u64) -> anyhow::Result<Outcome> {
    let dir = tempfile::Builder::new().prefix("holdfast-torture-").tempdir().context("make a folder")?;
    eprintln!("making {segments} segments");
    tokio::runtime::Runtime::new().context("start threads")?.block_on(fill(dir.path(), segments))?;
    let cold = std::fs::write("/proc/sys/vm/drop_caches", "3").is_ok();
    let own = std::env::current_exe().context("find this program")?;
    let began = wire::clock::now();
    let output = Command::new(own)
        .arg("recover-once")
        .arg(dir.path())
        .output()
        .context("start the recovery process")?;
    let took = began.elapsed();
    ensure!(output.status.success(), "recovery failed: {}", String::from_utf8_lossy(&output.stderr));
    let stdout = String::from_utf8_lossy(&output.stdout).trim().to_owned();
    Ok(Outcome {
        segments,
        recovered: stdout.parse().context("parse the number of recovered segments")?,
        took,
        cold,
    })
}

/// Runs startup recovery and returns the number of recovered segments.
pub fn once(dir: &Path) -> anyhow::Result<u64> {
    let archive = Archive::open(dir)?;
    Ok(virtual_server::recover(&archive, &SiteId::new(SITE)?)?)
}

async fn fill(dir: &Path, segments: u64) -> anyhow::Result<()> {
    let archive = Archive::open(dir)?;
    let ledger = LedgerId { origin: archive::random_origin_id(), stream: "till-1/main".parse()? };
    let (site, opened) = (SiteId::new(SITE)?, wire::clock::wall());
    archive.submit(ArchiveChange::Open { ledger: ledger.clone(), site, opened }).await?;
    let folder = layout::open_segment_path(dir, &ledger, SegmentNumber(0));
    std::fs::create_dir_all(folder.parent().context("a folder")?)?;
    let mut chance = chance(1);
    for first in (0..segments).step_by(GROUP as usize) {
        let mut group = JoinSet::new();
        for number in first..segments.min(first + GROUP) {
            let (parts, segment) = recorder::make(&ledger, number, 200, &mut chance)?;
            let file = layout::open_segment_path(dir, &ledger, SegmentNumber(number));
            std::fs::write(&file, parts.concat()).context("write a segment")?;
            let (archive, at) = (archive.clone(), wire::clock::wall());
            let kind = Kind::Segment(segment);
            let change = ArchiveChange::Append { ledger: ledger.clone(), at, kind, file: Some(file) };
            group.spawn(async move { archive.submit(change).await });
        }
        while let Some(done) = group.join_next().await {
            done.context("commit a segment")??;
        }
    }
    let (parts, _) = recorder::make(&ledger, segments, 200, &mut chance)?;
    let mut open = OpenSegment::create(dir, &ledger, SegmentNumber(segments))?;
    parts.iter().try_for_each(|part| open.append(part))?;
    Ok(())
}

impl Outcome {
    /// Whether recovery was fast enough and found the open segment.
    pub fn passed(&self) -> bool {
        self.took < RECOVERY_MAX && self.recovered == 1
    }

    pub fn json(&self) -> Value {
        json!({
            "segments": self.segments, "recovered": self.recovered, "recover_ms": self.took.as_millis() as u64,
            "cold": self.cold, "ok": self.passed(),
        })
    }
}
