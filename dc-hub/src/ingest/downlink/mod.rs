//! Accepts connections of sites and runs their replication sessions. [`wire::session::hub::HubSession`]
//! decides what to send.
//!
//! The certificate determines the site of a connection, and everything that it sends must belong to that
//! site. An error ends the connection and affects no other site.

mod connection;
mod connection_limits;
mod control;
mod copies;
mod fetch;
mod forwarding_hosts;
mod gateway;
mod greeting;
mod known_damage;
mod ledgers;
mod locked_parts;
mod memory;
mod partner_copy;
mod parts;
mod previews;
mod recall;
mod repair_quota;
mod session;
mod session_locks;
mod site_connection;
mod site_events;
mod turns;

use std::net::SocketAddr;
use std::sync::Arc;

use anyhow::Context;
use archive::live::LiveSegments;
use cluster::config::{HubConfig, PerSiteLimits};
use cluster::load::NodeLoad;
use cluster::sites::SiteRegistry;
use cluster::threads::{NodeThreads, run_on};
use custody::keepers::Keepers;
use custody::storage::{Keeping, Storage};
use fleet::encryption::KeyRelease;
use fleet::fetch_requests::FetchRequests;
use fleet::policies::SitePolicies;
use fleet::provisioning::ProvisioningService;
use fleet::scrubs::ScrubRequestSenders;
use fleet::updates::Updates;
use service::workers::Workers;
use takeover::gateways::Gateways;
use takeover::heartbeats::HeartbeatService;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;
use vault::Vault;
use wire::transport::{self, HubEndpoints, HubTcpListener, Identity, TransportSettings};

pub use connection::ProtocolHandlers;
pub use connection_limits::ConnectionLimits;
pub use fetch::FetchLimiter;
pub use forwarding_hosts::ForwardingHosts;
pub use memory::{MemoryPools, MemoryUsage};
pub use session_locks::SessionLocks;
pub use site_events::SiteEvents;

/// The initial receive window of a connection, which is enough for heartbeats.
const HELLO_WINDOW: u32 = 1 << 20;

/// Shared by all connections.
#[derive(Clone)]
pub struct Downlink {
    /// Stores what they send.
    pub vault: Vault,
    /// Passes new footage on to live viewers.
    pub live: Arc<LiveSegments>,
    pub sites: Arc<SiteRegistry>,
    pub gateways: Arc<Gateways>,
    pub intake: HeartbeatService,
    /// This node's name, as in its certificate.
    pub node: String,
    /// Limits for each site.
    pub limits: PerSiteLimits,
    pub connection_limits: ConnectionLimits,
    /// Memory for what sites send.
    pub memory: MemoryPools,
    /// Allows one session per site at a time.
    pub session_locks: SessionLocks,
    pub events: SiteEvents,
    /// Limits how much is read at once for sites that fetch segments.
    pub fetches: FetchLimiter,
    /// Hosts that are forwarding footage of standbys.
    pub hosts: Arc<ForwardingHosts>,
    /// The replication policies of sites.
    pub policies: Arc<SitePolicies>,
    pub fetch_requests: Arc<FetchRequests>,
    pub provisioning: Arc<ProvisioningService>,
    /// Requested scrubs of sites.
    pub scrubs: Arc<ScrubRequestSenders>,
    pub threads: NodeThreads,
    pub load: NodeLoad,
    pub workers: Workers,
    /// `None` without a control log.
    pub keepers: Option<Keepers>,
    /// `None` without a control log.
    pub storage: Option<Storage>,
    /// `None` without a control log.
    pub updates: Option<Arc<Updates>>,
    /// `None` without a control log.
    pub key_release: Option<Arc<KeyRelease>>,
}

/// Transport settings of incoming connections. They only allow a hello message; sessions get larger limits
/// afterwards.
pub fn transport_settings() -> TransportSettings {
    TransportSettings { receive_window: HELLO_WINDOW, uni_streams: 0, ..TransportSettings::default() }
}

impl Downlink {
    pub fn bind(
        config: &HubConfig,
        identity: &Identity,
        threads: &NodeThreads,
    ) -> anyhow::Result<(HubEndpoints, HubTcpListener)> {
        let listen: SocketAddr = config.hub.listen;
        // Never a single lane, so that small nodes run the same code as large ones.
        let lanes = config.hub.threads.max(2);
        let settings = TransportSettings { lanes, ..transport_settings() };
        // The threads that accept connections are those that wait for them.
        let _within = threads.watch.enter();
        transport::bind_hub(listen, identity, &settings, &threads.quic, &threads.control.clone().into())
            .with_context(|| format!("listen for sites on {listen} (hub.listen)"))
    }

    pub fn keeping(&self) -> Keeping {
        self.storage.as_ref().map(Storage::keeping).unwrap_or_default()
    }

    /// Serves connections until `cancel`.
    pub async fn run(
        self,
        endpoint: HubEndpoints,
        tcp: HubTcpListener,
        others: Option<ProtocolHandlers>,
        cancel: CancellationToken,
    ) {
        let watch = self.threads.watch.clone();
        let events = self.threads.main.spawn(self.events.pass_on(self.vault.archive()));
        run_on(&watch, self.accept(endpoint, tcp, others, AbortOnDropHandle::new(events), cancel)).await;
    }

    /// Accepts connections until `cancel`, or until the task that passes on the archive's `events` has ended.
    async fn accept(
        self,
        endpoint: HubEndpoints,
        tcp: HubTcpListener,
        others: Option<ProtocolHandlers>,
        mut events: AbortOnDropHandle<()>,
        cancel: CancellationToken,
    ) {
        let mut connections = JoinSet::new();
        let beats = self
            .workers
            .spawn("heartbeats over TCP", |_| self.intake.clone().listen(tcp, self.threads.tls.clone()));
        loop {
            tokio::select! {
                incoming = endpoint.accept() => match incoming {
                    Some(incoming) => if let Some(handshake) = self.connection_limits.admit(incoming, self.load.is_late()) {
                        connections.spawn(connection::serve(self.clone(), others.clone(), handshake));
                    }
                    None => break,
                },
                Some(_) = connections.join_next() => {}
                _ = &mut events => break,
                () = cancel.cancelled() => break,
            }
        }
        drop(beats);
        endpoint.close(0u32.into(), b"the hub is stopping");
        connections.shutdown().await;
        endpoint.wait_idle().await;
    }
}
