//! A hub node with a valid certificate that sends whatever a test wants.

use gateway::refusal::RefusalCode;
use quinn::{Connection, Endpoint, RecvStream, SendStream};
use tokio::runtime::Handle;
use tokio::task::JoinHandle;
use wire::gateway::MESSAGE_BYTES_MAX;
use wire::proto::gateway_message::Kind as FromGateway;
use wire::proto::hub_to_gateway::Kind as ToGateway;
use wire::proto::{self, TunnelKind};
use wire::transport::{self, CertificateSubject, TransportSettings};
use wire::{UnixMicros, frame};

use crate::shop::{CAMERA_ANSWER, Shop};

pub(crate) fn listen(shop: &Shop, number: u16, valid_from: UnixMicros) -> Endpoint {
    let identity = shop.issue(&CertificateSubject::Hub(format!("hub-{number}")), valid_from);
    let address = ([127, 0, 0, 1], 7000 + number).into();
    transport::bind_hub_endpoint(address, &identity, &TransportSettings::default(), &Handle::current().into())
        .unwrap()
}

/// Names three nodes, and claims that the end of time has come.
pub(crate) fn standing(revoked: &[&str]) -> proto::GatewayStanding {
    let node = |number| proto::GatewayHubNode {
        name: format!("hub-{number}"),
        addresses: vec![format!("127.0.0.1:700{number}")],
    };
    proto::GatewayStanding {
        nodes: (1..=3).map(node).collect(),
        revoked_nodes: revoked.iter().map(|node| node.to_string()).collect(),
        revocation: String::new(),
        hub_us: i64::MAX,
        revoked_issuers: Vec::new(),
    }
}

pub(crate) struct Node {
    connection: Connection,
    send: SendStream,
    receive: RecvStream,
}

impl Node {
    pub(crate) async fn accept(endpoint: &Endpoint) -> Self {
        loop {
            // The gateway's attempts overlap, and it uses only one.
            let Ok(connection) = endpoint.accept().await.unwrap().await else { continue };
            let Ok((send, receive)) = connection.accept_bi().await else { continue };
            assert_eq!(transport::peer_gateway(&connection).unwrap().name, "nas-1");
            let mut node = Self { connection, send, receive };
            node.send(ToGateway::Standing(standing(&[]))).await;
            node.heartbeat(|_| true).await;
            return node;
        }
    }

    pub(crate) async fn send(&mut self, kind: ToGateway) {
        frame::write(&mut self.send, &proto::HubToGateway { kind: Some(kind) }).await.unwrap();
    }

    async fn next(&mut self) -> FromGateway {
        let message = frame::read::<proto::GatewayMessage, _>(&mut self.receive, MESSAGE_BYTES_MAX);
        message.await.unwrap().unwrap().kind.unwrap()
    }

    pub(crate) async fn heartbeat(&mut self, condition: impl Fn(&proto::GatewayHeartbeat) -> bool) {
        while !matches!(self.next().await, FromGateway::Heartbeat(heartbeat) if condition(&heartbeat)) {}
    }

    /// Waits until the gateway uses it.
    pub(crate) async fn deliver(&mut self, number: u64, signed: proto::SignedCameraList) {
        self.send(ToGateway::CameraList(signed)).await;
        self.heartbeat(|heartbeat| heartbeat.list_number == number).await;
    }

    /// The next refusal that the gateway reports must be this one, of a request by `hub-1`.
    pub(crate) async fn expect_report(&mut self, code: RefusalCode, detail: &str) {
        loop {
            if let FromGateway::Refusal(refusal) = self.next().await {
                let is_expected =
                    refusal.code() == code && refusal.node == "hub-1" && refusal.detail.contains(detail);
                return assert!(is_expected, "{refusal:?} instead of {code:?}: {detail}");
            }
        }
    }

    pub(crate) async fn challenge_answer(&mut self) -> proto::challenge_answer::Kind {
        loop {
            if let FromGateway::ChallengeAnswer(answer) = self.next().await {
                return answer.kind.unwrap();
            }
        }
    }

    pub(crate) async fn open(&self, stream: &str, kind: TunnelKind) -> Result<Tunnel, RefusalCode> {
        let (mut send, mut receive) = self.connection.open_bi().await.unwrap();
        frame::write(&mut send, &proto::OpenTunnel { stream: stream.into(), kind: kind.into() })
            .await
            .unwrap();
        let answer: proto::TunnelAnswer =
            frame::read(&mut receive, MESSAGE_BYTES_MAX).await.unwrap().unwrap();
        answer.refusal.map_or(Ok(Tunnel { send, receive }), |refusal| Err(refusal.code()))
    }

    pub(crate) async fn refusal_of(&self, stream: &str) -> Option<RefusalCode> {
        self.open(stream, TunnelKind::Rtsp).await.err()
    }

    /// The task ends when the video does.
    pub(crate) async fn watch(&self, stream: &str) -> JoinHandle<()> {
        let mut tunnel = self.open(stream, TunnelKind::Rtsp).await.unwrap();
        assert!(tunnel.set_up().await && tunnel.ask("PLAY rtsp://cam/live RTSP/1.0\r\nSession: 7").await);
        tunnel.receive.read_exact(&mut [0; 2000]).await.unwrap();
        tokio::spawn(tunnel.drain())
    }
}

pub(crate) struct Tunnel {
    send: SendStream,
    receive: RecvStream,
}

impl Tunnel {
    /// Whether the camera answers.
    pub(crate) async fn ask(&mut self, request: &str) -> bool {
        self.send.write_all(format!("{request}\r\nCSeq: 1\r\n\r\n").as_bytes()).await.unwrap();
        self.receive.read_exact(&mut [0; CAMERA_ANSWER.len()]).await.is_ok()
    }

    pub(crate) async fn set_up(&mut self) -> bool {
        assert!(self.ask("DESCRIBE rtsp://cam/live RTSP/1.0").await);
        self.ask("SETUP rtsp://cam/live RTSP/1.0\r\nTransport: RTP/AVP/TCP;unicast;interleaved=0-1").await
    }

    pub(crate) async fn write(&mut self, bytes: &[u8]) {
        self.send.write_all(bytes).await.unwrap();
    }

    async fn drain(mut self) {
        while let Ok(Some(_)) = self.receive.read_chunk(usize::MAX, true).await {}
    }
}
