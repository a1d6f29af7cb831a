//! Processor time and memory of process trees, from `/proc`.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::time::Duration;

use anyhow::Context;
use serde::{Deserialize, Serialize};

/// The length of a `/proc` tick on current Linux (`USER_HZ`).
const TICK_S: f64 = 0.01;

/// CPU use of a process tree over an interval. 1.0 is one fully used core.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Usage {
    pub(crate) cores: f64,
    /// The use of the busiest thread.
    pub(crate) busiest: f64,
    /// Summed by thread name, omitting those below 1 %.
    pub(crate) threads: BTreeMap<String, f64>,
}

/// Ticks so far.
#[derive(Clone, Debug, Default)]
pub(crate) struct Snapshot {
    /// Process totals, including exited children.
    ticks: u64,
    threads: BTreeMap<u32, (String, u64)>,
}

impl Snapshot {
    /// Samples `root` and its descendants. Exited processes count as idle.
    pub(crate) fn take(root: u32) -> Self {
        let mut snapshot = Self::default();
        for process in tree(root) {
            let Some(stat) = Stat::read(&format!("/proc/{process}/stat")) else { continue };
            snapshot.ticks += stat.ticks + stat.children_ticks;
            for thread in numbers(&format!("/proc/{process}/task")) {
                if let Some(stat) = Stat::read(&format!("/proc/{process}/task/{thread}/stat")) {
                    snapshot.threads.insert(thread, (stat.name, stat.ticks));
                }
            }
        }
        snapshot
    }

    /// Processor time since `before`.
    pub(crate) fn seconds_since(&self, before: &Self) -> f64 {
        self.ticks.saturating_sub(before.ticks) as f64 * TICK_S
    }

    /// CPU use since `before`.
    pub(crate) fn since(&self, before: &Self, length: Duration) -> Usage {
        let cores = |ticks: u64| ticks as f64 * TICK_S / length.as_secs_f64();
        let mut usage = Usage { cores: cores(self.ticks.saturating_sub(before.ticks)), ..Usage::default() };
        for (thread, (name, ticks)) in &self.threads {
            let earlier = before.threads.get(thread).map_or(0, |(_, ticks)| *ticks);
            let used = cores(ticks.saturating_sub(earlier));
            usage.busiest = usage.busiest.max(used);
            *usage.threads.entry(name.clone()).or_default() += used;
        }
        usage.threads.retain(|_, used| *used >= 0.01);
        usage
    }
}

/// The whole machine's ticks so far. Niced work counts as idle, because it yields.
#[derive(Clone, Copy, Debug)]
pub(crate) struct MachineTicks {
    all: u64,
    idle: u64,
}

impl MachineTicks {
    pub(crate) fn take() -> Self {
        Self::parse(&fs::read_to_string("/proc/stat").unwrap_or_default())
    }

    /// The first line: user, nice, system, idle, iowait, irq, softirq, steal.
    fn parse(text: &str) -> Self {
        let first = text.lines().next().unwrap_or_default();
        let ticks: Vec<u64> =
            first.split_whitespace().skip(1).take(8).filter_map(|word| word.parse().ok()).collect();
        let idle = [1, 3, 4].into_iter().filter_map(|index| ticks.get(index)).sum();
        Self { all: ticks.iter().sum(), idle }
    }

    /// The share of time since `before` in which cores were busy.
    pub(crate) fn busy_since(&self, before: &Self) -> f64 {
        let all = self.all.saturating_sub(before.all);
        let idle = self.idle.saturating_sub(before.idle);
        if all == 0 { 0.0 } else { 1.0 - idle as f64 / all as f64 }
    }
}

/// The process and its descendants.
pub(crate) fn tree(root: u32) -> BTreeSet<u32> {
    let parents: Vec<(u32, u32)> = numbers("/proc")
        .into_iter()
        .filter_map(|process| Some((process, Stat::read(&format!("/proc/{process}/stat"))?.parent)))
        .collect();
    let mut tree = BTreeSet::from([root]);
    loop {
        let more: Vec<u32> =
            parents.iter().filter(|(_, parent)| tree.contains(parent)).map(|(process, _)| *process).collect();
        let before = tree.len();
        tree.extend(more);
        if tree.len() == before {
            return tree;
        }
    }
}

