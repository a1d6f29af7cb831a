//! Tells a new camera from one that takes the place of another. Pure.
//!
//! Hours of recording apply to a new camera at once, since it loses nothing by them. The hub and the site both decide that here, from
//! the catalog's history, so that removing a camera and adding it again doesn't get around the wait of narrower hours.

use std::collections::BTreeSet;
use std::time::Duration;

use catalog::{CameraEdit, CameraSettings, Catalog, Revision};
use wire::UnixMicros;

use crate::settings::camera_host;

/// How long a removed camera is remembered. It is longer than the default waits.
const REMEMBERED_FOR: Duration = Duration::from_secs(7 * 86_400);

/// A camera and the host at which it was or is reached.
#[derive(PartialEq, Eq)]
struct Device<'a> {
    camera: &'a str,
    host: String,
    /// The revision in which the camera came to that host, or left it.
    revision: u64,
}

/// The cameras that have lately come to a catalog or left it. One that changes its host does both.
pub struct RecentCameras<'a> {
    catalog: &'a Catalog,
    arrived: Vec<Device<'a>>,
    departed: Vec<Device<'a>>,
    /// False if recent changes have been pushed out of the history. Then no camera counts as new.
    is_complete: bool,
}

impl<'a> RecentCameras<'a> {
    pub fn of(catalog: &'a Catalog, now: UnixMicros) -> Self {
        let is_recent = |revision: &&Revision| now.since(revision.change.at) < REMEMBERED_FOR;
        let is_complete = catalog.history.front().filter(is_recent).is_none_or(|oldest| oldest.number == 1);
        let mut found = Self { catalog, arrived: Vec::new(), departed: Vec::new(), is_complete };
        for revision in catalog.history.iter().filter(is_recent).filter(|one| one.rejection.is_none()) {
            for CameraEdit { camera, before, after } in &revision.change.edits {
                let device =
                    |settings| Device { camera, host: camera_host(settings), revision: revision.number };
                let left = before.as_ref().map(device);
                let came = after.as_ref().map(device);
                if left != came {
                    found.departed.extend(left);
                    found.arrived.extend(came);
                }
            }
        }
        if !is_complete {
            // Any camera may have come in a change that was pushed out.
            for (camera, settings) in &catalog.cameras {
                if !found.arrived.iter().any(|came| came.camera == camera) {
                    found.arrived.push(Device { camera, host: camera_host(settings), revision: 0 });
                }
            }
        }
        found
    }

    /// Whether a camera that was just added is neither a removed one, by its id or its host, nor a copy of a present one.
    pub fn is_new(&self, camera: &str) -> bool {
        let Some(settings) = self.catalog.cameras.get(camera) else { return false };
        let host = camera_host(settings);
        let is_copy = |(id, other): (&String, &CameraSettings)| id != camera && other.url == settings.url;
        self.is_complete
            && !self.departed.iter().any(|gone| gone.camera == camera || gone.host == host)
            && !self.catalog.cameras.iter().any(is_copy)
    }

    /// The cameras that can lose hours: the present ones and those that may come back. `None` if that can be any camera.
    pub fn with_hours_to_lose(&self) -> Option<BTreeSet<&'a str>> {
        let present = self.catalog.cameras.keys().map(String::as_str);
        self.is_complete.then(|| present.chain(self.departed.iter().map(|gone| gone.camera)).collect())
    }

    /// The cameras that take another one's place at its host by the latest revision, in whichever order the two came and went.
    pub fn successions(&self) -> Vec<Succession<'a>> {
        let latest = self.catalog.revision();
        let mut found = Vec::new();
        for came in self.arrived.iter().filter(|came| self.catalog.cameras.contains_key(came.camera)) {
            let is_replaced = |gone: &&Device| {
                gone.host == came.host
                    && gone.camera != came.camera
                    && gone.revision.max(came.revision) == latest
            };
            let replaced = self.departed.iter().filter(is_replaced);
            found.extend(replaced.map(|gone| Succession { earlier: gone.camera, later: came.camera }));
        }
        found
    }
}

