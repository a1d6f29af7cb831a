//! Keeps `SiteRecord::losses` true, and turns it into what timelines need.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use archive::VaultArchive;
use cluster::facts::keep_asking;
use cluster::relay::call;
use decide::NodeId;
use decide::control::losses::{DiskReport, ForgottenTime, LOST_RUNS_MAX, LossCommand, NodeLoss};
use decide::control::{ControlCommand, ControlState, FootagePeriod, SiteRecord};
use serde::{Deserialize, Serialize};
use service::workers::Worker;
use timeline::coverage::{Losses, LostPeriod};
use wire::session::disk_contents::DiskContents;
use wire::{OriginId, SiteId, StreamId, TimeRange, UnixMicros};

use super::{ANSWER_TIMEOUT, Keepers, NOT_COMMITTED, RETRY_INTERVAL};

call!(pub(super) OLDEST = "keepers/oldest": () => Oldest, within ANSWER_TIMEOUT);

/// All nodes keep asking, since the answer is needed once a node is dead.
const ASK_INTERVAL: Duration = Duration::from_secs(5);
const TICK: Duration = Duration::from_millis(250);

/// How far back a node has footage.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Oldest {
    at: UnixMicros,
    /// When the earliest run began of which it has any.
    since: BTreeMap<SiteId, UnixMicros>,
}

pub(super) fn oldest(keepers: &Keepers, (): ()) -> Result<Oldest, String> {
    let (at, mut since) = (wire::clock::wall(), BTreeMap::new());
    let runs = keepers.vault.archive().map_ledgers(|_, record| {
        (record.bytes > 0 || !record.ended).then(|| Some((record.site().ok()?, record.opened()))).flatten()
    });
    for (site, opened) in runs {
        let earliest = since.entry(site).or_insert(opened);
        *earliest = opened.min(*earliest);
    }
    Ok(Oldest { at, since })
}

pub fn losses_of(state: &ControlState, site: &SiteId) -> Losses {
    let Some(known) = state.site(site).map(|site| &site.losses) else { return Losses::default() };
    let period = |(node, loss): (&NodeId, &NodeLoss)| {
        let name = state.host_of_node(*node).map_or_else(|| node.to_string(), |(host, _)| host.to_string());
        let rest =
            if loss.is_site_heard { "the site no longer has it" } else { "the site hasn't connected since" };
        let detail = format!("whatever was recorded is lost with hub node {name}, and {rest}");
        LostPeriod { time: TimeRange::new(loss.from, loss.until), is_site_heard: loss.is_site_heard, detail }
    };
    let forgotten = |time: &ForgottenTime| {
        let detail = "whatever was recorded is lost: a hub node was put back to a snapshot, and the site no longer has it";
        LostPeriod {
            time: TimeRange::new(time.from, time.until),
            is_site_heard: true,
            detail: detail.to_owned(),
        }
    };
    let periods = known.nodes.iter().map(period).chain(known.forgotten.iter().map(forgotten));
    Losses { runs: known.runs.clone(), periods: periods.collect() }
}

/// For each site, the time from its last entry in the vault until now. Call it before any site connects: if the node turns
/// out to have started from a snapshot, it may have acknowledged that time.
pub(super) fn times_without_entries(archive: &VaultArchive) -> BTreeMap<SiteId, ForgottenTime> {
    let (until, mut times) = (wire::clock::wall(), BTreeMap::new());
    let runs = archive.map_ledgers(|_, record| {
        record
            .is_recorded_by_site()
            .then(|| Some((record.site().ok()?, UnixMicros(record.last_us))))
            .flatten()
    });
    for (site, from) in runs {
        let time = times.entry(site).or_insert(ForgottenTime { from, until });
        time.from = from.max(time.from);
    }
    times
}

/// The streams that the log lists for a site with losses. No node may have an entry of them any more.
pub fn streams_with_losses(site: &SiteRecord) -> impl Iterator<Item = StreamId> {
    let cameras = site.cameras.iter().filter(|_| !site.losses.is_empty());
    cameras.flat_map(|(id, camera)| {
        let names = std::iter::once("main").chain(camera.sub_rate.map(|_| "sub"));
        names.filter_map(|name| StreamId::new(id.local(), name).ok())
    })
}

/// The latest ended runs of which the hub lacks footage, and the site has none.
fn lost_runs(archive: &VaultArchive, site: &SiteId, at_site: &BTreeSet<OriginId>) -> BTreeSet<OriginId> {
    let mut runs = archive.map_site_ledgers(site, |ledger, record| {
        let is_awaited = || !record.missing().difference(&record.elsewhere()).is_empty();
        (record.is_recorded_by_site() && !at_site.contains(&ledger.origin) && is_awaited())
            .then(|| (record.opened(), ledger.origin))
    });
    runs.sort_unstable();
    let mut lost = BTreeSet::new();
    while let Some((_, run)) = runs.pop().filter(|_| lost.len() < LOST_RUNS_MAX) {
        lost.insert(run);
    }
    lost
}

