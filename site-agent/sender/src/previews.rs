//! Sends previews of the ledgers that somebody watches at the hub.
//!
//! Their frames cross the link a second time, so they give way to all footage. Whatever is dropped here reaches the viewer
//! with its fragment.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::Context;
use archive::previews::PREVIEWED_LEDGERS_MAX;
use media::preview::{FragmentPreview, FrameCursor};
use parking_lot::Mutex;
use tokio::sync::mpsc;
use tokio_util::task::AbortOnDropHandle;
use wire::{LedgerId, ReplicationMode, frame, proto};

use super::context::{SenderContext, priority};
use super::source::ReplicationSource;

const REQUEST_BYTES_MAX: usize = 16 << 10;
/// Requests are read no faster, since they take locks that recorders need.
const REQUEST_INTERVAL: Duration = Duration::from_millis(50);
/// For all ledgers together. Further previews are dropped.
const QUEUED_MAX: usize = 2 * PREVIEWED_LEDGERS_MAX;
/// By this time a preview's fragment has overtaken it.
const STALE_AFTER: Duration = Duration::from_secs(1);
/// How long a link that had no room for previews is left alone.
const PAUSE: Duration = Duration::from_secs(10);

struct QueuedPreview {
    ledger: LedgerId,
    frames: FragmentPreview,
    since: Instant,
}

/// Never returns: replication continues without previews, and other tasks notice when the connection ends.
pub(crate) async fn run(context: Arc<SenderContext>) -> anyhow::Result<()> {
    if let Ok(requests) = context.connection.accept_uni().await {
        let (queue, queued) = mpsc::channel(QUEUED_MAX);
        let requests = follow_requests(&context.source, &context.watched, requests, queue);
        let ended = tokio::join!(requests, send(&context, queued));
        context.watched.lock().clear();
        tracing::debug!(?ended, "no longer sending previews");
    }
    std::future::pending().await
}

async fn follow_requests(
    source: &ReplicationSource,
    watched_now: &Mutex<BTreeSet<LedgerId>>,
    requests: impl tokio::io::AsyncRead + Unpin,
    queue: mpsc::Sender<QueuedPreview>,
) -> anyhow::Result<()> {
    let mut requests = frame::Reader::new(requests, REQUEST_BYTES_MAX);
    let mut collectors = BTreeMap::new();
    while let Some(watched) =
        requests.next::<proto::Watched>().await.context("read a request for previews")?
    {
        let ledgers = watched
            .ledgers
            .iter()
            .take(PREVIEWED_LEDGERS_MAX)
            .flat_map(|ledger| LedgerId::from_proto(Some(ledger)));
        let mut running = std::mem::take(&mut collectors);
        for ledger in ledgers.filter(|ledger| may_send(source, ledger)) {
            let start = || {
                AbortOnDropHandle::new(tokio::spawn(collect(source.clone(), ledger.clone(), queue.clone())))
            };
            let collector = running.remove(&ledger).unwrap_or_else(start);
            collectors.insert(ledger, collector);
        }
        drop(running);
        *watched_now.lock() = collectors.keys().cloned().collect();
        tokio::time::sleep(REQUEST_INTERVAL).await;
    }
    Ok(())
}

/// Only what the site's policy sends live. A change of policies ends the connection.
fn may_send(source: &ReplicationSource, ledger: &LedgerId) -> bool {
    source.mode(ledger) == ReplicationMode::Live && source.sends_live(ledger)
}

/// Queues each frame of a ledger once. The last frames of a fragment are taken from the fragment itself.
async fn collect(source: ReplicationSource, ledger: LedgerId, queue: mpsc::Sender<QueuedPreview>) {
    let (_, mut parts) = source.live.follow(&source.site, &ledger.stream);
    let mut previews = source.live.previews(&source.site).subscribe(&ledger);
    let mut cursor = FrameCursor::default();
    loop {
        let frames = tokio::select! {
            // The end of a fragment comes before the preview of the next one.
            biased;
            part = parts.recv() => {
                let own = part.ok().filter(|part| part.ledger == ledger);
                own.and_then(|part| FragmentPreview::of_fragment(&part.data).ok()).map(Arc::new)
            }
            preview = previews.recv() => Some(preview),
        };
        if let Ok(room) = queue.try_reserve()
            && let Some(frames) = frames.and_then(|frames| cursor.advance(&frames))
        {
            room.send(QueuedPreview { ledger: ledger.clone(), frames, since: wire::clock::now() });
        }
    }
}

