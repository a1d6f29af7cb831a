//! The payload formats of a feed's tracks, and their SDP.

use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use media::nal::{parameter_sets, unit_type, units};
use media::{AudioCodec, AudioTrack, VIDEO_TIMESCALE, VideoCodec, VideoTrack};
use playback::feed::Tracks;

use super::error::RtpError;

const JPEG_PAYLOAD_TYPE: u8 = 26;
const DYNAMIC_VIDEO_PAYLOAD_TYPE: u8 = 96;
const DYNAMIC_AUDIO_PAYLOAD_TYPE: u8 = 97;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Track {
    Video,
    Audio,
}

impl Track {
    pub const ALL: [Self; 2] = [Self::Video, Self::Audio];

    /// Its place in the SDP, and the number in its control, `trackID=0`.
    pub fn index(self) -> usize {
        match self {
            Self::Video => 0,
            Self::Audio => 1,
        }
    }

    /// The interleaved channel that clients usually choose for its RTP. RTCP has the next one.
    pub fn usual_channel(self) -> u8 {
        match self {
            Self::Video => 0,
            Self::Audio => 2,
        }
    }
}

/// A track as a client knows it.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Format {
    pub(super) payload_type: u8,
    pub(super) clock_rate: u32,
    /// The value of `a=rtpmap`.
    encoding: String,
    /// The value of `a=fmtp`.
    parameters: Option<String>,
}

/// What a client is told about a feed. Cheap to clone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Description {
    codec: VideoCodec,
    /// Each with a four-byte length.
    pub(super) parameter_sets: Bytes,
    pub(super) video: Arc<Format>,
    pub(super) audio: Option<Arc<Format>>,
}

impl Description {
    /// Sound with invalid parameters is left out, so that the pictures still play.
    pub fn of(tracks: &Tracks) -> Result<Self, RtpError> {
        let VideoTrack { codec, sample_entry, .. } = &tracks.video;
        let invalid = || RtpError::Parameters(*codec);
        let parameter_sets = match codec {
            VideoCodec::Mjpeg => Bytes::new(),
            VideoCodec::H264 | VideoCodec::H265 => {
                parameter_sets(*codec, sample_entry).ok_or_else(invalid)?
            }
        };
        let video = Arc::new(video_format(*codec, &parameter_sets).ok_or_else(invalid)?);
        let audio = tracks.audio.as_ref().and_then(audio_format).map(Arc::new);
        Ok(Self { codec: *codec, parameter_sets, video, audio })
    }

    pub fn codec(&self) -> VideoCodec {
        self.codec
    }

    pub fn has(&self, track: Track) -> bool {
        self.format(track).is_some()
    }

    pub(super) fn format(&self, track: Track) -> Option<&Arc<Format>> {
        match track {
            Track::Video => Some(&self.video),
            Track::Audio => self.audio.as_ref(),
        }
    }

    /// Players show `title`. Its control characters become spaces.
    pub fn sdp(&self, title: &str) -> String {
        let title = if title.is_empty() { "-".to_owned() } else { title.replace(char::is_control, " ") };
        let mut sdp = format!(
            "v=0\r\no=- 0 0 IN IP4 127.0.0.1\r\ns={title}\r\nc=IN IP4 0.0.0.0\r\nt=0 0\r\na=control:*\r\n"
        );
        for (track, kind) in [(Track::Video, "video"), (Track::Audio, "audio")] {
            let Some(format) = self.format(track) else { continue };
            let Format { payload_type, encoding, parameters, .. } = &**format;
            sdp += &format!("m={kind} 0 RTP/AVP {payload_type}\r\na=rtpmap:{payload_type} {encoding}\r\n");
            if let Some(parameters) = parameters {
                sdp += &format!("a=fmtp:{payload_type} {parameters}\r\n");
            }
            sdp += &format!("a=control:trackID={}\r\n", track.index());
        }
        sdp
    }
}

/// `None` if a parameter set is missing.
fn video_format(codec: VideoCodec, sets: &[u8]) -> Option<Format> {
    let of_type = |wanted: u8| units(sets).filter(move |set| unit_type(codec, set) == Some(wanted));
    let listed = |wanted: u8| {
        let encoded: Vec<_> = of_type(wanted).map(|set| STANDARD.encode(set)).collect();
        (!encoded.is_empty()).then(|| encoded.join(","))
    };
    let (payload_type, name, parameters) = match codec {
        VideoCodec::H264 => {
            let (profile, sps, pps) = (hex::encode(of_type(7).next()?.get(1..4)?), listed(7)?, listed(8)?);
            let parameters =
                format!("packetization-mode=1;profile-level-id={profile};sprop-parameter-sets={sps},{pps}");
            (DYNAMIC_VIDEO_PAYLOAD_TYPE, "H264", Some(parameters))
        }
        VideoCodec::H265 => {
            let (vps, sps, pps) = (listed(32)?, listed(33)?, listed(34)?);
            (
                DYNAMIC_VIDEO_PAYLOAD_TYPE,
                "H265",
                Some(format!("sprop-vps={vps};sprop-sps={sps};sprop-pps={pps}")),
            )
        }
        VideoCodec::Mjpeg => (JPEG_PAYLOAD_TYPE, "JPEG", None),
    };
    let encoding = format!("{name}/{VIDEO_TIMESCALE}");
    Some(Format { payload_type, clock_rate: VIDEO_TIMESCALE, encoding, parameters })
}

fn audio_format(track: &AudioTrack) -> Option<Format> {
    let (clock_rate, channels) = (track.clock_rate, track.channels);
    if clock_rate == 0 || !(1..=8).contains(&channels) {
        return None;
    }
    // The static payload types stand for 8 kHz and one channel.
    let g711 = |static_type| {
        if (clock_rate, channels) == (8000, 1) { static_type } else { DYNAMIC_AUDIO_PAYLOAD_TYPE }
    };
    let (payload_type, name, parameters) = match &track.codec {
        AudioCodec::Ulaw => (g711(0), "PCMU", None),
        AudioCodec::Alaw => (g711(8), "PCMA", None),
        AudioCodec::Opus => (DYNAMIC_AUDIO_PAYLOAD_TYPE, "opus", Some("sprop-stereo=1".to_owned())),
        AudioCodec::Aac { sample_entry, .. } => {
            let config =
                hex::encode(media::read::aac_config(sample_entry).filter(|config| !config.is_empty())?);
            let parameters = format!(
                "streamtype=5;profile-level-id=1;mode=AAC-hbr;sizelength=13;indexlength=3;indexdeltalength=3;config={config}"
            );
            (DYNAMIC_AUDIO_PAYLOAD_TYPE, "MPEG4-GENERIC", Some(parameters))
        }
    };
    let encoding = match payload_type {
        DYNAMIC_AUDIO_PAYLOAD_TYPE => format!("{name}/{clock_rate}/{channels}"),
        _ => format!("{name}/{clock_rate}"),
    };
    Some(Format { payload_type, clock_rate, encoding, parameters })
}
