//! Which time a node goes by, and whether it may pass that on in receipts and to sites. Pure.
//!
//! This is apart from the time by which it deletes, which only has to be early enough.

use serde::{Deserialize, Serialize};
use service::clock::Estimate;
use wire::UnixMicros;
use wire::clock::witnesses::is_near;

/// Clocks that are closer than this say the same.
const SAME_WITHIN_US: i64 = 1_000_000;

/// What a node's time rests on, the weakest first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) enum Ground {
    #[default]
    None,
    /// Its clock continues the last time that its disk knows.
    OwnPast,
    /// It was compared with other nodes since the machine booted.
    Compared,
}

/// The hub's time, if these clocks of its voters determine it. One wrong clock can't move it beyond the right ones.
pub(super) fn of_majority(voters: usize, mut clocks: Vec<Estimate>, own: Estimate) -> Option<Estimate> {
    clocks.sort_unstable_by_key(Estimate::middle_us);
    let (earlier, later) = (*clocks.iter().rev().nth(voters / 2)?, *clocks.get(voters / 2)?);
    let apart_us =
        later.middle_us().saturating_sub(earlier.middle_us()) - later.error_us() - earlier.error_us();
    let nearest =
        [earlier, later].into_iter().min_by_key(|clock| clock.middle_us().abs_diff(own.middle_us()));
    nearest.filter(|_| apart_us <= SAME_WITHIN_US)
}

/// Where no majority agrees, as with one of three nodes dead: the time of a node that has better ground for it.
pub(super) fn of_surer_node(
    own: Ground,
    others: impl Iterator<Item = (Ground, Estimate)>,
) -> Option<Estimate> {
    others.filter(|(ground, _)| *ground > own).max_by_key(|(ground, _)| *ground).map(|(_, time)| time)
}

/// Whether a node whose clock is in doubt may pass it on all the same. `None` stands for a site that has lost its time.
/// Such sites need the node's, which then only has to be no earlier than `last_known`.
pub(super) fn is_seconded_by_sites(
    own: UnixMicros,
    last_known: UnixMicros,
    sites: &[Option<UnixMicros>],
) -> bool {
    let have_lost_time = !sites.is_empty() && sites.iter().all(Option::is_none);
    sites.iter().flatten().any(|site| is_near(*site, own)) || (have_lost_time && own >= last_known)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn clock(seconds: i64) -> Estimate {
        Estimate::exact(UnixMicros(seconds * 1_000_000), 0)
    }

    #[test]
    fn the_hubs_time_is_the_middle_clock_or_that_of_a_majority_which_agrees() {
        let time = |voters, all: &[i64]| {
            of_majority(voters, all.iter().copied().map(clock).collect(), clock(all[0]))
        };
        assert_eq!(time(1, &[7]), Some(clock(7)));
        assert_eq!(time(3, &[3600, 0, 1]), Some(clock(1)));
        assert_eq!(time(3, &[0, -3600, 9]), Some(clock(0)));
        assert_eq!(time(3, &[1, 0]), Some(clock(1)), "its own, if that is one of them");
        assert_eq!(time(5, &[3600, 0, 0, 0]), Some(clock(0)));
        for (voters, unknown) in [(3, &[3600, 0][..]), (3, &[0]), (2, &[0, 5]), (5, &[3600, 0, 0])] {
            assert_eq!(time(voters, unknown), None, "{unknown:?} of {voters}");
        }
    }

    #[test]
    fn two_nodes_never_take_each_others_time() {
        let taken = |own, other| of_surer_node(own, [(other, clock(5))].into_iter()).is_some();
        assert!(taken(Ground::None, Ground::OwnPast) && taken(Ground::OwnPast, Ground::Compared));
        assert!(!taken(Ground::OwnPast, Ground::OwnPast) && !taken(Ground::Compared, Ground::OwnPast));
    }

    #[test]
    fn a_doubted_clock_is_passed_on_only_if_a_site_agrees_or_none_knows_better() {
        let day = |days: i64| UnixMicros(days * 86_400_000_000);
        let is_seconded = |own, sites: &[Option<i64>]| {
            is_seconded_by_sites(day(own), day(100), &Vec::from_iter(sites.iter().map(|site| site.map(day))))
        };
        assert!(is_seconded(103, &[Some(1), Some(103)]) && is_seconded(103, &[None]));
        assert!(!is_seconded(140, &[]) && !is_seconded(140, &[Some(100), None]) && !is_seconded(60, &[None]));
    }
}
