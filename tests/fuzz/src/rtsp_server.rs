//! What the RTSP server reads: its clients' requests, and the recordings that it turns into packets.

use bytes::Bytes;
use media::{AudioCodec, AudioTrack, VideoCodec, VideoTrack};
use playback::feed::{FeedFrame, Tracks};
use rtsp::request::{REQUEST_BYTES_MAX, parse};
use rtsp::rtp::{Mode, PACKET_BYTES_MAX, Packetizer, Track};
use wire::UnixMicros;

/// All that a client sends on one connection. The parser must make progress, and never wait for more than its limit.
pub(crate) fn requests(mut input: &[u8]) -> bool {
    while !input.is_empty() {
        match parse(input) {
            Ok(Some((_, consumed))) => {
                assert!(consumed > 0);
                input = &input[consumed..];
            }
            Ok(None) => {
                assert!(input.len() < REQUEST_BYTES_MAX);
                return false;
            }
            Err(_) => return false,
        }
    }
    true
}

/// Separates the parts of an input of [`packets`].
const NEXT: &[u8; 4] = b"NEXT";

/// The sample entries of video and sound, then frames. A frame has one byte of flags, and two times of eight bytes each.
pub(crate) fn packets(input: &[u8]) -> bool {
    let mut rest = Some(input);
    let parts: Vec<_> = std::iter::from_fn(|| {
        let all = rest?;
        let end = all.windows(NEXT.len()).position(|found| found == NEXT);
        rest = end.map(|end| &all[end + NEXT.len()..]);
        Some(Bytes::copy_from_slice(&all[..end.unwrap_or(all.len())]))
    })
    .collect();
    let [video_entry, audio_entry, frames @ ..] = &parts[..] else { return false };
    let codec = match video_entry.get(4) {
        Some(b'a') => VideoCodec::H264,
        Some(b'h') => VideoCodec::H265,
        _ => VideoCodec::Mjpeg,
    };
    let sound = match audio_entry.get(4) {
        Some(b'm') => AudioCodec::Aac { sample_entry: audio_entry.clone(), frame_length: 1024 },
        _ => AudioCodec::Alaw,
    };
    let channels = audio_entry.get(25).map_or(1, |channels| u16::from(*channels));
    let tracks = Tracks {
        video: VideoTrack {
            codec,
            sample_entry: video_entry.clone(),
            rfc6381: String::new(),
            width: 16,
            height: 16,
        },
        audio: Some(AudioTrack { codec: sound, clock_rate: 8000, channels, rfc6381: String::new() }),
    };
    send(&tracks, frames, Mode::Live) & send(&tracks, frames, Mode::Recorded)
}

fn send(tracks: &Tracks, frames: &[Bytes], mode: Mode) -> bool {
    let Ok(mut packetizer) = Packetizer::new(tracks, mode, [0xff; 16]) else { return false };
    assert!(packetizer.description().sdp("door").lines().all(|line| line.as_bytes()[1] == b'='));
    let (now, mut is_all_sent) = (wire::clock::now(), true);
    for part in frames {
        let Some((flags, frame)) = frame(part) else { return false };
        if flags & 4 != 0 {
            assert_eq!(packetizer.start(tracks), Ok(()));
        }
        let track = if flags & 2 == 0 { Track::Video } else { Track::Audio };
        let first = packetizer.next_sequence(track);
        let packets = match track {
            Track::Video => packetizer.video(&frame, now).ok(),
            Track::Audio => packetizer.audio(&frame),
        };
        let sizes: Vec<_> =
            packets.iter().flat_map(|packets| packets.burst.datagrams()).map(<[u8]>::len).collect();
        assert!(sizes.iter().all(|size| (13..=PACKET_BYTES_MAX).contains(size)));
        assert_eq!(sizes.is_empty(), packets.is_none());
        assert_eq!(packetizer.next_sequence(track), first.wrapping_add(sizes.len() as u16));
        assert_eq!(packetizer.goodbye(track).datagrams().count(), 1);
        is_all_sent &= packets.is_some();
    }
    is_all_sent
}

fn frame(part: &Bytes) -> Option<(u8, FeedFrame)> {
    let time = |at: usize| part.get(at..)?.first_chunk().copied().map(i64::from_be_bytes);
    let (flags, recorded, shown_after_us) = (*part.first()?, UnixMicros(time(1)?), time(9)?);
    Some((flags, FeedFrame { recorded, shown_after_us, key: flags & 1 != 0, data: part.slice(17..) }))
}

pub(crate) fn packet_seeds() -> Vec<(String, Vec<u8>)> {
    let boxed =
        |kind: &[u8; 4], body: &[u8]| [&(body.len() as u32 + 8).to_be_bytes(), &kind[..], body].concat();
    let entry = |kind, inner, body: &[u8]| boxed(kind, &[&[0; 78][..], &boxed(inner, body)].concat());
    let avc = [1, 0x42, 0xc0, 0x1f, 0xff, 0xe1, 0, 4, 0x67, 0x42, 0xc0, 0x1f, 1, 0, 2, 0x68, 0xce];
    let hevc = [32, 33, 34].map(|kind| [kind, 0, 1, 0, 3, kind << 1, 1, 7]);
    let hevc = [&[0; 22][..], &[3], hevc.as_flattened()].concat();
    let esds = [&[0, 0, 0, 0, 3, 22, 0, 0, 0, 4, 17][..], &[0; 13], &[5, 2, 0x15, 0x88]].concat();
    let aac = boxed(b"mp4a", &[&[0; 17][..], &[1], &[0; 10], &boxed(b"esds", &esds)].concat());
    let unit = |header: &[u8]| [&1500_u32.to_be_bytes(), header, &vec![7; 1500 - header.len()]].concat();
    let jpeg = [
        &[0xff, 0xd8, 0xff, 0xdb, 0, 67, 0][..],
        &[9; 64],
        &[0xff, 0xdd, 0, 4, 0, 1],
        &[0xff, 0xc0, 0, 17, 8, 0, 16, 0, 16, 3, 0, 0x22, 0, 1, 0x11, 0, 2, 0x11, 0],
        &[0xff, 0xda, 0, 2],
        &[7; 1400],
    ]
    .concat();
    let seed = |name: &str, video: Vec<u8>, audio: Vec<u8>, picture: Vec<u8>| {
        let frame =
            |flags: u8, time: i64, data: &[u8]| [&[flags][..], &time.to_be_bytes(), &[0; 8], data].concat();
        let parts = [video, audio, frame(1, 0, &picture), frame(2, 0, &[5; 20]), frame(5, 40_000, &picture)];
        (name.to_owned(), parts.join(&NEXT[..]))
    };
    vec![
        seed("h264", entry(b"avc1", b"avcC", &avc), aac, unit(&[0x65])),
        seed("h265", entry(b"hvc1", b"hvcC", &hevc), Vec::new(), unit(&[19 << 1, 1])),
        seed("jpeg", Vec::new(), Vec::new(), jpeg),
    ]
}
