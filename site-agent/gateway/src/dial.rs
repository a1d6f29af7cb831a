//! Keeps one connection to each hub node.
//!
//! One task dials each configured address, whoever answers there, and one each node that the hub has named. If two
//! reach the same node, the second waits until the first has lost it.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::net::SocketAddr;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Result, anyhow};
use futures::FutureExt;
use futures::future::join_all;
use parking_lot::Mutex;
use quinn::{Connection, ConnectionError};
use rand::SeedableRng;
use rand::rngs::ChaCha12Rng;
use service::workers::Worker;
use tokio::runtime::Handle;
use tokio::task::{JoinHandle, JoinSet};
use wire::clock;
use wire::dial::{
    ATTEMPT_TIMEOUT, AddressBook, DialFailure, ReconnectBackoff, connect_to_any, connect_with_backoff,
};
use wire::discover::{ADDRESSES_MAX, Discovery, HubAddress};
use wire::gateway::NODES_MAX;
use wire::text::{excerpt_within, format_error_chain};
use wire::transport::{self, Destination, HubDialer, Protocol, Proxy, TransportSettings, explain};

use crate::known_time::KnownTime;
use crate::limits::NodeLimits;
use crate::network::{AddressScope, LocalNetwork};
use crate::nodes::HubNode;
use crate::session;
use crate::shared::{Gateway, NodeLink};
use crate::uplink::Uplink;

/// A shorter session counts as a refusal, so that the next attempt waits longer.
const SESSION_MIN: Duration = Duration::from_secs(5);
const NEW_NODES_INTERVAL: Duration = Duration::from_millis(250);
/// The length of a failure in the log. It has room for what a proxy and the direct way have both answered.
const FAILURE_BYTES_MAX: usize = 600;

/// Resolves names in the background until it is dropped.
struct Resolver {
    books: Vec<Arc<AddressBook>>,
    _tasks: JoinSet<Infallible>,
}

impl Resolver {
    fn new(addresses: impl IntoIterator<Item = HubAddress>, proxy: Option<&Arc<Proxy>>) -> Self {
        let (mut books, mut tasks) = (Vec::new(), JoinSet::new());
        for address in addresses {
            let book = Arc::new(AddressBook::default());
            books.push(book.clone());
            let proxy = proxy.cloned();
            tasks.spawn(async move {
                let discovery = || Discovery::new(address.clone(), clock::seed());
                Worker::default().retry_panics(|| book.resolve_on_request(discovery(), proxy.clone())).await
            });
        }
        Self { books, _tasks: tasks }
    }

    fn for_node(node: &HubNode, proxy: Option<&Arc<Proxy>>) -> Self {
        Self::new(node.addresses.iter().filter_map(|address| address.parse().ok()), proxy)
    }

    async fn addresses(&self) -> Result<Vec<Destination>, DialFailure> {
        let answers = join_all(self.books.iter().map(|book| book.addresses())).await;
        let found: Vec<_> = answers.iter().flatten().flatten().take(ADDRESSES_MAX).cloned().collect();
        match answers.into_iter().find_map(Result::err) {
            Some(failure) if found.is_empty() => Err(failure),
            _ => Ok(found),
        }
    }
}

pub(crate) struct Dialer {
    gateway: Arc<Gateway>,
    configured: Resolver,
    limits: Mutex<BTreeMap<String, Arc<NodeLimits>>>,
}

impl Dialer {
    pub(crate) fn new(gateway: Arc<Gateway>) -> Arc<Self> {
        Arc::new(Self {
            configured: Resolver::new(gateway.config.hub.clone(), gateway.config.proxy.as_ref()),
            gateway,
            limits: Mutex::default(),
        })
    }

    pub(crate) async fn run(self: &Arc<Self>) -> Infallible {
        let proxy = self.gateway.config.proxy.as_ref();
        for address in &self.gateway.config.hub {
            self.start_dialling(Resolver::new([address.clone()], proxy), None);
        }
        let mut tasks = BTreeMap::<HubNode, JoinHandle<()>>::new();
        loop {
            tasks.retain(|_, task| !task.is_finished());
            let nodes = self.gateway.state.borrow().nodes.to_dial();
            for node in nodes {
                tasks.entry(node).or_insert_with_key(|node| {
                    self.start_dialling(Resolver::for_node(node, proxy), Some(node.clone()))
                });
            }
            tokio::time::sleep(NEW_NODES_INTERVAL).await;
        }
    }

    /// Starts the task for one address or node. After a panic it dials again, and the connections to other nodes go on.
    fn start_dialling(self: &Arc<Self>, resolver: Resolver, named: Option<HubNode>) -> JoinHandle<()> {
        let dialer = self.clone();
        tokio::spawn(async move {
            Worker::default().retry_panics(|| dialer.stay_connected(&resolver, named.as_ref())).await
        })
    }

