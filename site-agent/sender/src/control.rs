//! Reads and writes the control stream.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use api::status::{OLDEST_PEER, is_too_old};
use archive::{ArchiveChange, ArchiveReader};
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;
use wire::session::site::{OwnHead, SiteAction, ledgers_in_have};
use wire::{LedgerId, Seq, SiteId, frame, proto};

use super::backlog::Job;
use super::batch::{self, Batch};
use super::compression::MessageHistory;
use super::context::SenderContext;

/// Retry interval while the disk is completely full.
const DISK_FULL_RETRY: Duration = Duration::from_secs(1);
/// Update interval of the link's metrics in the status.
const STATUS_INTERVAL: Duration = Duration::from_millis(500);
/// The status lists so many refused ledgers. A hub at its limit may refuse thousands.
const QUARANTINED_LISTED_MAX: usize = 1000;

/// Passes the hub's messages to the session.
pub(crate) async fn read(
    shared: Arc<SenderContext>,
    mut reader: frame::Reader<quinn::RecvStream>,
) -> anyhow::Result<()> {
    let mut history = MessageHistory::default();
    while let Some(message) = reader.next::<proto::HubMessage>().await.context("read control stream")? {
        let message = history.decompress(message)?;
        if let Some(proto::hub_message::Kind::Welcome(welcome)) = &message.kind {
            shared.side.welcomed((&shared.connection, shared.begun_boot_us), welcome)?;
            // Such a node would ignore or misread what is sent. Without a session, all footage stays unacknowledged.
            ensure!(
                !is_too_old(&welcome.software),
                "the hub node runs a release before {OLDEST_PEER}: update the hub. The footage waits here until then"
            );
            shared.source.status.set_store_interval(welcome.stores_every_s);
            if welcome.wants_restored {
                // Before the session sees the welcome, so that they are part of its first offer.
                let restored = shared.source.restored_summaries();
                restored.into_iter().for_each(|ledger| shared.session.lock().ledger_opened(ledger));
            }
            let _ = shared.welcomed.set(welcome.sealing_key.clone());
        }
        // Handled here instead of by the session: the stream ends after this message, and that error must not hide the reason.
        if let Some(proto::hub_message::Kind::Refuse(refuse)) = &message.kind
            && refuse.ledger.is_none()
        {
            return Err(rejected(refuse));
        }
        if let Some(proto::hub_message::Kind::ScrubRequest(request)) = &message.kind
            && let Some(scrubbed) = shared.side.verify_archive(request)
        {
            shared.answer(proto::site_message::Kind::ScrubReport(scrubbed));
        }
        if let Some(proto::hub_message::Kind::Receipts(receipts)) = message.kind {
            shared.receipts.answered(receipts);
            continue;
        }
        let heads = own_heads(&shared.source.archive, &message).await?;
        let head_at = |ledger: &LedgerId, next: Seq| {
            heads.get(&(ledger.clone(), next)).copied().unwrap_or(OwnHead::Unknown)
        };
        let running = {
            let mut session = shared.session.lock();
            let was = session.is_running();
            session.handle_message(message, &head_at).context("hub's message")?;
            session.is_running() && !was
        };
        if running {
            let address = shared.connection.remote_address();
            tracing::info!(hub = %address, "connected to the hub");
            let _ = shared.running_since.set(wire::clock::now());
            shared.source.status.update(|state| {
                state.connected = true;
                state.connects += 1;
                state.hub = address.to_string();
                state.path = shared.side.path_name(shared.path);
                state.detail.clear();
                state.since_us = wire::clock::wall();
            });
            shared.queues.lock().values().for_each(|queue| queue.notify());
        }
        shared.wake.notify_one();
    }
    bail!("the hub closed the control stream")
}

/// The heads that the session compares with those in the message. They are read beforehand and on another thread, since
/// a disk that hangs would otherwise stop every task that needs the session's lock, and with them the runtime.
async fn own_heads(
    archive: &ArchiveReader,
    message: &proto::HubMessage,
) -> anyhow::Result<BTreeMap<(LedgerId, Seq), OwnHead>> {
    let Some(proto::hub_message::Kind::Have(have)) = &message.kind else { return Ok(BTreeMap::new()) };
    let ledgers = ledgers_in_have(have).context("hub's message")?;
    let places: Vec<_> = ledgers.into_iter().zip(have.ledgers.iter().map(|held| Seq(held.next))).collect();
    let archive = archive.clone();
    let with_head = move |(ledger, next): (LedgerId, Seq)| {
        let head = own_head(&archive, &ledger, next);
        ((ledger, next), head)
    };
    Ok(tokio::task::spawn_blocking(move || places.into_iter().map(with_head).collect()).await?)
}

