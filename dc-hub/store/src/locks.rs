//! How long objects are locked. Pure.
//!
//! A lock is set to twice `store.lock_days`, and renewed after half of them. So whatever is needed is always locked for at least
//! `store.lock_days` ahead, even if a renewal is late by as long again.

use std::time::Duration;

use api::status::LockMode;
use serde::{Deserialize, Serialize};
use wire::UnixMicros;

use crate::objects::PACKS;

/// A server refuses a lock that has ended by its own clock, and every request of a clock that is further off.
const CLOCKS_DIFFER_MAX: Duration = Duration::from_secs(15 * 60);

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LockSettings {
    pub length: Duration,
    pub mode: LockMode,
    /// Footage stays locked after its retention has ended.
    pub past_retention: bool,
}

impl LockSettings {
    pub fn renew_every(&self) -> Duration {
        self.length / 2
    }

    /// No lock that is set at `now` ends later.
    pub fn horizon(&self, now: UnixMicros) -> UnixMicros {
        now + 2 * self.length
    }

    /// How far the store's clock may be from the hub's. Locks of minutes need better clocks.
    pub fn clock_margin(&self) -> Duration {
        CLOCKS_DIFFER_MAX.min(self.length / 8)
    }

    /// `kept_until` is when retention and holds let the object go, if ever. `None` if it is too late for a lock.
    pub fn until(&self, kept_until: Option<UnixMicros>, now: UnixMicros) -> Option<UnixMicros> {
        let end = kept_until.filter(|_| !self.past_retention);
        let until = end.map_or(self.horizon(now), |end| end.min(self.horizon(now)));
        (until > now + self.clock_margin()).then_some(until)
    }

    /// Whether an object is still locked when the hub deletes it. Only the end of footage can be foreseen.
    pub fn outlasts_deletion_of(&self, name: &str) -> bool {
        self.past_retention || !name.starts_with(PACKS)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lock_ends_with_the_retention_unless_the_operator_has_asked_for_more() {
        let day = |day: u64| UnixMicros(0) + Duration::from_secs(day * 86_400);
        let lock =
            LockSettings { length: day(7).since(day(0)), mode: LockMode::Compliance, past_retention: false };
        let ends = |lock: LockSettings| {
            [None, Some(130), Some(103), Some(100)].map(|kept| lock.until(kept.map(day), day(100)))
        };
        assert_eq!(ends(lock), [Some(day(114)), Some(day(114)), Some(day(103)), None]);
        assert_eq!(ends(LockSettings { past_retention: true, ..lock }), [Some(day(114)); 4]);
        let late = day(100) + 2 * lock.renew_every();
        assert!(lock.horizon(day(100)) >= late + lock.length);
    }
}
