//! What says that another device has a camera's address.

use prost::Message;
use wire::proto;

pub(crate) fn vectors() -> Vec<(String, Vec<u8>)> {
    let other = proto::OtherDevice {
        expected: "Acme A1".to_owned(),
        found: "Acme B2".to_owned(),
        moved_to: String::new(),
    };
    let mark = || Some(Box::new(other.clone()));
    let moved = Some(proto::OtherDevice { moved_to: "10.0.0.6".to_owned(), ..other.clone() });
    let vectors = [
        ("segment", proto::Segment { other_device: mark(), ..Default::default() }.encode_to_vec()),
        ("fragment", proto::FragmentBox { other_device: mark(), ..Default::default() }.encode_to_vec()),
        ("findings", proto::StreamFindings { other_device: moved, ..Default::default() }.encode_to_vec()),
        (
            "stream",
            proto::StreamConfiguration { serial: "Acme A1".to_owned(), ..Default::default() }.encode_to_vec(),
        ),
    ];
    vectors.map(|(name, bytes)| (format!("devices.{name}"), bytes)).into()
}
