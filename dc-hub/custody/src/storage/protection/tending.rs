//! One pass over the versions of a site's objects, or of the hub's own. It goes on past a failure as long as the store is there.

use archive::{ArchiveError, VaultArchive};
use decide::control::ControlState;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use serde::{Deserialize, Serialize};
use store::{Followed, History, Listing, MARKER, PACKS, PROBES, Store, StoreError};
use wire::{SiteId, UnixMicros};

use super::agenda::{MissedLocks, Place};
use super::care::{Care, Need, Needs, Pass, Rules};
use crate::storage::lead_ins::with_lead_ins;

const AT_ONCE: usize = 16;
/// Objects that are put in order together. It bounds the memory of a pass to about 200 MB.
const GATHERED_MAX: usize = 500_000;

/// Footage that the hub has deleted, and that a lock keeps.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Leftover {
    pub(super) bytes: u64,
    pub(super) until: Option<UnixMicros>,
}

/// A running pass over the objects of a site, or of the hub itself. It sets and renews the object locks of those that are needed, and
/// removes the versions of those that aren't.
pub(super) struct MaintenancePass<'a> {
    store: &'a Store,
    pass: Pass,
    /// Of the pass before.
    earlier: &'a MissedLocks,
    arrears: MissedLocks,
    gathered: Vec<(History, Option<Need>)>,
    leftover: Leftover,
    failure: Option<StoreError>,
    failures_in_a_row: usize,
}

impl Leftover {
    pub(super) fn and(self, other: Self) -> Self {
        Self { bytes: self.bytes.saturating_add(other.bytes), until: self.until.max(other.until) }
    }
}

impl<'a> MaintenancePass<'a> {
    pub(super) fn new(store: &'a Store, pass: Pass, earlier: &'a MissedLocks) -> Self {
        let (arrears, leftover) = Default::default();
        Self {
            store,
            pass,
            earlier,
            arrears,
            gathered: Vec::new(),
            leftover,
            failure: None,
            failures_in_a_row: 0,
        }
    }

    /// `outcome` is that of [`Self::hub`] or [`Self::site`]. An error is the first of the pass.
    pub(super) fn finish(
        self,
        outcome: Result<(), StoreError>,
    ) -> Result<Leftover, (StoreError, std::sync::Arc<MissedLocks>)> {
        self.failure.or(outcome.err()).map_or(Ok(self.leftover), |error| Err((error, self.arrears.into())))
    }

