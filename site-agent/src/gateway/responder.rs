//! Signs the nonces that hub nodes send through a gateway.
//!
//! The UDP port is open only at this machine's address in the cameras' network. It takes one kind of datagram, from
//! private addresses, and its answer says nothing but that the recorder is running.

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};

use recorder::recording::virtual_server::StreamStatuses;
use service::workers::{Task, Workers};
use tokio::net::UdpSocket;
use tokio::sync::watch;
use wire::gateway::{CHALLENGE_BYTES, CameraList, Nonce};
use wire::proto::LivenessProof;
use wire::{SiteId, UnixMicros};

use super::key::SigningKey;
use crate::heartbeats::SimulatedFailures;

/// The same everywhere, for the sake of firewall rules. Gateways learn the port from the camera list.
pub(super) const PORT: u16 = 7445;
/// Twice what a gateway relays for the largest hub.
const PROOFS_PER_SOURCE_AND_SECOND: u32 = 72;
/// Addresses that get proofs within one second.
const SOURCES_MAX: usize = 16;
/// A proof keeps the standby from taking over, so a recorder that has stored nothing for this long gives none.
const IDLE_MAX: Duration = Duration::from_secs(30);

/// Answers challenges until it is dropped.
pub(super) struct Responder {
    pub(super) address: SocketAddr,
    _task: Task,
}

pub(super) struct Prover {
    pub(super) site: SiteId,
    pub(super) key: watch::Receiver<Option<Arc<SigningKey>>>,
    pub(super) statuses: Arc<StreamStatuses>,
    pub(super) drill: watch::Receiver<SimulatedFailures>,
}

impl Responder {
    /// Takes any free port if the preferred one is in use.
    pub(super) async fn start(preferred: SocketAddr, prover: Prover, workers: &Workers) -> io::Result<Self> {
        let socket = match UdpSocket::bind(preferred).await {
            Err(error) if error.kind() == io::ErrorKind::AddrInUse => {
                UdpSocket::bind((preferred.ip(), 0)).await?
            }
            bound => bound?,
        };
        let address = socket.local_addr()?;
        tracing::info!(%address, "listening on UDP for health checks from the hub, relayed by this site's gateways");
        let task =
            workers.keep_running_as_task("liveness responder", (prover, socket), |(prover, socket), _| {
                Box::pin(prover.serve(socket))
            });
        Ok(Self { address, _task: task })
    }
}

impl Prover {
    /// Reads as fast as it can, so that a flood from one device doesn't crowd out the gateway's datagrams.
    async fn serve(&self, socket: &UdpSocket) {
        let mut limits = ProofLimits::new(wire::clock::now());
        // One more, so that a longer datagram isn't cut to the right length.
        let mut datagram = [0; CHALLENGE_BYTES + 1];
        loop {
            if let Ok((length, from)) = socket.recv_from(&mut datagram).await
                && let Some(proof) =
                    self.answer(wire::clock::now(), &mut limits, from.ip(), &datagram[..length])
            {
                // The hub node asks again.
                let _ = socket.send_to(&proof.to_datagram(), from).await;
            }
        }
    }

    fn answer(
        &self,
        now: Instant,
        limits: &mut ProofLimits,
        from: IpAddr,
        datagram: &[u8],
    ) -> Option<LivenessProof> {
        let nonce =
            Nonce::from_datagram(datagram).filter(|_| is_private(from) && limits.admits(now, from))?;
        let stored = self.statuses.snapshot().values().filter_map(|stream| stream.last_durable_us).collect();
        if !limits.is_recording(now, stored) || self.drill.borrow().heartbeats {
            return None;
        }
        Some(LivenessProof::sign(&self.site, &self.key.borrow().as_ref()?.key, nonce))
    }
}

struct ProofLimits {
    second_began: Instant,
    proofs_this_second: BTreeMap<IpAddr, u32>,
    /// The last stored frame of each stream, and when they were first seen.
    progress: (Vec<UnixMicros>, Instant),
}

impl ProofLimits {
    fn new(now: Instant) -> Self {
        Self { second_began: now, proofs_this_second: BTreeMap::new(), progress: (Vec::new(), now) }
    }

    fn admits(&mut self, now: Instant, source: IpAddr) -> bool {
        let proofs = &mut self.proofs_this_second;
        if now.saturating_duration_since(self.second_began) >= Duration::from_secs(1) {
            self.second_began = now;
            proofs.clear();
        }
        if proofs.len() >= SOURCES_MAX && !proofs.contains_key(&source) {
            return false;
        }
        let count = proofs.entry(source).or_default();
        *count = count.saturating_add(1);
        *count <= PROOFS_PER_SOURCE_AND_SECOND
    }

    fn is_recording(&mut self, now: Instant, stored: Vec<UnixMicros>) -> bool {
        if stored != self.progress.0 {
            self.progress = (stored, now);
        }
        now.saturating_duration_since(self.progress.1) < IDLE_MAX
    }
}

/// This machine's private address in a network of listed cameras, where a gateway has to be too.
pub(super) fn address_towards_cameras(list: &CameraList) -> Option<IpAddr> {
    let cameras = list.streams.values().filter(|stream| is_private(stream.address.ip()));
    let nearest = cameras.min_by_key(|stream| stream.mac.is_none())?;
    // Connecting a UDP socket selects a route, and sends nothing.
    let socket = std::net::UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0)).ok()?;
    socket.connect(nearest.address).ok()?;
    Some(socket.local_addr().ok()?.ip()).filter(|ip| is_private(*ip))
}

fn is_private(ip: IpAddr) -> bool {
    matches!(ip, IpAddr::V4(ip) if ip.is_private())
}

#[cfg(test)]
mod tests {
    use wire::gateway::RecorderKey;

    use super::*;

    #[test]
    fn proofs_are_rate_limited_per_address_and_need_a_working_recorder() {
        let (site, key) = (SiteId::new("shop-1").unwrap(), RecorderKey::from_seed(&[1; 32]));
        let (public, drill) = (key.public(), watch::Sender::<SimulatedFailures>::default());
        let key =
            watch::channel(Some(Arc::new(SigningKey { key: Arc::new(key), successions: Vec::new() }))).1;
        let prover = Prover { site: site.clone(), key, statuses: Arc::default(), drill: drill.subscribe() };
        let nonce = Nonce([7; 16]);
        let start = wire::clock::now();
        let mut limits = ProofLimits::new(start);
        let mut ask =
            |now, from: &str| prover.answer(now, &mut limits, from.parse().unwrap(), &nonce.to_datagram());
        let (gateway, camera) = ("192.168.1.30", "192.168.1.20");

        assert_eq!((0..1_000).filter_map(|_| ask(start, camera)).count(), 72);
        assert_eq!(ask(start, gateway).unwrap().verify(&site, &public), Ok(nonce));
        assert_eq!(ask(start, "203.0.113.9"), None);
        drill.send_modify(|simulated| simulated.heartbeats = true);
        assert_eq!(ask(start, gateway), None);
        drill.send_modify(|simulated| simulated.heartbeats = false);
        assert!(ask(start + IDLE_MAX / 2, camera).is_some());
        assert_eq!(ask(start + IDLE_MAX, gateway), None, "nothing was stored");
        assert!(limits.is_recording(start + IDLE_MAX, vec![UnixMicros(1)]));
    }
}
