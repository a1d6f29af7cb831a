//! From which time on a listing looks for a site's new index objects. Pure.
//!
//! That is usually the time of the last listing. When the clock jumps ahead, an object that was named before may still be on its way.
//! So the start stays where it was until that has arrived. It also stays after a restart, which can hide such a jump.

use std::time::Duration;

use wire::UnixMicros;

/// A listing begins this much before its start, for objects that were on their way, or named by a slow clock.
pub(crate) const OVERLAP: Duration = Duration::from_secs(150);
/// A clock that gains more than this between two listings has jumped.
const DRIFT_MAX: Duration = Duration::from_secs(5);

#[derive(Clone, Copy)]
pub(crate) struct ListingStart {
    pub(crate) at: UnixMicros,
    /// When the machine booted, by the clock at the last listing.
    booted: UnixMicros,
    /// The time since boot before which a listing doesn't move the start on.
    stays_until: Duration,
}

impl ListingStart {
    /// Returns the start that follows a node's first listing. `noted` is the start from before the node's restart.
    pub(crate) fn first(noted: Option<UnixMicros>, (wall, boot_us): (UnixMicros, u64)) -> Self {
        let running = Duration::from_micros(boot_us);
        Self {
            at: noted.unwrap_or(wall).min(wall),
            booted: wall - running,
            stays_until: noted.map_or(running, |_| running + OVERLAP),
        }
    }

    /// Returns the start that follows a listing which began at this time.
    pub(crate) fn after(self, (wall, boot_us): (UnixMicros, u64)) -> Self {
        let running = Duration::from_micros(boot_us);
        let booted = wall - running;
        let stays_until = if booted > self.booted + DRIFT_MAX { running + OVERLAP } else { self.stays_until };
        Self { at: if running < stays_until { self.at.min(wall) } else { wall }, booted, stays_until }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The starts after listings at these seconds of the wall clock and since boot.
    fn starts(noted: Option<i64>, listings: &[(i64, u64)]) -> Vec<i64> {
        let at = |seconds: i64| UnixMicros(seconds * 1_000_000);
        let mut start: Option<ListingStart> = None;
        let list = |(wall, running): &(i64, u64)| {
            let now = (at(*wall), running * 1_000_000);
            let next = start.map_or(ListingStart::first(noted.map(at), now), |start| start.after(now));
            start.insert(next).at.0 / 1_000_000
        };
        listings.iter().map(list).collect()
    }

    #[test]
    fn it_follows_the_listings_however_rare_they_are_and_a_clock_that_is_set_back() {
        assert_eq!(
            starts(None, &[(1000, 0), (1030, 30), (9000, 8000), (500, 8030)]),
            [1000, 1030, 9000, 500]
        );
    }

    #[test]
    fn it_stays_for_the_overlap_after_a_jump_ahead_or_a_restart() {
        assert_eq!(
            starts(None, &[(1000, 0), (9030, 30), (9179, 179), (9180, 180)]),
            [1000, 1000, 1000, 9180]
        );
        assert_eq!(starts(Some(1000), &[(9030, 30), (9179, 179), (9180, 180)]), [1000, 1000, 9180]);
    }
}
