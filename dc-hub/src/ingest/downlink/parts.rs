//! Receives parts of segments on data streams: stores them in the journal, then notifies the session and live
//! viewers.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, bail};
use archive::live::LivePart;
use decide::BootInstant;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use media::read::fragment_info;
use quinn::VarInt;
use tokio::task::JoinSet;
use vault::journal::NewJournalPart;
use wire::{LedgerId, SegmentNumber, UnixMicros, frame, proto};

use super::memory::Reservation;
use super::previews;
use super::site_connection::{SiteConnection, StoredPart};

/// How long a part may arrive before the message that offers its ledger.
const LEDGER_TIMEOUT: Duration = Duration::from_secs(10);
/// Parts of one stream that wait for the journal's sync at the same time.
const UNSYNCED_PARTS_MAX: usize = 16;
/// The code for stopping a stream whose part took too long to arrive.
const TOO_SLOW: VarInt = VarInt::from_u32(1);

/// Accepts data streams for as long as the connection lasts.
pub(super) async fn accept(peer: Arc<SiteConnection>) -> anyhow::Result<()> {
    let mut streams = JoinSet::new();
    loop {
        tokio::select! {
            stream = peer.connection.accept_uni() => {
                let stream = stream.context("accept data stream")?;
                streams.spawn(read(peer.clone(), stream));
            }
            Some(ended) = streams.join_next() => ended.context("data stream")??,
        }
    }
}

async fn read(peer: Arc<SiteConnection>, stream: quinn::RecvStream) -> anyhow::Result<()> {
    let mut next = Box::pin(receive(&peer, frame::Reader::new(stream, frame::PART_BYTES_MAX)));
    let mut under_way = FuturesUnordered::new();
    loop {
        tokio::select! {
            received = &mut next, if under_way.len() < UNSYNCED_PARTS_MAX => {
                let Some((reader, part)) = received? else { break };
                under_way.extend(part.map(|part| keep(&peer, part)));
                next.set(receive(&peer, reader));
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

/// Receives the next part, after reserving memory for it. `None` if the stream has ended, or was stopped
/// because the part took too long to arrive while others need the memory.
async fn receive(
    peer: &SiteConnection,
    mut reader: Reader,
) -> anyhow::Result<Option<(Reader, Option<VerifiedPart>)>> {
    let Some(bytes) = reader.next_len().await.context("read part")? else { return Ok(None) };
    let memory = reserve(peer, bytes).await?;
    let message = tokio::select! {
        message = reader.next::<proto::Part>() => message.context("read part")?,
        () = memory.is_overdue() => {
            tracing::warn!(
                site = %peer.sender, bytes,
                "aborted a slow segment upload to free memory for other sites; the site will resend the data",
            );
            let _ = reader.get_mut().stop(TOO_SLOW); // it may have ended
            return Ok(None);
        }
    };
    let Some(message) = message else { return Ok(None) };
    let part = check(peer, message, memory).await?;
    Ok(Some((reader, part)))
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

/// `None` for previews, and for parts of refused ledgers, which were already on their way.
async fn check(
    peer: &SiteConnection,
    message: proto::Part,
    memory: Reservation,
) -> anyhow::Result<Option<VerifiedPart>> {
    let ledger = LedgerId::from_proto(message.ledger.as_ref()).context("part")?;
    match tokio::time::timeout(LEDGER_TIMEOUT, peer.ledgers.wait_decided(&ledger)).await {
        Ok(true) => {}
        Ok(false) => return Ok(None),
        Err(_) => bail!("received a part of ledger {ledger}, which was never offered"),
    }
    if message.preview.is_some() {
        return previews::publish(peer, &ledger, &message).map(|()| None);
    }
    let kept = peer.downlink.vault.journal().site_bytes(&peer.site);
    if kept + message.data.len() as u64 > peer.downlink.limits.tail_bytes_per_site_max {
        bail!("the site has reached its limit for unfinished segments on this node ({kept} bytes)");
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

async fn keep(peer: &SiteConnection, part: VerifiedPart) -> anyhow::Result<()> {
    let NewJournalPart { ledger, segment, part: number, .. } = &part.tail;
    let stored = StoredPart { ledger: ledger.clone(), segment: *segment, part: *number };
    let bytes = part.tail.data.len() as u64;
    peer.downlink.vault.store_part(&part.tail).await.context("keep part")?;
    peer.downlink.sites.add_received_bytes(&peer.site, bytes);
    if part.tail.start < part.tail.end {
        peer.downlink.sites.note_footage(&peer.sender, BootInstant(wire::clock::boot_us()));
    }
    if part.live {
        publish(peer, part);
    } else {
        drop(part); // with its memory: the session may take its time
    }
    peer.stored.send(stored).await.context("session is gone")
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
        since: wire::clock::now(),
    });
}
