//! One RTP stream for each track of a feed, whose numbers go on across changes of recorder, gaps and seeks.

use std::sync::Arc;
use std::time::{Duration, Instant};

use media::{AudioCodec, AudioTrack, VideoCodec};
use playback::feed::{FeedFrame, Tracks};
use wire::UnixMicros;

use super::burst::{Burst, BurstWriter, Header, Source};
use super::description::{Description, Format, Track};
use super::error::RtpError;
use super::timeline::{Mode, Timeline, ticks};
use super::{jpeg, payload, rtcp};

/// Sound that begins within this many ticks of where the last ended follows it without a seam. Times are rounded twice.
const ROUNDING_TICKS: i64 = 2;

/// One frame. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Packets {
    pub track: Track,
    /// Can a viewer begin here? Never true for sound.
    pub key: bool,
    /// Earlier sender reports don't hold for this frame, so new ones should go before it.
    pub is_jump: bool,
    pub first_sequence: u16,
    pub timestamp: u32,
    /// When to send it, counted from the first picture. It never goes back within a track.
    pub at: Duration,
    pub recorded: UnixMicros,
    pub burst: Burst,
    format: Arc<Format>,
}

impl Packets {
    /// Can a client that was given this description decode them? Pictures bring their parameters along, sound doesn't.
    pub fn fit(&self, description: &Description) -> bool {
        description
            .format(self.track)
            .is_some_and(|format| self.track == Track::Video || *format == self.format)
    }
}

pub struct Packetizer {
    description: Description,
    audio: Option<AudioTrack>,
    timeline: Timeline,
    /// By [`Track::index`].
    sources: [Source; 2],
    /// In ticks: when the last sound began and ended.
    last_sound: Option<std::ops::Range<i64>>,
    /// In microseconds: when it began, unless the feed has started anew since.
    sound_of_run: Option<i64>,
}

impl Packetizer {
    /// `tracks` are those of the feed's first start. `random` chooses SSRCs, and first sequence numbers and timestamps.
    pub fn new(tracks: &Tracks, mode: Mode, random: [u8; 16]) -> Result<Self, RtpError> {
        let random = u128::from_be_bytes(random);
        let source = |track: Track| {
            let bits = random >> (32 * track.index());
            Source {
                ssrc: (random >> 96) as u32 ^ track.index() as u32,
                next_sequence: (bits >> 64) as u16 & 0x7fff,
                first_timestamp: bits as u32,
                packets: 0,
                payload_bytes: 0,
            }
        };
        Ok(Self {
            description: Description::of(tracks)?,
            audio: tracks.audio.clone(),
            timeline: Timeline::new(mode),
            sources: Track::ALL.map(source),
            last_sound: None,
            sound_of_run: None,
        })
    }

    /// Takes a later start of the feed, or the first of another feed after a seek. After an error, the session must end.
    pub fn start(&mut self, tracks: &Tracks) -> Result<(), RtpError> {
        let (from, to) = (self.description.codec(), tracks.video.codec);
        if from != to {
            return Err(RtpError::CodecChanged { from, to });
        }
        let description = Description::of(tracks)?;
        if description.audio != self.description.audio {
            self.last_sound = None;
        }
        (self.description, self.audio) = (description, tracks.audio.clone());
        self.sound_of_run = None;
        self.timeline.start();
        Ok(())
    }

    /// As of the latest start.
    pub fn description(&self) -> &Description {
        &self.description
    }

    /// `now` measures live breaks. After an error the feed can go on, and no sequence number is missing.
    pub fn video(&mut self, frame: &FeedFrame, now: Instant) -> Result<Packets, RtpError> {
        let (track, format) = (Track::Video, self.description.video.clone());
        let mut timeline = self.timeline;
        let place = timeline.picture(frame, now);
        let source = &mut self.sources[track.index()];
        let first_sequence = source.next_sequence;
        let header = header(track, source, &format, ticks(place.shown, format.clock_rate));
        let sets = if frame.key { &self.description.parameter_sets[..] } else { &[] };
        let mut out = BurstWriter::new(source, header, sets.len() + frame.data.len());
        match self.description.codec() {
            VideoCodec::Mjpeg => jpeg::send(&mut out, &frame.data)?,
            codec @ (VideoCodec::H264 | VideoCodec::H265) => {
                payload::nal_units(&mut out, codec, sets, &frame.data)?
            }
        }
        self.timeline = timeline;
        Ok(Packets {
            track,
            key: frame.key,
            is_jump: place.is_jump,
            first_sequence,
            timestamp: header.timestamp,
            at: Duration::from_micros(place.decoded.unsigned_abs()),
            recorded: place.recorded,
            burst: out.finish(),
            format,
        })
    }

