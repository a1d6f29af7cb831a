//! A hub node and a site on loopback, assembled as in the daemons, with generated certificates.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use archive::Archive;
use archive::TombstoneDestination;
use archive::live::LiveSegments;
use archive::unfinished::NoUnfinishedSegments;
use cluster::config::{CameraAddressPolicy, PerSiteLimits};
use cluster::sites::SiteRegistry;
use dc_hub::ingest::downlink::{
    self, ConnectionLimits, Downlink, FetchLimiter, MemoryPools, SessionLocks, SiteEvents,
};
use fleet::fetch_requests::FetchRequests;
use fleet::policies::SitePolicies;
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, IsCa, KeyPair};
use recorder::recording::virtual_server::VirtualServer;
use sender::UplinkStatus;
use sender::replication::ReplicationRulesWatch;
use service::workers::{Task, Worker, Workers};
use site_agent::config::{RunningConfig, load_site_with_env};
use site_agent::heartbeats::{HeartbeatBuilder, HeartbeatSender};
use site_agent::uplink::Uplink;
use takeover::heartbeats::{
    HeartbeatService, InboundMessageReceiver, SingleNodeAuthority, SiteAuthoritySource, SiteMessage, queue,
};
use takeover::standby::{SiteStandbySpec, StandbyConfigStore};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;
use vault::Vault;
use wire::transport::{
    HubTcpListener, Identity, QuicHandle, SiteCertificate, bind_hub_endpoint, hub_dns_names, site_dns_name,
};
use wire::{OriginId, SiteId, proto};

/// Generous timeout for every wait.
pub(crate) const PATIENCE: Duration = Duration::from_secs(20);

/// Maximum number of ledgers per site.
pub(crate) const LEDGERS_MAX: usize = 20;

/// A certificate authority. Its directory also holds the test's other files.
pub(crate) struct Authority {
    issuer: CertifiedIssuer<'static, KeyPair>,
    dir: tempfile::TempDir,
}

impl Authority {
    pub(crate) fn new() -> Self {
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let issuer = CertifiedIssuer::self_signed(params, wire::new_key().unwrap()).unwrap();
        let dir = tempfile::tempdir().unwrap();
        std::fs::write(dir.path().join("ca.pem"), issuer.pem()).unwrap();
        Self { issuer, dir }
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    pub(crate) fn identity(&self, name: &str, names: Vec<String>) -> Identity {
        use std::os::unix::fs::OpenOptionsExt;
        let key = wire::new_key().unwrap();
        let cert = CertificateParams::new(names).unwrap().signed_by(&key, &self.issuer).unwrap();
        let (cert_file, key_file) =
            (self.path(&format!("{name}.pem")), self.path(&format!("{name}-key.pem")));
        std::fs::write(&cert_file, cert.pem()).unwrap();
        let mut options = std::fs::OpenOptions::new();
        let mut file = options.write(true).create(true).truncate(true).mode(0o600).open(&key_file).unwrap();
        std::io::Write::write_all(&mut file, key.serialize_pem().as_bytes()).unwrap();
        Identity::load(&self.path("ca.pem"), &cert_file, &key_file).unwrap()
    }
}

/// Memory for incoming data, divided among ten sites.
const MEMORY: u64 = 256 << 20;

pub(crate) struct Hub {
    pub(crate) address: SocketAddr,
    pub(crate) memory: MemoryPools,
    pub(crate) heard: InboundMessageReceiver,
    pub(crate) sites: Arc<SiteRegistry>,
    pub(crate) vault: Vault,
    /// Camera configurations received from sites.
    pub(crate) accepted: Arc<StandbyConfigStore>,
    /// The camera facts that this node would register in the control log.
    pub(crate) facts: mpsc::Receiver<SiteStandbySpec>,
    stop: CancellationToken,
    task: JoinHandle<()>,
}

impl Hub {
    pub(crate) fn start(
        authority: &Authority,
        node: &str,
        listen: SocketAddr,
        stands: Arc<dyn SiteAuthoritySource>,
    ) -> Self {
        Self::start_with(authority, node, listen, stands, (MemoryPools::new(MEMORY, 10), None))
    }

    /// Starts a single node with a vault quota of `quota` bytes per site.
    pub(crate) fn start_with_quota(authority: &Authority, quota: u64) -> Self {
        let alone = Arc::new(SingleNodeAuthority::new("hub-1"));
        Self::start_with(
            authority,
            "hub-1",
            any_loopback_address(),
            alone,
            (MemoryPools::new(MEMORY, 10), Some(quota)),
        )
    }

