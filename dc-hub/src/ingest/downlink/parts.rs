//! Receives parts of segments on data streams: stores them, then notifies the session and live viewers.
//! Backlog goes straight into its file if it can, all else into the journal.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, bail};
use archive::live::LivePart;
use cluster::boot;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use media::read::fragment_info;
use quinn::VarInt;
use tokio::task::JoinSet;
use tokio_util::task::AbortOnDropHandle;
use vault::backlog::{Backlog, DurableParts};
use vault::journal::NewJournalPart;
use wire::limits::UNFINISHED_MIB;
use wire::{LedgerId, OriginKind, SegmentNumber, UnixMicros, frame, proto};

use super::memory::Reservation;
use super::previews;
use super::session_locks::SessionLock;
use super::site_connection::{SiteConnection, StoredPart};
use super::turns::{self, LARGE_PART_BYTES};

/// How long a part may arrive before the message that offers its ledger.
const LEDGER_TIMEOUT: Duration = Duration::from_secs(10);
/// Parts of one stream that wait for the journal's sync at the same time.
const UNSYNCED_PARTS_MAX: usize = 64;
/// A stream that isn't read for this long must not use up the connection's window.
const UNREAD_MAX: Duration = Duration::from_millis(20);
/// How often a waiting part looks for room among the unfinished segments.
const ROOM_POLL_INTERVAL: Duration = Duration::from_millis(100);
/// The code for stopping a stream whose part took too long to arrive.
const TOO_SLOW: VarInt = VarInt::from_u32(1);

/// Accepts data streams for as long as the connection lasts. The sender's next session waits for `turn`, so it finds all that
/// has arrived in this one.
pub(super) async fn accept(peer: Arc<SiteConnection>, turn: SessionLock) -> anyhow::Result<()> {
    let (backlog, mut outcomes) = Backlog::new(peer.downlink.vault.clone(), turn);
    let (backlog, mut streams) = (Arc::new(backlog), JoinSet::new());
    let mut nudging = pin!(turns::keep_heartbeats_coming(&peer));
    loop {
        tokio::select! {
            never = &mut nudging => match never {},
            stream = peer.connection.accept_uni() => {
                let stream = stream.context("accept data stream")?;
                streams.spawn(read(peer.clone(), backlog.clone(), stream));
            }
            Some(ended) = streams.join_next() => ended.context("data stream")??,
            Some(outcome) = outcomes.recv() => {
                let DurableParts { ledger, segment, parts } = outcome.context("keep backlog")?;
                for part in parts {
                    let stored = StoredPart { ledger: ledger.clone(), segment, part };
                    peer.stored.send(stored).await.context("session is gone")?;
                }
            }
        }
    }
}

async fn read(
    peer: Arc<SiteConnection>,
    backlog: Arc<Backlog>,
    stream: quinn::RecvStream,
) -> anyhow::Result<()> {
    let mut next = Box::pin(receive(&peer, &backlog, frame::Reader::new(stream, frame::PART_BYTES_MAX)));
    let mut under_way = FuturesUnordered::new();
    loop {
        tokio::select! {
            received = &mut next, if under_way.len() < UNSYNCED_PARTS_MAX => {
                let Some((reader, part)) = received? else { break };
                under_way.extend(part.map(|part| keep(&peer, &backlog, part)));
                next.set(receive(&peer, &backlog, reader));
            }
            Some(kept) = under_way.next() => kept?,
        }
    }
    while let Some(kept) = under_way.next().await {
        kept?;
    }
    Ok(())
}

type Reader = frame::Reader<quinn::RecvStream>;

/// Receives the next part, once it has its turn and memory, and returns it if it belongs in the journal. `None` if the stream has
/// ended, or was stopped because the part took too long to arrive while others need the memory.
async fn receive(
    peer: &Arc<SiteConnection>,
    backlog: &Backlog,
    mut reader: Reader,
) -> anyhow::Result<Option<(Reader, Option<VerifiedPart>)>> {
    let Some(bytes) = reader.next_len().await.context("read part")? else { return Ok(None) };
    turns::await_turn(peer, bytes).await;
    let memory = reserve(peer, bytes).await?;
    let reading = read_part(peer.clone(), reader, memory, bytes);
    // Each packet wakes the reader, which costs least on the thread that has received it.
    let arrived = match bytes >= LARGE_PART_BYTES {
        true => AbortOnDropHandle::new(peer.downlink.threads.quic.threads().spawn(reading))
            .await
            .context("read part")?,
        false => reading.await,
    };
    let Some(ArrivedPart { reader, message, memory }) = arrived? else { return Ok(None) };
    if message.filler {
        return Ok(Some((reader, None)));
    }
    let Some(part) = check(peer, message, memory).await? else { return Ok(Some((reader, None))) };
    leave_unread(peer, await_salvage(peer)).await;
    if part.live {
        leave_unread(peer, peer.downlink.vault.await_room_for_live(&part.tail)).await;
    } else if leave_unread(peer, backlog.take(&part.tail)).await {
        note_received(peer, &part.tail);
        return Ok(Some((reader, None)));
    }
    Ok(Some((reader, Some(part))))
}

/// Waits while the site's unfinished segments leave no room. The control stream's task makes some.
async fn await_salvage(peer: &SiteConnection) {
    while peer.unfinished_limit().is_full(peer.downlink.vault.unfinished_bytes(&peer.site)) {
        UNFINISHED_MIB.note_reached_by(&peer.site);
        tokio::time::sleep(ROOM_POLL_INTERVAL).await;
    }
}

