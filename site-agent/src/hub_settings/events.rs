//! Puts the hub's settings about motion and events under those of the file. Pure.

use catalog::settings::{Decimal, FootageSettings, SiteSettings};

use super::exceptions::Exceptions;
use super::guard::wanted;
use crate::config::{SiteConfig, StatedEvents, event_rule};

pub(super) fn layer(settings: &SiteSettings, config: &mut SiteConfig, found: &mut Exceptions) {
    for camera in &mut config.cameras {
        let StatedEvents { keys: file, sensitivity } =
            config.fleet.stated.events.get(&camera.id).cloned().unwrap_or_default();
        let hub = wanted(settings, Some(&camera.id));
        let (in_file, for_camera) =
            (stated(&file), settings.cameras.get(&camera.id).map(stated).unwrap_or_default());
        for key in stated(&hub).into_iter().filter(|key| in_file.contains(key)) {
            let prefix =
                if for_camera.contains(&key) { format!("cameras.{}.", camera.id) } else { String::new() };
            found.in_file(&format!("{prefix}{key}"), &format!("{key} for {}", camera.id));
        }
        let keys = file.over(&hub);
        config.fleet.event_rules.insert(camera.id.clone(), event_rule(&keys));
        camera.onvif_events = keys.onvif_events == Some(true) && camera.onvif.is_some();
        if keys.motion == Some(true) {
            let motion =
                camera.analysis.motion.get_or_insert(motion::Settings { masks: Vec::new(), sensitivity });
            if motion.masks.is_empty() {
                motion.masks = keys.motion_masks.iter().flatten().filter_map(|shares| mask(shares)).collect();
            }
        }
    }
}

fn mask(shares: &[Decimal]) -> Option<[f32; 4]> {
    Some(<[Decimal; 4]>::try_from(shares).ok()?.map(|share| f64::from(share) as f32))
}

fn stated(keys: &FootageSettings) -> Vec<&'static str> {
    let all = [
        ("motion", keys.motion.is_some()),
        ("motion_masks", keys.motion_masks.is_some()),
        ("event_before_s", keys.event_before_s.is_some()),
        ("event_after_s", keys.event_after_s.is_some()),
        ("event_kinds", keys.event_kinds.is_some()),
        ("onvif_events", keys.onvif_events.is_some()),
        ("events_posted", keys.events_posted.is_some()),
    ];
    all.into_iter().filter_map(|(key, is_stated)| is_stated.then_some(key)).collect()
}