    /// Of all known nodes.
    pub(crate) async fn all_addresses(&self) -> Vec<Destination> {
        let mut all = self.allowed_addresses(&self.configured).await.unwrap_or_default();
        let nodes = self.gateway.state.borrow().nodes.to_dial();
        for node in nodes {
            let resolver = Resolver::for_node(&node, self.gateway.config.proxy.as_ref());
            for address in self.allowed_addresses(&resolver).await.unwrap_or_default() {
                if !all.contains(&address) {
                    all.push(address);
                }
            }
        }
        all
    }

    /// A hub could name a till as one of its nodes, to have packets sent there. So an address must be public, or
    /// of the same kind as a configured one. Whoever runs the hub's DNS can't open this machine's own network.
    async fn allowed_addresses(&self, resolver: &Resolver) -> Result<Vec<Destination>, DialFailure> {
        let (configured, addresses) = tokio::join!(self.configured.addresses(), resolver.addresses());
        let addresses = if resolver.books.is_empty() { configured.clone() } else { addresses };
        let failure = |why| DialFailure { why, refused: false };
        let network = LocalNetwork::read().map_err(|refusal| failure(refusal.detail))?;
        let scope = |address: SocketAddr| network.scope(address.ip());
        let numeric = self.gateway.config.hub.iter().filter_map(|address| address.to_string().parse().ok());
        let configured = configured.unwrap_or_default();
        let resolved = configured.iter().filter_map(Destination::address).map(scope);
        let resolved = resolved.filter(|scope| *scope == AddressScope::Private);
        let scopes: Vec<_> = numeric.map(scope).chain(resolved).chain([AddressScope::Public]).collect();
        let checked = addresses?.into_iter().map(|destination| match destination.address() {
            Some(address) if !scopes.contains(&scope(address)) => Err(format!(
                "{address} is a local address: if a hub node is there, add this address to `hub`"
            )),
            _ => without_unsafe_detour(destination, &configured),
        });
        let checked: Vec<Result<Destination, String>> = checked.collect();
        match checked.first() {
            Some(Err(why)) if checked.iter().all(Result::is_err) => Err(failure(why.clone())),
            _ => Ok(checked.into_iter().flatten().collect()),
        }
    }

    /// Ends when no node names `named` any more, but not during a session.
    async fn stay_connected(&self, resolver: &Resolver, named: Option<&HubNode>) {
        let name = named.map(|node| node.name.as_str());
        let mut last_node = name.unwrap_or_default().to_owned();
        let mut backoff = ReconnectBackoff::new(clock::now());
        let mut log = FailureLog::default();
        loop {
            let dial = async {
                self.until_connected_is(false, &last_node).await;
                tokio::select! {
                    dialled = self.dial(resolver, name, &mut backoff, &mut log) => Some(dialled),
                    () = self.until_connected_is(true, &last_node) => None,
                }
            };
            let unnamed =
                self.gateway.until(|state| named.is_some_and(|node| !state.nodes.to_dial().contains(node)));
            let dialled = tokio::select! {
                dialled = dial => dialled,
                () = unnamed => return,
            };
            let Some((node, connection)) = dialled else { continue };
            let began = clock::now();
            let ended = self.serve(&node, &connection).await;
            connection.close(0u32.into(), b"");
            if began.elapsed() < SESSION_MIN {
                backoff.refused();
            } else {
                (backoff, log) = (ReconnectBackoff::new(clock::now()), FailureLog::default());
            }
            if let Some(why) = ended {
                log.warn(Some(&node), &why);
            }
            last_node = node;
        }
    }

    async fn until_connected_is(&self, expected: bool, node: &str) {
        let mut connected = self.gateway.connected_nodes.subscribe();
        let _ = connected.wait_for(|nodes| nodes.contains_key(node) == expected).await; // the sender exists
    }

    async fn dial(
        &self,
        resolver: &Resolver,
        node: Option<&str>,
        backoff: &mut ReconnectBackoff,
        log: &mut FailureLog,
    ) -> (String, Connection) {
        let connect = move |address: Destination| self.connect(node, address);
        connect_with_backoff(
            backoff,
            &mut ChaCha12Rng::seed_from_u64(clock::seed()),
            || self.allowed_addresses(resolver),
            |addresses| connect_to_any(addresses, connect, |_| false),
            |failure| log.warn(node, &failure.why),
        )
        .await
    }

