//! The setting of how often an archive is read again, which a site's archive and a hub's vault share.

use std::time::Duration;

use archive::settings::defaults;
use service::config::check::Validator;
use service::config::values::Number;

const DAY_S: f64 = 86_400.0;

/// Checks the setting `scrub_days` of `section`, and returns the period. Zero days mean none: only on request.
pub fn scrub_interval(section: &str, days: Option<Number>, check: &mut Validator) -> Option<Duration> {
    let days = check.number(&format!("{section}.scrub_days"), days, defaults::SCRUB_DAYS_RANGE);
    let days = days.unwrap_or(defaults::SCRUB_DAYS).max(0.0);
    Some(Duration::from_secs_f64(days * DAY_S)).filter(|period| !period.is_zero())
}
