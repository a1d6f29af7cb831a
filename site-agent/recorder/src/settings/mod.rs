//! Settings of cameras and standbys.

mod camera;
pub mod defaults;
pub mod motion_keys;
mod schedule;
pub mod sections;
pub mod standby;
pub mod standby_config;
mod standby_modules;
pub mod urls;

pub use crate::source::stream::{
    AcceptError, CameraMemory, ConfirmError, Credentials, DeviceIdentity, DeviceMacs, Knowledge, Likeness,
    MemoryChanges, Quirks, Stream, StreamFacts, address_of, quirks, uses_tls,
};
pub use camera::Camera;
pub use schedule::Schedule;
pub use standby::{Drills, StandbySettings, StandbyStream, Tier};
pub use standby_config::StandbyConfig;