fn own_head(archive: &ArchiveReader, ledger: &LedgerId, next: Seq) -> OwnHead {
    let is_pruned = || archive.ledger(ledger).is_some_and(|record| record.pruned().contains(next.0));
    match archive.head_before(ledger, next) {
        Ok(None) if is_pruned() => OwnHead::Pruned,
        head => head.ok().flatten().into(),
    }
}

/// Checks that site name and protocol version match.
pub fn check_welcome(own: &SiteId, welcome: &proto::Welcome) -> anyhow::Result<()> {
    if welcome.site != own.as_str() {
        bail!(
            "the hub knows this site as `{}`, but it is configured as `{own}`: set site.id to the name in the certificate",
            welcome.site
        );
    }
    if welcome.protocol != wire::PROTOCOL {
        bail!(
            "the hub selected protocol {}, but this agent supports {}: update the older of the two",
            welcome.protocol,
            wire::PROTOCOL
        );
    }
    Ok(())
}

fn rejected(refuse: &proto::Refuse) -> anyhow::Error {
    anyhow::anyhow!("the hub rejected this site: {}", refuse.detail)
}

/// Performs the session's outputs.
pub(crate) async fn write(
    shared: Arc<SenderContext>,
    stream: quinn::SendStream,
    jobs: mpsc::Sender<Job>,
    cancel: CancellationToken,
) -> anyhow::Result<()> {
    let mut stream = ControlWriter { quic: stream, history: MessageHistory::default() };
    let mut status_updates = tokio::time::interval(STATUS_INTERVAL);
    status_updates.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    update_window(&shared);
    let mut send_order = shared.source.replication.send_order();
    send_order.mark_changed();
    loop {
        loop {
            let output = shared.session.lock().poll_output();
            match output {
                Some(output) => perform(&shared, &mut stream, &jobs, output).await?,
                None => break,
            }
        }
        while let Some(answer) = shared.next_answer() {
            stream.send(&shared, answer).await?;
        }
        tokio::select! {
            () = shared.wake.notified() => {}
            Ok(()) = send_order.changed() => {
                let send_order = send_order.borrow_and_update().clone();
                shared.session.lock().set_backlog_order(send_order.iter().cloned());
            }
            _ = status_updates.tick() => {
                update_window(&shared);
                update_status(&shared);
            }
            () = cancel.cancelled() => {
                let bye = proto::Bye { reason: proto::ByeReason::Shutdown.into(), back_in_s: 0, number: 0 };
                stream.send(&shared, proto::site_message::Kind::Bye(bye)).await?;
                let _ = stream.quic.finish();
                // The hub closes the connection after reading this. If the link is dead, this times out.
                let _ = tokio::time::timeout(Duration::from_secs(1), stream.quic.stopped()).await;
                return Ok(());
            }
        }
    }
}

