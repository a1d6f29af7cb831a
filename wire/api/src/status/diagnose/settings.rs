//! Problems with the settings that the hub has for a site.

use catalog::settings::{ExceptionReason, SettingException};
use wire::UnixMicros;

use crate::status::human;
use crate::status::problem::{Problem, ProblemKind as Kind};

const REASONS_SHOWN: usize = 3;

/// At most one of each kind. That `site.toml` wins is no problem.
pub(super) fn problems(site: &str, exceptions: &[SettingException], now: UnixMicros) -> Vec<Problem> {
    let (delayed, refused): (Vec<_>, Vec<_>) = exceptions
        .iter()
        .filter(|one| one.reason != ExceptionReason::InFile)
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
