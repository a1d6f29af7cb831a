//! Keeps `SiteRecord::losses` true, and turns it into what timelines need.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use archive::{LedgerRecord, VaultArchive};
use decide::NodeId;
use decide::control::losses::{DiskReport, ForgottenTime, LOST_RUNS_MAX, LossCommand, NodeLoss};
use decide::control::{ControlCommand, ControlState, FootagePeriod};
use service::workers::Worker;
use timeline::coverage::{Losses, LostPeriod};
use wire::session::disk_contents::DiskContents;
use wire::{LedgerId, OriginId, OriginKind, Seq, SiteId, StreamId, TimeRange, UnixMicros};

use super::{Keepers, NOT_COMMITTED, RETRY_INTERVAL};

const TICK: Duration = Duration::from_millis(250);

/// A machine that has recorded footage of a site, and keeps it until the hub asks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Holder {
    Site,
    Partner,
}

impl Holder {
    fn of(run: OriginId) -> Self {
        if run.kind() == OriginKind::Partner { Self::Partner } else { Self::Site }
    }

    fn has_recorded(self, ledger: &LedgerId, record: &LedgerRecord) -> bool {
        Self::of(ledger.origin) == self && (self == Self::Partner || record.is_recorded_by_site())
    }
}

/// Returns the footage of a site that the hub can't count on.
pub fn losses_of(state: &ControlState, site: &SiteId) -> Losses {
    let Some(record) = state.site(site) else { return Losses::default() };
    let known = &record.losses;
    let period = |(node, loss): (&NodeId, &NodeLoss)| {
        let name = state.host_of_node(*node).map_or_else(|| node.to_string(), |(host, _)| host.to_string());
        let rest =
            if loss.is_site_heard { "the site no longer has it" } else { "the site hasn't connected since" };
        let detail = format!("whatever was recorded is lost with hub node {name}, and {rest}");
        LostPeriod { time: TimeRange::new(loss.from, loss.until), is_site_heard: loss.is_site_heard, detail }
    };
    let forgotten = |time: &ForgottenTime| {
        let detail = "whatever was recorded is lost: a hub node has lost its vault or was put back to a snapshot, and the site no longer has it";
        LostPeriod {
            time: TimeRange::new(time.from, time.until),
            is_site_heard: true,
            detail: detail.to_owned(),
        }
    };
    let periods = known.nodes.iter().map(period).chain(known.forgotten.iter().map(forgotten));
    let partner = state.partner_of(site).and_then(|partner| state.site(&partner.site));
    Losses {
        runs: known.runs.clone(),
        cut_runs: known.cut_runs.clone(),
        is_recorder_gone: !record.has_recorder(),
        is_partner_gone: !partner.is_some_and(|partner| partner.has_recorder()),
        removed: record.removed.as_ref().map(|removed| removed.at),
        periods: periods.collect(),
    }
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

/// Whether no node has some of a ledger's footage, although no entry says that it is gone.
fn is_awaited(record: &LedgerRecord) -> bool {
    !record.missing().difference(&record.elsewhere()).is_empty()
}

/// The latest ended runs of a holder of which the hub lacks footage, and that aren't among those that it still has.
fn lost_runs(
    archive: &VaultArchive,
    site: &SiteId,
    holder: Holder,
    kept: &BTreeSet<OriginId>,
) -> BTreeSet<OriginId> {
    let mut runs = archive.map_site_ledgers(site, |ledger, record| {
        (holder.has_recorded(ledger, record) && !kept.contains(&ledger.origin) && is_awaited(record))
            .then(|| (record.opened(), ledger.origin))
    });
    runs.sort_unstable();
    let mut lost = BTreeSet::new();
    while let Some((_, run)) = runs.pop().filter(|_| lost.len() < LOST_RUNS_MAX) {
        lost.insert(run);
    }
    lost
}

/// Returns the runs whose end a holder has lost before the hub had its footage, each with the time of the last entry that the
/// holder still has. `short` has the seq at which each of its ledgers ends that is longer at the hub.
fn cut_runs(
    archive: &VaultArchive,
    holder: Holder,
    short: &BTreeMap<LedgerId, Seq>,
) -> BTreeMap<OriginId, UnixMicros> {
    let mut cuts = BTreeMap::new();
    let mut with_loss = BTreeSet::new();
    for (ledger, next) in short {
        let Some(record) = archive.ledger(ledger).filter(|record| holder.has_recorded(ledger, record)) else {
            continue;
        };
        let last = next.0.checked_sub(1).and_then(|seq| archive.entry(ledger, Seq(seq)).ok()?);
        let written = last.map_or(record.opened(), |entry| entry.at());
        let cut = cuts.entry(ledger.origin).or_insert(written);
        *cut = written.max(*cut);
        let settled = record.present().union(&record.gone()).union(&record.elsewhere());
        if !settled.contains_all(next.0..record.next) {
            with_loss.insert(ledger.origin);
        }
    }
    cuts.retain(|run, _| with_loss.contains(run));
    cuts
}

/// A report stays until the next one, so it also reaches a log that has had no majority.
pub(super) async fn enter_reports(keepers: &Keepers, worker: &Worker) {
    loop {
        worker.rest(TICK).await;
        for (site, report) in keepers.news_for_the_log() {
            let command = LossCommand::Disk { site, keeper: keepers.me, report };
            if !keepers.propose(ControlCommand::Losses(command)).await {
                worker.postpone(NOT_COMMITTED);
            }
        }
    }
}

impl Keepers {
    /// Returns the streams of a site that lost vaults have had, since no node may have an entry of them any more. The log lists
    /// only the cameras of sites with a standby.
    pub fn streams_with_losses(&self, state: &ControlState, name: &SiteId) -> BTreeSet<StreamId> {
        let Some(site) = state.site(name).filter(|site| site.losses.has_periods()) else {
            return BTreeSet::new();
        };
        let listed = site.cameras.iter().flat_map(|(id, camera)| {
            let names = std::iter::once("main").chain(camera.sub_rate.map(|_| "sub"));
            names.filter_map(|name| StreamId::new(id.local(), name).ok())
        });
        let last_words = site.losses.nodes.keys().filter_map(|node| self.last_word(*node, name));
        let of_removed = last_words.flatten().map(|known| known.ledger.stream);
        let own = self.former_vault.iter().flat_map(|former| former.streams(name)).cloned();
        listed.chain(of_removed).chain(own).collect()
    }

    /// Call it once the holder has sent all its entries, which say what it has deleted. `short` has the ledgers of which it has
    /// offered fewer entries than the hub has, each with the seq at which it ends there.
    pub fn note_disk(
        &self,
        site: &SiteId,
        holder: Holder,
        disk: &DiskContents,
        short: &BTreeMap<LedgerId, Seq>,
    ) {
        let state = self.log.state();
        let archive = self.vault.archive();
        // Only the site sends again what a node had.
        let removed = state.nodes().iter().filter(|(_, node)| node.removed && holder == Holder::Site);
        // Once both sides count a short ledger as settled, it isn't offered again. So a cut stays while footage of its run is lacking.
        let mut cuts = state.site(site).map(|site| site.losses.cut_runs.clone()).unwrap_or_default();
        if let Some(earlier) = self.disk_reports.lock().get(&(site.clone(), holder)) {
            cuts.extend(&earlier.cut_runs);
        }
        let awaited = BTreeSet::from_iter(archive.map_site_ledgers(site, |ledger, record| {
            (cuts.contains_key(&ledger.origin) && is_awaited(record)).then_some(ledger.origin)
        }));
        cuts.retain(|run, _| awaited.contains(run));
        cuts.extend(cut_runs(archive, holder, short));
        let report = DiskReport {
            lost_runs: lost_runs(archive, site, holder, &disk.runs),
            cut_runs: cuts,
            complete_since: disk.complete_since,
            removed_nodes: removed.map(|(id, _)| *id).collect(),
            forgotten: None,
        };
        self.disk_reports.lock().insert((site.clone(), holder), report);
        if holder == Holder::Site {
            self.site_disks.lock().insert(site.clone(), Arc::new(disk.clone()));
        }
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
        self.disk_reports.lock().retain(|(name, holder), report| {
            // A new site may have no keeper yet.
            let Some(site) = state.site(name).filter(|site| site.vault.is_some()) else { return true };
            if site.vault != Some(self.me) {
                return false;
            }
            // A report speaks only for its holder's runs.
            let is_of_other = |run: &OriginId| Holder::of(*run) != *holder;
            report.lost_runs.retain(|run| !is_of_other(run));
            report.lost_runs.extend(site.losses.runs.iter().filter(|run| is_of_other(run)));
            report.cut_runs.retain(|run, _| !is_of_other(run));
            report.cut_runs.extend(site.losses.cut_runs.iter().filter(|(run, _)| is_of_other(run)));
            if has_forgotten
                && *holder == Holder::Site
                && let Some(time) = self.unheard_at_start.get(name)
            {
                let until = time.until.min(report.complete_since);
                report.forgotten = (time.from < until).then_some(ForgottenTime { until, ..*time });
            }
            let is_later = |(node, loss): (&NodeId, &NodeLoss)| {
                !loss.is_site_heard && !report.removed_nodes.contains(node)
            };
            if site.losses.after(report) != site.losses {
                news.push((name.clone(), report.clone()));
            } else if *holder == Holder::Site && site.losses.nodes.iter().any(is_later) {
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
