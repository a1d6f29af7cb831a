//! What says that another device has a camera's address, or that a device turns a recorder away.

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
    let mac = |last: u8| vec![2, 0, 0, 0, 0, last].into();
    let vectors = [
        ("segment", proto::Segment { other_device: mark(), ..Default::default() }.encode_to_vec()),
        ("fragment", proto::FragmentBox { other_device: mark(), ..Default::default() }.encode_to_vec()),
        ("findings", proto::StreamFindings { other_device: moved, ..Default::default() }.encode_to_vec()),
        (
            "stream",
            proto::StreamConfiguration { serial: "Acme A1".to_owned(), ..Default::default() }.encode_to_vec(),
        ),
        (
            "macs",
            proto::StreamConfiguration { seen_mac: mac(1), stated_mac: mac(2), ..Default::default() }
                .encode_to_vec(),
        ),
        ("turned_away", proto::StreamBeat { turned_away: true, ..Default::default() }.encode_to_vec()),
        (
            "turned_away_beside",
            proto::BeatAck { turned_away: vec!["shop-1/till".to_owned()], ..Default::default() }
                .encode_to_vec(),
        ),
    ];
    vectors.map(|(name, bytes)| (format!("devices.{name}"), bytes)).into()
}
