//! Deletes from the store, for the sites that this node keeps.
//!
//! | after | whoever keeps the site next |
//! |---|---|
//! | `expire/planned`, `expire/approved` | plans anew |
//! | `expire/published`, `expire/pack-deleted` | finds packs whose segments have all expired, and deletes them |
//!
//! No step remembers anything outside the store and the control log, and each deletion has an approval of its own.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::Context;
use archive::{LedgerUpdate, PackId};
use decide::SiteId;
use decide::control::CommandRefusal;
use decide::control::retention::SiteRetention;
use decide::expiry::{ApprovedExpiry, ExpiryPlan, Planner, StoredFootage};
use futures::{StreamExt, stream};
use service::failpoint;
use service::workers::Worker;
use store::{Store, StoreError};
use wire::permit::DeletionPermit;
use wire::{LedgerId, RangeSet};

use super::Upkeep;
use super::survey::{self, PACKS_MAX, PackOfLedger, Survey};
use super::tombstones::{self, Expired};
use crate::storage::check_generation;

/// After a round that has failed or had to wait, unless rounds are more frequent anyway.
const RETRY_INTERVAL: Duration = Duration::from_secs(30);
const DELETED_AT_ONCE: usize = 8;
/// For one site in one round, so that a shortened retention doesn't hold up the other sites.
const APPROVALS_MAX: usize = 16;

pub(super) async fn run(upkeep: &Upkeep, worker: &Worker) {
    let store = &upkeep.storage.ready().await;
    let (storage, mut reloads) = (&upkeep.storage, upkeep.storage.config.changes());
    loop {
        let may_delete = storage
            .log
            .wait_for(|state| state.deletion_permit().is_some() && (upkeep.has_own_retention)(state));
        tokio::select! {
            _ = may_delete => {}
            // The file may have come back to what the log has.
            Ok(()) = reloads.changed() => continue,
        }
        let has_time = wire::clock::trusted().is_some();
        let outcome = round(upkeep, store).await.map_err(|error| format!("{error:#}"));
        let is_done = outcome == Ok(true) && has_time;
        {
            let job = &mut storage.shared.upkeep.lock().expiry;
            if let (Err(why), None) = (&outcome, &job.failure) {
                tracing::warn!(why, "can't delete old footage from the object store");
            }
            job.note(outcome.map(drop), wire::clock::wall());
        }
        let every =
            storage.config.now().store.as_ref().map_or(RETRY_INTERVAL, |settings| settings.expire_every);
        worker.rest(if is_done { every } else { every.min(RETRY_INTERVAL) }).await;
    }
}

/// Returns whether nothing is left to do. A site that fails doesn't hold up the others.
async fn round(upkeep: &Upkeep, store: &Store) -> anyhow::Result<bool> {
    upkeep.storage.compare_with_backup(store).await?;
    let (mut is_done, mut failure) = (true, None);
    for site in upkeep.storage.kept_sites() {
        match (Expiry { upkeep, store, site: &site }).all().await {
            Ok(is_site_done) => is_done &= is_site_done,
            Err(error) => {
                store.check_marker().await?;
                failure.get_or_insert(error.context(format!("site {site}")));
            }
        }
    }
    failure.map_or(Ok(is_done), Err)
}

pub(super) struct Expiry<'a> {
    pub(super) upkeep: &'a Upkeep,
    pub(super) store: &'a Store,
    pub(super) site: &'a SiteId,
}

