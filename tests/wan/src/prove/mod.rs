//! A self-test of the emulator's accuracy on this machine, between two temporary namespaces.

mod lab;
mod measure;

use serde::Serialize;

pub use lab::Lab;
pub use measure::{Goodput, blast, echo, lost, tcp};

use crate::settings::{GilbertElliott, Headroom, PathSettings, Queue, Settings};
use crate::wan::{Wan, WanError};
use std::time::Duration;

/// Maximum relative error of a measurement.
pub const TOLERANCE: f64 = 0.03;

/// A measured value compared with the configured one.
#[derive(Clone, Debug, Serialize)]
pub struct Check {
    pub name: String,
    pub asked: f64,
    pub measured: f64,
    pub unit: &'static str,
    /// Processor time of the WAN's threads in percent of one core.
    pub cpu_percent: f64,
    /// 99th percentile of the emulator's lateness.
    pub late_us_p99: u64,
    /// Whether the check passed.
    pub ok: bool,
}

/// The results of the self-test.
#[derive(Clone, Debug, Serialize)]
pub struct Proof {
    pub checks: Vec<Check>,
    /// Forwarding capacity in one direction, in full-size packets.
    pub carried_packets_per_s: u64,
    /// Whether all checks passed.
    pub ok: bool,
}

/// Runs all checks, calling `on_check` after each. Takes about 20 s.
pub fn run(mut on_check: impl FnMut(&Check)) -> anyhow::Result<Proof> {
    let lab = Lab::new()?;
    let mut checks = Vec::new();
    let mut keep = |check: Check| {
        on_check(&check);
        checks.push(check);
    };
    let carried_packets_per_s = measure_packet_rate(&lab)?;
    let mut wan = lab.start(&settings(PathSettings::default()))?;
    for rtt_ms in [20, 100, 600] {
        keep(rtt(&lab, &mut wan, rtt_ms)?);
    }
    for mbit in [5, 100, 500] {
        keep(udp_rate(&lab, &mut wan, mbit)?);
        keep(tcp_rate(&lab, &mut wan, mbit)?);
    }
    keep(drops(&lab, &mut wan)?);
    drop(wan);
    keep(refusal(&lab)?);
    let ok = checks.iter().all(|check| check.ok);
    Ok(Proof { checks, carried_packets_per_s, ok })
}

/// Checks the median round-trip time.
pub fn rtt(lab: &Lab, wan: &mut Wan, rtt_ms: u64) -> anyhow::Result<Check> {
    let delay = Duration::from_micros(rtt_ms * 500);
    wan.restart(&settings(PathSettings { delay, ..PathSettings::default() }))?;
    let measured = echo(lab, 40)?.as_secs_f64() * 1e3;
    check(wan, "round trip", rtt_ms as f64, measured, "ms")
}

/// Checks UDP throughput under overload.
pub fn udp_rate(lab: &Lab, wan: &mut Wan, mbit: u64) -> anyhow::Result<Check> {
    wan.restart(&settings(limited(mbit)))?;
    let measured = blast(lab, mbit * 1_300_000, Duration::from_millis(1200))?;
    check(wan, "UDP", mbit as f64, measured / 1e6, "Mbit/s")
}

/// Checks TCP throughput, including headers.
pub fn tcp_rate(lab: &Lab, wan: &mut Wan, mbit: u64) -> anyhow::Result<Check> {
    wan.restart(&settings(limited(mbit)))?;
    let Goodput { wire_bps, .. } = tcp(lab, Duration::from_millis(1000), Duration::from_millis(1500))?;
    check(wan, "TCP", mbit as f64, wire_bps / 1e6, "Mbit/s")
}

/// Checks that exactly the predicted datagrams out of 20,000 are lost. The measured value is their count.
pub fn drops(lab: &Lab, wan: &mut Wan) -> anyhow::Result<Check> {
    let burst = Some(GilbertElliott::bursts(0.02, 6.0));
    let path = PathSettings { loss: 0.01, burst, delay: Duration::from_millis(5), ..PathSettings::default() };
    let wanted = Settings { seed: 42, ..settings(path) };
    wan.restart(&wanted)?;
    let (expected, found) = lost(lab, &wanted, 20_000)?;
    let check = check(wan, "seeded drops", expected.len() as f64, found.len() as f64, "packets")?;
    Ok(Check { ok: expected == found && check.ok, ..check })
}

/// Checks that an impossible rate is rejected. The measured value is 1 if it is.
pub fn refusal(lab: &Lab) -> anyhow::Result<Check> {
    let wanted = Settings { headroom: Headroom::Measure, ..settings(limited(1_000_000)) };
    let refused = matches!(lab.start(&wanted), Err(WanError::TooFast { .. }));
    let measured = f64::from(u8::from(refused));
    let name = "1 Tbit/s refused".to_owned();
    Ok(Check { name, asked: 1.0, measured, unit: "", cpu_percent: 0.0, late_us_p99: 0, ok: refused })
}

/// Full-size packets per second from A to B.
pub fn measure_packet_rate(lab: &Lab) -> anyhow::Result<u64> {
    let slow = PathSettings { rate_bps: Some(1_000_000), ..PathSettings::default() };
    let wan = lab.start(&Settings { headroom: Headroom::Measure, ..settings(slow) })?;
    Ok(wan.report()?.carried_packets_per_s.unwrap_or(0))
}

/// A path with a 20 ms round trip and a 50 ms queue.
fn limited(mbit: u64) -> PathSettings {
    PathSettings {
        delay: Duration::from_millis(10),
        rate_bps: Some(mbit * 1_000_000),
        queue: Queue::Time(Duration::from_millis(50)),
        ..PathSettings::default()
    }
}

/// Symmetric settings that skip the capacity check.
fn settings(path: PathSettings) -> Settings {
    Settings { headroom: Headroom::Trust, ..Settings::symmetric(path) }
}

fn check(wan: &Wan, name: &str, asked: f64, measured: f64, unit: &'static str) -> anyhow::Result<Check> {
    let report = wan.report()?;
    let ways = [&report.a_to_b, &report.b_to_a];
    let cpu_ms: u64 = ways.iter().map(|way| way.cpu_ms).sum();
    let sound = ways.iter().all(|way| way.unread == 0 && way.refused == 0 && way.failed.is_none());
    Ok(Check {
        name: name.to_owned(),
        asked,
        measured,
        unit,
        cpu_percent: cpu_ms as f64 / report.seconds / 10.0,
        late_us_p99: ways.iter().map(|way| way.late_us_p99).max().unwrap_or(0),
        ok: sound && (measured - asked).abs() <= asked * TOLERANCE,
    })
}
