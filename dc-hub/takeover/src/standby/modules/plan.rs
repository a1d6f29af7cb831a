//! Which of a site's modules this node would run, and why not the others. Pure.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use api::status::StandbyModule;
use modules::{Analysis, MOTION};
use recorder::settings::{Camera, StandbyConfig};

const STAYS: &str = "a stream of the camera never leaves the site, so neither does the module's state";

/// By camera.
pub(super) type ModulePlan = BTreeMap<String, Vec<StandbyModule>>;

pub(super) fn unprotected(name: &str, reason: String) -> StandbyModule {
    StandbyModule { name: name.to_owned(), protected: false, reason, needs_attention: true }
}

/// `lacks` says why the node can't run a module. Cameras with a higher priority get the site's `places` first.
pub(super) fn plan(
    config: &StandbyConfig,
    mut places: usize,
    lacks: impl Fn(&str) -> Option<String>,
) -> ModulePlan {
    let mut cameras = Vec::from_iter(config.cameras.iter().filter(|camera| camera.has_modules()));
    cameras.sort_by_key(|camera| Reverse(camera.priority));
    let mut judge = |camera: &Camera, name: &str| {
        if config.modules_stay.contains(&camera.id) {
            return StandbyModule { needs_attention: false, ..unprotected(name, STAYS.to_owned()) };
        }
        if let Some(why) = lacks(name) {
            return unprotected(name, why);
        }
        let Some(left) = places.checked_sub(1) else {
            return unprotected(
                name,
                "the site has more modules than half of standby.modules_max".to_owned(),
            );
        };
        places = left;
        StandbyModule { name: name.to_owned(), protected: true, ..StandbyModule::default() }
    };
    let of_camera = |camera: &Camera| {
        (camera.id.clone(), camera.analysis.names().map(|name| judge(camera, name)).collect())
    };
    cameras.into_iter().map(of_camera).collect()
}

/// The part of a camera's analysis that is protected.
pub(super) fn analysis(camera: &Camera, planned: &[StandbyModule]) -> Analysis {
    let runs = |name: &str| planned.iter().any(|module| module.protected && module.name == name);
    Analysis {
        modules: camera.analysis.modules.iter().filter(|name| runs(name)).cloned().collect(),
        motion: camera.analysis.motion.clone().filter(|_| runs(MOTION)),
    }
}

#[cfg(test)]
mod tests {
    use wire::{SiteId, proto};

    use super::*;

    #[test]
    fn only_what_the_node_has_and_has_room_for_is_protected() {
        let camera = |id: &str, priority, modules_stay| proto::CameraConfiguration {
            id: id.to_owned(),
            priority,
            modules: vec!["faces".to_owned(), "count".to_owned()],
            modules_stay,
            streams: vec![proto::StreamConfiguration {
                name: "main".to_owned(),
                url: "rtsp://192.0.2.1/main".to_owned(),
                ..Default::default()
            }],
            ..Default::default()
        };
        let cameras = vec![camera("yard", 1, false), camera("safe", 9, true), camera("door", 5, false)];
        let config =
            proto::Configuration { segment_ms: 10_000, fragment_ms: 1000, cameras, ..Default::default() };
        let config = StandbyConfig::from_proto(&SiteId::new("shop-1").unwrap(), &config).unwrap();
        let plan = plan(&config, 1, |name| (name == "faces").then(|| "it is missing".to_owned()));
        let runs = |id: &str| analysis(config.camera(id).unwrap(), &plan[id]).modules;
        assert_eq!(["door", "yard", "safe"].map(runs), [vec!["count"], vec![], vec![]]);
        assert_eq!(plan["door"][0], unprotected("faces", "it is missing".to_owned()));
        assert!(plan["yard"][1].reason.contains("standby.modules_max"));
        assert!(plan["safe"].iter().all(|module| module.reason == STAYS && !module.needs_attention));
    }
}
