//! The client in these tests is retina, set up from our SDP. It also makes the tracks, as it does for the recorder.

mod formats;
mod times;

use std::num::{NonZeroU16, NonZeroU32};

use bytes::Bytes;
use media::{AudioCodec, AudioTrack, VideoCodec, VideoTrack};
use playback::feed::{FeedFrame, Tracks};
use retina::codec::{CodecItem, Depacketizer, FrameFormat, ParametersRef};
use retina::rtp::PacketMeta;
use retina::testutil::DepacketizeBuf;
use retina::{PacketContext, Timestamp};
use rtp_types::RtpPacket;
use wire::UnixMicros;

use super::{Burst, Mode, PACKET_BYTES_MAX, Packetizer, Track};

const H264: &str = "sprop-parameter-sets=Z2QAHqwsaoLA9puCgIKgAAADACAAAAMD0IAA,aO4xshsA";
const LARGER_H264: &str = "sprop-parameter-sets=Z2QAM6wVFKCgL/lQ,aO48sA==";
const H265: &str = "sprop-sps=QgEBAWAAAAMAsAAAAwAAAwBaoAWCAeFja5JFL83BQYFBAAADAAEAAAMADKE=;\
                    sprop-pps=RAHA8saNA7NA;sprop-vps=QAEMAf//AWAAAAMAsAAAAwAAAwBarAwAAAMABAAAAwAyqA==";
const AAC: &str =
    "streamtype=5;profile-level-id=1;mode=AAC-hbr;sizelength=13;indexlength=3;indexdeltalength=3;config=1188";
/// 2023-11-14T22:13:20Z.
const BEGIN: i64 = 1_700_000_000_000_000;

fn video_of(codec: VideoCodec, depacketizer: &Depacketizer) -> VideoTrack {
    let Some(ParametersRef::Video(found)) = depacketizer.parameters() else { panic!("no video parameters") };
    let sample_entry = found.mp4_sample_entry().build().unwrap().into();
    VideoTrack { codec, sample_entry, rfc6381: found.rfc6381_codec().to_owned(), width: 0, height: 0 }
}

fn video(codec: VideoCodec, parameters: &str) -> VideoTrack {
    let name = match codec {
        VideoCodec::H264 => "h264",
        VideoCodec::H265 => "h265",
        VideoCodec::Mjpeg => {
            return VideoTrack {
                codec,
                sample_entry: Bytes::new(),
                rfc6381: String::new(),
                width: 0,
                height: 0,
            };
        }
    };
    video_of(codec, &Depacketizer::new("video", name, 90_000, None, Some(parameters)).unwrap())
}

fn h264_with(audio: Option<AudioTrack>) -> Tracks {
    Tracks { video: video(VideoCodec::H264, H264), audio }
}

fn aac_of(depacketizer: &Depacketizer) -> AudioTrack {
    let Some(ParametersRef::Audio(found)) = depacketizer.parameters() else { panic!("no audio parameters") };
    let codec = AudioCodec::Aac {
        sample_entry: found.mp4_sample_entry().build().unwrap().into(),
        frame_length: 1024,
    };
    AudioTrack {
        codec,
        clock_rate: found.clock_rate(),
        channels: found.channels().get(),
        rfc6381: String::new(),
    }
}

fn aac() -> AudioTrack {
    aac_of(&Depacketizer::new("audio", "mpeg4-generic", 48_000, None, Some(AAC)).unwrap())
}

fn g711(codec: AudioCodec) -> AudioTrack {
    AudioTrack { codec, clock_rate: 8000, channels: 1, rfc6381: String::new() }
}

/// Its timestamps are about to wrap.
fn packetizer(tracks: &Tracks, mode: Mode) -> Packetizer {
    Packetizer::new(tracks, mode, [0xff; 16]).unwrap()
}

/// Without zeros, which would make start codes.
fn filler(bytes: usize) -> Vec<u8> {
    (0..bytes).map(|at| (at % 251) as u8 + 1).collect()
}

fn sample(units: &[Vec<u8>]) -> Vec<u8> {
    units.iter().flat_map(|unit| [&(unit.len() as u32).to_be_bytes(), &unit[..]].concat()).collect()
}

fn frame(after_us: i64, key: bool, data: Vec<u8>) -> FeedFrame {
    FeedFrame { recorded: UnixMicros(BEGIN + after_us), shown_after_us: 0, key, data: data.into() }
}

/// Of H.264.
fn picture(after_ms: i64, key: bool) -> FeedFrame {
    frame(after_ms * 1000, key, sample(&[vec![if key { 0x65 } else { 0x41 }, 0x88, 1]]))
}

struct Client {
    depacketizer: Depacketizer,
    buffer: DepacketizeBuf,
    payload_type: u8,
    clock_rate: NonZeroU32,
    next_sequence: u16,
}

impl Client {
    fn new(packetizer: &Packetizer, track: Track) -> Self {
        let sdp = packetizer.description().sdp("door");
        let section = sdp.split("\r\nm=").nth(1 + track.index()).unwrap();
        let words: Vec<_> = section.lines().next().unwrap().split(' ').collect();
        let value = |name: &str| {
            section.lines().find_map(|line| line.strip_prefix(&format!("a={name}:{} ", words[3])))
        };
        let encoding: Vec<_> = value("rtpmap").unwrap().split('/').collect();
        let clock_rate: NonZeroU32 = encoding[1].parse().unwrap();
        let channels = encoding.get(2).map(|channels| channels.parse::<NonZeroU16>().unwrap());
        let mut depacketizer = Depacketizer::new(
            words[0],
            &encoding[0].to_lowercase(),
            clock_rate.get(),
            channels,
            value("fmtp"),
        )
        .unwrap();
        depacketizer.set_frame_format(FrameFormat::MP4);
        let (payload_type, next_sequence) = (words[3].parse().unwrap(), packetizer.next_sequence(track));
        Self { depacketizer, buffer: DepacketizeBuf::new(4096), payload_type, clock_rate, next_sequence }
    }

    /// The frames that are complete.
    fn receive(&mut self, burst: &Burst) -> Vec<Vec<u8>> {
        let mut frames = Vec::new();
        for datagram in burst.datagrams() {
            assert!(datagram.len() <= PACKET_BYTES_MAX);
            let packet = RtpPacket::parse(datagram).unwrap();
            assert_eq!(
                (packet.payload_type(), packet.sequence_number()),
                (self.payload_type, self.next_sequence)
            );
            self.next_sequence = self.next_sequence.wrapping_add(1);
            let meta = PacketMeta {
                ctx: PacketContext::dummy(),
                stream_id: 0,
                timestamp: Timestamp::new(packet.timestamp().into(), self.clock_rate, 0).unwrap(),
                sequence_number: packet.sequence_number(),
                ssrc: packet.ssrc(),
                mark: packet.marker_bit(),
                loss: 0,
            };
            self.buffer.push(&mut self.depacketizer, meta, packet.payload()).unwrap();
            while let Some(item) = self.depacketizer.pull() {
                frames.push(match item.unwrap() {
                    CodecItem::VideoFrame(frame) => frame.into_data(),
                    CodecItem::AudioFrame(frame) => frame.data().to_vec(),
                    other => panic!("{other:?}"),
                });
            }
        }
        frames
    }
}
