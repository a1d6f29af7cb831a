//! Gives this node's cases to the hub, tells the uses of links, and removes what has ended.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use api::footage::JobState;
use cluster::sharing::{self, ShareError};
use decide::control::ControlState;
use decide::control::cases::{CaseCommand, CaseId, CaseRecord};
use serve::OwnCase;
use service::workers::Worker;
use wire::permit::DeletionPermit;

use super::folder::off_runtime;
use super::{Cases, record};

const INTERVAL: Duration = Duration::from_millis(500);
/// However many links are visited, a node tells their uses in one entry in this time.
const COUNT_INTERVAL: Duration = Duration::from_secs(2);
const SWEEP_INTERVAL: Duration = Duration::from_secs(60);
/// How long a node that stops waits for the log to take the last uses.
const LAST_COUNT_MAX: Duration = Duration::from_secs(1);
/// After the log has refused a case.
const RETRY_INTERVAL: Duration = Duration::from_secs(60);

/// Moves finished cases from this node's file into the log. A case stays in the file for as long as the log doesn't take it.
pub(super) async fn take_over(cases: &Cases, worker: &Worker) {
    loop {
        let done = || cases.exports.own_cases().into_iter().filter(|own| own.job.state == JobState::Done);
        let mut pause = INTERVAL;
        for id in Vec::from_iter(done().map(|own| own.job.id)) {
            let _alone = cases.exports.pause_changes().await;
            let Some(own) = done().find(|own| own.job.id == id) else { continue };
            let taken = async {
                cases.take(&own).await?;
                let (exports, id) = (cases.exports.clone(), id.clone());
                anyhow::Ok(off_runtime(move || exports.hand_over(&id)).await?)
            };
            let failure = taken.await.err();
            if failure
                .as_ref()
                .is_some_and(|error| matches!(error.downcast_ref(), Some(ShareError::Refused(_))))
            {
                pause = RETRY_INTERVAL;
            }
            cases.note_failure(&id, failure.map(|error| format!("{error:#}")));
        }
        worker.rest(pause).await;
    }
}

impl Cases {
    /// The caller keeps requests from changing the case meanwhile.
    pub(super) async fn take(&self, own: &OwnCase) -> anyhow::Result<()> {
        let (state, id) = (self.log.state(), &own.job.id);
        if state.cases().get(id).is_none() {
            state.cases().check_room(0)?;
        }
        let case = record::of_case(own, self.me)?;
        let state = self.commit(CaseCommand::Add { id: id.clone(), case: case.clone() }).await?;
        let folder = self.folder(id);
        folder.write_note(&state, &case).await?;
        Ok(folder.sync().await?)
    }
}

pub(super) async fn count_uses(cases: &Cases, worker: &Worker) {
    loop {
        worker.rest(COUNT_INTERVAL).await;
        if cases.shared.has_caught_up.load(Ordering::Acquire) {
            cases.tell_uses().await;
        }
    }
}

impl Cases {
    /// Enters the uses that the log lacks, before the node stops. A node without a majority gives up soon.
    pub async fn tell_last_uses(&self) {
        let _ = tokio::time::timeout(LAST_COUNT_MAX, self.tell_uses()).await;
    }

    async fn tell_uses(&self) {
        let state = self.log.state();
        let links: Vec<_> = {
            let mut uses = self.shared.uses.lock();
            uses.retain(|(id, number), used| {
                let mut links = state.cases().get(id).into_iter().flat_map(|case| &case.links);
                links.any(|link| link.number == *number && link.uses.get(&self.me) < Some(&used.uses))
            });
            uses.values().cloned().collect()
        };
        if !links.is_empty() {
            self.tell(CaseCommand::Count { node: self.me, links }).await;
        }
    }
}

pub(super) async fn age_and_sweep(cases: &Cases, worker: &Worker) {
    while sharing::current(&cases.log).await.is_err() {
        worker.set_waiting("the control log");
        worker.rest(INTERVAL).await;
    }
    worker.set_running();
    cases.shared.has_caught_up.store(true, Ordering::Release);
    let (mut swept, mut revision, mut noted) = (wire::clock::now(), None, BTreeMap::new());
    loop {
        let state = cases.log.state();
        if let Some(command) = wire::clock::trusted().and_then(|now| state.ageing_of_cases(now)) {
            cases.tell(command).await;
        }
        let state = cases.log.state();
        if revision != Some(state.cases().revision()) || swept.elapsed() >= SWEEP_INTERVAL {
            (swept, revision) = (wire::clock::now(), Some(state.cases().revision()));
            sweep(cases, &state, &mut noted).await;
            cases.shared.check_due.notify_one();
        }
        worker.rest(INTERVAL).await;
    }
}

/// Brings the folders in line with the log. `noted` is what their notes say.
async fn sweep(cases: &Cases, state: &ControlState, noted: &mut BTreeMap<CaseId, Arc<CaseRecord>>) {
    let own: Vec<_> = cases.exports.own_cases().into_iter().map(|own| own.job.id).collect();
    cases.shared.failures.lock().retain(|id, _| own.contains(id) || state.cases().get(id).is_some());
    noted.retain(|id, case| state.cases().get(id) == Some(case));
    let dir = cases.exports.dir().to_owned();
    let list = move || {
        let folders = std::fs::read_dir(dir)?.flatten().filter(|entry| entry.path().is_dir());
        Ok(Vec::from_iter(folders.filter_map(|entry| entry.file_name().into_string().ok())))
    };
    for id in off_runtime(list).await.unwrap_or_default() {
        let done = match state.cases().get(&id) {
            Some(_) if noted.contains_key(&id) => Ok(()),
            Some(case) => {
                let written = cases.folder(&id).write_note(state, case).await;
                written.map(|()| drop(noted.insert(id.clone(), case.clone())))
            }
            None if own.contains(&id) => Ok(()),
            None => settle_unknown(cases, &id).await,
        };
        if let Err(error) = done {
            tracing::warn!(export = id, %error, "can't update the folder of a case");
        }
    }
}

/// Leaves a folder without a note alone: it is that of an export which is no case.
async fn settle_unknown(cases: &Cases, id: &str) -> std::io::Result<()> {
    let folder = cases.folder(id);
    let Some(note) = folder.note().await else { return Ok(()) };
    // After the note, so that this state is no older than that.
    let state = cases.log.state();
    if state.cases().get(id).is_some() {
        return Ok(());
    }
    if note.is_before(&state) {
        // This very log has let it go, so it has passed the guards.
        return folder.remove(DeletionPermit::unguarded()).await;
    }
    let Some(permit) = state.deletion_permit() else {
        // The log was restored from a backup that lacks the case. The next check finds its files.
        let case = CaseRecord { holders: Default::default(), is_stored: false, is_new: false, ..note.case };
        cases.tell(CaseCommand::Add { id: id.to_owned(), case }).await;
        return Ok(());
    };
    match wire::clock::trusted().zip(note.case.kept_until()).is_some_and(|(now, end)| now.has_reached(end)) {
        true => folder.remove(permit).await,
        false => Ok(()),
    }
}