struct ArrivedPart {
    reader: Reader,
    message: proto::Part,
    memory: Reservation,
}

async fn read_part(
    peer: Arc<SiteConnection>,
    mut reader: Reader,
    memory: Reservation,
    bytes: usize,
) -> anyhow::Result<Option<ArrivedPart>> {
    let message = tokio::select! {
        biased;
        message = reader.next_reserved::<proto::Part>() => message.context("read part")?,
        () = memory.is_overdue() => {
            tracing::warn!(
                site = %peer.sender, bytes,
                "aborted a slow segment upload to free memory for other sites; the site will resend the data",
            );
            let _ = reader.get_mut().stop(TOO_SLOW); // it may have ended
            return Ok(None);
        }
    };
    Ok(message.map(|message| ArrivedPart { reader, message, memory }))
}

/// The stream isn't read meanwhile, so a part that waits for a slow or full disk leaves memory for the other streams.
async fn leave_unread<T>(peer: &SiteConnection, wait: impl Future<Output = T>) -> T {
    let mut wait = pin!(wait);
    if let Ok(outcome) = tokio::time::timeout(UNREAD_MAX, &mut wait).await {
        return outcome;
    }
    let _held = peer.window.extend();
    wait.await
}

async fn reserve(peer: &SiteConnection, bytes: usize) -> anyhow::Result<Reservation> {
    if let Some(memory) = peer.memory.try_reserve(bytes) {
        return Ok(memory);
    }
    let _held = peer.window.extend();
    peer.memory.reserve(bytes).await.context("reserve memory for a part")
}

/// A verified part.
struct VerifiedPart {
    tail: NewJournalPart,
    live: bool,
    running_hash: [u8; 32],
    _memory: Reservation,
}

/// `None` for previews, for parts of refused ledgers, which were already on their way, for the copy of a former partner, and
/// for locked parts that don't open.
async fn check(
    peer: &SiteConnection,
    mut message: proto::Part,
    memory: Reservation,
) -> anyhow::Result<Option<VerifiedPart>> {
    let ledger = LedgerId::from_proto(message.ledger.as_ref()).context("part")?;
    match tokio::time::timeout(LEDGER_TIMEOUT, peer.ledgers.wait_decided(&ledger)).await {
        Ok(true) => {}
        Ok(false) => return Ok(None),
        Err(_) => bail!("received a part of ledger {ledger}, which was never offered"),
    }
    if ledger.origin.kind() == OriginKind::Partner && peer.is_host_without_pair() {
        return Ok(None);
    }
    if message.preview.is_some() {
        return previews::publish(peer, &ledger, &message).map(|()| None);
    }
    if let Some(locked) = message.locked.take() {
        let Some(data) = super::locked_parts::open(peer, locked, std::mem::take(&mut message.data)).await
        else {
            return Ok(None);
        };
        message.data = data;
    }
    let (start, end, key) = times(&message);
    Ok(Some(VerifiedPart {
        _memory: memory,
        live: message.live,
        running_hash: message.running_hash.as_ref().try_into().unwrap_or_default(),
        tail: NewJournalPart {
            site: peer.site.clone(),
            ledger,
            segment: SegmentNumber(message.segment),
            part: message.part,
            start,
            end,
            key,
            data: message.data,
        },
    }))
}

/// The start and end of a fragment, and whether it begins with a keyframe. Headers and invalid fragments have
/// no time; the hash of the segment will show whether they are damaged.
fn times(part: &proto::Part) -> (UnixMicros, UnixMicros, bool) {
    if part.part > 0
        && let Ok(info) = fragment_info(&part.data)
    {
        let (start, end) = (UnixMicros(info.first_arrival_us), UnixMicros(info.end_us));
        if start.is_plausible() && end.is_plausible() {
            return (start, end, info.key);
        }
    }
    (UnixMicros::MAX, UnixMicros::MIN, false)
}

async fn keep(peer: &SiteConnection, backlog: &Backlog, part: VerifiedPart) -> anyhow::Result<()> {
    let NewJournalPart { ledger, segment, part: number, .. } = &part.tail;
    let stored = StoredPart { ledger: ledger.clone(), segment: *segment, part: *number };
    let kept = match part.live {
        true => peer.downlink.vault.store_live_part(&part.tail).await,
        false => peer.downlink.vault.store_part(&part.tail).await,
    };
    kept.context("keep part")?;
    backlog.note_journaled(ledger, *segment);
    note_received(peer, &part.tail);
    if part.live {
        publish(peer, part);
    } else {
        drop(part); // with its memory: the session may take its time
    }
    peer.stored.send(stored).await.context("session is gone")
}

fn note_received(peer: &SiteConnection, part: &NewJournalPart) {
    peer.downlink.sites.add_received_bytes(&peer.site, part.data.len() as u64);
    if part.start < part.end {
        peer.downlink.sites.note_footage(&peer.sender, boot());
    }
}

fn publish(peer: &SiteConnection, part: VerifiedPart) {
    peer.downlink.live.publish(LivePart {
        site: part.tail.site,
        ledger: part.tail.ledger,
        segment: part.tail.segment,
        part: part.tail.part,
        data: part.tail.data,
        running_hash: part.running_hash,
        start: part.tail.start,
        end: part.tail.end,
        key: part.tail.key,
        continues: false,
        since: wire::clock::now(),
    });
}
