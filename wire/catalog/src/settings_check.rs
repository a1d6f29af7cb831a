//! What is wrong with a site's settings, as far as that can be told without its machine. The ranges are those of `site.toml`.

use std::num::NonZeroU32;
use std::ops::RangeInclusive;

use wire::text::excerpt;

use crate::CAMERAS_MAX;
use crate::settings::{
    Decimal, FootageSettings, PartnerSettings, SettingsReport, SiteSettings, StreamSettings, UploadClass,
    UploadLimit, UploadWindow,
};

/// Of windows, and of limits.
pub const PERIODS_MAX: usize = 24;
pub const EXCEPTIONS_MAX: usize = 64;
pub const KEY_BYTES_MAX: usize = 128;
pub const MESSAGE_BYTES_MAX: usize = 400;

pub const KEEP_DAYS_RANGE: RangeInclusive<f64> = 0.001..=36_500.0;
pub const KEEP_GB_RANGE: RangeInclusive<f64> = 0.01..=1_000_000.0;
pub const RATE_MBIT_RANGE: RangeInclusive<f64> = 0.1..=100_000.0;
pub const STREAM_MBIT_RANGE: RangeInclusive<f64> = 0.01..=1000.0;
pub const PERCENT_RANGE: RangeInclusive<f64> = 1.0..=100.0;
/// A site starts up to this long after a window opens.
pub const WINDOW_SPREAD_MINUTES: u16 = 10;
/// Of `event_before_s` and `event_after_s`.
pub const EVENT_MARGIN_S_MAX: u16 = 600;
pub const EVENT_KINDS_MAX: usize = 16;
pub const MOTION_MASKS_MAX: usize = 16;
/// Of one camera.
pub const STREAMS_MAX: usize = 8;
const KIND_BYTES_MAX: usize = 32;
const TIME_ZONE_BYTES_MAX: usize = 64;
const DAY_MINUTES: u16 = 24 * 60;

/// The quirks that take a word, with their words.
pub const QUIRKS: &[(&str, &[&str])] = &[
    ("teardown", &["auto", "always", "never"]),
    ("session_id", &["default", "require-match", "use-first"]),
    ("unassigned_channel_data", &["auto", "assume-stale-session", "error", "ignore"]),
    ("initial_timestamp", &["default", "require", "ignore", "permissive"]),
    ("initial_seq", &["default", "respect", "ignore-suspicious-values", "ignore"]),
    ("unknown_rtcp_ssrc", &["default", "abort", "drop", "process"]),
];
const QUIRK_IN_SECONDS: &str = "max_timestamp_jump_s";

impl SiteSettings {
    /// Each key that is wrong, such as `windows[0].to`, with the rest of a sentence about it. Whether the time zone
    /// exists, only the site can tell.
    pub fn check(&self) -> Vec<(String, String)> {
        let mut found = Mistakes::default();
        let is_zone = |name: &String| {
            (1..=TIME_ZONE_BYTES_MAX).contains(&name.len())
                && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"/_+-".contains(&byte))
        };
        if !self.time_zone.iter().all(is_zone) {
            found.add("time_zone", "must be the name of a time zone, such as \"Europe/Berlin\"");
        }
        found.footage("", &self.footage);
        if self.footage.streams.is_some() {
            found.add("streams", "is only for a single camera");
        }
        found.count("cameras", self.cameras.len(), CAMERAS_MAX);
        for (id, footage) in self.cameras.iter().take(CAMERAS_MAX) {
            match wire::id::check_slug(id) {
                Ok(()) => found.footage(&format!("cameras.{id}."), footage),
                Err(error) => {
                    found.add(&format!("cameras.{}", excerpt(id)), format!("is no camera's id: {error}"))
                }
            }
        }
        found.number("rate_mbit_max", self.rate_mbit_max, RATE_MBIT_RANGE);
        let windows = self.windows.as_deref().unwrap_or_default();
        found.count("windows", windows.len(), PERIODS_MAX);
        for (at, window) in windows.iter().enumerate().take(PERIODS_MAX) {
            found.window(&format!("windows[{at}]"), window);
        }
        let limits = self.limits.as_deref().unwrap_or_default();
        found.count("limits", limits.len(), PERIODS_MAX);
        for (at, limit) in limits.iter().enumerate().take(PERIODS_MAX) {
            found.limit(&format!("limits[{at}]"), limit);
        }
        found.0
    }
}