/// The ids of two cameras that may be the same device.
#[derive(Debug, PartialEq, Eq)]
pub struct Succession<'a> {
    pub earlier: &'a str,
    pub later: &'a str,
}

#[cfg(test)]
mod tests {
    use catalog::{CatalogChange, ChangeId};
    use serde_json::json;

    use super::*;

    const NOW: UnixMicros = UnixMicros(1_800_000_000_000_000);

    fn set(catalog: &mut Catalog, camera: &str, address: Option<&str>) {
        let after = address.map(|address| {
            let url = format!("rtsp://{address}");
            let settings =
                json!({ "name": "", "url": url, "audio": false, "priority": 1, "single_session": false });
            serde_json::from_value(settings).unwrap()
        });
        let edit = CameraEdit { camera: camera.into(), before: catalog.cameras.get(camera).cloned(), after };
        let change =
            CatalogChange { id: ChangeId(1), by: "eve".into(), at: NOW, force: true, edits: vec![edit] };
        assert_eq!(catalog.record(change, Ok(())).rejection, None);
    }

    fn after(steps: &[(&str, Option<&str>)]) -> Catalog {
        let mut catalog = Catalog::default();
        set(&mut catalog, "till", Some("10.0.0.1/1"));
        steps.iter().for_each(|(camera, address)| set(&mut catalog, camera, *address));
        catalog
    }

    #[test]
    fn a_camera_is_new_unless_it_may_be_one_that_was_recorded() {
        let is_new = |steps: &[(&str, Option<&str>)], now| {
            RecentCameras::of(&after(steps), now).is_new(steps.last().unwrap().0)
        };
        assert!(is_new(&[("door", Some("10.0.0.2/1"))], NOW));
        assert!(is_new(&[("door", Some("10.0.0.1/2"))], NOW), "another channel of a recorder");
        assert!(is_new(&[("till", None), ("door", Some("10.0.0.2/1"))], NOW));
        assert!(!is_new(&[("door", Some("10.0.0.1/1"))], NOW));
        for again in [("till", Some("10.0.0.2/1")), ("door", Some("10.0.0.1/1?x"))] {
            assert!(!is_new(&[("till", None), again], NOW));
            assert!(is_new(&[("till", None), again], NOW + REMEMBERED_FOR));
        }
    }

    #[test]
    fn pushing_a_removal_out_of_the_history_gains_nothing() {
        let mut steps = vec![("till", None)];
        steps.extend([("other", Some("10.0.0.9/1")), ("other", None)].repeat(15));
        steps.push(("door", Some("10.0.0.1/1")));
        let catalog = after(&steps);
        let recent = RecentCameras::of(&catalog, NOW);
        assert!(!recent.is_new("door"));
        assert_eq!(recent.with_hours_to_lose(), None);
    }

    #[test]
    fn pushing_an_arrival_out_of_the_history_gains_nothing() {
        let mut steps = vec![("door", Some("10.0.0.1/1?x"))];
        steps.extend([("other", Some("10.0.0.9/1")), ("other", None)].repeat(15));
        steps.push(("till", None));
        let catalog = after(&steps);
        let found = RecentCameras::of(&catalog, NOW).successions();
        assert_eq!(found, [Succession { earlier: "till", later: "door" }]);
    }

    #[test]
    fn a_camera_succeeds_another_once_and_in_either_order() {
        let removal = ("till", None);
        let copy = ("door", Some("10.0.0.1/1?x"));
        for steps in [&[removal, copy][..], &[copy, removal], &[("door", Some("10.0.0.2/1")), removal, copy]]
        {
            let mut catalog = after(steps);
            let found = RecentCameras::of(&catalog, NOW).successions();
            assert_eq!(found, [Succession { earlier: "till", later: "door" }]);
            set(&mut catalog, "yard", Some("10.0.0.3/1"));
            assert_eq!(RecentCameras::of(&catalog, NOW).successions(), []);
        }
    }
}
