//! What tells a hub that its log or a site's disk has gone back, and a site that the hub doubts its clock.

use bytes::Bytes;
use prost::Message;
use wire::proto;

pub(crate) fn vectors() -> Vec<(String, Vec<u8>)> {
    let at = 1_750_000_004_000_000;
    let position =
        Some(proto::LogPosition { generation: 2, salt: 3, index: 400, term: 5, time_us: at, seal: 6 });
    let disk = Some(proto::DiskContents { runs: Bytes::from_static(&[7; 16]), complete_since_us: at });
    let unchecked_clock = Some(proto::ClockSetting { boot: 8, booted_us: at });
    let vectors = [
        ("hello", proto::Hello { position, disk, ..Default::default() }.encode_to_vec()),
        ("welcome", proto::Welcome { doubted_us: at, ..Default::default() }.encode_to_vec()),
        ("standing", proto::Standing { position, ..Default::default() }.encode_to_vec()),
        ("beat_ack", proto::BeatAck { position, doubted_us: at, ..Default::default() }.encode_to_vec()),
        ("segment", proto::Segment { unchecked_clock, ..Default::default() }.encode_to_vec()),
    ];
    vectors.map(|(name, bytes)| (format!("going_back.{name}"), bytes)).into()
}
