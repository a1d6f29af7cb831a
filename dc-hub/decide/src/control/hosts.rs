//! The machines that can run virtual servers, and which of them look at which site's cameras.

use std::collections::BTreeMap;
use std::ops::Deref;

use serde::{Deserialize, Serialize};

use super::spec::{HostKind, HostSpec};
use crate::ids::{HostId, SiteId};

/// A host. Never removed from the log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostRecord {
    pub spec: HostSpec,
    pub revoked: bool,
    /// How many sites a node can watch. It says so only once the hub has nearly that many.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sites_max: Option<u32>,
}

/// All hosts. The hub nodes among them are indexed, since they are few among the machines of many sites.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "BTreeMap<HostId, HostRecord>", into = "BTreeMap<HostId, HostRecord>")]
pub(super) struct Hosts {
    all: BTreeMap<HostId, HostRecord>,
    nodes: Vec<HostId>,
    /// Machines of sites that aren't named after their site.
    spares: Vec<HostId>,
}

impl From<BTreeMap<HostId, HostRecord>> for Hosts {
    fn from(all: BTreeMap<HostId, HostRecord>) -> Self {
        let mut hosts = Self::default();
        all.into_iter().for_each(|(id, host)| hosts.insert(id, host));
        hosts
    }
}

impl From<Hosts> for BTreeMap<HostId, HostRecord> {
    fn from(hosts: Hosts) -> Self {
        hosts.all
    }
}

impl Deref for Hosts {
    type Target = BTreeMap<HostId, HostRecord>;

    fn deref(&self) -> &Self::Target {
        &self.all
    }
}

impl Hosts {
    /// The caller must not change the host's kind.
    pub(super) fn get_mut(&mut self, host: &HostId) -> Option<&mut HostRecord> {
        self.all.get_mut(host)
    }

    pub(super) fn insert(&mut self, host: HostId, what: HostRecord) {
        let index = match &what.spec.kind {
            HostKind::Node(_) => Some(&mut self.nodes),
            HostKind::Site(owner) => (owner.as_str() != host.as_str()).then_some(&mut self.spares),
        };
        if let Some(index) = index {
            index.insert(index.partition_point(|known| *known < host), host.clone());
        }
        self.all.insert(host, what);
    }

    /// The site's own machines, without the one that has its name.
    pub(super) fn spares_of<'a>(&'a self, site: &'a SiteId) -> impl Iterator<Item = &'a HostId> {
        let is_own =
            move |id: &&HostId| matches!(&self.all[*id].spec.kind, HostKind::Site(owner) if owner == site);
        self.spares.iter().filter(is_own)
    }

    /// The hub nodes among them.
    pub(super) fn nodes(&self) -> impl Iterator<Item = (&HostId, &HostRecord)> {
        self.nodes.iter().filter_map(|id| Some((id, self.all.get(id)?)))
    }
}
