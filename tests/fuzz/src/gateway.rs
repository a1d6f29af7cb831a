//! What a camera gateway reads from hub nodes, cameras and the recorder.

use gateway::filter::{
    Request, ResponseReader, RtspFilter, Verdict, check_probe, check_report, check_search,
};
use gateway::state::GatewayState;
use prost::Message;
use wire::gateway::{CameraList, Nonce, RecorderKey, UrlPathHash};
use wire::proto::hub_to_gateway::Kind;
use wire::{SiteId, proto};

fn site() -> SiteId {
    SiteId::new("shop-1").expect("it is a name")
}

/// A node's requests and a camera's responses in turn, separated by zero bytes. Whatever reaches the camera must be
/// exactly one request, which the filter would pass unchanged.
pub(crate) fn requests(input: &[u8]) -> bool {
    if let Ok(Some((report, _))) = check_report(input) {
        assert_eq!(check_report(&report).ok().flatten(), Some((report.clone(), report.len())));
        return true;
    }
    let live = RtspFilter::new(site(), UrlPathHash::new(&site(), "/live"));
    let replay = RtspFilter::for_replay(site(), UrlPathHash::new(&site(), "/card"));
    converse(live, input) | converse(replay, input)
}

fn converse(mut rtsp: RtspFilter, input: &[u8]) -> bool {
    let (mut parts, mut responses) = (input.split(|byte| *byte == 0), ResponseReader::default());
    while let Some(part) = parts.next() {
        let Some((passed, _)) = filter(&mut rtsp, part) else { return false };
        assert_eq!(filter(&mut rtsp, passed.as_bytes()), Some((passed.clone(), passed.len())));
        responses.feed(parts.next().unwrap_or_default()).for_each(|response| rtsp.handle_response(&response));
    }
    ResponseReader::default().feed(input).for_each(drop);
    true
}

fn filter(rtsp: &mut RtspFilter, input: &[u8]) -> Option<(String, usize)> {
    let (request, length) = Request::parse(input).ok()??;
    let verdict = check_probe(&request).or_else(|_| rtsp.check(&request));
    match verdict.or_else(|_| check_search(&request, &["/onvif".to_owned()])).ok()? {
        Verdict::Forward(text) | Verdict::Setup(text) | Verdict::Play(text) => Some((text, length)),
        Verdict::Reply(_) => None,
    }
}

/// The pinned key and its successor.
fn keys() -> [RecorderKey; 2] {
    [[1; 32], [2; 32]].each_ref().map(RecorderKey::from_seed)
}

fn list() -> CameraList {
    CameraList { number: 7, challenge_address: Some(([192, 168, 1, 10], 7444).into()), ..Default::default() }
}

/// No list is accepted but the one that the recorder has signed.
pub(crate) fn messages(input: &[u8]) -> bool {
    let [pinned, next] = keys().map(|key| key.public());
    let mut state = GatewayState::new(pinned);
    if let Some(proof) = proto::LivenessProof::from_datagram(input) {
        return proof.verify(&site(), &pinned).is_ok();
    }
    if let Ok(open) = proto::OpenTunnel::decode(input) {
        assert!(state.destination("hub-1", &open).is_err());
    }
    match proto::HubToGateway::decode(input).ok().and_then(|message| message.kind) {
        Some(Kind::Standing(standing)) => state.nodes.handle_standing("hub-1", &standing),
        Some(Kind::CameraList(signed)) if state.handle_list(&site(), &signed).is_ok() => {
            assert_eq!((state.pinned_key, state.list), (next, list()));
            true
        }
        _ => Nonce::from_datagram(input).is_some(),
    }
}

pub(crate) fn message_seeds() -> Vec<(String, Vec<u8>)> {
    let ([pinned, next], nonce) = (keys(), Nonce([3; 16]));
    let signed = list().sign(&site(), &next, &[pinned.sign_succession(&site(), &next.public())]);
    let nodes =
        vec![proto::GatewayHubNode { name: "hub-1".into(), addresses: vec!["hub.example.com:7443".into()] }];
    let standing =
        proto::GatewayStanding { nodes, revoked_nodes: vec!["hub-2".into()], ..Default::default() };
    let encode = |kind| proto::HubToGateway { kind: Some(kind) }.encode_to_vec();
    vec![
        ("list".into(), encode(Kind::CameraList(signed))),
        ("standing".into(), encode(Kind::Standing(standing))),
        ("challenge".into(), nonce.to_datagram()),
        ("proof".into(), proto::LivenessProof::sign(&site(), &pinned, nonce).to_datagram()),
    ]
}