impl Expiry<'_> {
    async fn all(&self) -> anyhow::Result<bool> {
        // A size limit would otherwise be applied to a part of the footage.
        if self.store.indexed_at(self.site).is_none() {
            return Ok(false);
        }
        for _ in 0..APPROVALS_MAX {
            let (state, planner) = (self.upkeep.storage.log.state(), self.planner());
            let planning = move |archive: &archive::VaultArchive| {
                let Survey { footage, spent } = survey::take(archive, &state, &planner.site, planner.now)?;
                Ok((ExpiryPlan::new(&state, planner, footage), spent))
            };
            let (mut plan, spent) = self.upkeep.in_archive(planning).await?;
            if plan.packs.is_empty() && spent.is_empty() {
                return Ok(true);
            }
            let is_all = plan.packs.len().max(spent.len()) < PACKS_MAX;
            plan.packs.truncate(PACKS_MAX);
            let Some((approved, permit)) = self.approve(plan).await? else { return Ok(false) };
            self.carry_out(approved, spent, permit).await?;
            if is_all {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn planner(&self) -> Planner {
        Planner { site: self.site.clone(), keeper: self.upkeep.me(), now: wire::clock::trusted() }
    }

    /// `None` if the plan is outdated.
    async fn approve<Id>(
        &self,
        plan: ExpiryPlan<Id>,
    ) -> anyhow::Result<Option<(ApprovedExpiry<Id>, DeletionPermit)>> {
        // An approval makes later holds uncertain, so none is asked for in vain.
        self.store.check_marker().await?;
        failpoint::reached("expire/planned");
        let log = &self.upkeep.storage.log;
        let events = match log.propose(plan.command()).await?.outcome {
            Ok(events) => events,
            Err(
                CommandRefusal::KeeperChanged(_)
                | CommandRefusal::RetentionChanged(_)
                | CommandRefusal::DeletionSuspended,
            ) => return Ok(None),
            Err(refusal) => return Err(refusal.into()),
        };
        let mut approved =
            plan.approved(&events).context("the control log has answered without an approval")?;
        failpoint::reached("expire/approved");
        check_generation(self.store, &log.state()).await?;
        // No promise rests on this, but a later hold saves what it can.
        let holds = log.state().holds_at(self.site, self.planner().now);
        approved.packs.retain(|pack| !pack.is_held(&holds));
        approved.site_has_holds |= !holds.is_empty();
        Ok(log.state().deletion_permit().map(|permit| (approved, permit)))
    }

    async fn carry_out(
        &self,
        approved: ApprovedExpiry<PackOfLedger>,
        spent: Vec<PackOfLedger>,
        permit: DeletionPermit,
    ) -> anyhow::Result<()> {
        let bytes: u64 = approved.packs.iter().map(|pack| pack.bytes).sum();
        let packs: Vec<_> = approved.packs.into_iter().map(|pack| pack.id).chain(spent).collect();
        if packs.is_empty() {
            return Ok(());
        }
        let expired = self.publish_expired(&packs).await?;
        failpoint::reached("expire/published");

        let (site, vault) = (self.site.clone(), self.upkeep.storage.vault.origin());
        let me = self.upkeep.storage.config.now().hub.name.clone();
        let explain = move |archive: &archive::VaultArchive| {
            for (ledger, seqs) in &expired {
                Expired { site: &site, ledger, seqs }.explain(archive, vault)?;
            }
            tombstones::unstored(archive, &site, &me)
        };
        // They go into the object that says `deleted`: after that nobody would write them again.
        let mut updates = self.upkeep.in_archive(explain).await?;

        let names = packs.iter().map(|pack| self.store.pack_name(self.site, pack.id)).collect();
        let (count, failure) = self.delete(names, permit).await;
        let mut deleted = BTreeMap::<&LedgerId, Vec<PackId>>::new();
        for pack in &packs[..count] {
            deleted.entry(&pack.ledger).or_default().push(pack.id);
        }
        for (ledger, deleted) in deleted {
            updates.push(LedgerUpdate { deleted, ..self.store.update_about(ledger)? });
        }
        if count > 0 {
            self.store.publish(self.site, updates).await?;
            tracing::info!(site = %self.site, packs = count, bytes, "deleted old footage from the object store");
        }
        Ok(failure?)
    }

    /// From here on the footage is gone at every node, whatever arrives later.
    async fn publish_expired(
        &self,
        packs: &[PackOfLedger],
    ) -> Result<BTreeMap<LedgerId, RangeSet>, StoreError> {
        let mut expired = BTreeMap::<LedgerId, RangeSet>::new();
        for pack in packs {
            let seqs = expired.entry(pack.ledger.clone()).or_default();
            pack.seqs.iter().for_each(|range| seqs.insert(range));
        }
        let widen = move |archive: &archive::VaultArchive| {
            for (ledger, seqs) in &mut expired {
                *seqs = tombstones::widened(archive, ledger, seqs)?;
            }
            Ok(expired)
        };
        let expired = self.upkeep.in_archive(widen).await?;
        let mut updates = Vec::new();
        for (ledger, seqs) in &expired {
            let known =
                self.store.archive().ledger(ledger).map(|record| record.expired()).unwrap_or_default();
            if !seqs.difference(&known).is_empty() {
                updates.push(LedgerUpdate { expired: seqs.to_proto(), ..self.store.update_about(ledger)? });
            }
        }
        if !updates.is_empty() {
            self.store.publish(self.site, updates).await?;
        }
        Ok(expired)
    }

    /// Returns how many of the first names are gone. It stops at the first failure.
    async fn delete(&self, names: Vec<String>, permit: DeletionPermit) -> (usize, Result<(), StoreError>) {
        let bucket = self.store.bucket();
        let mut deleting = stream::iter(names)
            .map(|name| async move { bucket.destroy(&name, permit).await })
            .buffered(DELETED_AT_ONCE);
        let mut count = 0;
        while let Some(done) = deleting.next().await {
            if done.is_err() {
                return (count, done);
            }
            count += 1;
            failpoint::reached("expire/pack-deleted");
        }
        (count, Ok(()))
    }

    /// The caller has made sure that no index object names these packs, that none ever will, and that they are too old
    /// under `limits`.
    pub(super) async fn delete_unnamed(
        &self,
        names: Vec<String>,
        limits: &SiteRetention,
    ) -> anyhow::Result<()> {
        let state = self.upkeep.storage.log.state();
        if state.store_retention(self.site) != *limits {
            return Ok(());
        }
        let nothing = StoredFootage::<()> { packs: Vec::new(), younger_bytes: BTreeMap::new() };
        let plan = ExpiryPlan::new(&state, self.planner(), nothing);
        let approval = self.approve(plan).await?.filter(|(approved, _)| !approved.site_has_holds);
        let Some((_, permit)) = approval else { return Ok(()) };
        let (count, failure) = self.delete(names, permit).await;
        tracing::info!(site = %self.site, packs = count, "deleted packs that no index object names");
        Ok(failure?)
    }
}
