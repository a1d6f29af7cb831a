//! Forwards footage that standbys recorded on this node to the node that keeps the site's vault. There is one
//! session per site, like the site's own ([`sender::hosted`]), while anything is not
//! acknowledged.
//!
//! The control log tells where the vault is; when it moves, the session follows. Footage that is not
//! acknowledged is not deleted to make room (`docs/design/retention.md`).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use api::status::OutgoingTransfer;
use archive::live::LiveSegments;
use archive::{Archive, ArchiveEvent, LedgerRecord};
use control_log::ControlLog;
use decide::NodeId;
use parking_lot::{Mutex, MutexGuard};
use sender::hosted::{Forwarder, Route};
use sender::replication::ReplicationRulesWatch;
use sender::{RecorderKind, ReplicationSource, UplinkStatus};
use service::metrics::Encoder;
use service::workers::{Task, Workers};
use tokio::sync::broadcast::error::RecvError;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use wire::transport::{Identity, Protocol, TlsError, TransportSettings, forwarder_quic_config};
use wire::{OriginId, SiteId};

use crate::cluster::peers::PeerAddress;
use crate::cluster::protocol::SOFTWARE;

/// Everything is offered again after this time, in case the receiver found damage.
const RETRY_INTERVAL: Duration = Duration::from_secs(6 * 3600);
/// Timeout of a handshake.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);

/// Everything that a [`FootageForwarder`] needs.
pub struct ForwarderOptions {
    pub me: NodeId,
    pub log: ControlLog,
    pub archive: Archive,
    /// Open segments of standbys.
    pub live: Arc<LiveSegments>,
    /// The run of this node.
    pub origin: OriginId,
    /// The socket that sites connect to.
    pub endpoint: quinn::Endpoint,
}

/// Forwards footage to the vaults of other nodes.
pub struct FootageForwarder {
    shared: Arc<Shared>,
    task: Task,
}

struct Shared {
    options: ForwarderOptions,
    /// Read for each connection, because the certificate may have been replaced.
    identity: Identity,
    settings: TransportSettings,
    shown: Mutex<BTreeMap<SiteId, ForwardingStatus>>,
}

/// The status of one site, for display.
struct ForwardingStatus {
    to: String,
    status: Arc<UplinkStatus>,
}

/// The status of a [`FootageForwarder`].
#[derive(Clone)]
pub struct ForwarderStatus(Arc<Shared>);

impl FootageForwarder {
    pub fn start(
        options: ForwarderOptions,
        identity: &Identity,
        settings: &TransportSettings,
        workers: &Workers,
    ) -> Result<Self, TlsError> {
        forwarder_quic_config(identity, settings)?; // fails early if the identity is invalid
        let (identity, settings) = (identity.clone(), settings.clone());
        let shared = Arc::new(Shared { options, identity, settings, shown: Mutex::default() });
        let task = workers.spawn_graceful("forwarding to other nodes", |worker| {
            supervise(shared.clone(), worker.stop_token())
        });
        Ok(Self { shared, task })
    }

    pub fn status(&self) -> ForwarderStatus {
        ForwarderStatus(self.shared.clone())
    }

    /// Ends every session in an orderly way.
    pub async fn stop(self) {
        self.task.stop().await;
    }
}

impl ForwarderStatus {
    /// The receiver and progress by site.
    pub fn snapshot(&self) -> BTreeMap<String, OutgoingTransfer> {
        let shown = self.0.shown();
        let describe = |shown: &ForwardingStatus| {
            let now = shown.status.snapshot();
            OutgoingTransfer {
                to: shown.to.clone(),
                connected: now.connected,
                since_us: now.since_us,
                detail: now.detail,
                unacked: now.unacked,
                live_parts: now.live_parts,
                backlog_parts: now.backlog_parts,
                quarantined: now.quarantined,
            }
        };
        shown.iter().map(|(site, shown)| (site.to_string(), describe(shown))).collect()
    }

    pub fn encode_metrics(&self, metrics: &mut Encoder) {
        let shown = self.0.shown();
        metrics
            .gauge(
                "holdfast_standby_unacked_entries",
                "Entries recorded here as a standby and not yet acknowledged by the node that stores the \
                 site's footage.",
            )
            .values(
                shown
                    .iter()
                    .map(|(site, shown)| ([("site", site.as_str())], shown.status.unacked_and_lag().0)),
            );
    }
}

