//! Sets of times. Each operation takes one pass, since a hostile proof can list millions.

/// From a time to before another, in microseconds.
pub(super) type Period = (i64, i64);

/// In order, and neither empty nor touching.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Periods(Vec<Period>);

impl FromIterator<Period> for Periods {
    fn from_iter<I: IntoIterator<Item = Period>>(periods: I) -> Self {
        let mut periods: Vec<_> = periods.into_iter().filter(|(from, to)| from < to).collect();
        periods.sort_unstable();
        periods.dedup_by(|next, last| {
            let touches = next.0 <= last.1;
            if touches {
                last.1 = last.1.max(next.1);
            }
            touches
        });
        Self(periods)
    }
}

impl Periods {
    pub(super) fn iter(&self) -> impl Iterator<Item = Period> + '_ {
        self.0.iter().copied()
    }

    /// The parts that lie in `period`.
    pub(super) fn within(&self, (from, to): Period) -> impl Iterator<Item = Period> + '_ {
        let first = self.0.partition_point(|own| own.1 <= from);
        let clipped = self.0[first..].iter().map(move |own| (own.0.max(from), own.1.min(to)));
        clipped.take_while(|(from, to)| from < to)
    }

    /// False for an empty period.
    pub(super) fn covers(&self, period: Period) -> bool {
        self.within(period).next() == Some(period)
    }

    pub(super) fn without(&self, other: &Self) -> Self {
        self.iter().flat_map(|own| super::uncovered_ranges(own, other.within(own))).collect()
    }

    pub(super) fn shared_with(&self, other: &Self) -> Self {
        self.iter().flat_map(|own| other.within(own)).collect()
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn they_are_sets_of_instants(
            one in prop::collection::vec((0..30i64, 0..30i64), 0..6),
            other in prop::collection::vec((0..30i64, 0..30i64), 0..6),
        ) {
            let has = |periods: &[Period], at: i64| periods.iter().any(|(from, to)| (*from..*to).contains(&at));
            let (a, b): (Periods, Periods) = (one.iter().copied().collect(), other.iter().copied().collect());
            for at in 0..30 {
                prop_assert_eq!(a.without(&b).covers((at, at + 1)), has(&one, at) && !has(&other, at));
                prop_assert_eq!(a.shared_with(&b).covers((at, at + 1)), has(&one, at) && has(&other, at));
            }
            for (from, to) in other {
                prop_assert_eq!(a.covers((from, to)), from < to && (from..to).all(|at| has(&one, at)));
            }
        }
    }
}
