//! Settings and labels as the API has them, as the control log has them, and key by key for a plan.

use std::collections::BTreeMap;

use access::LabelName;
use api::cameras::CameraDefinition;
use api::fleet::FleetSettings;
use api::retention::RetentionLimit;
use catalog::settings::{
    FootageSettings, PartnerSettings, SiteSettings, StreamSettings, UploadLimit, UploadWindow,
};
use catalog::settings_check::RATE_MBIT_RANGE;
use catalog::{CameraSettings, SiteHours};
use custody::retention::rules;
use decide::control::fleet::{Labels, Settings};
use decide::control::retention::RetentionRule;
use input::hours::WrittenHours;
use provision::settings::check_stream_url;
use serde::Serialize;
use wire::text::excerpt;

use super::findings::Errors;

/// Of a site, as the accounts allow them.
pub(super) const LABELS_MAX: usize = 16;

/// Values as people read them, by key.
pub(super) type Keys = BTreeMap<String, String>;

/// `stored` are the settings that the site or profile has now.
pub(super) fn checked(
    asked: &FleetSettings,
    stored: Option<&Settings>,
    place: &str,
    errors: &mut Errors,
) -> Settings {
    check_hours(&asked.site, stored.map(|stored| &stored.site), place, errors);
    for (key, what) in asked.site.check() {
        errors.add(place, format_args!("{key} {what}"));
    }
    for (id, camera) in asked.site.cameras.iter().take(catalog::CAMERAS_MAX) {
        let mut urls = camera.streams.iter().flatten().filter_map(|stream| stream.url.as_deref());
        if let Some(why) = urls.find_map(|url| check_stream_url(url).err()) {
            errors.add(place, format_args!("cameras.{}.streams has a url that {why}", excerpt(id)));
        }
    }
    let mut hub = RetentionRule::default();
    match rules::age_limit(asked.hub_keep_days_max) {
        Ok(age) => hub.age = age,
        Err(why) => errors.add(place, format_args!("hub_keep_days_max: {why}")),
    }
    match rules::size_limit(asked.hub_keep_gb_max) {
        Ok(bytes) => hub.bytes = bytes,
        Err(why) => errors.add(place, format_args!("hub_keep_gb_max: {why}")),
    }
    if asked.uplink_mbit.is_some_and(|mbit| !RATE_MBIT_RANGE.contains(&f64::from(mbit))) {
        let (least, most) = RATE_MBIT_RANGE.into_inner();
        errors.add(place, format_args!("uplink_mbit must be from {least} to {most}"));
    }
    let mut site = asked.site.with_portable_hours();
    site.cameras.retain(|_, camera| *camera != FootageSettings::default());
    Settings { site, hub, priority: asked.priority, uplink_mbit: asked.uplink_mbit, partner: None }
}

/// Refuses hours with two meanings. Those that are `stored` already pass, or nothing else could be changed beside them.
pub(super) fn check_hours(
    asked: &SiteSettings,
    stored: Option<&SiteSettings>,
    place: &str,
    errors: &mut Errors,
) {
    let stored = stored.map(SiteHours::of).unwrap_or_default();
    let cameras =
        asked.cameras.iter().take(catalog::CAMERAS_MAX).map(|(id, camera)| (Some(id.as_str()), camera));
    for (camera, footage) in [(None, &asked.footage)].into_iter().chain(cameras) {
        let Some(hours) = footage.hours.as_deref().filter(|hours| *hours != stored.of_camera(camera)) else {
            continue;
        };
        let prefix = camera.map(|id| format!("cameras.{}.", excerpt(id))).unwrap_or_default();
        // A text that can't be read is named by `checked`.
        for doubt in WrittenHours::read(hours).into_iter().flat_map(|written| written.doubts) {
            errors.add(place, format_args!("{prefix}hours {doubt}"));
        }
    }
}

pub(super) fn shown(settings: &Settings) -> FleetSettings {
    FleetSettings {
        site: settings.site.clone(),
        hub_keep_days_max: rules::shown_days(settings.hub),
        hub_keep_gb_max: rules::shown_gb(settings.hub),
        priority: settings.priority,
        uplink_mbit: settings.uplink_mbit,
    }
}

/// Any value that is `present` already is accepted, since `PUT /sites/{site}/labels` takes any.
pub(super) fn checked_labels(asked: &Keys, present: &Labels, place: &str, errors: &mut Errors) -> Labels {
    if asked.len() > LABELS_MAX {
        errors
            .add(place, format_args!("labels: there are {}, at most {LABELS_MAX} are allowed", asked.len()));
    }
    let mut labels = Labels::new();
    for (name, value) in asked.iter().take(LABELS_MAX) {
        match LabelName::new(name) {
            Ok(name) if excerpt(value) == *value || present.get(&name) == Some(value) => {
                labels.insert(name, value.clone());
            }
            Ok(_) => errors.add(
                place,
                format_args!("labels.{name} must have at most 200 bytes and no control characters"),
            ),
            Err(why) => errors.add(place, format_args!("labels.{}: {why}", excerpt(name))),
        }
    }
    labels
}

pub(super) fn shown_labels(labels: &Labels) -> Keys {
    labels.iter().map(|(name, value)| (name.to_string(), value.clone())).collect()
}

pub(super) fn label_keys(labels: &Labels) -> Keys {
    labels.iter().map(|(name, value)| (format!("labels.{name}"), excerpt(value))).collect()
}

pub(super) fn network_keys(networks: &[String]) -> Keys {
    stated([("camera_networks", (!networks.is_empty()).then(|| networks.join(", ")))])
}

