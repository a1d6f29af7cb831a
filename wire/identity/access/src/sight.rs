//! Which times of one camera somebody may see.

use serde::{Deserialize, Serialize};
use wire::UnixMicros;

type Period = (UnixMicros, UnixMicros);

pub(crate) const ALWAYS: Period = (UnixMicros::MIN, UnixMicros::MAX);

/// The answer of [`Caller::sight`](crate::Caller::sight). Whatever hands out pictures, sound or events needs one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sight {
    /// In order of time, and apart from each other. Live pictures need none.
    periods: Vec<Period>,
}

impl Sight {
    pub(crate) fn of(mut periods: Vec<Period>) -> Self {
        periods.sort_unstable();
        periods.dedup_by(|next, before| {
            let touches = next.0 <= before.1;
            if touches {
                before.1 = before.1.max(next.1);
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

    pub fn periods(&self) -> &[Period] {
        &self.periods
    }

    pub fn covers(&self, (from, to): Period) -> bool {
        self.periods.iter().any(|period| period.0 <= from && to <= period.1)
    }

    /// Without the periods that have nothing of this range.
    #[must_use]
    pub fn around(&self, (from, to): Period) -> Self {
        Self {
            periods: self
                .periods
                .iter()
                .copied()
                .filter(|period| period.0 <= to && from <= period.1)
                .collect(),
        }
    }

    /// The parts of a range that may be seen.
    pub fn parts_of(&self, (from, to): Period) -> impl Iterator<Item = Period> {
        self.periods
            .iter()
            .map(move |period| (period.0.max(from), period.1.min(to)))
            .filter(|part| part.0 < part.1)
    }
}
