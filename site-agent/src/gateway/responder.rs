//! Signs the nonces that hub nodes send through a gateway.
//!
//! The UDP port is open only at this machine's address in the cameras' network. It takes one kind of datagram, from
//! private addresses, and its answer says nothing but that the recorder is running.

use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use recorder::virtual_server::StreamStatuses;
use tokio::net::UdpSocket;
use tokio::sync::watch;
use tokio_util::task::AbortOnDropHandle;
use wire::SiteId;
use wire::gateway::{CHALLENGE_BYTES, CameraList, Nonce};
use wire::proto::{LivenessProof, RecordingState};

use super::key::SigningKey;
use crate::heartbeats::SimulatedFailures;

/// The same everywhere, for the sake of firewall rules. Gateways learn the port from the camera list.
pub(super) const PORT: u16 = 7445;
/// The pause after each datagram, so that a flood can't take the processor from the recorders.
const PAUSE: Duration = Duration::from_millis(1);

/// Answers challenges until it is dropped.
pub(super) struct Responder {
    pub(super) address: SocketAddr,
    _task: AbortOnDropHandle<()>,
}

pub(super) struct Prover {
    pub(super) site: SiteId,
    pub(super) key: watch::Receiver<Option<Arc<SigningKey>>>,
    pub(super) statuses: Arc<StreamStatuses>,
    pub(super) drill: watch::Receiver<SimulatedFailures>,
}

impl Responder {
    /// Takes any free port if the preferred one is in use.
    pub(super) async fn start(preferred: SocketAddr, prover: Prover) -> io::Result<Self> {
        let socket = match UdpSocket::bind(preferred).await {
            Err(error) if error.kind() == io::ErrorKind::AddrInUse => {
                UdpSocket::bind((preferred.ip(), 0)).await?
            }
            bound => bound?,
        };
        let address = socket.local_addr()?;
        tracing::info!(%address, "Answering the challenges that this site's gateways relay (UDP)");
        Ok(Self { address, _task: AbortOnDropHandle::new(tokio::spawn(prover.serve(socket))) })
    }
}

impl Prover {
    async fn serve(self, socket: UdpSocket) {
        // One more, so that a longer datagram isn't cut to the right length.
        let mut datagram = [0; CHALLENGE_BYTES + 1];
        loop {
            if let Ok((length, from)) = socket.recv_from(&mut datagram).await
                && let Some(proof) = self.answer(from.ip(), &datagram[..length])
            {
                // The hub node asks again.
                let _ = socket.send_to(&proof.to_datagram(), from).await;
            }
            tokio::time::sleep(PAUSE).await;
        }
    }

    fn answer(&self, from: IpAddr, datagram: &[u8]) -> Option<LivenessProof> {
        let nonce = Nonce::from_datagram(datagram).filter(|_| is_private(from))?;
        if self.drill.borrow().heartbeats || self.has_no_working_disk() {
            return None;
        }
        Some(LivenessProof::sign(&self.site, &self.key.borrow().as_ref()?.key, nonce))
    }

    /// A proof keeps the standby from taking over, so a recorder that stores nothing gives none.
    fn has_no_working_disk(&self) -> bool {
        let streams = self.statuses.snapshot();
        let any = |state| streams.values().any(|stream| stream.state == state);
        !any(RecordingState::Recording) && (any(RecordingState::DiskFull) || any(RecordingState::DiskFailed))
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
    fn only_neighbours_get_a_proof_and_nobody_during_a_drill() {
        let (site, key) = (SiteId::new("shop-1").unwrap(), RecorderKey::from_seed(&[1; 32]));
        let (public, drill) = (key.public(), watch::Sender::<SimulatedFailures>::default());
        let key = watch::channel(Some(Arc::new(SigningKey { key, successions: Vec::new() }))).1;
        let prover = Prover { site: site.clone(), key, statuses: Arc::default(), drill: drill.subscribe() };
        let nonce = Nonce([7; 16]);
        let ask = |from: &str| prover.answer(from.parse().unwrap(), &nonce.to_datagram());

        assert_eq!(ask("192.168.1.9").unwrap().verify(&site, &public), Ok(nonce));
        assert_eq!(ask("203.0.113.9"), None);
        drill.send_modify(|simulated| simulated.heartbeats = true);
        assert_eq!(ask("192.168.1.9"), None);
    }
}
