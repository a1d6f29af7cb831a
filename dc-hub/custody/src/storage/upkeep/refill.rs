//! Compares all sites with a store that was replaced or has gone back, and sees this node's files uploaded again.
//!
//! Every node does that, because each may have applied index objects that no other has, as one that was cut off. It lets a site's
//! keeper go first, so that an object is restated only once.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::future::join_all;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use service::state_file::VersionedState;
use service::workers::Worker;
use store::{Store, StoreError};
use wire::{LedgerId, RangeSet, SiteId, UnixMicros};

use super::check::Check;
use super::damage::{Sample, Tally};
use super::{Upkeep, scrub};
use crate::storage::doubt::{Cause, SOUNDNESS};
use crate::storage::passes::PassNotes;

/// In the vault's folder.
const FILE: &str = "store-refill";
const TICK: Duration = Duration::from_secs(1);
const SITES_AT_ONCE: usize = 16;
/// Sites are asked for so much footage that a replica lacks, however many packs that is. Older packs may still be on their way.
const LAG_MAX: Duration = Duration::from_secs(6 * 3600);

/// The store with which this node's index was last found to agree.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
struct Compared {
    /// `None` at a new node. It is empty during a comparison, so that a restart begins it again.
    place: Option<String>,
    generation: u32,
}

impl VersionedState for Compared {}

/// What this node has of a site, and the store lacks.
type Files = Vec<(LedgerId, RangeSet)>;

pub(super) async fn run(upkeep: &Upkeep, worker: &Worker) {
    let (storage, store) = (&upkeep.storage, &upkeep.storage.ready().await);
    let mut notes = PassNotes::<Compared>::open(store, FILE, "the object store is checked again");
    let place = storage.config().store.as_ref().map(|settings| settings.place());
    let mut generation = notes.saved().generation.min(store.keyring().generation());
    store.assume_withdrawn(generation);
    if notes.saved().place.is_some() && notes.saved().place != place {
        storage.doubt(Cause::Precaution);
    }
    let mut uploading = BTreeMap::<SiteId, Files>::new();
    loop {
        let present = store.keyring().generation();
        if present > generation {
            // A new node has acknowledged nothing in the lost store.
            storage.doubt(if notes.saved().place.is_some() { Cause::Replaced } else { Cause::Precaution });
        }
        generation = present;
        let is_settled = {
            let doubts = &mut *storage.shared.doubts.lock();
            uploading.retain(|site, files| !is_uploaded(store, files) && !doubts.due.contains(site));
            doubts.open.retain(|site| doubts.due.contains(site) || uploading.contains_key(site));
            doubts.generation = generation;
            doubts.open.is_empty()
        };
        let compared = match is_settled {
            true => Compared { place: place.clone(), generation },
            false => Compared {
                place: notes.saved().place.as_ref().map(|_| String::new()),
                ..notes.saved().clone()
            },
        };
        notes.save_if_changed(compared).await;
        match compare_some(upkeep, store).await {
            Ok(compared) => uploading.extend(compared),
            Err(error) => worker.postpone(error),
        }
        worker.rest(TICK).await;
    }
}

/// Fails only if no site could be compared. The others stay due.
async fn compare_some(upkeep: &Upkeep, store: &Store) -> Result<Vec<(SiteId, Files)>, StoreError> {
    let storage = &upkeep.storage;
    let (due, cause) = {
        let doubts = storage.shared.doubts.lock();
        (doubts.due.clone(), doubts.cause)
    };
    // All of them first, since that needs no store.
    for site in &due {
        storage.withdraw(site).await?;
    }
    if due.is_empty() || store.check_marker().await.is_err() {
        return Ok(Vec::new());
    }
    let chosen = choose(upkeep, due).await;
    storage.shared.doubts.lock().due.retain(|site| !chosen.contains(site));
    let outcomes = join_all(chosen.iter().map(|site| compare(upkeep, store, site, cause))).await;
    let (mut compared, mut failure) = (Vec::new(), None);
    for (site, outcome) in chosen.into_iter().zip(outcomes) {
        match outcome {
            Ok(()) => compared.push((site.clone(), unstored_files(store, &site))),
            Err(error) => {
                storage.shared.doubts.lock().due.insert(site);
                failure = Some(error);
            }
        }
    }
    failure.filter(|_| compared.is_empty()).map_or(Ok(compared), Err)
}

/// The sites that this node keeps come first, and those that their keeper is still working on have to wait.
async fn choose(upkeep: &Upkeep, due: BTreeSet<SiteId>) -> Vec<SiteId> {
    let (state, me) = (upkeep.storage.log.state(), upkeep.me());
    let keeper = |site: &SiteId| state.site(site).and_then(|site| site.vault).filter(|node| *node != me);
    let keepers = BTreeSet::from_iter(due.iter().filter_map(keeper));
    let answers = upkeep.storage.relay.ask_all(keepers.into_iter().collect(), SOUNDNESS, &()).await;
    let is_keepers_turn = |site: &SiteId| {
        let answer = keeper(site).and_then(|node| answers.get(&node)?.as_ref().ok());
        answer.is_some_and(|answer| answer.failure.is_none() && answer.open.contains(site))
    };
    let mut chosen = Vec::from_iter(due.into_iter().filter(|site| !is_keepers_turn(site)));
    chosen.sort_by_key(|site| keeper(site).is_some());
    chosen.truncate(SITES_AT_ONCE);
    chosen
}

async fn compare(upkeep: &Upkeep, store: &Store, site: &SiteId, cause: Cause) -> Result<(), StoreError> {
    let accepted_since = match cause {
        Cause::Precaution => UnixMicros::MAX,
        Cause::WentBack => wire::clock::wall() - LAG_MAX,
        Cause::Replaced => UnixMicros::MIN,
    };
    let tally = Mutex::<Tally>::default();
    upkeep.storage.upload_now(site);
    Check { upkeep, store, sample: Sample { share: 0.0, seed: 0 }, accepted_since, tally: &tally }
        .site(site)
        .await?;
    upkeep.storage.upload_now(site);
    let tally = tally.into_inner();
    if upkeep.storage.log.state().may_expire(site, upkeep.me()) {
        upkeep.rechecks.lock().insert(site.clone(), tally.of_site(site));
    } else if tally.found() > 0 && cause != Cause::Replaced {
        scrub::tell_keeper(upkeep, site).await;
    }
    Ok(())
}

fn unstored_files(store: &Store, site: &SiteId) -> Files {
    store.archive().map_site_ledgers(site, |ledger, record| {
        let seqs = record.received();
        (!seqs.is_empty() && record.quarantined.is_empty()).then(|| (ledger.clone(), seqs))
    })
}

fn is_uploaded(store: &Store, files: &Files) -> bool {
    files.iter().all(|(ledger, seqs)| {
        store.archive().ledger(ledger).is_none_or(|record| record.received().intersection(seqs).is_empty())
    })
}
