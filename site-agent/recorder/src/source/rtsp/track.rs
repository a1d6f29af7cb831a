//! Turns the packets of one track into frames, with retina's depacketizers. Pure.

use std::collections::VecDeque;
use std::num::NonZeroU32;

use bytes::Bytes;
use media::{
    ArrivalTime, AudioFrame, AudioTrack, SenderReport, VIDEO_TIMESCALE, VideoCodec, VideoFrame, VideoTrack,
};
use retina::codec::{CodecItem, Depacketizer, FrameFormat, ParametersRef};
use retina::rtp::PacketMeta;
use retina::testutil::DepacketizeBuf;
use retina::{PacketContext, Timestamp};
use wire::UnixMicros;

use super::error::RtspError;
use super::jpeg_repair::JpegTables;
use super::parameters;
use super::replay_times::ReplayTimes;
use super::rtp::{self, Packet};
use super::sdp::Media;
use super::source::Source;
use super::video_repair::{Marks, codec_of};
use crate::source::stream::Quirks;
use crate::source::stream::quirks::UnknownRtcpSsrc;

/// A frame that never ends would take all memory. Beyond this it ends the session.
const FRAME_BYTES_MAX: usize = 32 << 20;
/// Longer sound and messages are left out.
const MESSAGE_BYTES_MAX: usize = 1 << 20;
/// What retina keeps about a packet, counted with its payload.
const PACKET_OVERHEAD_BYTES: usize = 32;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum TrackKind {
    Video,
    Audio,
    /// ONVIF's.
    Metadata,
}

/// In a replay, a frame's `arrival.wall` is when it was recorded, by the camera's clock, or [`UnixMicros::MIN`] if the
/// camera doesn't say.
pub(crate) enum Item {
    /// Those of the pictures that follow, or why these can't be recorded. May repeat.
    Parameters(Result<VideoTrack, String>),
    Picture(Picture),
    Audio(AudioFrame),
    Metadata {
        arrival: ArrivalTime,
        content_type: &'static str,
        body: Bytes,
    },
    /// A packet was left out. `why` is for a bug report.
    Unreadable {
        kind: TrackKind,
        why: String,
    },
}

pub(crate) struct Picture {
    pub(crate) frame: VideoFrame,
    /// Since the picture before.
    pub(crate) lost_packets: u32,
}

impl TrackKind {
    /// `None` if it can't be recorded.
    pub(super) fn of(media: &Media) -> Option<Self> {
        match (media.kind.as_str(), media.encoding.as_str()) {
            ("video", encoding) if video_codec(encoding).is_some() => Some(Self::Video),
            ("audio", "mpeg4-generic" | "pcma" | "pcmu") => Some(Self::Audio),
            ("application", encoding) if content_type(encoding).is_some() => Some(Self::Metadata),
            _ => None,
        }
    }

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Video => "video",
            Self::Audio => "audio",
            Self::Metadata => "metadata",
        }
    }
}

const VIDEO_ENCODINGS: [(&str, VideoCodec); 3] =
    [("h264", VideoCodec::H264), ("h265", VideoCodec::H265), ("jpeg", VideoCodec::Mjpeg)];
/// RFC 3551.
const JPEG_PAYLOAD_TYPE: u8 = 26;

fn video_codec(encoding: &str) -> Option<VideoCodec> {
    VIDEO_ENCODINGS.iter().find(|(name, _)| *name == encoding).map(|(_, codec)| *codec)
}

fn content_type(encoding: &str) -> Option<&'static str> {
    match encoding {
        "vnd.onvif.metadata" => Some("application/xml"),
        "vnd.onvif.metadata.gzip" => Some("application/gzip"),
        "vnd.onvif.metadata.exi.onvif" | "vnd.onvif.metadata.exi.ext" => Some("application/exi"),
        _ => None,
    }
}

pub(super) struct Track {
    /// With the encoding that is really sent.
    media: Media,
    pub(super) kind: TrackKind,
    /// `None` unless it is video.
    codec: Option<VideoCodec>,
    clock_rate: NonZeroU32,
    quirks: Quirks,
    source: Source,
    own: Vec<Packet>,
    marks: Marks,
    jpeg_tables: JpegTables,
    depacketizer: Depacketizer,
    buffer: DepacketizeBuf,
    /// Since the last frame.
    pending_bytes: usize,
    lost_packets: u32,
    /// The timestamp of a message that is too long.
    skipping: Option<u32>,
    /// The first timestamp, and the last one without its wraps.
    time: Option<(u32, i64)>,
    report: Option<SenderReport>,
    has_parameters: bool,
    /// `None` if it is live.
    pub(super) replay: Option<ReplayTimes>,
}

