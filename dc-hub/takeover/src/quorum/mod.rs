//! Runs [`decide::quorum::QuorumNode`]: passes in heartbeats, reports and log entries, and carries out the
//! returned actions.
//!
//! | module | |
//! |---|---|
//! | `task` | the one loop that drives the core, on a thread of its own |
//! | `proposals` | the queue of proposals to the control log |
//! | `registration` | registers this node and its sites in the control log (pure) |
//! | `line_rate` | the rate of a site's line that a takeover counts on (pure) |
//! | `site_lines` | what each site's line carries, for display, and its acceptance |
//! | `history` | present verdicts and recent decisions, for `holdfast why` |
//! | `evidence` | the evidence behind a site's state, in sentences (pure) |
//! | `site_authority` | what the hub tells each site: voters, vault, holds, drills |
//! | `pairs` | what the two sites of a pair tell each other (pure) |
//! | `site_requests` | operators' requests about sites |
//! | `colocated` | reports of hosts that record for other sites at their location (pure) |
//! | `testimony` | what gateways say about recorders, for `holdfast why` (pure) |
//! | `footage` | checks that footage arrives from such hosts (pure) |
//! | `node_requests` | operators' requests about hub nodes |
//! | `keeper_requests` | operators' requests to move a vault, and to drain or remove a node |
//! | `standby_cameras` | whether cameras and their modules are protected, for display |
//! | `lapses` | whether a camera has been unprotected for long enough to be a problem (pure) |
//! | `plan` | where standbys would run if nodes were lost (pure) |
//! | `http`, `views`, `site_record` | the HTTP API, and its answers, filled from the control log's types |
//!
//! It makes no decisions itself: those are in `dc-hub/decide`.

mod colocated;
mod evidence;
mod footage;
mod history;
pub mod http;
mod keeper_requests;
mod lapses;
mod line_rate;
mod node_requests;
mod pairs;
pub mod plan;
mod proposals;
mod registration;
mod site_authority;
mod site_lines;
mod site_record;
mod site_requests;
mod standby_cameras;
mod task;
mod testimony;
#[cfg(test)]
mod tests;
mod views;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use anyhow::Context;
use api::control::ColocatedRecording;
use api::footage::StandbySummary;
use api::status::{GatewayStatus, LineLoad};
use cluster::NodeContext;
use cluster::cameras::{RecordingSnapshot, RecordingSnapshots, RecordingView};
use cluster::peers::{HubPeers, PeerMessage};
use cluster::sites::SiteRegistry;
use control_log::ControlLog;
use custody::keepers::Keepers;
use decide::control::{ControlState, SiteRecord};
use decide::standby::StandbyReadiness;
use decide::{CameraId, HostId, NodeId, SiteId};
use tokio::sync::{mpsc, watch};

use crate::drills::DrillUpdate;
use crate::gateways::Gateways;
use crate::heartbeats::InboundMessageReceiver;
use crate::standby::{CameraProtection, SiteStandbySpec, StandbyHost, StandbyReportReceivers};
pub use history::DecisionHistory;
pub use registration::LocalNode;
pub use site_authority::SiteAuthorityView;

/// What the deciding core listens to, and whom it tells.
pub struct QuorumPorts {
    pub load: cluster::load::NodeLoad,
    /// The runtime of the control log.
    pub control: tokio::runtime::Handle,
    pub peers: HubPeers,
    /// Messages from the other nodes.
    pub peer_messages: mpsc::Receiver<(NodeId, PeerMessage)>,
    pub heard: InboundMessageReceiver,
    /// The standbys on this node; `None` on a witness.
    pub standby: Option<(StandbyHost, StandbyReportReceivers)>,
    /// Configurations of sites that connect to this node.
    pub facts: mpsc::Receiver<SiteStandbySpec>,
    /// The hub state that is sent to sites.
    pub site_authority: Arc<SiteAuthorityView>,
    pub marks: mpsc::Sender<DrillUpdate>,
}

