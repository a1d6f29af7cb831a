//! One result: one contender on one line.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value;
use wan::WayReport;

use super::case::{Case, Contender, Times};
use super::ours::{AgentMeasurements, Lag};
use super::watch::ContenderSamples;
use crate::cpu::Usage;
use crate::results::Machine;
use crate::series::{mean, quantile};

/// With less spare CPU than this, the machine rather than the link may have been the bottleneck.
const SPARE_MIN: f64 = 0.05;
/// The emulation is inaccurate if packets are late by more than both this and a thirtieth of the round trip.
const LATE_US: u64 = 2000;

/// One measurement. Shares are fractions of the link rate, which includes packet headers.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Record {
    #[serde(flatten)]
    pub(crate) case: Case,
    pub(crate) contender: Contender,
    /// The congestion controller of TCP or of the agent.
    pub(crate) congestion: String,
    /// UTC.
    pub(crate) at: String,
    pub(crate) machine: Machine,
    pub(crate) queue_limit_ms: u64,
    pub(crate) steady_s: f64,
    /// Goodput in the steady interval. Holdfast's bytes count once they are synced at the hub.
    pub(crate) share: f64,
    /// From the first byte to the end of the steady interval.
    pub(crate) cold_share: f64,
    pub(crate) cold_s: f64,
    /// Traffic offered to the link. It exceeds `share` by headers, retransmissions and loss.
    pub(crate) sent_share: f64,
    pub(crate) queue_ms: Queue,
    /// Live lag without the backlog; the next field is with it.
    pub(crate) live_lag_idle_ms: Option<Lag>,
    pub(crate) live_lag_ms: Option<Lag>,
    pub(crate) cpu: BTreeMap<String, Usage>,
    /// Share of all cores.
    pub(crate) machine_busy: f64,
    /// The machine or one thread was saturated, so a faster CPU might achieve more.
    pub(crate) cpu_bound: bool,
    /// Why the result is invalid, if it is.
    pub(crate) void: Option<String>,
    pub(crate) uplink: Uplink,
    /// The agent's uplink status.
    pub(crate) agent: Value,
}

/// Queueing delay in the uplink.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Queue {
    pub(crate) mean: f64,
    pub(crate) p50: f64,
    pub(crate) p95: f64,
    pub(crate) max: f64,
}

/// The emulator's uplink statistics since the link was created.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Uplink {
    pub(crate) packets: u64,
    pub(crate) lost: u64,
    pub(crate) overflowed: u64,
    pub(crate) unread: u64,
    pub(crate) late_us_p99: u64,
    pub(crate) late_us_max: u64,
}

impl From<&WayReport> for Uplink {
    fn from(report: &WayReport) -> Self {
        Self {
            packets: report.packets_in,
            lost: report.dropped.loss,
            overflowed: report.dropped.queue,
            unread: report.unread,
            late_us_p99: report.late_us_p99,
            late_us_max: report.late_us_max,
        }
    }
}

/// The conditions of a measurement.
pub(crate) struct RunConditions<'a> {
    pub(crate) case: Case,
    pub(crate) times: Times,
    pub(crate) queue_limit_ms: u64,
    pub(crate) machine: &'a Machine,
}

impl Record {
    pub(crate) fn of_ours(
        about: &RunConditions,
        congestion: &str,
        mut seen: AgentMeasurements,
    ) -> anyhow::Result<Self> {
        let mut record = Self::new(about, Contender::Ours, congestion, &mut seen.watched)?;
        record.live_lag_idle_ms = Some(seen.idle_lag);
        record.live_lag_ms = Some(seen.lag);
        record.agent = seen.uplink;
        Ok(record)
    }

    pub(crate) fn of_peer(
        about: &RunConditions,
        contender: Contender,
        mut watched: ContenderSamples,
    ) -> anyhow::Result<Self> {
        let congestion = match contender {
            Contender::RsyncBbr | Contender::RcloneBbr => "bbr",
            _ => "cubic",
        };
        Self::new(about, contender, congestion, &mut watched)
    }

    fn new(
        about: &RunConditions,
        contender: Contender,
        congestion: &str,
        watched: &mut ContenderSamples,
    ) -> anyhow::Result<Self> {
        let (case, link) = (about.case, about.case.bytes_per_s());
        let busiest = watched.cpu.values().map(|usage| usage.busiest).fold(0.0, f64::max);
        let cold = about.times.warm + watched.steady;
        Ok(Self {
            case,
            contender,
            congestion: congestion.to_owned(),
            at: jiff::Timestamp::from_microsecond(wire::clock::wall().0)?.strftime("%FT%TZ").to_string(),
            machine: about.machine.clone(),
            queue_limit_ms: about.queue_limit_ms,
            steady_s: watched.steady.as_secs_f64(),
            share: watched.arrived.rate(about.times.warm).unwrap_or(0.0) / link,
            cold_share: watched.arrived.rate_since_zero().unwrap_or(0.0) / link,
            cold_s: cold.as_secs_f64(),
            sent_share: watched.sent_bytes as f64 / watched.steady.as_secs_f64() / link,
            queue_ms: Queue {
                mean: mean(&watched.queue_ms),
                p50: quantile(&mut watched.queue_ms, 0.5),
                p95: quantile(&mut watched.queue_ms, 0.95),
                max: quantile(&mut watched.queue_ms, 1.0),
            },
            live_lag_idle_ms: None,
            live_lag_ms: None,
            cpu: std::mem::take(&mut watched.cpu),
            machine_busy: watched.busy,
            cpu_bound: watched.busy.max(busiest) > 1.0 - SPARE_MIN,
            void: void(&case, watched),
            uplink: (&watched.uplink).into(),
            agent: Value::Null,
        })
    }

    /// By how much live lag grew.
    pub(crate) fn live_lag_added_ms_p99(&self) -> Option<u64> {
        Some(self.live_lag_ms?.p99.saturating_sub(self.live_lag_idle_ms?.p99))
    }
}

/// Returns the reason if the emulated link deviated from the case.
fn void(case: &Case, watched: &ContenderSamples) -> Option<String> {
    for (name, way) in [("uplink", &watched.uplink), ("downlink", &watched.downlink)] {
        if let Some(why) = &way.failed {
            return Some(format!("the {name} failed: {why}"));
        }
        if way.unread > 0 {
            return Some(format!("the kernel dropped {} packets in front of the {name}", way.unread));
        }
        if way.late_us_p99 > LATE_US.max(u64::from(case.rtt_ms) * 1000 / 30) {
            return Some(format!("the {name} was {} µs late", way.late_us_p99));
        }
    }
    None
}
