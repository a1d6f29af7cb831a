//! What a recorder has found out about a camera's stream.

use std::fmt;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::UnixMicros;
use wire::camera_tls::Fingerprint;
use wire::proto::{self, FrameLossCause};
use wire::text::excerpt;

use super::card::CardStatus;
use super::multicast::MulticastStatus;
use super::other_device::OtherDevice;
use crate::events::DetectorStatus;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct StreamFindings {
    /// Null before the first picture.
    pub video: Option<StreamVideo>,
    /// Null unless the camera keeps losing frames.
    pub frame_loss: Option<FrameLoss>,
    /// The camera shows this certificate instead of the pinned one, and isn't recorded until somebody confirms it.
    #[schema(value_type = Option<String>)]
    pub unconfirmed_certificate: Option<Fingerprint>,
    /// What looks for events in it.
    #[serde(default)]
    pub detectors: Vec<DetectorStatus>,
    /// With a camera's first stream. Null if the recorder doesn't look for a card.
    #[serde(default)]
    pub card: Option<CardStatus>,
    /// Null unless multicast is configured and was tried.
    #[serde(default)]
    pub multicast: Option<MulticastStatus>,
    #[serde(default)]
    pub flaws: StreamFlaws,
    /// When a piece of the recording was last decoded as a trial. Null before the first, and without ffmpeg.
    #[serde(default)]
    #[schema(value_type = Option<i64>)]
    pub decoded_us: Option<UnixMicros>,
}

/// What is wrong with a stream although its pictures are being recorded.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize, ToSchema)]
pub struct StreamFlaws {
    /// Why sound that is asked for isn't recorded.
    pub missing_sound: Option<String>,
    /// Why the latest trial couldn't decode the recording.
    pub unplayable: Option<String>,
    /// With a camera's first stream, until somebody accepts the device or the camera is back.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub other_device: Option<OtherDevice>,
}

impl StreamFlaws {
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

/// As it was received, not as the camera describes it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct StreamVideo {
    /// `H.264`, `H.265` or `MJPEG`.
    pub codec: String,
    pub width: u32,
    pub height: u32,
    /// Null until it is measured, like the rate.
    pub fps: Option<f32>,
    pub rate_bps: Option<u64>,
    /// Whether the packets come over UDP instead of the RTSP connection.
    pub udp: bool,
    /// SHA-256 of the pinned certificate; null without TLS.
    #[schema(value_type = Option<String>)]
    pub certificate: Option<Fingerprint>,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct FrameLoss {
    /// Of the frames of the last five minutes, from 0 to 1.
    pub share: f32,
    /// Of most of them.
    pub cause: LossCause,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum LossCause {
    Network,
    Camera,
    Unreadable,
    Interruptions,
    Recorder,
    #[serde(other)]
    Other,
}

impl LossCause {
    const ON_THE_WIRE: [(Self, FrameLossCause); 5] = [
        (Self::Network, FrameLossCause::Network),
        (Self::Camera, FrameLossCause::Camera),
        (Self::Unreadable, FrameLossCause::Unreadable),
        (Self::Interruptions, FrameLossCause::Interruptions),
        (Self::Recorder, FrameLossCause::Recorder),
    ];

    pub fn description(self) -> &'static str {
        match self {
            Self::Network => "its UDP packets get lost on the way; check cable and switch, or use TCP",
            Self::Camera => {
                "it leaves packets out, as cameras do when they or their network are overloaded; lower its bit rate"
            }
            Self::Unreadable => {
                "it sends packets that aren't valid video; restart it, or change its encoding"
            }
            Self::Interruptions => {
                "its session keeps breaking off; check its power and cable, and who else connects to it"
            }
            Self::Recorder => "the recorder doesn't take them fast enough; check its disk",
            Self::Other => "the site's own status names the cause",
        }
    }
}

impl FrameLoss {
    pub fn percent(&self) -> String {
        format!("{:.*} %", usize::from(self.share < 0.1), self.share * 100.0)
    }
}

/// Without the certificate.
impl fmt::Display for StreamVideo {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}, {}x{}", self.codec, self.width, self.height)?;
        if let Some(fps) = self.fps {
            write!(f, ", {:.*} fps", usize::from(fps < 9.5), fps)?;
        }
        match self.rate_bps {
            Some(bps @ 995_000..) => write!(f, ", {:.1} Mbit/s", bps as f64 / 1e6)?,
            Some(bps) => write!(f, ", {} kbit/s", bps.div_ceil(1000))?,
            None => {}
        }
        f.write_str(if self.udp { ", UDP" } else { self.certificate.map_or("", |_| ", TLS") })
    }
}

