//! The results of a run.

use std::collections::BTreeMap;

use anyhow::{Context, Result};
use quinn::ConnectionStats;
use serde::Serialize;
use wan::{Drops, WayReport};

use crate::line::Line;
use crate::reactions::{OutageRecovery, Reactions, StepResponse, queue_ms};
use crate::spread::Spread;
use crate::stage::{Stage, locked};
use crate::trace;
use crate::watch::{CounterSnapshot, Observations};

/// Values cover the measurement interval unless noted otherwise. Shares range from 0 to 1.
#[derive(Clone, Debug, Serialize)]
pub struct Outcome {
    /// Goodput as a share of link capacity.
    pub share: f64,
    /// Like `share`, but measured from the first byte received.
    pub cold_share: Option<f64>,
    /// Rate of stream data received.
    pub goodput_mbit: f64,
    /// Mean link capacity. Outages count as zero.
    pub line_mbit: f64,
    /// Queueing delay in the sending direction.
    pub queue_ms: Spread,
    /// Share of sent bytes that QUIC declared lost.
    pub retransmitted_share: f64,
    /// Share of sent datagrams that didn't arrive. Approximate, because some are in flight at the interval's ends.
    pub lost_share: f64,
    /// Share of packets that the link dropped, across all flows.
    pub path_loss: f64,
    /// Dropped packets by cause.
    pub path_drops: Drops,
    /// Goodput of each TCP flow.
    pub beside_mbit: Vec<f64>,
    /// The QUIC connection's share of the total goodput.
    pub ours_of_both: Option<f64>,
    /// Response to each capacity change.
    pub steps: Vec<StepResponse>,
    /// Recovery from each outage.
    pub outages: Vec<OutageRecovery>,
    pub live: Option<LiveLatency>,
    /// CPU use of the whole process, in cores.
    pub cores: f64,
    /// CPU use by thread name.
    pub threads: BTreeMap<String, f64>,
    /// CPU steal time, in cores. High values make the emulator late.
    pub stolen_cores: f64,
    /// 99th percentile of the emulator's lateness over the whole run.
    pub late_us_p99: u64,
    /// The emulator's maximum lateness.
    pub late_us_max: u64,
    /// Reasons why the run is invalid. Empty for a valid run.
    pub void: Vec<String>,
}

/// Latency of live chunks, from creation until fully read.
#[derive(Clone, Debug, Serialize)]
pub struct LiveLatency {
    /// Chunks created in the measurement interval that arrived.
    pub pieces: usize,
    /// Chunks that didn't arrive, including any still in flight.
    pub missing: usize,
    pub ms: Spread,
}

