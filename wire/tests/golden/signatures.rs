//! Signatures and receipts on their way. `wire/src/signing/tests.rs` checks the bytes that are signed.

use bytes::Bytes;
use prost::Message;
use wire::UnixMicros;
use wire::entry::Entry;
use wire::frame::encode;
use wire::proto::{self, hub_message, site_message};
use wire::signing::testing::with_signature;

pub(crate) fn vectors() -> Vec<(String, Vec<u8>)> {
    let ledger = Some(crate::messages::ledger().to_proto());
    let of_node = proto::Signature {
        value: Bytes::from_static(b"value"),
        certificates: vec![Bytes::from_static(b"own"), Bytes::from_static(b"issuer")],
        ..Default::default()
    };
    let of_site = proto::Signature {
        recorder_key: Bytes::from_static(b"key"),
        recorder_value: Bytes::from_static(b"second"),
        ..of_node.clone()
    };
    let gap = proto::Gap { start_us: 1, end_us: 2, ..Default::default() };
    let entry = with_signature(Entry::new(UnixMicros(3), proto::entry::Kind::Gap(gap)), &of_site);
    let receipt = proto::Receipt { received_us: 4, signature: Some(of_node) };
    let batch = proto::EntryBatch { entries: vec![entry.bytes().clone()], receipts: vec![receipt.clone()] };
    let wanted = proto::WantedReceipts { ledger: ledger.clone(), first_seq: 5 };
    let question = site_message::Kind::WantReceipts(proto::WantReceipts { ledgers: vec![wanted] });
    let receipts = vec![proto::NumberedReceipt { seq: 6, receipt: Some(receipt) }];
    let ledgers = vec![proto::LedgerReceipts { ledger, next: 7, receipts }];
    let answer = hub_message::Kind::Receipts(proto::Receipts { ledgers });
    let vectors = [
        ("entry", entry.bytes().to_vec()),
        ("batch", batch.encode_to_vec()),
        ("question", encode(&proto::SiteMessage { kind: Some(question) }).unwrap().to_vec()),
        ("answer", encode(&proto::HubMessage { kind: Some(answer) }).unwrap().to_vec()),
    ];
    vectors.into_iter().map(|(name, bytes)| (format!("signatures.{name}"), bytes)).collect()
}
