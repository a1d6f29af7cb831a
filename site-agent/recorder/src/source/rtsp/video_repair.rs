//! Recognises the codec that a camera really sends, and mends marker bits that would split a picture. Pure.

use media::VideoCodec;

use super::rtp::Packet;

/// Marker bits are believed after this many right ones. Until then, each delays its picture until the next packet.
const MARKS_CHECKED: u8 = 4;

/// The codec, if this payload makes sense in no other: the types that are looked for are reserved or unused there.
pub(super) fn codec_of(payload: &[u8]) -> Option<VideoCodec> {
    match payload {
        // A parameter set, an aggregate or a fragment, of the base layer.
        [0x40 | 0x42 | 0x44 | 0x60 | 0x62, 1, ..] => Some(VideoCodec::H265),
        [0x27 | 0x47 | 0x67, 66 | 77 | 88 | 100 | 110 | 122 | 244, ..] => Some(VideoCodec::H264),
        [0x3c | 0x5c | 0x7c, 0x81 | 0x85 | 0x87, ..]
        | [0x18 | 0x38 | 0x58 | 0x78, 0, _, 0x27 | 0x47 | 0x67, ..] => Some(VideoCodec::H264),
        _ => None,
    }
}

/// Whether more fragments of its NAL unit follow.
fn is_inner_fragment(codec: VideoCodec, payload: &[u8]) -> bool {
    match (codec, payload) {
        (VideoCodec::H264, [kind, flags, ..]) if kind & 0x1f == 28 => flags & 0x40 == 0,
        (VideoCodec::H265, [kind, _, flags, ..]) if kind >> 1 == 49 => flags & 0x40 == 0,
        _ => false,
    }
}

/// Whether a slice begins here that isn't the first of its picture.
fn begins_later_slice(codec: VideoCodec, payload: &[u8]) -> bool {
    let (is_slice, first) = match (codec, payload) {
        (VideoCodec::H264, [kind, flags, first, ..]) if kind & 0x1f == 28 => {
            (matches!(flags & 0x9f, 0x81 | 0x85), first)
        }
        (VideoCodec::H264, [kind, first, ..]) => (matches!(kind & 0x1f, 1 | 5), first),
        (VideoCodec::H265, [kind, _, flags, first, ..]) if kind >> 1 == 49 => (flags & 0xa0 == 0x80, first),
        (VideoCodec::H265, [kind, _, first, ..]) => (kind >> 1 < 32, first),
        _ => return false,
    };
    is_slice && first & 0x80 == 0
}

#[derive(Default)]
pub(super) struct Marks {
    /// A marked packet whose successor has to show whether the picture is complete.
    held: Option<Packet>,
    /// The timestamp of the last packet, if it was marked.
    marked: Option<u32>,
    right: u8,
    /// The camera marks each slice.
    is_unreliable: bool,
}

impl Marks {
    /// The packets to go on with.
    pub(super) fn push(&mut self, codec: VideoCodec, mut packet: Packet) -> [Option<Packet>; 2] {
        packet.mark &= !is_inner_fragment(codec, &packet.payload);
        let mut held = self.held.take();
        if let Some(marked) = std::mem::replace(&mut self.marked, packet.mark.then_some(packet.timestamp)) {
            if marked == packet.timestamp && begins_later_slice(codec, &packet.payload) {
                self.is_unreliable = true;
                held.iter_mut().for_each(|held| held.mark = false);
            }
            self.right = self.right.saturating_add(u8::from(marked != packet.timestamp));
        }
        if packet.mark && (self.is_unreliable || self.right < MARKS_CHECKED) {
            self.held = Some(packet);
            return [held, None];
        }
        [held, Some(packet)]
    }

    pub(super) fn finish(&mut self) -> Option<Packet> {
        self.held.take()
    }
}

#[cfg(test)]
mod tests {
    use super::super::rtp::tests::packet;
    use super::*;

    #[test]
    fn a_camera_that_marks_every_packet_still_has_whole_pictures() {
        let picture: [&[u8]; 3] = [&[0x7c, 0x85, 0x88], &[0x7c, 0x45, 1], &[0x65, 0x40]];
        let mut marks = Marks::default();
        let sent = (0..9).flat_map(|number| picture.map(|payload| packet(0, number, payload)));
        let mut mended: Vec<_> =
            sent.flat_map(|packet| marks.push(VideoCodec::H264, packet)).flatten().collect();
        mended.extend(marks.finish());
        assert_eq!(
            mended.iter().map(|packet| packet.mark).collect::<Vec<_>>(),
            [false, false, true].repeat(9)
        );
    }

    #[test]
    fn right_marks_soon_delay_nothing() {
        let mut marks = Marks::default();
        let is_passed_on =
            |number| marks.push(VideoCodec::H265, packet(0, number, &[2, 1, 0x80]))[1].is_some();
        assert_eq!((0..6).map(is_passed_on).collect::<Vec<_>>(), [false, false, false, false, true, true]);
    }

    #[test]
    fn nothing_that_one_codec_sends_is_taken_for_the_other() {
        for second in 0..=255 {
            for kind in [1, 5, 6, 7, 8, 9, 24, 28]
                .into_iter()
                .flat_map(|kind| [0, 0x20, 0x40, 0x60].map(|nri| kind | nri))
            {
                assert_ne!(codec_of(&[kind, second, 0, 0x67]), Some(VideoCodec::H265));
            }
        }
        for (kind, temporal_layer) in (0..=49).flat_map(|kind| (1..8).map(move |layer| (kind << 1, layer))) {
            assert_ne!(codec_of(&[kind, temporal_layer, 0x81, 0x67]), Some(VideoCodec::H264));
        }
    }
}
