//! Connections to one address of a name, and the question whether the node there can serve.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use std::{fmt, io};

use ureq::config::{Config, ConfigBuilder};
use ureq::http::Uri;
use ureq::tls::TlsConfig;
use ureq::typestate::AgentScope;
use ureq::unversioned::resolver::{DefaultResolver, ResolvedSocketAddrs, Resolver};
use ureq::unversioned::transport::{
    Buffers, ConnectionDetails, Connector, DefaultConnector, NextTimeout, RustlsConnector, TcpConnector,
    Transport,
};
use ureq::{Agent, Error};

const CONNECT: Duration = Duration::from_secs(10);
/// For connecting, the handshake and `/readyz`, if there are other nodes to go to.
const ALIVE_WITHIN: Duration = Duration::from_secs(3);
/// After this long without data, the node is asked whether it is still there.
const SUSPICIOUS: Duration = Duration::from_secs(2);

/// What all connections of a client have in common.
pub(super) struct Dialer {
    pub(super) base: String,
    pub(super) tls: TlsConfig,
    /// A request fails if no data arrives for this long.
    pub(super) silence: Duration,
}

impl fmt::Debug for Dialer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.base)
    }
}

impl Dialer {
    fn config(&self) -> ConfigBuilder<AgentScope> {
        Agent::config_builder()
            .timeout_per_read(Some(self.silence))
            .http_status_as_error(false)
            .max_redirects(0)
            // The token is for the daemon only.
            .proxy(None)
            .tls_config(self.tls.clone())
    }

    /// At most 16.
    pub(super) fn addresses(&self) -> Result<Vec<SocketAddr>, Error> {
        let uri: Uri = self.base.parse().map_err(|_| Error::BadUri(self.base.clone()))?;
        let found =
            DefaultResolver::default().resolve(&uri, &self.config().build(), NextTimeout::default())?;
        Ok(found.to_vec())
    }

    /// For whichever address of the name accepts a connection.
    pub(super) fn agent(&self) -> Agent {
        self.config().timeout_connect(Some(CONNECT)).build().into()
    }

    /// For one of several nodes. A slow answer is awaited only as long as the node shows that it is alive.
    pub(super) fn agent_for(self: &Arc<Self>, address: SocketAddr) -> Agent {
        let watch = Watch { dialer: self.clone(), address };
        let connector = ().chain(TcpConnector::default()).chain(watch).chain(RustlsConnector::default());
        Agent::with_parts(
            self.config().timeout_connect(Some(ALIVE_WITHIN)).build(),
            connector,
            Pinned(address),
        )
    }

    /// A proxy may not pass `/readyz` on, so any answer but a server's error counts as yes.
    pub(super) fn is_ready(&self, address: SocketAddr) -> Result<bool, Error> {
        let config = self.config().timeout_global(Some(ALIVE_WITHIN)).build();
        let agent = Agent::with_parts(config, DefaultConnector::new(), Pinned(address));
        Ok(!agent.get(format!("{}/readyz", self.base)).call()?.status().is_server_error())
    }
}

/// The certificate is still checked against the name.
#[derive(Debug)]
struct Pinned(SocketAddr);

impl Resolver for Pinned {
    fn resolve(&self, _: &Uri, _: &Config, _: NextTimeout) -> Result<ResolvedSocketAddrs, Error> {
        let mut addresses = self.empty();
        addresses.push(self.0);
        Ok(addresses)
    }
}

#[derive(Clone, Debug)]
struct Watch {
    dialer: Arc<Dialer>,
    address: SocketAddr,
}

impl<In: Transport> Connector<In> for Watch {
    type Out = Watched<In>;

    fn connect(&self, _: &ConnectionDetails, chained: Option<In>) -> Result<Option<Self::Out>, Error> {
        Ok(chained.map(|socket| Watched { socket, watch: self.clone() }))
    }
}

/// A machine that is paused or has lost its network closes no connection.
#[derive(Debug)]
struct Watched<T> {
    socket: T,
    watch: Watch,
}

impl<T: Transport> Transport for Watched<T> {
    fn buffers(&mut self) -> &mut dyn Buffers {
        self.socket.buffers()
    }

    fn transmit_output(&mut self, amount: usize, timeout: NextTimeout) -> Result<(), Error> {
        self.socket.transmit_output(amount, timeout)
    }

    fn await_input(&mut self, timeout: NextTimeout) -> Result<bool, Error> {
        let (timeout, began) = (timeout.for_read(), wire::clock::now());
        loop {
            let left = timeout.after.saturating_sub(began.elapsed());
            // A handshake has a short limit of its own.
            let is_last = left <= ALIVE_WITHIN;
            let after = if is_last { left } else { SUSPICIOUS };
            match self.socket.await_input(NextTimeout { after: after.into(), ..timeout }) {
                Err(Error::Timeout(_)) if !is_last => {}
                other => return other,
            }
            if self.watch.dialer.is_ready(self.watch.address).is_err() {
                let why = format!("the node at {} has stopped answering", self.watch.address.ip());
                return Err(io::Error::new(io::ErrorKind::ConnectionAborted, why).into());
            }
        }
    }

    fn is_open(&mut self) -> bool {
        self.socket.is_open()
    }
}
