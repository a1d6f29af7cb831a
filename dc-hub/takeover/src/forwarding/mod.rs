//! Forwards footage to the node that keeps its site, in sessions like the site's own ([`sender::hosted`]): one for what standbys
//! recorded on this node, and one for this node's copies of everything else. Of what the site's own recorder has sent here, only the
//! entries are forwarded, unless this node is being drained. With an object store there is no session for copies, and a standby's
//! footage is forwarded only so that the keeper has its live pictures and last minutes.
//!
//! The control log tells where the vault is; when it moves, the sessions follow. Footage that is not
//! acknowledged is not deleted to make room (`docs/design/retention.md`).

mod acknowledgers;
mod session;
mod supervisor;

use std::collections::BTreeMap;
use std::sync::Arc;

use api::status::OutgoingTransfer;
use archive::Archive;
use archive::live::LiveSegments;
use cluster::NodeContext;
use custody::keepers::Keepers;
use parking_lot::Mutex;
use sender::UplinkStatus;
use service::metrics::Encoder;
use service::workers::Task;
use wire::SiteId;
use wire::transport::{Protocol, TlsError, TransportSettings, quic_config};

/// Forwards footage to the vaults of other nodes.
pub struct FootageForwarder {
    shared: Arc<Shared>,
    task: Task,
}

struct Shared {
    node: NodeContext,
    keepers: Keepers,
    archive: Archive,
    /// Open segments of standbys.
    live: Arc<LiveSegments>,
    /// The socket that sites connect to.
    endpoint: quinn::Endpoint,
    settings: TransportSettings,
    shown: Mutex<BTreeMap<SiteId, ForwardingStatus>>,
}

/// The status of one site's standby, for display.
struct ForwardingStatus {
    to: String,
    status: Arc<UplinkStatus>,
}

/// The status of a [`FootageForwarder`].
#[derive(Clone)]
pub struct ForwarderStatus(Arc<Shared>);

impl FootageForwarder {
    pub fn start(
        node: &NodeContext,
        keepers: Keepers,
        live: Arc<LiveSegments>,
        endpoint: quinn::Endpoint,
    ) -> Result<Self, TlsError> {
        let (archive, settings) = (node.vault.archive().for_recorder(), TransportSettings::default());
        quic_config(&node.identity, Protocol::Forwarder, &settings)?; // fails early if the identity is invalid
        let shared = Arc::new(Shared {
            node: node.clone(),
            keepers,
            archive,
            live,
            endpoint,
            settings,
            shown: Mutex::default(),
        });
        let task = node
            .workers
            .spawn_graceful("forwarding to other nodes", |worker| supervisor::run(shared.clone(), worker));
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
        let shown = self.0.shown.lock();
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
        let shown = self.0.shown.lock();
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
