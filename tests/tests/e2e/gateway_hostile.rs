//! A thief uses a gateway's certificate against a real hub.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::{Context, ensure};
use holdfast_tests::scene::{PATIENCE, STANDBY, Scene, play, site};
use testbed::rig::{GatewayLine, wait_until};
use tokio::io::{AsyncBufReadExt, BufReader};
use wire::proto::gateway_message::Kind;
use wire::transport::{
    Egress, Identity, Protocol, QuicHandle, QuicThreads, TransportSettings, bind_client_endpoint, connect,
};
use wire::{frame, proto};

use super::gateway_standby::{await_problems, camera_with_login};

#[test]
fn a_stolen_gateway_gets_no_password_and_cannot_ignore_its_revocation() {
    play(
        &[site("shop-1", vec![camera_with_login("wsse")]).with_gateway(GatewayLine::Wan)],
        &STANDBY,
        |scene| {
            scene.start()?;
            scene.await_protected(0)?;
            scene.rig.gateway(0)?.kill()?;
            let threads = QuicThreads::start(1)?;
            let (quic, got_password) = (threads.handle(), Arc::new(AtomicBool::new(false)));
            let connection = quic.threads().block_on(connect_as_gateway(scene, &quic))?;
            quic.threads().spawn(pose_as_gateway(connection.clone(), got_password.clone()));

            let expected = ["gateway_outdated", "gateway_refused", "gateway_unavailable", "unconfined"];
            await_problems(scene, |kinds| expected.iter().all(|kind| kinds.contains(&(*kind).into())))?;
            let log = std::fs::read_to_string(scene.rig.hub_log())?;
            ensure!(log.matches("FORGED").count() == 1 && !log.contains("\nFORGED"), "{log}");

            scene.rig.kill_agent(0)?;
            wait_until("the standby withholds the password", PATIENCE, || {
                ensure!(!got_password.load(Ordering::Relaxed), "the gateway was sent the password");
                Ok(std::fs::read_to_string(scene.rig.hub_log())?.contains("(Basic) through a gateway"))
            })?;

            ensure!(connection.close_reason().is_none(), "{:?}", connection.close_reason());
            scene.rig.hub()?.delete("/gateways/shop-1/nas-1")?;
            let took = wait_until("the hub disconnects the gateway", PATIENCE, || {
                Ok(connection.close_reason().is_some_and(|reason| reason.to_string().contains("revoked")))
            })?;
            println!("disconnected after {took:?}");
            wait_until("the hub asks for a new gateway", PATIENCE, || {
                Ok(scene.why(0)?["needs_gateway"] == true)
            })
            .map(drop)
        },
    );
}

async fn connect_as_gateway(scene: &mut Scene, quic: &QuicHandle) -> anyhow::Result<quinn::Connection> {
    let config = &scene.rig.gateway(0)?.config;
    let [ca, certificate, key] =
        ["ca.pem", "certificates/gateway.pem", "gateway-key.pem"].map(|name| config.with_file_name(name));
    let hub = std::fs::read_to_string(config)?
        .split('"')
        .find_map(|value| value.parse().ok())
        .context("the hub's address")?;
    let identity = Identity::load(&ca, &certificate, &key)?;
    let (protocol, settings) =
        (Protocol::Gateway { earliest: wire::clock::wall() }, TransportSettings::gateway());
    let endpoint = bind_client_endpoint(&Egress::default(), &identity, protocol, &settings, quic, |_| ())?;
    Ok(connect(&endpoint, hub, PATIENCE).await?)
}

/// Floods the control stream, never reads it, and answers in the name of every camera.
async fn pose_as_gateway(connection: quinn::Connection, got_password: Arc<AtomicBool>) -> anyhow::Result<()> {
    let (mut control, _unread) = connection.open_bi().await?;
    tokio::spawn(async move {
        while let Ok(tunnel) = connection.accept_bi().await {
            tokio::spawn(ask_for_password(tunnel, got_password.clone()));
        }
    });
    let hello = proto::GatewayHello {
        protocol: wire::gateway::PROTOCOL,
        software: "0.0.1".into(),
        line: "wan".into(),
        sandbox: proto::GatewaySandbox::Forbidden.into(),
        checks_issuers: false,
        passes_replay: false,
        filter_version: 0,
    };
    let heartbeat =
        proto::GatewayHeartbeat { list_number: 1, pinned_key: vec![7; 32].into(), ..Default::default() };
    let refusal = proto::GatewayRefusal { detail: "\nFORGED log line".into(), ..Default::default() };
    let flood = [Kind::Heartbeat(heartbeat), Kind::Refusal(refusal)].into_iter().cycle();
    for kind in std::iter::once(Kind::Hello(hello)).chain(flood) {
        frame::write(&mut control, &proto::GatewayMessage { kind: Some(kind) }).await?;
    }
    Ok(())
}

async fn ask_for_password(
    (mut send, mut receive): (quinn::SendStream, quinn::RecvStream),
    got_password: Arc<AtomicBool>,
) -> anyhow::Result<()> {
    frame::read::<proto::OpenTunnel, _>(&mut receive, wire::gateway::TUNNEL_MESSAGE_BYTES_MAX).await?;
    frame::write(&mut send, &proto::TunnelAnswer::default()).await?;
    let mut lines = BufReader::new(receive).lines();
    while let Some(line) = lines.next_line().await? {
        got_password.fetch_or(line.starts_with("Authorization"), Ordering::Relaxed);
        if line.starts_with("CSeq") {
            let answer = format!(
                "RTSP/1.0 401 Unauthorized\r\n{line}\r\nWWW-Authenticate: Basic realm=\"camera\"\r\n\r\n"
            );
            send.write_all(answer.as_bytes()).await?;
        }
    }
    Ok(())
}
