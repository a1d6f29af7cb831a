//! Problems with changes that wait to delete something.

use wire::UnixMicros;

use crate::status::deletion::WaitingDeletion;
use crate::status::hub::HubStatus;
use crate::status::problem::{Problem, ProblemKind as Kind};
use crate::status::{CopiedRetention, human};

pub(super) fn all(hub: &HubStatus, now: UnixMicros) -> Vec<Problem> {
    let unagreed = hub.unagreed_shorten_after_s.map(|seconds| {
        let what = format!("vault.shorten_after_s = {seconds} is not in force");
        Problem::new(Kind::WaitNotInForce, "", what, "the control log has no leader to take it")
    });
    let copied = hub.copied_retention.as_ref().map(copied);
    hub.waiting_deletions.iter().filter_map(|one| waiting(one, now)).chain(unagreed).chain(copied).collect()
}

fn copied(retention: &CopiedRetention) -> Problem {
    let [default, copied] = [retention.default_days, retention.copied_days]
        .map(|days| days.map_or_else(|| "no limit".to_owned(), |days| format!("{days} days")));
    let sites = human::count(retention.sites.len(), "site");
    let what = format!("the hub's default retention of {default} isn't in force for {sites}");
    let why = format!("the profile retention-everywhere gives each a rule of {copied}");
    Problem::new(Kind::DefaultNotInForce, "", what, &why)
}

fn waiting(deletion: &WaitingDeletion, now: UnixMicros) -> Option<Problem> {
    let WaitingDeletion { id, site, asked_us, due_us, loss, .. } = deletion;
    let fate = if deletion.is_of_hours { "will end" } else { "will be deleted" };
    let what = format!("{} {fate} in {}", loss.as_ref()?, human::duration(due_us.since(now)));
    let problem = Problem::new(Kind::DeletionWaits, &id.to_string(), what, &deletion.deed());
    Some(Problem { site: site.clone(), ..problem.since(*asked_us) })
}
