//! The part of a site's settings that says when its cameras are recorded.

use std::collections::BTreeMap;

use input::hours::{Hours, WrittenHours};
use serde::{Deserialize, Serialize};

use crate::settings::SiteSettings;

/// The default is to record always.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SiteHours {
    /// The hub's `time_zone`, if any hours are stated.
    pub zone: Option<String>,
    /// For each camera that doesn't state its own.
    others: Option<String>,
    cameras: BTreeMap<String, String>,
}

impl SiteHours {
    pub fn of(settings: &SiteSettings) -> Self {
        let cameras =
            settings.cameras.iter().filter_map(|(id, camera)| Some((id.clone(), camera.hours.clone()?)));
        let stated = Self { zone: None, others: settings.footage.hours.clone(), cameras: cameras.collect() };
        Self { zone: settings.time_zone.clone().filter(|_| !stated.is_unstated()), ..stated }
    }

    pub fn is_unstated(&self) -> bool {
        *self == Self::default()
    }

    /// `None` stands for the cameras that state none.
    pub fn of_camera(&self, camera: Option<&str>) -> &str {
        camera.and_then(|id| self.cameras.get(id)).or(self.others.as_ref()).map_or("always", String::as_str)
    }

    /// Reads the hours of a camera, as [`Self::of_camera`] finds them.
    pub fn written(&self, camera: Option<&str>) -> Option<WrittenHours> {
        WrittenHours::read(self.of_camera(camera)).ok()
    }

    /// Whether `other` leaves out a time at which this records the camera. Another zone moves all hours.
    pub fn records_more_of(&self, camera: Option<&str>, other: &Self) -> bool {
        let [own, theirs] = [self, other].map(|all| Hours::read(all.of_camera(camera)).ok());
        theirs.is_some_and(|theirs| {
            !theirs.is_always() && (self.zone != other.zone || own.is_none_or(|own| !theirs.includes(&own)))
        })
    }

    pub fn records_more_than(&self, other: &Self) -> bool {
        !other.is_unstated() && self.narrowed_by(other).next().is_some()
    }

    /// The cameras of which `other` records less. `None` stands for those that state no hours.
    pub fn narrowed_by<'a>(&'a self, other: &'a Self) -> impl Iterator<Item = Option<&'a str>> {
        let cameras = self.cameras.keys().chain(other.cameras.keys()).map(|id| Some(id.as_str()));
        cameras.chain([None]).filter(|camera| self.records_more_of(*camera, other))
    }

    /// Gives `camera` the hours that it has in `other`, if those record less. The hours of all other cameras stay.
    pub fn narrow(&mut self, camera: Option<&str>, other: &Self) {
        if !self.records_more_of(camera, other) {
            return;
        }
        if Self::default().narrowed_by(self).next().is_none() {
            self.zone.clone_from(&other.zone);
        }
        let hours = other.of_camera(camera).to_owned();
        match camera {
            Some(id) => self.cameras.insert(id.to_owned(), hours),
            None => self.others.replace(hours),
        };
    }

    /// Gives the camera `later` the hours of `earlier`, if those have a time that its own lack. Returns whether they have.
    pub fn pass_on(&mut self, earlier: &str, later: &str) -> bool {
        let [of_earlier, of_later] = [earlier, later].map(|id| Hours::read(self.of_camera(Some(id))).ok());
        let is_less = of_earlier.zip(of_later).is_some_and(|(earlier, later)| !later.includes(&earlier));
        if is_less {
            self.cameras.insert(later.to_owned(), self.of_camera(Some(earlier)).to_owned());
        }
        is_less
    }

    /// States these hours in `settings`, wherever `present` records less.
    pub fn put_back(&self, present: &Self, settings: &mut SiteSettings) {
        for camera in self.narrowed_by(present) {
            let footage = match camera {
                Some(id) => settings.cameras.entry(id.to_owned()).or_default(),
                None => &mut settings.footage,
            };
            footage.hours = Some(self.of_camera(camera).to_owned());
            if !self.is_unstated() && self.zone != present.zone {
                settings.time_zone.clone_from(&self.zone);
            }
        }
        // A camera that had wider hours than the others must not get theirs back.
        for (id, hours) in self
            .cameras
            .iter()
            .filter(|(id, _)| !present.cameras.contains_key(*id) && self.records_more_of(None, present))
        {
            settings.cameras.entry(id.clone()).or_default().hours = Some(hours.clone());
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};

    use super::*;

    fn settings(zone: &str, all: Option<&str>, till: Option<&str>) -> SiteSettings {
        from_value(json!({ "time_zone": zone, "footage": { "hours": all }, "cameras": { "till": { "hours": till } } })).unwrap()
    }

    #[test]
    fn fewer_hours_and_another_zone_record_less() {
        let before = SiteHours::of(&settings("UTC", Some("Mon"), Some("Mon-Tue")));
        let is_less = |zone, all, till| before.records_more_than(&SiteHours::of(&settings(zone, all, till)));
        assert!(is_less("UTC", Some("Mon"), None) && is_less("Asia/Tokyo", Some("Mon-Fri"), None));
        assert!(!is_less("UTC", Some("Mon-Tue"), None) && !is_less("Asia/Tokyo", None, Some("always")));
    }

    #[test]
    fn whatever_a_change_has_taken_is_put_back() {
        let hours = [None, Some("Mon"), Some("Tue"), Some("Mon-Tue")];
        let all = ["UTC", "Asia/Tokyo"]
            .map(|zone| hours.map(|all| hours.map(|till| settings(zone, all, till))).concat())
            .concat();
        for before in all.iter().map(SiteHours::of) {
            for mut after in all.clone() {
                before.put_back(&SiteHours::of(&after), &mut after);
                assert!(!before.records_more_than(&SiteHours::of(&after)), "{before:?}, {after:?}");
            }
        }
    }
}
