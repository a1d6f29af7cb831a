//! Sender reports and BYE (RFC 3550, 6).

use wire::UnixMicros;

use super::burst::Source;

const SENDER_REPORT: u8 = 200;
const RECEIVER_REPORT: u8 = 201;
const SOURCE_DESCRIPTION: u8 = 202;
const GOODBYE: u8 = 203;
const CNAME: u8 = 1;
/// From 1900 to 1970.
const NTP_EPOCH_SECONDS: i64 = 2_208_988_800;

/// The same moment by two clocks.
#[derive(Clone, Copy)]
pub(super) struct Moment {
    pub(super) recorded: UnixMicros,
    pub(super) timestamp: u32,
}

/// A compound packet. Before the first frame there is no moment, and the report is empty. Clients keep the tracks in step
/// that have the same `name`.
pub(super) fn report(source: &Source, moment: Option<Moment>, name: u32) -> Vec<u8> {
    let ssrc = source.ssrc.to_be_bytes();
    let mut compound = match moment {
        Some(Moment { recorded, timestamp }) => {
            let seconds = (recorded.0.div_euclid(1_000_000) + NTP_EPOCH_SECONDS) as u32; // wraps in 2036, as NTP does
            let fraction = (recorded.0.rem_euclid(1_000_000).unsigned_abs() << 32).div_ceil(1_000_000) as u32;
            let words = [source.ssrc, seconds, fraction, timestamp, source.packets, source.payload_bytes];
            packet(SENDER_REPORT, 0, words.map(u32::to_be_bytes).as_flattened())
        }
        None => packet(RECEIVER_REPORT, 0, &ssrc),
    };
    let name = format!("holdfast-{name:08x}");
    let chunk = [&ssrc[..], &[CNAME, name.len() as u8], name.as_bytes(), &[0]].concat();
    compound.extend(packet(SOURCE_DESCRIPTION, 1, &chunk));
    compound
}

/// It must follow a report in the same compound packet.
pub(super) fn goodbye(source: &Source) -> Vec<u8> {
    packet(GOODBYE, 1, &source.ssrc.to_be_bytes())
}

fn packet(kind: u8, count: u8, body: &[u8]) -> Vec<u8> {
    let words = body.len().div_ceil(4);
    let mut packet = [&[0x80 | count, kind][..], &(words as u16).to_be_bytes(), body].concat();
    packet.resize(4 + 4 * words, 0);
    packet
}
