//! Problems with the settings that the hub has for a site.

use std::time::Duration;

use catalog::settings::{ExceptionReason, SettingException};
use wire::UnixMicros;

use crate::status::problem::{Problem, ProblemKind as Kind};
use crate::status::{AgentStatus, SiteLink, harmless_age_min, human};

const REASONS_SHOWN: usize = 3;

/// The time that a site gets to say how old its footage is, after connecting or after being sent on to its keeper.
const FIRST_OUTLOOK_WITHIN: Duration = Duration::from_secs(30);

/// The moment until which the limits on the age that a site delays may become due without being a problem.
#[derive(Clone, Copy)]
pub(super) struct SparedUntil(Option<UnixMicros>);

impl SparedUntil {
    fn new(oldest: Option<UnixMicros>, waiting_keep_s: Option<u64>, now: UnixMicros) -> Self {
        let left = |oldest, keep_s| Duration::from_secs(keep_s).saturating_sub(harmless_age_min(oldest, now));
        let until = |oldest| waiting_keep_s.map_or(UnixMicros::MAX, |keep_s| now + left(oldest, keep_s));
        Self(oldest.map(until))
    }

    pub(super) fn at_site(agent: &AgentStatus, now: UnixMicros) -> Self {
        Self::new(agent.archive.retention.oldest_us, agent.waiting_keep_s, now)
    }

    pub(super) fn at_hub(link: Option<&SiteLink>, now: UnixMicros) -> Self {
        let Some(link) = link else { return Self(None) };
        match &link.outlook.retention {
            Some(applied) => Self::new(applied.oldest_us, applied.waiting_keep_s, now),
            None => Self((now < link.since_us + FIRST_OUTLOOK_WITHIN).then_some(UnixMicros::MAX)),
        }
    }

    /// Whether this is a delayed limit on the age that finds nothing to delete when it is due.
    fn covers(self, exception: &SettingException, now: UnixMicros) -> bool {
        let due = exception.due_us.map_or(now, |due| due.max(now));
        exception.reason == ExceptionReason::Delayed
            && exception.key.ends_with("keep_days_max")
            && self.0.is_some_and(|until| due < until)
    }
}

/// At most one of each kind. That `site.toml` wins is no problem, and neither is a shorter retention that deletes nothing.
pub(super) fn problems(
    site: &str,
    exceptions: &[SettingException],
    spared: SparedUntil,
    now: UnixMicros,
) -> Vec<Problem> {
    let (delayed, refused): (Vec<_>, Vec<_>) = exceptions
        .iter()
        .filter(|one| one.reason != ExceptionReason::InFile && !spared.covers(one, now))
        .partition(|one| one.reason == ExceptionReason::Delayed);
    let mut problems = Vec::new();
    if !delayed.is_empty() {
        let due = delayed.iter().filter_map(|one| one.due_us).min().filter(|due| *due > now);
        let when = due.map(|due| format!(" in {}", human::duration(due.since(now)))).unwrap_or_default();
        let is_of_hours = delayed.iter().all(|one| one.key.ends_with("hours"));
        let deed = if is_of_hours { "record in fewer hours" } else { "shorten its retention" };
        let what = format!("site {site} will {deed}{when}");
        problems.push(Problem::about(Kind::RetentionShortens, site, what, &reasons(&delayed)));
    }
    if !refused.is_empty() {
        let what = format!("site {site} doesn't apply all of the hub's settings");
        problems.push(Problem::about(Kind::SettingsNotApplied, site, what, &reasons(&refused)));
    }
    problems
}

fn reasons(exceptions: &[&SettingException]) -> String {
    let shown = exceptions.iter().take(REASONS_SHOWN).map(|one| one.message.clone());
    let more = exceptions.len().saturating_sub(REASONS_SHOWN);
    shown.chain((more > 0).then(|| format!("and {more} more"))).collect::<Vec<_>>().join("; ")
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY: Duration = Duration::from_secs(86_400);
    const NOW: UnixMicros = UnixMicros(1_800_000_000_000_000);

    #[test]
    fn a_delayed_limit_is_a_problem_unless_it_is_known_to_find_nothing() {
        let is_problem = |key: &str, age_days: Option<u32>| {
            let delayed = SettingException {
                key: key.to_owned(),
                reason: ExceptionReason::Delayed,
                message: String::new(),
                due_us: Some(NOW + 3 * DAY),
            };
            let spared =
                SparedUntil::new(age_days.map(|days| NOW - days * DAY), Some((30 * DAY).as_secs()), NOW);
            !problems("shop", &[delayed], spared, NOW).is_empty()
        };
        assert!(!is_problem("keep_days_max", Some(0)));
        assert!(!is_problem("cameras.till.keep_days_max", Some(13)));
        assert!(is_problem("keep_days_max", Some(14)), "it would go soon after the wait");
        assert!(is_problem("keep_days_max", None));
        assert!(is_problem("keep_gb_max", Some(0)));
        assert!(is_problem("hours", Some(0)));
    }

    #[test]
    fn a_new_site_is_spared_while_it_changes_to_its_keeper() {
        let is_spared = |since_us| {
            let link = SiteLink { connected: false, since_us, ..SiteLink::default() };
            SparedUntil::at_hub(Some(&link), NOW).0.is_some()
        };
        assert!(is_spared(NOW - Duration::from_secs(1)));
        assert!(!is_spared(NOW - FIRST_OUTLOOK_WITHIN));
    }
}
