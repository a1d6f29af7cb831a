//! Access to cameras: allowed addresses and tunnels.

pub(crate) mod address;
pub(crate) mod tunnel;

pub use address::{AddressError, AllowedAddresses, own_addresses};
