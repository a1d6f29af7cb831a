//! `[[uplink.window]]`: when scheduled streams are sent.

use std::time::Duration;

use input::time::read_time_of_day;
use jiff::civil::Time;
use serde::Deserialize;
use service::config::check::Validator;
use service::config::values::Text;
use wire::SiteId;

use super::defaults::WINDOW_SPREAD;

const DAY: Duration = Duration::from_secs(24 * 3600);

/// A daily period; it may span midnight.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DailyWindow {
    /// Includes the site's individual delay, so that not all sites start at the same time.
    pub from: Time,
    pub to: Time,
}

impl DailyWindow {
    /// Adds the site's individual delay to the start, so that not all sites begin at once.
    #[must_use]
    pub fn spread(self, site: &SiteId) -> Self {
        Self { from: self.from.wrapping_add(share(site, WINDOW_SPREAD)), ..self }
    }
}

#[derive(Deserialize, Default)]
#[serde(expecting = "a section, [[uplink.window]]", default)]
pub struct WindowSection {
    pub from: Option<Text>,
    pub to: Option<Text>,
}

/// Validates the windows and adds the site's individual delay to their start.
pub fn validate_windows(
    sections: Vec<WindowSection>,
    site: Option<&SiteId>,
    check: &mut Validator,
) -> Vec<DailyWindow> {
    let windows = sections.into_iter().enumerate().filter_map(|(at, section)| {
        let key = |name: &str| format!("uplink.window[{at}].{name}");
        let from = check.required(&key("from"), section.from, "from = \"22:00\"");
        let to = check.required(&key("to"), section.to, "to = \"06:00\"");
        let from = from.and_then(|text| check.parsed(&key("from"), &text, read_time_of_day));
        let to = to.and_then(|text| check.parsed(&key("to"), &text, read_time_of_day));
        let (from, to) = (from?, to?);
        let length = daily_window_duration(from, to);
        if length.is_zero() {
            let message = "is the same as from; for the whole day leave the window out, and replicate = \"live\"";
            check.problem(&key("to"), message);
        } else if length <= WINDOW_SPREAD {
            let minutes = WINDOW_SPREAD.as_secs() / 60;
            let message = format!("must be longer than {minutes} min, because sites start with a delay of up to {minutes} min after a window opens");
            check.problem(&key("to"), message);
        }
        let window = DailyWindow { from, to };
        Some(site.map_or(window, |site| window.spread(site)))
    });
    windows.collect()
}

/// The duration between two times of day, possibly spanning midnight.
pub fn daily_window_duration(from: Time, to: Time) -> Duration {
    let seconds = |time: Time| {
        let (hour, minute, second) = (time.hour(), time.minute(), time.second());
        u64::try_from(i64::from(hour) * 3600 + i64::from(minute) * 60 + i64::from(second)).unwrap_or(0)
    };
    Duration::from_secs((seconds(to) + DAY.as_secs() - seconds(from)) % DAY.as_secs())
}

/// A delay of less than `of`, always the same for a site and evenly distributed over all sites. In whole seconds.
fn share(site: &SiteId, of: Duration) -> Duration {
    let hash = blake3::hash(site.as_str().as_bytes());
    let draw = hash.as_bytes().iter().take(8).fold(0_u64, |draw, byte| (draw << 8) | u64::from(*byte));
    Duration::from_secs(draw % of.as_secs().max(1))
}
