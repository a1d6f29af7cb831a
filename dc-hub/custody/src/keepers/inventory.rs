//! Learns what other nodes have of the sites that are kept here, and notes it in the archive. The site is told not to send that
//! again, for as long as the node is a member and doesn't say otherwise.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::{Duration, Instant};

use archive::{CopiedLedger, LedgerRecord, VaultArchive, VaultChange};
use cluster::relay::call;
use decide::NodeId;
use decide::control::{FootagePeriod, NodeRecord, SiteRecord};
use serde::{Deserialize, Serialize};
use service::workers::Worker;
use tokio::sync::broadcast::error::RecvError;
use wire::proto::RecalledKind;
use wire::session::disk_contents::DiskContents;
use wire::{LedgerId, RangeSet, Seq, SiteId, UnixMicros};

use super::{ANSWER_TIMEOUT, Keepers};

call!(pub(super) INVENTORY = "keepers/inventory": SiteId => Inventory, within ANSWER_TIMEOUT);

const TICK: Duration = Duration::from_secs(1);
/// Nodes are asked again after this time, or when the control log says something new about them. Meanwhile they may have
/// found damage.
const ASK_INTERVAL: Duration = Duration::from_secs(300);
/// If other nodes turn out to have more entries than this that the site may be sending, its session starts again.
const SENT_TWICE_MAX: u64 = 256;

/// What a node has of a site.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Inventory {
    /// Those of the site's own recorder.
    pub(super) ledgers: Vec<LedgerInventory>,
    /// Whether it has other footage, which it is about to forward.
    is_forwarding: bool,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct LedgerInventory {
    pub(super) ledger: LedgerId,
    opened: UnixMicros,
    next: Seq,
    head: [u8; 32],
    /// What it has acknowledged, and the object store lacks. Never what it has only received.
    held: Vec<Range<u64>>,
    /// The keeper may not have read that in the store's index yet.
    #[serde(default)]
    stored: Vec<Range<u64>>,
    /// Not what it has deleted because another node had it.
    deleted: Vec<Range<u64>>,
}

pub(super) fn take(keepers: &Keepers, site: SiteId) -> Result<Inventory, String> {
    Ok(Inventory::of(keepers.vault.archive(), &site))
}

impl LedgerInventory {
    /// `None` unless the site's own recorder has written entries to the ledger.
    pub(super) fn of(ledger: &LedgerId, record: &LedgerRecord) -> Option<Self> {
        (record.is_recorded_by_site() && record.next > 0).then(|| Self {
            ledger: ledger.clone(),
            opened: record.opened(),
            next: record.next(),
            head: record.head().0,
            held: record.durable().difference(&record.stored()).iter().collect(),
            stored: record.stored().iter().collect(),
            deleted: record.gone().difference(&record.acked()).iter().collect(),
        })
    }

    /// Returns what remains true of it once its vault is lost, or `None` if nothing of it was deleted.
    pub(super) fn only_deleted(self) -> Option<Self> {
        (!self.deleted.is_empty()).then(|| Self { held: Vec::new(), stored: Vec::new(), ..self })
    }

    pub(super) fn deleted_count(&self) -> u64 {
        self.deleted.iter().map(|seqs| seqs.end - seqs.start).sum()
    }
}

impl Inventory {
    pub(super) fn of(archive: &VaultArchive, site: &SiteId) -> Self {
        let ledgers = archive.map_site_ledgers(site, LedgerInventory::of);
        let to_forward = archive.map_site_ledgers(site, |_, record| {
            (!record.is_recorded_by_site() && record.bytes > 0 && !record.unacked().is_empty()).then_some(())
        });
        Self { ledgers, is_forwarding: !to_forward.is_empty() }
    }

