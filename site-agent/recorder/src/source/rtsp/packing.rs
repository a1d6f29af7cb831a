//! Names the encodings and packings of video that can't be recorded. Pure.

use media::VideoCodec;

use super::rtp::Packet;

/// Continues "the camera …".
pub(super) const ENCRYPTED: &str =
    "encrypts its packets (SRTP), which can't be recorded: switch that off, and use rtsps:// for encryption";
/// Encrypted packets pass the check with a chance of one in two each.
const PACKETS_CHECKED: usize = 12;
const TRANSPORT_PACKET_BYTES: usize = 188;

/// As the description has it, and as people know it.
pub(super) fn encoding_name(encoding: &str) -> String {
    let known = match encoding {
        "mp2t" => "video packed in MPEG-TS",
        "mp2p" | "ps" => "video packed in MPEG-PS",
        "x-asf-pf" => "video packed in ASF",
        "mp4v-es" => "MPEG-4 Part 2",
        "mpv" => "MPEG-1 or MPEG-2 video",
        "raw" => "uncompressed video",
        _ => return encoding.to_owned(),
    };
    format!("{encoding} ({known})")
}

/// Why the payload isn't what the description has announced, if it can be recognised.
pub(super) fn foreign_packing(codec: VideoCodec, payload: &[u8]) -> Option<&'static str> {
    let is_transport_stream = payload.len() > TRANSPORT_PACKET_BYTES
        && payload
            .chunks(TRANSPORT_PACKET_BYTES)
            .all(|one| one.len() == TRANSPORT_PACKET_BYTES && one[0] == 0x47);
    match (codec, payload) {
        _ if is_transport_stream => Some("the video is packed in MPEG-TS"),
        (VideoCodec::Mjpeg, _) => None,
        (_, [0, 0, 1, 0xba, ..]) => Some("the video is packed in MPEG-PS"),
        (_, [0, 0, 1, ..] | [0, 0, 0, 1, ..]) => {
            Some("the video is a byte stream with start codes (Annex B)")
        }
        (VideoCodec::H265, [0x64, 1..=7, ..]) => Some("the video is packed in PACI packets"),
        _ => None,
    }
}

/// Holds back the first packets of video that is described as encrypted, since some cameras send it in the clear all the
/// same. Encrypted packets would now and then pass for pictures.
#[derive(Default)]
pub(super) struct EncryptionCheck(Vec<Packet>);

impl EncryptionCheck {
    /// Takes the packets. Returns them all once they have proved to be in the clear.
    pub(super) fn push(&mut self, packets: &mut Vec<Packet>) -> Result<Option<Vec<Packet>>, &'static str> {
        // No payload of H.264, H.265 or JPEG begins with this bit.
        if packets.iter().any(|packet| packet.payload.first().is_some_and(|first| first & 0x80 != 0)) {
            return Err(ENCRYPTED);
        }
        self.0.append(packets);
        Ok((self.0.len() >= PACKETS_CHECKED).then(|| std::mem::take(&mut self.0)))
    }
}
