//! The gateway's side of the protocol with one hub node.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use quinn::{RecvStream, SendStream};
use tokio::sync::{broadcast, mpsc};
use tokio::time::{MissedTickBehavior, timeout};
use wire::gateway::{HEARTBEAT_INTERVAL, MESSAGE_BYTES_MAX, Nonce, PROTOCOL};
use wire::proto::gateway_message::Kind as ToHub;
use wire::proto::hub_to_gateway::Kind as FromHub;
use wire::text::excerpt;
use wire::transport::{TransportSettings, probe_when_silent};
use wire::{UnixMicros, clock, frame, proto};

use crate::known_time::KnownTime;
use crate::nodes::REVOKED_MAX;
use crate::shared::NodeLink;
use crate::uplink::CONTROL_PRIORITY;
use crate::{challenge, tunnel};

const GREETING_TIMEOUT: Duration = Duration::from_secs(10);
const ANSWERS_QUEUED_MAX: usize = 16;

type ControlReader = frame::Reader<RecvStream>;

/// Returns why the session has ended. Its tunnels end with it.
pub(crate) async fn run(link: &Arc<NodeLink>) -> Result<Infallible> {
    let (send, receive) =
        timeout(GREETING_TIMEOUT, greet(link)).await.context("it didn't answer the hello")??;
    tracing::info!(node = link.node, "connected to hub node");
    let (answers, queued_answers) = mpsc::channel(ANSWERS_QUEUED_MAX);
    let refusals = link.gateway.refusals.subscribe();
    let settings = TransportSettings::gateway();
    tokio::select! {
        // A revocation that arrives together with the end of the connection must still be read.
        biased;
        ended = receive_messages(link, receive, answers) => ended,
        () = link.gateway.until(|state| state.nodes.is_connected_to_impostor(&link.node)) => bail!("the issuer of its certificate is revoked"),
        ended = send_messages(link, send, queued_answers, refusals) => ended,
        ended = accept_tunnels(link) => ended,
        () = link.gateway.until(|state| !state.nodes.has_view_of(&link.node)) => bail!("it is no longer a node of the hub"),
        () = probe_when_silent(&link.uplink.connection, &settings) => bail!("the connection was closed"),
    }
}

async fn greet(link: &NodeLink) -> Result<(SendStream, ControlReader)> {
    let (mut send, receive) = link.uplink.connection.open_bi().await?;
    send.set_priority(CONTROL_PRIORITY)?;
    let hello = proto::GatewayHello {
        protocol: PROTOCOL,
        software: wire::version::VERSION.to_owned(),
        line: link.gateway.config.line.clone(),
        sandbox: link.gateway.sandbox.into(),
        checks_issuers: true,
        passes_replay: link.gateway.config.replay,
        filter_version: wire::gateway::FILTER_VERSION,
    };
    write(link, &mut send, ToHub::Hello(hello)).await?;
    let mut receive = frame::Reader::new(receive, MESSAGE_BYTES_MAX).with_items_max(2 * REVOKED_MAX);
    let Some(FromHub::Standing(standing)) = read(link, &mut receive).await? else {
        bail!("it answered the hello with an unexpected message");
    };
    handle_standing(link, &standing)?;
    Ok((send, receive))
}

/// `None` for a message of a later version.
async fn read(link: &NodeLink, receive: &mut ControlReader) -> Result<Option<FromHub>> {
    link.limits.messages.acquire().await;
    Ok(receive.next::<proto::HubToGateway>().await?.context("it ended the control stream")?.kind)
}

async fn write(link: &NodeLink, send: &mut SendStream, message: ToHub) -> Result<()> {
    let frame = frame::encode(&proto::GatewayMessage { kind: Some(message) })?;
    Ok(link.uplink.write_with_priority(send, &frame).await?)
}

