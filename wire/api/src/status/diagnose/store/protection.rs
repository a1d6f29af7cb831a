//! Problems of a bucket's locks, versions and lifecycle rules. A hub that has asked for no locks has no problem for lack of them.

use std::time::Duration;

use wire::UnixMicros;

use super::SCRUB_RETRIED_AFTER;
use crate::status::human;
use crate::status::problem::{Problem, ProblemKind as Kind};
use crate::status::protection::{LifecycleEffect, ProtectionState, StoreProtection};

/// Locks are set anew after each change of a site's keeper or retention, which takes its time.
const LOCKED_WITHIN: Duration = Duration::from_secs(3600);

/// `is_working` is false while the store fails, which explains that its upkeep does.
pub(super) fn problems(
    found: &StoreProtection,
    wants_locks: bool,
    is_working: bool,
    now: UnixMicros,
) -> Vec<Problem> {
    let (worst, mut problems) = (&found.worst, Vec::new());
    let failure = worst.upkeep.failure.as_ref();
    let failure = failure.filter(|failure| is_working && now.since(failure.since_us) > SCRUB_RETRIED_AFTER);
    let is_late = worst.unlocked_since_us.is_some_and(|since| now.since(since) > LOCKED_WITHIN);
    let is_lasting = worst.flaw().is_some() || worst.lock.is_none() || is_late;
    if wants_locks && found.state == ProtectionState::Unprotected && is_lasting {
        let why = found.verdict.split_once(": ").map_or("", |(_, why)| why.trim_end_matches('.'));
        problems.push(Problem::new(
            Kind::StoreUnprotected,
            "",
            "the object store isn't locked as configured",
            why,
        ));
    } else if let Some(failure) = failure.filter(|_| wants_locks) {
        let what = "the locks in the object store aren't renewed";
        problems.push(Problem::new(Kind::StoreUnprotected, "", what, &failure.why).since(failure.since_us));
    }

    let Some(bucket) = &worst.bucket else { return problems };
    let is_left_to_rule = !bucket.rules(&[LifecycleEffect::RemovesVersions]).is_empty();
    let kept = if bucket.has_versions && !bucket.may_remove_versions && !is_left_to_rule {
        Some("the bucket keeps versions, and the hub may not remove them".to_owned())
    } else if worst.deleted_bytes > 0 && !worst.lock.is_some_and(|lock| lock.past_retention) {
        let left = worst.deleted_until_us.map(|until| until.since(now)).unwrap_or_default();
        Some(format!(
            "{} are locked, for up to {} more",
            human::bytes(worst.deleted_bytes),
            human::duration(left)
        ))
    } else {
        failure.filter(|_| bucket.has_versions && !wants_locks).map(|failure| failure.why.clone())
    };
    let what = "deleted footage stays in the object store";
    problems.extend(kept.map(|why| Problem::new(Kind::StoreKeepsDeleted, "", what, &why)));
    if let Some(rule) = bucket.rules(&[LifecycleEffect::Deletes, LifecycleEffect::Archives]).first() {
        problems.push(Problem::new(Kind::StoreLifecycleRule, "", format!("the bucket's {rule}"), ""));
    }
    problems
}
