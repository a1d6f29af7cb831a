//! Compressed messages, and what announces them.

use bytes::Bytes;
use prost::Message;
use wire::frame::encode;
use wire::proto::{self, hub_message, site_message};

pub(crate) fn vectors() -> Vec<(String, Vec<u8>)> {
    let data = Bytes::from_static(b"zstd");
    let of_site = proto::SiteMessage { kind: Some(site_message::Kind::Compressed(data.clone())) };
    let of_hub = proto::HubMessage { kind: Some(hub_message::Kind::Compressed(data)) };
    let vectors = [
        ("welcome", proto::Welcome { takes_compressed: true, ..Default::default() }.encode_to_vec()),
        ("beat_ack", proto::BeatAck { takes_compressed: true, ..Default::default() }.encode_to_vec()),
        ("site", encode(&of_site).unwrap().to_vec()),
        ("hub", encode(&of_hub).unwrap().to_vec()),
    ];
    vectors.into_iter().map(|(name, bytes)| (format!("compressed.{name}"), bytes)).collect()
}
