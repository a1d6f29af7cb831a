//! The start of a connection: a hello message, answered by a welcome or a rejection.

use std::time::Duration;

use anyhow::{Context, bail};
use custody::keepers::Keepers;
use takeover::heartbeats;
use wire::{SiteId, frame, proto};

use super::Downlink;

/// Timeout of the hello message.
pub(super) const HELLO_TIMEOUT: Duration = Duration::from_secs(10);
/// Number of items in a session message: an offer may have 262,144 buckets and a thousand ledgers.
const ITEMS_MAX: usize = 300_000;

pub(super) fn welcome(
    downlink: &Downlink,
    site: &SiteId,
    standing: Option<proto::Standing>,
) -> proto::Welcome {
    let (vault, generation) = downlink.vault.archive().identity();
    let upload_every =
        downlink.storage.as_ref().and_then(|storage| Some(storage.config().store.as_ref()?.upload_every));
    let wire::clock::TimeForSites { hub_us, doubted_us } = wire::clock::for_sites();
    proto::Welcome {
        protocol: wire::PROTOCOL,
        software: wire::version::HUB_SOFTWARE.to_owned(),
        vault: bytes::Bytes::copy_from_slice(&vault.0),
        generation,
        part_bytes_max: frame::PART_BYTES_MAX as u64,
        site: site.as_str().to_owned(),
        standing,
        sealing_key: downlink.intake.sealing_key().unwrap_or_default(),
        hub_us,
        doubted_us,
        wants_restored: downlink.keepers.as_ref().is_some_and(Keepers::wants_restored),
        stores_every_s: upload_every.map_or(0, |every| u32::try_from(every.as_secs()).unwrap_or(u32::MAX)),
        // A site of the previous release takes an absent one for false, and would withhold footage.
        knows_cards: true,
        knows_pruning: true,
        opens_locked: true,
        discards_filler: true,
        takes_compressed: true,
    }
}

pub(super) type OpenedControlStream = (quinn::SendStream, frame::Reader<quinn::RecvStream>, proto::Hello);

pub(super) async fn greet(connection: &quinn::Connection) -> anyhow::Result<OpenedControlStream> {
    let (send, receive) = connection.accept_bi().await.context("accept control stream")?;
    let mut reader =
        frame::Reader::new(receive, frame::CONTROL_BYTES_MAX).with_items_max(heartbeats::ITEMS_MAX);
    let first = reader.next::<proto::SiteMessage>().await.context("read hello")?;
    match first.and_then(|message| message.kind) {
        Some(proto::site_message::Kind::Hello(hello)) => {
            Ok((send, reader.with_items_max(ITEMS_MAX), heartbeats::shorten_texts(hello)))
        }
        _ => bail!("the first message was not a hello"),
    }
}

/// Sends a rejection and waits until it has arrived before the connection is closed.
pub(super) async fn refuse(send: &mut quinn::SendStream, refusal: proto::Refuse) -> anyhow::Result<()> {
    let detail = refusal.detail.clone();
    heartbeats::write_message(send, proto::hub_message::Kind::Refuse(refusal)).await?;
    let _ = send.finish();
    let _ = tokio::time::timeout(HELLO_TIMEOUT, send.stopped()).await;
    bail!("rejected: {detail}")
}
