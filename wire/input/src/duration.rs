//! Durations: `90s`, `1h30m`, `30 days`, `1.5h`, `PT2H`.

use std::time::Duration;

use jiff::{Span, SpanRelativeTo};

use crate::pasted::{plain, quoted};

const DAY_S: f64 = 86_400.0;

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{text} is not a duration: write {advice}")]
pub struct DurationError {
    text: String,
    advice: &'static str,
}

const FORMS: &str = "90s, 30m, 1h30m, 7d or 2w";

impl DurationError {
    /// What to write instead, if the text is a duration but for one flaw.
    pub(crate) fn flaw(&self) -> Option<&'static str> {
        Some(self.advice).filter(|advice| *advice != FORMS)
    }
}

fn refused(text: &str, advice: &'static str) -> DurationError {
    DurationError { text: quoted(text), advice }
}

/// A day has 24 hours here. Any number but 0 needs a unit.
pub fn read(text: &str) -> Result<Duration, DurationError> {
    if plain(text).parse::<u64>().is_ok_and(|number| number > 0) {
        return Err(refused(text, "it with a unit: s for seconds, m for minutes, h for hours or d for days"));
    }
    read_in(Duration::from_secs(1), text)
}

/// For a setting whose name says the `unit` of a bare number.
pub fn read_in(unit: Duration, text: &str) -> Result<Duration, DurationError> {
    if let Ok(number) = plain(text).parse::<u64>() {
        return unit
            .as_secs()
            .checked_mul(number)
            .map(Duration::from_secs)
            .ok_or_else(|| refused(text, FORMS));
    }
    let span = span(text)?;
    if span.get_years() != 0 || span.get_months() != 0 {
        return Err(refused(text, "days, such as 30d, since months and years differ in length"));
    }
    let signed = span.to_duration(SpanRelativeTo::days_are_24_hours()).ok();
    signed.and_then(|signed| signed.try_into().ok()).ok_or_else(|| refused(text, FORMS))
}

/// With its sign, and with units of the calendar.
pub(crate) fn span(typed: &str) -> Result<Span, DurationError> {
    let text = plain(typed);
    let is_iso = text.trim_start_matches(['+', '-']).starts_with(['P', 'p']);
    if !is_iso && text.split(|c: char| !c.is_ascii_alphabetic()).any(|unit| unit == "M") {
        return Err(refused(typed, "min for minutes or mo for months, since M could be either"));
    }
    let is_grouped = |digits: &str| digits.bytes().take_while(u8::is_ascii_digit).count() == 3;
    if !is_iso && !text.contains(':') && text.split(',').skip(1).any(is_grouped) {
        return Err(refused(typed, "it without the comma, which could separate thousands or a fraction"));
    }
    let text = text.to_ascii_lowercase().replacen("+ ", "+", 1).replacen("- ", "-", 1);
    text.parse().ok().or_else(|| fraction_of_days(&text)).ok_or_else(|| refused(typed, FORMS))
}

/// jiff takes fractions only of hours and less.
fn fraction_of_days(text: &str) -> Option<Span> {
    let number = ["days", "day", "d"].iter().find_map(|unit| text.strip_suffix(unit))?;
    let days = number.trim_end().replace(',', ".").parse::<f64>().ok().filter(|days| days.is_finite())?;
    Span::new().try_seconds((days * DAY_S).round() as i64).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ordinary_spellings_are_read() {
        for (seconds, texts) in [
            (0, &["0", "0s"][..]),
            (
                5_400,
                &[
                    "5400s", "90m", "90 min", "1h30m", "1h 30m", "1.5h", "1,5 h", "PT1H30M", "01:30:00",
                    "+90m",
                ],
            ),
            (129_600, &["36H", "1d12h", "1.5d", "1 day, 12 hours"]),
            (1_209_600, &["14d", "14 Days", "2w", " 2\u{a0}weeks\r", "P14D"]),
        ] {
            for text in texts {
                assert_eq!(read(text), Ok(Duration::from_secs(seconds)), "{text}");
            }
        }
    }

    #[test]
    fn a_bare_number_is_refused_unless_the_setting_names_its_unit() {
        assert!(read("2").unwrap_err().to_string().contains("with a unit"));
        let day = Duration::from_secs(86_400);
        assert_eq!((read_in(day, "7"), read_in(day, "1w")), (Ok(7 * day), Ok(7 * day)));
    }

    #[test]
    fn what_has_no_single_meaning_is_refused_with_its_cause() {
        for (text, cause) in [
            ("6M", "could be either"),
            ("1,000s", "thousands"),
            ("1mo", "differ in length"),
            ("", FORMS),
            ("1:30", FORMS),
            ("1h30", FORMS),
            ("-1s", FORMS),
            ("infd", FORMS),
            ("99999999999999999999", FORMS),
            ("999999999999999999d", FORMS),
        ] {
            assert!(read(text).unwrap_err().to_string().contains(cause), "{text}");
        }
    }
}