    pub(super) async fn hub(&mut self, state: &ControlState) -> Result<(), StoreError> {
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
            self.gather(prefix, &need).await?;
        }
        self.work_off().await
    }

    pub(super) async fn site(&mut self, site: &SiteId, rules: &Rules) -> Result<(), StoreError> {
        let store = self.store;
        // A pack that seems to be forgotten may be named by an object that this node lacks.
        let is_whole = match store.follow_site(site, Listing::Recent).await {
            Ok(followed) => followed == Followed::default(),
            Err(error) => self.go_on_after(error).await.map(|()| false)?,
        };
        self.pass.may_remove &= is_whole;
        let needs = self.needs(site, rules).await?;
        self.held_days(&needs).await?;
        let of_pack = |history: &History| match needs.get(&history.name) {
            None if !is_whole && history.current().is_some() => Some(Need::OPEN_ENDED),
            Some(need) if need.is_held => Some(Need::OVER),
            need => need.copied(),
        };
        self.gather(&store.packs_prefix(site), &of_pack).await?;

        let (is_skipped, archive) = (store.skipped_objects(site)?, store.archive());
        let of_index = |history: &History| {
            let is_applied = || archive.has_applied(site, &history.name).unwrap_or(true);
            let is_needed = !is_skipped(&history.name) && (history.current().is_some() || is_applied());
            is_needed.then_some(Need::OPEN_ENDED)
        };
        self.gather(&store.index_prefix(site), &of_index).await?;
        let in_force = archive.applied_summary(site)?.map(|summary| summary.name);
        let of_summary = |history: &History| {
            (history.current().is_some() || in_force.as_ref() == Some(&history.name))
                .then_some(Need::OPEN_ENDED)
        };
        self.gather(&store.summaries_prefix(site), &of_summary).await?;
        self.work_off().await
    }

    /// Held footage comes first, since its locks may end with its retention. It needs only the listings of its own days.
    async fn held_days(&mut self, needs: &Needs) -> Result<(), StoreError> {
        let held = needs.iter().filter(|(_, need)| need.is_held && self.pass.lock.is_some());
        let mut days = Vec::from_iter(held.filter_map(|(name, _)| Some(name.rsplit_once('/')?.0)));
        days.dedup();
        let only_held = |history: &History| {
            Some(needs.get(&history.name).copied().filter(|need| need.is_held).unwrap_or(Need::OVER))
        };
        for day in days {
            self.gather(&format!("{day}/"), &only_held).await?;
        }
        self.work_off().await
    }

    /// Before the listing, so that each of them is in it.
    async fn needs(&self, site: &SiteId, rules: &Rules) -> Result<Needs, StoreError> {
        let (store, site, rules) = (self.store.clone(), site.clone(), rules.clone());
        let all = move |archive: &VaultArchive| -> Result<Needs, ArchiveError> {
            let rules = Rules { holds: with_lead_ins(archive, &site, &rules.holds)?, ..rules.clone() };
            let (mut needs, mut datings) = (Needs::new(), archive.datings());
            for (ledger, record) in
                archive.map_site_ledgers(&site, |id, record| Some((id.clone(), record.clone())))
            {
                let (expired, dating) = (record.expired(), datings.of(&ledger, &record));
                archive.walk_packs(&ledger, |pack| {
                    let need = match pack.seqs().difference(&expired).is_empty() {
                        true => Need::OVER,
                        // Nothing of it expires.
                        false if !record.quarantined.is_empty() => Need::OPEN_ENDED,
                        false => rules.need((&site, &ledger), &pack, &dating),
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

    /// Notes the objects below `prefix` that need anything.
    async fn gather(
        &mut self,
        prefix: &str,
        need: &(dyn Fn(&History) -> Option<Need> + Sync),
    ) -> Result<(), StoreError> {
        let mut histories = self.store.bucket().histories(prefix);
        loop {
            let some = match histories.next().await {
                Ok(Some(some)) => some,
                Ok(None) => return Ok(()),
                Err(error) => return self.go_on_after(error).await,
            };
            for history in some {
                let need = need(&history);
                if self.pass.care(&history, need) != Care::Leave {
                    self.gathered.push((history, need));
                }
            }
            if self.gathered.len() >= GATHERED_MAX {
                self.work_off().await?;
            }
        }
    }

    /// Deals with what was gathered: the locks that end first, then the others, and then the removals.
    async fn work_off(&mut self) -> Result<(), StoreError> {
        let (store, pass, mut gathered) = (self.store, self.pass, std::mem::take(&mut self.gathered));
        gathered
            .sort_by_cached_key(|(history, need)| (need.is_none(), self.earlier.order(Place::of(history))));
        let (mut waiting, mut running) = (gathered.into_iter(), FuturesUnordered::new());
        loop {
            for (history, need) in waiting.by_ref().take(AT_ONCE - running.len()) {
                let care = Pass { now: wire::clock::wall(), ..pass }.care(&history, need);
                running.push(async move { (carry_out(store, &history, care).await, history.name) });
            }
            let Some(done) = running.next().await else { return Ok(()) };
            self.note(done);
            if self.failures_in_a_row >= AT_ONCE {
                // Requests that aren't polled would keep their turn from the next one.
                while let Some(done) = running.next().await {
                    self.note(done);
                }
                self.failures_in_a_row = 0;
                if let Err(error) = store.check_marker().await {
                    waiting.next().into_iter().for_each(|(next, _)| self.arrears.note_stop(Place::of(&next)));
                    return Err(error);
                }
            }
        }
    }

    fn note(&mut self, (outcome, name): (Result<Leftover, StoreError>, String)) {
        match outcome {
            Ok(leftover) => (self.leftover, self.failures_in_a_row) = (self.leftover.and(leftover), 0),
            Err(error) => {
                self.arrears.note_missed(&name);
                self.failure.get_or_insert(error);
                self.failures_in_a_row += 1;
            }
        }
    }

    /// Fails if the store is gone, since every further request would wait in vain.
    async fn go_on_after(&mut self, error: StoreError) -> Result<(), StoreError> {
        self.failure.get_or_insert(error);
        self.store.check_marker().await
    }
}

async fn carry_out(store: &Store, history: &History, care: Care) -> Result<Leftover, StoreError> {
    let (bucket, name, mut until) = (store.bucket(), &history.name, None);
    match care {
        Care::Leave => {}
        Care::Wait(end) => until = Some(end),
        // The oldest first, since later ones may be forgeries.
        Care::Lock(end) => {
            for version in history.contents().rev() {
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
