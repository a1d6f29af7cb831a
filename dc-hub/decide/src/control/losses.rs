//! Footage that is lost with a site's disk or with a hub node, where no entry of a ledger says so.
//!
//! Guarantee: nothing is deleted, refused or given up because of what is noted here. It only changes what answers call that
//! footage, so a stolen or cloned recorder gains nothing by a false report.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use wire::{OriginId, UnixMicros};

use crate::ids::{NodeId, SiteId};

/// Of one site. Of further ones, the oldest are left out.
pub const LOST_RUNS_MAX: usize = 1000;
/// Likewise.
const FORGOTTEN_MAX: usize = 100;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SiteLosses {
    /// Runs whose footage the hub lacks in part, and the site or its partner wholly, by their last reports.
    pub runs: BTreeSet<OriginId>,
    /// Runs of which that machine has nothing after a certain time, because its disk went back to a snapshot.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub cut_runs: BTreeMap<OriginId, UnixMicros>,
    /// By removed node.
    pub nodes: BTreeMap<NodeId, NodeLoss>,
    /// The oldest first.
    pub forgotten: Vec<ForgottenTime>,
}

/// A time whose footage a keeper has lost with its vault or as it was put back to a snapshot, and which the site can't send again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ForgottenTime {
    pub from: UnixMicros,
    pub until: UnixMicros,
}

/// The time of which a removed node may have had the only footage.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeLoss {
    pub from: UnixMicros,
    pub until: UnixMicros,
    /// The site has connected since, and the time leaves out what it can send again.
    pub is_site_heard: bool,
}

/// What a keeper has found out when a site connected.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DiskReport {
    pub lost_runs: BTreeSet<OriginId>,
    /// See [`SiteLosses::cut_runs`].
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub cut_runs: BTreeMap<OriginId, UnixMicros>,
    /// The site has all that it has recorded since then.
    pub complete_since: UnixMicros,
    /// The nodes that had been removed by then. The site is asked again for what they had.
    pub removed_nodes: BTreeSet<NodeId>,
    pub forgotten: Option<ForgottenTime>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LossCommand {
    /// The node was removed with footage of these sites.
    Node {
        node: NodeId,
        sites: BTreeMap<SiteId, NodeLoss>,
    },
    Disk {
        site: SiteId,
        keeper: NodeId,
        report: DiskReport,
    },
}

impl SiteLosses {
    pub fn is_empty(&self) -> bool {
        self.runs.is_empty() && self.cut_runs.is_empty() && !self.has_periods()
    }

    /// Returns whether the hub has lost footage of the site together with its entries.
    pub fn has_periods(&self) -> bool {
        !self.nodes.is_empty() || !self.forgotten.is_empty()
    }

    /// Returns a report that notes a forgotten time and changes nothing else, or `None` if that time is noted.
    pub fn report_forgotten(&self, mut time: ForgottenTime) -> Option<DiskReport> {
        // Of two times that begin together, only the first counts.
        while let Some(known) =
            self.forgotten.iter().find(|known| known.from == time.from && known.from < known.until)
        {
            time.from = known.until;
        }
        (time.from < time.until).then(|| DiskReport {
            lost_runs: self.runs.clone(),
            cut_runs: self.cut_runs.clone(),
            complete_since: time.until,
            removed_nodes: BTreeSet::new(),
            forgotten: Some(time),
        })
    }

    /// A report replaces the lost runs, since an earlier disk may be back. It can only shorten the loss of a node.
    #[must_use]
    pub fn after(&self, report: &DiskReport) -> Self {
        let narrowed = |(node, loss): (&NodeId, &NodeLoss)| {
            let loss = match report.removed_nodes.contains(node) {
                true => {
                    NodeLoss { until: loss.until.min(report.complete_since), is_site_heard: true, ..*loss }
                }
                false => *loss,
            };
            (loss.from < loss.until).then_some((*node, loss))
        };
        let runs = report.lost_runs.iter().copied().take(LOST_RUNS_MAX).collect();
        // The first report counts: what the site deletes later, it has sent again.
        let is_new = |new: &ForgottenTime| self.forgotten.iter().all(|known| known.from != new.from);
        let mut forgotten =
            Vec::from_iter(self.forgotten.iter().copied().chain(report.forgotten.filter(is_new)));
        forgotten.drain(..forgotten.len().saturating_sub(FORGOTTEN_MAX));
        let cut_runs = report.cut_runs.iter().take(LOST_RUNS_MAX).map(|(run, cut)| (*run, *cut)).collect();
        Self { runs, cut_runs, nodes: self.nodes.iter().filter_map(narrowed).collect(), forgotten }
    }
}
