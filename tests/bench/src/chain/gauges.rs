//! Samples all that can grow on every machine: memory, open files, threads, logs, each folder of data, and queues.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::Write;
use std::path::Path;
use std::time::Duration;

use anyhow::Context;
use serde::Serialize;
use wire::clock::wall;

use super::Run;
use super::host::{Host, Role};

const SAMPLE_EVERY: Duration = Duration::from_secs(30);
/// The metrics that count what waits. Each is summed over its labels.
const QUEUES: [&str; 8] = [
    "holdfast_unacked_entries",
    "holdfast_lag_bytes",
    "holdfast_unstored_bytes",
    "holdfast_restoring_segments",
    "holdfast_vault_open_segments",
    "holdfast_standby_unacked_entries",
    "holdfast_store_pending_bytes",
    "holdfast_store_bytes",
];

/// Prints a value and a name on each line. It finds the folders by itself, so that a new one can't be forgotten.
const MEASURE: &str = r#"
process=$(systemctl show --property MainPID --value $UNIT)
awk '/^RssAnon:/ { print $2 / 1000, "memory_mb" } /^Threads:/ { print $2, "threads" }' /proc/$process/status
ls -l /proc/$process/fd | awk '/\.sst$/ { tables++; next } / -> / { others++ } END { print tables + 0, "open_tables"; print others, "open_files" }'
awk '{ print ($14 + $15) / 100, "cpu_s" }' /proc/$process/stat
echo "$(journalctl --quiet --output cat --unit $UNIT --cursor-file /var/tmp/cursor | wc -c) new_log_bytes"
cd /var/lib
find holdfast* -type f -printf '%s %p\n' 2>/dev/null | awk '{
    count = split($2, part, "/")
    folder = part[1] (count > 2 ? "/" part[2] : "") (count > 3 ? "/" part[3] : "")
    # The logs of a database have limits of their own.
    if (folder ~ /(index|control)$/ && part[count] ~ /\.log$/) folder = folder "/wal"
    else if (folder ~ /(index|control)$/ && part[count] ~ /^LOG/) folder = folder "/LOG"
    bytes[folder] += $1
    files[folder]++
} END { for (folder in bytes) printf "%f mb:%s\n%d files:%s\n", bytes[folder] / 1e6, folder, files[folder], folder }' || true
"#;

/// The gauges of one machine at one time.
#[derive(Serialize)]
pub(super) struct Sample {
    pub(super) host: String,
    pub(super) role: Role,
    /// The time since the run began.
    pub(super) at_s: f64,
    /// The number of times that the daemon has been started again in the run.
    pub(super) life: usize,
    pub(super) gauges: BTreeMap<String, f64>,
    /// The problems in the daemon's status, as kind and site.
    problems: BTreeSet<String>,
}

/// What is carried from one sample of a machine to the next.
#[derive(Default)]
struct Memory {
    life: usize,
    cpu_s: f64,
    log_bytes: f64,
    problems: BTreeSet<String>,
}

/// Samples until the run's end, and appends each sample to a file at once. A machine that is off is left out.
pub(super) fn sample(run: &Run<'_>, file: &Path) -> anyhow::Result<Vec<Sample>> {
    let mut file = File::create(file).with_context(|| format!("make {}", file.display()))?;
    let mut memories = Vec::from_iter(run.chain.hosts().map(|host| (host, Memory::default())));
    let mut samples = Vec::new();
    let mut due = run.period.start;
    while due <= run.period.end {
        run.wait_for(due)?;
        for (host, memory) in &mut memories {
            if let Ok(sample) = sample_host(run, host, memory) {
                writeln!(file, "{}", serde_json::to_string(&sample)?)?;
                samples.push(sample);
            }
        }
        due = due + SAMPLE_EVERY;
    }
    Ok(samples)
}

fn sample_host(run: &Run<'_>, host: &Host, memory: &mut Memory) -> anyhow::Result<Sample> {
    let printed = host.machine.run(&format!("UNIT={}\n{MEASURE}", host.role.unit()))?;
    let lines = printed.lines().filter_map(|line| line.split_once(' '));
    let mut gauges: BTreeMap<String, f64> =
        lines.map(|(value, name)| Ok((name.to_owned(), value.parse()?))).collect::<anyhow::Result<_>>()?;
    memory.log_bytes += gauges.remove("new_log_bytes").unwrap_or(0.0);
    gauges.insert("log_mb".to_owned(), memory.log_bytes / 1e6);
    // A process's id says nothing here, since it is the same after each boot.
    let cpu_s = *gauges.get("cpu_s").context("the daemon isn't running")?;
    memory.life += usize::from(cpu_s < memory.cpu_s);
    memory.cpu_s = cpu_s;
    let mut problems = BTreeSet::new();
    if host.role != Role::Gateway {
        gauges.extend(queues(&host.ask(|client| client.metrics())?));
        problems = problems_of(run, host, &memory.problems)?;
        memory.problems.clone_from(&problems);
    }
    let at_s = wall().since(run.period.start).as_secs_f64();
    Ok(Sample { host: host.name.clone(), role: host.role, at_s, life: memory.life, gauges, problems })
}

/// Returns the sum of each queue's metric, and how many series there are in all.
fn queues(metrics: &str) -> BTreeMap<String, f64> {
    let mut sums = BTreeMap::new();
    for (series, value) in
        metrics.lines().filter(|line| !line.starts_with('#')).filter_map(|line| line.rsplit_once(' '))
    {
        *sums.entry("metric_series".to_owned()).or_default() += 1.0;
        let name = series.split('{').next().unwrap_or_default();
        if QUEUES.contains(&name) {
            *sums.entry(name.to_owned()).or_default() += value.parse().unwrap_or(0.0);
        }
    }
    sums
}

/// Returns the problems in a daemon's status, and prints those that it didn't have `before`.
fn problems_of(run: &Run<'_>, host: &Host, before: &BTreeSet<String>) -> anyhow::Result<BTreeSet<String>> {
    let status = host.get("/status")?;
    let mut problems = BTreeSet::new();
    for problem in status["problems"].as_array().context("a status has problems")? {
        let text = |key: &str| problem[key].as_str().unwrap_or_default();
        let name = format!("{} {}", text("kind"), text("site"));
        if !before.contains(&name) && !problems.contains(&name) {
            run.say(&format!("  {} has the problem {}: {}", host.name, text("kind"), text("message")));
        }
        problems.insert(name);
    }
    Ok(problems)
}
