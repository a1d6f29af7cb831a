//! The hub and all its sites, the same at every node.
//!
//! Who records a camera each node knows from heartbeats, and the control log is shared. The rest only one node knows: its disks,
//! the sessions of the sites that it keeps, its footage and standbys. Every node fetches that from every other.
//!
//! | module | holds | never knows |
//! |---|---|---|
//! | `report` | what a node tells, and how much at a time (pure) | the relay |
//! | `merge` | one view from all reports (pure) | how old a report is |
//! | `exchange` | asking and answering; when a report is too old | what a report says |
//! | `own` | this node's reports about sites | other nodes |
//! | `pairs` | the state of each pair | how a camera's state follows from the facts |
//! | `limits` | how much of each limit is used | who enforces it |
//! | `nodes` | the list of nodes | how a node's report is made |
//! | `store` | how far the object store is | what is in it |
//! | `catalog` | sites and cameras for the shared API | who asks |
//! | `metrics` | the figures that are the same at every node | how they were merged |
//!
//! To show something about a node at all of them, add it to [`NodeReport`] and fill it in `api/node_status.rs`.

mod catalog;
mod exchange;
pub(crate) mod limits;
mod merge;
pub(crate) mod metrics;
mod nodes;
mod own;
mod pairs;
mod report;
pub(crate) mod store;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use api::status::{NodeReport, NodeState, SiteLink};
use cluster::cameras::{RecordingSnapshot, RecordingView};
use cluster::peers::HubPeers;
use cluster::relay::Relay;
use cluster::sites::SiteState;
use custody::keepers::Keepers;
use decide::control::ControlState;
use decide::{CameraId, NodeId};
use fleet::encryption::ObservedSite;
use service::workers::{Worker, Workers};
use takeover::quorum::Quorum;
use wire::{ReplicationMode, SiteId, StreamId, UnixMicros};

use crate::ingest::downlink::Downlink;
use exchange::Exchange;
use merge::{Nodes, SiteFacts, Testimony};
use report::SiteReports;

/// A report is made every second, or less often so that it takes a twentieth of a core.
const PAUSE_MIN: Duration = Duration::from_secs(1);
const PAUSE_FACTOR: u32 = 20;

#[derive(Clone)]
pub struct HubView {
    downlink: Downlink,
    quorum: Quorum,
    peers: HubPeers,
    relay: Relay,
    exchange: Exchange,
    resendings: store::Resendings,
    started: UnixMicros,
}

/// The sites' part of the status.
pub(crate) struct SitesOverview {
    /// Removed sites too.
    pub(crate) links: BTreeMap<SiteId, SiteLink>,
    /// Sites of which some node has footage.
    pub(crate) with_footage: BTreeSet<SiteId>,
}

impl HubView {
    pub(crate) fn new(downlink: &Downlink, quorum: &Quorum, peers: &HubPeers, relay: &Relay) -> Self {
        let started = wire::clock::wall();
        Self {
            downlink: downlink.clone(),
            quorum: quorum.clone(),
            peers: peers.clone(),
            relay: relay.clone(),
            exchange: Exchange::new(relay.clone(), started),
            resendings: store::Resendings::default(),
            started,
        }
    }

    /// `report` may block.
    pub(crate) fn start(&self, report: Arc<dyn Fn() -> NodeReport + Send + Sync>, workers: &Workers) {
        workers.keep_running("reports of other nodes", self.exchange.clone(), |exchange, _| {
            Box::pin(exchange.clone().keep_asking())
        });
        workers.keep_running("reports to other nodes", (self.clone(), report), |(view, report), worker| {
            Box::pin(view.clone().keep_reporting(report.clone(), worker))
        });
    }

    async fn keep_reporting(self, report: Arc<dyn Fn() -> NodeReport + Send + Sync>, worker: &Worker) {
        loop {
            let (view, report, began) = (self.clone(), report.clone(), wire::clock::now());
            if self.relay.members().len() < 2 {
                self.quorum.show_standbys(None);
            } else if let Err(error) = tokio::task::spawn_blocking(move || view.publish(report())).await {
                self.quorum.show_standbys(None);
                worker.retry(error);
            }
            worker.rest((began.elapsed() * PAUSE_FACTOR).clamp(PAUSE_MIN, exchange::VALIDITY / 2)).await;
        }
    }

    fn publish(&self, node: NodeReport) {
        let state = self.quorum.log().state();
        let sites = self.own_reports(&state);
        self.exchange.publish(node, sites.clone());
        self.quorum.show_standbys(Some(self.testimonies(&state, sites).standbys(&state)));
    }

    /// `own` may be empty for whatever doesn't need this node's reports.
    fn testimonies(&self, state: &ControlState, own: SiteReports) -> Nodes {
        let me = self.relay.me();
        let others = self.relay.members().into_iter().filter(|(node, _)| *node != me);
        let mut all: BTreeMap<_, _> =
            others.map(|(node, member)| (node, self.exchange.testimony(node, member.name))).collect();
        let (name, since) = (self.downlink.node.clone(), Some(self.started));
        all.insert(me, Testimony { name, state: NodeState::Up, since, report: None, sites: Arc::new(own) });
        let reached = all.iter().filter(|(_, node)| node.state != NodeState::Down).map(|(id, _)| *id);
        Nodes { me, reach_majority: state.membership().is_majority(&reached.collect()), all }
    }

