//! Which site is uploaded when, and up to when all that has arrived is stored. Pure.

use std::collections::{BTreeMap, VecDeque};
use std::time::{Duration, Instant};

use wire::{LedgerId, SegmentNumber, SiteId, UnixMicros};

use super::progress::Failure;

/// An unfinished segment that hasn't grown for so long can't be salvaged, and no longer holds back the time.
const TAIL_ABANDONED_AFTER: Duration = Duration::from_secs(300);
/// The rate of arriving footage is measured over this time.
const RATE_WINDOW: Duration = Duration::from_secs(300);

/// The vault at one moment.
pub(super) struct Look {
    pub(super) at: UnixMicros,
    /// All unfinished segments with pictures.
    pub(super) tails: Vec<Tail>,
    /// Those that have changed since the look before.
    pub(super) ledgers: Vec<ChangedLedger>,
}

pub(super) struct Tail {
    pub(super) site: SiteId,
    pub(super) ledger: LedgerId,
    pub(super) segment: SegmentNumber,
    pub(super) parts: u64,
    pub(super) start: UnixMicros,
}

pub(super) struct ChangedLedger {
    pub(super) site: SiteId,
    pub(super) ledger: LedgerId,
    /// `None` if the store lacks nothing of it, not even an entry.
    pub(super) pending_bytes: Option<u64>,
    /// At the first look: none of that arrived earlier.
    pub(super) since: Option<UnixMicros>,
}

#[derive(Default)]
pub(super) struct Schedule {
    looked_at: Option<UnixMicros>,
    sites: BTreeMap<SiteId, Site>,
    /// Bytes that had arrived by then.
    arrived: VecDeque<(UnixMicros, u64)>,
}

#[derive(Default)]
struct Site {
    /// The pending bytes of each ledger of which the store lacks something.
    unstored: BTreeMap<LedgerId, u64>,
    tails: BTreeMap<(LedgerId, SegmentNumber), SeenTail>,
    /// Nothing that the store lacks arrived earlier. `None` if it lacks nothing.
    since: Option<UnixMicros>,
    /// During a round: what `since` becomes if the round takes all.
    round: Option<UnixMicros>,
    began: Option<Instant>,
    has_more: bool,
    is_hurried: bool,
    failure: Option<Failure>,
    retry_at: Option<Instant>,
}

#[derive(Clone, Copy)]
struct SeenTail {
    since: UnixMicros,
    parts: u64,
    grew_at: UnixMicros,
}

impl Site {
    /// What a round that begins now can't take arrived after this.
    fn unfinished_since(&self, now: UnixMicros) -> UnixMicros {
        let growing = self.tails.values().filter(|tail| now.since(tail.grew_at) < TAIL_ABANDONED_AFTER);
        growing.map(|tail| tail.since).fold(now, UnixMicros::min)
    }
}

impl Schedule {
    pub(super) fn look(&mut self, Look { at, tails, ledgers }: Look) {
        let before = self.looked_at.replace(at);
        let mut arrived = self.arrived.back().map_or(0, |(_, bytes)| *bytes);
        for ChangedLedger { site, ledger, pending_bytes, since } in ledgers {
            let site = self.sites.entry(site).or_default();
            let known = site.unstored.remove(&ledger).unwrap_or(0);
            let Some(bytes) = pending_bytes else { continue };
            site.unstored.insert(ledger, bytes);
            site.since = site.since.into_iter().chain(since.or(before)).min().or(Some(at));
            arrived += if before.is_some() { bytes.saturating_sub(known) } else { 0 };
        }
        let mut known: BTreeMap<_, _> =
            self.sites.values_mut().flat_map(|site| std::mem::take(&mut site.tails)).collect();
        for Tail { site, ledger, segment, parts, start } in tails {
            let name = (ledger, segment);
            let new = SeenTail { since: before.unwrap_or(start.min(at)), parts, grew_at: at };
            let seen = known.remove(&name).map_or(new, |seen| {
                if seen.parts == parts { seen } else { SeenTail { since: seen.since, ..new } }
            });
            self.sites.entry(site).or_default().tails.insert(name, seen);
        }
        for site in self.sites.values_mut().filter(|site| site.unstored.is_empty()) {
            site.since = (!site.tails.is_empty()).then(|| site.unfinished_since(at));
            (site.failure, site.has_more, site.is_hurried) = (None, false, false);
        }
        if self.arrived.len() > 1 && at.since(self.arrived[self.arrived.len() - 2].0) < RATE_WINDOW / 100 {
            self.arrived.pop_back();
        }
        self.arrived.push_back((at, arrived));
        self.arrived.retain(|(then, _)| *then <= at && at.since(*then) <= RATE_WINDOW);
    }

    pub(super) fn hurry(&mut self, site: &SiteId) {
        self.sites.entry(site.clone()).or_default().is_hurried = true;
    }

