//! Receives a camera's streams over RTSP.
//!
//! [`run`] keeps one stream of one camera connected and converts what it receives to [`CameraEvent`]s.
//!
//! Guarantees:
//! - Frames are delivered only between [`CameraEvent::Connected`] and [`CameraEvent::Down`], in the order in which the
//!   camera sent them.
//! - A refused password isn't retried fast enough to trigger a camera's lockout.
//! - No event and no log line contains credentials.
//!
//! **Backpressure.** A slow receiver of events makes this task wait, and meanwhile it reads nothing from the camera. It
//! buffers the frames of one reading; the rest is in the kernel's receive buffer, after which TCP flow
//! control stops the camera. Most cameras then drop frames ([`CameraEvent::FramesLost`]), or close the session after
//! about a minute without keep-alives ([`CameraEvent::Down`]). Waiting never counts as silence of the camera.

mod backoff;
mod comeback;
mod connect;
mod failure;
mod identity;
mod losses;
mod meter;
mod multicast;
mod observer;
mod prepare;
mod receive;
mod run;
mod sample;
mod site_line;
mod sound_watch;
mod standstill;
mod transit;
mod udp_fallback;

use std::net::SocketAddr;
use std::sync::Arc;

use api::status::OtherDevice;
use bytes::Bytes;
use media::{ArrivalTime, AudioFrame, AudioTrack, VideoFrame, VideoTrack};
use tokio::sync::Notify;
use url::Url;
use wire::gateway::MacAddress;
use wire::proto::GapCause;

use crate::onvif::Service;
use crate::settings::{Camera, Schedule};
use crate::source::stream::quirks::Transport;
use crate::source::stream::{Quirks, Stream, uses_tls};

pub use crate::onvif::OnvifClient;
#[doc(hidden)]
pub use crate::onvif::detections::fuzz_detections;
#[doc(hidden)]
pub use crate::onvif::fuzz_response_parsers as fuzz_onvif_response;
pub use crate::onvif::{
    Device, DeviceCamera, DeviceStreams, InspectError, RestartAnswer, VideoFormat, discover, inspect,
};
pub use crate::source::access::tunnel::{ByteStream, TunnelDialer};
pub use crate::source::access::{AddressError, AllowedAddresses, own_addresses};
pub use crate::source::device::{CameraDevice, DeviceRegistry, FailedLoginLimit, RoomFor};
pub use crate::source::rtsp::MulticastSession;
pub(crate) use crate::source::rtsp::arrival_now;
#[doc(hidden)]
pub use crate::source::rtsp::{fuzz_group, fuzz_track};
pub use failure::CameraFailureKind;
pub use input::address_range::AddressRange;
pub(crate) use observer::Metadata;
pub use observer::StreamObserver;
pub use prepare::{CameraUnavailable, DescribedSession, prepare, test_stream, until_described};
pub use run::{run, run_reconfigurable};
pub use sample::{StreamSample, sample};
pub use site_line::{LineFault, LineState, SiteLine};
pub use transit::StreamDelivery;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CameraEvent {
    /// Frames with these parameters follow. Sent before the first frame of a session, and again before a keyframe
    /// at which they change.
    Connected {
        video: VideoTrack,
        /// Present if audio is requested and available.
        audio: Option<AudioTrack>,
        /// Whether a new session has started. Timestamps then start at zero again.
        new_session: bool,
        /// `None` through a tunnel.
        source: Option<Arc<StreamEndpoint>>,
    },
    Video(VideoFrame),
    Audio(AudioFrame),
    /// A message of the camera's ONVIF metadata. The first ones, which describe the initial state, may come before
    /// [`CameraEvent::Connected`].
    Metadata {
        arrival: ArrivalTime,
        /// `application/xml`, unless the camera compresses it.
        content_type: &'static str,
        body: Bytes,
    },
    /// Frames are missing between the last one and the next. Frames before the next keyframe may be damaged.
    FramesLost {
        detail: String,
    },
    /// There are no frames for the time between the last one and the next, which becomes a gap.
    Skipped {
        detail: &'static str,
    },
    /// From now on the pictures count as another device's than the camera's, or no longer.
    Device {
        other: Option<OtherDevice>,
        /// It follows from the answer of the running session's device, so it also holds for that session's earlier frames.
        is_of_session: bool,
    },
    /// No frames until the next `Connected`. Sent again only if the reason changes.
    Down {
        /// `CameraDown`, `CameraRefused`, `Unsupported` or `NotScheduled`; `LostPackets` if the site's line is down.
        cause: GapCause,
        /// More specific than `cause`.
        problem: CameraFailureKind,
        /// What happened, at which URL, and what to do. Never contains credentials.
        detail: String,
    },
}