impl Shared {
    fn shown(&self) -> MutexGuard<'_, BTreeMap<SiteId, ForwardingStatus>> {
        self.shown.lock()
    }

    /// Sites with footage from standbys here whose vault may be elsewhere.
    fn sites(&self, wanted: impl Fn(&LedgerRecord) -> bool) -> BTreeSet<SiteId> {
        let ledgers = self.options.archive.ledgers().into_iter();
        let ours = ledgers.filter(|(_, record)| record.is_from_local_standby() && wanted(record));
        ours.filter_map(|(_, record)| record.site().ok()).collect()
    }

    /// The node that keeps the site's vault, if it is another one.
    fn vault_node(&self, site: &SiteId) -> Option<PeerAddress> {
        let options = &self.options;
        let node = options.log.state().site(site)?.vault.filter(|node| *node != options.me)?;
        let members = options.log.members();
        let member = members.borrow().get(&node).cloned()?;
        Some(PeerAddress { name: member.name, address: member.address })
    }
}

/// Runs one task for each site with footage to forward.
async fn supervise(shared: Arc<Shared>, cancel: CancellationToken) {
    let archive = &shared.options.archive;
    let mut events = archive.events();
    let (mut follow, mut members) = (shared.options.log.follow(), shared.options.log.members());
    let mut again = tokio::time::interval(RETRY_INTERVAL);
    let mut left = BTreeSet::new();
    let mut tasks = JoinSet::new();
    let mut running: BTreeMap<SiteId, (PeerAddress, CancellationToken)> = BTreeMap::new();
    loop {
        for site in &left {
            let keeper = shared.vault_node(site);
            if keeper.as_ref() == running.get(site).map(|(keeper, _)| keeper) {
                continue;
            }
            if let Some((_, before)) = running.remove(site) {
                before.cancel();
            }
            if let Some(keeper) = keeper {
                let token = cancel.child_token();
                running.insert(site.clone(), (keeper.clone(), token.clone()));
                let (shared, site) = (shared.clone(), site.clone());
                tasks.spawn(async move {
                    forward(&shared, &site, &keeper, &token).await;
                    (site, keeper)
                });
            }
        }
        tokio::select! {
            event = events.recv() => match event {
                Ok(ArchiveEvent::Opened(ledger)) => {
                    let record = archive.ledger(&ledger).filter(LedgerRecord::is_from_local_standby);
                    left.extend(record.and_then(|record| record.site().ok()));
                }
                Ok(_) => {}
                Err(RecvError::Lagged(_)) => left.extend(shared.sites(LedgerRecord::has_pending_entries)),
                Err(RecvError::Closed) => break,
            },
            // Offering everything shows what the receiver lacks because of damage.
            _ = again.tick() => left.extend(shared.sites(|_| true)),
            applied = follow.next() => if applied.is_none() { break },
            changed = members.changed() => if changed.is_err() { break },
            Some(ended) = tasks.join_next() => {
                let Ok((site, keeper)) = ended else { continue }; // one that panicked has said so
                if running.get(&site).is_some_and(|(current, _)| *current == keeper) {
                    running.remove(&site);
                    // Newly begun recordings are forwarded in a new session.
                    if !shared.sites(LedgerRecord::has_pending_entries).contains(&site) {
                        left.remove(&site);
                        shared.shown().remove(&site);
                    }
                }
            }
            () = cancel.cancelled() => break,
        }
    }
    cancel.cancel();
    while tasks.join_next().await.is_some() {}
}

/// Forwards the footage of one site to one node, until nothing is left or `cancel`.
async fn forward(shared: &Shared, site: &SiteId, keeper: &PeerAddress, cancel: &CancellationToken) {
    let ForwarderOptions { archive, live, .. } = &shared.options;
    let status = Arc::<UplinkStatus>::default();
    let source = ReplicationSource {
        site: site.clone(),
        recorder: RecorderKind::Standby,
        archive: archive.clone(),
        live: live.clone(),
        replication: Arc::new(ReplicationRulesWatch::unlimited()),
        status: status.clone(),
    };
    let shown = ForwardingStatus { to: keeper.name.clone(), status: status.clone() };
    shared.shown().insert(site.clone(), shown);
    let forwarder = Forwarder { source: &source, origin: shared.options.origin, software: SOFTWARE };
    forwarder.run(&ToVaultNode { shared, source: &source, keeper }, cancel).await;
}

struct ToVaultNode<'a> {
    shared: &'a Shared,
    source: &'a ReplicationSource,
    keeper: &'a PeerAddress,
}

impl Route for ToVaultNode<'_> {
    type Node = PeerAddress;

    async fn nodes(&self) -> Vec<PeerAddress> {
        vec![self.keeper.clone()]
    }

    async fn connect(&self, node: PeerAddress) -> anyhow::Result<quinn::Connection> {
        let own = (&self.shared.options.endpoint, &self.shared.identity, &self.shared.settings);
        node.connect(Protocol::Forwarder, own, HANDSHAKE_TIMEOUT).await.map_err(anyhow::Error::msg)
    }

    fn report_failure(&self, why: &str) {
        if self.source.status.set_down(why) {
            tracing::warn!(
                site = %self.source.site, to = self.keeper.name, why,
                "can't send the standby's footage to the hub node that stores this site's footage; keeping \
                 it here and trying again"
            );
        }
    }
}
