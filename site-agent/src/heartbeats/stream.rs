//! Sends heartbeats over one connection to a voter and receives acknowledgements. Independent of QUIC or TLS.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, bail};
use bytes::Bytes;
use sender::compression::MessageHistory;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt};
use tokio::time::{sleep_until, timeout};
use wire::{frame, proto};

use super::HeartbeatSender;
use super::paths::HeartbeatPath;
use super::problems::ProblemDelivery;
use super::voter::{OpenPath, Voter};

/// Maximum number of heartbeats whose sending time is remembered.
const UNANSWERED_MAX: usize = 64;
/// If nothing can be written for this long, the connection is closed.
const WRITE_MAX: Duration = Duration::from_secs(5);

/// Sends the site's camera configuration if the node has provided a `sealing_key`, then heartbeats until the stream breaks or
/// the hub closes it. Always returns an error. Continues after a goodbye, because the site may keep recording until a standby
/// has taken over.
pub(crate) async fn send_heartbeats<R, W>(
    heartbeats: &HeartbeatSender,
    voter: &Arc<Voter>,
    (heartbeat_path, sealing_key): (HeartbeatPath, Bytes),
    send: &mut W,
    reader: &mut frame::Reader<R>,
) -> anyhow::Result<()>
where
    R: AsyncRead + Unpin,
    W: AsyncWrite + Unpin,
{
    let mut outgoing = heartbeats.listen();
    let open_path = voter.open(heartbeat_path);
    let (mut last, mut said_bye) = (0, false);
    let (mut last_list, mut last_revision) = (0, None);
    // It exists once the node has said that it takes compressed heartbeats.
    let mut history = None;
    let mut unanswered = VecDeque::new();
    let (mut problems, mut problems_at_node) = (ProblemDelivery::default(), None);
    let (mut offer, pairs) =
        (OfferState::default(), heartbeats.parts.pairs.as_ref().map(|pairs| pairs.open_stream()));
    loop {
        // Subscribed before checking the state, so that no change is missed.
        let changed_ways = open_path.changed();
        let saying = outgoing.borrow_and_update().clone();
        let revision = heartbeats.configuration_revision();
        if std::mem::replace(&mut last_revision, revision) != revision {
            send_configuration(heartbeats, &sealing_key, send).await?;
        }
        if let Some(bye) = saying.bye.filter(|_| !said_bye) {
            write(send, &bye.frame).await?;
            said_bye = true;
        }
        if let Some(beat) = saying.beat.filter(|beat| beat.number > last && open_path.should_send_beat()) {
            unanswered.truncate(UNANSWERED_MAX - 1);
            unanswered.push_front((beat.number, wire::clock::boot_us()));
            write(send, &compressed(history.as_mut(), beat.frame)?).await?;
            open_path.note_sent();
            last = beat.number;
        }
        if let Some(list) = saying.camera_list.filter(|list| list.number > last_list) {
            write(send, &list.frame).await?;
            last_list = list.number;
        }
        if let Some(list) = saying.problems
            && problems.take_turn(list.number, problems_at_node.take(), wire::clock::now())
        {
            write(send, &list.frame).await?;
        }
        if let Some(due) = offer.due(heartbeats) {
            write(send, &due).await?;
        }
        if open_path.is_dead() {
            bail!(
                "no heartbeat was acknowledged over {} for too long",
                heartbeats.name_of(open_path.heartbeat_path())
            );
        }
        tokio::select! {
            message = reader.next::<proto::HubMessage>() => {
                let message = message.context("read acknowledgements of heartbeats")?;
                let Some(kind) = message.and_then(|message| message.kind) else {
                    bail!("the hub closed the stream for heartbeats");
                };
                if let proto::hub_message::Kind::BeatAck(ack) = &kind
                    && let Some((_, asked_boot_us)) = unanswered.iter().find(|(number, _)| *number == ack.number)
                {
                    heartbeats.compare_clocks(voter.node(), *asked_boot_us, ack.hub_us, ack.doubted_us);
                }
                if let proto::hub_message::Kind::BeatAck(ack) = &kind {
                    problems_at_node = ack.problems;
                    if ack.takes_compressed {
                        history.get_or_insert_with(MessageHistory::default);
                    }
                }
                match (kind, &pairs) {
                    (proto::hub_message::Kind::Pairings(pairings), Some(pairs)) => {
                        offer.set_wanted(pairs.deliver(pairings));
                    }
                    (kind, _) => handle_message(heartbeats, &open_path, kind)?,
                }
            }
            changed = outgoing.changed() => changed.context("the agent is shutting down")?,
            () = changed_ways => {}
            () = until_next_check(&open_path) => {}
        }
    }
}

