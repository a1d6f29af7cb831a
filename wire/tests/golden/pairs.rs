//! What sites and hub nodes say about cards and pairs.

use bytes::Bytes;
use prost::Message;
use wire::frame::encode;
use wire::proto::{self, hub_message, site_message};

pub(crate) fn vectors() -> Vec<(String, Vec<u8>)> {
    let partner_key = Bytes::from_static(&[0x0e; 32]);
    let hello = proto::Hello { knows_cards: true, partner_key: partner_key.clone(), ..Default::default() };
    let welcome = proto::Welcome { knows_cards: true, ..Default::default() };
    let offer = proto::PartnerOffer {
        partner: "shop-2".to_owned(),
        cameras: Some(proto::Sealed::default()),
        has_logins: true,
        refusal: "none".to_owned(),
    };
    let pairing = proto::Pairing {
        site: "shop-1".to_owned(),
        partner: "shop-2".to_owned(),
        cameras: vec!["till-1".to_owned()],
        sub_stream: true,
        keep_s: 86_400,
        keep_bytes: 1_000_000_000,
        partner_key,
        offer: Some(offer.clone()),
        holds: Some(proto::Holds { revision: 40, ..Default::default() }),
        access: vec![proto::SiteAccess { user: "vic".to_owned(), ..Default::default() }],
    };
    let pairings = proto::Pairings { generation: 1, salt: 2, revision: 41, pairs: vec![pairing] };
    let stream = proto::StreamConfiguration { stays: true, ..Default::default() };
    let camera = proto::CameraConfiguration { card: true, streams: vec![stream], ..Default::default() };
    let cameras = proto::PartnerCameras {
        configuration: Some(proto::Configuration::default()),
        policies: vec![proto::StreamPolicy { stream: "till-1/main".to_owned(), ..Default::default() }],
        serials: [("till-1".to_owned(), "SN1".to_owned())].into(),
    };
    let left_out =
        proto::LeftOutCamera { id: "door-1".to_owned(), cause: proto::LeftOutCause::BeyondCapacity.into() };
    let report = proto::ColocatedSiteReport {
        is_partner: true,
        left_out: vec![left_out],
        holds: Bytes::from_static(&[0xcd; 4]),
        ..Default::default()
    };
    let card = proto::Card {
        state: proto::CardState::Failing.into(),
        oldest_us: 1_750_000_000_000_000,
        clock_offset_us: -420_000_000,
        detail: "full".to_owned(),
    };
    let offer = proto::SiteMessage { kind: Some(site_message::Kind::PartnerOffer(offer)) };
    let pairings = proto::HubMessage { kind: Some(hub_message::Kind::Pairings(pairings)) };
    let vectors = [
        ("hello", hello.encode_to_vec()),
        ("welcome", welcome.encode_to_vec()),
        ("offer", encode(&offer).unwrap().to_vec()),
        ("pairings", encode(&pairings).unwrap().to_vec()),
        ("camera", camera.encode_to_vec()),
        ("cameras", cameras.encode_to_vec()),
        ("report", report.encode_to_vec()),
        ("findings", proto::StreamFindings { card: Some(card), ..Default::default() }.encode_to_vec()),
    ];
    vectors.map(|(name, bytes)| (format!("pairs.{name}"), bytes)).into()
}
