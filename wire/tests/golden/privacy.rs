//! What limited roles and encryption add to the messages.

use bytes::Bytes;
use prost::Message;
use wire::proto;

pub(crate) fn vectors() -> Vec<(String, Vec<u8>)> {
    let locked =
        Some(proto::Locked { key: Bytes::from_static(&[1; 96]), seal: Bytes::from_static(&[2; 60]) });
    let limited = vec![proto::LimitedRole {
        role: "viewer".into(),
        export: true,
        cameras: vec!["till-*".into()],
        last_minutes: Some(5),
    }];
    let vectors = [
        ("part", proto::Part { locked, ..Default::default() }.encode_to_vec()),
        ("welcome", proto::Welcome { opens_locked: true, ..Default::default() }.encode_to_vec()),
        ("access", proto::SiteAccess { limited, ..Default::default() }.encode_to_vec()),
    ];
    vectors.map(|(name, bytes)| (format!("privacy.{name}"), bytes)).into()
}
