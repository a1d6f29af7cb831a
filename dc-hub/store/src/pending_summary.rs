//! A summary while it is applied: its updates take turns with the index objects of the days that it keeps.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use archive::{
    AppliedObject, AppliedSummary, LedgerRecord, LedgerUpdate, PackId, Result, SummaryChange, VaultArchive,
    VaultChange,
};
use wire::{LedgerId, RangeSet, SiteId};

use crate::objects::{IndexObject, day_of};
use crate::source::Source;

/// In one commit.
const FORGOTTEN_AT_ONCE: usize = 256;

pub(crate) struct PendingSummary {
    site: SiteId,
    /// Who has written it.
    node: String,
    pub(crate) summary: AppliedSummary,
    /// Ledgers with updates that have to wait.
    queues: BTreeMap<LedgerId, VecDeque<LedgerUpdate>>,
    /// How far its writer knew each ledger.
    ends: BTreeMap<LedgerId, u64>,
}

impl PendingSummary {
    pub(crate) fn new(site: SiteId, name: String, object: IndexObject) -> Self {
        let IndexObject { node, ledgers, until_day, mut kept_days, .. } = object;
        kept_days.sort_unstable();
        let (mut queues, mut ends) = (BTreeMap::<_, VecDeque<_>>::new(), BTreeMap::new());
        for update in ledgers {
            let Ok(ledger) = LedgerId::from_proto(update.ledger.as_ref()) else { continue };
            ends.insert(ledger.clone(), update.next());
            queues.entry(ledger).or_default().push_back(update);
        }
        Self { site, node, summary: AppliedSummary { name, until_day, kept_days }, queues, ends }
    }

    pub(crate) fn is_applied(&self) -> bool {
        self.queues.is_empty()
    }

    /// Applies all updates whose predecessors are known.
    pub(crate) fn advance(&mut self, archive: &VaultArchive) -> Result<()> {
        loop {
            let (mut ready, mut changes) = (Vec::new(), Vec::new());
            for (ledger, queue) in &mut self.queues {
                let record = archive.ledger(ledger).unwrap_or_default();
                while queue.len() > 1 && queue.front().is_some_and(|update| is_known(update, &record)) {
                    queue.pop_front();
                }
                let is_ready = |update: &&LedgerUpdate| {
                    update.first <= record.in_store.next || !record.quarantined.is_empty()
                };
                if let Some(update) = queue.front().filter(is_ready) {
                    changes.push(VaultChange::Stored { site: self.site.clone(), update: update.clone() });
                    ready.push(queue);
                }
            }
            let source = Source { site: &self.site, object: &self.summary.name, node: &self.node };
            let mut has_advanced = false;
            for (queue, done) in ready.into_iter().zip(archive.submit_all_blocking(changes)) {
                if source.is_settled(done.map(drop))? {
                    has_advanced = queue.pop_front().is_some();
                }
            }
            self.queues.retain(|_, queue| !queue.is_empty());
            if !has_advanced {
                return Ok(());
            }
        }
    }

    /// Notes that it is applied, and removes the rows about the objects that it stands for. Returns the objects of skipped days that
    /// its writer can't have known: a slow clock has named them.
    pub(crate) fn conclude(&self, archive: &VaultArchive) -> Result<Vec<AppliedObject>> {
        let (mut forgotten, mut late, mut kept_packs) = (Vec::new(), Vec::new(), BTreeSet::new());
        for object in archive.index_objects(&self.site)? {
            let is_skipped = day_of(&object.name).is_some_and(|day| self.summary.skips(day));
            if is_skipped && self.stands_for(archive, &object)? {
                forgotten.push(object);
                continue;
            }
            kept_packs.extend(packs_of(&object));
            late.extend(is_skipped.then_some(object));
        }
        for some in std::iter::once([].as_slice()).chain(forgotten.chunks(FORGOTTEN_AT_ONCE)) {
            let change = SummaryChange {
                summary: self.summary.clone(),
                objects: some.iter().map(|object| object.name.clone()).collect(),
                packs: some.iter().flat_map(packs_of).filter(|pack| !kept_packs.contains(pack)).collect(),
            };
            archive.submit_blocking(VaultChange::Summarised { site: self.site.clone(), change })?;
        }
        Ok(late)
    }

    fn stands_for(&self, archive: &VaultArchive, object: &AppliedObject) -> Result<bool> {
        let end =
            |ledger: Option<LedgerId>| ledger.and_then(|ledger| self.ends.get(&ledger).copied()).unwrap_or(0);
        if object.spans.iter().any(|span| span.next > end(span.ledger_id())) {
            return Ok(false);
        }
        for (ledger, id) in packs_of(object) {
            let Some(pack) = archive.pack(&ledger, id)? else { continue };
            if !pack.seqs().difference(&archive.ledger(&ledger).unwrap_or_default().expired()).is_empty() {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

/// Most of a summary was in the one before. What has become of the footage is repeated in a ledger's last update.
fn is_known(update: &LedgerUpdate, record: &LedgerRecord) -> bool {
    let brought_back = RangeSet::from(update.first..update.first + update.entries.len() as u64);
    update.next() <= record.in_store.next
        && brought_back.intersection(&record.pruned()).difference(&record.expired()).is_empty()
        && RangeSet::from_proto(&update.expired).difference(&record.expired()).is_empty()
}

fn packs_of(object: &AppliedObject) -> impl Iterator<Item = (LedgerId, PackId)> {
    let named = object.spans.iter().filter_map(|span| Some((span.ledger_id()?, &span.packs)));
    named.flat_map(|(ledger, packs)| packs.iter().map(move |id| (ledger.clone(), *id)))
}