    /// Like [`Self::start`], with a memory budget and a vault quota per site.
    pub(crate) fn start_with(
        authority: &Authority,
        node: &str,
        listen: SocketAddr,
        stands: Arc<dyn SiteAuthoritySource>,
        (memory, quota): (MemoryPools, Option<u64>),
    ) -> Self {
        let identity = authority.identity(node, hub_dns_names(node).unwrap().into());
        let quic: QuicHandle = tokio::runtime::Handle::current().into();
        // A port that is free for UDP may be in use for TCP.
        let both = || {
            let endpoint =
                bind_hub_endpoint(listen, &identity, &downlink::transport_settings(), &quic).unwrap();
            let tcp = HubTcpListener::bind(endpoint.local_addr().unwrap(), &identity).ok()?;
            Some((endpoint, tcp))
        };
        let (endpoint, tcp) = (0..20).find_map(|_| both()).expect("a port that is free for both");
        let address = endpoint.local_addr().unwrap();
        let (sender, heard) = queue(1000);
        let sites = Arc::new(SiteRegistry::default());
        let (accepted, facts) = StandbyConfigStore::open(
            &authority.path(&format!("{node}-cameras")),
            CameraAddressPolicy::default(),
            identity.opening_key(),
        )
        .unwrap();
        let accepted = Arc::new(accepted);
        let dir = authority.path(&format!("{node}-vault"));
        let vault = Vault::open(&dir, 8 << 20).unwrap();
        vault.set_site_quota(quota);
        let policies = SitePolicies::open(vault.archive().clone(), dir.join("replicate")).unwrap();
        let policies = Arc::new(policies);
        let asked = FetchRequests::open(
            vault.archive().read_only(),
            Arc::new(NoUnfinishedSegments),
            policies.clone(),
            dir.clone(),
        );
        let downlink = Downlink {
            gateways: Arc::default(),
            vault: vault.clone(),
            live: Arc::default(),
            sites: sites.clone(),
            intake: HeartbeatService::new(sender, stands, sites.clone(), Some(accepted.clone())),
            node: node.to_owned(),
            limits: PerSiteLimits {
                sites_max: 10,
                ledgers_per_site_max: LEDGERS_MAX,
                tail_bytes_per_site_max: 1 << 30,
                memory_bytes: MEMORY,
                vault_bytes_per_site_max: None,
            },
            connection_limits: ConnectionLimits::default(),
            memory: memory.clone(),
            session_locks: SessionLocks::default(),
            events: SiteEvents::default(),
            fetches: FetchLimiter::default(),
            hosts: Arc::default(),
            policies,
            provisioning: Arc::default(),
            scrubs: Arc::default(),
            keepers: None,
            key_release: None,
            load: Default::default(),
            storage: None,
            updates: None,
            fetch_requests: Arc::new(asked),
            threads: cluster::threads::NodeThreads::current(),
            workers: Workers::default(),
        };
        let stop = CancellationToken::new();
        let task = tokio::spawn(downlink.run(endpoint.into(), tcp, None, stop.clone()));
        Self { address, memory, heard, sites, vault, accepted, facts, stop, task }
    }

    /// Stops the node and releases its address.
    pub(crate) async fn stop(self) {
        self.stop.cancel();
        self.task.await.unwrap();
        // Connections in `sites` keep the socket open. The rest are closed by tasks that exit shortly afterwards.
        drop(self.sites);
        let is_free = |address| {
            std::net::UdpSocket::bind(address).is_ok() && std::net::TcpListener::bind(address).is_ok()
        };
        until("its address is free", || is_free(self.address)).await;
    }

    /// Whether any site has a session with this node.
    pub(crate) fn has_session(&self) -> bool {
        self.sites.snapshot().values().any(|site| site.connected)
    }