/// Named as in the reports of sites.
pub(super) fn keys(settings: &Settings) -> Keys {
    let limit = |limit| match limit {
        RetentionLimit::AtMost(most) => most.to_string(),
        RetentionLimit::None(_) => "unlimited".to_owned(),
    };
    let site = &settings.site;
    let mut keys = stated([
        ("time_zone", site.time_zone.clone()),
        ("rate_mbit_max", site.rate_mbit_max.map(|rate| rate.to_string())),
        ("windows", site.windows.as_deref().map(|windows| list(windows, window))),
        ("limits", site.limits.as_deref().map(|limits| list(limits, upload_limit))),
        ("tier", site.tier.map(word)),
        ("encrypt", site.encrypt.map(|is_on| is_on.to_string())),
        ("hub_keep_days_max", rules::shown_days(settings.hub).map(limit)),
        ("hub_keep_gb_max", rules::shown_gb(settings.hub).map(limit)),
        ("priority", settings.priority.map(|priority| priority.to_string())),
        ("uplink_mbit", settings.uplink_mbit.map(|rate| rate.to_string())),
    ]);
    keys.extend(footage_keys(&site.footage));
    keys.extend(settings.partner.iter().flat_map(partner_keys));
    for (id, camera) in &site.cameras {
        keys.extend(
            footage_keys(camera).into_iter().map(|(key, value)| (format!("cameras.{id}.{key}"), value)),
        );
    }
    keys
}

/// Without the password.
pub(super) fn camera_keys(settings: &CameraSettings) -> Keys {
    let camera = CameraDefinition::of("", settings.clone());
    stated([
        ("name", camera.name),
        ("url", Some(camera.url)),
        ("sub_url", camera.sub_url),
        ("onvif", camera.onvif),
        ("username", camera.username),
        ("rate_bps", settings.rate_bps.map(|rate| rate.to_string())),
        ("audio", Some(settings.audio.to_string())),
        ("priority", Some(settings.priority.to_string())),
        ("single_session", Some(settings.single_session.to_string())),
        ("transport", Some(settings.transport.unwrap_or_default().name().to_owned())),
    ])
}

fn partner_keys(partner: &PartnerSettings) -> Keys {
    stated([
        ("partner", Some(partner.site.to_string())),
        ("partner_cameras", partner.cameras.as_deref().map(|cameras| list(cameras, |id| excerpt(id)))),
        ("partner_stream", partner.stream.map(word)),
        ("partner_keep_days_max", partner.keep_days_max.map(|days| days.to_string())),
        ("partner_keep_gb_max", partner.keep_gb_max.map(|gb| gb.to_string())),
    ])
}

fn footage_keys(footage: &FootageSettings) -> Keys {
    stated([
        ("keep_days_max", footage.keep_days_max.map(|days| days.to_string())),
        ("keep_gb_max", footage.keep_gb_max.map(|gb| gb.to_string())),
        ("replicate", footage.replicate.map(word)),
        ("replicate_sub", footage.replicate_sub.map(word)),
        ("motion", footage.motion.map(|is_on| is_on.to_string())),
        (
            "motion_masks",
            footage.motion_masks.as_deref().map(|masks| list(masks, |mask| list(mask, ToString::to_string))),
        ),
        ("event_before_s", footage.event_before_s.map(|seconds| seconds.to_string())),
        ("event_after_s", footage.event_after_s.map(|seconds| seconds.to_string())),
        ("event_kinds", footage.event_kinds.as_deref().map(|kinds| list(kinds, |kind| excerpt(kind)))),
        ("onvif_events", footage.onvif_events.map(|is_on| is_on.to_string())),
        ("events_posted", footage.events_posted.map(|is_posted| is_posted.to_string())),
        ("motion_sensitivity", footage.motion_sensitivity.map(word)),
        ("metadata", footage.metadata.map(|is_on| is_on.to_string())),
        ("hours", footage.hours.as_deref().map(excerpt)),
        ("card", footage.card.map(|is_on| is_on.to_string())),
        ("sub_rate_mbit", footage.sub_rate_mbit.map(|rate| rate.to_string())),
        ("quirks", footage.quirks.as_deref().map(|quirks| list(quirks, |quirk| excerpt(quirk)))),
        ("streams", footage.streams.as_deref().map(|streams| list(streams, stream))),
    ])
}

fn stream(stream: &StreamSettings) -> String {
    let parts = [
        Some(excerpt(&stream.name)),
        stream.url.clone(),
        stream.transport.map(word),
        stream.replicate.map(word),
        stream.rate_mbit.map(|rate| format!("{rate} Mbit/s")),
        stream.quirks.as_deref().map(|quirks| list(quirks, |quirk| excerpt(quirk))),
    ];
    parts.into_iter().flatten().collect::<Vec<_>>().join(" ")
}

fn stated<const N: usize>(keys: [(&str, Option<String>); N]) -> Keys {
    keys.into_iter().filter_map(|(key, value)| value.map(|value| (key.to_owned(), value))).collect()
}

/// The name of a variant, as files spell it.
fn word(variant: impl Serialize) -> String {
    serde_json::to_value(variant).ok().and_then(|name| name.as_str().map(str::to_owned)).unwrap_or_default()
}

fn list<T>(items: &[T], text: fn(&T) -> String) -> String {
    format!("[{}]", items.iter().map(text).collect::<Vec<_>>().join(", "))
}

fn window(window: &UploadWindow) -> String {
    format!("{}-{}", window.from, window.to)
}

fn upload_limit(limit: &UploadLimit) -> String {
    let parts = [
        Some(word(limit.class)),
        limit.rate_mbit_max.map(|rate| format!("{rate} Mbit/s")),
        limit.percent_max.map(|percent| format!("{percent} %")),
        limit.from.as_ref().zip(limit.to.as_ref()).map(|(from, to)| format!("{from}-{to}")),
    ];
    parts.into_iter().flatten().collect::<Vec<_>>().join(" ")
}
