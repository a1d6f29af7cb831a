//! Gives up the packs of a store that was replaced. Each node does that in its own index, without a request to any store.
//!
//! They are marked as lost like any missing pack. So their footage is no longer acknowledged, whoever has a copy uploads it, and
//! a pack that somebody copies into the new store is used again.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;

use archive::{LedgerUpdate, Result, VaultArchive, VaultChange};
use wire::{LedgerId, RangeSet, SiteId, StreamId, TimeRange};

use crate::error::StoreError;
use crate::keys::Keyring;
use crate::objects::IndexObject;
use crate::source::Source;
use crate::store::Store;

/// In one commit.
const PACKS_AT_ONCE: usize = 256;

impl Store {
    /// An earlier run has withdrawn the packs of all sites for this generation.
    pub fn assume_withdrawn(&self, generation: u32) {
        self.0.withdrawn.store(generation, Ordering::Release);
    }

    /// Marks the site's packs of earlier stores as lost, unless that is done. The times that `held` returns for a stream are
    /// uploaded first.
    pub async fn withdraw(
        &self,
        site: &SiteId,
        held: impl Fn(&StreamId) -> Vec<TimeRange> + Send + 'static,
    ) -> Result<(), StoreError> {
        let (state, keyring) = (self.site(site), self.keyring());
        let generation = keyring.generation();
        let mut withdrawn = state.withdrawn.lock().await;
        if generation <= self.0.withdrawn.load(Ordering::Acquire).max(*withdrawn) {
            return Ok(());
        }
        let (of_site, site) = (state.clone(), site.clone());
        let withdraw = move |archive: &VaultArchive, me: &str| {
            let urgent = held_files(archive, &site, held)?;
            *of_site.urgent.lock() = urgent;
            let _alone = of_site.applying.lock();
            let ledgers = archive.map_site_ledgers(&site, |ledger, _| Some(ledger.clone()));
            let source = Source { site: &site, object: "the replacement of the store", node: me };
            ledgers.iter().try_for_each(|ledger| withdraw_ledger(archive, &keyring, ledger, &source))
        };
        self.in_archive(withdraw).await?;
        *withdrawn = generation;
        Ok(())
    }

    /// An index object may be from an earlier store, or name a pack that was uploaded there.
    pub(crate) fn mark_earlier_packs(&self, object: &mut IndexObject) {
        let keyring = self.keyring();
        for pack in object.ledgers.iter_mut().flat_map(|update| &mut update.packs) {
            if let Some(loss) = keyring.loss_of(pack) {
                (pack.lost_ranges, pack.checked_us) = (loss.ranges, loss.checked_us);
            }
        }
    }
}

fn withdraw_ledger(
    archive: &VaultArchive,
    keyring: &Keyring,
    ledger: &LedgerId,
    source: &Source<'_>,
) -> Result<()> {
    let mut losses = Vec::new();
    archive.walk_packs(ledger, |pack| {
        losses.extend(keyring.loss_of(&pack));
        true
    })?;
    for lost in losses.chunks(PACKS_AT_ONCE) {
        let Some(record) = archive.ledger(ledger) else { break };
        let update =
            LedgerUpdate { lost: lost.to_vec(), ..archive.update_about((ledger, &record), source.node)? };
        source.is_settled(
            archive.submit_blocking(VaultChange::Stored { site: source.site.clone(), update }).map(drop),
        )?;
    }
    Ok(())
}

/// The held entries of those streams of which this node has files.
fn held_files(
    archive: &VaultArchive,
    site: &SiteId,
    held: impl Fn(&StreamId) -> Vec<TimeRange>,
) -> Result<BTreeMap<LedgerId, RangeSet>> {
    let mut streams = archive
        .map_site_ledgers(site, |ledger, record| (record.local_bytes() > 0).then(|| ledger.stream.clone()));
    streams.sort();
    streams.dedup();
    let mut found = BTreeMap::<LedgerId, RangeSet>::new();
    for stream in &streams {
        for time in held(stream) {
            archive.query_in_chunks((site, stream), time, |entries| {
                for entry in entries {
                    found.entry(entry.ledger).or_default().insert_one(entry.seq.0);
                }
            })?;
        }
    }
    Ok(found)
}
