//! One pass over the versions of a site's objects, or of the hub's own.

use archive::{ArchiveError, VaultArchive};
use decide::control::ControlState;
use futures::{StreamExt, TryStreamExt, stream};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use store::{Followed, History, Listing, MARKER, PACKS, PROBES, Store, StoreError};
use wire::{Seq, SiteId, UnixMicros};

use super::care::{Care, Need, Needs, Pass, Rules};

const AT_ONCE: usize = 16;

/// Footage that the hub has deleted, and that a lock keeps.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Leftover {
    pub(super) bytes: u64,
    pub(super) until: Option<UnixMicros>,
}

pub(super) struct Tending<'a> {
    pub(super) store: &'a Store,
    pub(super) pass: Pass,
    /// The first that concerns only one object. It mustn't keep the others from being locked.
    pub(super) refusal: &'a Mutex<Option<StoreError>>,
}

impl Leftover {
    pub(super) fn and(self, other: Self) -> Self {
        Self { bytes: self.bytes.saturating_add(other.bytes), until: self.until.max(other.until) }
    }
}

impl Tending<'_> {
    pub(super) async fn hub(&self, state: &ControlState) -> Result<Leftover, StoreError> {
        let need = |history: &History| {
            let mut parts = history.name.split('/');
            let is_needed = match (parts.next(), parts.next()) {
                (Some(PROBES | "clock"), _) => false,
                (Some("keys"), _) => true,
                (Some("cases"), Some(id)) if state.cases().get(id).is_some() => true,
                _ => history.current().is_some(),
            };
            is_needed.then_some(Need::OPEN_ENDED)
        };
        for prefix in [MARKER, "keys/", "hub/", "cases/", "audit/", "clock/", "probes/"] {
            self.below(prefix, &need).await?;
        }
        Ok(Leftover::default())
    }

    pub(super) async fn site(mut self, site: &SiteId, rules: &Rules) -> Result<Leftover, StoreError> {
        // A pack that seems to be forgotten may be named by an object that this node lacks.
        let is_whole = self.store.follow_site(site, Listing::Recent).await? == Followed::default();
        self.pass.may_remove &= is_whole;
        let needs = self.needs(site, rules).await?;
        let of_pack = |history: &History| match needs.get(&history.name) {
            None if !is_whole && history.current().is_some() => Some(Need::OPEN_ENDED),
            need => need.copied(),
        };
        let only_held = Pass { renews: false, may_remove: false, ..self.pass };
        Tending { pass: only_held, ..self }.held_days(&needs).await?;
        let rest =
            |history: &History| of_pack(history).map(|need| if need.is_held { Need::OVER } else { need });
        let leftover = self.below(&self.store.packs_prefix(site), &rest).await?;

        let (is_skipped, archive) = (self.store.skipped_objects(site)?, self.store.archive());
        let of_index = |history: &History| {
            let is_applied = || archive.has_applied(site, &history.name).unwrap_or(true);
            let is_needed = !is_skipped(&history.name) && (history.current().is_some() || is_applied());
            is_needed.then_some(Need::OPEN_ENDED)
        };
        self.below(&self.store.index_prefix(site), &of_index).await?;
        let in_force = archive.applied_summary(site)?.map(|summary| summary.name);
        let of_summary = |history: &History| {
            (history.current().is_some() || in_force.as_ref() == Some(&history.name))
                .then_some(Need::OPEN_ENDED)
        };
        self.below(&self.store.summaries_prefix(site), &of_summary).await?;
        Ok(leftover)
    }

    /// Held footage comes first, and needs only the listings of its own days.
    async fn held_days(&self, needs: &Needs) -> Result<(), StoreError> {
        let held = needs.iter().filter(|(_, need)| need.is_held && self.pass.lock.is_some());
        let mut days = Vec::from_iter(held.filter_map(|(name, _)| Some(name.rsplit_once('/')?.0)));
        days.dedup();
        for day in days {
            self.below(&format!("{day}/"), &|history| needs.get(&history.name).copied()).await?;
        }
        Ok(())
    }

    /// Before the listing, so that each of them is in it.
    async fn needs(&self, site: &SiteId, rules: &Rules) -> Result<Needs, StoreError> {
        let (store, site, rules) = (self.store.clone(), site.clone(), rules.clone());
        let all = move |archive: &VaultArchive| -> Result<Needs, ArchiveError> {
            let mut needs = Needs::new();
            for (ledger, record) in
                archive.map_site_ledgers(&site, |id, record| Some((id.clone(), record.clone())))
            {
                let expired = record.expired();
                archive.walk_packs(&ledger, |pack| {
                    let first = Seq(pack.segments.first().map_or(0, |first| first.seq));
                    let end = record.recorded_at(first, UnixMicros(pack.end_us));
                    let need = match pack.seqs().difference(&expired).is_empty() {
                        true => Need::OVER,
                        // Nothing of it expires.
                        false if !record.quarantined.is_empty() => Need::OPEN_ENDED,
                        false => rules.need((&site, &ledger), &pack, end),
                    };
                    needs.insert(store.pack_name(&site, pack.id), need);
                    true
                })?;
            }
            Ok(needs)
        };
        let archive = self.store.archive().clone();
        Ok(tokio::task::spawn_blocking(move || all(&archive)).await.unwrap_or(Err(ArchiveError::Closed))?)
    }

    async fn below(
        &self,
        prefix: &str,
        need: &(dyn Fn(&History) -> Option<Need> + Sync),
    ) -> Result<Leftover, StoreError> {
        let (mut histories, mut leftover) = (self.store.bucket().histories(prefix), Leftover::default());
        while let Some(some) = histories.next().await? {
            let pass = Pass { now: wire::clock::wall(), ..self.pass };
            let cares = Vec::from_iter(
                some.into_iter().map(|history| (pass.care(&history, need(&history)), history)),
            );
            let done = stream::iter(cares).map(|(care, history)| self.carry_out_or_note(history, care));
            let found: Vec<_> = done.buffer_unordered(AT_ONCE).try_collect().await?;
            leftover = found.into_iter().fold(leftover, Leftover::and);
        }
        Ok(leftover)
    }

    async fn carry_out_or_note(&self, history: History, care: Care) -> Result<Leftover, StoreError> {
        match self.carry_out(history, care).await {
            Err(error @ (StoreError::Denied { .. } | StoreError::Failed { .. })) => {
                self.refusal.lock().get_or_insert(error);
                Ok(Leftover::default())
            }
            done => done,
        }
    }

    async fn carry_out(&self, history: History, care: Care) -> Result<Leftover, StoreError> {
        let (bucket, name, mut until) = (self.store.bucket(), &history.name, None);
        match care {
            Care::Leave => {}
            Care::Wait(end) => until = Some(end),
            Care::Lock(end) => {
                for version in history.contents() {
                    bucket.lock(name, version, end).await?;
                }
            }
            // The oldest first, and the marker that hides them all only once they are gone.
            Care::Remove => {
                for version in history.versions.iter().rev() {
                    if !version.is_marker || until.is_none() {
                        until = until.max(bucket.remove(name, version).await?);
                    }
                }
            }
        }
        let bytes = history.contents().map(|version| version.bytes).fold(0, u64::saturating_add);
        Ok(if until.is_some() && name.starts_with(PACKS) {
            Leftover { bytes, until }
        } else {
            Leftover::default()
        })
    }
}