async fn perform(
    shared: &SenderContext,
    stream: &mut ControlWriter,
    jobs: &mpsc::Sender<Job>,
    output: SiteAction,
) -> anyhow::Result<()> {
    match output {
        SiteAction::Control(mut message) => {
            if let Some(proto::site_message::Kind::Offer(offer)) = &mut message.kind {
                shared.source.name_writers(offer).context("describe the offered ledgers")?;
            }
            frame::write(&mut stream.quic, &message).await.context("write control stream")?
        }
        SiteAction::Entries { ledger, seqs } => send_entries(shared, stream, ledger, seqs).await?,
        // The session has never more segments in progress than the channel's capacity.
        SiteAction::Backlog { ledger, seq, requested: asked } => jobs
            .send(Job { ledger, seq, requested: asked })
            .await
            .context("the backlog senders have stopped")?,
        SiteAction::Acked { ledger, seqs, all } => {
            let known = shared.source.archive.acked(&ledger);
            if (all && known != seqs) || (!all && !seqs.is_empty()) {
                let acked = || ArchiveChange::Acked { ledger: ledger.clone(), seqs: seqs.clone(), all };
                while let Err(error) = shared.source.archive.submit(acked()).await {
                    // The connection must outlive the disk: the hub is then the only place for footage. A stopped archive
                    // deletes nothing, and the next run learns all acknowledgements again.
                    if shared.source.archive.poisoned().is_some() {
                        break;
                    }
                    // The disk is so full that not even space can be freed: keep the connection until others have freed some.
                    if !error.is_out_of_space() {
                        return Err(error).context("remember acks");
                    }
                    tokio::time::sleep(DISK_FULL_RETRY).await;
                }
            }
            shared.source.status.count_unacked(&shared.session.lock());
        }
        SiteAction::Received { ledger, seqs } => {
            shared.source.status.set_received(ledger, seqs);
            shared.source.status.count_unacked(&shared.session.lock());
        }
        SiteAction::TailAcked { ledger, segment, parts } => {
            if shared.lag().acked(&ledger, segment, &parts, wire::clock::now()) {
                let newest = shared.lag().confirmed(&ledger);
                newest.into_iter().for_each(|since| shared.source.live.hub_copies.note(&ledger, since));
                let summary = shared.lag().summary();
                shared
                    .source
                    .status
                    .update(|state| [state.live_lag_ms, state.live_lag_since_start_ms] = summary);
            }
        }
        SiteAction::Quarantined { ledger, detail } => {
            tracing::error!(
                %ledger, detail,
                "quarantined a recording that differs from the hub's copy: it is no longer replicated. Keep \
                 both copies; `site-agent verify` and `dc-hub verify` show whether one is damaged"
            );
            let line = format!("{ledger}: {detail}");
            shared.source.status.set_received(ledger, wire::RangeSet::new());
            shared.source.status.update(|state| {
                if state.quarantined.len() < QUARANTINED_LISTED_MAX && !state.quarantined.contains(&line) {
                    state.quarantined.push(line.clone());
                }
            });
        }
        SiteAction::Refused(refuse) => return Err(rejected(&refuse)),
    }
    Ok(())
}

async fn send_entries(
    shared: &SenderContext,
    stream: &mut ControlWriter,
    ledger: LedgerId,
    seqs: std::ops::Range<u64>,
) -> anyhow::Result<()> {
    let (archive, read) = (shared.source.archive.clone(), ledger.clone());
    let pack =
        if shared.source.recorder.is_copies() { batch::pack_copies } else { batch::pack_with_receipts };
    let packed = tokio::task::spawn_blocking(move || pack(&archive, &read, seqs));
    for batch in packed.await.context("read entries")?? {
        let message = match batch {
            Batch::Entries(entries) => proto::site_message::Kind::Entries(entries),
            Batch::Pruned(pruned) => {
                shared.session.lock().reach_pruned(&ledger, pruned.first..pruned.next);
                proto::site_message::Kind::Pruned(pruned)
            }
        };
        stream.send(shared, message).await?;
    }
    shared.receipts.ask_for(ledger);
    Ok(())
}

/// The sending half of the control stream.
struct ControlWriter {
    quic: quinn::SendStream,
    history: MessageHistory,
}

impl ControlWriter {
    /// Sends a message, compressed once the hub has welcomed the site.
    async fn send(&mut self, shared: &SenderContext, kind: proto::site_message::Kind) -> anyhow::Result<()> {
        let mut message = proto::SiteMessage { kind: Some(kind) };
        if shared.welcomed.initialized() {
            message = self.history.compress(message);
        }
        frame::write(&mut self.quic, &message).await.context("write control stream")
    }
}

/// Allows or blocks scheduled streams, depending on the site's transfer windows, and the backlog, depending on its line.
fn update_window(shared: &SenderContext) {
    let rules = shared.source.replication.rules();
    let is_stopped = shared.shaper.is_stopped(crate::settings::TrafficClass::Backlog);
    let mut session = shared.session.lock();
    session.set_window(rules.is_window_open(rules.local(wire::clock::wall())));
    session.stop_backlog(is_stopped);
}

/// Updates the parts of the status that change without an event.
fn update_status(shared: &SenderContext) {
    shared.source.status.count_unacked(&shared.session.lock());
    shared.source.status.set_link_metrics(shared.shaper.link_metrics());
    if let Some(delivery) = &shared.delivery {
        let is_thin = shared.line().is_thin();
        delivery.set_live_late(is_thin || shared.lag().is_late(wire::clock::now()));
    }
}
