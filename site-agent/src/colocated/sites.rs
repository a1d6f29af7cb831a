//! The other sites for which this machine records.

use std::sync::Arc;

use sender::replication::ReplicationRulesWatch;
use tokio::sync::watch;
use wire::{SiteId, StreamPolicies, proto};

use super::site::{HostedSite, Paired};
use crate::config::HostedSiteConfig;
use crate::heartbeats::ColocatedRecorders;

/// Clones share the list.
#[derive(Clone, Default)]
pub struct HostedSites(watch::Sender<Vec<Arc<HostedSite>>>);

impl HostedSites {
    pub(crate) fn new(hosts: &[HostedSiteConfig]) -> Self {
        let hosted =
            |host: &HostedSiteConfig| Arc::new(HostedSite::new(host.site.clone(), Some(host.clone())));
        Self(watch::Sender::new(hosts.iter().map(hosted).collect()))
    }

    pub(crate) fn now(&self) -> Vec<Arc<HostedSite>> {
        self.0.borrow().clone()
    }

    pub(crate) fn changes(&self) -> watch::Receiver<Vec<Arc<HostedSite>>> {
        self.0.subscribe()
    }

    pub(crate) fn get(&self, site: &SiteId) -> Option<Arc<HostedSite>> {
        self.0.borrow().iter().find(|hosted| hosted.site == *site).cloned()
    }

    /// Records for a pair, or with `None` only keeps its footage. That is sent by `policies`, within the limits of `own`.
    pub(crate) fn keep_copy(
        &self,
        site: &SiteId,
        own: &Arc<ReplicationRulesWatch>,
        policies: StreamPolicies,
        paired: Option<Paired>,
    ) {
        let known = self.get(site);
        let hosted = known.clone().unwrap_or_else(|| Arc::new(HostedSite::new(site.clone(), None)));
        // Before anything is recorded that they keep here.
        let rules = hosted.copy_rules.borrow().clone();
        match rules {
            Some(rules) if rules.rules().policies == policies => {}
            Some(rules) => rules.set_policies(policies),
            None => {
                hosted
                    .copy_rules
                    .send_replace(Some(Arc::new(ReplicationRulesWatch::for_partner(own.clone(), policies))));
            }
        }
        if *hosted.paired.borrow() != paired {
            hosted.paired.send_replace(paired);
        }
        if known.is_none() {
            self.0.send_modify(|all| all.push(hosted));
        }
    }

    /// The pair has ended, and its footage is gone.
    pub(crate) fn forget_copy(&self, site: &SiteId) {
        let Some(hosted) = self.get(site) else { return };
        hosted.paired.send_replace(None);
        hosted.copy_rules.send_replace(None);
        if hosted.listed.is_none() {
            hosted.removed.cancel();
            self.0.send_modify(|all| all.retain(|hosted| hosted.site != *site));
        }
    }
}

impl ColocatedRecorders for HostedSites {
    fn beat(&self, hosting: &[proto::Hosting]) -> Vec<proto::ColocatedSiteReport> {
        self.now().iter().filter_map(|hosted| hosted.report(hosting)).collect()
    }

    fn make_room(&self, cameras: &[String], hosting: &[proto::Hosting]) {
        self.now().iter().for_each(|hosted| hosted.make_room(cameras, hosting));
    }
}