fn depacketizer(media: &Media, clock_rate: NonZeroU32) -> Result<Depacketizer, String> {
    let clock_rate = if media.kind == "video" { VIDEO_TIMESCALE } else { clock_rate.get() }; // it takes no other for video
    let mut depacketizer = Depacketizer::new(
        &media.kind,
        &media.encoding,
        clock_rate,
        media.channels,
        media.format_parameters.as_deref(),
    )?;
    depacketizer.set_frame_format(FrameFormat::MP4);
    Ok(depacketizer)
}

impl Track {
    pub(super) fn new(media: &Media, quirks: Quirks) -> Result<Self, String> {
        let kind = TrackKind::of(media).ok_or("its encoding isn't supported")?;
        let usual = if kind == TrackKind::Audio { 8000 } else { VIDEO_TIMESCALE };
        let clock_rate =
            NonZeroU32::new(media.clock_rate).or(NonZeroU32::new(usual)).unwrap_or(NonZeroU32::MIN);
        Ok(Self {
            depacketizer: depacketizer(media, clock_rate)?,
            buffer: DepacketizeBuf::new(4096),
            media: media.clone(),
            kind,
            codec: video_codec(&media.encoding),
            clock_rate,
            quirks,
            source: Source::new(media.payload_type),
            own: Vec::new(),
            marks: Marks::default(),
            jpeg_tables: JpegTables::default(),
            pending_bytes: 0,
            lost_packets: 0,
            skipping: None,
            time: None,
            report: None,
            has_parameters: false,
            replay: None,
        })
    }

    pub(super) fn audio(&self) -> Result<AudioTrack, String> {
        match self.depacketizer.parameters() {
            Some(ParametersRef::Audio(found)) => parameters::audio(&self.media.encoding, found),
            _ => Err("its parameters are missing or invalid".to_owned()),
        }
    }

    pub(super) fn rtcp(&mut self, bytes: &[u8]) -> Result<(), RtspError> {
        if let Some(replay) = self.replay.as_mut().filter(|_| rtp::says_goodbye(bytes)) {
            replay.note_goodbye();
        }
        let Some((ssrc, report)) = rtp::sender_report(bytes) else { return Ok(()) };
        match (self.source.ssrc().is_none_or(|own| own == ssrc), self.quirks.unknown_rtcp_ssrc) {
            (true, _) | (_, UnknownRtcpSsrc::Process) => self.report = Some(report),
            (_, UnknownRtcpSsrc::Default | UnknownRtcpSsrc::Drop) => {}
            (_, UnknownRtcpSsrc::Abort) => {
                let what = "sends reports in another name: take unknown_rtcp_ssrc out of its quirks";
                return Err(RtspError::Faulty(what.to_owned()));
            }
        }
        Ok(())
    }

    pub(super) fn rtp(
        &mut self,
        bytes: Bytes,
        arrival: ArrivalTime,
        items: &mut VecDeque<Item>,
    ) -> Result<(), RtspError> {
        if rtp::is_rtcp(&bytes) && self.media.payload_type.is_none_or(|own| !(72..=76).contains(&own)) {
            return self.rtcp(&bytes);
        }
        let Some(packet) = Packet::parse(bytes, arrival) else {
            items.push_back(self.unreadable("it is shorter than its header".to_owned()));
            return Ok(());
        };
        let (mut own, sender) = (std::mem::take(&mut self.own), self.source.ssrc());
        self.source.push(packet, &mut own);
        if sender.is_some() && sender != self.source.ssrc() {
            self.report = None; // it was about other timestamps
        }
        for mut packet in own.drain(..) {
            let is_jpeg = packet.payload_type == JPEG_PAYLOAD_TYPE
                && self.media.payload_type != Some(JPEG_PAYLOAD_TYPE);
            let sent = if is_jpeg { Some(VideoCodec::Mjpeg) } else { codec_of(&packet.payload) };
            let Some(codec) = self.codec.map(|announced| sent.unwrap_or(announced)) else {
                self.depacketize(&packet, items)?;
                continue;
            };
            if Some(codec) != self.codec {
                self.change_codec(codec, items);
            }
            if codec == VideoCodec::Mjpeg {
                packet.payload = self.jpeg_tables.complete(packet.payload);
            }
            for packet in self.marks.push(codec, packet).into_iter().flatten() {
                self.depacketize(&packet, items)?;
            }
        }
        self.own = own;
        Ok(())
    }

