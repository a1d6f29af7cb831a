//! What a hub node and a site say about an update.

use bytes::Bytes;
use prost::Message;
use wire::frame::encode;
use wire::proto;

pub(crate) fn vectors() -> Vec<(String, Vec<u8>)> {
    let hello = proto::Hello { takes_updates: true, ..Default::default() };
    let outlook = proto::Outlook { updates: proto::UpdateReadiness::NoKey.into(), ..Default::default() };
    let package = proto::OfferedPackage { signature: "untrusted comment: …".to_owned(), bytes: 30_000_000 };
    let offer = proto::UpdateOffer { request: 1_750_000_004_000_000, packages: vec![package] };
    let order = |order: proto::UpdateOrder| encode(&order).unwrap().to_vec();
    let data = Bytes::from_static(b"of a package");
    let downloading = proto::UpdateReport {
        stage: proto::UpdateStage::Downloading.into(),
        detail: String::new(),
        architecture: "amd64".to_owned(),
        received: 4096,
        wanted: 131_072,
    };
    let went_back = proto::UpdateReport {
        stage: proto::UpdateStage::WentBack.into(),
        detail: "it didn't start".to_owned(),
        ..Default::default()
    };
    let vectors = [
        ("hello", hello.encode_to_vec()),
        ("outlook", outlook.encode_to_vec()),
        ("offer", order(proto::UpdateOrder { offer: Some(offer), ..Default::default() })),
        ("piece", order(proto::UpdateOrder { offset: 4096, data, ..Default::default() })),
        ("install", order(proto::UpdateOrder { install: true, ..Default::default() })),
        ("discard", order(proto::UpdateOrder { discard: true, ..Default::default() })),
        ("downloading", encode(&downloading).unwrap().to_vec()),
        ("went_back", encode(&went_back).unwrap().to_vec()),
    ];
    vectors.map(|(name, bytes)| (format!("updates.{name}"), bytes)).into()
}