/// The sum of a field of `smaps_rollup` over the process and its descendants.
pub(crate) fn memory_mb(root: u32, field: &str) -> anyhow::Result<f64> {
    let of_process = |process: u32| -> anyhow::Result<f64> {
        let text = std::fs::read_to_string(format!("/proc/{process}/smaps_rollup"))?;
        let kib = text.lines().find_map(|line| line.strip_prefix(field)?.split_whitespace().next());
        Ok(kib.with_context(|| format!("process {process} has no {field}"))?.parse::<f64>()? * 1024e-6)
    };
    // A short-lived child may have ended meanwhile.
    let children = tree(root).into_iter().filter(|process| *process != root);
    Ok(of_process(root)? + children.filter_map(|child| of_process(child).ok()).sum::<f64>())
}

/// The most resident memory that a process has had.
pub(crate) fn peak_memory_mb(process: u32) -> anyhow::Result<f64> {
    let status = fs::read_to_string(format!("/proc/{process}/status")).context("read a process's status")?;
    let kib = status.lines().find_map(|line| line.strip_prefix("VmHWM:")?.trim().strip_suffix(" kB"));
    Ok(kib.context("the process has no peak of memory")?.parse::<f64>()? * 1024e-6)
}

fn numbers(folder: &str) -> Vec<u32> {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok()).collect()
}

struct Stat {
    name: String,
    parent: u32,
    ticks: u64,
    children_ticks: u64,
}

impl Stat {
    fn read(path: &str) -> Option<Self> {
        Self::parse(&fs::read_to_string(path).ok()?)
    }

    /// The name may contain parentheses, so it ends at the last one.
    fn parse(text: &str) -> Option<Self> {
        let (front, rest) = text.rsplit_once(')')?;
        let fields: Vec<&str> = rest.split_whitespace().collect();
        let number = |index: usize| fields.get(index)?.parse::<u64>().ok();
        Some(Self {
            name: front.split_once('(')?.1.to_owned(),
            parent: u32::try_from(number(1)?).ok()?,
            ticks: number(11)? + number(12)?,
            children_ticks: number(13)? + number(14)?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_proc_stat() {
        let stat = Stat::parse("7 (a (b) c) S 3 7 7 0 -1 4194304 1 2 3 4 500 60 7 8 20 0 1 0").unwrap();
        assert_eq!((stat.name.as_str(), stat.parent), ("a (b) c", 3));
        assert_eq!((stat.ticks, stat.children_ticks), (560, 15));
    }

    #[test]
    fn usage_is_the_difference_between_snapshots() {
        let before = Snapshot { ticks: 100, threads: BTreeMap::from([(1, ("main".into(), 60))]) };
        let threads =
            BTreeMap::from([(1, ("main".into(), 110)), (2, ("io".into(), 150)), (3, ("io".into(), 50))]);
        let after = Snapshot { ticks: 350, threads };
        let usage = after.since(&before, Duration::from_secs(10));
        assert_eq!((usage.cores, usage.busiest), (0.25, 0.15));
        assert_eq!(usage.threads, BTreeMap::from([("io".into(), 0.2), ("main".into(), 0.05)]));
    }

    #[test]
    fn niced_work_counts_as_idle() {
        let before = MachineTicks::parse("cpu  100 0 0 0 0 0 0 0 0 0\ncpu0 1 2 3");
        let after = MachineTicks::parse("cpu  150 600 190 150 0 5 5 0 0 0\n");
        assert_eq!(after.busy_since(&before), 0.25);
    }

    #[test]
    fn this_process_is_in_its_tree() {
        assert!(tree(std::process::id()).contains(&std::process::id()));
        let before = Snapshot::take(std::process::id());
        assert!(!before.threads.is_empty());
    }
}