    /// Gives out what is held back.
    pub(super) fn finish(&mut self, items: &mut VecDeque<Item>) {
        if let Some(packet) = self.marks.finish() {
            let _ = self.depacketize(&packet, items); // an error only repeats that the session ends
        }
    }

    fn change_codec(&mut self, codec: VideoCodec, items: &mut VecDeque<Item>) {
        self.finish(items);
        let name = VIDEO_ENCODINGS.iter().find(|(_, known)| *known == codec).map_or("", |(name, _)| name);
        (self.media.encoding, self.codec, self.has_parameters) = (name.to_owned(), Some(codec), false);
        self.restart();
    }

    /// Forgets the frame that has begun.
    fn restart(&mut self) {
        if let Ok(fresh) = depacketizer(&self.media, self.clock_rate) {
            (self.depacketizer, self.buffer, self.pending_bytes) = (fresh, DepacketizeBuf::new(4096), 0);
        }
    }

    fn unreadable(&self, why: String) -> Item {
        Item::Unreadable { kind: self.kind, why }
    }

    fn timestamp(&mut self, raw: u32) -> Result<Option<Timestamp>, RtspError> {
        let (first, last) = self.time.unwrap_or((raw, raw.into()));
        let step = i64::from(raw.wrapping_sub(last as u32).cast_signed());
        if let Some(seconds) = self.quirks.max_timestamp_jump_s
            && !(0..=i64::from(seconds.get()).saturating_mul(self.clock_rate.get().into())).contains(&step)
        {
            return Err(RtspError::Faulty(
                "has a clock that jumps: take max_timestamp_jump_s out of its quirks".to_owned(),
            ));
        }
        let time = last.saturating_add(step);
        self.time = Some((first, time));
        Ok(Timestamp::new(time, self.clock_rate, first))
    }

    fn depacketize(&mut self, packet: &Packet, items: &mut VecDeque<Item>) -> Result<(), RtspError> {
        let Packet { mark, sequence, ssrc, lost, ref payload, .. } = *packet;
        self.lost_packets = self.lost_packets.saturating_add(lost.into());
        if let (Some(replay), Some(stamp)) = (&mut self.replay, packet.stamp) {
            replay.note(packet.timestamp, stamp);
        }
        let Some(timestamp) = self.timestamp(packet.timestamp)? else { return Ok(()) };
        if self.skipping.take() == Some(packet.timestamp) {
            self.skipping = (!mark).then_some(packet.timestamp);
            return Ok(());
        }
        self.pending_bytes += payload.len() + PACKET_OVERHEAD_BYTES;
        if self.pending_bytes > FRAME_BYTES_MAX {
            return Err(RtspError::Faulty(format!(
                "has sent no end of a frame in {} MiB",
                FRAME_BYTES_MAX >> 20
            )));
        }
        if self.kind != TrackKind::Video && self.pending_bytes > MESSAGE_BYTES_MAX {
            self.restart();
            self.skipping = (!mark).then_some(packet.timestamp);
            items.push_back(self.unreadable(format!("a message is longer than {MESSAGE_BYTES_MAX} bytes")));
            return Ok(());
        }
        // Cameras fill pauses with empty packets.
        if payload.is_empty() && lost == 0 {
            return Ok(());
        }
        // retina adds losses up in 16 bits, so it learns only whether there was one.
        let loss = u16::from(lost > 0 && self.lost_packets < u16::MAX.into());
        let meta = PacketMeta {
            ctx: PacketContext::dummy(),
            stream_id: 0,
            timestamp,
            sequence_number: sequence,
            ssrc,
            mark,
            loss,
        };
        let pushed = self.buffer.push(&mut self.depacketizer, meta, payload);
        // A packet may have completed a frame before it turned out to be bad.
        while let Some(pulled) = self.depacketizer.pull() {
            match pulled {
                Ok(item) => self.deliver(item, packet.arrival, items),
                Err(error) => items.push_back(self.unreadable(format!("{error:?}"))),
            }
        }
        items.extend(pushed.err().map(|why| self.unreadable(why)));
        Ok(())
    }