    async fn connect(&self, node: Option<&str>, address: Destination) -> Result<(String, Connection)> {
        let Gateway { config, identity, .. } = &*self.gateway;
        let dialer = HubDialer {
            protocol: Protocol::Gateway { earliest: self.gateway.now() },
            identity,
            settings: &TransportSettings::gateway(),
            quic: &Handle::current().into(),
            egress: &config.egress,
            listening: None,
        };
        let connection = dialer.connect(node, address, ATTEMPT_TIMEOUT).await?.connection;
        Ok((transport::peer_node(&connection)?, connection))
    }

    /// Returns why the session has ended. `None` if the gateway stops, or has no use for this connection.
    async fn serve(&self, node: &str, connection: &Connection) -> Option<String> {
        let gateway = &self.gateway;
        if gateway.state.borrow().nodes.is_revoked_for_good(node) {
            return Some("it is revoked".to_owned());
        }
        let chain = transport::CertificateChain::of_peer(connection).ok();
        if chain.as_ref().is_none_or(|chain| gateway.state.borrow().nodes.is_impostor(node, chain)) {
            return Some("the issuer of its certificate is revoked".to_owned());
        }
        if !gateway.connected_nodes.send_if_modified(|nodes| {
            nodes.len() < NODES_MAX
                && !nodes.contains_key(node)
                && nodes.insert(node.to_owned(), connection.clone()).is_none()
        }) {
            return None;
        }
        let link = Arc::new(NodeLink {
            gateway: gateway.clone(),
            node: node.to_owned(),
            uplink: Uplink::new(connection.clone()),
            limits: self.limits_of(node),
            hub_time: Mutex::new(KnownTime::new(gateway.now(), clock::now())),
            rtsp_filters: Mutex::default(),
        });
        let set_certificates = |chain| {
            gateway.state.send_if_modified(|state| {
                state.nodes.set_certificates(node, chain);
                false // no tunnel of this node is open, and nothing has to be saved
            })
        };
        set_certificates(chain);
        // Even after a panic the node has to be forgotten, or it would never be dialled again.
        let ended = AssertUnwindSafe(session::run(&link)).catch_unwind().await;
        let Err(error) =
            ended.unwrap_or_else(|_| Err(anyhow!("the gateway has met a bug; see the panic in its log")));
        set_certificates(None);
        gateway.connected_nodes.send_if_modified(|nodes| nodes.remove(node).is_some());
        match connection.close_reason() {
            Some(ConnectionError::LocallyClosed) => None,
            Some(reason) => Some(explain(&reason)),
            None => Some(format_error_chain(&*error)),
        }
    }

    /// An authority can invent any number of names. Beyond a few, they inherit what others have left over.
    fn limits_of(&self, node: &str) -> Arc<NodeLimits> {
        let mut all = self.limits.lock();
        let inherited = match all.len() >= 2 * NODES_MAX && !all.contains_key(node) {
            true => all.pop_first().map(|(_, limits)| limits),
            false => None,
        };
        all.entry(node.to_owned())
            .or_insert_with(|| inherited.unwrap_or_else(|| Arc::new(NodeLimits::new())))
            .clone()
    }
}

/// The proxy may resolve a name to any of the shop's machines, which the gateway can't check. So it is asked for names only
/// with a port of the configured hub.
fn without_unsafe_detour(address: Destination, configured: &[Destination]) -> Result<Destination, String> {
    let is_known_port = configured.iter().any(|known| known.port() == address.port());
    match address.detour().filter(|detour| detour.is_by_name() && !is_known_port) {
        Some(detour) => address.address().map(Destination::Direct).ok_or_else(|| {
            format!("{detour} has an unusual port: if a hub node is there, add this address to `hub`")
        }),
        None => Ok(address),
    }
}

/// Logs a failure once, however often it repeats.
#[derive(Default)]
struct FailureLog {
    last: String,
}

impl FailureLog {
    fn warn(&mut self, node: Option<&str>, why: &str) {
        let why = excerpt_within(why, FAILURE_BYTES_MAX);
        if why != self.last {
            tracing::warn!(node, why, "no connection to a hub node; trying again");
            self.last = why;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_hub_cannot_have_the_proxy_open_any_port_of_a_name() {
        let proxy = Proxy::new("proxy:3128".parse().unwrap(), "");
        let at =
            |node: &str, found: &[SocketAddr]| Destination::all(&node.parse().unwrap(), found, Some(&proxy));
        let checked = |node: &str, found: &[SocketAddr]| {
            without_unsafe_detour(at(node, found).remove(0), &at("hub:7443", &[]))
        };
        let public = SocketAddr::from(([192, 0, 2, 7], 9100));
        assert!(checked("node-2:7443", &[]).unwrap().detour().is_some());
        assert!(checked("192.0.2.7:9100", &[public]).unwrap().detour().is_some());
        assert_eq!(checked("till:9100", &[public]), Ok(Destination::Direct(public)));
        assert!(checked("till:9100", &[]).unwrap_err().contains("unusual port"));
    }
}
