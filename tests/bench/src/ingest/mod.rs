//! `holdfast-bench ingest`: how fast a backlog becomes durable at a hub node if no line limits it, and what that costs.

pub(crate) mod bare;
mod contenders;

use std::collections::BTreeMap;
use std::path::PathBuf;

use anyhow::Context;
use serde_json::json;

use crate::loopback::LoopbackPlan;
use contenders::{Contender, Course, Transfer};

/// The rate to reach, as a multiple of the faster of rsync and rclone.
const PEER_RATIO_MIN: f64 = 1.5;
/// Or as a share of the disk's, if that is less.
const DISK_RATIO_MIN: f64 = 0.8;
/// Of site and hub together.
const CPU_S_PER_GB_MAX: f64 = 5.0;

#[derive(clap::Args, Clone, Debug)]
pub(crate) struct Args {
    /// The backlog, in MB; twice as much must be free in the folder for temporary files
    #[arg(long, default_value_t = 2000, value_parser = clap::value_parser!(u64).range(5..=100_000))]
    mb: u64,
    /// How often each contender moves it; the median counts
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u8).range(1..))]
    rounds: u8,
    /// Who takes part; the rate is judged only beside rsync, rclone and the disk
    #[arg(long, value_delimiter = ',', default_value = "ours,rsync,rclone,quic,disk")]
    contender: Vec<Contender>,
    /// The folder with `site-agent` and `dc-hub`, if it isn't that of this program
    #[arg(long, value_name = "FOLDER")]
    programs: Option<PathBuf>,
    /// The last line of the output is one JSON object
    #[arg(long)]
    json: bool,
}

type Medians = BTreeMap<Contender, Transfer>;

/// Returns whether the targets are met.
pub(crate) fn run(args: &Args) -> anyhow::Result<bool> {
    let dir = tempfile::Builder::new().prefix("holdfast-ingest-").tempdir().context("make a folder")?;
    eprintln!("making a backlog of {} MB", args.mb);
    let plan = LoopbackPlan { programs: args.programs.clone(), ..LoopbackPlan::new(dir.path(), 1) };
    let course = Course::make(&plan, args.mb * 1_000_000)?;
    let mut rounds: BTreeMap<Contender, Vec<Transfer>> = BTreeMap::new();
    // In turn, so that a change of the machine's speed hits all.
    for _ in 0..args.rounds {
        for contender in &args.contender {
            let name = format!("{contender:?}").to_lowercase();
            let transfer = course.run(*contender).with_context(|| name.clone())?;
            eprintln!(
                "{name:>6}: {:4.0} MB/s; CPU time {:.2} s/GB at the sender, {:.2} s/GB at the receiver",
                transfer.mb_s, transfer.sender_cpu_s_per_gb, transfer.receiver_cpu_s_per_gb
            );
            rounds.entry(*contender).or_default().push(transfer);
        }
    }
    let medians: Medians =
        rounds.into_iter().map(|(contender, rounds)| (contender, median(rounds))).collect();
    let (target, problems) = (target_mb_s(&medians), problems(&medians));
    if let Some(ours) = medians.get(&Contender::Ours) {
        let target = target.map_or("there is no target without all peers".to_owned(), |target| {
            format!("the target is {target:.0}")
        });
        eprintln!("Holdfast moves {:.0} MB/s; {target}", ours.mb_s);
        eprintln!(
            "both sides take {:.2} CPU-seconds per GB; the limit is {CPU_S_PER_GB_MAX}",
            cpu_s_per_gb(ours)
        );
    }
    problems.iter().for_each(|problem| eprintln!("{problem}"));
    if args.json {
        let line = json!({
            "bytes": course.backlog.bytes, "rounds": args.rounds, "contenders": medians, "target_mb_s": target,
            "cpu_s_per_gb": medians.get(&Contender::Ours).map(cpu_s_per_gb), "ok": problems.is_empty(),
        });
        println!("{line}");
    }
    Ok(problems.is_empty())
}

fn median(mut rounds: Vec<Transfer>) -> Transfer {
    rounds.sort_by(|one, other| one.mb_s.total_cmp(&other.mb_s));
    rounds[rounds.len() / 2]
}

fn cpu_s_per_gb(transfer: &Transfer) -> f64 {
    transfer.sender_cpu_s_per_gb + transfer.receiver_cpu_s_per_gb
}

fn target_mb_s(medians: &Medians) -> Option<f64> {
    let mb_s = |contender| medians.get(&contender).map(|transfer| transfer.mb_s);
    let best_peer = mb_s(Contender::Rsync)?.max(mb_s(Contender::Rclone)?);
    Some((PEER_RATIO_MIN * best_peer).min(DISK_RATIO_MIN * mb_s(Contender::Disk)?))
}

fn problems(medians: &Medians) -> Vec<&'static str> {
    let Some(ours) = medians.get(&Contender::Ours) else { return Vec::new() };
    let mut problems = Vec::new();
    if target_mb_s(medians).is_some_and(|target| ours.mb_s < target) {
        problems.push("Holdfast is slower than its target");
    }
    if cpu_s_per_gb(ours) > CPU_S_PER_GB_MAX {
        problems.push("Holdfast takes more processor time than its limit");
    }
    problems
}

#[cfg(test)]
mod tests {
    use super::*;

    fn medians(mb_s: [f64; 4], cpu_s_per_gb: f64) -> Medians {
        let transfer =
            |mb_s| Transfer { mb_s, sender_cpu_s_per_gb: cpu_s_per_gb, receiver_cpu_s_per_gb: cpu_s_per_gb };
        let contenders = [Contender::Ours, Contender::Rsync, Contender::Rclone, Contender::Disk];
        contenders.into_iter().zip(mb_s.map(transfer)).collect()
    }

    #[test]
    fn the_target_follows_the_faster_peer_unless_the_disk_is_too_slow_for_it() {
        assert_eq!(target_mb_s(&medians([1.0, 200.0, 100.0, 1000.0], 1.0)), Some(300.0));
        assert_eq!(target_mb_s(&medians([1.0, 100.0, 200.0, 1000.0], 1.0)), Some(300.0));
        assert_eq!(target_mb_s(&medians([1.0, 200.0, 100.0, 250.0], 1.0)), Some(200.0));
    }

    #[test]
    fn the_rate_and_the_processor_time_of_both_sides_are_judged() {
        assert_eq!(problems(&medians([300.0, 200.0, 100.0, 1000.0], 2.5)).len(), 0);
        assert_eq!(problems(&medians([299.0, 200.0, 100.0, 1000.0], 2.5)).len(), 1);
        assert_eq!(problems(&medians([299.0, 200.0, 100.0, 1000.0], 2.6)).len(), 2);
    }
}