    /// Waits for the next message for which `of` returns `Some`.
    pub(crate) async fn wait_for_message<T>(&mut self, mut of: impl FnMut(SiteMessage) -> Option<T>) -> T {
        let next = async {
            loop {
                if let Some(found) = of(self.heard.recv().await) {
                    return found;
                }
            }
        };
        tokio::time::timeout(PATIENCE, next).await.expect("it is heard in time")
    }
}

/// A running site agent with one unreachable camera.
pub(crate) struct Agent {
    pub(crate) origin: OriginId,
    pub(crate) beats: Arc<HeartbeatSender>,
    pub(crate) status: Arc<UplinkStatus>,
    hang_up: CancellationToken,
    uplink: JoinHandle<()>,
    _heartbeat_tasks: [Task; 3],
    server: VirtualServer,
}

impl Agent {
    pub(crate) async fn start(authority: &Authority, site: &str, hub: SocketAddr) -> Self {
        let site_id = SiteId::new(site).unwrap();
        let identity = authority.identity(site, vec![site_dns_name(&site_id)]);
        let file = authority.path(&format!("{site}.toml"));
        let text = format!(
            "[site]\nid = \"{site}\"\n[hub]\naddress = \"{hub}\"\n\
             [identity]\ncertificate = \"{site}.pem\"\nkey = \"{site}-key.pem\"\n\
             [archive]\ndir = \"{site}-archive\"\n\
             [[camera]]\nid = \"till-1\"\n[[camera.stream]]\nname = \"main\"\nurl = \"rtsp://127.0.0.1:9/\"\n"
        );
        std::fs::write(&file, text).unwrap();
        let config = load_site_with_env(&file, std::iter::empty()).unwrap().0;
        let archive = Archive::open(&config.archive.dir).unwrap();
        let live = Arc::<LiveSegments>::default();
        let server = VirtualServer::start(
            config.recorder(archive.clone(), live.clone(), Default::default()),
            &config.cameras,
        )
        .await
        .unwrap();
        let status = Arc::new(UplinkStatus::default());
        let facts = HeartbeatBuilder::new(&config, server.origin(), server.statuses(), status.clone());
        let hub = config.hub.as_ref().unwrap();
        let voters = archive.dir().join("hub-voters");
        let beats = HeartbeatSender::new(facts, config.uplink.paths.clone(), hub, voters, Default::default());
        let beats = Arc::new(beats);
        let uplink = Uplink {
            memory: Default::default(),
            cameras: None,
            updates: None,
            replication: Arc::new(ReplicationRulesWatch::from_config(&config.replication_config())),
            config: RunningConfig::new(config.clone()),
            worker: Worker::default(),
            identity,
            quic: tokio::runtime::Handle::current().into(),
            archive,
            live,
            heartbeats: beats.clone(),
            writer: TombstoneDestination::Run(server.origin()),
            scrub: Arc::default(),
            status: status.clone(),
            hosted: Default::default(),
        };
        let hang_up = CancellationToken::new();
        let origin = server.origin();
        let _heartbeat_tasks = beats.start(&Workers::default());
        let uplink = tokio::spawn(uplink.run(hang_up.clone()));
        Self { origin, beats, status, uplink, hang_up, _heartbeat_tasks, server }
    }

    pub(crate) async fn stop(self) {
        self.hang_up.cancel();
        self.uplink.await.unwrap();
        self.server.stop().await;
    }
}

/// The standing that a multi-node hub sends to sites.
pub(crate) struct FixedAuthority(watch::Sender<proto::Standing>, watch::Sender<u64>);

impl FixedAuthority {
    pub(crate) fn new(standing: proto::Standing) -> Arc<Self> {
        Arc::new(Self(watch::Sender::new(standing), watch::Sender::new(0)))
    }

    pub(crate) fn change(&self, change: impl FnOnce(&mut proto::Standing)) {
        self.0.send_modify(|standing| {
            standing.revision += 1;
            change(standing);
        });
        self.1.send_modify(|changes| *changes += 1);
    }
}

impl SiteAuthoritySource for FixedAuthority {
    fn revocation(&self, _: &SiteCertificate) -> Option<String> {
        None
    }

    fn standing(&self, _: &SiteId) -> proto::Standing {
        self.0.borrow().clone()
    }

    fn changes(&self, _: &SiteId) -> watch::Receiver<u64> {
        self.1.subscribe()
    }
}

pub(crate) fn voter(node: &str, id: u64, address: SocketAddr) -> proto::Voter {
    proto::Voter { node: node.to_owned(), id, addresses: vec![address.to_string()] }
}

/// Waits until `holds` returns true.
pub(crate) async fn until(what: &str, mut holds: impl FnMut() -> bool) {
    let wait = async {
        while !holds() {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::time::timeout(PATIENCE, wait).await.unwrap_or_else(|_| panic!("waited in vain until {what}"));
}

/// A loopback address with an ephemeral port.
pub(crate) fn any_loopback_address() -> SocketAddr {
    ([127, 0, 0, 1], 0).into()
}
