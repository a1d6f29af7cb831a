//! Gateways are rarely updated, so a newer recorder must sign the same bytes, and a newer hub send the same frames.

use prost::Message;
use wire::gateway::{
    CameraList, ListedOnvifService, ListedStream, MacAddress, Nonce, RecorderKey, UrlPathHash,
};
use wire::proto::{self, challenge_answer, gateway_message, hub_message, hub_to_gateway, site_message};
use wire::{SiteId, StreamId};

fn frame(message: impl Message) -> Vec<u8> {
    wire::frame::encode(&message).unwrap().to_vec()
}

fn camera_list(site: &SiteId, key: &RecorderKey) -> proto::SignedCameraList {
    let stream = ListedStream {
        card: None,
        certificate: None,
        address: "192.168.1.20:554".parse().unwrap(),
        mac: Some(MacAddress([2, 0, 0, 0, 0, 20])),
        path: UrlPathHash::new(site, "/main"),
        onvif: Some(ListedOnvifService { port: 80, paths: vec!["/onvif/device_service".into()] }),
        plaintext_login: true,
    };
    let list = CameraList {
        number: 7,
        streams: [(StreamId::new("door", "main").unwrap(), stream)].into(),
        challenge_address: Some("192.168.1.10:7445".parse().unwrap()),
    };
    list.sign(site, key, &[RecorderKey::from_seed(&[1; 32]).sign_succession(site, &key.public())])
}

pub(crate) fn vectors() -> impl Iterator<Item = (String, Vec<u8>)> {
    let (site, key, nonce) =
        (SiteId::new("shop-1").unwrap(), RecorderKey::from_seed(&[2; 32]), Nonce([3; 16]));
    let list = camera_list(&site, &key);
    let proof = proto::LivenessProof::sign(&site, &key, nonce);
    let answer = proto::ChallengeAnswer { kind: Some(challenge_answer::Kind::Proof(proof.clone())) };
    let ack = proto::BeatAck { number: 9, has_gateway: true, ..Default::default() };
    let hello = proto::GatewayHello {
        passes_replay: false,
        filter_version: 0,
        protocol: 1,
        software: "0.1.0".into(),
        line: "lte".into(),
        sandbox: 0,
        checks_issuers: false,
    };
    let heartbeat = proto::GatewayHeartbeat {
        list_number: 7,
        pinned_key: key.public().to_bytes(),
        switched_off: true,
        uplink_full: true,
    };
    let standing = proto::GatewayStanding {
        nodes: vec![proto::GatewayHubNode {
            name: "hub-1".into(),
            addresses: vec!["hub.example.com:7443".into()],
        }],
        revoked_nodes: vec!["hub-2".into()],
        revocation: "stolen".into(),
        revoked_issuers: Vec::new(),
        hub_us: 1_750_000_000_000_000,
    };
    let refusal = proto::GatewayRefusal {
        code: proto::GatewayRefusalCode::WrongMac.into(),
        detail: "another device".into(),
        stream: "door/main".into(),
        node: "hub-1".into(),
    };
    let to_hub = |kind| frame(proto::GatewayMessage { kind: Some(kind) });
    let to_gateway = |kind| frame(proto::HubToGateway { kind: Some(kind) });
    [
        ("site_list", frame(proto::SiteMessage { kind: Some(site_message::Kind::CameraList(list.clone())) })),
        ("site_beat_ack", frame(proto::HubMessage { kind: Some(hub_message::Kind::BeatAck(ack)) })),
        ("hello", to_hub(gateway_message::Kind::Hello(hello))),
        ("heartbeat", to_hub(gateway_message::Kind::Heartbeat(heartbeat))),
        ("challenge_answer", to_hub(gateway_message::Kind::ChallengeAnswer(answer))),
        ("refusal", to_hub(gateway_message::Kind::Refusal(refusal.clone()))),
        ("standing", to_gateway(hub_to_gateway::Kind::Standing(standing))),
        ("camera_list", to_gateway(hub_to_gateway::Kind::CameraList(list))),
        (
            "challenge",
            to_gateway(hub_to_gateway::Kind::Challenge(proto::Challenge { nonce: nonce.to_bytes() })),
        ),
        (
            "open_tunnel",
            frame(proto::OpenTunnel { stream: "door/main".into(), kind: proto::TunnelKind::Rtsp.into() }),
        ),
        ("tunnel_answer", frame(proto::TunnelAnswer { refusal: Some(refusal) })),
        ("challenge_datagram", nonce.to_datagram()),
        ("proof_datagram", proof.to_datagram()),
    ]
    .into_iter()
    .map(|(name, bytes)| (format!("gateway.{name}"), bytes))
}
