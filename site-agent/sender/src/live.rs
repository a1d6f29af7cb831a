//! Sends live video: parts as they are recorded, over one stream per ledger.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use archive::ArchiveEvent;
use archive::live::{KeptPart, LivePart};
use tokio::sync::broadcast::{self, error::RecvError};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use wire::session::site;
use wire::{LedgerId, ReplicationMode};

use super::context::{SenderContext, live_part_frame, priority};
use crate::line::Rank;
use crate::line_watch;
use crate::live_events::{LiveEvents, load_from_beginning};
use crate::settings::TrafficClass;

/// How long a part may wait whose stream doesn't fit the line any more.
const DISPLACED_AGE_MAX: Duration = Duration::from_secs(3);
/// A ledger without a live part for this long gives up its QUIC stream, since a connection has only a few hundred.
const IDLE_MAX: Duration = Duration::from_secs(30);

/// Passes recorded parts and commits to the session.
pub(crate) async fn watch_archive(
    shared: Arc<SenderContext>,
    mut events: broadcast::Receiver<ArchiveEvent>,
    mut open: Vec<KeptPart>,
    mut parts: broadcast::Receiver<Arc<LivePart>>,
    new_queues: mpsc::Sender<LedgerId>,
) -> anyhow::Result<()> {
    // A change of policies ends the connection.
    let (rules, source) = (shared.source.replication.rules(), &shared.source);
    let is_sent_at_times = |part: &LivePart| {
        part.site == source.site
            && (source.is_partner_copy(&part.ledger) || source.mode(&part.ledger) == ReplicationMode::Events)
    };
    open.retain(|part| source.sends_part(part.description()) && !is_sent_at_times(part.description()));
    let (mut around_events, mut owed) = (LiveEvents::default(), source.replication.owed_changes());
    owed.mark_changed();
    // What can't be read now is sent as backlog, once its segment is complete.
    let load = move || open.into_iter().filter_map(KeptPart::load).collect::<Vec<_>>();
    for part in tokio::task::spawn_blocking(load).await? {
        line_watch::observe(&shared, &part);
        handle_part(&shared, part, &new_queues).await?;
    }
    loop {
        tokio::select! {
            // Parts first: the session must know all parts of a segment before its entry, so that it can tell whether something is
            // left for the backlog.
            biased;
            part = parts.recv() => match part {
                Ok(part) if !source.sends_part(&part) => {}
                Ok(part) => {
                    line_watch::observe(&shared, &part);
                    let is_admitted_now = shared.line().reconsider(&part);
                    let due = if is_admitted_now {
                        open_segment(&shared, &part).await?
                    } else if is_sent_at_times(&part) {
                        around_events.recorded(&shared, part).await?
                    } else {
                        vec![part]
                    };
                    for part in due {
                        handle_part(&shared, part, &new_queues).await?;
                    }
                }
                Err(RecvError::Lagged(missed)) => tracing::warn!(
                    missed,
                    "replication can't keep up with live video; the skipped footage will be sent later"
                ),
                Err(RecvError::Closed) => anyhow::bail!("the live channel is closed"),
            },
            event = events.recv() => match event {
                Ok(event) => handle_event(&shared, event),
                // The session's view of the archive is incomplete; a new session starts from scratch.
                Err(RecvError::Lagged(missed)) => anyhow::bail!("missed {missed} commits; reconnecting"),
                Err(RecvError::Closed) => anyhow::bail!("the archive is closed"),
            },
            Ok(()) = owed.changed() => {
                let entries = owed.borrow_and_update().entries.clone();
                if shared.session.lock().set_owed(entries).is_err() {
                    let _ = shared.needs_new_offer.set(());
                }
                shared.wake.notify_one();
                for stream in rules.policies.sent_around_events() {
                    for part in around_events.begin(&shared, stream).await? {
                        handle_part(&shared, part, &new_queues).await?;
                    }
                }
            }
        }
    }
}

/// All parts so far of the segment to which `part` belongs.
async fn open_segment(shared: &SenderContext, part: &LivePart) -> anyhow::Result<Vec<Arc<LivePart>>> {
    let mut kept = shared.source.live.kept(&part.site, &part.ledger.stream);
    kept.retain(|kept| {
        kept.description().ledger == part.ledger && kept.description().segment == part.segment
    });
    load_from_beginning(kept).await
}

