//! Samples a contender's throughput, queueing delay and CPU use.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{bail, ensure};
use wan::WayReport;

use super::case::Times;
use super::line::Line;
use crate::cpu::{MachineTicks, Snapshot, Usage};
use crate::series::Series;

/// The interval between queue samples.
const LOOK: Duration = Duration::from_millis(20);
/// Queue samples per sample of received bytes.
const LOOKS_PER_COUNT: u32 = 10;
/// Timeout for a contender to start sending.
const BEGIN: Duration = Duration::from_secs(30);
/// More than any handshake takes.
const BEGUN_BYTES: u64 = 64_000;

pub(crate) struct ContenderSamples {
    /// Bytes received since the transfer began.
    pub(crate) arrived: Series,
    /// The uplink's queueing delay over the steady interval.
    pub(crate) queue_ms: Vec<f64>,
    /// By program, over the steady interval; `wan` is the line itself.
    pub(crate) cpu: BTreeMap<String, Usage>,
    /// The machine's CPU utilization over the steady interval.
    pub(crate) busy: f64,
    /// Bytes offered to the uplink in the steady interval, including headers.
    pub(crate) sent_bytes: u64,
    /// The length of the steady interval.
    pub(crate) steady: Duration,
    /// The line's figures at the end.
    pub(crate) uplink: WayReport,
    pub(crate) downlink: WayReport,
}

/// Samples until the end of the steady interval. `programs` names the processes whose CPU use is measured, and `arrived`
/// counts received bytes.
pub(crate) fn watch(
    line: &Line,
    times: &Times,
    programs: &[(&str, u32)],
    mut arrived: impl FnMut() -> anyhow::Result<u64>,
) -> anyhow::Result<ContenderSamples> {
    let began = begin(line)?;
    let mut counts = Series::default();
    counts.push(Duration::ZERO, 0);
    let mut queue_ms = Vec::new();
    let mut before = None;
    let end = times.warm + times.steady;
    for look in 1_u32.. {
        std::thread::sleep((LOOK * look).saturating_sub(began.elapsed()));
        let at = began.elapsed();
        if before.is_none() && at >= times.warm {
            before = Some((at, CpuSnapshot::take(line, programs)?));
        }
        if before.is_some() {
            queue_ms.push(line.queue_ms()?);
        }
        if look % LOOKS_PER_COUNT == 0 {
            let count = arrived()?;
            counts.push(began.elapsed(), count);
        }
        if at >= end {
            break;
        }
    }
    let Some((from, before)) = before else { bail!("the steady interval never began") };
    let after = CpuSnapshot::take(line, programs)?;
    let steady = began.elapsed() - from;
    Ok(ContenderSamples {
        arrived: counts,
        queue_ms,
        cpu: after.usage_since(&before, steady),
        busy: after.machine.busy_since(&before.machine),
        sent_bytes: after.uplink.bytes_in - before.uplink.bytes_in,
        steady,
        uplink: after.uplink,
        downlink: after.downlink,
    })
}

/// Waits until more than handshakes has crossed the line.
fn begin(line: &Line) -> anyhow::Result<std::time::Instant> {
    let before = line.report()?.a_to_b.bytes_out;
    let started = wire::clock::now();
    while line.report()?.a_to_b.bytes_out < before + BEGUN_BYTES {
        ensure!(started.elapsed() < BEGIN, "it has sent nothing for {} s", BEGIN.as_secs());
        std::thread::sleep(Duration::from_millis(5));
    }
    Ok(wire::clock::now())
}

struct CpuSnapshot {
    programs: Vec<(String, Snapshot)>,
    machine: MachineTicks,
    uplink: WayReport,
    downlink: WayReport,
}

impl CpuSnapshot {
    fn take(line: &Line, programs: &[(&str, u32)]) -> anyhow::Result<Self> {
        let report = line.report()?;
        let programs = programs.iter().map(|(name, process)| ((*name).to_owned(), Snapshot::take(*process)));
        Ok(Self {
            programs: programs.collect(),
            machine: MachineTicks::take(),
            uplink: report.a_to_b,
            downlink: report.b_to_a,
        })
    }

    fn usage_since(&self, before: &Self, length: Duration) -> BTreeMap<String, Usage> {
        let pairs = self.programs.iter().zip(&before.programs);
        let mut usage: BTreeMap<_, _> =
            pairs.map(|((name, after), (_, before))| (name.clone(), after.since(before, length))).collect();
        let cores = |after: &WayReport, before: &WayReport| {
            (after.cpu_ms - before.cpu_ms) as f64 / 1000.0 / length.as_secs_f64()
        };
        let ways = [cores(&self.uplink, &before.uplink), cores(&self.downlink, &before.downlink)];
        let wan = Usage { cores: ways[0] + ways[1], busiest: ways[0].max(ways[1]), ..Usage::default() };
        usage.insert("wan".to_owned(), wan);
        usage
    }
}