    /// Replaces what is noted about `node`. Returns whether a session that began before has told the site something else.
    fn note(self, archive: &VaultArchive, site: &SiteId, node: NodeId) -> archive::Result<bool> {
        let noted = |record: &LedgerRecord| {
            let at_node = record.at_other_nodes.iter().find(|at| at.node == node.0);
            at_node.map(|at| RangeSet::from_proto(&at.ranges))
        };
        let mut unlisted = BTreeSet::from_iter(
            archive.map_site_ledgers(site, |ledger, record| noted(record).map(|_| ledger.clone())),
        );
        let (mut changes, mut news) = (Vec::new(), Vec::new());
        for theirs in self.ledgers {
            let ours = archive.ledger(&theirs.ledger);
            let is_ours = |ours: &LedgerRecord| ours.site == site.as_str() && ours.is_recorded_by_site();
            let differs =
                archive.head_before(&theirs.ledger, theirs.next)?.is_some_and(|head| head.0 != theirs.head);
            if differs || !ours.as_ref().is_none_or(is_ours) {
                continue;
            }
            // A note outlasts the upload of its footage, so that the site isn't asked for that meanwhile.
            let before = ours.as_ref().and_then(noted).unwrap_or_default();
            let uploaded = before.difference(&before.difference(&RangeSet::from_iter(theirs.stored)));
            let held = RangeSet::from_iter(theirs.held).union(&uploaded);
            if ours.is_none() {
                let writer = RecalledKind::Unspecified;
                let about =
                    CopiedLedger { site: site.clone(), opened: theirs.opened, writer, host: String::new() };
                changes.push(VaultChange::OpenCopy { ledger: theirs.ledger.clone(), about });
            }
            unlisted.remove(&theirs.ledger);
            news.push((theirs.ledger, held, RangeSet::from_iter(theirs.deleted)));
        }
        news.extend(unlisted.into_iter().map(|ledger| (ledger, RangeSet::new(), RangeSet::new())));
        let (mut found, mut lost) = (0, 0);
        for (ledger, held, deleted) in news {
            let ours = archive.ledger(&ledger).unwrap_or_default();
            let (here, before) = (ours.present(), noted(&ours).unwrap_or_default());
            let held = held.difference(&here);
            let deleted = deleted.difference(&here).difference(&ours.damaged()).difference(&ours.gone());
            found += held.difference(&before).len();
            lost += before
                .difference(&held)
                .difference(&here)
                .difference(&deleted)
                .difference(&ours.gone())
                .len();
            if held != before || !deleted.is_empty() {
                changes.push(VaultChange::AtOtherNode { ledger, node: node.0, present: held, deleted });
            }
        }
        archive.submit_all_blocking(changes).into_iter().try_for_each(|done| done.map(drop))?;
        Ok(lost > 0 || found > SENT_TWICE_MAX)
    }
}

/// What makes it worth asking again.
#[derive(PartialEq)]
struct Circumstances {
    elsewhere: BTreeMap<NodeId, FootagePeriod>,
    members: Vec<(NodeId, bool)>,
}

pub(super) async fn run(keepers: &Keepers, worker: &Worker) {
    let mut asked = BTreeMap::<SiteId, (Circumstances, Instant)>::new();
    let mut entries = keepers.log.follow();
    loop {
        // While no other node has anything, only the log can bring news.
        if asked
            .iter()
            .all(|(site, (then, _))| then.elsewhere.is_empty() && keepers.noted_nodes(site).is_empty())
        {
            entries.latest().await;
        }
        worker.rest(TICK).await;
        let state = keepers.log.state();
        let is_kept = |site: &SiteId| state.site(site).is_some_and(|site| site.vault == Some(keepers.me));
        asked.retain(|site, _| is_kept(site));
        keepers.forwarding.lock().retain(|site, _| is_kept(site));
        let members: Vec<_> = state
            .full_voters()
            .map(|node| (node, keepers.is_down(node) || keepers.is_failing(node)))
            .collect();
        for (name, site) in state.sites().iter().filter(|(name, _)| is_kept(name)) {
            let now = Circumstances { elsewhere: site.elsewhere.clone(), members: members.clone() };
            let is_recent = asked
                .get(name)
                .is_some_and(|(then, at)| *then == now && wire::clock::since(*at) < ASK_INTERVAL);
            if !is_recent || keepers.waits_for_other_nodes(name).is_some() {
                keepers.ask_other_nodes(name).await;
                asked.insert(name.clone(), (now, wire::clock::now()));
            }
        }
    }
}