    fn moment(&self, own: SiteReports) -> Moment<'_> {
        let state = self.quorum.log().state();
        Moment {
            view: self,
            nodes: self.testimonies(&state, own),
            snapshot: self.quorum.cameras().latest(),
            state,
        }
    }

    /// A site's link, wherever it leads. Unlike [`Self::links`], this doesn't get slower with the number of sites.
    pub(crate) fn link(&self, site: &SiteId) -> Option<SiteLink> {
        self.moment(SiteReports::new()).link(site, self.downlink.sites.heard_of(site))
    }

    /// A site's link, and who records its cameras.
    pub(crate) fn observe(&self, site: &SiteId) -> Option<ObservedSite> {
        let moment = self.moment(SiteReports::new());
        let link = moment.link(site, self.downlink.sites.heard_of(site))?;
        let view = RecordingView { me: self.relay.me(), snapshot: &moment.snapshot, state: &moment.state };
        Some(ObservedSite { recording: view.site(site, Some(&link)), link })
    }

    /// Whether a node reports, follows the control log and stores footage. One whose disk hangs may still be connected.
    pub(crate) fn is_sound(&self, node: NodeId) -> bool {
        let report = self.exchange.testimony(node, String::new()).report;
        node == self.relay.me()
            || report.is_some_and(|report| report.trouble.is_none() && report.vault.archive.stopped.is_none())
    }

    /// Whether this node knows what another one has now. That is not so at once after they have connected.
    pub(crate) fn has_report_of(&self, node: NodeId) -> bool {
        node == self.relay.me() || self.exchange.testimony(node, String::new()).report.is_some()
    }

    pub(crate) fn keepers(&self) -> Option<&Keepers> {
        self.downlink.keepers.as_ref()
    }

    pub(crate) fn links(&self) -> BTreeMap<SiteId, SiteLink> {
        self.moment(SiteReports::new()).links()
    }

    pub(crate) fn sites(&self) -> SitesOverview {
        let moment = self.moment(own::shared(self.own_footage()));
        let mut links = moment.links();
        for (site, link) in links.iter_mut().filter(|(site, _)| moment.silent_holders(site).is_empty()) {
            link.single_copy = moment.nodes.single_copy(site, link);
        }
        let reports = moment.nodes.up().flat_map(|(_, node)| node.sites.iter());
        let with_footage =
            reports.filter(|(_, report)| !report.footage.is_empty()).map(|(site, _)| site.clone());
        SitesOverview { links, with_footage: with_footage.collect() }
    }

    /// The streams of a site that aren't sent live, as its keeper has said last.
    pub(crate) fn delayed_policies(&self, site: &SiteId) -> BTreeMap<StreamId, ReplicationMode> {
        let moment = self.moment(SiteReports::new());
        let told = moment.keeper(site).and_then(|keeper| moment.nodes.last_report(keeper, site));
        if let Some(told) = told.filter(|told| told.link.is_some()) {
            let around_events =
                told.around_events.iter().map(|stream| (stream.clone(), ReplicationMode::Events));
            return told.policies.clone().into_iter().chain(around_events).collect();
        }
        let policies = self.downlink.policies.of(site);
        let delayed = policies.iter().filter(|(_, policy)| policy.replicate != ReplicationMode::Live);
        delayed.map(|(stream, policy)| (stream.clone(), policy.replicate)).collect()
    }
}

/// All that is known at one instant.
struct Moment<'a> {
    view: &'a HubView,
    nodes: Nodes,
    state: Arc<ControlState>,
    snapshot: Arc<RecordingSnapshot>,
}

impl Moment<'_> {
    fn keeper(&self, site: &SiteId) -> Option<NodeId> {
        self.state.site(site)?.vault
    }

    fn link(&self, site: &SiteId, heard: Option<SiteState>) -> Option<SiteLink> {
        let cameras = self.snapshot.sites.get(site).into_iter().flat_map(BTreeMap::keys);
        let mut link = self.nodes.link(SiteFacts {
            site,
            keeper: self.keeper(site),
            own: Some(self.view.own_link(site, heard, &self.state, &self.snapshot)),
            cameras: cameras.map(CameraId::local).collect(),
        })?;
        // The keeper may be down. Sites tell every voter.
        if link.reported_problems.is_empty() {
            link.reported_problems = self.view.downlink.sites.reported_problems(site);
        }
        Some(link)
    }

    fn links(&self) -> BTreeMap<SiteId, SiteLink> {
        let is_told = |site: &SiteId| {
            self.keeper(site).is_some_and(|keeper| {
                keeper != self.nodes.me && self.nodes.up().any(|(node, _)| node == keeper)
            })
        };
        let mut heard = self.view.downlink.sites.heard(|site, heard| heard.connected || !is_told(site));
        let reported = self.nodes.up().flat_map(|(_, node)| node.sites.keys());
        let sites: BTreeSet<_> =
            self.state.sites().keys().chain(heard.keys()).chain(reported).cloned().collect();
        sites
            .into_iter()
            .filter_map(|site| self.link(&site, heard.remove(&site)).map(|link| (site, link)))
            .collect()
    }

    fn silent_holders(&self, site: &SiteId) -> Vec<String> {
        let named =
            self.state.site(site).into_iter().flat_map(|site| site.vault.iter().chain(site.elsewhere.keys()));
        self.nodes.silent_holders(site, &named.copied().collect())
    }
}