pub(super) async fn run(keepers: &Keepers) {
    let nodes = || match keepers.keeping().has_store() {
        true => Vec::new(),
        false => keepers.log.state().full_voters().filter(|node| *node != keepers.me).collect(),
    };
    let ask = |node| async move { keepers.relay.ask(node, OLDEST, &()).await.ok().map(Arc::new) };
    // Without a first answer, the loss of a node would have no beginning.
    let unheard = || Vec::from_iter(nodes().into_iter().filter(|node| keepers.oldest.last(*node).is_none()));
    let ask_first = |node| keepers.oldest.learn(node, ask(node));
    tokio::join!(
        keepers.oldest.keep_learning(ASK_INTERVAL, nodes, ask),
        keep_asking(TICK, unheard, ask_first)
    );
}

/// A report stays until the next one, so it also reaches a log that has had no majority.
pub(super) async fn enter_reports(keepers: &Keepers, worker: &Worker) {
    loop {
        worker.rest(TICK).await;
        for (site, report) in keepers.news_for_the_log() {
            let command = LossCommand::Disk { site, keeper: keepers.me, report };
            if !keepers.propose(ControlCommand::Losses(command)).await {
                worker.postpone(NOT_COMMITTED);
                break;
            }
        }
    }
}

impl Keepers {
    /// Call it once the site has sent all its entries, which say what it has deleted.
    pub fn note_disk(&self, site: &SiteId, disk: &DiskContents) {
        let state = self.log.state();
        let report = DiskReport {
            lost_runs: lost_runs(self.vault.archive(), site, &disk.runs),
            complete_since: disk.complete_since,
            removed_nodes: state.nodes().iter().filter(|(_, node)| node.removed).map(|(id, _)| *id).collect(),
            forgotten: None,
        };
        self.disk_reports.lock().insert(site.clone(), report);
        self.site_disks.lock().insert(site.clone(), Arc::new(disk.clone()));
    }

    /// What the site had when it last connected to this node. `None` if it hasn't since this node started.
    pub(crate) fn disk_of(&self, site: &SiteId) -> Option<Arc<DiskContents>> {
        self.site_disks.lock().get(site).cloned()
    }

    /// The reports that would change the log. Those that are out of date are dropped.
    fn news_for_the_log(&self) -> Vec<(SiteId, DiskReport)> {
        let (state, mut news) = (self.log.state(), Vec::new());
        // A store has all that was acknowledged.
        let has_forgotten = state.store().is_none() && self.log.started_from_snapshot();
        self.disk_reports.lock().retain(|name, report| {
            // A new site may have no keeper yet.
            let Some(site) = state.site(name).filter(|site| site.vault.is_some()) else { return true };
            if site.vault != Some(self.me) {
                return false;
            }
            if has_forgotten && let Some(time) = self.unheard_at_start.get(name) {
                let until = time.until.min(report.complete_since);
                report.forgotten = (time.from < until).then_some(ForgottenTime { until, ..*time });
            }
            let is_later = |(node, loss): (&NodeId, &NodeLoss)| {
                !loss.is_site_heard && !report.removed_nodes.contains(node)
            };
            if site.losses.after(report) != site.losses {
                news.push((name.clone(), report.clone()));
            } else if site.losses.nodes.iter().any(is_later) {
                // Only a new session tells what the site has now.
                let _ = self.outdated_sessions.send(name.clone()); // it may have no session
                return false;
            }
            true
        });
        news
    }

    /// What to note once `node` is removed. The removal forgets where it had footage, so call this before.
    pub fn periods_lost_with(&self, node: NodeId) -> BTreeMap<SiteId, NodeLoss> {
        let (state, now, oldest) = (self.log.state(), wire::clock::wall(), self.oldest.last(node));
        let lost = state.sites().iter().filter_map(|(name, site)| {
            let all = (site.vault == Some(node)).then(|| FootagePeriod::all_before(now));
            let period = site.elsewhere.get(&node).copied().or(all)?;
            let from = match state.store() {
                // What a node has received since the hub has its store was acknowledged only once it was there.
                Some(store) => self.unstored_since(node, name).filter(|from| *from < store.since)?,
                None => oldest
                    .as_ref()
                    .map_or(period.from, |oldest| *oldest.since.get(name).unwrap_or(&oldest.at)),
            };
            let until =
                period.until.unwrap_or(now).min(site.removed.as_ref().map_or(now, |removed| removed.at));
            let loss = NodeLoss { from: from.max(period.from), until, is_site_heard: false };
            (loss.from < loss.until).then(|| (name.clone(), loss))
        });
        lost.collect()
    }

    /// Returns whether the log has it. The removed node may have been the leader, so it tries for some seconds.
    pub async fn note_lost_node(&self, node: NodeId, sites: &BTreeMap<SiteId, NodeLoss>) -> bool {
        for _ in 0..4 {
            let command = ControlCommand::Losses(LossCommand::Node { node, sites: sites.clone() });
            match cluster::sharing::tell(&self.log, command).await {
                Ok(()) => return true,
                Err(_) => tokio::time::sleep(RETRY_INTERVAL).await,
            }
        }
        false
    }
}
