//! Where a WAN is attached: a namespace, an address and a device.

use std::net::Ipv4Addr;

use crate::netns::Netns;

/// One end of a WAN.
#[derive(Clone, Debug)]
pub struct End {
    pub netns: Netns,
    /// Its address; the other end has a route to it.
    pub address: Ipv4Addr,
    /// Name of the TUN device.
    pub device: String,
}

impl End {
    /// Creates an end whose device is named `wan`.
    pub fn new(netns: &str, address: Ipv4Addr) -> Self {
        Self { netns: netns.into(), address, device: "wan".to_owned() }
    }
}
