//! Hub nodes tell each other which sites send them footage, so that each can name the sites that send it nowhere.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use api::status::SiteLink;
use decide::NodeId;
use decide::control::ControlState;
use parking_lot::Mutex;
use service::workers::Workers;
use tokio::time::MissedTickBehavior;
use wire::SiteId;

use crate::cluster::peers::{HubPeers, PeerMessage, Recipients};
use crate::fleet::sites::SiteRegistry;

const INTERVAL: Duration = Duration::from_secs(1);
/// With the longest names, a quarter of the limit for a message.
const SITES_PER_REPORT: usize = 1000;

#[derive(Clone)]
pub struct SessionReports {
    pub(crate) peers: HubPeers,
    sites: Arc<SiteRegistry>,
    /// Nodes of release 1928378e and earlier send no reports.
    reporting: Arc<Mutex<BTreeSet<NodeId>>>,
}

impl SessionReports {
    pub(crate) fn start(peers: &HubPeers, sites: &Arc<SiteRegistry>, workers: &Workers) -> Self {
        let reports = Self { peers: peers.clone(), sites: sites.clone(), reporting: Arc::default() };
        workers.spawn_until_shutdown("sessions at other nodes", |_| reports.clone().exchange());
        reports
    }

    async fn exchange(self) {
        let (mut received, mut interval) = (self.peers.session_reports(), tokio::time::interval(INTERVAL));
        interval.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            tokio::select! {
                _ = interval.tick() => self.report(),
                report = received.recv() => if let Ok((node, sites)) = report {
                    self.reporting.lock().insert(node);
                    self.sites.note_sessions(&sites);
                },
            }
        }
    }

    fn report(&self) {
        let own = Vec::from_iter(self.sites.connected());
        self.sites.note_sessions(&own);
        for sites in own.chunks(SITES_PER_REPORT).chain(own.is_empty().then_some(&[][..])) {
            self.peers.send(Recipients::All, &PeerMessage::Sessions(sites.to_vec()));
        }
    }

    /// Shows the sites in service whose heartbeats arrive here while no node is known to get their footage.
    pub(crate) fn mark_stranded(&self, state: &ControlState, links: &mut BTreeMap<String, SiteLink>) {
        let (connected, now) = (self.peers.connected(), wire::clock::wall());
        for (site, lasted) in self.sites.stranded() {
            let Some(detail) = self.cause(&site, state, &connected) else { continue };
            let link = links
                .entry(site.into())
                .or_insert_with(|| SiteLink { since_us: now - lasted, ..SiteLink::default() });
            if !link.connected {
                link.detail = detail;
            }
        }
    }

    /// `None` if the site was removed, or if the node with its vault doesn't tell.
    fn cause(&self, site: &SiteId, state: &ControlState, connected: &[NodeId]) -> Option<String> {
        let known = state.site(site);
        if known.is_some_and(|known| known.removed.is_some()) {
            return None;
        }
        let elsewhere =
            known.and_then(|known| known.vault).and_then(|node| Some((node, self.peers.name_of(node)?)));
        match elsewhere {
            Some((node, name)) if !connected.contains(&node) => Some(format!(
                "its heartbeats arrive, but {name}, which stores its footage, doesn't answer this node"
            )),
            Some((node, _)) if !self.reporting.lock().contains(&node) => None,
            _ => Some(
                "its heartbeats arrive, but its footage doesn't. `holdfast status` at the site says why; if UDP is \
                 blocked there, open it or update the site"
                    .to_owned(),
            ),
        }
    }
}