impl From<StreamFindings> for proto::StreamFindings {
    fn from(findings: StreamFindings) -> Self {
        let StreamFindings {
            video,
            frame_loss,
            unconfirmed_certificate,
            detectors,
            card,
            multicast,
            flaws,
            decoded_us,
        } = findings;
        let cause = LossCause::ON_THE_WIRE
            .iter()
            .find(|(cause, _)| frame_loss.is_some_and(|loss| loss.cause == *cause));
        let rest = Self {
            unconfirmed_certificate: Fingerprint::to_field(unconfirmed_certificate),
            lost_share: frame_loss.map_or(0.0, |loss| loss.share),
            loss_cause: cause.map_or(0, |(_, cause)| (*cause).into()),
            detectors: DetectorStatus::all_to_proto(detectors),
            card: card.map(Into::into),
            multicast: multicast.map(Into::into),
            missing_sound: flaws.missing_sound.unwrap_or_default(),
            unplayable: flaws.unplayable.unwrap_or_default(),
            other_device: flaws.other_device.map(Into::into),
            decoded_us: decoded_us.map_or(0, |at| at.0),
            ..Self::default()
        };
        let Some(StreamVideo { codec, width, height, fps, rate_bps, udp, certificate }) = video else {
            return rest;
        };
        let (fps, rate_bps, certificate) =
            (fps.unwrap_or(0.0), rate_bps.unwrap_or(0), Fingerprint::to_field(certificate));
        Self { codec, width, height, fps, rate_bps, udp, certificate, ..rest }
    }
}

/// Leaves out what no honest site sends.
impl From<&proto::StreamFindings> for StreamFindings {
    fn from(sent: &proto::StreamFindings) -> Self {
        let cause = LossCause::ON_THE_WIRE.iter().find(|(_, cause)| *cause == sent.loss_cause());
        let cause = cause.map_or(LossCause::Other, |(cause, _)| *cause);
        let said = |text: &str| (!text.is_empty()).then(|| excerpt(text));
        Self {
            video: (!sent.codec.is_empty()).then(|| StreamVideo {
                codec: excerpt(&sent.codec),
                width: sent.width,
                height: sent.height,
                fps: Some(sent.fps).filter(|fps| fps.is_finite() && *fps > 0.0),
                rate_bps: Some(sent.rate_bps).filter(|bps| *bps > 0),
                udp: sent.udp,
                certificate: Fingerprint::from_bytes(&sent.certificate),
            }),
            frame_loss: (sent.lost_share > 0.0).then(|| FrameLoss { share: sent.lost_share.min(1.0), cause }),
            unconfirmed_certificate: Fingerprint::from_bytes(&sent.unconfirmed_certificate),
            detectors: DetectorStatus::all_from_proto(&sent.detectors),
            card: sent.card.as_ref().map(Into::into),
            multicast: sent.multicast.as_ref().map(Into::into),
            flaws: StreamFlaws {
                missing_sound: said(&sent.missing_sound),
                unplayable: said(&sent.unplayable),
                other_device: sent.other_device.as_ref().map(Into::into),
            },
            decoded_us: Some(UnixMicros(sent.decoded_us)).filter(|at| at.0 > 0 && at.is_plausible()),
        }
    }
}
