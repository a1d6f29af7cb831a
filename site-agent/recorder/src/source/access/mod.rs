//! Access to cameras: allowed addresses, login limits, tunnels.

pub(crate) mod address;
pub(crate) mod login_limiter;
pub(crate) mod tunnel;

pub use address::{AddressError, AllowedAddresses, own_addresses};
pub use login_limiter::{FailedLoginLimit, LoginLimiter};