impl PartnerSettings {
    /// Like [`SiteSettings::check`], with the keys of `fleet.toml`. Whether the site and the cameras exist, the hub tells.
    pub fn check(&self) -> Vec<(String, String)> {
        let mut found = Mistakes::default();
        let cameras = self.cameras.as_deref().unwrap_or_default();
        if self.cameras.is_some() && cameras.is_empty() {
            found.add("partner_cameras", "is empty: name a camera, or leave it out for all");
        }
        found.count("partner_cameras", cameras.len(), CAMERAS_MAX);
        for (at, id) in cameras.iter().enumerate().take(CAMERAS_MAX) {
            if let Err(error) = wire::id::check_slug(id) {
                found.add(
                    "partner_cameras",
                    format!("has `{}`, which is no camera's id: {error}", excerpt(id)),
                );
            } else if cameras[..at].contains(id) {
                found.add("partner_cameras", format!("has `{id}` twice"));
            }
        }
        found.number("partner_keep_days_max", self.keep_days_max, KEEP_DAYS_RANGE);
        found.number("partner_keep_gb_max", self.keep_gb_max, KEEP_GB_RANGE);
        found.0
    }
}

impl SettingsReport {
    /// A report goes into the control log and into browsers, and its site may have been stolen.
    pub fn is_within_limits(&self) -> bool {
        let is_line = |text: &str, most: usize| text.len() <= most && !text.contains(char::is_control);
        self.exceptions.len() <= EXCEPTIONS_MAX
            && self
                .exceptions
                .iter()
                .all(|one| is_line(&one.key, KEY_BYTES_MAX) && is_line(&one.message, MESSAGE_BYTES_MAX))
    }
}

/// The error is the rest of a sentence that begins with the key.
pub fn check_event_kinds(kinds: &[String]) -> Result<(), String> {
    let fits = |byte: u8| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'_' | b'-' | b'.');
    let is_kind = |kind: &&String| (1..=KIND_BYTES_MAX).contains(&kind.len()) && kind.bytes().all(fits);
    if kinds.len() > EVENT_KINDS_MAX {
        return Err(format!("has {} entries, but at most {EVENT_KINDS_MAX} are allowed", kinds.len()));
    }
    kinds.iter().find(|kind| !is_kind(kind)).map_or(Ok(()), |kind| {
        let rule = format!("a kind has 1 to {KIND_BYTES_MAX} small letters, digits, `_`, `-` and `.`");
        Err(format!("has `{}`, but {rule}", excerpt(kind)))
    })
}

/// Likewise.
pub fn check_motion_masks(masks: &[Vec<Decimal>]) -> Result<(), String> {
    let fits = |start: Decimal, size: Decimal| {
        f64::from(size) > 0.0 && f64::from(start) + f64::from(size) <= 1.000_001
    };
    let is_mask =
        |mask: &Vec<Decimal>| matches!(mask[..], [x, y, width, height] if fits(x, width) && fits(y, height));
    if masks.len() > MOTION_MASKS_MAX {
        return Err(format!("has {} entries, but at most {MOTION_MASKS_MAX} are allowed", masks.len()));
    }
    let rule = "must be a list of [x, y, width, height] within the picture, which goes from 0 to 1";
    masks.iter().all(is_mask).then_some(()).ok_or_else(|| rule.to_owned())
}

/// Likewise.
pub fn check_quirks(quirks: &[String]) -> Result<(), String> {
    let mut seen = Vec::new();
    for quirk in quirks {
        let (name, word) = quirk.split_once('=').unwrap_or((quirk, ""));
        match QUIRKS.iter().find(|(known, _)| *known == name) {
            _ if seen.contains(&name) => return Err(format!("has {name} twice")),
            Some((_, words)) if words.contains(&word) => {}
            Some((_, words)) => return Err(format!("has {name}, which takes one of {}", words.join(", "))),
            None if name != QUIRK_IN_SECONDS => {
                let names: Vec<_> = QUIRKS.iter().map(|(name, _)| *name).chain([QUIRK_IN_SECONDS]).collect();
                return Err(format!("must be a list of NAME=VALUE, with the names {}", names.join(", ")));
            }
            None if word.len() <= 10 && word.parse::<NonZeroU32>().is_ok() => {}
            None => return Err(format!("has {name}, which takes a whole number of seconds from 1")),
        }
        seen.push(name);
    }
    Ok(())
}

