//! When each site is looked at next. All are looked at in rounds, and a site in doubt also in between, so that one dead recorder
//! costs a large hub no more than a small one.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::ids::SiteId;
use crate::time::BootInstant;

#[derive(Clone, Debug)]
pub(super) struct Agenda {
    next_round: BootInstant,
    /// The sites that are due before the next round, in two orders.
    by_time: BTreeSet<(BootInstant, SiteId)>,
    by_site: BTreeMap<SiteId, BootInstant>,
}

impl Agenda {
    pub(super) fn new(now: BootInstant) -> Self {
        Self { next_round: now, by_time: BTreeSet::new(), by_site: BTreeMap::new() }
    }

    pub(super) fn next(&self) -> BootInstant {
        self.by_time.first().map_or(self.next_round, |(at, _)| *at)
    }

    /// The site is looked at by then at the latest.
    pub(super) fn look_by(&mut self, site: &SiteId, at: BootInstant) {
        if at >= self.next_round || self.by_site.get(site).is_some_and(|known| *known <= at) {
            return;
        }
        if let Some(later) = self.by_site.insert(site.clone(), at) {
            self.by_time.remove(&(later, site.clone()));
        }
        self.by_time.insert((at, site.clone()));
    }

    pub(super) fn look_at_all(&mut self, now: BootInstant) {
        *self = Self::new(now);
    }

    /// Returns whether a round is due. The caller then looks at all sites.
    pub(super) fn begin_round(&mut self, now: BootInstant, interval: Duration) -> bool {
        let is_due = now >= self.next_round;
        if is_due {
            *self = Self::new(now + interval);
        }
        is_due
    }

    pub(super) fn take_due(&mut self, now: BootInstant) -> Vec<SiteId> {
        let mut due = Vec::new();
        while self.by_time.first().is_some_and(|(at, _)| *at <= now) {
            due.extend(self.by_time.pop_first().map(|(_, site)| site));
        }
        due.iter().for_each(|site| _ = self.by_site.remove(site));
        due
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::site;

    #[test]
    fn between_two_rounds_a_site_is_due_once_at_the_earliest_of_its_times() {
        let (at, second) = (|ms: u64| BootInstant(ms * 1000), Duration::from_secs(1));
        let mut agenda = Agenda::new(at(0));
        assert!(agenda.begin_round(at(0), second) && !agenda.begin_round(at(999), second));
        for (n, ms) in [(1, 300), (1, 100), (1, 200), (2, 400), (3, 1000)] {
            agenda.look_by(&site(n), at(ms));
        }
        assert_eq!((agenda.next(), agenda.take_due(at(100))), (at(100), vec![site(1)]));
        assert_eq!((agenda.next(), agenda.take_due(at(999))), (at(400), vec![site(2)]));
        assert_eq!(agenda.next(), at(1000));
    }
}
