//! Keeps the hub from deleting footage quickly, and from releasing what it has once kept at the site. Pure.
//!
//! Times are the agent's running time, added up over all its runs: no clock that can be set has a part in them.

use std::collections::BTreeMap;
use std::time::Duration;

use catalog::settings::{Decimal, FootageSettings, SiteSettings, SiteTier};
use catalog::{CAMERAS_MAX, SiteHours};
use provision::succession::{RecentCameras, Succession};
use serde::{Deserialize, Serialize};
use wire::ReplicationMode;
use wire::permit::DeletionPermit;

/// Cameras that the hub no longer names count while they differ from the others.
pub(super) const GUARDED_CAMERAS_MAX: usize = 4 * CAMERAS_MAX;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Guard {
    /// For each camera that isn't in `cameras`.
    pub(super) others: FootageGuard,
    pub(super) cameras: BTreeMap<String, FootageGuard>,
    pub(super) is_tier_locked: bool,
    /// Those that have had their wait, or needed none.
    #[serde(default, skip_serializing_if = "SiteHours::is_unstated")]
    pub(super) hours: SiteHours,
    /// Fewer hours, and since when they wait.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) waiting_hours: Option<(SiteHours, Duration)>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct FootageGuard {
    pub(super) days: Limit,
    pub(super) gb: Limit,
    pub(super) is_main_locked: bool,
    pub(super) is_sub_locked: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Limit {
    /// `None` is no limit.
    pub(super) applied: Option<Decimal>,
    pub(super) waiting: Option<Shorter>,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Shorter {
    pub(super) wanted: Decimal,
    pub(super) since: Duration,
}

/// What the hub sets for a camera, or with `None` for those that it doesn't name. `replicate_sub` is filled in.
pub(super) fn wanted(settings: &SiteSettings, camera: Option<&str>) -> FootageSettings {
    let all = &settings.footage;
    let own = camera.and_then(|id| settings.cameras.get(id)).unwrap_or(all);
    FootageSettings {
        replicate_sub: own.replicate_sub.or(own.replicate).or(all.replicate_sub).or(all.replicate),
        ..own.over(all)
    }
}

impl Guard {
    pub(super) fn of(&self, camera: &str) -> &FootageGuard {
        self.cameras.get(camera).unwrap_or(&self.others)
    }

    /// Taking the same settings again changes nothing.
    pub(super) fn take(&mut self, settings: &SiteSettings, now: Duration) {
        for id in settings.cameras.keys() {
            self.cameras.entry(id.clone()).or_insert(self.others);
        }
        self.others.take(&wanted(settings, None), now);
        for (id, camera) in &mut self.cameras {
            camera.take(&wanted(settings, Some(id)), now);
        }
        self.cameras.retain(|id, camera| settings.cameras.contains_key(id) || *camera != self.others);
        self.is_tier_locked |= settings.tier == Some(SiteTier::None);
        let wanted = SiteHours::of(settings);
        let announced = self.waiting_hours.take().filter(|(earlier, _)| !earlier.records_more_than(&wanted));
        match self.hours.records_more_than(&wanted) {
            true => self.waiting_hours = Some((wanted, announced.map_or(now, |(_, since)| since))),
            false => self.hours = wanted,
        }
    }

    pub(super) fn unlock(&mut self) {
        self.is_tier_locked = false;
        for footage in self.all_mut() {
            (footage.is_main_locked, footage.is_sub_locked) = (false, false);
        }
    }

    /// Since when each of the shorter limits and the fewer hours wait.
    pub(super) fn waiting(&self) -> impl Iterator<Item = Duration> {
        let limits =
            self.cameras.values().chain([&self.others]).flat_map(|footage| [footage.days, footage.gb]);
        limits
            .filter_map(|limit| Some(limit.waiting?.since))
            .chain(self.waiting_hours.iter().map(|(_, since)| *since))
    }

    /// Applies the limits that have waited for `delay`.
    pub(super) fn advance(&mut self, now: Duration, delay: Duration, _: DeletionPermit) {
        if self.waiting_hours.as_ref().is_some_and(|(_, since)| now.saturating_sub(*since) >= delay) {
            self.apply_hours();
        }
        for limit in self.all_mut().flat_map(|footage| [&mut footage.days, &mut footage.gb]) {
            if let Some(shorter) = limit.waiting.take_if(|shorter| shorter.is_due(now, delay)) {
                limit.applied = Some(shorter.wanted);
            }
        }
    }

    /// Ends the wait of narrower hours if no camera loses by them.
    pub(super) fn apply_harmless_hours(&mut self, cameras: &RecentCameras) {
        let Some((wanted, _)) = &self.waiting_hours else { return };
        let loses = |camera: &&str| self.hours.records_more_of(Some(camera), wanted);
        if cameras.with_hours_to_lose().is_some_and(|cameras| !cameras.iter().any(loses)) {
            self.apply_hours();
        }
    }

    /// Follows a change of the catalog that has `added` these cameras. A new one gets the waiting hours at once. One that takes
    /// the place of another gets that one's hours, so that its own have to wait. Call [`Self::take`] afterwards.
    pub(super) fn follow_cameras(&mut self, added: &[&str], cameras: &RecentCameras) {
        if let Some((wanted, _)) = &self.waiting_hours {
            for camera in added.iter().filter(|camera| cameras.is_new(camera)) {
                self.hours.narrow(Some(camera), wanted);
            }
        }
        for Succession { earlier, later } in cameras.successions() {
            if self.hours.pass_on(earlier, later) {
                self.waiting_hours = None;
            }
        }
    }

    fn apply_hours(&mut self) {
        if let Some((wanted, _)) = self.waiting_hours.take() {
            self.hours = wanted;
        }
    }

    fn all_mut(&mut self) -> impl Iterator<Item = &mut FootageGuard> {
        self.cameras.values_mut().chain([&mut self.others])
    }
}

impl Shorter {
    pub(super) fn is_due(self, now: Duration, delay: Duration) -> bool {
        now.saturating_sub(self.since) >= delay
    }
}

impl FootageGuard {
    fn take(&mut self, wanted: &FootageSettings, now: Duration) {
        self.days.take(wanted.keep_days_max, now);
        self.gb.take(wanted.keep_gb_max, now);
        self.is_main_locked |= wanted.replicate == Some(ReplicationMode::Never);
        self.is_sub_locked |= wanted.replicate_sub == Some(ReplicationMode::Never);
    }
}

impl Limit {
    fn take(&mut self, wanted: Option<Decimal>, now: Duration) {
        match wanted.filter(|wanted| self.applied.is_none_or(|applied| *wanted < applied)) {
            None => *self = Self { applied: wanted, waiting: None },
            Some(wanted) => {
                let announced = self.waiting.filter(|earlier| earlier.wanted <= wanted);
                self.waiting =
                    Some(Shorter { wanted, since: announced.map_or(now, |earlier| earlier.since) });
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    const HOUR: Duration = Duration::from_secs(3600);

    fn take(guard: &mut Guard, hour: u32, settings: Value) {
        guard.take(&serde_json::from_value(settings).unwrap(), hour * HOUR);
    }

    fn days(days: u32) -> Value {
        json!({ "footage": { "keep_days_max": days } })
    }

    fn days_at(guard: &mut Guard, hour: u32, camera: &str) -> Option<f64> {
        guard.advance(hour * HOUR, 24 * HOUR, DeletionPermit::unguarded());
        guard.of(camera).days.applied.map(f64::from)
    }

    #[test]
    fn a_first_limit_waits_a_day_and_a_longer_one_does_not() {
        let guard = &mut Guard::default();
        take(guard, 0, json!({ "footage": { "keep_days_max": 30, "keep_gb_max": 5 } }));
        assert_eq!((days_at(guard, 23, "a"), guard.others.gb.applied), (None, None));
        assert_eq!(
            (days_at(guard, 24, "a"), guard.others.gb.applied.map(f64::from)),
            (Some(30.0), Some(5.0))
        );
        take(guard, 25, days(40));
        assert_eq!((days_at(guard, 25, "a"), guard.others.gb.applied), (Some(40.0), None));
        assert_eq!(guard.waiting().next(), None);
    }

    #[test]
    fn only_shortening_further_starts_the_day_anew() {
        let guard = &mut Guard::default();
        take(guard, 0, days(30));
        take(guard, 20, days(10));
        take(guard, 30, days(10));
        take(guard, 40, days(20));
        assert_eq!(days_at(guard, 43, "a"), None);
        assert_eq!(days_at(guard, 44, "a"), Some(20.0));
    }

    #[test]
    fn a_withdrawn_limit_leaves_no_credit() {
        let guard = &mut Guard::default();
        take(guard, 0, days(10));
        take(guard, 23, json!({}));
        take(guard, 23, days(10));
        assert_eq!(days_at(guard, 46, "a"), None);
    }

    #[test]
    fn a_camera_waits_for_its_own_limit_and_for_losing_a_longer_one() {
        let guard = &mut Guard::default();
        let own = |id: &str, own: u32| json!({ "footage": { "keep_days_max": 30 }, "cameras": { id: { "keep_days_max": own } } });
        take(guard, 0, own("long", 90));
        assert_eq!(days_at(guard, 24, "long"), Some(90.0));
        take(guard, 30, own("short", 8));
        assert_eq!([days_at(guard, 53, "long"), days_at(guard, 53, "short")], [Some(90.0), Some(30.0)]);
        assert_eq!([days_at(guard, 54, "long"), days_at(guard, 54, "short")], [Some(30.0), Some(8.0)]);
        take(guard, 55, days(30));
        assert!(guard.cameras.is_empty(), "{guard:?}");
    }

    #[test]
    fn never_and_none_stay_until_the_site_unlocks_them() {
        let guard = &mut Guard::default();
        let live = json!({ "replicate": "live" });
        take(
            guard,
            0,
            json!({ "tier": "none", "footage": { "replicate": "never" }, "cameras": { "door": live } }),
        );
        let loose = json!({ "tier": "hot", "cameras": { "door": live, "till": live } });
        take(guard, 1, loose.clone());
        let locks = |guard: &Guard| {
            let cameras =
                ["door", "till", "new"].map(|id| guard.of(id).is_main_locked && guard.of(id).is_sub_locked);
            (guard.is_tier_locked, cameras)
        };
        assert_eq!(locks(guard), (true, [false, true, true]));
        guard.unlock();
        take(guard, 2, loose);
        assert_eq!(locks(guard), (false, [false; 3]));
    }
}
