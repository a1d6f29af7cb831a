//! What the tasks of a running gateway share.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::{Notify, broadcast, watch};
use wire::transport::Identity;
use wire::{SiteId, UnixMicros, clock, proto};

use crate::access_log::AccessLog;
use crate::config::GatewayConfig;
use crate::filter::RtspFilter;
use crate::known_time::KnownTime;
use crate::limits::NodeLimits;
use crate::refusal::Refusal;
use crate::state::{GatewayState, TunnelDestination};
use crate::uplink::Uplink;

/// A node that reads slowly misses the oldest.
const REFUSALS_QUEUED_MAX: usize = 64;

pub(crate) struct Gateway {
    pub(crate) config: GatewayConfig,
    pub(crate) identity: Identity,
    pub(crate) site: SiteId,
    pub(crate) sandbox: proto::GatewaySandbox,
    /// Every open tunnel checks its permission again when this changes.
    pub(crate) state: watch::Sender<GatewayState>,
    pub(crate) needs_saving: Notify,
    pub(crate) known_time: Mutex<KnownTime>,
    pub(crate) access_log: Mutex<AccessLog>,
    pub(crate) connected_nodes: watch::Sender<BTreeMap<String, quinn::Connection>>,
    /// They go to all nodes, so that honest ones expose a hostile one.
    pub(crate) refusals: broadcast::Sender<proto::GatewayRefusal>,
}

impl Gateway {
    pub(crate) fn load(config: GatewayConfig) -> anyhow::Result<Self> {
        let identity = service::startup::load_identity(&config.identity)?;
        let mut state = GatewayState::load(&config.state_dir)?;
        state.passes_replay = config.replay;
        if state.known_time_us == UnixMicros(0) {
            // Only at the first start: later certificates come from the hub, which could date them ahead.
            state.known_time_us = identity.issued()?;
        }
        Ok(Self {
            site: identity.gateway()?.site.clone(),
            sandbox: proto::GatewaySandbox::Unspecified,
            known_time: Mutex::new(KnownTime::new(state.known_time_us, clock::now())),
            state: watch::Sender::new(state),
            needs_saving: Notify::new(),
            access_log: Mutex::new(AccessLog::new(&config.state_dir)),
            connected_nodes: watch::Sender::default(),
            refusals: broadcast::Sender::new(REFUSALS_QUEUED_MAX),
            identity,
            config,
        })
    }

    pub(crate) fn now(&self) -> UnixMicros {
        self.known_time.lock().get(clock::now()).max(clock::uncorrected_wall_time())
    }

    /// Blocks until the state is on disk.
    pub(crate) fn save(&self) -> anyhow::Result<()> {
        let known_time_us = self.known_time.lock().get(clock::now());
        let state = GatewayState { known_time_us, ..self.state.borrow().clone() };
        state.save(&self.config.state_dir)
    }

    pub(crate) async fn until(&self, condition: impl FnMut(&GatewayState) -> bool) {
        let _ = self.state.subscribe().wait_for(condition).await; // never fails: the sender exists
    }
}

pub(crate) type SharedRtspFilter = Arc<Mutex<RtspFilter>>;

/// The connection to one hub node.
pub(crate) struct NodeLink {
    pub(crate) gateway: Arc<Gateway>,
    /// From its certificate.
    pub(crate) node: String,
    pub(crate) uplink: Uplink,
    pub(crate) limits: Arc<NodeLimits>,
    /// What the node says that the time is.
    pub(crate) hub_time: Mutex<KnownTime>,
    /// By stream and kind of tunnel.
    pub(crate) rtsp_filters:
        Mutex<BTreeMap<(String, proto::TunnelKind), (TunnelDestination, SharedRtspFilter)>>,
}

impl NodeLink {
    pub(crate) fn report(&self, stream: &str, refusal: &Refusal) {
        if refusal.is_reported() && self.limits.admit_report(refusal.code) {
            let report = refusal.to_proto(&self.node, stream);
            tracing::warn!(
                node = self.node,
                stream = report.stream,
                why = report.detail,
                "refused a request"
            );
            let _ = self.gateway.refusals.send(report); // fails if no node is connected
        }
    }
}
