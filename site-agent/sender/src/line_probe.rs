//! Fills the line for a few seconds with parts that the hub discards, so that its rate can be measured.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use bytes::Bytes;
use tokio::task::JoinSet;
use wire::{clock, frame, proto};

use crate::context::{SenderContext, priority};
use crate::line::Sample;
use crate::settings::TrafficClass;

/// The first look comes this long after connecting, when the cameras' rates are known.
const LOOK_EVERY: Duration = Duration::from_secs(3);
/// Enough for a satellite's line to come up to speed and be measured.
const LENGTH_MAX: Duration = Duration::from_secs(12);
/// A probe sends at most this many seconds of the site's recording. A line that takes it without being measured has room.
const RECORDED_S: f64 = 8.0;
const BYTES_MIN: u64 = 1 << 20;
const BYTES_MAX: u64 = 64 << 20;
/// A site without cameras measures up to about 20 Mbit/s, so that the first ones can be compared with its line.
const BYTES_WITHOUT_CAMERAS: u64 = 8 << 20;
/// Each filler has a stream of its own, whose end tells that it has arrived.
const FILLER_BYTES: usize = 128 << 10;
const FILLERS_MAX: u64 = 32;

/// Probes whenever the line's meter asks for it and no limit on the backlog forbids it. Returns only if the connection fails.
pub(crate) async fn run(context: Arc<SenderContext>) -> anyhow::Result<()> {
    loop {
        tokio::time::sleep(LOOK_EVERY).await;
        let is_allowed =
            context.running_since.get().is_some() && context.shaper.rate(TrafficClass::Backlog).is_none();
        if is_allowed && let Some(bytes_max) = begin(&context) {
            fill(&context, bytes_max).await?;
        }
    }
}

/// Returns the bytes that a probe may send, if one is due.
fn begin(context: &SenderContext) -> Option<u64> {
    let mut state = context.line();
    let recorded = state.admission.recorded_rate();
    let bytes_max = match (recorded * RECORDED_S) as u64 {
        0 => BYTES_WITHOUT_CAMERAS,
        bytes => bytes.clamp(BYTES_MIN, BYTES_MAX),
    };
    let meter = state.meter(context.path);
    if !meter.needs_probe(clock::now(), recorded) {
        return None;
    }
    meter.begin_probe(clock::now(), recorded, bytes_max);
    Some(bytes_max)
}

async fn fill(context: &Arc<SenderContext>, bytes_max: u64) -> anyhow::Result<()> {
    let Some(delivery) = &context.delivery else { return Ok(()) };
    let data = Bytes::from(vec![0; FILLER_BYTES]);
    let filler = frame::encode_part(proto::Part { filler: true, data, ..Default::default() })?;
    let began = clock::now();
    let before = delivery.totals();
    let mut left = bytes_max / FILLER_BYTES as u64;
    let mut under_way = JoinSet::new();
    let mut is_measured = false;
    loop {
        is_measured |= context.line().meter(context.path).is_full();
        let goes_on = left > 0 && !is_measured && clock::since(began) < LENGTH_MAX;
        let wanted = 2 + 3 * context.connection.stats().path.cwnd / FILLER_BYTES as u64;
        if goes_on && (under_way.len() as u64) < wanted.min(FILLERS_MAX) {
            left -= 1;
            context.line().filler_bytes += FILLER_BYTES as u64;
            under_way.spawn(send(context.clone(), filler.clone()));
            continue;
        }
        let Some(sent) = under_way.join_next().await else { break };
        sent.context("measure the line")??;
    }
    if !is_measured {
        let bytes = delivery.totals().bytes - before.bytes;
        let delivered = Sample { bytes, length: clock::since(began), was_full: false };
        context.line().meter(context.path).end_unfilled_probe(delivered);
    }
    Ok(())
}

async fn send(context: Arc<SenderContext>, mut filler: [Bytes; 2]) -> anyhow::Result<()> {
    let mut stream = context.connection.open_uni().await.context("open a stream to measure the line")?;
    // With a lower priority, a filler could wait behind the backlog for ever, and hold memory at the hub.
    stream.set_priority(priority::BACKLOG).context("set priority")?;
    // The hub may stop a slow stream, and other tasks notice a connection that has ended.
    if stream.write_all_chunks(&mut filler).await.is_ok() && stream.finish().is_ok() {
        let _ = stream.stopped().await;
    }
    Ok(())
}