/// Where a session's pictures come from.
#[derive(Clone, PartialEq, Eq)]
pub struct StreamEndpoint {
    pub url: Url,
    pub address: SocketAddr,
    /// `None` unless the camera is in a network of this machine.
    pub mac: Option<MacAddress>,
}

/// Without the URL, in which some cameras expect a password.
impl std::fmt::Debug for StreamEndpoint {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("StreamEndpoint").field("address", &self.address).finish_non_exhaustive()
    }
}

/// What to receive from a camera.
#[derive(Clone, Debug)]
pub struct CameraSessionOptions {
    pub stream: Stream,
    /// Whether to receive audio.
    pub audio: bool,
    /// Whether to receive ONVIF metadata.
    pub metadata: bool,
    /// Used to request a keyframe when a session starts.
    pub onvif: Option<Arc<OnvifClient>>,
    /// Whether its recorder subscribes to the events of that service.
    pub onvif_events: bool,
    /// Whether it is the camera's first stream.
    pub is_main: bool,
    /// Whether the stream is only tried. The camera is then left as it was.
    pub is_trial: bool,
    /// Outside it, the camera has no session.
    pub schedule: Option<Schedule>,
    pub addresses: AllowedAddresses,
    pub devices: Arc<DeviceRegistry>,
    /// Seed for the random delays between attempts.
    pub seed: u64,
    /// Ends such a delay, except after a refused login: another client has freed the camera's session.
    pub connect_now: Arc<Notify>,
    pub observer: Arc<StreamObserver>,
}

/// Asks the stream's device to restart, through ONVIF.
pub async fn restart_device(camera: &CameraSessionOptions) -> RestartAnswer {
    crate::onvif::restart(camera.onvif()).await
}

impl CameraSessionOptions {
    pub fn of(camera: &Camera, stream: &Stream) -> Self {
        Self {
            stream: stream.clone(),
            audio: camera.audio,
            metadata: camera.metadata,
            onvif: camera.onvif.clone(),
            onvif_events: camera.onvif_events,
            is_main: camera.streams.first().is_some_and(|main| main.id == stream.id),
            is_trial: false,
            schedule: camera.schedule.clone(),
            addresses: camera.addresses.clone(),
            devices: camera.devices.clone(),
            seed: wire::clock::seed(),
            connect_now: Arc::default(),
            observer: Arc::default(),
        }
    }

    pub(crate) fn device(&self) -> CameraDevice {
        self.devices.of(&self.stream, &self.addresses)
    }

    /// Says why, if the camera isn't to be recorded now.
    pub(crate) fn pause(&self) -> Option<String> {
        self.schedule.as_ref().filter(|schedule| !schedule.records_now()).map(Schedule::why_not_recorded)
    }

    /// How the camera must be treated, by its configuration and its model.
    fn quirks(&self) -> Quirks {
        let model = self.onvif.as_ref().and_then(|onvif| onvif.model()).unwrap_or_default();
        let quirks = self.stream.quirks.with_model_defaults(&model);
        // A tunnel carries nothing but the RTSP connection.
        if self.addresses.tunnels().is_some() {
            Quirks { transport: Transport::Tcp, ..quirks }
        } else if self.stream.memory().is_none() && self.may_change_to_udp() && self.stream.facts().udp_only {
            // A standby goes by the site's experience.
            Quirks { transport: Transport::Udp, ..quirks }
        } else {
            quirks
        }
    }

    /// Returns whether UDP may take the place of TCP. TLS wouldn't protect it, and a tunnel doesn't carry it.
    fn may_change_to_udp(&self) -> bool {
        self.stream.quirks.transport == Transport::Tcp
            && !uses_tls(&self.stream.url)
            && self.addresses.tunnels().is_none()
    }

    /// Returns the same options with another transport.
    fn with_transport(&self, transport: Transport) -> Arc<Self> {
        let mut changed = self.clone();
        changed.stream.quirks.transport = transport;
        Arc::new(changed)
    }

    fn onvif(&self) -> Option<Service<'_>> {
        let onvif = self.onvif.as_ref()?;
        Some(Service { onvif, stream: &self.stream, addresses: &self.addresses })
    }

    /// Whether this is equal to `other` in everything that matters to the camera.
    pub(crate) fn is_equivalent(&self, other: &Self) -> bool {
        self.can_continue(other)
            && self.stream.has_same_access(&other.stream)
            && self.devices == other.devices
            && self.onvif == other.onvif
            && self.schedule == other.schedule
            && (self.onvif_events, self.is_main) == (other.onvif_events, other.is_main)
    }

    /// Whether a session that was started for `before` can continue.
    fn can_continue(&self, before: &Self) -> bool {
        let what = |task: &Self| (task.audio, task.metadata, task.stream.quirks);
        let place = (&self.stream.url, &self.addresses) == (&before.stream.url, &before.addresses);
        place && what(self) == what(before)
    }
}