    /// `None` for sound that is invalid, has no pictures around it, or lies before what has been sent.
    pub fn audio(&mut self, frame: &FeedFrame) -> Option<Packets> {
        let (track, format) = (Track::Audio, self.description.audio.clone()?);
        let audio = self.audio.as_ref().filter(|_| !frame.data.is_empty())?;
        let at = self.timeline.sound(frame.recorded)?;
        let begin = match (ticks(at, format.clock_rate), &self.last_sound) {
            (begin, Some(last)) if (begin - last.end).abs() <= ROUNDING_TICKS => last.end,
            // A recording overlaps its sound to keep it in step. Only after a start can an overlap be the same sound again.
            (begin, Some(last)) if self.sound_of_run.is_some_and(|before| before < at) => {
                begin.max(last.start + 1)
            }
            (begin, Some(last)) if begin <= last.start.midpoint(last.end) => return None,
            (begin, _) => begin,
        };
        let source = &mut self.sources[track.index()];
        let first_sequence = source.next_sequence;
        let header = header(track, source, &format, begin);
        let mut out = BurstWriter::new(source, header, frame.data.len());
        match audio.codec {
            AudioCodec::Aac { .. } => payload::aac(&mut out, &frame.data).ok()?,
            AudioCodec::Alaw | AudioCodec::Ulaw => payload::g711(&mut out, audio.channels, &frame.data),
            AudioCodec::Opus => payload::opus(&mut out, &frame.data).ok()?,
        }
        self.sound_of_run = Some(at);
        self.last_sound = Some(begin..begin + i64::from(audio.duration_of(&frame.data)));
        Some(Packets {
            track,
            key: false,
            is_jump: false,
            first_sequence,
            timestamp: header.timestamp,
            at: Duration::from_micros(at.unsigned_abs()),
            recorded: frame.recorded,
            burst: out.finish(),
            format,
        })
    }

    pub fn ssrc(&self, track: Track) -> u32 {
        self.sources[track.index()].ssrc
    }

    pub fn next_sequence(&self, track: Track) -> u16 {
        self.sources[track.index()].next_sequence
    }

    /// A track's timestamp at a frame's [`Packets::at`], for `RTP-Info`. `None` if there is no such track at present.
    pub fn timestamp_at(&self, track: Track, at: Duration) -> Option<u32> {
        let ticks = ticks(i64::try_from(at.as_micros()).ok()?, self.description.format(track)?.clock_rate);
        Some(self.sources[track.index()].first_timestamp.wrapping_add(ticks as u32))
    }

    /// A sender report, which says when the latest picture was recorded. It goes on the track's RTCP channel or port.
    pub fn report(&self, track: Track) -> Burst {
        Burst::of_one(track.usual_channel() + 1, &self.compound(track))
    }

    /// A last report with BYE.
    pub fn goodbye(&self, track: Track) -> Burst {
        let compound = [self.compound(track), rtcp::goodbye(&self.sources[track.index()])].concat();
        Burst::of_one(track.usual_channel() + 1, &compound)
    }

    fn compound(&self, track: Track) -> Vec<u8> {
        let moment = self.timeline.latest().and_then(|place| {
            let timestamp = self.timestamp_at(track, Duration::from_micros(place.decoded.unsigned_abs()))?;
            Some(rtcp::Moment { recorded: place.reported, timestamp })
        });
        rtcp::report(&self.sources[track.index()], moment, self.ssrc(Track::Video))
    }
}

fn header(track: Track, source: &Source, format: &Format, ticks: i64) -> Header {
    let timestamp = source.first_timestamp.wrapping_add(ticks as u32);
    Header { channel: track.usual_channel(), payload_type: format.payload_type, timestamp }
}