/// All ledgers share one stream, so that waiting previews can't use up the connection's flow control window.
async fn send(context: &SenderContext, mut queued: mpsc::Receiver<QueuedPreview>) -> anyhow::Result<()> {
    while !queued.is_closed() {
        let mut stream = context.connection.open_uni().await.context("open stream for previews")?;
        stream.set_priority(priority::PREVIEWS).context("set priority")?;
        while let Some(preview) = queued.recv().await.filter(|preview| preview.since.elapsed() < STALE_AFTER)
        {
            if context.shaper.is_stopped(crate::settings::TrafficClass::Live) {
                break;
            }
            let Some(part) = preview.frames.to_proto(&preview.ledger) else { continue };
            // A hub that is short of memory stops a slow stream.
            if context.shaper.write_preview(&mut stream, &frame::encode(&part)?).await.is_err() {
                break;
            }
        }
        tracing::debug!(
            "the link has no room for previews; viewers at the hub get whole fragments for a while"
        );
        if stream.finish().is_ok() {
            let _ = stream.stopped().await; // opening the next one fails if the connection is lost
        }
        drop(stream);
        tokio::time::sleep(PAUSE).await;
        while queued.try_recv().is_ok() {}
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use archive::{Archive, ArchiveChange};
    use wire::{OriginId, SiteId, StreamPolicy, UnixMicros};

    use super::*;
    use crate::RecorderKind;
    use crate::replication::{ReplicationConfig, ReplicationRulesWatch};

    #[tokio::test]
    async fn only_own_live_streams_are_previewed_and_only_while_the_hub_asks() {
        let dir = tempfile::tempdir().unwrap();
        let (archive, site) = (Archive::open(dir.path()).unwrap(), SiteId::new("shop-1").unwrap());
        let (mut ledgers, mut streams) = (Vec::new(), BTreeMap::new());
        for (number, site, replicate) in [
            (0, "shop-1", ReplicationMode::Never),
            (1, "shop-1", ReplicationMode::OnDemand),
            (2, "shop-1", ReplicationMode::Scheduled),
            (3, "shop-2", ReplicationMode::Live),
            (4, "shop-1", ReplicationMode::Live),
        ] {
            let ledger = LedgerId {
                origin: OriginId([number; 16]),
                stream: format!("cam-{number}/main").parse().unwrap(),
            };
            let (site, opened) = (SiteId::new(site).unwrap(), UnixMicros(0));
            archive.submit(ArchiveChange::Open { ledger: ledger.clone(), site, opened }).await.unwrap();
            streams.insert(ledger.stream.clone(), StreamPolicy { replicate, ..StreamPolicy::default() });
            ledgers.push(ledger);
        }
        let config = ReplicationConfig {
            streams,
            event_rules: Default::default(),
            limits: Vec::new(),
            windows: Vec::new(),
            zone: jiff::tz::TimeZone::UTC,
        };
        let replication = Arc::new(ReplicationRulesWatch::from_config(&config));
        let source = ReplicationSource {
            site,
            recorder: RecorderKind::Own,
            archive,
            live: Arc::default(),
            replication,
            status: Arc::default(),
        };
        let previews = source.live.previews(&source.site);
        let (mut hub, requests) = tokio::io::duplex(REQUEST_BYTES_MAX);
        tokio::spawn(async move {
            follow_requests(&source, &Mutex::default(), requests, mpsc::channel(1).0).await
        });

        let all = proto::Watched { ledgers: ledgers.iter().map(LedgerId::to_proto).collect() };
        frame::write(&mut hub, &all).await.unwrap();
        assert_eq!(previews.wait_for_watched_change(&[]).await, ledgers[4..]);
        frame::write(&mut hub, &proto::Watched::default()).await.unwrap();
        assert_eq!(previews.wait_for_watched_change(&ledgers[4..]).await, []);
    }
}
