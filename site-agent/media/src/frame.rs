//! The input: video and audio frames, their tracks and arrival times.

use bytes::Bytes;
use wire::UnixMicros;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum VideoCodec {
    /// H.264 / AVC. Samples are NAL units with four-byte lengths.
    H264,
    /// H.265 / HEVC. Samples are NAL units with four-byte lengths.
    H265,
    /// Samples are JPEG files, and all are keyframes.
    Mjpeg,
}

impl VideoCodec {
    /// As people know it.
    pub fn name(self) -> &'static str {
        match self {
            Self::H264 => "H.264",
            Self::H265 => "H.265",
            Self::Mjpeg => "MJPEG",
        }
    }
}

/// The parameters of a video track. When they change, a new segment begins.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VideoTrack {
    pub codec: VideoCodec,
    /// The complete `avc1`, `hvc1` or `mp4v` sample entry box, including parameter sets.
    pub sample_entry: Bytes,
    /// RFC 6381, for example `avc1.42c01f`.
    pub rfc6381: String,
    /// In pixels, as displayed.
    pub width: u16,
    /// In pixels, as displayed.
    pub height: u16,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AudioCodec {
    /// AAC, in raw access units.
    Aac {
        /// The complete `mp4a` sample entry box.
        sample_entry: Bytes,
        /// Samples per access unit: 1024 or 960.
        frame_length: u32,
    },
    /// G.711 A-law, 8 bit (`alaw` in MP4).
    Alaw,
    /// G.711 µ-law, 8 bit (`ulaw` in MP4).
    Ulaw,
    /// A sample is one packet.
    Opus,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AudioTrack {
    pub codec: AudioCodec,
    /// Samples per second, which is also the time base of the track.
    pub clock_rate: u32,
    /// 1 or 2; up to 8 with AAC.
    pub channels: u16,
    /// RFC 6381, for example `mp4a.40.2`. Empty if the codec has no such name.
    pub rfc6381: String,
}

impl AudioTrack {
    /// How long a sample of this track plays, in units of its clock rate. At least 1.
    pub fn duration_of(&self, sample: &[u8]) -> u32 {
        let duration = match self.codec {
            AudioCodec::Aac { frame_length, .. } => frame_length,
            AudioCodec::Alaw | AudioCodec::Ulaw => {
                u32::try_from(sample.len() / usize::from(self.channels.max(1))).unwrap_or(u32::MAX)
            }
            AudioCodec::Opus => opus_duration(sample),
        };
        duration.max(1)
    }
}

/// From the packet's table of contents (RFC 6716, 3.1), in 1/48,000 s.
fn opus_duration(packet: &[u8]) -> u32 {
    let Some(first) = packet.first() else { return 0 };
    let frame = match usize::from(first >> 3) {
        speech @ 0..12 => [480, 960, 1920, 2880][speech % 4],
        hybrid @ 12..16 => [480, 960][hybrid % 2],
        music => [120, 240, 480, 960][music % 4],
    };
    let counted = packet.get(1).map_or(0, |count| u32::from(count & 0x3f));
    frame * [1, 2, 2, counted][usize::from(first & 3)]
}

/// The arrival time of a frame, by two clocks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ArrivalTime {
    pub wall: UnixMicros,
    /// Microseconds since boot. This clock never jumps.
    pub boot_us: u64,
}

/// The wall clock counts as adjusted if it has deviated this much from the clock since boot. Smaller steps
/// only shift arrival times slightly.
const CLOCK_STEP_MIN_US: u64 = 500_000;

impl ArrivalTime {
    /// How far the wall clock was set forward since `earlier`, in microseconds. `None` if it wasn't
    /// adjusted.
    pub fn clock_step_since(self, earlier: Self) -> Option<i64> {
        let step = self.booted().saturating_sub(earlier.booted());
        (step.unsigned_abs() >= CLOCK_STEP_MIN_US).then_some(step)
    }

    /// The same moment by the wall clock as it was set at `other`.
    #[must_use]
    pub fn rebase_on_clock_of(self, other: Self) -> Self {
        let since_boot = i64::try_from(self.boot_us).unwrap_or(i64::MAX);
        Self { wall: UnixMicros(other.booted().saturating_add(since_boot)), ..self }
    }

    /// When the machine booted, by the wall clock. It only changes when the clock is adjusted.
    fn booted(self) -> i64 {
        self.wall.0.saturating_sub(i64::try_from(self.boot_us).unwrap_or(i64::MAX))
    }
}

/// The last RTCP sender report, which contains the camera's wall clock.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SenderReport {
    /// NTP time, 32.32 fixed point.
    pub ntp: u64,
    /// The RTP time at the same moment.
    pub rtp: u32,
}

impl SenderReport {
    /// The camera's wall clock at an RTP time near the report's.
    pub fn ntp_at(self, rtp: u32, clock_rate: u32) -> u64 {
        let ticks = i64::from(rtp.wrapping_sub(self.rtp).cast_signed());
        self.ntp.wrapping_add_signed((ticks << 32) / i64::from(clock_rate.max(1)))
    }
}

/// One coded frame.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VideoFrame {
    /// Presentation time in 1/90,000 s, from an arbitrary origin. Unwrapped, so it doesn't jump at 2³².
    pub pts_90k: i64,
    /// The RTP time as received.
    pub rtp: u32,
    /// Is it a keyframe?
    pub key: bool,
    /// NAL units with four-byte lengths.
    pub data: Bytes,
    /// When its last packet arrived.
    pub arrival: ArrivalTime,
    /// The last sender report before it arrived.
    pub sender_report: Option<SenderReport>,
}

/// One audio access unit (AAC) or packet (G.711, Opus).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AudioFrame {
    /// Presentation time in units of the track's clock rate, from an arbitrary origin.
    pub pts: i64,
    pub data: Bytes,
    pub arrival: ArrivalTime,
    /// When it was taken according to its track's last sender report, as an NTP time.
    pub reported_ntp: Option<u64>,
}
