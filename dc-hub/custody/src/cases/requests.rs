//! What the API asks of the hub's cases.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use access::SecretHash;
use api::footage::{CaseCopies, CaseLink, Job, JobState};
use cluster::own_wait;
use cluster::relay::NodeReach;
use decide::control::ControlState;
use decide::control::cases::{
    CASES_MAX, CaseCommand, CaseRecord, DESCRIPTION_BYTES_MAX, DESCRIPTIONS_BYTES_MAX, LinkUses,
};
use futures::future::BoxFuture;
use serve::{ApiError, CaseFileReader, ErrorKind, Exports, HubCases, LinkSecret, OwnCase};
use wire::permit::DeletionPermit;
use wire::shares::SharedLimit;

use super::placement::Nodes;
use super::{Cases, record};

const CASES: SharedLimit = SharedLimit::new("cases", CASES_MAX as u64);
const DESCRIPTIONS: SharedLimit =
    SharedLimit::new("bytes for descriptions of cases", DESCRIPTIONS_BYTES_MAX as u64);

impl Cases {
    fn job(&self, state: &ControlState, nodes: &Nodes, id: &str) -> Option<Job> {
        let mut case = CaseRecord::clone(state.cases().get(id)?);
        for link in &mut case.links {
            if let Some(used) = self.shared.uses.lock().get(&(id.to_owned(), link.number)) {
                link.uses.insert(self.me, used.uses);
                link.last_used = link.last_used.max(Some(used.last));
            }
        }
        // Whoever sees it as done may lose the node that made it.
        let is_copying = case.is_new && nodes.copier(&case).is_some();
        let job = record::to_job(&case)?;
        Some(Job {
            kept_until_us: state.case_end(id, wire::clock::wall()).unwrap_or(job.kept_until_us),
            state: if is_copying { JobState::Running } else { JobState::Done },
            copies: Some(CaseCopies { nodes: self.names(&case.holders), store: case.is_stored }),
            ..job
        })
    }

    /// Whether the other nodes may have decided something that this one doesn't know.
    fn may_be_outdated(&self, state: &ControlState) -> bool {
        let has_caught_up =
            self.shared.has_caught_up.load(Ordering::Acquire) && self.log.stopped().borrow().is_none();
        let is_unheard =
            |node| node != self.me && (!has_caught_up || self.relay.reach(node) != NodeReach::Up);
        let unheard: BTreeSet<_> =
            state.membership().voters().into_iter().filter(|node| is_unheard(*node)).collect();
        state.membership().is_majority(&unheard)
    }
}

fn gone() -> ApiError {
    ApiError::not_found("this case was deleted just now")
}

impl HubCases for Cases {
    fn exports(&self) -> Arc<Exports> {
        self.exports.clone()
    }

    fn list(&self) -> Vec<Job> {
        let state = self.log.state();
        let nodes = self.nodes(&state);
        state.cases().all().keys().filter_map(|id| self.job(&state, &nodes, id)).collect()
    }

    fn get(&self, id: &str) -> Option<Job> {
        let state = self.log.state();
        self.job(&state, &self.nodes(&state), id)
    }

    fn link(&self, hash: SecretHash) -> Result<Option<LinkSecret>, ApiError> {
        let state = self.log.state();
        let Some((id, link)) = state.cases().link(hash) else { return Ok(None) };
        if self.may_be_outdated(&state) {
            let detail = "this server can't ask the others whether the link still holds: try again later";
            return Err(ApiError::new(ErrorKind::NodeDown, detail));
        }
        let is_there = state.cases().get(id).is_some_and(|case| !case.is_deleted);
        Ok(is_there.then(|| LinkSecret {
            hash,
            job: id.clone(),
            link: link.number,
            has_ended: link.has_ended,
        }))
    }

    fn shorten_after(&self) -> Duration {
        own_wait::unagreed(&self.log, &self.storage.config())
            .unwrap_or_else(|| self.log.state().shorten_after())
    }

    fn deletion_permit(&self) -> Option<DeletionPermit> {
        let has_caught_up = self.shared.has_caught_up.load(Ordering::Acquire);
        has_caught_up.then(|| self.log.state().deletion_permit()).flatten()
    }

