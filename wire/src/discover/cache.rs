//! The last good answer of DNS, and where it outlives the process.

use std::fmt::Debug;
use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use super::HubAddress;
use crate::time::UnixMicros;

/// Unchanged addresses are only saved again after this time, to spare flash cards. So the saved time is about right.
const REWRITE_AFTER: Duration = Duration::from_secs(3600);

/// Persistent storage for the last good answer.
pub trait AddressCache: Debug + Send + Sync {
    /// `None` unless an answer for this hub was saved.
    fn load(&self, hub: &HubAddress) -> Option<DnsAnswer>;

    fn save(&self, hub: &HubAddress, answer: &DnsAnswer) -> io::Result<()>;
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DnsAnswer {
    /// When DNS answered, by the wall clock.
    pub at: UnixMicros,
    /// In the order in which they are dialled.
    pub addresses: Vec<SocketAddr>,
}

impl DnsAnswer {
    /// The order of addresses is random each time and doesn't matter.
    pub(super) fn needs_saving(&self, saved: &Self) -> bool {
        let sorted = |addresses: &[SocketAddr]| {
            let mut addresses = addresses.to_vec();
            addresses.sort_unstable();
            addresses
        };
        sorted(&self.addresses) != sorted(&saved.addresses) || self.at.since(saved.at) >= REWRITE_AFTER
    }
}
