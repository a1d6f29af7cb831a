//! Problems with changes that wait to delete something.

use wire::UnixMicros;

use crate::status::deletion::WaitingDeletion;
use crate::status::hub::HubStatus;
use crate::status::human;
use crate::status::problem::{Problem, ProblemKind as Kind};

pub(super) fn all(hub: &HubStatus, now: UnixMicros) -> Vec<Problem> {
    let unagreed = hub.unagreed_shorten_after_s.map(|seconds| {
        let what = format!("vault.shorten_after_s = {seconds} is not in force");
        Problem::new(Kind::WaitNotInForce, "", what, "a node runs an earlier version, or has never answered")
    });
    hub.waiting_deletions.iter().filter_map(|one| waiting(one, now)).chain(unagreed).collect()
}

fn waiting(deletion: &WaitingDeletion, now: UnixMicros) -> Option<Problem> {
    let WaitingDeletion { id, site, asked_us, due_us, loss, .. } = deletion;
    let what = format!("{} will be deleted in {}", loss.as_ref()?, human::duration(due_us.since(now)));
    let problem = Problem::new(Kind::DeletionWaits, &id.to_string(), what, &deletion.deed());
    Some(Problem { site: site.clone(), ..problem.since(*asked_us) })
}