/// A handle to the deciding part of a running hub node.
#[derive(Clone)]
pub struct Quorum {
    me: NodeId,
    log: ControlLog,
    history: Arc<DecisionHistory>,
    cameras: Arc<RecordingSnapshots>,
    sites: Arc<SiteRegistry>,
    gateways: Arc<Gateways>,
    protection: watch::Receiver<StandbyProtection>,
    /// `None` in a hub of one node.
    of_all_nodes: watch::Sender<Option<Arc<StandbysOfAllNodes>>>,
    /// `None` in tests without a network.
    peers: Option<HubPeers>,
    /// Likewise.
    keepers: Option<Keepers>,
}

/// The protection of each camera for which this node is the standby.
pub type StandbyProtection = Arc<BTreeMap<CameraId, CameraProtection>>;

/// What the nodes that are up know about standbys and gateways, for display.
#[derive(Debug, Default)]
pub struct StandbysOfAllNodes {
    pub protection: StandbyProtection,
    pub gateways: BTreeMap<SiteId, Vec<GatewayStatus>>,
    /// What connected sites have told their keepers about their lines.
    pub lines: BTreeMap<SiteId, LineLoad>,
}

impl Quorum {
    /// Starts the deciding core. When the node shuts down, it stops the standbys on this node and ends; the receiver
    /// tells when.
    ///
    /// It runs on its own thread, since a core that is called late assumes that it hung, and abstains. That thread has
    /// the caller's priority.
    pub fn start(
        node: &NodeContext,
        ports: QuorumPorts,
        keepers: Keepers,
        sites: Arc<SiteRegistry>,
        gateways: Arc<Gateways>,
    ) -> anyhow::Result<(Self, watch::Receiver<bool>)> {
        let host = HostId::new(&node.config.now().hub.name).context("hub.name")?;
        let (history, cameras) =
            (Arc::new(DecisionHistory::default()), Arc::new(RecordingSnapshots::default()));
        let (shown, protection) = watch::channel(StandbyProtection::default());
        let quorum = Self {
            me: node.me(),
            log: node.log.clone(),
            history: history.clone(),
            cameras: cameras.clone(),
            sites: sites.clone(),
            gateways,
            protection,
            of_all_nodes: watch::Sender::default(),
            peers: Some(ports.peers.clone()),
            keepers: Some(keepers),
        };
        let (ended, has_ended) = watch::channel(false);
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build();
        let runtime = runtime.context("create the runtime of the deciding core")?;
        ports.load.measure_quorum(runtime.handle());
        let (worker, node) = (node.workers.add("takeover decisions"), node.clone());
        let run = move || {
            // After each stall the core has to judge all sites anew, which would bring about the next.
            cluster::threads::overtake_watching_threads();
            let run = task::run(node, host, ports, (history, cameras, shown, sites));
            worker.run_blocking(|| runtime.block_on(run));
            ended.send_replace(true);
        };
        std::thread::Builder::new()
            .name("quorum".into())
            .spawn(run)
            .context("start the thread of the deciding core")?;
        Ok((quorum, has_ended))
    }

    #[cfg(test)]
    pub(crate) fn of_log(log: ControlLog) -> Self {
        let protection = watch::channel(StandbyProtection::default()).1;
        Self {
            me: NodeId(1),
            log,
            history: Arc::default(),
            cameras: Arc::default(),
            sites: Arc::default(),
            gateways: Arc::default(),
            protection,
            of_all_nodes: watch::Sender::default(),
            peers: None,
            keepers: None,
        }
    }

    pub fn log(&self) -> &ControlLog {
        &self.log
    }

    /// Whether a standby could record the cameras of a site now, as far as this node knows.
    pub fn protection(&self, site: &SiteId) -> BTreeMap<CameraId, StandbyReadiness> {
        self.map_protection(site, |known| known.protection)
    }

    fn map_protection<T>(
        &self,
        site: &SiteId,
        take: impl Fn(&CameraProtection) -> T,
    ) -> BTreeMap<CameraId, T> {
        let (all, state) = (self.standby_cameras(), self.log.state());
        let cameras = state.site(site).into_iter().flat_map(|site| site.cameras.keys());
        cameras.filter_map(|camera| Some((camera.clone(), take(all.get(camera)?)))).collect()
    }

