//! Finds index objects that are missing or damaged. Any node that has applied one can say again what it said.

use std::collections::BTreeSet;
use std::sync::Arc;

use api::status::human;
use archive::{AppliedObject, LedgerRecord};
use cluster::relay::call;
use futures::future::join_all;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use store::{Followed, Listing, Store, StoreError, Summarised};
use wire::SiteId;

use super::Upkeep;
use super::damage::{Damage, Fate, Sample, Tally};
use crate::storage::check_generation;

call!(pub(super) RESTATE = "store/restate": Question => Vec<String>);
const READ_AT_ONCE: usize = 8;
/// Of one question to the other nodes.
const SUSPECTS_MAX: usize = 1000;

/// Asks a node to restate what is missing from the listing, and those of `suspects` that it can't read either.
#[derive(Serialize, Deserialize)]
pub(super) struct Question {
    site: SiteId,
    suspects: Vec<String>,
}

/// The answer is the names of the objects that were restated.
pub(super) async fn answer(upkeep: Arc<Upkeep>, question: Question) -> Result<Vec<String>, String> {
    let store = upkeep.storage.store().ok_or("it can't use the object store")?;
    let check = IndexCheck { upkeep: &upkeep, store: &store, site: &question.site, tally: &Mutex::default() };
    let suspects: BTreeSet<_> = question.suspects.into_iter().collect();
    check.restate_own(&|name| suspects.contains(name)).await.map_err(|error| error.to_string())
}

pub(super) struct IndexCheck<'a> {
    pub(super) upkeep: &'a Upkeep,
    pub(super) store: &'a Store,
    pub(super) site: &'a SiteId,
    pub(super) tally: &'a Mutex<Tally>,
}

impl IndexCheck<'_> {
    /// Afterwards this node has applied all that can be.
    pub(super) async fn run(&self, sample: Sample) -> Result<(), StoreError> {
        self.store.follow_site(self.site, Listing::Complete).await?;
        self.restate_own(&|name| sample.includes(name)).await?;
        if self.store.followed(self.site) == Followed::default() {
            return Ok(());
        }
        self.ask_others().await;
        let Followed { waiting, unreadable } = self.store.follow_site(self.site, Listing::Complete).await?;
        for name in unreadable {
            self.note(
                name,
                "an index object is damaged, and no running node has read it".to_owned(),
                Fate::Lost(1),
            );
        }
        if waiting > 0 {
            let later = human::count(waiting, "later index object");
            let detail = format!("{later} can't be used without one that no running node has read");
            self.note(String::new(), detail, Fate::Lost(1));
        }
        Ok(())
    }

    /// The keeper lets nodes skip further days, replaces a lost summary, and deletes the objects that summaries stand for.
    pub(super) async fn summarise(&self) -> Result<(), StoreError> {
        let storage = &self.upkeep.storage;
        let has_pruned = |_: &_, record: &LedgerRecord| (!record.pruned_ranges.is_empty()).then_some(());
        if !storage.log.state().may_expire(self.site, self.upkeep.me())
            || self.store.archive().map_site_ledgers(self.site, has_pruned).is_empty()
        {
            return Ok(());
        }
        let Some(now) = wire::clock::trusted() else { return Ok(()) };
        let state = storage.log.state();
        if let Some(permit) = state.deletion_permit()
            && check_generation(self.store, &state).await.is_ok()
        {
            let objects = self.store.delete_summarised(self.site, now, permit).await?;
            if objects > 0 {
                tracing::info!(site = %self.site, objects, "deleted index objects whose footage is gone");
            }
        }
        if let Summarised::Replaced(name) = self.store.summarise(self.site, now).await? {
            self.note(name, "a summary was missing or damaged".to_owned(), Fate::Repaired);
        }
        Ok(())
    }

    /// Returns whether every other full node has answered that the store has all that it knows.
    pub(super) async fn ask_others(&self) -> bool {
        let mut suspects = self.store.followed(self.site).unreadable;
        suspects.truncate(SUSPECTS_MAX);
        let (relay, question) = (&self.upkeep.storage.relay, Question { site: self.site.clone(), suspects });
        let mut is_whole = true;
        // One after the other, so that an object is restated once.
        for node in self.upkeep.other_full_nodes() {
            let restated = relay.ask(node, RESTATE, &question).await;
            is_whole &= restated.as_ref().is_ok_and(Vec::is_empty);
            for name in restated.unwrap_or_default() {
                self.note(name, "an index object was missing or damaged".to_owned(), Fate::Repaired);
            }
        }
        is_whole
    }

    /// Compares the objects that this node has applied with a listing, and reads the chosen ones.
    async fn restate_own(
        &self,
        is_chosen: &(dyn Fn(&str) -> bool + Sync),
    ) -> Result<Vec<String>, StoreError> {
        // First, so that none is newer than the listing.
        let site = self.site.clone();
        let mut applied = self.upkeep.in_archive(move |archive| archive.index_objects(&site)).await?;
        let listed = self.store.list_index_objects(self.site).await?;
        let is_skipped = self.store.skipped_objects(self.site)?;
        applied.retain(|object| !is_skipped(&object.name));
        self.tally.lock().objects += applied.len() as u64;
        let size = |name: &str| {
            listed.binary_search_by(|one| one.name.as_str().cmp(name)).ok().map(|at| listed[at].bytes)
        };
        applied.retain(|object| size(&object.name).is_none() || is_chosen(&object.name));
        let mut damaged = Vec::new();
        for some in applied.chunks(READ_AT_ONCE) {
            let faults = join_all(some.iter().map(|object| self.fault_of(object))).await;
            for (object, fault) in some.iter().zip(faults) {
                damaged.extend(fault?.map(|fault| (object, fault)));
                let mut tally = self.tally.lock();
                tally.read_objects += 1;
                tally.read_bytes += size(&object.name).unwrap_or(0);
            }
        }
        if !damaged.is_empty() {
            self.store.check_marker().await?;
            // Another node may have been faster, or a new summary may stand for them.
            self.store.follow_site(self.site, Listing::Complete).await?;
        }
        let mut restated = Vec::new();
        for (object, fault) in damaged {
            if self.store.archive().has_applied(self.site, &object.name)? {
                tracing::warn!(site = %self.site, object = object.name, "an index object is {fault}: uploading what it said again");
                self.store.restate(self.site, object).await?;
                self.note(object.name.clone(), format!("an index object was {fault}"), Fate::Repaired);
                restated.push(object.name.clone());
            }
        }
        Ok(restated)
    }

    async fn fault_of(&self, object: &AppliedObject) -> Result<Option<&'static str>, StoreError> {
        match self.store.read_index_object(&object.name).await {
            Ok(_) => Ok(None),
            Err(StoreError::NotFound(_)) => Ok(Some("missing")),
            Err(StoreError::Damaged(_)) => Ok(Some("damaged")),
            Err(error) => Err(error),
        }
    }

    fn note(&self, object: String, detail: String, fate: Fate) {
        self.tally.lock().add(Damage { site: Some(self.site.clone()), object, detail, fate });
    }
}