/// Computes the results, and writes the trace if requested.
pub(crate) fn judge(stage: &Stage, line: &Line, seen: &Observations) -> Result<Outcome> {
    let options = &stage.options;
    if let Some(file) = &options.trace {
        trace::write(stage, seen, file).with_context(|| format!("write {}", file.display()))?;
    }
    let (from, to) = (options.from_s, options.for_s);
    let [before, after] = &seen.marks;
    let ours = &stage.ours.arrivals;
    let goodput_mbit = ours.mbit(from, to);
    let line_mbit = line.mbit(from, to);
    let cold = ours.first_after(0.0).filter(|first| *first < to);
    let beside_mbit: Vec<f64> = stage.beside.iter().map(|flow| flow.mbit(from, to)).collect();
    let both = goodput_mbit + beside_mbit.iter().sum::<f64>();
    let near = |count| grown(&before.near, &after.near, count);
    let (bytes, datagrams) = (near(|stats| stats.udp_tx.bytes), near(|stats| stats.udp_tx.datagrams));
    let thought_lost = near(|stats| stats.path.lost_bytes);
    let arrived = grown(&before.far, &after.far, |stats| stats.udp_rx.datagrams);
    let (path_drops, packets) = drops(&before.wan.a_to_b, &after.wan.a_to_b);
    let cpu = |name: &String| before.threads.get(name).copied().unwrap_or(0.0);
    let threads = after.threads.iter().map(|(name, cpu_s)| (name.clone(), (cpu_s - cpu(name)) / (to - from)));
    let reactions = Reactions { arrivals: ours, queue: &seen.queue, line, options };
    Ok(Outcome {
        share: goodput_mbit / line_mbit,
        cold_share: cold.map(|first| ours.mbit(first, to) / line.mbit(first, to)),
        goodput_mbit,
        line_mbit,
        queue_ms: Spread::of(queue_ms(&seen.queue, from, to).collect()),
        retransmitted_share: share(thought_lost, bytes),
        lost_share: share(datagrams.saturating_sub(arrived), datagrams),
        path_loss: share(path_drops.total(), packets),
        path_drops,
        ours_of_both: (!beside_mbit.is_empty()).then(|| goodput_mbit / both),
        beside_mbit,
        steps: line.steps(options).into_iter().map(|step| reactions.step_response(step)).collect(),
        outages: line.outages().iter().map(|(_, healed)| reactions.outage_recovery(*healed)).collect(),
        live: options.live_kbit.map(|_| live(stage)),
        cores: (after.cpu - before.cpu) / (to - from),
        stolen_cores: (after.stolen - before.stolen) / (to - from),
        threads: threads.filter(|(_, cores)| *cores >= 0.001).collect(),
        late_us_p99: after.wan.a_to_b.late_us_p99.max(after.wan.b_to_a.late_us_p99),
        late_us_max: after.wan.a_to_b.late_us_max.max(after.wan.b_to_a.late_us_max),
        void: void(after, seen),
    })
}

/// By how much a counter has grown.
fn grown(
    before: &Option<ConnectionStats>,
    after: &Option<ConnectionStats>,
    count: fn(&ConnectionStats) -> u64,
) -> u64 {
    let counted = |stats: &Option<ConnectionStats>| stats.as_ref().map_or(0, count);
    counted(after).saturating_sub(counted(before))
}

fn share(part: u64, whole: u64) -> f64 {
    if whole == 0 { 0.0 } else { part as f64 / whole as f64 }
}

fn drops(before: &WayReport, after: &WayReport) -> (Drops, u64) {
    let (a, b) = (&before.dropped, &after.dropped);
    let drops = Drops {
        cut: b.cut - a.cut,
        loss: b.loss - a.loss,
        burst: b.burst - a.burst,
        policer: b.policer - a.policer,
        queue: b.queue - a.queue,
    };
    (drops, after.packets_in - before.packets_in)
}

fn live(stage: &Stage) -> LiveLatency {
    let (from, to) = (stage.options.from_s, stage.options.for_s);
    let delivered = locked(&stage.ours.live);
    let begun = delivered.first().map_or(from, |(made, _)| made.as_secs_f64()).max(from);
    let delivered = delivered.iter().filter(|(made, _)| made.as_secs_f64() >= from);
    let took: Vec<f64> = delivered.map(|(_, took)| took.as_secs_f64() * 1e3).collect();
    let made = ((to - begun) * 1e3 / stage.options.live_chunk_ms) as usize;
    LiveLatency { pieces: took.len(), missing: made.saturating_sub(took.len()), ms: Spread::of(took) }
}

fn void(after: &CounterSnapshot, seen: &Observations) -> Vec<String> {
    let mut void = Vec::new();
    for (name, way) in [("A to B", &after.wan.a_to_b), ("B to A", &after.wan.b_to_a)] {
        if let Some(why) = &way.failed {
            void.push(format!("the line from {name} ended early: {why}"));
        }
        if way.unread + way.refused > 0 {
            void.push(format!("{} packets from {name} were dropped by the kernel", way.unread + way.refused));
        }
        if !way.realtime {
            void.push(format!("the line from {name} ran without real-time priority"));
        }
    }
    for (name, overflowed) in ["sending", "receiving"].into_iter().zip(seen.overflowed) {
        if overflowed > 0 {
            void.push(format!("{overflowed} datagrams overflowed the {name} end's socket buffer"));
        }
    }
    void
}
