//! Metrics of the link to the hub for the status.

use std::time::Duration;

use api::status::LinkMetrics;
use service::metrics::Encoder;
use wire::congestion::{PathEstimate, Phase};
use wire::transport::TransportSettings;

/// `measured` is in bytes of UDP payload per second, `live` and `backlog` in payload bytes of streams per second.
pub(crate) fn measure(
    path: &quinn::PathStats,
    measured: f64,
    estimate: Option<&PathEstimate>,
    live: Option<f64>,
    backlog: Option<f64>,
) -> LinkMetrics {
    let settings = TransportSettings::default();
    let limit = |parts: f64| settings.line_rate_bits(parts / settings.stream_rate(1.0)).round() as u64;
    let lost = path.lost_packets as f64 / path.sent_packets.max(1) as f64;
    LinkMetrics {
        congestion: if estimate.is_some() { "holdfast" } else { "cubic" }.to_owned(),
        rate_bps: settings.line_rate_bits(measured) as u64,
        rtt_us: micros(path.rtt),
        min_rtt_us: micros(estimate.map_or(path.min_rtt, |estimate| estimate.min_rtt)),
        queue_us: micros(estimate.map_or(path.rtt.saturating_sub(path.min_rtt), |estimate| estimate.queue)),
        loss_ppm: (estimate.map_or(lost, |estimate| estimate.loss) * 1e6) as u64,
        window_bytes: path.cwnd,
        phase: estimate.map_or("", |estimate| phase(estimate.phase)).to_owned(),
        live_bps_max: live.map(limit),
        backlog_bps_max: backlog.map(limit),
    }
}

/// Converts a link rate to bytes of UDP payload per second.
pub fn udp_rate(bits: u64) -> f64 {
    TransportSettings::default().udp_rate(bits as f64)
}

/// Converts a link rate to payload bytes of streams per second.
pub fn payload_rate(bits: u64) -> f64 {
    let settings = TransportSettings::default();
    settings.stream_rate(settings.udp_rate(bits as f64))
}

pub(crate) fn encode_metrics(line: &LinkMetrics, metrics: &mut Encoder) {
    metrics
        .gauge("holdfast_line_rate_bps", "Measured bandwidth to the hub, in bits per second.")
        .value(line.rate_bps);
    metrics.gauge("holdfast_line_rtt_us", "Round trip time to the hub.").value(line.rtt_us);
    metrics.gauge("holdfast_line_queue_us", "Queueing delay on the path to the hub.").value(line.queue_us);
    metrics
        .gauge("holdfast_line_loss_ppm", "Packets lost on the way to the hub, per million.")
        .value(line.loss_ppm);
}

fn micros(time: Duration) -> u64 {
    u64::try_from(time.as_micros()).unwrap_or(u64::MAX)
}

fn phase(phase: Phase) -> &'static str {
    match phase {
        Phase::Startup => "startup",
        Phase::Drain => "drain",
        Phase::Cruise => "cruise",
        Phase::Probe => "probe",
        Phase::Compete => "compete",
    }
}
