//! What peers say about pruned entries.

use bytes::Bytes;
use prost::Message;
use wire::frame::encode;
use wire::proto::{self, site_message};

pub(crate) fn vectors() -> Vec<(String, Vec<u8>)> {
    let hello = proto::Hello { knows_pruning: true, ..Default::default() };
    let welcome = proto::Welcome { knows_pruning: true, ..Default::default() };
    let pruned = proto::Pruned {
        ledger: Some(crate::messages::ledger().to_proto()),
        first: 2,
        next: 300,
        head: Bytes::from_static(&[0x0f; 32]),
        extents: Bytes::from_static(b"opaque"),
    };
    let sent = proto::SiteMessage { kind: Some(site_message::Kind::Pruned(pruned.clone())) };
    let recalled = proto::Recalled { pruned: Some(pruned), ..Default::default() };
    let vectors = [
        ("hello", hello.encode_to_vec()),
        ("welcome", welcome.encode_to_vec()),
        ("sent", encode(&sent).unwrap().to_vec()),
        ("recalled", encode(&recalled).unwrap().to_vec()),
    ];
    vectors.into_iter().map(|(name, bytes)| (format!("pruning.{name}"), bytes)).collect()
}