async fn receive_messages(
    link: &Arc<NodeLink>,
    mut receive: ControlReader,
    answers: mpsc::Sender<proto::ChallengeAnswer>,
) -> Result<Infallible> {
    loop {
        match read(link, &mut receive).await? {
            Some(FromHub::Standing(standing)) => handle_standing(link, &standing)?,
            Some(FromHub::CameraList(signed)) => handle_list(link, &signed),
            Some(FromHub::Challenge(challenge)) if link.limits.challenges.try_acquire() => {
                let nonce = Nonce::from_bytes(&challenge.nonce).context("it sent a malformed challenge")?;
                let (link, answers) = (link.clone(), answers.clone());
                tokio::spawn(async move {
                    if let Some(answer) = challenge::relay(&link, nonce).await {
                        let _ = answers.try_send(answer); // the node asks again
                    }
                });
            }
            Some(FromHub::Challenge(_)) | None => {}
        }
        // Checking signatures takes time, and another node may be about to revoke this one.
        tokio::task::yield_now().await;
    }
}

fn handle_standing(link: &NodeLink, standing: &proto::GatewayStanding) -> Result<()> {
    let (gateway, hub_time) = (&link.gateway, UnixMicros(standing.hub_us));
    *link.hub_time.lock() = KnownTime::new(hub_time, clock::now());
    gateway.known_time.lock().compare_clocks(clock::now(), hub_time, clock::uncorrected_wall_time());
    let has_changed =
        gateway.state.send_if_modified(|state| state.nodes.handle_standing(&link.node, standing));
    if has_changed && link.limits.standing_saves.try_acquire() {
        let revoked_nodes = excerpt(&standing.revoked_nodes.join(", "));
        tracing::info!(
            node = link.node,
            nodes = standing.nodes.len(),
            revoked_nodes,
            "received an updated list of hub nodes and revocations"
        );
        gateway.needs_saving.notify_one();
    }
    ensure!(standing.revocation.is_empty(), "this gateway is revoked: {}", excerpt(&standing.revocation));
    Ok(())
}

fn handle_list(link: &NodeLink, signed: &proto::SignedCameraList) {
    let gateway = &link.gateway;
    let is_new = gateway.state.send_if_modified(|state| {
        state.handle_list(&gateway.site, signed).inspect_err(|refusal| link.report("", refusal)) == Ok(true)
    });
    if is_new && link.limits.list_saves.try_acquire() {
        let state = gateway.state.borrow();
        let (number, streams) = (state.list.number, state.list.streams.len());
        tracing::info!(
            number, streams, key = %state.pinned_key,
            "received a new camera list from the site's recorder and verified its signature"
        );
        gateway.needs_saving.notify_one();
    }
}

async fn send_messages(
    link: &NodeLink,
    mut send: SendStream,
    mut answers: mpsc::Receiver<proto::ChallengeAnswer>,
    mut refusals: broadcast::Receiver<proto::GatewayRefusal>,
) -> Result<Infallible> {
    let mut heartbeats = tokio::time::interval(HEARTBEAT_INTERVAL);
    heartbeats.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        let message = tokio::select! {
            _ = heartbeats.tick() => ToHub::Heartbeat(heartbeat(link)),
            Some(answer) = answers.recv() => ToHub::ChallengeAnswer(answer),
            Ok(refusal) = refusals.recv() => ToHub::Refusal(refusal),
        };
        write(link, &mut send, message).await?;
    }
}

fn heartbeat(link: &NodeLink) -> proto::GatewayHeartbeat {
    let state = link.gateway.state.borrow();
    proto::GatewayHeartbeat {
        list_number: state.list_number(),
        pinned_key: state.pinned_key.to_bytes(),
        switched_off: state.switched_off,
        uplink_full: link.uplink.take_congested(),
    }
}

async fn accept_tunnels(link: &Arc<NodeLink>) -> Result<Infallible> {
    let mut tunnels = tokio::task::JoinSet::new();
    loop {
        link.limits.tunnels.acquire().await;
        let (send, receive) = link.uplink.connection.accept_bi().await?;
        while tunnels.try_join_next().is_some() {}
        tunnels.spawn(tunnel::serve(link.clone(), send, receive));
    }
}
