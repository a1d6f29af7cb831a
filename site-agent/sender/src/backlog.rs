//! Sends the backlog: segments that the hub doesn't have completely, over a few long-lived streams.
//!
//! Segments are split into parts in order, and each part, or a few on a fast link, goes to the first idle stream. So the oldest segment is complete
//! at the hub first, however many streams there are. Segments that the hub has requested have streams of their own, so they
//! also overtake what waits in QUIC's buffers.
//!
//! Only as many streams are used as the link can fill: partially sent parts are repeated when the connection breaks, and on
//! a slow link that should be two parts, not thirty-two.

use std::collections::{BTreeSet, VecDeque};
use std::convert::Infallible;
use std::sync::Arc;

use anyhow::Context;
use archive::{ArchiveError, ArchiveReader};
use bytes::Bytes;
use tokio::sync::{Mutex, mpsc};
use tokio::task::JoinSet;
use wire::entry::part_lengths;
use wire::transport::TransportSettings;
use wire::{LedgerId, Seq, frame, proto};

use super::context::{SenderContext, priority};
use crate::settings::TrafficClass;

/// A segment to send.
pub(crate) struct Job {
    pub(crate) ledger: LedgerId,
    pub(crate) seq: Seq,
    /// Whether the hub has requested it.
    pub(crate) requested: bool,
}

/// A group of streams that carries one kind of backlog.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Lane {
    Requested,
    Other,
}

impl Lane {
    fn priority(self, is_thin: bool) -> i32 {
        match self {
            Self::Requested if is_thin => priority::REQUESTED_ON_THIN_LINE,
            Self::Requested => priority::REQUESTED,
            Self::Other => priority::BACKLOG,
        }
    }
}

/// Parts of a segment to send together.
pub(crate) struct QueuedParts {
    ledger: LedgerId,
    seq: Seq,
    segment: Arc<proto::Segment>,
    parts: Vec<u32>,
    class: TrafficClass,
    /// The segment is completely sent when all clones of this sender are dropped.
    _unfinished: mpsc::Sender<Infallible>,
}

/// Splits segments into parts, and tells the session when all parts of a segment are sent.
pub(crate) async fn split_jobs(
    shared: Arc<SenderContext>,
    mut jobs: mpsc::Receiver<Job>,
    [requested_lane, other_lane]: [mpsc::Sender<QueuedParts>; 2],
) -> anyhow::Result<()> {
    let mut running = JoinSet::new();
    let (mut requested, mut others) = (VecDeque::new(), VecDeque::new());
    loop {
        tokio::select! {
            // Jobs first: a requested segment must not wait behind a part that could have been its own.
            biased;
            job = jobs.recv() => {
                let Some(job) = job else { return Ok(()) };
                let (whole, mut rest) = mpsc::channel(1);
                let queue = if job.requested { &mut requested } else { &mut others };
                queue.extend(missing_parts(&shared, &job, &whole).await?);
                drop(whole);
                let shared = shared.clone();
                running.spawn(async move {
                    let _: Option<Infallible> = rest.recv().await;
                    shared.session.lock().backlog_sent(&job.ledger, job.seq);
                    shared.wake.notify_one();
                });
            }
            passed = pass_on(&mut requested, &requested_lane) => passed?,
            passed = pass_on(&mut others, &other_lane) => passed?,
            Some(done) = running.join_next() => done.context("backlog job")?,
        }
    }
}

/// Moves the first of the waiting parts to their lane. It never returns if none waits, and loses nothing if it is cancelled.
async fn pass_on(
    waiting: &mut VecDeque<QueuedParts>,
    lane: &mpsc::Sender<QueuedParts>,
) -> anyhow::Result<()> {
    let place = lane.reserve().await.context("backlog sender has stopped")?;
    match waiting.pop_front() {
        Some(parts) => place.send(parts),
        None => std::future::pending().await,
    }
    Ok(())
}