/// Likewise. Whether they fit their camera is told where that is known.
pub fn check_streams(streams: &[StreamSettings]) -> Result<(), String> {
    if streams.len() > STREAMS_MAX {
        return Err(format!("has {} entries, but at most {STREAMS_MAX} are allowed", streams.len()));
    }
    for (at, stream) in streams.iter().enumerate() {
        let (name, is_added) = (excerpt(&stream.name), stream.url.is_some());
        let what = if let Err(error) = wire::id::check_slug(&stream.name) {
            format!("is no stream's name: {error}")
        } else if streams[..at].iter().any(|other| other.name == stream.name) {
            "is there twice".to_owned()
        } else if is_added && name == "main" {
            "takes the camera's url: write it there".to_owned()
        } else if !is_added && stream.replicate.is_some() {
            // The camera's keys state it for these streams, so that a `never` has one place.
            "takes the camera's replicate or replicate_sub: write it there".to_owned()
        } else if stream.rate_mbit.is_some_and(|rate| !STREAM_MBIT_RANGE.contains(&f64::from(rate))) {
            format!("needs a rate_mbit from {} to {}", STREAM_MBIT_RANGE.start(), STREAM_MBIT_RANGE.end())
        } else if let Err(what) = check_quirks(stream.quirks.as_deref().unwrap_or_default()) {
            format!("has wrong quirks: the list {what}")
        } else {
            continue;
        };
        return Err(format!("has `{name}`, which {what}"));
    }
    Ok(())
}

/// Reads `HH:MM` or `H:MM`. `24:00` is midnight.
pub fn minute_of_day(text: &str) -> Option<u16> {
    let (hour, minute) = text.split_once(':')?;
    let number = |digits: &str, length: RangeInclusive<usize>| {
        let is_plain = length.contains(&digits.len()) && digits.bytes().all(|byte| byte.is_ascii_digit());
        digits.parse::<u16>().ok().filter(|_| is_plain)
    };
    let (hour, minute) = (number(hour, 1..=2)?, number(minute, 2..=2)?);
    (minute < 60 && hour * 60 + minute <= DAY_MINUTES).then_some((hour * 60 + minute) % DAY_MINUTES)
}

#[derive(Default)]
struct Mistakes(Vec<(String, String)>);

impl Mistakes {
    fn add(&mut self, key: &str, what: impl Into<String>) {
        self.0.push((key.to_owned(), what.into()));
    }

    fn count(&mut self, key: &str, count: usize, most: usize) {
        if count > most {
            self.add(key, format!("has {count} entries, but at most {most} are allowed"));
        }
    }

    fn number(&mut self, key: &str, number: Option<Decimal>, range: RangeInclusive<f64>) {
        if let Some(number) = number.filter(|number| !range.contains(&f64::from(*number))) {
            self.add(key, format!("is {number}, but must be from {} to {}", range.start(), range.end()));
        }
    }

    fn footage(&mut self, prefix: &str, footage: &FootageSettings) {
        self.number(&format!("{prefix}keep_days_max"), footage.keep_days_max, KEEP_DAYS_RANGE);
        self.number(&format!("{prefix}keep_gb_max"), footage.keep_gb_max, KEEP_GB_RANGE);
        self.number(&format!("{prefix}sub_rate_mbit"), footage.sub_rate_mbit, STREAM_MBIT_RANGE);
        let margin = |seconds: Option<u16>| match seconds.filter(|seconds| *seconds > EVENT_MARGIN_S_MAX) {
            Some(seconds) => Err(format!("is {seconds}, but must be from 0 to {EVENT_MARGIN_S_MAX}")),
            None => Ok(()),
        };
        for (key, checked) in [
            ("motion_masks", check_motion_masks(footage.motion_masks.as_deref().unwrap_or_default())),
            ("hours", footage.hours.as_deref().map(input::hours::Hours::read).transpose().map(drop)),
            ("event_before_s", margin(footage.event_before_s)),
            ("event_after_s", margin(footage.event_after_s)),
            ("event_kinds", check_event_kinds(footage.event_kinds.as_deref().unwrap_or_default())),
            ("quirks", check_quirks(footage.quirks.as_deref().unwrap_or_default())),
            ("streams", check_streams(footage.streams.as_deref().unwrap_or_default())),
        ] {
            if let Err(what) = checked {
                self.add(&format!("{prefix}{key}"), what);
            }
        }
    }

    /// Returns the length in minutes.
    fn period(&mut self, path: &str, from: &str, to: &str) -> Option<u16> {
        let [from, to] = [("from", from), ("to", to)].map(|(key, text)| {
            let minute = minute_of_day(text);
            if minute.is_none() {
                let what = format!("must be a time of day such as \"22:00\", not `{}`", excerpt(text));
                self.add(&format!("{path}.{key}"), what);
            }
            minute
        });
        Some((to? + DAY_MINUTES - from?) % DAY_MINUTES)
    }

    fn window(&mut self, path: &str, window: &UploadWindow) {
        let what = match self.period(path, &window.from, &window.to) {
            Some(0) => "is the same as from; for the whole day use replicate = \"live\"".to_owned(),
            Some(..=WINDOW_SPREAD_MINUTES) => format!(
                "must be more than {WINDOW_SPREAD_MINUTES} min after from, because sites start up to that much later"
            ),
            _ => return,
        };
        self.add(&format!("{path}.to"), what);
    }

