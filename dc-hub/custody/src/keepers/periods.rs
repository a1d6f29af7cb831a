//! Keeps this node's entries in `SiteRecord::elsewhere` equal to what its archive has and neither the sites' keepers have
//! acknowledged nor the object store has.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use archive::{LedgerRecord, VaultArchive};
use decide::control::{ControlCommand, ControlState, FootagePeriod};
use service::workers::Worker;
use wire::{LedgerId, OriginKind, SiteId, UnixMicros};

use super::{Keepers, NOT_COMMITTED};

const TICK: Duration = Duration::from_millis(500);
/// New footage that is acknowledged within this time is never entered.
const STALLED_AFTER: Duration = Duration::from_secs(3);
/// A period may be this much too wide at its start, which retention moves with every segment, and this much at its end.
const START_SLACK: Duration = Duration::from_secs(3600);
const END_SLACK: Duration = Duration::from_secs(10);
/// The last segment of a ledger is usually among so many entries.
const LAST_ENTRIES_READ: u64 = 16;

/// What the keeper may lack of one ledger or unfinished segment.
#[derive(Clone, Copy, Debug)]
pub(super) struct Unforwarded {
    pub(super) from: UnixMicros,
    until: UnixMicros,
    /// A standby on this node is writing it.
    is_growing: bool,
    /// Since when there has always been a segment without an acknowledgement.
    since: Option<Instant>,
}

impl Unforwarded {
    pub(super) fn of(
        archive: &VaultArchive,
        ledger: &LedgerId,
        record: &LedgerRecord,
        since: Instant,
    ) -> Option<Self> {
        let (is_growing, last) =
            (record.is_from_local_standby() && !record.ended, UnixMicros(record.last_us));
        let unacked = if record.bytes > 0 { record.unacked() } else { wire::RangeSet::new() };
        // Gaps aren't filled from a card in the order of time.
        let most = if ledger.origin.kind() == OriginKind::Card { usize::MAX } else { 1 };
        let first = match archive.stored_segments(ledger, &unacked, most) {
            Ok(found) => {
                found.iter().map(|one| (one.start, one.end)).reduce(|a, b| (a.0.min(b.0), a.1.max(b.1)))
            }
            Err(_) => Some((record.opened(), last)),
        };
        match first {
            Some((start, end)) => {
                // After the clock was set back, later segments are earlier.
                let from = if record.clock_set_seq > 0 { start.min(record.opened()) } else { start };
                let until = end.max(last_unstored(archive, ledger, record, &unacked).unwrap_or(last));
                Some(Self { from, until, is_growing, since: Some(since) })
            }
            None => is_growing.then_some(Self { from: last, until: last, is_growing, since: None }),
        }
    }

    pub(super) fn has_segment(&self) -> bool {
        self.since.is_some()
    }
}

/// With a store a ledger goes on growing at a former keeper, by what others have uploaded.
fn last_unstored(
    archive: &VaultArchive,
    ledger: &LedgerId,
    record: &LedgerRecord,
    unacked: &wire::RangeSet,
) -> Option<UnixMicros> {
    if !archive.has_store() || record.clock_set_seq > 0 {
        return None;
    }
    Some(archive.newest_segments(ledger, unacked, LAST_ENTRIES_READ).ok()?.0.last()?.end)
}

/// The entry that the control log should have instead of `entered`.
fn next_entry(
    entered: Option<FootagePeriod>,
    footage: &[Unforwarded],
    is_keeper_down: bool,
    now: Instant,
) -> Option<FootagePeriod> {
    let counts = |one: &&Unforwarded| {
        let is_stalled = one.since.is_some_and(|since| now.saturating_duration_since(since) >= STALLED_AFTER);
        is_stalled || if one.is_growing { is_keeper_down } else { entered.is_some() }
    };
    let is_undecided = footage.iter().any(|one| one.since.is_some() && !counts(&one));
    let counted = || footage.iter().filter(counts);
    let Some(from) = counted().map(|one| one.from).min() else { return entered.filter(|_| is_undecided) };
    let until = counted().map(|one| one.until).max().filter(|_| counted().all(|one| !one.is_growing));
    let needed = FootagePeriod { from, until };
    let widest = FootagePeriod { from: from - START_SLACK, until: until.map(|until| until + END_SLACK) };
    let is_good =
        |entered: &FootagePeriod| entered.contains(&needed) && (is_undecided || widest.contains(entered));
    entered.filter(is_good).or(Some(needed))
}

/// By site that another node keeps. Only ledgers that have changed are read again.
#[derive(Default)]
struct Survey {
    revision: u64,
    sites: BTreeMap<SiteId, BTreeMap<LedgerId, Unforwarded>>,
}

