//! How far the object store is for the whole hub, from what the nodes report. Pure.
//!
//! A node that doesn't report may have received footage that the store lacks. It holds back `stored_until_us` until each of its
//! sites has sent everything again to another node, and that is stored. Footage that no site will send again holds it back until
//! the node returns or is removed.

use std::collections::BTreeMap;

use api::status::{
    HubNode, HubNodeRole, NodeState, NodeStore, StoreJob, StoreProtection, StoreState, StoreSummary,
};
use api::store::{SiteStore, StoreNode, StoreStatus};
use decide::NodeId;
use decide::control::FootagePeriod;
use wire::{SiteId, UnixMicros};

use crate::overview::merge::Nodes;
use crate::overview::report::SiteUploads;

/// What the control log says of the store.
pub(super) struct StoreFacts {
    /// When `holdfast store init` was run.
    pub(super) since: Option<UnixMicros>,
    pub(super) sites: BTreeMap<SiteId, SiteFacts>,
}

#[derive(Default)]
pub(super) struct SiteFacts {
    pub(super) keeper: Option<NodeId>,
    /// Where other nodes have footage that the store may lack.
    pub(super) elsewhere: BTreeMap<NodeId, FootagePeriod>,
    /// The nodes that have been its standby.
    pub(super) past_standbys: Vec<NodeId>,
}

/// `listed` has each node's report, and `nodes` their reports about sites, this node's too. The result has no problems yet.
pub(super) fn merge(facts: &StoreFacts, listed: &[HubNode], nodes: &Nodes, now: UnixMicros) -> StoreStatus {
    let full = Vec::from_iter(listed.iter().filter(|node| node.role == HubNodeRole::Full));
    let reports = Vec::from_iter(full.iter().filter_map(|node| node.report.as_ref()?.store.as_ref()));
    let url = reports.iter().find_map(|report| report.url.clone());
    let Some(since) = facts.since else {
        let state = if url.is_some() { StoreState::NotInitialised } else { StoreState::NoStore };
        return StoreStatus {
            summary: StoreSummary { state, url, ..StoreSummary::default() },
            ..StoreStatus::default()
        };
    };
    let own_until = |node: &HubNode| {
        let report = node.report.as_ref().and_then(|report| report.store.as_ref());
        report.map_or(UnixMicros(0), |report| report.stored_until_us)
    };
    let living = full.iter().filter(|node| node.state == NodeState::Up).map(|node| own_until(node)).min();
    let (mut sites, mut held_back) = (BTreeMap::new(), BTreeMap::<u64, UnixMicros>::new());
    for (site, known) in &facts.sites {
        let (mut merged, mut until) = (SiteStore::default(), None::<UnixMicros>);
        for node in &full {
            let told = uploads(nodes, NodeId(node.id), site);
            let of_node = if node.state == NodeState::Up {
                let Some(told) = told else { continue };
                merged.pending_bytes = merged.pending_bytes.saturating_add(told.pending_bytes);
                merged.stored_bytes = merged.stored_bytes.max(told.stored_bytes);
                // Figures of sites are published in turns, those of the node every time.
                told.stored_until.max(own_until(node))
            } else {
                let silent = Silent { node: NodeId(node.id), last_word: told, store_since: since };
                let Some(limit) = silent.holds_back(known, resent(nodes, site)) else { continue };
                held_back.entry(node.id).and_modify(|known| *known = limit.min(*known)).or_insert(limit);
                limit
            };
            until = until.into_iter().chain([of_node]).min();
        }
        merged.stored_until_us = until.or(living).unwrap_or_default();
        sites.insert(site.to_string(), merged);
    }
    let describe = |node: &&HubNode| StoreNode {
        name: node.name.clone(),
        state: node.state,
        stored_until_us: match node.state {
            NodeState::Up => own_until(node),
            _ => held_back.get(&node.id).copied().or(living).unwrap_or_default(),
        },
        report: node.report.as_ref().and_then(|report| report.store.clone()),
    };
    let store_nodes = Vec::from_iter(full.iter().map(describe));
    let awaited = || full.iter().filter(|node| held_back.contains_key(&node.id));
    let patience = reports.iter().map(|report| report.patience()).max().unwrap_or_default();
    let is_awaited_long =
        awaited().any(|node| node.since_us.is_some_and(|since| now.since(since) > patience));
    let summary = StoreSummary {
        state: state(&reports, is_awaited_long, now),
        url,
        stored_until_us: store_nodes.iter().map(|node| node.stored_until_us).min().unwrap_or_default(),
        waits_for: awaited().map(|node| node.name.clone()).collect(),
        protection: Some(protection(facts, &store_nodes, &full)),
        ..totals(&reports)
    };
    StoreStatus { summary, nodes: store_nodes, sites, problems: Vec::new() }
}

