//! A till that shares the shop's line, and times a small packet to the datacenter twenty times a second.

use std::collections::BTreeMap;
use std::net::UdpSocket;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use testbed::rig::{Daemon, LanHost, wait_until};
use wan::netns::Netns;
use wire::UnixMicros;
use wire::clock::wall;

use crate::series::quantile;

/// It differs from the time between frames, so that the packets meet every phase of them.
const INTERVAL: Duration = Duration::from_millis(47);
/// The delay of a lost packet, which is TCP's first timeout.
const LOST: Duration = Duration::from_secs(1);
const IDLE_PACKETS: usize = 10;

/// The till and the bank that it sends to. Their threads end when this is dropped.
pub(super) struct Till {
    /// The delay of each packet, by when it was sent. It is `None` until the packet arrives.
    delays: Arc<Mutex<BTreeMap<UnixMicros, Option<Duration>>>>,
    idle: Duration,
}

impl Till {
    /// Measures the idle line first, so call it before the site sends.
    pub(super) fn open(host: &LanHost, node: &Daemon) -> anyhow::Result<Self> {
        let bank = node.beside_api(|| Ok(UdpSocket::bind((node.address(), 0))?))?;
        bank.set_read_timeout(Some(LOST))?;
        let socket = Netns::Named(host.namespace.clone()).inside(|| UdpSocket::bind((host.address, 0)))??;
        socket.connect(bank.local_addr()?)?;
        let mut till = Self { delays: Arc::default(), idle: Duration::ZERO };
        let sent = Arc::downgrade(&till.delays);
        std::thread::spawn(move || {
            while let Some(delays) = sent.upgrade() {
                let now = wall();
                // A packet that can't be sent counts as lost.
                let _ = socket.send(&now.0.to_be_bytes());
                delays.lock().entry(now).or_default();
                drop(delays);
                std::thread::sleep(INTERVAL);
            }
        });
        let arrived = Arc::downgrade(&till.delays);
        std::thread::spawn(move || {
            loop {
                let mut packet = [0; 8];
                let received = bank.recv(&mut packet).map(|_| wall());
                let Some(delays) = arrived.upgrade() else { return };
                if let Ok(now) = received {
                    let sent = UnixMicros(i64::from_be_bytes(packet));
                    delays.lock().insert(sent, Some(now.since(sent)));
                }
            }
        });
        wait_until("the till reaches the datacenter", 20 * LOST, || {
            Ok(till.delays.lock().values().flatten().count() >= IDLE_PACKETS)
        })?;
        let idle = till.delays.lock().values().flatten().min().copied();
        till.idle = idle.unwrap_or_default();
        Ok(till)
    }

    /// The 95th percentile of the delay beyond that of the idle line. Packets that may still be on their way are left out.
    pub(super) fn added_ms_p95(&self, period: &Range<UnixMicros>) -> f64 {
        let end = period.end.min(wall() - LOST).max(period.start);
        let added = |delay: &Option<Duration>| delay.map_or(LOST, |delay| delay.saturating_sub(self.idle));
        let mut added_ms = Vec::from_iter(
            self.delays.lock().range(period.start..end).map(|(_, delay)| added(delay).as_secs_f64() * 1e3),
        );
        quantile(&mut added_ms, 0.95)
    }
}