impl Keepers {
    /// The nodes of which the archive notes footage of this site.
    fn noted_nodes(&self, site: &SiteId) -> BTreeSet<NodeId> {
        let nodes = self.vault.archive().map_site_ledgers(site, |_, record| {
            let nodes = record.at_other_nodes.iter().map(|at| NodeId(at.node));
            (!record.at_other_nodes.is_empty()).then(|| nodes.collect::<Vec<_>>())
        });
        nodes.into_iter().flatten().collect()
    }

    /// Brings the archive's notes up to date. A node that doesn't answer is taken at its last word; a removed one has nothing.
    pub async fn ask_other_nodes(&self, site: &SiteId) {
        let (state, mut nodes) = (self.log.state(), self.noted_nodes(site));
        nodes.extend(state.site(site).into_iter().flat_map(|site| site.elsewhere.keys()));
        for node in nodes.into_iter().filter(|node| *node != self.me) {
            let inventory = match state.nodes().get(&node).is_some_and(NodeRecord::can_store_footage) {
                true if self.is_failing(node) => None,
                true => self.relay.ask(node, INVENTORY, site).await.ok(),
                false => Some(Inventory::default()),
            };
            let is_forwarding = inventory.as_ref().map(|answer| answer.is_forwarding);
            let last_word = || Some(Inventory { ledgers: self.last_word(node, site)?, is_forwarding: false });
            let Some(inventory) = inventory.or_else(last_word) else { continue };
            let (archive, name) = (self.vault.archive().clone(), site.clone());
            let noted = tokio::task::spawn_blocking(move || inventory.note(&archive, &name, node)).await;
            match noted.unwrap_or(Err(archive::ArchiveError::Closed)) {
                Ok(is_outdated) => {
                    let said = is_forwarding.map(|is_forwarding| (node, is_forwarding));
                    self.forwarding.lock().entry(site.clone()).or_default().extend(said);
                    if is_outdated {
                        let _ = self.outdated_sessions.send(site.clone()); // it may have no session
                    }
                }
                Err(error) => {
                    tracing::warn!(%site, %error, "can't note which of a site's footage another node has")
                }
            }
        }
    }

    /// Notes which of the footage on a site's disk had expired in vaults that are lost, so that the site doesn't send it again.
    pub async fn recall_expiry(&self, site: &SiteId, disk: &DiskContents) {
        let state = self.log.state();
        let removed = state.nodes().iter().filter(|(_, node)| node.removed);
        let of_removed = removed.filter_map(|(node, _)| Some((*node, self.last_word(*node, site)?)));
        let own = self.former_vault.as_ref().map(|former| (self.me, former.deleted(site)));
        for (node, ledgers) in Vec::from_iter(of_removed.chain(own)) {
            let at_site = ledgers.into_iter().filter(|known| disk.runs.contains(&known.ledger.origin));
            let ledgers = at_site.filter_map(LedgerInventory::only_deleted).collect();
            let inventory = Inventory { ledgers, is_forwarding: false };
            let archive = self.vault.archive().clone();
            let name = site.clone();
            let noted = tokio::task::spawn_blocking(move || inventory.note(&archive, &name, node)).await;
            if let Ok(Err(error)) = noted {
                tracing::warn!(%site, %error, "can't note which of a site's footage has expired");
            }
        }
    }

    /// Ends when other nodes have much more, or any less, than they had at the time of this call.
    pub fn until_session_is_outdated(&self, site: &SiteId) -> impl Future<Output = ()> + use<> {
        let (mut outdated, site) = (self.outdated_sessions.subscribe(), site.clone());
        async move {
            loop {
                match outdated.recv().await {
                    Ok(other) if other != site => {}
                    Ok(_) | Err(RecvError::Lagged(_) | RecvError::Closed) => return,
                }
            }
        }
    }

    /// Names a node from which footage of a site that is kept here may still arrive.
    pub fn waits_for_other_nodes(&self, site: &SiteId) -> Option<String> {
        let state = self.log.state();
        let known = state.site(site)?;
        known.elsewhere.iter().find_map(|(node, period)| {
            let said = self.forwarding.lock().get(site).and_then(|nodes| nodes.get(node).copied());
            let is_forwarding = said.unwrap_or_else(|| match self.keeping().has_store() {
                // The site sends again what it has recorded itself.
                true => may_have_standby_footage(known, period),
                false => may_have_standby_footage(known, period) || !self.noted_nodes(site).contains(node),
            });
            let down = if self.is_down(*node) { ", which is down" } else { "" };
            (is_forwarding || period.until.is_none())
                .then(|| format!("footage on {}{down}", self.name_of(*node)))
        })
    }
}

