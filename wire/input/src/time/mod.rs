//! Times: `14:05`, `yesterday 2pm`, `2026-11-22 14:05 Europe/Berlin`, `2026-11-22T13:05:00Z`, `-2h`.

#[cfg(test)]
mod tests;
mod written;

use jiff::civil::{Date, DateTime, Time};
use jiff::tz::{AmbiguousOffset, Offset, TimeZone};
use jiff::{SignedDuration, Span, Timestamp, ToSpan, ZonedDateTime};

use crate::duration;
use crate::pasted::{plain, quoted};
use written::{Advice, Day, FORMS, Written};

const TEXT_BYTES_MAX: usize = 200;
/// `22:00` to `02:00` crosses midnight, but `14:30` to `14:05` is a mistake.
const OVERNIGHT_MAX: SignedDuration = SignedDuration::from_hours(12);
const SHOWN: &str = "%Y-%m-%d %H:%M:%S %Z";

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{text} is not a time: write {advice}")]
pub struct TimeError {
    text: String,
    advice: Advice,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Moment {
    pub at: Timestamp,
    /// What the clock showed, if the text left the zone to the reader.
    pub local: Option<DateTime>,
    /// The zone in which it was read.
    pub zone: TimeZone,
    /// The later moment, if clocks show this time twice. Only [`read_either`] returns such a time.
    pub second: Option<Timestamp>,
    /// Which day a time without one is read as, if that isn't today.
    pub notes: Vec<String>,
    form: Form,
    /// What to write instead, if clocks skip this time or show it twice.
    doubt: Option<Advice>,
}

impl Moment {
    fn sure(at: Timestamp, zone: &TimeZone, form: Form) -> Self {
        Self { at, local: None, zone: zone.clone(), second: None, notes: Vec::new(), form, doubt: None }
    }

    /// Whether the text was a time of day and nothing else.
    pub fn lacks_day(&self) -> bool {
        self.form == Form::TimeOfDay
    }

