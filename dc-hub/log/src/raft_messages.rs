//! The two messages whose form differs between versions of openraft, in the form that all releases read.

use openraft::raft::{AppendError, AppendResult, VoteRequest};
use serde::{Deserialize, Serialize};

use crate::raft::{LogId, Types, Vote};

/// A follower's answer to entries or a heartbeat.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum AppendAnswer {
    Success,
    /// It lacks the entry before them.
    Conflict,
    HigherVote(Vote),
}

impl From<AppendResult<Types>> for AppendAnswer {
    fn from(result: AppendResult<Types>) -> Self {
        match result {
            Ok(_) => Self::Success,
            Err(AppendError::Conflict { log_id: _, hint: _ }) => Self::Conflict,
            Err(AppendError::HigherVote(vote)) => Self::HigherVote(vote),
        }
    }
}

impl AppendAnswer {
    /// What it means for entries that follow `before` and end with `last`. `None` if it can't be an answer to those.
    pub(crate) fn into_result(
        self,
        before: Option<LogId>,
        last: Option<LogId>,
    ) -> Option<AppendResult<Types>> {
        Some(match self {
            Self::Success => Ok(last),
            Self::Conflict => Err(AppendError::Conflict { log_id: before?, hint: None }),
            Self::HigherVote(vote) => Err(AppendError::HigherVote(vote)),
        })
    }
}

/// A request for a vote or a pre-vote.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Candidacy {
    pub(crate) vote: Vote,
    last_log_id: Option<LogId>,
    /// A leader has handed over to the candidate, so voters needn't wait for the end of its lease.
    #[serde(default)]
    leadership_transfer: bool,
}

impl From<VoteRequest<Types>> for Candidacy {
    fn from(VoteRequest { vote, last_log_id, leadership_transfer_from }: VoteRequest<Types>) -> Self {
        Self { vote, last_log_id, leadership_transfer: leadership_transfer_from.is_some() }
    }
}

impl Candidacy {
    /// The request for a voter whose vote is `own`. A term has one leader, and its successor stands for the next term. So a
    /// handover that has been delayed doesn't end the lease of a later leader.
    pub(crate) fn into_request(self, own: Vote) -> VoteRequest<Types> {
        let succeeds_own = self.vote.leader_id().term.checked_sub(1) == Some(own.leader_id().term);
        VoteRequest {
            vote: self.vote,
            last_log_id: self.last_log_id,
            leadership_transfer_from: (self.leadership_transfer && succeeds_own).then_some(own),
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json, to_value};

    use super::*;

    #[test]
    fn answers_to_entries_keep_the_form_of_earlier_releases() {
        let vote = json!({"leader_id": {"term": 4, "voted_for": 2}, "committed": false});
        for (answer, form) in [
            (AppendAnswer::Success, json!("Success")),
            (AppendAnswer::Conflict, json!("Conflict")),
            (AppendAnswer::HigherVote(Vote::new(4, 2)), json!({"HigherVote": vote})),
        ] {
            assert_eq!(to_value(&answer).unwrap(), form);
            assert_eq!(from_value::<AppendAnswer>(form).unwrap(), answer);
        }
        assert_eq!(AppendAnswer::Conflict.into_result(None, None), None, "the first entry follows none");
    }

    #[test]
    fn a_handover_keeps_its_form_and_ends_only_the_lease_of_the_leader_that_made_it() {
        let form = json!({
            "vote": {"leader_id": {"term": 4, "voted_for": 2}, "committed": false},
            "last_log_id": null,
            "leadership_transfer": true,
        });
        let request_at = |own| from_value::<Candidacy>(form.clone()).unwrap().into_request(own);
        let (earlier, later) = (Vote::new_committed(3, 1), Vote::new_committed(4, 3));
        assert_eq!(request_at(earlier).leadership_transfer_from, Some(earlier));
        assert_eq!(request_at(later).leadership_transfer_from, None);
        assert_eq!(to_value(Candidacy::from(request_at(earlier))).unwrap(), form);
    }
}
