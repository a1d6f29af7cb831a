//! The keys of `[[camera]]` about events and recording that the hub can set too.

use std::collections::BTreeMap;
use std::time::Duration;

use catalog::settings::{Decimal, FootageSettings};
use catalog::settings_check::{EVENT_MARGIN_S_MAX, check_event_kinds};
use recorder::settings::sections::CameraSection;
use sender::around_events::{EventRule, MARGIN};
use service::config::check::Validator;
use service::config::values::{Integer, Number};

/// By camera id. The keys about motion and recording are checked with the camera.
pub(super) fn stated(cameras: &[CameraSection], check: &mut Validator) -> BTreeMap<String, FootageSettings> {
    let mut stated = BTreeMap::new();
    for (at, camera) in cameras.iter().enumerate() {
        let key = |name: &str| format!("camera[{at}].{name}");
        let mut margin = |name: &str, seconds: Option<Integer>| {
            let seconds = check.integer(&key(name), Some(seconds?), 0, 0..=EVENT_MARGIN_S_MAX.into());
            u16::try_from(seconds).ok()
        };
        let sensitivity = camera.motion_sensitivity.as_ref().map(|word| word.0.trim().to_lowercase());
        let sub_rate = camera.stream.iter().flatten().skip(1).find_map(|stream| stream.rate_mbit.as_ref());
        let keys = FootageSettings {
            event_before_s: margin("event_before_s", camera.event_before_s),
            event_after_s: margin("event_after_s", camera.event_after_s),
            event_kinds: camera
                .event_kinds
                .as_ref()
                .map(|kinds| kinds.iter().map(|kind| kind.0.clone()).collect()),
            events_posted: camera.events_posted.map(|flag| flag.0),
            onvif_events: camera.onvif_events.map(|flag| flag.0),
            motion: camera.motion.map(|flag| flag.0),
            motion_masks: camera
                .motion_masks
                .as_ref()
                .map(|masks| masks.iter().map(|mask| shares(mask)).collect()),
            motion_sensitivity: serde_json::from_value(sensitivity.into()).ok(),
            metadata: camera.metadata.map(|flag| flag.0),
            card: camera.card.map(|flag| flag.0),
            sub_rate_mbit: sub_rate.and_then(|rate| Decimal::try_from(rate.0).ok()),
            ..FootageSettings::default()
        };
        if let Err(what) = check_event_kinds(keys.event_kinds.as_deref().unwrap_or_default()) {
            check.problem(&key("event_kinds"), what);
        }
        stated.extend(camera.id.as_ref().map(|id| (id.0.clone(), keys)));
    }
    stated
}

fn shares(mask: &[Number]) -> Vec<Decimal> {
    mask.iter().filter_map(|share| Decimal::try_from(share.0).ok()).collect()
}

pub(crate) fn event_rule(keys: &FootageSettings) -> EventRule {
    let margin = |seconds: Option<u16>| seconds.map_or(MARGIN, |seconds| Duration::from_secs(seconds.into()));
    EventRule {
        before: margin(keys.event_before_s),
        after: margin(keys.event_after_s),
        kinds: keys.event_kinds.clone().unwrap_or_default(),
        is_posted: keys.events_posted.unwrap_or(false),
    }
}
