//! Puts the hub's settings about motion, events and recording under those of the file. Pure.

use catalog::settings::{Decimal, ExceptionReason, FootageSettings, MotionSensitivity, SiteSettings};
use recorder::settings::{Camera, Quirks};

use super::exceptions::Exceptions;
use super::guard::wanted;
use crate::config::{SiteConfig, event_rule};

pub(super) fn layer(settings: &SiteSettings, config: &mut SiteConfig, found: &mut Exceptions) {
    for camera in &mut config.cameras {
        let file = config.fleet.stated.events.get(&camera.id);
        let mut hub = wanted(settings, Some(&camera.id));
        let in_file = file.map(stated).unwrap_or_default();
        let for_camera = settings.cameras.get(&camera.id).map(stated).unwrap_or_default();
        let path = |key: &str| match for_camera.contains(&key) {
            true => format!("cameras.{}.{key}", camera.id),
            false => key.to_owned(),
        };
        for key in stated(&hub).into_iter().filter(|key| in_file.contains(key)) {
            found.in_file(&path(key), &format!("{key} for {}", camera.id));
        }
        // A strict quirk can end every session, and the hub must not be able to stop a camera of the file.
        if hub.quirks.take_if(|_| file.is_some()).is_some() {
            let message = format!("site.toml defines {}, so only its quirks apply, not the hub's", camera.id);
            found.add(&path("quirks"), ExceptionReason::InFile, message);
        }
        let keys = file.cloned().unwrap_or_default().over(&hub);
        config.fleet.event_rules.insert(camera.id.clone(), event_rule(&keys));
        set_motion(camera, &keys);
        set_recording(camera, &keys);
    }
}

fn set_motion(camera: &mut Camera, keys: &FootageSettings) {
    if keys.motion != Some(true) {
        return;
    }
    let motion = camera.analysis.motion.get_or_insert_default();
    if motion.masks.is_empty() {
        motion.masks = keys.motion_masks.iter().flatten().filter_map(|shares| mask(shares)).collect();
    }
    motion.sensitivity = match keys.motion_sensitivity {
        Some(MotionSensitivity::Low) => motion::Sensitivity::Low,
        Some(MotionSensitivity::Normal) => motion::Sensitivity::Normal,
        Some(MotionSensitivity::High) => motion::Sensitivity::High,
        None => motion.sensitivity,
    };
}

fn set_recording(camera: &mut Camera, keys: &FootageSettings) {
    camera.onvif_events = keys.onvif_events == Some(true) && camera.onvif.is_some();
    camera.metadata = keys.metadata.unwrap_or(camera.metadata);
    // It is on already wherever it can work.
    camera.card &= keys.card != Some(false);
    for (at, stream) in camera.streams.iter_mut().enumerate() {
        if let Some(mbit) = keys.sub_rate_mbit.filter(|_| at > 0 && !stream.is_rate_stated) {
            (stream.rate_bps, stream.is_rate_stated) = ((f64::from(mbit) * 1e6).round() as u64, true);
        }
        if let Some(quirks) = &keys.quirks {
            let quirks = Quirks::from_names(quirks.iter().filter_map(|quirk| quirk.split_once('=')));
            stream.quirks = Quirks { transport: stream.quirks.transport, ..quirks };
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
        ("motion_sensitivity", keys.motion_sensitivity.is_some()),
        ("metadata", keys.metadata.is_some()),
        ("card", keys.card.is_some()),
        ("sub_rate_mbit", keys.sub_rate_mbit.is_some()),
        ("quirks", keys.quirks.is_some()),
    ];
    all.into_iter().filter_map(|(key, is_stated)| is_stated.then_some(key)).collect()
}
