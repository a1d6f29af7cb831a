//! The grammar of hours: rules of days and times, with `except` before them to mean the rest of the week.

use super::doubts::{self, Clock};
use super::period::{Period, minute_of_day};
use crate::{pasted, time};

const DAYS: [&str; 7] = ["monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday"];

/// What a text says.
#[derive(Default)]
pub(super) struct Parsed {
    pub(super) periods: Vec<Period>,
    pub(super) is_inverse: bool,
    /// Whether the text has a form that is written out before it is stored. Every form that is added must set this.
    pub(super) is_newer_spelling: bool,
    pub(super) doubts: Vec<String>,
    /// The days that are named without a time.
    whole_days: [bool; 7],
}

impl Parsed {
    pub(super) fn of(typed: &str) -> Result<Self, String> {
        let text = pasted::plain(typed).to_lowercase().replace(" to ", "-");
        let excepted = text.strip_prefix("except");
        let mut parsed = Self { is_inverse: excepted.is_some(), ..Self::default() };
        for part in excepted.unwrap_or(&text).split(';').map(str::trim).filter(|part| !part.is_empty()) {
            let rules = split_before_days(part);
            if rules.len() > 1 && part.starts_with(is_digit) {
                return Err(format!(
                    "has `{part}`, with days after a time: put them before it, or after a `;` for whole days"
                ));
            }
            parsed.is_newer_spelling |= rules.len() > 1;
            rules.into_iter().try_for_each(|rule| parsed.add_rule(rule))?;
        }
        parsed.doubts.extend(doubts::of_mornings(&parsed.periods, parsed.whole_days, parsed.is_inverse));
        Ok(parsed)
    }

    fn add_rule(&mut self, rule: &str) -> Result<(), String> {
        if rule == "24/7" {
            self.is_newer_spelling = true;
            return self.add_rule("always");
        }
        let (days, times) = rule.split_at(rule.find(is_digit).unwrap_or(rule.len()));
        let days = self.read_days(days.trim_end_matches([' ', ':', ',']))?;
        if times.is_empty() {
            self.whole_days = std::array::from_fn(|day| self.whole_days[day] || days[day]);
        }
        let mut earlier = None;
        for times in if times.is_empty() { "0:00-24:00" } else { times }.split(',') {
            let (from, to) = self.read_times(times.trim(), earlier)?;
            let period = Period { days, from, to };
            self.periods.push(period);
            earlier = Some(period);
        }
        Ok(())
    }

    fn read_days(&mut self, text: &str) -> Result<[bool; 7], String> {
        if ["", "always", "daily"].contains(&text) {
            return Ok([true; 7]);
        }
        self.is_newer_spelling |= text.contains(':');
        let mut days = [false; 7];
        for span in text.split(',') {
            if span.trim().is_empty() {
                self.is_newer_spelling = true;
                continue;
            }
            let (first, last) = span.split_once('-').unwrap_or((span, span));
            let first = read_day(first)?;
            let last = read_day(last)?;
            (0..=(last + 7 - first) % 7).for_each(|later| days[(first + later) % 7] = true);
        }
        Ok(days)
    }

    /// Returns the minutes of the day at which the time begins and ends. `earlier` stands before it in the same rule.
    fn read_times(&mut self, text: &str, earlier: Option<Period>) -> Result<(u16, u16), String> {
        let no_times = || format!("has `{text}`, which isn't from one time of day to another");
        let (start, end) = text.split_once('-').ok_or_else(no_times)?;
        let from = self.read_clock(start.trim()).ok_or_else(no_times)?;
        let to = self.read_clock(end.trim()).ok_or_else(no_times)?;
        self.is_newer_spelling |=
            start.trim() == "24:00" || (from.minute == to.minute && end.trim() != "24:00");
        if (from.is_bare && to.has_am_or_pm) || (from.has_am_or_pm && to.is_bare) {
            return Err(format!("has `{text}`, which needs am or pm at both ends"));
        }
        if let Some(meanings) = doubts::of_times(&from, &to, earlier) {
            let doubt = format!("has `{text}`, which may mean {meanings}");
            // No release has stored a text such as `9-5`.
            if to.is_bare && to.minute <= from.minute {
                return Err(doubt);
            }
            self.doubts.push(format!("{doubt}: write one of these"));
        }
        Ok((from.minute, to.minute))
    }

    fn read_clock(&mut self, text: &str) -> Option<Clock> {
        let is_bare = text.chars().all(is_digit);
        let with_colon = match text.contains(':') {
            true => text.to_owned(),
            false if is_bare => format!("{text}:00"),
            false => text.replacen('.', ":", 1),
        };
        self.is_newer_spelling |= with_colon != text;
        let minute = minute_of_day(time::read_time_of_day(&with_colon).ok()?);
        Some(Clock { minute, is_bare, has_am_or_pm: text.contains('m') })
    }
}

/// Cuts a text at each comma that has a time before it and a day after it, as in `mon-fri 8-18, sat 9-14`.
fn split_before_days(text: &str) -> Vec<&str> {
    let mut rules = Vec::new();
    let mut start = 0;
    for (comma, _) in text.match_indices(',') {
        let rule = &text[start..comma];
        if rule.contains(is_digit) && text[comma + 1..].trim_start().starts_with(char::is_alphabetic) {
            rules.push(rule.trim());
            start = comma + 1;
        }
    }
    rules.push(text[start..].trim());
    rules
}

/// Returns the number of a day, which is 0 for Monday.
fn read_day(name: &str) -> Result<usize, String> {
    let name = name.trim().trim_end_matches(['.', ':']);
    let found = DAYS.iter().position(|day| name.len() >= 2 && day.starts_with(name));
    found.ok_or_else(|| format!("has `{name}`, which is no day of the week"))
}

fn is_digit(letter: char) -> bool {
    letter.is_ascii_digit()
}