/// Whether a standby may have recorded for the site within the period.
fn may_have_standby_footage(site: &SiteRecord, period: &FootagePeriod) -> bool {
    let has_changed = site.last_decision.as_ref().is_some_and(|last| last.decided_at >= period.from);
    has_changed || site.is_taken_over() || !site.assisted.is_empty()
}

#[cfg(test)]
mod tests {
    use archive::ArchiveChange;
    use archive::fixtures::{append, gap, ledger, open_ledger, record, site};
    use wire::proto::GapCause;

    use super::*;

    struct Nodes {
        former: VaultArchive,
        keeper: VaultArchive,
        _dir: tempfile::TempDir,
    }

    impl Nodes {
        /// The former keeper has three segments.
        fn new() -> Self {
            let dir = tempfile::tempdir().unwrap();
            let [former, keeper] =
                ["former", "keeper"].map(|name| VaultArchive::open(&dir.path().join(name)).unwrap());
            open_ledger(&former, &ledger(1));
            for number in 0..3 {
                record(&former, &ledger(1), number);
            }
            Self { former, keeper, _dir: dir }
        }

        /// Whether the session is outdated, what is elsewhere, and what is gone.
        fn note(&self, inventory: Inventory) -> (bool, RangeSet, RangeSet) {
            let is_outdated = inventory.note(&self.keeper, &site(), NodeId(1)).unwrap();
            let record = self.keeper.ledger(&ledger(1)).unwrap();
            (is_outdated, record.elsewhere(), record.gone())
        }

        fn ask(&self) -> (bool, RangeSet, RangeSet) {
            self.note(Inventory::of(&self.former, &site()))
        }
    }

    #[test]
    fn the_site_is_asked_again_for_what_a_former_keeper_has_lost_but_not_for_what_has_expired() {
        let nodes = Nodes::new();
        assert_eq!(nodes.ask(), (false, (0..3).into(), RangeSet::new()));
        let (at, seqs, cause) = (UnixMicros(1), (0..1).into(), GapCause::Expired);
        open_ledger(&nodes.former, &ledger(2));
        nodes
            .former
            .submit_blocking(ArchiveChange::Free { ledger: ledger(2), at, of: ledger(1), seqs, cause })
            .unwrap();
        assert_eq!(nodes.ask(), (false, (1..3).into(), (0..1).into()));
        nodes.former.submit_blocking(ArchiveChange::Damaged { ledger: ledger(1), seq: Seq(2) }).unwrap();
        assert_eq!(nodes.ask(), (true, (1..2).into(), (0..1).into()));
        assert_eq!(
            nodes.note(Inventory::default()),
            (true, RangeSet::new(), (0..1).into()),
            "it was removed"
        );
    }

    #[test]
    fn with_a_store_only_what_was_acknowledged_before_it_counts_as_elsewhere() {
        let nodes = Nodes::new();
        nodes.former.submit_blocking(VaultChange::BeginStore).unwrap();
        record(&nodes.former, &ledger(1), 3);
        assert_eq!(nodes.ask(), (false, (0..3).into(), RangeSet::new()));

        let mut uploaded = Inventory::of(&nodes.former, &site());
        uploaded.ledgers[0].held.clear();
        uploaded.ledgers[0].stored.push(0..4);
        assert_eq!(
            nodes.note(uploaded),
            (false, (0..3).into(), RangeSet::new()),
            "before the index shows it"
        );
    }

    #[test]
    fn a_ledger_with_other_entries_is_no_copy() {
        let nodes = Nodes::new();
        open_ledger(&nodes.keeper, &ledger(1));
        for second in 0..3 {
            append(&nodes.keeper, &ledger(1), gap(second, second + 1), None).unwrap();
        }
        let mut inventory = Inventory::of(&nodes.former, &site());
        inventory.ledgers[0].held.push(3..9);
        assert_eq!(nodes.note(inventory).1, RangeSet::new());
    }
}
