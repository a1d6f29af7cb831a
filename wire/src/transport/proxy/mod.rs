//! Opens TCP connections to the hub through a web proxy, with `CONNECT` (RFC 9110, 9.3.6).
//!
//! The proxy is asked for the hub by name, since its rules usually list names, and since a shop may have no other DNS.
//! All connections of a daemon share one [`Proxy`], and with it one `budget` of refused logins.

mod answer;
mod budget;
mod turns;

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
use tokio::time::timeout;

use super::egress::Egress;
use crate::clock;
use crate::discover::{ADDRESSES_MAX, HubAddress, look_up_host};
use crate::race::{NEXT_ADDRESS_DELAY, race};
use budget::LoginBudget;
use turns::Turns;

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
    no_proxy: String,
    account: Mutex<Account>,
    turns: Turns,
}

/// A proxy's URL with its login, and what the proxy has answered to that login.
#[derive(Debug)]
struct Account {
    url: ProxyUrl,
    budget: LoginBudget,
    /// The refusals within [`REFUSAL_LIFETIME`] that the budget doesn't count.
    refusals: Vec<(Instant, ProxyError)>,
}

impl Account {
    fn new(url: ProxyUrl) -> Self {
        Self { url, budget: LoginBudget::default(), refusals: Vec::new() }
    }
}

impl PartialEq for Proxy {
    fn eq(&self, other: &Self) -> bool {
        self.url() == other.url() && self.no_proxy == other.no_proxy
    }
}

impl Eq for Proxy {}

impl Proxy {
    /// `no_proxy` lists the hosts for which it isn't used, as the environment variable does.
    pub fn new(url: ProxyUrl, no_proxy: &str) -> Arc<Self> {
        Arc::new(Self {
            no_proxy: no_proxy.to_owned(),
            account: Mutex::new(Account::new(url)),
            turns: Turns::default(),
        })
    }

    pub fn url(&self) -> ProxyUrl {
        self.account.lock().url.clone()
    }