    /// `None` if the site has no standby.
    pub fn standby_summary(&self, name: &SiteId) -> Option<StandbySummary> {
        let state = self.log.state();
        let site = state.site(name)?;
        let active = site.authority.delegated_to();
        let ready = self.map_protection(name, |known| known.report().protected == Some(true));
        Some(StandbySummary {
            host: active.or(site.placement.as_ref())?.to_string(),
            recording: active.is_some(),
            ready_cameras: (!ready.is_empty()).then(|| ready.values().filter(|is_ready| **is_ready).count()),
        })
    }

    /// Whether this node leads, or is connected to the leader and a majority. A follower remembers a dead leader until another
    /// one is elected, so knowing a leader is not enough.
    pub fn has_majority(&self) -> bool {
        let Some(leader) = self.log.leadership().borrow().leader else { return false };
        let mut reached = self.peers.as_ref().map(HubPeers::connected).unwrap_or_default();
        reached.push(self.me);
        let is_majority = |voters: &BTreeSet<NodeId>| {
            2 * reached.iter().filter(|node| voters.contains(node)).count() > voters.len()
        };
        leader == self.me
            || reached.contains(&leader) && self.log.state().membership().sets.iter().all(is_majority)
    }

    /// The cameras for which this node or a colocated host is the standby.
    pub fn own_standby_cameras(&self) -> StandbyProtection {
        // The standbys end together with the deciding core, which holds the sender.
        let has_ended = self.protection.has_changed().is_err();
        if has_ended { StandbyProtection::default() } else { self.protection.borrow().clone() }
    }

    /// The same of all nodes that are up.
    pub fn standby_cameras(&self) -> StandbyProtection {
        let of_all = self.of_all_nodes.borrow().as_ref().map(|all| all.protection.clone());
        of_all.unwrap_or_else(|| self.own_standby_cameras())
    }

    /// Sites with a camera whose address their standby may not connect to.
    pub fn sites_with_forbidden_cameras(&self) -> BTreeSet<SiteId> {
        let cameras = self.standby_cameras();
        let forbidden = cameras.iter().filter(|(_, known)| known.is_forbidden());
        forbidden.filter_map(|(camera, _)| SiteId::new(camera.site()).ok()).collect()
    }

    /// A site's gateways, each as the node sees it with which it works worst.
    pub fn gateway_statuses(&self, state: &ControlState, site: &SiteId) -> Vec<GatewayStatus> {
        let of_all = self.of_all_nodes.borrow().as_ref().and_then(|all| all.gateways.get(site).cloned());
        of_all.unwrap_or_else(|| self.gateways.statuses(state, site))
    }

    pub fn show_standbys(&self, of_all_nodes: Option<StandbysOfAllNodes>) {
        self.of_all_nodes.send_replace(of_all_nodes.map(Arc::new));
    }

    /// What colocated hosts record for a site.
    pub fn colocated_recordings(
        &self,
        name: &SiteId,
        site: &SiteRecord,
    ) -> BTreeMap<String, ColocatedRecording> {
        let reported = |host: &HostId| {
            let machine = SiteId::new(host.as_str()).ok()?;
            Some((host.to_string(), self.sites.colocated_recording(&machine, name)?))
        };
        self.log().state().hosts_beside(name, site).iter().filter_map(reported).collect()
    }

    /// Describes who records the cameras of sites.
    pub fn recording_view<'a>(
        &self,
        snapshot: &'a RecordingSnapshot,
        state: &'a ControlState,
    ) -> RecordingView<'a> {
        RecordingView { me: self.me, snapshot, state }
    }

    /// Who records each camera now.
    pub fn cameras(&self) -> &RecordingSnapshots {
        &self.cameras
    }

    /// Present verdicts and recent decisions.
    pub fn history(&self) -> &DecisionHistory {
        &self.history
    }
}