    fn limit(&mut self, path: &str, limit: &UploadLimit) {
        let key = |name: &str| format!("{path}.{name}");
        match (&limit.from, &limit.to) {
            (None, None) => {}
            (Some(_), None) => self.add(&key("to"), "is missing, but `from` is set"),
            (None, Some(_)) => self.add(&key("from"), "is missing, but `to` is set"),
            (Some(from), Some(to)) => {
                if self.period(path, from, to) == Some(0) {
                    self.add(&key("to"), "is the same as from; leave both out for the whole day");
                }
            }
        }
        // Stopping live video would only turn it into backlog.
        let least = if limit.class == UploadClass::Live { *RATE_MBIT_RANGE.start() } else { 0.0 };
        self.number(&key("rate_mbit_max"), limit.rate_mbit_max, least..=*RATE_MBIT_RANGE.end());
        self.number(&key("percent_max"), limit.percent_max, PERCENT_RANGE);
        match (limit.rate_mbit_max, limit.percent_max) {
            (Some(_), Some(_)) => {
                self.add(&key("percent_max"), "is given beside rate_mbit_max; keep one of them")
            }
            (None, None) => self.add(&key("rate_mbit_max"), "is missing; add it, or percent_max"),
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::settings::{ExceptionReason, SettingException};

    #[test]
    fn every_mistake_is_named_at_its_key() {
        let number = |value: f64| Decimal::try_from(value).ok();
        let window = |from: &str, to: &str| UploadWindow { from: from.into(), to: to.into() };
        let stop = |class| UploadLimit {
            class,
            from: None,
            to: None,
            rate_mbit_max: number(0.0),
            percent_max: None,
        };
        let days = |days| FootageSettings { keep_days_max: number(days), ..FootageSettings::default() };
        let settings = SiteSettings {
            time_zone: Some("../etc".into()),
            footage: days(30.0),
            cameras: [("a".into(), days(0.0)), ("b c".into(), days(1.0))].into(),
            windows: Some(vec![window("22:00", "6:00"), window("23:55", "00:05"), window("24:01", "24:00")]),
            limits: Some(vec![stop(UploadClass::Backlog), stop(UploadClass::Live)]),
            ..SiteSettings::default()
        };
        let keys: Vec<_> = settings.check().into_iter().map(|(key, _)| key).collect();
        let expected = [
            "time_zone",
            "cameras.a.keep_days_max",
            "cameras.b c",
            "windows[1].to",
            "windows[2].from",
            "limits[1].rate_mbit_max",
        ];
        assert_eq!(keys, expected);
        assert_eq!(SiteSettings::default().check(), []);
    }

    #[test]
    fn settings_for_events_are_checked_and_kept_from_earlier_releases() {
        let mask =
            |numbers: &[f64]| numbers.iter().map(|number| Decimal::try_from(*number).unwrap()).collect();
        let footage = FootageSettings {
            replicate: Some(wire::ReplicationMode::Events),
            replicate_sub: Some(wire::ReplicationMode::Never),
            motion_masks: Some(vec![mask(&[0.5, 0.0, 0.5, 1.0]), mask(&[0.5, 0.0, 0.6, 1.0])]),
            event_before_s: Some(EVENT_MARGIN_S_MAX),
            event_after_s: Some(EVENT_MARGIN_S_MAX + 1),
            event_kinds: Some(vec!["Person".into()]),
            ..FootageSettings::default()
        };
        let settings = SiteSettings { cameras: [("a".into(), footage)].into(), ..SiteSettings::default() };
        let keys: Vec<_> = settings.check().into_iter().map(|(key, _)| key).collect();
        assert_eq!(keys, ["cameras.a.motion_masks", "cameras.a.event_after_s", "cameras.a.event_kinds"]);
    }

    #[test]
    fn a_report_is_bounded_and_has_no_control_characters() {
        let fits = |count: usize, message: &str| {
            let reason = ExceptionReason::InFile;
            let one = SettingException { key: "tier".into(), reason, message: message.into(), due_us: None };
            SettingsReport { revision: 1, exceptions: vec![one; count] }.is_within_limits()
        };
        assert!(fits(EXCEPTIONS_MAX, &"x".repeat(MESSAGE_BYTES_MAX)));
        assert!(!fits(EXCEPTIONS_MAX + 1, "x"));
        assert!(!fits(1, &"x".repeat(MESSAGE_BYTES_MAX + 1)));
        assert!(!fits(1, "a\nb"));
    }
}
