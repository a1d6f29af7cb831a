//! The validated settings of a camera, with defaults filled in.

use std::sync::Arc;

use retention::plan::RetentionPolicy;

use super::Schedule;
use crate::onvif::OnvifClient;
use crate::source::access::AllowedAddresses;
use crate::source::device::{CameraDevice, DeviceRegistry};
use crate::source::stream::{CameraMemory, Knowledge, Stream};

#[derive(Clone, Debug, PartialEq)]
pub struct Camera {
    /// Stays the same when the camera is replaced.
    pub id: String,
    /// For display.
    pub name: String,
    /// Whether audio is recorded.
    pub audio: bool,
    /// Whether ONVIF metadata is recorded as events.
    pub metadata: bool,
    pub analysis: modules::Analysis,
    /// Cameras with a higher priority come first if not all can be recorded.
    pub priority: u8,
    /// Whether the camera supports only one client at a time.
    pub single_session: bool,
    /// Used to request keyframes.
    pub onvif: Option<Arc<OnvifClient>>,
    /// Whether to subscribe to the events of that service.
    pub onvif_events: bool,
    /// Whether gaps are filled from the camera's memory card. Needs `onvif` and a second session.
    pub card: bool,
    /// For cameras of another site, empty until this machine's operator has allowed addresses.
    pub addresses: AllowedAddresses,
    pub devices: Arc<DeviceRegistry>,
    /// Overrides the archive's retention.
    pub keep: Option<RetentionPolicy>,
    /// `None`: it is always recorded.
    pub schedule: Option<Schedule>,
    /// At least one; the first is the main stream.
    pub streams: Vec<Stream>,
}

impl Camera {
    /// The device that serves its main stream.
    pub fn device(&self) -> Option<CameraDevice> {
        Some(self.devices.of(self.streams.first()?, &self.addresses))
    }

    /// Shares what this machine has learnt from cameras.
    pub fn attach(&mut self, devices: &Arc<DeviceRegistry>, memory: &CameraMemory) {
        self.devices = devices.clone();
        self.streams.iter_mut().for_each(|stream| stream.knowledge = Knowledge::Own(memory.clone()));
    }
}
