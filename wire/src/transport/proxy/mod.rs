//! Opens TCP connections to the hub through a web proxy, with `CONNECT` (RFC 9110, 9.3.6).
//!
//! The proxy is asked for the hub by name, since its rules usually list names, and since a shop may have no other DNS.

mod answer;

use std::fmt;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use input::proxy::{ProxyUrl, is_excepted};
use parking_lot::Mutex;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use super::egress::Egress;
use crate::clock;
use crate::discover::{ADDRESSES_MAX, DnsConfig, HubAddress};
use crate::race::{NEXT_ADDRESS_DELAY, race};

pub use answer::{Answer as ProxyAnswer, Refusal as ProxyRefusal};

/// A refused request isn't repeated for this long. Several connections dial every second, which would flood the proxy's log.
const REFUSAL_LIFETIME: Duration = Duration::from_secs(5);

/// It contains neither the login nor any text that the proxy has sent.
#[derive(Clone, Debug, thiserror::Error)]
#[error("the proxy {proxy} doesn't connect to {target}: {why}")]
pub struct ProxyError {
    proxy: String,
    target: String,
    why: String,
}

#[derive(Debug)]
pub struct Proxy {
    url: ProxyUrl,
    no_proxy: String,
    /// Those within [`REFUSAL_LIFETIME`].
    refusals: Mutex<Vec<(Instant, ProxyError)>>,
}

impl PartialEq for Proxy {
    fn eq(&self, other: &Self) -> bool {
        (&self.url, &self.no_proxy) == (&other.url, &other.no_proxy)
    }
}

impl Eq for Proxy {}

impl Proxy {
    /// `no_proxy` lists the hosts for which it isn't used, as the environment variable does.
    pub fn new(url: ProxyUrl, no_proxy: &str) -> Arc<Self> {
        Arc::new(Self { url, no_proxy: no_proxy.to_owned(), refusals: Mutex::default() })
    }

    pub fn url(&self) -> &ProxyUrl {
        &self.url
    }

    /// `None` for this machine, and for a host that is excepted.
    pub fn detour(self: &Arc<Self>, host: &str, port: u16) -> Option<Detour> {
        let name = host.trim_end_matches('.').to_ascii_lowercase();
        let is_here =
            name == "localhost" || name.ends_with(".localhost") || host.parse().is_ok_and(is_this_machine);
        let is_used = !is_here && !is_excepted(&self.no_proxy, host, port);
        is_used.then(|| Detour { proxy: self.clone(), host: host.to_owned(), port })
    }
}

pub(super) fn is_this_machine(ip: IpAddr) -> bool {
    ip.to_canonical().is_loopback() || ip.is_unspecified()
}

/// The way to one host and port through a proxy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Detour {
    proxy: Arc<Proxy>,
    host: String,
    port: u16,
}

impl Detour {
    pub fn port(&self) -> u16 {
        self.port
    }

    /// Whether the proxy decides at which address this ends.
    pub fn is_by_name(&self) -> bool {
        self.host.parse::<IpAddr>().is_err()
    }

    /// Returns a connection whose next byte is the host's.
    pub async fn open(&self, egress: &Egress, limit: Duration) -> Result<TcpStream, ProxyError> {
        if let Some(refusal) = self.recent_refusal() {
            return Err(refusal);
        }
        let asked = tokio::time::timeout(limit, self.ask(egress)).await;
        asked.unwrap_or_else(|_| Err(self.error(format!("it didn't answer within {limit:?}"))))
    }

    pub(super) async fn proxy_address(&self, limit: Duration) -> Result<SocketAddr, ProxyError> {
        let found = tokio::time::timeout(limit, self.proxy_addresses()).await.ok().transpose()?;
        let first = found.and_then(|addresses| addresses.first().copied());
        first.ok_or_else(|| self.error(format!("its name isn't found within {limit:?}")))
    }

    async fn proxy_addresses(&self) -> Result<Vec<SocketAddr>, ProxyError> {
        let url = &self.proxy.url;
        if let Ok(ip) = url.host.parse() {
            return Ok(vec![SocketAddr::new(ip, url.port)]);
        }
        let found = DnsConfig::System.look_up_host(&url.host, url.port).await;
        found.map_err(|why| self.error(format!("its name isn't found ({why})")))
    }

    async fn ask(&self, egress: &Egress) -> Result<TcpStream, ProxyError> {
        let mut attempts = Vec::new();
        for address in self.proxy_addresses().await?.into_iter().take(ADDRESSES_MAX) {
            attempts.push(egress.connect(address));
        }
        let mut stream = race(attempts, NEXT_ADDRESS_DELAY).await.map_err(|failures| {
            let why = failures.first().map(ToString::to_string).unwrap_or_default();
            self.error(format!("it can't be reached ({why})"))
        })?;
        let broken = |error: std::io::Error| self.error(format!("the connection to it broke ({error})"));
        stream.write_all(self.request().as_bytes()).await.map_err(broken)?;
        // A TLS server is silent until it is greeted, so this can't read beyond the proxy's answer.
        let mut received = Vec::with_capacity(512);
        loop {
            if stream.read_buf(&mut received).await.map_err(broken)? == 0 {
                return Err(self.error("it closed the connection without an answer".to_owned()));
            }
            match ProxyAnswer::read(&received) {
                ProxyAnswer::Incomplete => {}
                ProxyAnswer::Connected => return Ok(stream),
                ProxyAnswer::Refused(refusal) => return Err(self.refused(refusal)),
            }
        }
    }

    fn request(&self) -> String {
        let target = self.target();
        let login = self.proxy.url.login().map(|login| BASE64_STANDARD.encode(login));
        let login = login.map(|login| format!("Proxy-Authorization: Basic {login}\r\n")).unwrap_or_default();
        format!("CONNECT {target} HTTP/1.1\r\nHost: {target}\r\nUser-Agent: holdfast\r\n{login}\r\n")
    }

    fn refused(&self, refusal: ProxyRefusal) -> ProxyError {
        let error = self.error(refusal.explain(self.proxy.url.login().is_some(), self.port));
        if refusal.is_by_rule() {
            self.proxy.refusals.lock().push((clock::now(), error.clone()));
        }
        error
    }

    fn recent_refusal(&self) -> Option<ProxyError> {
        let (mut refusals, target) = (self.proxy.refusals.lock(), self.target());
        refusals.retain(|(at, _)| at.elapsed() < REFUSAL_LIFETIME);
        refusals.iter().find(|(_, error)| error.target == target).map(|(_, error)| error.clone())
    }

    fn target(&self) -> String {
        HubAddress::Fixed { host: self.host.clone(), port: self.port }.to_string()
    }

    fn error(&self, why: String) -> ProxyError {
        ProxyError { proxy: self.proxy.url.to_string(), target: self.target(), why }
    }
}

impl fmt::Display for Detour {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} through the proxy {}", self.target(), self.proxy.url)
    }
}
