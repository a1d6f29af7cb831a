//! Hours of the week, as people write them: `except Mon-Fri 08:00-18:00`.

mod doubts;
mod grammar;
mod period;
#[cfg(test)]
mod tests;

use std::ops::Range;

use jiff::civil::DateTime;

use grammar::Parsed;
pub use period::Period;
use period::{DAY, Spelling, WEEK, joined, minute_of_week};

const BYTES_MAX: usize = 200;
const EXAMPLE: &str = "write, for example, \"18:00-08:00; Sat, Sun\" or \"except Mon-Fri 08:00-18:00\"";

/// A part of the week, as ranges of minutes since Monday 00:00. They are in order, apart from each other, and at least one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hours(Vec<Range<u16>>);

/// Hours, together with what their text tells beyond them.
#[derive(Clone, Debug)]
pub struct WrittenHours {
    pub hours: Hours,
    /// The periods that the text names, or with `except`, those that it leaves.
    pub periods: Vec<Period>,
    /// The text to store and send. It is the typed one, unless that has a short form such as `8-18`, which is written out.
    pub portable: String,
    /// Why the text may mean other hours, with the spellings that leave no doubt. Each continues a sentence about the key.
    /// New input with a doubt is refused, while hours that are stored keep their meaning.
    pub doubts: Vec<String>,
}

impl WrittenHours {
    /// Reads hours. A time that passes midnight belongs to the day on which it begins. The error continues a sentence about the key.
    pub fn read(typed: &str) -> Result<Self, String> {
        if typed.len() > BYTES_MAX {
            return Err(format!("is longer than {BYTES_MAX} bytes"));
        }
        let Parsed { periods, is_inverse, is_newer_spelling, doubts, .. } =
            Parsed::of(typed).map_err(|why| format!("{why}; {EXAMPLE}"))?;
        let named = joined(&periods);
        let hours = Hours(if is_inverse && !named.is_empty() { rest_of_week(&named) } else { named });
        if hours.0.is_empty() {
            return Err(format!("has no hour at all; {EXAMPLE}"));
        }
        let portable = match is_newer_spelling {
            true => respelt(&periods, is_inverse, doubts.is_empty()),
            false => typed.to_owned(),
        };
        if portable.len() > BYTES_MAX {
            return Err(format!("is longer than {BYTES_MAX} bytes once its times are written as HH:MM"));
        }
        let periods = if is_inverse { hours.day_by_day() } else { periods };
        Ok(Self { hours, periods, portable, doubts })
    }

    /// Reads hours that somebody has just entered, and refuses those that are in doubt.
    pub fn read_entered(typed: &str) -> Result<Self, String> {
        let written = Self::read(typed)?;
        if written.doubts.is_empty() { Ok(written) } else { Err(written.doubts.join("; it also ")) }
    }
}

/// Returns the doubts about texts whose hours count together.
pub fn doubts_of_list(texts: &[&str]) -> Vec<String> {
    let is_inverse = |text: &&str| Parsed::of(text).is_ok_and(|parsed| parsed.is_inverse);
    let (inverse, named): (Vec<&str>, Vec<&str>) = texts.iter().copied().partition(is_inverse);
    let named = named.join(";");
    let parsed = inverse.into_iter().chain([named.as_str()]).filter_map(|text| Parsed::of(text).ok());
    parsed.flat_map(|parsed| parsed.doubts).collect()
}

/// Writes periods out. A text that `was_clear` stays so, since it is read again wherever it is sent.
fn respelt(periods: &[Period], is_inverse: bool, was_clear: bool) -> String {
    let except = if is_inverse { "except " } else { "" };
    let [usual, explicit] = [Spelling::Usual, Spelling::Explicit]
        .map(|spelling| format!("{except}{}", period::spell(periods, spelling)));
    let needs_explicit = was_clear && !doubts_of_list(&[&usual]).is_empty();
    if needs_explicit && explicit.len() <= BYTES_MAX { explicit } else { usual }
}

impl Hours {
    /// Reads hours as [`WrittenHours::read`] does.
    pub fn read(typed: &str) -> Result<Self, String> {
        WrittenHours::read(typed).map(|written| written.hours)
    }

    pub fn is_always(&self) -> bool {
        self.0.contains(&(0..WEEK))
    }

    pub fn contains(&self, local: DateTime) -> bool {
        let minute = minute_of_week(local);
        self.0.iter().any(|range| range.contains(&minute))
    }

    pub fn includes(&self, other: &Self) -> bool {
        other
            .0
            .iter()
            .all(|part| self.0.iter().any(|whole| whole.start <= part.start && part.end <= whole.end))
    }

    /// Returns words such as `48 of 168 hours a week`. Tenths are rounded down, so that only all hours are 168.
    pub fn share_of_week(&self) -> String {
        format!("{} of {} hours a week", f64::from(self.minutes() / 6) / 10.0, WEEK / 60)
    }

    /// Returns their part of the week, from 0 to 1.
    pub fn fraction_of_week(&self) -> f64 {
        f64::from(self.minutes()) / f64::from(WEEK)
    }

    fn minutes(&self) -> u16 {
        self.0.iter().map(|range| range.end - range.start).sum()
    }

    fn day_by_day(&self) -> Vec<Period> {
        let on_day = |range: &Range<u16>, day: u16| {
            let from = range.start.max(day * DAY);
            let to = range.end.min((day + 1) * DAY);
            let days = std::array::from_fn(|other| other == usize::from(day));
            (from < to).then_some(Period { days, from: from % DAY, to: to % DAY })
        };
        self.0.iter().flat_map(|range| (0..7).filter_map(move |day| on_day(range, day))).collect()
    }
}

fn rest_of_week(ranges: &[Range<u16>]) -> Vec<Range<u16>> {
    let starts = [0].into_iter().chain(ranges.iter().map(|range| range.end));
    let ends = ranges.iter().map(|range| range.start).chain([WEEK]);
    starts.zip(ends).map(|(start, end)| start..end).filter(|range| !range.is_empty()).collect()
}