fn protection(facts: &StoreFacts, nodes: &[StoreNode], full: &[&HubNode]) -> StoreProtection {
    let up = nodes
        .iter()
        .filter_map(|node| Some((node.name.as_str(), node.report.as_ref()?.protection.as_ref()?)));
    let keeps_sites = |node: &HubNode| facts.sites.values().any(|site| site.keeper == Some(NodeId(node.id)));
    let silent = full.iter().zip(nodes).find(|(listed, node)| node.report.is_none() && keeps_sites(listed));
    StoreProtection::of(&Vec::from_iter(up), silent.map(|(_, node)| node.name.as_str()))
}

fn uploads(nodes: &Nodes, node: NodeId, site: &SiteId) -> Option<SiteUploads> {
    nodes.last_report(node, site)?.uploads
}

/// The time of which a site has sent everything again to a new keeper, which has stored it.
#[derive(Clone, Copy)]
struct Resent {
    from: Option<UnixMicros>,
    until: UnixMicros,
}

/// It stays true when the node that said it has died.
fn resent(nodes: &Nodes, site: &SiteId) -> Resent {
    let told = || nodes.all.keys().filter_map(|node| uploads(nodes, *node, site));
    Resent {
        from: told().filter_map(|told| told.resent_from).min(),
        until: told().map(|told| told.resent_until).max().unwrap_or_default(),
    }
}

/// A node that doesn't report, and one site.
struct Silent {
    node: NodeId,
    /// `None` if it had nothing to say, or hasn't been heard since this node started.
    last_word: Option<SiteUploads>,
    store_since: UnixMicros,
}

impl Silent {
    /// The time after which it may have received footage that the store lacks.
    fn holds_back(&self, site: &SiteFacts, resent: Resent) -> Option<UnixMicros> {
        let said = self.last_word.map(|last| last.stored_until);
        if site.keeper == Some(self.node) {
            return Some(said.unwrap_or_default());
        }
        let left = site.elsewhere.get(&self.node)?;
        // The site may have deleted what was acknowledged before the hub had a store. If it hasn't, it sends that again too.
        let lacks_first_upload =
            left.from < self.store_since && resent.from.is_none_or(|from| from > left.from);
        let has_only_copy = match self.last_word {
            Some(last) if last.is_only_first_upload => lacks_first_upload,
            Some(last) => last.has_only_copy,
            None => lacks_first_upload || site.past_standbys.contains(&self.node),
        };
        // A period without an end is that of a standby, which forwards what it records.
        let is_resent = left.until.is_none_or(|until| resent.until > until);
        // Nothing arrives before it is recorded.
        (has_only_copy || !is_resent).then(|| left.from.max(said.unwrap_or_default()))
    }
}

fn state(reports: &[&NodeStore], is_awaited_long: bool, now: UnixMicros) -> StoreState {
    if reports.is_empty() {
        StoreState::Unknown
    } else if reports.iter().any(|report| report.failure.is_some()) {
        StoreState::Failing
    } else if is_awaited_long || reports.iter().any(|report| report.is_behind(now)) {
        StoreState::Behind
    } else {
        StoreState::Working
    }
}

fn totals(reports: &[&NodeStore]) -> StoreSummary {
    let sum =
        |of: fn(&NodeStore) -> u64| reports.iter().map(|report| of(report)).fold(0, u64::saturating_add);
    let job = |of: fn(&NodeStore) -> &StoreJob| StoreJob::of_all(reports.iter().map(|report| of(report)));
    StoreSummary {
        pending_bytes: sum(|report| report.pending_bytes),
        first_upload_bytes: sum(|report| report.first_upload_bytes),
        // Every node indexes all of it.
        stored_bytes: reports.iter().map(|report| report.stored_bytes).max().unwrap_or(0),
        cached_bytes: sum(|report| report.cached_bytes),
        hours_left: reports.iter().filter_map(|report| report.hours_left).min_by(f64::total_cmp),
        requests: reports.iter().map(|report| report.requests).sum(),
        backup: job(|report| &report.backup),
        expiry: job(|report| &report.expiry),
        verification: job(|report| &report.verification),
        lost_objects: sum(|report| report.lost_objects),
        ..StoreSummary::default()
    }
}