    fn is_first_of_month(&self) -> bool {
        self.form == Form::Day && self.local.is_some_and(|local| local.day() == 1)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Form {
    Relative,
    Day,
    TimeOfDay,
    Full,
}

/// What a time is for. That decides what a duration counts from, and which day is meant if none is named.
#[derive(Clone, Copy, Debug)]
pub enum Role<'a> {
    /// Of something that has happened: a time of day is the last time that it was that late.
    Past,
    /// Of a range that may lie in the future: a time of day is today's.
    Start,
    /// Of a range with this start.
    End(Option<&'a Moment>),
    Expiry,
}

/// A time without a zone is in that of `now`.
pub fn read(typed: &str, role: Role<'_>, now: &ZonedDateTime) -> Result<Moment, TimeError> {
    checked(typed, |text| {
        let moment = moment_of(text, role, now)?;
        moment.doubt.clone().map_or(Ok(moment), Err)
    })
}

/// Like [`read`], for a caller that has other means to place a time that clocks show twice.
pub fn read_either(typed: &str, role: Role<'_>, now: &ZonedDateTime) -> Result<Moment, TimeError> {
    checked(typed, |text| {
        let moment = moment_of(text, role, now)?;
        moment.doubt.clone().filter(|_| moment.second.is_none()).map_or(Ok(moment), Err)
    })
}

fn moment_of(text: &str, role: Role<'_>, now: &ZonedDateTime) -> Result<Moment, Advice> {
    if let Some(moment) = relative(text, role, now)? {
        return Ok(moment);
    }
    if let Some(at) = text.strip_prefix('@').and_then(unix) {
        return Ok(Moment::sure(at, now.time_zone(), Form::Full));
    }
    let written = Written::parse(text)?;
    if let Some(advice) = offset_doubt(text, written.offset)? {
        return Err(advice);
    }
    let moment = match (role, written.day) {
        (Role::End(Some(start)), None) => end_without_day(&written, start, now)?,
        (_, None) => nearest_day(&written, role, now)?,
        _ => resolve(&written, now, now)?,
    };
    // From the first of one month to the first of another, whole months are meant.
    let ends_months =
        matches!(role, Role::End(Some(start)) if start.is_first_of_month()) && moment.is_first_of_month();
    if moment.form == Form::Day && matches!(role, Role::End(_) | Role::Expiry) && !ends_months {
        return Err(format!("\"{text} 24:00\" to include that day, or \"{text} 00:00\" to end before it"));
    }
    Ok(moment)
}

/// For the API, which doesn't know where its caller is: a day with a time and a zone, or Unix time.
pub fn read_absolute(typed: &str) -> Result<Timestamp, TimeError> {
    let read = |text: &str| {
        let written = Written::parse(text).ok()?;
        let is_complete = matches!(written.day, Some(Day::Date(_))) && written.clock.is_some();
        let anywhere = Timestamp::UNIX_EPOCH.to_zoned_datetime(TimeZone::UTC);
        let moment = resolve(&written, &anywhere, &anywhere).ok()?;
        // A program that sends `14:05-05:00` means an offset.
        let is_clear =
            moment.local.is_none() && moment.doubt.is_none() && offset_doubt(text, written.offset).is_ok();
        (is_complete && is_clear).then_some(moment.at)
    };
    checked(typed, |text| {
        // In a query, the unescaped `+` of an offset arrives as a space.
        let with_plus = || text.rsplit_once(' ').and_then(|(time, offset)| read(&format!("{time}+{offset}")));
        let forms =
            "RFC 3339 with its zone, such as 2026-11-22T08:30:00Z, or Unix time in seconds or microseconds";
        unix(text).or_else(|| read(text)).or_else(with_plus).ok_or_else(|| forms.to_owned())
    })
}

/// For schedules, which have whole minutes. `24:00` is midnight.
pub fn read_time_of_day(text: &str) -> Result<Time, &'static str> {
    let word = plain(text).to_ascii_lowercase().replace(" am", "am").replace(" pm", "pm");
    let time = written::clock(&word).map(|clock| clock.time);
    time.filter(|time| time.second() == 0 && time.subsec_nanosecond() == 0)
        .ok_or("isn't a time of day; write HH:MM, for example \"08:00\"")
}

fn checked<T>(typed: &str, read: impl FnOnce(&str) -> Result<T, Advice>) -> Result<T, TimeError> {
    let read = if typed.len() > TEXT_BYTES_MAX { Err(FORMS.to_owned()) } else { read(&plain(typed)) };
    read.map_err(|advice| TimeError { text: quoted(typed), advice })
}

/// Seconds, milliseconds or microseconds, by the size of the number.
fn unix(text: &str) -> Option<Timestamp> {
    let micros = match text.parse::<i64>() {
        Ok(number) => number.saturating_mul(match number.unsigned_abs() {
            0..100_000_000_000 => 1_000_000,
            100_000_000_000..100_000_000_000_000 => 1_000,
            _ => 1,
        }),
        Err(_) => (text.parse::<f64>().ok().filter(|seconds| seconds.abs() < 1e11)? * 1e6).round() as i64,
    };
    Some(Timestamp::from_microsecond(micros).unwrap_or(if micros < 0 {
        Timestamp::MIN
    } else {
        Timestamp::MAX
    }))
}

/// `now`, `-2h`, `2 hours ago`, `now-2h`, `+10m`, `in 90 days`.
fn relative(text: &str, role: Role<'_>, now: &ZonedDateTime) -> Result<Option<Moment>, Advice> {
    let from_now = ["now", "in "].iter().find_map(|word| {
        text.split_at_checked(word.len())
            .filter(|(start, _)| start.eq_ignore_ascii_case(word))
            .map(|(_, rest)| rest)
    });
    let length = from_now.unwrap_or(text).trim();
    let is_back = length.starts_with('-') || length.to_ascii_lowercase().ends_with(" ago");
    let span = match duration::span(length) {
        _ if from_now.is_some() && length.is_empty() => Span::new(),
        // `14:05:30` is a duration too.
        Ok(_) if length.contains(':') && !is_back && !length.starts_with('+') => return Ok(None),
        Ok(span) => span,
        Err(error) => {
            return error
                .flaw()
                .filter(|_| !length.contains(':'))
                .map_or(Ok(None), |flaw| Err(flaw.to_owned()));
        }
    };
    let base = match role {
        _ if is_back || from_now.is_some() => now.clone(),
        Role::Expiry => now.clone(),
        Role::End(Some(start)) if length.starts_with('+') => {
            start.at.to_zoned_datetime(now.time_zone().clone())
        }
        Role::End(Some(_)) => {
            return Err(format!("+{length} for that long after the start, or -{length} for before now"));
        }
        _ => return Err(format!("{FORMS}; a duration needs a minus for before now")),
    };
    let at = base.checked_add(span).map_err(|_| "a shorter duration")?.timestamp();
    let minutes =
        length.trim_start_matches('+').strip_suffix('m').and_then(|number| number.trim().parse::<u32>().ok());
    if let (Some(number), Role::Expiry) = (minutes, role) {
        return Err(format!("+{number}min for minutes, or +{number}mo for months"));
    }
    Ok(Some(Moment::sure(at, now.time_zone(), Form::Relative)))
}

/// Today, unless that is impossible in this role.
fn nearest_day(written: &Written, role: Role<'_>, now: &ZonedDateTime) -> Result<Moment, Advice> {
    let today = resolve(written, now, now)?;
    let days = match (role, today.at > now.timestamp()) {
        (Role::Past, true) => -1,
        (Role::Expiry, false) => 1,
        _ => return Ok(today),
    };
    let mut moment = resolve(written, now, &now.saturating_add(days.days()))?;
    moment.notes.push(day_note(&moment, now));
    Ok(moment)
}

fn day_note(moment: &Moment, now: &ZonedDateTime) -> String {
    format!(
        "it names no day, and is read as {}",
        moment.at.to_zoned_datetime(now.time_zone().clone()).strftime(SHOWN)
    )
}

/// The first such time after the start, if the start is a time on the clock. After a relative start it is today's.
fn end_without_day(written: &Written, start: &Moment, now: &ZonedDateTime) -> Result<Moment, Advice> {
    let today = resolve(written, now, now)?;
    let start_day = now.time_zone().to_datetime(start.at).date();
    if start.form == Form::Day && start.local.is_some() && start_day != now.date() {
        return Err(format!("{start_day} or today before it, since it could be on either day"));
    }
    let mut end = today.clone();
    if matches!(start.form, Form::TimeOfDay | Form::Full) {
        let day = start.at.to_zoned_datetime(now.time_zone().clone());
        end = resolve(written, now, &day)?;
        if end.second.unwrap_or(end.at) < start.at {
            let next = resolve(written, now, &day.saturating_add(1.day()))?;
            if start.form == Form::Full || next.at.duration_since(start.at) <= OVERNIGHT_MAX {
                end = next;
            }
        }
    }
    if end.at != today.at {
        end.notes.push(day_note(&end, now));
    }
    Ok(end)
}

/// `usual` is a moment of the day that is meant if none is written.
fn resolve(written: &Written, now: &ZonedDateTime, usual: &ZonedDateTime) -> Result<Moment, Advice> {
    let named = written.offset.map(TimeZone::fixed).or(written.zone.clone());
    let zone = named.as_ref().unwrap_or(now.time_zone());
    let date_of = |at: &ZonedDateTime| zone.to_datetime(at.timestamp()).date();
    let (date, days): (Date, i8) = match written.day {
        Some(Day::Date(date)) => (date, 0),
        Some(Day::AfterToday(days)) => (date_of(now), days),
        None => (date_of(usual), 0),
    };
    let days = days + i8::from(written.clock.is_some_and(|clock| clock.is_next_day));
    let out_of_range = |_| "a time between the years 1000 and 9999".to_owned();
    let date = date.checked_add(days.days()).map_err(out_of_range)?;
    let civil = date.to_datetime(written.clock.map_or(Time::midnight(), |clock| clock.time));
    let form = match (written.day, written.clock) {
        (_, None) => Form::Day,
        (None, _) => Form::TimeOfDay,
        _ => Form::Full,
    };
    let ambiguous = zone.to_ambiguous_timestamp(civil);
    let first = ambiguous.compatible().map_err(out_of_range)?;
    if let (Some(abbreviation), None) = (&written.abbreviation, written.offset) {
        let is_called_so = |at: &Timestamp| zone.to_offset_info(*at).abbreviation() == abbreviation;
        let at = [Some(first), ambiguous.later().ok()].into_iter().flatten().find(is_called_so);
        let at = at.ok_or_else(|| format!("{FORMS}; write {}", written::zone_advice()))?;
        return Ok(Moment::sure(at, zone, form));
    }
    let moment = Moment { local: named.is_none().then_some(civil), ..Moment::sure(first, zone, form) };
    let (before, after, cause, second) = match ambiguous.offset() {
        AmbiguousOffset::Gap { before, after } if form != Form::Day => {
            (before, after, "it doesn't exist on a day when clocks go forward", None)
        }
        AmbiguousOffset::Fold { before, after } if form != Form::Day => {
            (before, after, "clocks show it twice when they go back", ambiguous.later().ok())
        }
        _ => return Ok(moment),
    };
    let doubt = format!("{civil}{} or {civil}{}, since {cause}", spell_offset(before), spell_offset(after));
    Ok(Moment { second, doubt: Some(doubt), ..moment })
}

/// Writes an offset from UTC as `+01:00`.
pub fn spell_offset(offset: Offset) -> String {
    Timestamp::UNIX_EPOCH.to_zoned_datetime(TimeZone::fixed(offset)).strftime("%:z").to_string()
}

/// In `14:05-14:30`, the end of a range looks like an offset from UTC. Returns advice if it could be either, and fails if it
/// can't be an offset.
fn offset_doubt(text: &str, offset: Option<Offset>) -> Result<Option<Advice>, Advice> {
    let Some(offset) = offset else { return Ok(None) };
    let exists = match offset.seconds() / 60 {
        -570 | -210 | -150 => true,
        west @ -720..0 => west % 60 == 0,
        east => (0..=840).contains(&east),
    };
    let (time, end) = text.rsplit_once('-').unwrap_or((text, ""));
    let has_seconds = time.matches(':').count() > 1;
    let has_t = text.as_bytes().get(10).is_some_and(|byte| byte.eq_ignore_ascii_case(&b't'));
    let no_zone =
        || format!("one time; no zone has the offset {offset}, and the end of a range is given separately");
    match (exists, has_t && has_seconds) {
        (false, false) => Err(no_zone()),
        (false, true) => Ok(Some(no_zone())),
        (true, _) => {
            let is_attached =
                time.ends_with(|last: char| last.is_ascii_digit() || last == 'm' || last == 'M');
            let may_be_range =
                offset.is_negative() && is_attached && end.contains(':') && !has_t && !has_seconds;
            Ok(may_be_range.then(|| {
                format!("\"{time} UTC-{end}\" for an offset, or give the end of a range separately")
            }))
        }
    }
}
