//! Which hours of recording wait at a site, and which apply at once.

use catalog::{CameraEdit, CatalogChange, ChangeId};

use super::*;

/// A site with the camera `till` of the hub, which is recorded always.
struct Shop {
    site: Site,
    cameras: Catalog,
    revision: u64,
}

#[derive(Clone, Copy, PartialEq)]
enum HubWait {
    None,
    Retention,
    Hours,
}

impl Shop {
    fn empty() -> Self {
        Self { site: Site::new(""), cameras: Catalog::default(), revision: 0 }
    }

    fn new() -> Self {
        let mut shop = Self::empty();
        shop.set("till", Some("10.0.0.1/1"));
        shop
    }

    fn set(&mut self, camera: &str, address: Option<&str>) {
        let after = address.map(|address| {
            let url = format!("rtsp://{address}");
            let settings =
                json!({ "name": "", "url": url, "audio": false, "priority": 1, "single_session": false });
            serde_json::from_value(settings).unwrap()
        });
        let edits = vec![CameraEdit {
            camera: camera.into(),
            before: self.cameras.cameras.get(camera).cloned(),
            after,
        }];
        let change =
            CatalogChange { id: ChangeId(1), by: "eve".into(), at: clock::wall(), force: true, edits };
        self.cameras.record(change, Ok(()));
        self.site.settings.follow_cameras(&self.cameras);
    }

    /// Offers Mondays as the hours of a camera, or of all.
    fn narrow(&mut self, camera: Option<&str>, hub: HubWait) {
        let hours = json!({ "hours": "Mon" });
        let settings = match camera {
            Some(id) => json!({ "time_zone": "UTC", "cameras": { id: hours } }),
            None => json!({ "time_zone": "UTC", "footage": hours }),
        };
        self.revision += 1;
        let offer = SettingsOffer {
            revision: self.revision,
            settings: serde_json::from_value(settings).unwrap(),
            known: None,
            inherited: None,
            unpermitted: (hub != HubWait::None).then(Default::default),
            is_only_retention_unpermitted: hub == HubWait::Retention,
        };
        self.site.settings.take(&offer, &self.site.file.fleet, &self.cameras).unwrap();
    }

    /// The hours in force for the camera, and whether the site announces a wait.
    fn hours(&self, camera: &str) -> (String, bool) {
        let report = self.site.settings.apply(&mut self.site.file.clone()).unwrap();
        let hours = self.site.settings.saved.lock().guard.hours.of_camera(Some(camera)).to_owned();
        (hours, report.exceptions.iter().any(|one| one.reason == Delayed))
    }
}

#[test]
fn a_machine_without_cameras_takes_its_hours_unless_the_hub_holds_them_back() {
    for (hub, waits) in [(HubWait::None, false), (HubWait::Retention, false), (HubWait::Hours, true)] {
        let mut shop = Shop::empty();
        shop.narrow(None, hub);
        assert_eq!(shop.hours("till").1, waits);
    }
}

#[test]
fn a_new_camera_has_its_hours_from_the_start() {
    let mut shop = Shop::new();
    shop.narrow(Some("door"), HubWait::Retention);
    assert_eq!(shop.hours("door"), ("Mon".into(), false));
    shop.set("door", Some("10.0.0.2/1"));
    assert_eq!(shop.hours("door"), ("Mon".into(), false));

    shop.narrow(None, HubWait::Hours);
    shop.set("yard", Some("10.0.0.3/1"));
    assert_eq!([shop.hours("till"), shop.hours("yard")], [("always".into(), true), ("Mon".into(), true)]);
}

#[test]
fn removing_a_camera_and_adding_it_again_lifts_no_wait() {
    for id in ["till", "door"] {
        let mut shop = Shop::new();
        shop.set("till", None);
        shop.narrow(Some(id), HubWait::None);
        shop.set(id, Some("10.0.0.1/1?again"));
        assert_eq!(shop.hours(id), ("always".into(), true), "{id}");
    }
    let mut shop = Shop::new();
    shop.narrow(Some("door"), HubWait::None);
    shop.set("door", Some("10.0.0.1/1?copy"));
    shop.set("till", None);
    assert_eq!(shop.hours("door"), ("always".into(), true));
}
