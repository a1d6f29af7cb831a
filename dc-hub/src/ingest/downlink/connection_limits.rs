//! Limits the number of handshakes, and of connections per certificate.
//!
//! Source addresses can be forged. So when there are many handshakes, clients have to prove their address
//! (QUIC Retry), and each address is limited to a quarter of all handshakes.
//!
//! A late node takes only a few in a second. More would time out and be repeated, and it hears those sites over TLS meanwhile.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use wire::token_bucket::TokenBucket;
use wire::transport::{Carrier, is_on_nodes_lane};

/// Handshakes at the same time. Each takes about 30 kB and a millisecond of CPU time.
const HANDSHAKES_MAX: usize = 1024;
/// With more handshakes than this, clients have to prove their address.
const HANDSHAKES_UNCHECKED: usize = 64;
/// Handshakes from one address. Many sites may share the address of a router.
const PER_ADDRESS_MAX: usize = HANDSHAKES_MAX / 4;
/// A late node begins one handshake in this time, and so many at once.
const LATE_INTERVAL: Duration = Duration::from_millis(100);
const LATE_BURST: u32 = 10;
/// Timeout of a handshake. Sites give up after 5 s.
const HANDSHAKE: Duration = Duration::from_secs(10);
/// Connections with one site's certificate: a session, heartbeats on each path, forwarding for eight
/// colocated sites, and those that are being replaced.
const PER_SITE_MAX: usize = 32;

/// Counts handshakes and connections. Clones share the counters.
#[derive(Clone, Debug, Default)]
pub struct ConnectionLimits(Arc<Mutex<Counts>>);

#[derive(Debug)]
struct Counts {
    handshakes: usize,
    from: BTreeMap<IpAddr, usize>,
    sites: BTreeMap<String, usize>,
    /// The handshakes that a late node may begin.
    while_late: TokenBucket,
}

impl Default for Counts {
    fn default() -> Self {
        let while_late = TokenBucket::full(wire::clock::now(), LATE_BURST, LATE_INTERVAL);
        Self { handshakes: 0, from: BTreeMap::new(), sites: BTreeMap::new(), while_late }
    }
}

/// How to treat a new connection attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Admission {
    Accept,
    /// The client has to prove its address.
    ValidateAddress,
    /// Don't answer: the client repeats its first packet after a second.
    Ignore,
}

/// An accepted connection attempt.
pub(super) struct Handshake {
    incoming: quinn::Incoming,
    _place: ConnectionSlot,
}

/// Counts as used until it is dropped.
#[derive(Debug)]
pub(super) struct ConnectionSlot(ConnectionLimits, SlotKind);

#[derive(Debug)]
enum SlotKind {
    Handshake(IpAddr),
    Site(String),
}

impl ConnectionLimits {
    /// Accepts a connection attempt if the limits allow it.
    pub(super) fn admit(&self, incoming: quinn::Incoming, is_late: bool) -> Option<Handshake> {
        let from = network(incoming.remote_address().ip());
        // TCP has proved the address of a tunnel.
        let is_proved =
            incoming.remote_address_validated() || Carrier::of(incoming.remote_address()) == Carrier::Tcp;
        let verdict = match is_late && !is_on_nodes_lane(&incoming) {
            true => self.0.lock().verdict_while_late(wire::clock::now(), from, is_proved),
            false => self.0.lock().verdict(from, is_proved),
        };
        match verdict {
            Admission::Accept => {
                let place = self.enter(SlotKind::Handshake(from));
                return Some(Handshake { incoming, _place: place });
            }
            Admission::ValidateAddress => drop(incoming.retry()), // it can't be one that was checked already
            Admission::Ignore => incoming.ignore(),
        }
        None
    }

    /// Registers a connection with a site's certificate; `None` if there are too many. Each certificate is counted
    /// separately, so that a stolen machine can't use up the connections of its replacement.
    pub(super) fn connect(&self, site: &str, issued: wire::UnixMicros) -> Option<ConnectionSlot> {
        let certificate = format!("{site} {issued}");
        let connections = self.0.lock().sites.get(&certificate).copied().unwrap_or(0);
        (connections < PER_SITE_MAX).then(|| self.enter(SlotKind::Site(certificate)))
    }

    fn enter(&self, counted: SlotKind) -> ConnectionSlot {
        let mut counts = self.0.lock();
        match &counted {
            SlotKind::Handshake(from) => {
                counts.handshakes += 1;
                *counts.from.entry(*from).or_default() += 1;
            }
            SlotKind::Site(site) => *counts.sites.entry(site.clone()).or_default() += 1,
        }
        drop(counts);
        ConnectionSlot(self.clone(), counted)
    }
}

impl Counts {
    fn verdict(&self, from: IpAddr, checked: bool) -> Admission {
        match () {
            () if self.handshakes >= HANDSHAKES_UNCHECKED && !checked => Admission::ValidateAddress,
            () if self.handshakes >= HANDSHAKES_MAX => Admission::Ignore,
            () if self.from.get(&from).is_some_and(|own| *own >= PER_ADDRESS_MAX) => Admission::Ignore,
            () => Admission::Accept,
        }
    }

    /// Forged addresses must not use up the few handshakes that there is time for.
    fn verdict_while_late(&mut self, now: Instant, from: IpAddr, checked: bool) -> Admission {
        match self.verdict(from, checked) {
            _ if !checked => Admission::ValidateAddress,
            Admission::Accept if !self.while_late.try_take(now) => Admission::Ignore,
            verdict => verdict,
        }
    }
}

