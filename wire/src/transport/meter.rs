//! Counts what connections put on a line, in both directions and with headers, as a provider bills it.
//!
//! UDP is counted exactly. The kernel doesn't show TCP's packets, so their headers and acknowledgements are estimated, and
//! repeated ones are missed.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

/// IPv4 and TCP with timestamps.
const TCP_HEADERS: usize = 52;
const TCP_SEGMENT: usize = 1448;
/// The header, type and tag of a record of TLS 1.3.
const TLS_RECORD: usize = 22;
/// Opening and closing a TCP connection with a certificate chain from each side.
const TLS_HANDSHAKE: usize = 4000;

/// Clones count together.
#[derive(Clone, Debug, Default)]
pub struct ByteMeter(Arc<AtomicU64>);

/// A reading is no part of the settings that it travels with.
impl PartialEq for ByteMeter {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for ByteMeter {}

impl ByteMeter {
    /// The bytes since the last call.
    pub fn take(&self) -> u64 {
        self.0.swap(0, Relaxed)
    }

    fn add(&self, bytes: usize) {
        self.0.fetch_add(bytes as u64, Relaxed);
    }

    /// `bytes` of payload, in datagrams of at most `each`.
    pub(super) fn add_udp(&self, peer: SocketAddr, bytes: usize, each: usize) {
        let headers = if peer.ip().to_canonical().is_ipv4() { 28 } else { 48 };
        self.add(bytes + headers * bytes.div_ceil(each.max(1)));
    }

    /// One read or write. Every second segment is acknowledged, and so is the last.
    pub(super) fn add_tls(&self, bytes: usize) {
        if bytes > 0 {
            let segments = (bytes + TLS_RECORD).div_ceil(TCP_SEGMENT);
            self.add(bytes + TLS_RECORD + TCP_HEADERS * (segments + segments.div_ceil(2)));
        }
    }

    pub(super) fn add_tls_handshake(&self) {
        self.add(TLS_HANDSHAKE);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_datagram_of_a_batch_is_counted_with_its_headers() {
        let meter = ByteMeter::default();
        for (peer, bytes) in
            [("192.0.2.1:1", 2584), ("[::ffff:192.0.2.1]:1", 2584), ("[2001:db8::1]:1", 2644)]
        {
            meter.add_udp(peer.parse().unwrap(), 2500, 1200);
            assert_eq!(meter.take(), bytes, "{peer}");
        }
    }
}