async fn missing_parts(
    shared: &SenderContext,
    &Job { ref ledger, seq, requested }: &Job,
    job: &mpsc::Sender<Infallible>,
) -> anyhow::Result<Vec<QueuedParts>> {
    // The hub asks a partner for whole backlogs, which must not get around the limit on those.
    let is_fetch = requested && !shared.source.is_partner_copy(ledger);
    let class = if is_fetch { TrafficClass::Fetch } else { TrafficClass::Backlog };
    if !shared.source.archive.is_present(ledger, seq) {
        return Ok(Vec::new());
    }
    let entry = shared.source.entry(ledger, seq).await?;
    let Some(segment) = entry.as_ref().and_then(|entry| entry.segment()) else { return Ok(Vec::new()) };
    let missing = shared.session.lock().missing(ledger, segment);
    let segment = Arc::new(segment.clone());
    let bytes_max = shared.shaper.batch_bytes(class);
    let queued = |parts| {
        let (ledger, segment) = (ledger.clone(), segment.clone());
        QueuedParts { ledger, seq, segment, parts, class, _unfinished: job.clone() }
    };
    let lengths: Vec<u64> = part_lengths(&segment).collect();
    Ok(batches(missing.values(), &lengths, bytes_max).into_iter().map(queued).collect())
}

/// Groups parts in order. A group has a single part, or at most `bytes_max`. Parts that don't exist are left out.
fn batches(parts: impl Iterator<Item = u64>, lengths: &[u64], bytes_max: u64) -> Vec<Vec<u32>> {
    let (mut batches, mut bytes) = (Vec::<Vec<u32>>::new(), 0u64);
    for part in parts.filter_map(|part| u32::try_from(part).ok()) {
        let Some(&length) = lengths.get(part as usize) else { continue };
        bytes = bytes.saturating_add(length);
        match batches.last_mut().filter(|_| bytes <= bytes_max) {
            Some(batch) => batch.push(part),
            None => {
                batches.push(vec![part]);
                bytes = length;
            }
        }
    }
    batches
}

/// On a thin line, a stream of backlog ends after this many congestion windows.
const THIN_STREAM_WINDOWS: u64 = 4;

/// A stream for backlog, and the bytes that it has taken.
struct BacklogStream {
    quic: quinn::SendStream,
    written: u64,
}

impl BacklogStream {
    fn is_well_filled(&self, shared: &SenderContext) -> bool {
        self.written >= THIN_STREAM_WINDOWS * shared.connection.stats().path.cwnd
    }

    /// Ends the stream, and waits until all of it has arrived. An open stream takes 1 MiB at once, behind which an alarm's footage
    /// would wait for many seconds. Streams drain in turn, so that they don't all end together and leave the line idle.
    async fn drain(mut self, turn: &Mutex<()>) -> anyhow::Result<()> {
        let _turn = turn.lock().await;
        self.quic.set_priority(priority::BACKLOG + 1).context("set priority")?;
        self.quic.finish().context("end a backlog stream")?;
        self.quic.stopped().await.map(drop).context("end a backlog stream")
    }
}

/// Sends each part over the first idle stream.
pub(crate) async fn send_parts(
    shared: Arc<SenderContext>,
    lane: Lane,
    mut parts: mpsc::Receiver<QueuedParts>,
) -> anyhow::Result<()> {
    let settings = TransportSettings::default();
    let mut streams: Vec<Option<BacklogStream>> = Vec::new();
    let mut free = BTreeSet::new();
    let mut busy = JoinSet::new();
    let draining = Arc::new(Mutex::new(()));
    loop {
        // What waits in a stream uses up the connection's window, which a busy hub keeps small and live parts need.
        let spared = usize::from(lane == Lane::Requested && shared.line().is_thin());
        let most = stream_count(shared.connection.stats().path.cwnd, &settings) - spared;
        tokio::select! {
            part = parts.recv(), if busy.len() < most => {
                let Some(part) = part else { return Ok(()) };
                let (place, stream) = match free.pop_first() {
                    Some(place) => (place, streams.get_mut(place).and_then(Option::take)),
                    None => {
                        streams.push(None);
                        (streams.len() - 1, None)
                    }
                };
                let shared = shared.clone();
                let draining = draining.clone();
                busy.spawn(async move {
                    // Opened only when needed: most connections never have more backlog than one stream carries.
                    let mut stream = match stream {
                        Some(stream) => stream,
                        None => BacklogStream { quic: shared.open_data_stream(priority::BACKLOG).await?, written: 0 },
                    };
                    let is_thin = shared.line().is_thin();
                    stream.quic.set_priority(lane.priority(is_thin)).context("set priority")?;
                    stream.written += send_batch(&shared, &mut stream.quic, part).await?;
                    if is_thin && lane == Lane::Other && stream.is_well_filled(&shared) {
                        stream.drain(&draining).await?;
                        return Ok((place, None));
                    }
                    anyhow::Ok((place, Some(stream)))
                });
            }
            Some(done) = busy.join_next() => {
                let (place, stream) = done.context("backlog stream")??;
                if let Some(slot) = streams.get_mut(place) {
                    *slot = stream;
                }
                free.insert(place);
            }
        }
    }
}