    /// Takes over the login of `new`, unless that is another proxy. A login that differs is tried at once.
    pub fn adopt_login(&self, new: &Self) {
        let url = new.url();
        let mut account = self.account.lock();
        if account.url.host == url.host && account.url.port == url.port && account.url.login() != url.login()
        {
            *account = Account::new(url);
        }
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
    /// The name or address that the proxy is asked for. IPv6 addresses have no brackets.
    pub fn host(&self) -> &str {
        &self.host
    }

    pub fn port(&self) -> u16 {
        self.port
    }

    /// Whether the proxy decides at which address this ends.
    pub fn is_by_name(&self) -> bool {
        self.host.parse::<IpAddr>().is_err()
    }

    /// Returns a connection whose next byte is the host's. `limit` applies to each step: reaching the proxy, waiting for earlier
    /// requests with the same login, and its answer.
    pub async fn open(&self, egress: &Egress, limit: Duration) -> Result<TcpStream, ProxyError> {
        let silence = || self.error(format!("it didn't answer within {limit:?}"));
        self.check_not_refused()?;
        let stream = timeout(limit, self.reach_proxy(egress)).await.map_err(|_| silence())??;
        let request = async { timeout(limit, self.ask(stream)).await.map_err(|_| silence())? };
        match self.proxy.url().login().is_some() {
            true => self.proxy.turns.run(&self.target(), limit, request).await.ok_or_else(silence)?,
            false => request.await,
        }
    }

    pub(super) async fn proxy_address(&self, limit: Duration) -> Result<SocketAddr, ProxyError> {
        let found = timeout(limit, self.proxy_addresses()).await.ok().transpose()?;
        let first = found.and_then(|addresses| addresses.first().copied());
        first.ok_or_else(|| self.error(format!("its name isn't found within {limit:?}")))
    }

    async fn proxy_addresses(&self) -> Result<Vec<SocketAddr>, ProxyError> {
        let url = self.proxy.url();
        if let Ok(ip) = url.host.parse() {
            return Ok(vec![SocketAddr::new(ip, url.port)]);
        }
        let found = look_up_host(&url.host, url.port).await;
        found.map_err(|why| self.error(format!("its name isn't found ({why})")))
    }

    async fn reach_proxy(&self, egress: &Egress) -> Result<TcpStream, ProxyError> {
        let mut attempts = Vec::new();
        for address in self.proxy_addresses().await?.into_iter().take(ADDRESSES_MAX) {
            attempts.push(egress.connect(address));
        }
        race(attempts, NEXT_ADDRESS_DELAY).await.map_err(|failures| {
            let why = failures.first().map(ToString::to_string).unwrap_or_default();
            self.error(format!("it can't be reached ({why})"))
        })
    }

    async fn ask(&self, mut stream: TcpStream) -> Result<TcpStream, ProxyError> {
        // Another request may have been refused while this one has waited.
        self.check_not_refused()?;
        let url = self.proxy.url();
        let broken = |error: std::io::Error| self.error(format!("the connection to it broke ({error})"));
        stream.write_all(self.request(&url).as_bytes()).await.map_err(broken)?;
        // A TLS or HTTP server is silent until it is greeted, so this can't read beyond the proxy's answer.
        let mut received = Vec::with_capacity(512);
        loop {
            if stream.read_buf(&mut received).await.map_err(broken)? == 0 {
                return Err(self.error("it closed the connection without an answer".to_owned()));
            }
            match ProxyAnswer::read(&received) {
                ProxyAnswer::Incomplete => {}
                ProxyAnswer::Connected => {
                    self.proxy.account.lock().budget.note_connected(&self.target());
                    return Ok(stream);
                }
                ProxyAnswer::Refused(refusal) => return Err(self.refused(&url, refusal)),
            }
        }
    }

    fn request(&self, url: &ProxyUrl) -> String {
        let target = self.target();
        let login = url.login().map(|login| BASE64_STANDARD.encode(login));
        let login = login.map(|login| format!("Proxy-Authorization: Basic {login}\r\n")).unwrap_or_default();
        format!("CONNECT {target} HTTP/1.1\r\nHost: {target}\r\nUser-Agent: holdfast\r\n{login}\r\n")
    }

    /// Remembers the refusal of a request with the login of `url`, unless that has been replaced meanwhile.
    fn refused(&self, url: &ProxyUrl, refusal: ProxyRefusal) -> ProxyError {
        let has_login = url.login().is_some();
        let error = self.error(refusal.explain(has_login, self.port));
        let mut account = self.proxy.account.lock();
        if account.url != *url || !refusal.is_by_rule() {
            return error;
        }
        if has_login && refusal == ProxyRefusal::LOGIN {
            account.budget.note_refused(&self.target(), clock::now());
        } else {
            account.refusals.push((clock::now(), error.clone()));
        }
        drop(account);
        self.check_not_refused().err().unwrap_or(error)
    }

    /// Fails with an earlier refusal, if the proxy must not be asked again yet.
    fn check_not_refused(&self) -> Result<(), ProxyError> {
        let target = self.target();
        let mut account = self.proxy.account.lock();
        account.refusals.retain(|(at, _)| at.elapsed() < REFUSAL_LIFETIME);
        if let Some((_, error)) = account.refusals.iter().find(|(_, error)| error.target == target) {
            return Err(error.clone());
        }
        let Some(wait) = account.budget.wait(&target, clock::now()) else { return Ok(()) };
        drop(account);
        let refusal = ProxyRefusal::LOGIN.explain(true, self.port);
        let wait = match wait.as_secs() {
            seconds @ ..60 => format!("{seconds} s"),
            seconds => format!("{} min", seconds / 60),
        };
        Err(self.error(format!(
            "{refusal}; correct them, or they are tried again after {wait}, to avoid a lock-out"
        )))
    }

    fn target(&self) -> String {
        HubAddress::Fixed { host: self.host.clone(), port: self.port }.to_string()
    }

    fn error(&self, why: String) -> ProxyError {
        ProxyError { proxy: self.proxy.url().to_string(), target: self.target(), why }
    }
}

impl fmt::Display for Detour {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} through the proxy {}", self.target(), self.proxy.url())
    }
}
