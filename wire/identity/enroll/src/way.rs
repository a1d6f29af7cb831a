//! Finds a way to the hub's API for joining: one of its addresses, or a web proxy.

use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, anyhow};
use ureq::config::Config;
use ureq::http::Uri;
use ureq::unversioned::resolver::{ResolvedSocketAddrs, Resolver};
use ureq::unversioned::transport::{
    Buffers, ConnectionDetails, Connector, LazyBuffers, NextTimeout, RustlsConnector, Transport,
};
use ureq::{Agent, Error};
use wire::discover::{ADDRESSES_MAX, look_up_host};
use wire::race::{NEXT_ADDRESS_DELAY, race};
use wire::transport::{Detour, Egress};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(20);
/// The head start of the direct ways, which includes looking up the name.
const PROXY_DELAY: Duration = Duration::from_secs(2);

#[derive(Clone, Debug)]
pub(crate) enum Way {
    Direct(SocketAddr),
    Proxied(Detour),
}

/// Tries a way. It may block.
pub(crate) type Probe<T> = Arc<dyn Fn(&Way) -> Result<T> + Send + Sync>;

impl Way {
    /// The first way on which `probe` succeeds. A connection alone proves nothing, since a firewall may answer in the hub's
    /// place.
    pub(crate) fn find<T: Send + 'static>(
        (host, port): (&str, u16),
        detour: Option<Detour>,
        probe: &Probe<T>,
    ) -> Result<(Self, T)> {
        let group = |detour: Option<Detour>| async move {
            let ways = match detour {
                Some(detour) => vec![Self::Proxied(detour)],
                None => {
                    let found = look_up_host(host, port).await;
                    found.map_err(|why| anyhow!(why))?.into_iter().map(Self::Direct).collect()
                }
            };
            Self::first_of(ways, probe).await
        };
        let mut groups = vec![group(None)];
        groups.extend(detour.map(|detour| group(Some(detour))));
        runtime()?.block_on(race(groups, PROXY_DELAY)).map_err(together)
    }

    async fn first_of<T: Send + 'static>(ways: Vec<Self>, probe: &Probe<T>) -> Result<(Self, T)> {
        let attempts = ways.into_iter().take(ADDRESSES_MAX).map(|way| way.try_with(probe.clone()));
        race(attempts.collect(), NEXT_ADDRESS_DELAY).await.map_err(together)
    }

    /// On a thread that nobody waits for once another way has won.
    async fn try_with<T: Send + 'static>(self, probe: Probe<T>) -> Result<(Self, T)> {
        let (sender, outcome) = tokio::sync::oneshot::channel();
        std::thread::Builder::new().spawn(move || {
            let _ = sender.send(probe(&self).map(|found| (self, found))); // another way may have won
        })?;
        outcome.await.context("try an address")?
    }

    /// All its requests go this way. Certificates are still checked against the URL.
    pub(crate) fn agent(&self, config: Config) -> Agent {
        Agent::with_parts(config, self.clone().chain(RustlsConnector::default()), NoLookup)
    }

    fn open(&self) -> io::Result<TcpStream> {
        let stream = match self {
            Self::Direct(address) => TcpStream::connect_timeout(address, CONNECT_TIMEOUT)
                .map_err(|error| io::Error::other(format!("{address}: {error}")))?,
            Self::Proxied(detour) => runtime()?.block_on(async {
                detour.open(&Egress::default(), CONNECT_TIMEOUT).await.map_err(io::Error::other)?.into_std()
            })?,
        };
        stream.set_nonblocking(false)?;
        stream.set_nodelay(true)?;
        Ok(stream)
    }
}

fn runtime() -> io::Result<tokio::runtime::Runtime> {
    tokio::runtime::Builder::new_current_thread().enable_all().build()
}

fn together(failures: Vec<anyhow::Error>) -> anyhow::Error {
    let mut reasons: Vec<_> = failures.iter().map(|failure| format!("{failure:#}")).collect();
    reasons.dedup();
    anyhow!(reasons.join("; "))
}

impl Connector for Way {
    type Out = Socket;

    fn connect(&self, details: &ConnectionDetails, _: Option<()>) -> Result<Option<Socket>, Error> {
        let buffers =
            LazyBuffers::new(details.config.input_buffer_size(), details.config.output_buffer_size());
        Ok(Some(Socket { stream: self.open()?, buffers }))
    }
}

/// ureq insists on an address, which [`Way`] doesn't use.
#[derive(Debug)]
struct NoLookup;

impl Resolver for NoLookup {
    fn resolve(&self, _: &Uri, _: &Config, _: NextTimeout) -> Result<ResolvedSocketAddrs, Error> {
        let mut addresses = self.empty();
        addresses.push((Ipv4Addr::UNSPECIFIED, 0).into());
        Ok(addresses)
    }
}

#[derive(Debug)]
pub(crate) struct Socket {
    stream: TcpStream,
    buffers: LazyBuffers,
}

impl Transport for Socket {
    fn buffers(&mut self) -> &mut dyn Buffers {
        &mut self.buffers
    }

    fn transmit_output(&mut self, amount: usize, timeout: NextTimeout) -> Result<(), Error> {
        self.stream.set_write_timeout(Some(time_left(timeout)?))?;
        self.stream.write_all(&self.buffers.output()[..amount]).map_err(|error| failure(error, timeout))
    }

    fn await_input(&mut self, timeout: NextTimeout) -> Result<bool, Error> {
        self.stream.set_read_timeout(Some(time_left(timeout)?))?;
        let read = self.stream.read(self.buffers.input_append_buf());
        let amount = read.map_err(|error| failure(error, timeout))?;
        self.buffers.input_appended(amount);
        Ok(amount > 0)
    }

    /// Joining makes three requests, so connections aren't worth keeping.
    fn is_open(&mut self) -> bool {
        false
    }
}

fn time_left(timeout: NextTimeout) -> Result<Duration, Error> {
    Some(*timeout.after).filter(|left| !left.is_zero()).ok_or(Error::Timeout(timeout.reason))
}

fn failure(error: io::Error, timeout: NextTimeout) -> Error {
    match error.kind() {
        io::ErrorKind::WouldBlock | io::ErrorKind::TimedOut => Error::Timeout(timeout.reason),
        _ => error.into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_that_never_answers_does_not_hold_up_the_next() {
        let probe: Probe<u16> = Arc::new(|way: &Way| match way {
            Way::Direct(address) if address.is_ipv4() => Ok(address.port()),
            _ => loop {
                std::thread::park();
            },
        });
        let ways = ["[::1]:1", "127.0.0.1:2"].map(|address| Way::Direct(address.parse().unwrap()));
        assert_eq!(runtime().unwrap().block_on(Way::first_of(ways.into(), &probe)).unwrap().1, 2);
    }
}
