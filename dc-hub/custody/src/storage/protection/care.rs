//! What is done with the versions of each object. Pure.

use std::collections::BTreeMap;

use archive::{Dating, Pack};
use decide::CameraId;
use decide::control::retention::SiteRetention;
use decide::control::{ControlState, HoldSpec};
use decide::expiry::StoredPack;
use serde::{Deserialize, Serialize};
use store::{History, LockSettings};
use wire::{LedgerId, SiteId, UnixMicros};

/// What decides how long a site's footage stays.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Rules {
    pub(super) retention: SiteRetention,
    pub(super) holds: Vec<HoldSpec>,
}

/// Of an object that must not be removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Need {
    /// `None`: no end is in sight.
    pub(super) kept_until: Option<UnixMicros>,
    pub(super) is_held: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Care {
    Leave,
    /// All its contents, since the newest may be a forgery, and a marker may hide them.
    Lock(UnixMicros),
    Remove,
    /// The hub has deleted it, and it is locked until then at the latest.
    Wait(UnixMicros),
}

/// One pass over some objects.
#[derive(Clone, Copy, Debug)]
pub(super) struct Pass {
    pub(super) now: UnixMicros,
    pub(super) lock: Option<LockSettings>,
    /// Otherwise only held footage is locked.
    pub(super) renews: bool,
    /// When the last pass began that has renewed all locks under the same settings and retention.
    pub(super) renewed: Option<UnixMicros>,
    pub(super) may_remove: bool,
}

/// By the names of packs.
pub(super) type Needs = BTreeMap<String, Need>;

impl Need {
    pub(super) const OPEN_ENDED: Self = Self { kept_until: None, is_held: false };
    /// It needs no further lock.
    pub(super) const OVER: Self = Self { kept_until: Some(UnixMicros(0)), is_held: false };
}

impl Rules {
    pub(super) fn of(state: &ControlState, site: &SiteId) -> Self {
        Self { retention: state.store_retention(site), holds: state.holds_at(site, wire::clock::trusted()) }
    }

    pub(super) fn need(&self, (site, ledger): (&SiteId, &LedgerId), pack: &Pack, dating: &Dating) -> Need {
        let Ok(camera) = CameraId::new(format!("{site}/{}", ledger.stream.camera())) else {
            return Need::OPEN_ENDED;
        };
        let (start, end) = (UnixMicros(pack.start_us), UnixMicros(pack.end_us));
        let stored =
            StoredPack { id: (), camera, start, end, other_time: dating.other_time_of_pack(pack), bytes: 0 };
        let by_age = self.retention.of(&stored.camera).age_max.map(|age| stored.latest_end() + age);
        let holds = self.holds.iter().filter(|hold| stored.is_held(std::slice::from_ref(*hold)));
        let held_until = holds.map(|hold| hold.until).max();
        Need {
            kept_until: by_age.map(|by_age| held_until.map_or(by_age, |held| held.max(by_age))),
            is_held: held_until.is_some(),
        }
    }
}

impl Pass {
    /// `need` is `None` for what the hub doesn't rely on.
    pub(super) fn care(&self, history: &History, need: Option<Need>) -> Care {
        match (need, history.versions.first()) {
            (Some(need), _) => self.lock_for(history, need).map_or(Care::Leave, Care::Lock),
            (None, Some(marker)) if marker.is_marker => {
                let is_locked = |lock: &LockSettings| {
                    lock.outlasts_deletion_of(&history.name) && history.contents().next().is_some()
                };
                match self.lock.filter(is_locked).map(|lock| lock.horizon(marker.modified)) {
                    Some(end) if end > self.now => Care::Wait(end),
                    _ if self.may_remove => Care::Remove,
                    _ => Care::Leave,
                }
            }
            (None, _) => Care::Leave,
        }
    }

    fn lock_for(&self, history: &History, need: Need) -> Option<UnixMicros> {
        let lock = self.lock.filter(|_| need.is_held || (self.renews && need != Need::OVER))?;
        let until = lock.until(need.kept_until, self.now)?;
        // The last pass has seen it, and has locked it to the end of its retention.
        let is_settled = |renewed: UnixMicros| {
            until <= lock.horizon(renewed)
                && history.contents().all(|version| version.modified + lock.clock_margin() < renewed)
        };
        (need.is_held || !self.renewed.is_some_and(is_settled)).then_some(until)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use api::status::LockMode;
    use store::Version;

    use super::*;

    const DAY: Duration = Duration::from_secs(86_400);
    const LOCK: LockSettings = LockSettings {
        length: Duration::from_secs(4 * 86_400),
        mode: LockMode::Compliance,
        past_retention: false,
    };

    fn day(day: u32) -> UnixMicros {
        UnixMicros(0) + day * DAY
    }

    fn history(name: &str, written: u32, deleted: Option<u32>) -> History {
        let version = |at: u32, is_marker| {
            let mut version = Version::default();
            (version.modified, version.is_marker) = (day(at), is_marker);
            version
        };
        let versions = deleted.map(|at| version(at, true)).into_iter().chain([version(written, false)]);
        History { name: name.to_owned(), versions: versions.collect() }
    }

    fn pass(now: u32, renewed: Option<u32>) -> Pass {
        Pass { now: day(now), lock: Some(LOCK), renews: true, renewed: renewed.map(day), may_remove: true }
    }

    #[test]
    fn a_pack_is_always_locked_far_enough_and_never_past_its_retention() {
        for retention in [1, 3, 8, 9, 30] {
            let (pack, end) = (history("packs/a", 1, None), day(1 + retention));
            let need = Need { kept_until: Some(end), is_held: false };
            let (mut locked, mut requests) = (LOCK.until(need.kept_until, day(1)).unwrap(), 0);
            for today in (2..40).step_by(2) {
                assert!(locked >= end.min(day(today + 4)) && locked <= end, "{retention}: day {today}");
                if let Care::Lock(until) = pass(today, Some(today - 2)).care(&pack, Some(need)) {
                    (locked, requests) = (until, requests + 1);
                }
            }
            assert!(requests <= 1 + retention.saturating_sub(8) / 2, "{retention}: {requests}");
        }
    }

    #[test]
    fn a_hold_locks_at_once_and_nothing_that_is_needed_is_removed() {
        let (hidden, held) =
            (history("packs/a", 1, Some(2)), Need { kept_until: Some(day(12)), is_held: true });
        let between = Pass { renews: false, ..pass(10, Some(9)) };
        assert_eq!(between.care(&hidden, Some(held)), Care::Lock(day(12)));
        assert_eq!(between.care(&hidden, Some(Need::OPEN_ENDED)), Care::Leave);
        assert_eq!(between.care(&hidden, None), Care::Remove);
        assert_eq!(Pass { may_remove: false, ..between }.care(&hidden, None), Care::Leave);
        assert_eq!(between.care(&history("packs/unnamed", 1, None), None), Care::Leave);
        let backup = history("hub/a", 1, Some(5));
        assert_eq!(
            [12, 13].map(|now| pass(now, None).care(&backup, None)),
            [Care::Wait(day(13)), Care::Remove]
        );
    }
}
