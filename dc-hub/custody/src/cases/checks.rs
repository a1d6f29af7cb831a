//! Keeps the control log true about where the files of cases are: it finds copies that are lost or damaged, and those that are back.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::ops::Range;
use std::time::{Duration, Instant};

use api::footage::JobState;
use decide::control::ControlState;
use decide::control::cases::{CaseCommand, CaseFile, CaseRecord, Place};
use serve::CaseFileReader;
use service::workers::Worker;
use store::{Listed, Store, StoreError};

use super::folder::Pieces;
use super::{Cases, record, stored};
use crate::storage::check_generation;

/// Between two looks at the names and sizes of this node's files.
const INTERVAL: Duration = Duration::from_secs(5);
/// The same for the store, unless it uploads more often.
const LISTING_INTERVAL: Duration = Duration::from_secs(60);
/// Between two readings of all bytes.
const READING_INTERVAL: Duration = Duration::from_secs(24 * 3600);
/// Objects of a case that the log doesn't know, as after a rebuild from an early backup, are kept longer than any link.
const UNKNOWN_KEPT: Duration = Duration::from_secs(100 * 24 * 3600);

pub(super) async fn run(cases: &Cases, worker: &Worker) {
    let (mut read, mut listed) = (wire::clock::now(), None::<Instant>);
    // Cases whose objects are all there, but not all intact. They are read again when one changes.
    let mut damaged = BTreeMap::new();
    loop {
        let reads_all = read.elapsed() >= READING_INTERVAL;
        if reads_all {
            read = wire::clock::now();
            damaged.clear();
        }
        check_own(cases).await;
        check_folders(cases, reads_all).await;
        let (state, config) = (cases.log.state(), cases.storage.config());
        let interval =
            config.store.as_ref().map_or(LISTING_INTERVAL, |store| store.upload_every.min(LISTING_INTERVAL));
        let is_due = reads_all
            || (listed.is_none_or(|at| at.elapsed() >= interval) && !state.cases().all().is_empty())
            || (!state.cases().discarded().is_empty() && state.deletion_permit().is_some());
        if let Some(store) = cases.storage.store().filter(|_| is_due) {
            listed = Some(wire::clock::now());
            if let Err(error) = check_store(cases, &store, &state, reads_all, &mut damaged).await {
                tracing::debug!(%error, "can't check the cases in the store");
                worker.record_error(error);
            }
        }
        worker.rest_until(tokio::time::timeout(INTERVAL, cases.shared.check_due.notified())).await;
    }
}

async fn check_own(cases: &Cases) {
    let mut incomplete = BTreeSet::new();
    for own in cases.exports.own_cases().into_iter().filter(|own| own.job.state == JobState::Done) {
        let Ok(case) = record::of_case(&own, cases.me) else { continue };
        if !cases.folder(&own.job.id).has_all(&case.files).await {
            incomplete.insert(own.job.id);
        }
    }
    *cases.shared.incomplete.lock() = incomplete;
}

async fn check_folders(cases: &Cases, reads_all: bool) {
    let (state, here) = (cases.log.state(), Place::Node(cases.me));
    for (id, case) in state.cases().all() {
        let is_holder = case.holders.contains(&cases.me);
        let has_all = cases.folder(id).has_all(&case.files).await
            && ((is_holder && !reads_all) || cases.verify_here(id, case).await.is_ok());
        match (is_holder, has_all) {
            (true, false) => cases.tell(CaseCommand::Lost { id: id.clone(), at: here }).await,
            (false, true) => cases.tell(CaseCommand::Copied { id: id.clone(), to: Some(here) }).await,
            _ => {}
        }
    }
}

/// `state` is from before the listing, so a case that it calls stored must be in that.
async fn check_store(
    cases: &Cases,
    store: &Store,
    state: &ControlState,
    reads_all: bool,
    damaged: &mut BTreeMap<String, Vec<Listed>>,
) -> Result<(), StoreError> {
    let (objects, nodes) = (stored::list(store).await?, cases.nodes(state));
    // Reading a store may cost money, so one node does it.
    let reads_all = reads_all && nodes.first_full() == Some(cases.me);
    for (id, case) in state.cases().all() {
        let its = objects.get(id).cloned().unwrap_or_default();
        let is_listed = stored::has_all(id, case, &its);
        if case.is_stored && !is_listed {
            cases.tell(CaseCommand::Lost { id: id.clone(), at: Place::Store }).await;
        } else if case.is_stored && reads_all {
            cases.verify_stored(store, id, case).await; // damage tells itself
        } else if !case.is_stored
            && is_listed
            && nodes.copier(case).is_none()
            && damaged.get(id) != Some(&its)
        {
            match cases.verify_stored(store, id, case).await {
                true => cases.tell(CaseCommand::Copied { id: id.clone(), to: Some(Place::Store) }).await,
                false => drop(damaged.insert(id.clone(), its)),
            }
        }
    }
    let Some(permit) = cases.log.state().deletion_permit() else { return Ok(()) };
    let (ids, now) = (state.cases().discarded(), wire::clock::trusted());
    let unwanted = objects.iter().filter(|(id, _)| cases.log.state().cases().get(id).is_none());
    let unwanted = unwanted.flat_map(|(id, objects)| {
        let is_old = move |at| now.is_some_and(|now| now.is_older(at, UNKNOWN_KEPT));
        objects.iter().filter(move |object| ids.contains(id) || is_old(object.modified))
    });
    let unwanted: Vec<_> = unwanted.collect();
    if !unwanted.is_empty() {
        check_generation(store, state).await?;
    }
    for object in unwanted {
        store.bucket().destroy(&object.name, permit).await?;
    }
    if !ids.is_empty() {
        cases.tell(CaseCommand::Purged { ids: ids.clone() }).await;
    }
    Ok(())
}

impl Cases {
    pub(super) async fn open_here(&self, id: &str, file: &CaseFile) -> io::Result<CaseFileReader> {
        let shared = self.shared.clone();
        self.folder(id).open(file, move || shared.check_due.notify_one()).await
    }

    pub(super) async fn open_stored(
        &self,
        store: &Store,
        id: &str,
        file: (usize, &CaseFile),
        part: Range<u64>,
    ) -> Result<CaseFileReader, StoreError> {
        let (cases, lost_id, runtime) = (self.clone(), id.to_owned(), tokio::runtime::Handle::current());
        let on_damage = move || {
            let (cases, id) = (cases.clone(), lost_id.clone());
            if cases.log.state().cases().get(&id).is_some_and(|case| case.is_stored) {
                tracing::error!(export = id, "the store has lost or altered a file of a case");
                runtime.spawn(async move { cases.tell(CaseCommand::Lost { id, at: Place::Store }).await });
            }
        };
        stored::open(store, id, file, part, on_damage).await
    }

    pub(super) async fn verify_here(&self, id: &str, case: &CaseRecord) -> io::Result<()> {
        for file in &case.files {
            Pieces::of(self.open_here(id, file).await?).verify().await?;
        }
        Ok(())
    }

    async fn verify_stored(&self, store: &Store, id: &str, case: &CaseRecord) -> bool {
        for file in case.files.iter().enumerate() {
            let Ok(reader) = self.open_stored(store, id, file, 0..file.1.bytes).await else { return false };
            if Pieces::of(reader).verify().await.is_err() {
                return false;
            }
        }
        true
    }
}