    fn check_room(&self, caller: &str) -> Result<(), ApiError> {
        let (state, unfinished) = (self.log.state(), self.exports.own_cases());
        let room = state.cases().check_room(unfinished.len());
        room.map_err(|refusal| ApiError::new(ErrorKind::Refused, refusal.to_string()))?;
        let kept = state.cases().all().values().map(|case| (record::owner(case), case.description.len()));
        let unfinished = unfinished.into_iter().map(|case| (case.job.by, DESCRIPTION_BYTES_MAX));
        let all: Vec<_> = kept.chain(unfinished).collect();
        let sizes = all.iter().map(|(by, bytes)| (by, *bytes as u64));
        CASES
            .admit(caller, 1, all.iter().map(|(by, _)| (by, 1)))
            .and_then(|()| DESCRIPTIONS.admit(caller, DESCRIPTION_BYTES_MAX as u64, sizes))
            .map_err(|refusal| ApiError::no_room(&refusal))
    }

    fn bytes_made_here(&self) -> Vec<(String, u64)> {
        let state = self.log.state();
        let made_here = state.cases().all().values().filter(|case| case.made_by == self.me);
        made_here.map(|case| (record::owner(case), case.bytes())).collect()
    }

    fn adopt(&self, case: OwnCase) -> BoxFuture<'_, bool> {
        Box::pin(async move {
            let failure = self.take(&case).await.err().map(|error| format!("{error:#}"));
            let is_taken = failure.is_none();
            if !is_taken {
                self.note_failure(&case.job.id, failure);
            }
            is_taken
        })
    }

    fn add_link(
        &self,
        id: String,
        link: CaseLink,
        hash: SecretHash,
    ) -> BoxFuture<'_, Result<CaseLink, ApiError>> {
        Box::pin(async move {
            let state =
                self.commit(CaseCommand::AddLink { id, link: record::of_link(&link, hash, self.me) }).await?;
            Ok(record::to_link(state.cases().link(hash).ok_or_else(gone)?.1))
        })
    }

    fn withdraw(&self, id: String, link: u32, by: String) -> BoxFuture<'_, Result<(), ApiError>> {
        Box::pin(async move { Ok(self.commit(CaseCommand::Withdraw { id, link, by }).await.map(drop)?) })
    }

    fn delete(&self, id: String, by: String) -> BoxFuture<'_, Result<(), ApiError>> {
        Box::pin(async move { Ok(self.commit(CaseCommand::Delete { id, by }).await.map(drop)?) })
    }

    fn share(&self, id: String, is_shared: bool) -> BoxFuture<'_, Result<(), ApiError>> {
        Box::pin(async move { Ok(self.commit(CaseCommand::Share { id, is_shared }).await.map(drop)?) })
    }

    fn count_use(&self, id: &str, number: u32) {
        let mut all = self.shared.uses.lock();
        let (state, last) = (self.log.state(), wire::clock::wall());
        let link =
            state.cases().get(id).and_then(|case| case.links.iter().find(|link| link.number == number));
        let told = link.and_then(|link| link.uses.get(&self.me).copied()).unwrap_or(0);
        let first = || LinkUses { case: id.to_owned(), link: number, uses: told, last };
        let used = all.entry((id.to_owned(), number)).or_insert_with(first);
        (used.uses, used.last) = (used.uses.saturating_add(1), last);
    }

    fn open(
        &self,
        id: String,
        name: String,
        part: Range<u64>,
    ) -> BoxFuture<'_, Result<CaseFileReader, ApiError>> {
        Box::pin(async move {
            let case = self.log.state().cases().get(&id).cloned().ok_or_else(gone)?;
            let file = case.files.iter().enumerate().find(|(_, file)| file.name == name);
            let file = file.ok_or_else(|| ApiError::not_found("this export has no such file"))?;
            let here = match part == (0..file.1.bytes) {
                true => self.open_here(&id, file.1).await,
                false => self.folder(&id).open_part(file.1, part.clone()).await,
            };
            if let Ok(reader) = here {
                return Ok(reader);
            }
            if let Some(store) = self.storage.store() {
                match self.open_stored(&store, &id, file, part).await {
                    Ok(reader) => return Ok(reader),
                    Err(error) => tracing::warn!(export = id, %error, "can't read a case from the store"),
                }
            }
            // Strangers aren't told the names of nodes and stores.
            let detail =
                format!("no copy of {name} can be reached: try again later. The hub's status says why");
            Err(ApiError::new(ErrorKind::NodeDown, detail))
        })
    }
}