/// Queues a part of a ledger that this session sends, if its policy and the line let it go live.
async fn handle_part(
    shared: &SenderContext,
    part: Arc<LivePart>,
    new_queues: &mpsc::Sender<LedgerId>,
) -> anyhow::Result<()> {
    let may_go_live =
        matches!(shared.source.mode(&part.ledger), ReplicationMode::Live | ReplicationMode::Events);
    if !may_go_live || !shared.line().admit(&part) {
        return Ok(());
    }
    let place = site::LivePart { segment: part.segment, part: part.part, since: part.since };
    let ledger = part.ledger.clone();
    let (queue, is_new) = {
        let mut queues = shared.queues.lock();
        let is_new = !queues.contains_key(&ledger);
        (queues.entry(ledger.clone()).or_default().clone(), is_new)
    };
    {
        // The queue changes under the session's lock, since the sender may ask for the part immediately.
        let mut session = shared.session.lock();
        if session.part_recorded(&ledger, place) {
            queue.push(part);
        }
    }
    queue.notify();
    if is_new {
        new_queues.send(ledger).await.context("the live senders have stopped")?;
    }
    Ok(())
}

fn handle_event(shared: &SenderContext, event: ArchiveEvent) {
    match event {
        ArchiveEvent::Opened(ledger) => {
            if let Some(facts) = shared.source.ledger_summary(&ledger) {
                shared.session.lock().ledger_opened(facts);
            }
        }
        ArchiveEvent::Appended { ledger, seq, head, segment } => {
            shared.session.lock().committed(&ledger, seq, head, segment);
        }
        ArchiveEvent::Damaged { .. } => {}     // handled in `repair`
        ArchiveEvent::DiskChanged { .. } => {} // handled in `repair`
        ArchiveEvent::Forwarded(_) | ArchiveEvent::Stored { .. } => {} // only occur at the hub
        ArchiveEvent::Freed { ledger, seqs } => shared.session.lock().gone(&ledger, &seqs),
    }
    shared.wake.notify_one();
}

/// Runs a sender for each ledger that has live parts.
pub(crate) async fn run_senders(
    shared: Arc<SenderContext>,
    mut ledgers: mpsc::Receiver<LedgerId>,
) -> anyhow::Result<()> {
    let mut senders = JoinSet::new();
    loop {
        tokio::select! {
            ledger = ledgers.recv() => match ledger {
                Some(ledger) => drop(senders.spawn(send(shared.clone(), ledger))),
                None => return Ok(()),
            },
            Some(ended) = senders.join_next() => ended.context("live sender")??,
        }
    }
}

async fn send(shared: Arc<SenderContext>, ledger: LedgerId) -> anyhow::Result<()> {
    let Some(queue) = shared.queues.lock().get(&ledger).cloned() else { return Ok(()) };
    let mut open: Option<quinn::SendStream> = None;
    loop {
        let next = {
            let mut session = shared.session.lock();
            let next = session.next_live(&ledger, wire::clock::now());
            // The session has left what remains to the backlog, and on a thin line no later part may come to displace it.
            if next.is_none() && session.is_running() {
                queue.clear();
            }
            next
        };
        let Some(next) = next else {
            if tokio::time::timeout(IDLE_MAX, queue.ready.notified()).await.is_err() {
                open = None; // dropping a stream finishes it
            }
            continue;
        };
        let part = queue.take((next.segment, next.part));
        let is_held_back = shared.shaper.is_stopped(TrafficClass::Live);
        if let Some(part) = part.as_ref().filter(|_| is_held_back) {
            shared.lag().held_back(part.since, wire::clock::now());
            let summary = shared.lag().summary();
            shared.source.status.update(|state| [state.live_lag_ms, state.live_lag_since_start_ms] = summary);
        }
        let Some(part) = part.filter(|part| !is_held_back && !has_lost_its_place(&shared, part)) else {
            shared.session.lock().on_live_send_failed(&ledger, &next);
            continue;
        };
        if shared.running_since.get().is_some_and(|running| part.since >= *running) {
            shared.lag().sent(&ledger, part.segment, part.part, part.since);
        }
        let priority = match shared.line().rank(&ledger) {
            Rank::Smallest => priority::LIVE_SMALLEST,
            Rank::Event => priority::LIVE_EVENT,
            Rank::Chosen => priority::LIVE_CHOSEN,
            Rank::Other => priority::LIVE,
        };
        let stream = match &mut open {
            Some(stream) => stream,
            None => open.insert(shared.open_data_stream(priority).await?),
        };
        stream.set_priority(priority).context("set priority")?;
        let pieces = live_part_frame(&part).context("encode live part")?.into();
        shared.shaper.write(stream, TrafficClass::Live, pieces).await.context("send live part")?;
        shared.source.status.update(|state| {
            state.live_parts += 1;
            state.live_bytes += part.data.len() as u64;
        });
    }
}

/// Whether to leave a part to the backlog, which finishes segments one after the other and shows no viewer a stale picture.
fn has_lost_its_place(shared: &SenderContext, part: &LivePart) -> bool {
    if wire::clock::since(part.since) < DISPLACED_AGE_MAX || shared.shaper.is_stopped(TrafficClass::Backlog) {
        return false;
    }
    let line = shared.line();
    line.is_thin() && line.rank(&part.ledger) == Rank::Other
}
