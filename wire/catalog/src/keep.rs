//! The part of a site's settings that deletes footage.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::settings::{Decimal, FootageSettings, SiteSettings};

/// The name of the profile that `holdfast retention set --default --everywhere` writes.
pub const EVERYWHERE_PROFILE: &str = "retention-everywhere";

/// `keep_days_max` and `keep_gb_max`. `None` is not stated.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Keep {
    pub days: Option<Decimal>,
    pub gb: Option<Decimal>,
}

/// A site's retention as the hub sets it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SiteKeep {
    /// For each camera that doesn't state its own. What this doesn't state has no limit.
    pub others: Keep,
    /// By id, and only those that state a limit.
    pub cameras: BTreeMap<String, Keep>,
}

impl Keep {
    fn of(footage: &FootageSettings) -> Self {
        Self { days: footage.keep_days_max, gb: footage.keep_gb_max }
    }

    fn set_in(self, footage: &mut FootageSettings) {
        (footage.keep_days_max, footage.keep_gb_max) = (self.days, self.gb);
    }

    /// Applies `rule` to the days of all of them, and to their sizes.
    fn each<const N: usize>(all: [Self; N], rule: impl Fn([Option<Decimal>; N]) -> Option<Decimal>) -> Self {
        Self { days: rule(all.map(|keep| keep.days)), gb: rule(all.map(|keep| keep.gb)) }
    }
}

/// The age at which a site deletes a camera's footage, given what its own file and the hub state. `None` is no limit.
///
/// The site deletes by this, and the hub's previews and forecasts use it with the file's limit and the `floor` that the site has reported.
pub fn age_at_site(
    in_file: Option<Duration>,
    from_hub: Option<Duration>,
    floor: Duration,
) -> Option<Duration> {
    in_file.or(from_hub.map(|age| age.max(floor)))
}

/// `None` is no limit.
fn longer(one: Option<Decimal>, other: Option<Decimal>) -> Option<Decimal> {
    one.zip(other).map(|(one, other)| if one < other { other } else { one })
}

impl SiteKeep {
    pub fn of(settings: &SiteSettings) -> Self {
        let cameras = settings.cameras.iter().map(|(id, camera)| (id.clone(), Keep::of(camera)));
        Self::new(Keep::of(&settings.footage), cameras)
    }

    fn new(others: Keep, cameras: impl Iterator<Item = (String, Keep)>) -> Self {
        Self { others, cameras: cameras.filter(|(_, keep)| *keep != Keep::default()).collect() }
    }

    /// Replaces all limits of `settings`.
    pub fn set_in(&self, settings: &mut SiteSettings) {
        self.others.set_in(&mut settings.footage);
        for id in self.cameras.keys() {
            settings.cameras.entry(id.clone()).or_default();
        }
        settings.cameras.iter_mut().for_each(|(id, camera)| self.stated(id).set_in(camera));
        settings.cameras.retain(|_, camera| *camera != FootageSettings::default());
    }

    fn stated(&self, camera: &str) -> Keep {
        self.cameras.get(camera).copied().unwrap_or_default()
    }

    /// The limits that apply to a camera.
    pub fn of_camera(&self, camera: &str) -> Keep {
        Keep::each([self.stated(camera), self.others], |[own, others]| own.or(others))
    }

    /// Keeps whatever one of both does. A limit that is the longer one stays stated as it is.
    #[must_use]
    pub fn widened_by(&self, other: &Self) -> Self {
        let others = Keep::each([self.others, other.others], |[one, other]| longer(one, other));
        let camera = |id: &String| {
            let all = [self.stated(id), other.stated(id), self.of_camera(id), other.of_camera(id), others];
            let keep = Keep::each(all, |[own, theirs, one, other, others]| {
                let kept = longer(one, other);
                [own, theirs].into_iter().find(|stated| stated.or(others) == kept).unwrap_or(kept)
            });
            (id.clone(), keep)
        };
        Self::new(others, self.cameras.keys().chain(other.cameras.keys()).map(camera))
    }

    pub fn keeps_more_than(&self, other: &Self) -> bool {
        other.widened_by(self) != *other
    }

    /// These limits, with the keys that differ between `before` and `after` as they are in `after`.
    #[must_use]
    pub fn changed_like(&self, before: &Self, after: &Self) -> Self {
        let rule = |[own, before, after]: [Option<Decimal>; 3]| if before == after { own } else { after };
        let camera =
            |id: &String| (id.clone(), Keep::each([self, before, after].map(|all| all.stated(id)), rule));
        let others = Keep::each([self.others, before.others, after.others], rule);
        Self::new(others, self.cameras.keys().chain(after.cameras.keys()).map(camera))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The days of the site and of its camera `a`.
    fn keep((others, camera): (Option<f64>, Option<f64>)) -> SiteKeep {
        let days = |days: Option<f64>| Keep { days: days.map(|days| days.try_into().unwrap()), gb: None };
        SiteKeep::new(days(others), [("a".to_owned(), days(camera))].into_iter())
    }

    #[test]
    fn widening_gives_each_camera_the_longer_of_its_two_limits() {
        let values = [None, Some(7.0), Some(10.0), Some(30.0)];
        let all = Vec::from_iter(values.iter().flat_map(|site| values.map(|camera| keep((*site, camera)))));
        for (one, other) in all.iter().flat_map(|one| all.iter().map(move |other| (one, other))) {
            let (widened, mut is_longer) = (one.widened_by(other), false);
            for id in ["a", "b"] {
                let expected = longer(one.of_camera(id).days, other.of_camera(id).days);
                assert_eq!(widened.of_camera(id).days, expected, "{one:?} {other:?}");
                is_longer |= expected != one.of_camera(id).days;
            }
            assert_eq!(other.keeps_more_than(one), is_longer, "{one:?} {other:?}");
            let mut settings = SiteSettings::default();
            one.set_in(&mut settings);
            widened.set_in(&mut settings);
            assert_eq!(SiteKeep::of(&settings), widened);
        }
    }
}
