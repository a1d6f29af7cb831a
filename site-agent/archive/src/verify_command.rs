//! The subcommand `verify` of both daemons.

use std::path::{Path, PathBuf};

use crate::store::verify::{VerifyProgress, VerifyReport, verify_with_disks};

/// Runs `verify DIR`: progress on standard error, the result on standard output. Returns whether the
/// archive is intact.
pub fn run_verify(dir: &Path, disks: &[PathBuf], json: bool) -> anyhow::Result<bool> {
    let mut shown = 0;
    let show = |progress: VerifyProgress| {
        if progress.done - shown >= 1000 {
            shown = progress.done;
            eprintln!("{} of {} entries", progress.done, progress.total);
        }
    };
    let report = verify_with_disks(dir, disks, show)?;
    if json {
        println!("{}", serde_json::to_string(&report)?)
    } else {
        print_report(dir, &report)
    }
    Ok(report.ok)
}

fn print_report(dir: &Path, report: &VerifyReport) {
    for bad in &report.bad {
        println!("BAD   {bad}");
    }
    if report.away > 0 {
        println!("UNAVAILABLE  {} segments are on a missing disk", report.away);
    }
    if let Some(count) = report.encrypted {
        println!(
            "{count} segments are encrypted, and were checked for damage only: `site-agent decrypt` also finds forgeries"
        );
    }
    if report.in_store > 0 {
        println!(
            "{} segments are only in the object store: `holdfast store verify` checks those",
            report.in_store
        );
    }
    println!(
        "{}: {} segments ({} bytes) in {} ledgers, {} entries; {} bad, {} unindexed files, {} unfinished: {}",
        dir.display(),
        report.segments,
        report.bytes,
        report.ledgers,
        report.entries,
        report.bad.len(),
        report.orphans,
        report.open,
        if report.ok { "ok" } else { "NOT ok" }
    );
}
