//! A feed's items as hub nodes send them to each other. A message begins with its kind. A start has an MP4 header, an end
//! has text, and a frame has its two times of 8 bytes each, a byte that marks a keyframe, and the sample.

use bytes::{Buf, Bytes};
use media::read::Header;
use media::remux::init_segment;
use wire::UnixMicros;

use super::{FeedFrame, FeedItem, Tracks};

const START: u8 = 0;
const VIDEO: u8 = 1;
const AUDIO: u8 = 2;
const END: u8 = 3;

pub fn encode(item: &FeedItem) -> Vec<u8> {
    let of_frame = |kind, FeedFrame { recorded, shown_after_us, key, data }: &FeedFrame| {
        [&[kind][..], &recorded.0.to_be_bytes(), &shown_after_us.to_be_bytes(), &[u8::from(*key)], data]
            .concat()
    };
    match item {
        FeedItem::Start(tracks) => {
            [&[START][..], &init_segment(&tracks.video, tracks.audio.as_ref())].concat()
        }
        FeedItem::Video(frame) => of_frame(VIDEO, frame),
        FeedItem::Audio(frame) => of_frame(AUDIO, frame),
        FeedItem::End(why) => [&[END][..], why.as_bytes()].concat(),
    }
}

/// `None` if it is invalid, or of an unknown kind.
pub fn decode(mut message: Bytes) -> Option<FeedItem> {
    match message.try_get_u8().ok()? {
        START => {
            let Header { video, audio, .. } = Header::parse_export(&message).ok()?;
            Some(FeedItem::Start(Tracks { video, audio }))
        }
        VIDEO => decode_frame(message).map(FeedItem::Video),
        AUDIO => decode_frame(message).map(FeedItem::Audio),
        END => Some(FeedItem::End(String::from_utf8_lossy(&message).into_owned())),
        _ => None,
    }
}

fn decode_frame(mut message: Bytes) -> Option<FeedFrame> {
    let (recorded, shown_after_us) = (UnixMicros(message.try_get_i64().ok()?), message.try_get_i64().ok()?);
    let key = message.try_get_u8().ok()? != 0;
    Some(FeedFrame { recorded, shown_after_us, key, data: message })
}

#[cfg(test)]
mod tests {
    use media::{AudioCodec, AudioTrack, VideoCodec, VideoTrack};

    use super::*;

    #[test]
    fn every_item_arrives_as_it_was_sent() {
        let video = VideoTrack {
            codec: VideoCodec::H265,
            sample_entry: Bytes::from_static(b"\0\0\0\x0ahvc1ab"),
            rfc6381: "hvc1.1.6.L93.B0".to_owned(),
            width: 1920,
            height: 1080,
        };
        let sound =
            AudioTrack { codec: AudioCodec::Ulaw, clock_rate: 8000, channels: 1, rfc6381: String::new() };
        let data = Bytes::from_static(b"sample");
        let frame = FeedFrame { recorded: UnixMicros(1 << 50), shown_after_us: -40_000, key: false, data };
        for item in [
            FeedItem::Start(Tracks { video: video.clone(), audio: None }),
            FeedItem::Start(Tracks { video, audio: Some(sound) }),
            FeedItem::Video(frame.clone()),
            FeedItem::Audio(FeedFrame { key: true, ..frame }),
            FeedItem::End("why".to_owned()),
        ] {
            assert_eq!(decode(encode(&item).into()), Some(item));
        }
        for unknown in [&[][..], &[VIDEO, 1, 2], &[START, 0], &[9]] {
            assert_eq!(decode(Bytes::from_static(unknown)), None);
        }
    }
}
