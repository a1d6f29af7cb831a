//! Finds hours that their writer may have meant in another way than they are read, and spells both meanings.

use super::period::{DAY, HOUR, NOON, Period, Spelling, joined, spell, spell_times};

/// One end of a time such as `8-18`.
pub(super) struct Clock {
    pub(super) minute: u16,
    /// Whether it is an hour and nothing else.
    pub(super) is_bare: bool,
    pub(super) has_am_or_pm: bool,
}

/// Returns both meanings of a time that may be by the twelve-hour clock. `earlier` stands before it in the same rule.
pub(super) fn of_times(start: &Clock, end: &Clock, earlier: Option<Period>) -> Option<String> {
    let from = start.minute;
    let to = end.minute;
    let may_be_pm = |clock: &Clock| !clock.has_am_or_pm && (HOUR..NOON).contains(&clock.minute);
    let follows_a_morning = earlier
        .is_some_and(|earlier| (from + 1..earlier.to).contains(&earlier.from) && earlier.to <= NOON + HOUR);
    let afternoon = if may_be_pm(end) && (to..NOON + HOUR).contains(&from) {
        // As in `9:00-5:00`.
        spell_times(from, to + NOON, Spelling::Usual)
    } else if may_be_pm(start) && end.has_am_or_pm && from + NOON < to {
        // As in `1:00-5:00pm`.
        spell_times(from + NOON, to, Spelling::Usual)
    } else if may_be_pm(start) && may_be_pm(end) && follows_a_morning {
        // As in `9-12, 1-5`.
        spell_times(from + NOON, to + NOON, Spelling::Usual)
    } else {
        return None;
    };
    Some(format!("{afternoon} or {}", spell_times(from, to, Spelling::Explicit)))
}

/// Returns a doubt if a whole day ends at midnight, although the next day's own night lasts until the morning. Whoever
/// writes `Mon-Fri 18:00-08:00; Sat, Sun` usually means Monday morning too.
pub(super) fn of_mornings(periods: &[Period], whole_days: [bool; 7], is_inverse: bool) -> Option<String> {
    let named = joined(periods);
    let morning_of = |day: u16| {
        let at = usize::from(day);
        let night = periods.iter().find(|period| period.days[at] && (1..period.from).contains(&period.to))?;
        let is_left_out = whole_days[(at + 6) % 7] && !named.iter().any(|range| range.contains(&(day * DAY)));
        is_left_out.then(|| Period { days: std::array::from_fn(|other| other == at), from: 0, to: night.to })
    };
    let mornings: Vec<_> = (0..7).filter_map(morning_of).collect();
    if mornings.is_empty() {
        return None;
    }
    let except = if is_inverse { "except " } else { "" };
    let with = spell(&[periods, mornings.as_slice()].concat(), Spelling::Usual);
    let without = spell(periods, Spelling::Explicit);
    Some(format!(
        "doesn't name {}, since a whole day ends at midnight: write \"{except}{with}\" to name that time too, or \
         \"{except}{without}\" if that is meant",
        spell(&mornings, Spelling::Usual)
    ))
}