    fn dated(&mut self, time: Timestamp, arrival: ArrivalTime) -> ArrivalTime {
        let Some(replay) = &mut self.replay else { return arrival };
        let wall = replay.date(time.timestamp() as u32, self.clock_rate).unwrap_or(UnixMicros::MIN);
        ArrivalTime { wall, ..arrival }
    }

    fn deliver(&mut self, item: CodecItem, arrival: ArrivalTime, items: &mut VecDeque<Item>) {
        self.pending_bytes = 0;
        let lost_packets = std::mem::take(&mut self.lost_packets);
        match item {
            CodecItem::VideoFrame(frame) => {
                if let (Some(codec), Some(ParametersRef::Video(found))) =
                    (self.codec, self.depacketizer.parameters())
                    && (!std::mem::replace(&mut self.has_parameters, true) || frame.has_new_parameters())
                {
                    items.push_back(Item::Parameters(parameters::video(codec, found)));
                }
                let (time, key) = (frame.timestamp(), frame.is_random_access_point());
                // Without parameter sets no decoder can use it.
                let data = if self.has_parameters { frame.into_data().into() } else { Bytes::new() };
                let (pts_90k, rtp) = (rescale(time, VIDEO_TIMESCALE), time.timestamp() as u32);
                let arrival = self.dated(time, arrival);
                let frame = VideoFrame { pts_90k, rtp, key, data, arrival, sender_report: self.report };
                items.push_back(Item::Picture(Picture { frame, lost_packets }));
            }
            CodecItem::AudioFrame(frame) => {
                let arrival = self.dated(frame.timestamp(), arrival);
                let Some(ParametersRef::Audio(found)) = self.depacketizer.parameters() else { return };
                let (pts, data) =
                    (rescale(frame.timestamp(), found.clock_rate()), Bytes::copy_from_slice(frame.data()));
                items.push_back(Item::Audio(AudioFrame { pts, data, arrival }));
            }
            CodecItem::MessageFrame(message) => {
                let content_type = content_type(&self.media.encoding).unwrap_or_default();
                items.push_back(Item::Metadata {
                    arrival,
                    content_type,
                    body: Bytes::copy_from_slice(message.data()),
                });
            }
            _ => {}
        }
    }
}

/// For `tests/fuzz`: the input is the RTP and RTCP packets of a replay, each after a byte for its length. Returns whether a
/// picture got a time.
pub fn fuzz_replay(mut input: &[u8]) -> bool {
    let media = Media { kind: "video".to_owned(), encoding: "h264".to_owned(), ..Media::default() };
    let Ok(mut track) = Track::new(&media, Quirks::default()) else { return false };
    track.replay = Some(ReplayTimes::default());
    let (mut items, arrival) = (VecDeque::new(), ArrivalTime { wall: UnixMicros::MIN, boot_us: 0 });
    while let Some((length, rest)) = input.split_first()
        && let Some((packet, rest)) = rest.split_at_checked((*length).into())
        && track.rtp(Bytes::copy_from_slice(packet), arrival, &mut items).is_ok()
    {
        input = rest;
    }
    track.finish(&mut items);
    items
        .iter()
        .any(|item| matches!(item, Item::Picture(picture) if picture.frame.arrival.wall.is_plausible()))
}

/// The time since the track's first packet, in units of `1/rate` s, rounded down.
fn rescale(time: Timestamp, rate: u32) -> i64 {
    let scaled = (i128::from(time.elapsed()) * i128::from(rate)).div_euclid(time.clock_rate().get().into());
    i64::try_from(scaled).unwrap_or(if scaled < 0 { i64::MIN } else { i64::MAX })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn times(clock_rate: u32, raw: &[u32]) -> Vec<i64> {
        let media =
            Media { kind: "video".to_owned(), encoding: "h264".to_owned(), clock_rate, ..Media::default() };
        let mut track = Track::new(&media, Quirks::default()).unwrap();
        raw.iter().map(|raw| rescale(track.timestamp(*raw).unwrap().unwrap(), VIDEO_TIMESCALE)).collect()
    }

    #[test]
    fn times_count_from_the_first_packet_and_never_wrap() {
        assert_eq!(times(90_000, &[0xffff_ff00, 0x100, 0xffff_fe00, 0x200]), [0, 0x200, -0x100, 0x300]);
    }

    #[test]
    fn other_clock_rates_are_rescaled() {
        assert_eq!(times(1000, &[5, 1005]), [0, 90_000]);
        assert_eq!(times(1_000_000, &[5, 4]), [0, -1], "rounds down on both sides of zero");
    }
}