impl Survey {
    fn update(&mut self, archive: &VaultArchive, sites: Vec<SiteId>, now: Instant) {
        let (revision, mut changed) = archive.ledgers_since(self.revision);
        let (mut before, mut new_sites) = (std::mem::take(&mut self.sites), BTreeSet::new());
        self.revision = revision;
        for site in sites {
            let known = before.remove(&site).unwrap_or_else(|| {
                changed.extend(
                    archive.map_site_ledgers(&site, |ledger, record| Some((ledger.clone(), record.clone()))),
                );
                new_sites.insert(site.clone());
                BTreeMap::new()
            });
            self.sites.insert(site, known);
        }
        for (ledger, record) in changed {
            let Ok(site) = record.site() else { continue };
            let Some(ledgers) = self.sites.get_mut(&site) else { continue };
            // What is there at the first look has waited already, as in the vault of a node that joins a restored hub.
            let earlier = now.checked_sub(STALLED_AFTER).filter(|_| new_sites.contains(&site));
            let since = ledgers.remove(&ledger).and_then(|before| before.since).or(earlier).unwrap_or(now);
            ledgers.extend(Unforwarded::of(archive, &ledger, &record, since).map(|found| (ledger, found)));
        }
    }
}

pub(super) async fn run(keepers: &Keepers, worker: &Worker) {
    let mut survey = Survey::default();
    let has_work = |state: &ControlState| {
        state.nodes().get(&keepers.me).is_some_and(|node| node.can_store_footage())
            && keepers.kept_by_others(state).next().is_some()
    };
    loop {
        if !has_work(&keepers.log.state()) {
            survey.sites.clear();
        }
        let (state, now) = (keepers.log.wait_for(has_work).await, wire::clock::now());
        let sites: Vec<_> = keepers.kept_by_others(&state).map(|(name, _)| name.clone()).collect();
        let archive = keepers.vault.archive().clone();
        let updating = tokio::task::spawn_blocking(move || {
            survey.update(&archive, sites, now);
            survey
        });
        let Ok(updated) = updating.await else { return };
        survey = updated;
        for (name, site) in keepers.kept_by_others(&state) {
            let mut footage: Vec<_> =
                survey.sites.get(name).into_iter().flat_map(|all| all.values().copied()).collect();
            footage.extend(
                keepers.vault.journal().of_site(name).iter().filter(|tail| tail.start < tail.end).map(
                    |tail| Unforwarded {
                        from: tail.start,
                        until: tail.end,
                        is_growing: false,
                        since: Some(now),
                    },
                ),
            );
            let entered = site.elsewhere.get(&keepers.me).copied();
            let period =
                next_entry(entered, &footage, site.vault.is_some_and(|node| keepers.is_down(node)), now);
            let command = || ControlCommand::SetElsewhere { site: name.clone(), node: keepers.me, period };
            if period != entered && !keepers.propose(command()).await {
                worker.postpone(NOT_COMMITTED);
                break;
            }
        }
        worker.rest(TICK).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(second: u64) -> UnixMicros {
        UnixMicros(1_750_000_000_000_000) + Duration::from_secs(second)
    }

    /// The entries during a minute, without repetitions.
    fn entries(
        mut entered: Option<FootagePeriod>,
        look: impl Fn(u64, &dyn Fn(u64) -> Instant) -> (Vec<Unforwarded>, bool),
    ) -> Vec<(u64, Option<FootagePeriod>)> {
        let began = wire::clock::now();
        let instant = |second| began + Duration::from_secs(second);
        let changed = |second| {
            let (footage, is_keeper_down) = look(second, &instant);
            let next = next_entry(entered, &footage, is_keeper_down, instant(second));
            (std::mem::replace(&mut entered, next) != next).then_some((second, next))
        };
        (0..60).filter_map(changed).collect()
    }

    /// A standby whose segments of ten seconds are acknowledged within one, except during `stall`.
    fn standby(second: u64, stall: std::ops::Range<u64>, instant: &dyn Fn(u64) -> Instant) -> Unforwarded {
        let since = if stall.contains(&second) {
            Some(stall.start)
        } else {
            second.is_multiple_of(10).then_some(second)
        };
        let from = at(since.unwrap_or(second).saturating_sub(10));
        Unforwarded { from, until: at(second), is_growing: true, since: since.map(instant) }
    }

    #[test]
    fn a_standby_is_entered_only_while_its_forwarding_stalls() {
        assert_eq!(entries(None, |second, instant| (vec![standby(second, 0..0, instant)], false)), []);
        let growing = Some(FootagePeriod { from: at(10), until: None });
        let stalled = entries(None, |second, instant| (vec![standby(second, 20..45, instant)], false));
        assert_eq!(stalled, [(23, growing), (45, None)]);
        let cut = entries(None, |second, instant| {
            (vec![standby(second, 0..0, instant)], (15..18).contains(&second))
        });
        assert_eq!(cut, [(15, Some(FootagePeriod { from: at(5), until: None })), (18, None)]);
    }

    #[test]
    fn a_former_keeper_says_once_what_it_has_and_once_that_it_is_gone() {
        let expiring = entries(Some(FootagePeriod::all_before(at(100))), |second, instant| {
            let left =
                Unforwarded { from: at(second), until: at(99), is_growing: false, since: Some(instant(0)) };
            ((second < 50).then_some(left).into_iter().collect(), false)
        });
        assert_eq!(expiring, [(0, Some(FootagePeriod { from: at(0), until: Some(at(99)) })), (50, None)]);
    }
}