impl Drop for ConnectionSlot {
    fn drop(&mut self) {
        let mut counts = self.0.0.lock();
        match &self.1 {
            SlotKind::Handshake(from) => {
                counts.handshakes -= 1;
                leave(&mut counts.from, from);
            }
            SlotKind::Site(site) => leave(&mut counts.sites, site),
        }
    }
}

fn leave<K: Ord>(counts: &mut BTreeMap<K, usize>, key: &K) {
    if let Some(count) = counts.get_mut(key) {
        *count -= 1;
        if *count == 0 {
            counts.remove(key);
        }
    }
}

impl Handshake {
    pub(super) fn remote_address(&self) -> std::net::SocketAddr {
        self.incoming.remote_address()
    }

    pub(super) async fn finish(self) -> Result<quinn::Connection, quinn::ConnectionError> {
        tokio::time::timeout(HANDSHAKE, self.incoming).await.unwrap_or(Err(quinn::ConnectionError::TimedOut))
    }
}

/// IPv6 addresses are counted by /64 network.
fn network(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(address) => input::address::machine_network(address).addr().into(),
        address @ IpAddr::V4(_) => address,
    }
}

#[cfg(test)]
mod tests {
    use hub_fixtures::authority::Authority;
    use wire::transport::{
        Protocol, QuicHandle, TransportSettings, bind_hub_endpoint, connect_node, quic_config,
    };

    use super::*;

    fn address(n: u8) -> IpAddr {
        IpAddr::from([10, 0, 0, n])
    }

    #[test]
    fn addresses_are_checked_once_many_handshakes_are_under_way() {
        let limits = ConnectionLimits::default();
        let verdict = |n, checked| limits.0.lock().verdict(address(n), checked);
        let mut places: Vec<_> = Vec::new();
        while verdict(1, false) == Admission::Accept {
            places.push(limits.enter(SlotKind::Handshake(address(1))));
        }
        assert_eq!((places.len(), verdict(1, false)), (HANDSHAKES_UNCHECKED, Admission::ValidateAddress));
        for n in 1.. {
            if verdict(n, true) == Admission::Ignore && verdict(n + 1, true) == Admission::Ignore {
                break;
            }
            while verdict(n, true) == Admission::Accept {
                places.push(limits.enter(SlotKind::Handshake(address(n))));
            }
            assert!(places.len() <= usize::from(n) * PER_ADDRESS_MAX, "one address has more than its places");
        }
        assert_eq!(places.len(), HANDSHAKES_MAX);
        drop(places);
        assert_eq!(verdict(1, false), Admission::Accept);
        assert!(limits.0.lock().from.is_empty());
    }

    #[test]
    fn a_late_node_takes_ten_handshakes_a_second_from_proved_addresses() {
        let mut counts = Counts::default();
        for second in 0..3 {
            let now = wire::clock::now() + Duration::from_secs(2 * second);
            assert_eq!(counts.verdict_while_late(now, address(2), false), Admission::ValidateAddress);
            let verdicts = (0..100).map(|_| counts.verdict_while_late(now, address(1), true));
            assert_eq!(verdicts.filter(|verdict| *verdict == Admission::Accept).count(), 10);
        }
    }

    #[tokio::test]
    async fn under_load_a_client_connects_after_address_validation() {
        let (authority, settings) = (Authority::generate(), TransportSettings::default());
        let quic: QuicHandle = tokio::runtime::Handle::current().into();
        let [hub, caller] = ["hub-1", "hub-2"].map(|name| authority.hub(name));
        let config = quic_config(&caller, Protocol::Node, &settings).unwrap();
        let [hub, caller] = [hub, caller].map(|identity| {
            bind_hub_endpoint(([127, 0, 0, 1], 0).into(), &identity, &settings, &quic).unwrap()
        });
        let limits = ConnectionLimits::default();
        let _others: Vec<_> =
            (0..HANDSHAKES_UNCHECKED).map(|_| limits.enter(SlotKind::Handshake(address(1)))).collect();
        let accept = async {
            let first = limits.admit(hub.accept().await.unwrap(), false);
            assert!(first.is_none(), "nothing is kept of one who has not shown where he is");
            let second = limits.admit(hub.accept().await.unwrap(), false).expect("he has shown it");
            second.finish().await.unwrap()
        };
        let dial = connect_node(&caller, config, (Some("hub-1"), hub.local_addr().unwrap()), HANDSHAKE);
        let (accepted, dialled) = tokio::join!(accept, dial);
        assert_eq!(accepted.remote_address(), caller.local_addr().unwrap());
        drop(dialled.unwrap());
    }

    #[test]
    fn one_certificate_has_only_so_many_connections() {
        let limits = ConnectionLimits::default();
        let [stolen, replacement] = [1, 2].map(wire::UnixMicros);
        let places: Vec<_> = std::iter::from_fn(|| limits.connect("shop-1", stolen)).collect();
        assert_eq!(places.len(), PER_SITE_MAX);
        assert!(limits.connect("shop-2", stolen).is_some());
        assert!(limits.connect("shop-1", replacement).is_some());
        drop(places);
        assert!(limits.connect("shop-1", stolen).is_some());
    }

    #[test]
    fn a_network_of_ipv6_counts_as_one_address() {
        let [one, other] = ["2001:db8::1", "2001:db8::ffff:1"].map(|text| network(text.parse().unwrap()));
        assert_eq!(one, other);
        assert_eq!(network("::ffff:10.0.0.1".parse().unwrap()), address(1));
    }
}