/// How many streams fill the congestion window six times over. Where every stream loses packets in every round trip, and some
/// of the retransmissions as well, it takes 3.6 to 4.9 round trips to deliver its receive window
/// (`TransportSettings::backlog_streams`), and there must be room for the congestion window to grow by a quarter. With fewer streams
/// they become the bottleneck and the congestion window shrinks with them: with three times over, a third of 50 Mbit/s at
/// 600 ms and 5 % loss stayed unused for minutes.
fn stream_count(window: u64, settings: &TransportSettings) -> usize {
    let wanted = 2 + 6 * window / u64::from(settings.stream_receive_window);
    usize::try_from(wanted).unwrap_or(usize::MAX).min(settings.backlog_streams.into())
}

/// Returns the bytes that it has written.
async fn send_batch(
    shared: &SenderContext,
    stream: &mut quinn::SendStream,
    batch: QueuedParts,
) -> anyhow::Result<u64> {
    let archive = shared.source.archive.clone();
    let read = move || (read_parts(&archive, &batch), batch);
    // The batch is kept until it is written: its segment counts as sent when it is dropped.
    let (parts, batch) = tokio::task::spawn_blocking(read).await.context("read segment")?;
    let (count, bytes) = (parts.len() as u64, parts.iter().map(|part| part.data.len() as u64).sum::<u64>());
    let mut pieces = Vec::with_capacity(2 * parts.len());
    for part in parts {
        pieces.extend(frame::encode_part(part).context("encode backlog part")?);
    }
    shared.shaper.write(stream, batch.class, pieces).await.context("send backlog part")?;
    shared.source.status.update(|state| {
        state.backlog_parts += count;
        state.backlog_bytes += bytes;
    });
    Ok(bytes)
}

/// What can be read of the parts. One unreadable segment must not block the others.
fn read_parts(archive: &ArchiveReader, batch: &QueuedParts) -> Vec<proto::Part> {
    let QueuedParts { ledger, seq, segment, parts, .. } = batch;
    let report = |part: Option<u32>, error: ArchiveError| {
        // Otherwise it was deleted since it was planned.
        if archive.is_present(ledger, *seq) {
            tracing::error!(%ledger, %seq, part, %error, "can't read a segment that the hub is missing; skipping it");
        }
    };
    let Ok(reader) = archive.reader(ledger, segment).map_err(|error| report(None, error)) else {
        return Vec::new();
    };
    let read = |&part: &u32| {
        let (data, locked) = reader.part_for_hub(part).map_err(|error| report(Some(part), error)).ok()?;
        Some(proto::Part {
            ledger: Some(ledger.to_proto()),
            segment: segment.number,
            part,
            running_hash: Bytes::new(), // the entry, which is sent first, has the hash of the whole segment
            data,
            locked,
            live: false,
            preview: None,
            filler: false,
        })
    };
    parts.iter().filter_map(read).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn small_parts_are_batched_and_none_is_lost() {
        let lengths = [1, 40, 40, 40, 500, 10, 90, 10];
        let missing = || [0, 1, 2, 3, 4, 5, 7, 8, u64::MAX].into_iter();
        assert_eq!(batches(missing(), &lengths, 100), [vec![0, 1, 2], vec![3], vec![4], vec![5, 7]]);
        assert_eq!(batches(missing(), &lengths, 0), [0, 1, 2, 3, 4, 5, 7].map(|part| vec![part]));
    }

    #[test]
    fn the_stream_count_scales_with_the_bandwidth_delay_product() {
        let streams = |mbit: f64, rtt_ms: f64| {
            stream_count((mbit * 1e3 / 8.0 * rtt_ms) as u64, &TransportSettings::default())
        };
        assert_eq!(streams(5.0, 20.0), 2);
        assert_eq!(streams(100.0, 100.0), 9);
        assert_eq!(streams(500.0, 200.0), 32);
        assert_eq!(streams(10_000.0, 1000.0), 32);
        // Although every stream loses packets twice, the window can still grow.
        let carried =
            streams(50.0, 600.0) as f64 * f64::from(TransportSettings::default().stream_receive_window);
        assert!(carried * 8.0 / 1e6 / (4.9 * 0.6) > 50.0 * 1.25);
    }
}