/// Returns the frame to send in place of `plain`.
fn compressed(history: Option<&mut MessageHistory>, plain: Bytes) -> Result<Bytes, frame::FrameError> {
    let message: Option<proto::SiteMessage> =
        history.and_then(|history| history.compress_encoded(&plain[frame::HEAD_BYTES..]));
    message.map_or(Ok(plain), |message| frame::encode(&message))
}

/// Whether the node at the other end has the offer to the site's partner.
#[derive(Default)]
struct OfferState {
    /// The revision at which the node has named a partner. A node that hasn't may not know the message.
    wanted_at: Option<u64>,
    sent: Option<Bytes>,
}

impl OfferState {
    fn set_wanted(&mut self, wanted_at: Option<u64>) {
        if self.wanted_at != wanted_at {
            *self = Self { wanted_at, sent: None };
        }
    }

    fn due(&mut self, heartbeats: &HeartbeatSender) -> Option<Bytes> {
        self.wanted_at?;
        let offer = heartbeats.parts.pairs.as_ref()?.offer()?;
        (self.sent.replace(offer.clone()).as_ref() != Some(&offer)).then_some(offer)
    }
}

async fn send_configuration(
    heartbeats: &HeartbeatSender,
    sealing_key: &[u8],
    send: &mut (impl AsyncWrite + Unpin),
) -> anyhow::Result<()> {
    match heartbeats.sealed_to(sealing_key) {
        Ok(Some(configuration)) => write(send, &configuration).await?,
        Ok(None) => {}
        // Heartbeats are sent nevertheless.
        Err(error) => {
            tracing::error!(
                %error,
                "can't send the camera configuration to a hub node, so that node can't be this site's standby"
            )
        }
    }
    Ok(())
}

fn handle_message(
    heartbeats: &HeartbeatSender,
    open_path: &OpenPath,
    kind: proto::hub_message::Kind,
) -> anyhow::Result<()> {
    use proto::hub_message::Kind;
    match kind {
        Kind::BeatAck(ack) => {
            heartbeats.gateway.lock().handle_ack(wire::clock::now(), ack.has_gateway);
            open_path.acked(&ack);
            heartbeats.position.note(ack.position, false);
            if ack.holds_back {
                heartbeats.configured().facts.uplink().note_held_back();
            }
            if !ack.turned_away.is_empty()
                && let Some(hosted) = heartbeats.configured().facts.colocated_recorders()
            {
                hosted.make_room(&ack.turned_away, &heartbeats.roster.borrow().hosting);
            }
        }
        Kind::Standing(standing) => heartbeats.handle_standing(standing, false),
        Kind::Refuse(refuse) => bail!("the hub rejected this site: {}", refuse.detail),
        _ => {} // from a later version
    }
    Ok(())
}

/// Waits until this connection may have to take over the latest heartbeat from a preferred one.
async fn until_next_check(open_path: &OpenPath) {
    match open_path.next_check() {
        Some(at) => sleep_until(at.into()).await,
        None => std::future::pending().await,
    }
}

async fn write(send: &mut (impl AsyncWrite + Unpin), frame: &[u8]) -> anyhow::Result<()> {
    let whole = async {
        send.write_all(frame).await?;
        send.flush().await
    };
    timeout(WRITE_MAX, whole).await.context("sending a heartbeat timed out")?.context("send heartbeat")
}
