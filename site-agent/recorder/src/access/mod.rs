//! Access to cameras: allowed addresses, login limits, and ONVIF requests.

pub(crate) mod address;
pub(crate) mod log_ins;
pub(crate) mod onvif;
pub(crate) mod tunnel;

pub use address::{AddressError, AddressRange, AllowedAddresses, RangeError};
pub use log_ins::{FailedLoginLimit, LoginLimiter};
pub use onvif::OnvifClient;
