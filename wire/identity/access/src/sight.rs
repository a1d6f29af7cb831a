//! Which times of one camera somebody may see.

use serde::{Deserialize, Serialize};
use wire::TimeRange;

pub(crate) const ALWAYS: TimeRange = TimeRange::ALL;

/// The answer of [`Caller::sight`](crate::Caller::sight). Whatever hands out pictures, sound or events needs one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sight {
    /// In order of time, and apart from each other. Live pictures need none.
    periods: Vec<TimeRange>,
}

impl Sight {
    pub(crate) fn of(mut periods: Vec<TimeRange>) -> Self {
        periods.sort_unstable();
        periods.dedup_by(|next, before| {
            let touches = next.start <= before.end;
            if touches {
                before.end = before.end.max(next.end);
            }
            touches
        });
        Self { periods }
    }

    /// For a daemon's own work, and for timelines, which show no picture.
    pub fn unlimited() -> Self {
        Self { periods: vec![ALWAYS] }
    }

    pub fn is_unlimited(&self) -> bool {
        self.periods == [ALWAYS]
    }

    pub fn periods(&self) -> &[TimeRange] {
        &self.periods
    }

    pub fn covers(&self, range: TimeRange) -> bool {
        self.periods.iter().any(|period| period.start <= range.start && range.end <= period.end)
    }

    /// Without the periods that have nothing of this range.
    #[must_use]
    pub fn around(&self, range: TimeRange) -> Self {
        Self {
            periods: self
                .periods
                .iter()
                .copied()
                .filter(|period| period.start <= range.end && range.start <= period.end)
                .collect(),
        }
    }

    /// The parts of a range that may be seen.
    pub fn parts_of(&self, range: TimeRange) -> impl Iterator<Item = TimeRange> {
        self.periods.iter().filter_map(move |period| period.intersect(range))
    }
}
