//! A pair of temporary namespaces for tests.

use std::io;
use std::net::{Ipv4Addr, TcpListener, TcpStream, UdpSocket};
use std::sync::atomic::{AtomicU32, Ordering};

use anyhow::Context;

use crate::end::End;
use crate::netns::{self, OwnedNamespace};
use crate::settings::Settings;
use crate::wan::{Wan, WanError};

/// Two namespaces, removed when it is dropped. Addresses are from the upper half of 198.18.0.0/15, set aside
/// for tests of network devices (RFC 2544).
pub struct Lab {
    // Held to remove the namespaces on drop.
    _made: [OwnedNamespace; 2],
    pub a: End,
    pub b: End,
}

impl Lab {
    /// Creates the namespaces. Requires root.
    pub fn new() -> anyhow::Result<Self> {
        static COUNT: AtomicU32 = AtomicU32::new(0);
        netns::sweep()?;
        let number = COUNT.fetch_add(1, Ordering::Relaxed);
        let names = ["a", "b"].map(|end| format!("hfw-{}-{number}{end}", std::process::id()));
        let made = [OwnedNamespace::new(&names[0])?, OwnedNamespace::new(&names[1])?];
        let a = End::new(&names[0], Ipv4Addr::new(198, 19, 0, 1));
        let b = End::new(&names[1], Ipv4Addr::new(198, 19, 0, 2));
        Ok(Self { _made: made, a, b })
    }

    /// Starts a WAN between the namespaces.
    pub fn start(&self, settings: &Settings) -> Result<Wan, WanError> {
        Wan::start(&self.a, &self.b, settings)
    }

    /// Binds a UDP socket to an ephemeral port at `end`.
    pub fn udp(&self, end: &End) -> anyhow::Result<UdpSocket> {
        let socket = end.netns.inside(|| UdpSocket::bind((end.address, 0)))?.context("bind a socket")?;
        socket
            .set_read_timeout(Some(std::time::Duration::from_millis(1500)))
            .context("set a socket timeout")?;
        Ok(socket)
    }

    /// A connection from A to B.
    pub fn tcp(&self) -> anyhow::Result<(TcpStream, TcpStream)> {
        let listener =
            self.b.netns.inside(|| TcpListener::bind((self.b.address, 0)))?.context("listen at end B")?;
        let address = listener.local_addr().context("get the local address")?;
        let near = self.a.netns.inside(|| TcpStream::connect(address))?.context("connect end A to end B")?;
        let (far, _): (_, _) = listener.accept().context("accept at end B")?;
        let limit = Some(std::time::Duration::from_secs(5));
        let limited: io::Result<()> =
            near.set_write_timeout(limit).and_then(|()| far.set_read_timeout(limit));
        limited.context("set a socket timeout")?;
        Ok((near, far))
    }
}