    /// Begins at most `most` rounds. Sites whose interval has passed go before those that are catching up.
    pub(super) fn begin(&mut self, now: Instant, every: Duration, most: usize) -> Vec<SiteId> {
        let Some(at) = self.looked_at else { return Vec::new() };
        let is_due = |site: &Site| site.is_hurried || site.began.is_none_or(|began| now >= began + every);
        let may_begin = |site: &Site| match site.retry_at {
            _ if site.round.is_some() || site.unstored.is_empty() => false,
            Some(retry_at) => now >= retry_at,
            None => site.has_more || is_due(site),
        };
        let mut due: Vec<_> = self.sites.iter_mut().filter(|(_, site)| may_begin(site)).collect();
        due.sort_by_key(|(_, site)| (!is_due(site), site.began));
        let begin = |(name, site): (&SiteId, &mut Site)| {
            (site.round, site.began, site.is_hurried) = (Some(site.unfinished_since(at)), Some(now), false);
            name.clone()
        };
        due.into_iter().take(most).map(begin).collect()
    }

    /// `outcome` says whether the round took all.
    pub(super) fn end(&mut self, name: &SiteId, outcome: Result<bool, String>, retry_at: Instant) {
        let (Some(site), Some(at)) = (self.sites.get_mut(name), self.looked_at) else { return };
        let reached = site.round.take().filter(|_| outcome == Ok(true));
        site.since = site.since.map(|since| since.max(reached.unwrap_or(since)));
        (site.has_more, site.retry_at) = (outcome == Ok(false), outcome.is_err().then_some(retry_at));
        Failure::note(&mut site.failure, outcome.map(drop), at);
    }

    /// For a job that starts again: the rounds of its last run have ended with it, and have stored nothing for certain.
    pub(super) fn abandon_rounds(&mut self) {
        self.sites.values_mut().for_each(|site| site.round = None);
    }

    pub(super) fn stored_until(&self) -> UnixMicros {
        self.sites
            .values()
            .filter_map(|site| site.since)
            .fold(self.looked_at.unwrap_or(UnixMicros(0)), UnixMicros::min)
    }

    pub(super) fn site_stored_until(&self, site: &SiteId) -> UnixMicros {
        self.sites.get(site).and_then(|site| site.since).or(self.looked_at).unwrap_or(UnixMicros(0))
    }

    /// The one that has lasted longest.
    pub(super) fn failure(&self) -> Option<Failure> {
        self.sites
            .values()
            .filter_map(|site| site.failure.as_ref())
            .min_by_key(|failure| failure.since)
            .cloned()
    }

    pub(super) fn received_bytes_per_s(&self) -> f64 {
        let Some((first, last)) = self.arrived.front().zip(self.arrived.back()) else { return 0.0 };
        (last.1 - first.1) as f64 / last.0.since(first.0).as_secs_f64().max(1.0)
    }
}

#[cfg(test)]
mod tests {
    use archive::fixtures::{ledger, site};

    use super::*;

    const EVERY: Duration = Duration::from_secs(120);

    fn at(second: i64) -> UnixMicros {
        UnixMicros(second * 1_000_000)
    }

    /// The site has this unfinished segment, and so many bytes that aren't stored.
    fn look(second: i64, tail: Option<u64>, pending_bytes: Option<u64>) -> Look {
        let tail = tail.map(|number| Tail {
            site: site(),
            ledger: ledger(1),
            segment: SegmentNumber(number),
            parts: 2,
            start: at(0),
        });
        let changed = ChangedLedger { site: site(), ledger: ledger(1), pending_bytes, since: None };
        Look { at: at(second), tails: tail.into_iter().collect(), ledgers: vec![changed] }
    }

    #[test]
    fn the_time_passes_a_fragment_only_once_its_segment_is_stored() {
        let (mut schedule, now) = (Schedule::default(), wire::clock::now());
        for look in [
            look(100, None, None),
            look(101, Some(0), None),
            look(110, Some(0), None),
            look(111, Some(1), Some(9)),
        ] {
            schedule.look(look);
            assert_eq!(schedule.stored_until(), at(100));
        }
        assert_eq!(schedule.begin(now, EVERY, 1), [site()]);
        schedule.look(look(121, Some(2), Some(18)));
        schedule.end(&site(), Ok(true), now);
        assert_eq!(schedule.stored_until(), at(110), "the second segment was finished during the round");
        schedule.look(look(122, None, None));
        assert_eq!(schedule.stored_until(), at(122));
    }

    #[test]
    fn a_site_waits_for_its_interval_unless_it_has_more_is_hurried_or_has_failed() {
        let (mut schedule, start) = (Schedule::default(), wire::clock::now());
        let second = |second| start + Duration::from_secs(second);
        schedule.look(look(100, None, Some(1)));
        let mut round = |hurries: bool, now, outcome| {
            hurries.then(|| schedule.hurry(&site()));
            let has_begun = !schedule.begin(second(now), EVERY, 1).is_empty();
            has_begun.then(|| schedule.end(&site(), outcome, second(now + 10)));
            (has_begun, schedule.failure().is_some())
        };
        assert_eq!(round(false, 0, Ok(false)), (true, false));
        assert_eq!(round(false, 1, Ok(true)), (true, false));
        assert_eq!(round(false, 120, Ok(true)), (false, false));
        assert_eq!(round(true, 120, Err("full".into())), (true, true));
        assert_eq!(round(true, 129, Ok(true)), (false, true));
        assert_eq!(round(false, 130, Ok(true)), (true, false));
        assert_eq!(round(false, 250, Ok(true)), (true, false));
    }
}
