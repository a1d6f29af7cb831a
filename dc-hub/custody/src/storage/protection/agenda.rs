//! The order in which a pass deals with objects, and what it leaves to the next. Pure.

use std::collections::BTreeSet;

use store::History;
use wire::UnixMicros;

/// Further objects that have failed keep their ordinary place in the next pass.
const MISSED_MAX: usize = 1000;

/// An object's place in a pass. All locks are equally long and were last renewed together, so the oldest content has the one that
/// ends first.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Place {
    written: UnixMicros,
    name: String,
}

/// The objects that a failed pass didn't lock, because their requests failed or it stopped before them. The next pass takes them
/// first, since their locks end before the ones that were renewed.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct MissedLocks {
    missed: BTreeSet<String>,
    /// Where it gave up, since the store was gone.
    stopped_at: Option<Place>,
}

impl Place {
    pub(super) fn of(history: &History) -> Self {
        let written = history.contents().map(|version| version.modified).min().unwrap_or_default();
        Self { written, name: history.name.clone() }
    }
}

impl MissedLocks {
    /// The least comes first.
    pub(super) fn order(&self, place: Place) -> impl Ord + use<> {
        let was_reached = self.stopped_at.as_ref().is_some_and(|stop| place < *stop);
        (!self.missed.contains(&place.name), was_reached, place)
    }

    pub(super) fn note_missed(&mut self, name: &str) {
        if self.missed.len() < MISSED_MAX {
            self.missed.insert(name.to_owned());
        }
    }

    pub(super) fn note_stop(&mut self, next: Place) {
        self.stopped_at.get_or_insert(next);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn place(name: &str, written: i64) -> Place {
        Place { written: UnixMicros(written), name: name.to_owned() }
    }

    #[test]
    fn the_oldest_come_first_unless_the_last_pass_has_renewed_them_and_not_others() {
        let order = |arrears: &MissedLocks| {
            let mut all =
                [place("packs/a", 4), place("packs/b", 2), place("index/a", 3), place("summaries/a", 1)];
            all.sort_by_key(|place| arrears.order(place.clone()));
            all.map(|place| place.written.0)
        };
        let mut arrears = MissedLocks::default();
        assert_eq!(order(&arrears), [1, 2, 3, 4]);
        arrears.note_missed("packs/b");
        assert_eq!(order(&arrears), [2, 1, 3, 4]);
        arrears.note_stop(place("packs/a", 4));
        assert_eq!(order(&arrears), [2, 4, 1, 3]);
    }
}
