//! The keys that a TOML file and a spreadsheet have in common. Errors read as the end of a sentence that begins with the key.

use access::LabelName;
use api::fleet::{FleetCamera, FleetSettings};
use api::retention::{DAYS_RANGE, GB_RANGE};
use catalog::CameraTransport;
use catalog::settings::{Decimal, FootageSettings, MotionSensitivity, SiteTier, StreamSettings, UploadClass};
use catalog::settings_check::{
    EVENT_MARGIN_S_MAX, KEEP_DAYS_RANGE, KEEP_GB_RANGE, RATE_MBIT_RANGE, STREAM_MBIT_RANGE,
    check_event_kinds, check_motion_masks, check_quirks,
};
use input::hours::WrittenHours;
use input::url::{self, UrlError};
use wire::ReplicationMode;

use crate::model::PasswordSource;
use crate::value::Value;

pub(crate) const FOOTAGE: &[&str] = &[
    "keep_days_max",
    "keep_gb_max",
    "replicate",
    "replicate_sub",
    "motion",
    "motion_masks",
    "event_before_s",
    "event_after_s",
    "event_kinds",
    "events_posted",
    "onvif_events",
    "motion_sensitivity",
    "metadata",
    "card",
    "sub_rate_mbit",
    "quirks",
    "hours",
];
/// Besides [`FOOTAGE`].
pub(crate) const SETTINGS: &[&str] = &[
    "time_zone",
    "hub_keep_days_max",
    "hub_keep_gb_max",
    "rate_mbit_max",
    "uplink_mbit",
    "tier",
    "priority",
    "encrypt",
];
pub(crate) const CAMERA: &[&str] =
    &["name", "url", "sub_url", "onvif", "rate_mbit", "audio", "priority", "single_session", "transport"];
pub(crate) const STREAM: &[&str] = &["name", "url", "transport", "quirks", "replicate", "rate_mbit"];
pub(crate) const LOGIN: &[&str] = &["username", "password_file", "password_env"];

pub(crate) const TIERS: &[(&str, SiteTier)] =
    &[("hot", SiteTier::Hot), ("warm", SiteTier::Warm), ("cold", SiteTier::Cold), ("none", SiteTier::None)];
pub(crate) const CLASSES: &[(&str, UploadClass)] =
    &[("backlog", UploadClass::Backlog), ("fetch", UploadClass::Fetch), ("live", UploadClass::Live)];
const TRANSPORTS: &[(&str, CameraTransport)] = &[
    ("tcp", CameraTransport::Tcp),
    ("udp", CameraTransport::Udp),
    ("multicast", CameraTransport::Multicast),
];

const UNKNOWN: &str = "is unknown";

/// As far as one level of a file states it.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Login {
    /// Empty for no login.
    pub(crate) username: Option<String>,
    pub(crate) password: Option<PasswordSource>,
}

impl Login {
    pub(crate) fn set(&mut self, key: &str, value: Value<'_>) -> Result<(), String> {
        let text = value.long_text()?.to_owned();
        let is_variable = text.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
        match key {
            "username" => self.username = Some(if text.is_empty() { text } else { value.text()? }),
            _ if text.is_empty() => return Err("is empty".into()),
            _ if self.password.is_some() => return Err("is a second password: give only one".into()),
            "password_file" => self.password = Some(PasswordSource::File(text)),
            _ if is_variable => self.password = Some(PasswordSource::Env(text)),
            _ => return Err("must be the name of an environment variable, without `$`".into()),
        }
        Ok(())
    }
}

pub(crate) fn set_footage(footage: &mut FootageSettings, key: &str, value: Value<'_>) -> Result<(), String> {
    match key {
        "keep_days_max" => footage.keep_days_max = Some(value.decimal(KEEP_DAYS_RANGE)?),
        "keep_gb_max" => footage.keep_gb_max = Some(value.decimal(KEEP_GB_RANGE)?),
        "replicate" => footage.replicate = Some(value.word(&ReplicationMode::NAMES)?),
        "replicate_sub" => footage.replicate_sub = Some(value.word(&ReplicationMode::NAMES)?),
        "motion" => footage.motion = Some(value.flag()?),
        "motion_masks" => footage.motion_masks = Some(motion_masks(value)?),
        "event_before_s" => footage.event_before_s = Some(event_margin(value)?),
        "event_after_s" => footage.event_after_s = Some(event_margin(value)?),
        "event_kinds" => footage.event_kinds = Some(event_kinds(value)?),
        "onvif_events" => footage.onvif_events = Some(value.flag()?),
        "events_posted" => footage.events_posted = Some(value.flag()?),
        "motion_sensitivity" => footage.motion_sensitivity = Some(value.word(&MotionSensitivity::NAMES)?),
        "metadata" => footage.metadata = Some(value.flag()?),
        "hours" => footage.hours = Some(WrittenHours::read_entered(value.long_text()?)?.portable),
        "card" => footage.card = Some(value.flag()?),
        "sub_rate_mbit" => footage.sub_rate_mbit = Some(value.decimal(STREAM_MBIT_RANGE)?),
        "quirks" => footage.quirks = Some(quirks(value)?),
        _ => return Err(UNKNOWN.into()),
    }
    Ok(())
}

fn event_margin(value: Value<'_>) -> Result<u16, String> {
    let whole = value.number(0.0..=EVENT_MARGIN_S_MAX.into()).ok().filter(|number| number.fract() == 0.0);
    whole
        .map(|number| number as u16)
        .ok_or_else(|| format!("must be a whole number from 0 to {EVENT_MARGIN_S_MAX}"))
}

fn event_kinds(value: Value<'_>) -> Result<Vec<String>, String> {
    let items = value.items(&[',', ';', ' ']).ok_or("must be a list such as [\"person\", \"vehicle\"]")?;
    let kinds = items.into_iter().map(Value::text).collect::<Result<Vec<_>, _>>()?;
    check_event_kinds(&kinds).map(|()| kinds)
}

fn quirks(value: Value<'_>) -> Result<Vec<String>, String> {
    let items = value.items(&[',', ';']).ok_or("must be a list such as [\"teardown=always\"]")?;
    let quirk = |item: Value<'_>| item.text().map(|text| text.to_lowercase().replace(' ', ""));
    let quirks = items.into_iter().map(quirk).collect::<Result<Vec<_>, _>>()?;
    check_quirks(&quirks).map(|()| quirks)
}

/// In a cell: `0.5 0 0.5 1; 0 0 1 0.1`.
fn motion_masks(value: Value<'_>) -> Result<Vec<Vec<Decimal>>, String> {
    const NO_LIST: &str =
        "must be a list of [x, y, width, height], such as [[0.5, 0, 0.5, 1]] for the right half";
    let mask = |mask: Value<'_>| -> Result<Vec<Decimal>, String> {
        mask.items(&[' ']).ok_or(NO_LIST)?.into_iter().map(|share| share.decimal(0.0..=1.0)).collect()
    };
    let masks = value.items(&[';']).ok_or(NO_LIST)?.into_iter().map(mask).collect::<Result<Vec<_>, _>>()?;
    check_motion_masks(&masks).map(|()| masks)
}

pub(crate) fn set_setting(settings: &mut FleetSettings, key: &str, value: Value<'_>) -> Result<(), String> {
    match key {
        "time_zone" => settings.site.time_zone = Some(time_zone(&value.text()?)?),
        "hub_keep_days_max" => settings.hub_keep_days_max = Some(value.limit(DAYS_RANGE)?),
        "hub_keep_gb_max" => settings.hub_keep_gb_max = Some(value.limit(GB_RANGE)?),
        "rate_mbit_max" => settings.site.rate_mbit_max = Some(value.decimal(RATE_MBIT_RANGE)?),
        "uplink_mbit" => settings.uplink_mbit = Some(value.decimal(RATE_MBIT_RANGE)?),
        "tier" => settings.site.tier = Some(value.word(TIERS)?),
        "encrypt" => settings.site.encrypt = Some(value.flag()?),
        "priority" => settings.priority = Some(value.priority()?),
        _ => set_footage(&mut settings.site.footage, key, value)?,
    }
    Ok(())
}

/// Returns doubts about the value.
pub(crate) fn set_camera(
    camera: &mut FleetCamera,
    key: &str,
    value: Value<'_>,
) -> Result<Vec<String>, String> {
    let mut doubts = Vec::new();
    let mut url = |scheme| {
        let text = value.long_text()?;
        doubts = check_url(text, scheme)?;
        let tidy = url::tidy(text, scheme);
        // Quotes within quotes, or a scheme that makes it too long.
        let is_settled = Value::Text(&tidy).long_text().is_ok_and(|again| url::tidy(again, scheme) == tidy);
        if is_settled { check_url(&tidy, scheme).map(|_| tidy) } else { Err("is not a URL".to_owned()) }
    };
    match key {
        "name" => camera.name = Some(value.text()?),
        "url" => camera.url = url("rtsp")?,
        "sub_url" => camera.sub_url = Some(url("rtsp")?),
        "onvif" => camera.onvif = Some(url("http")?),
        "rate_mbit" => camera.rate_bps = Some((value.number(STREAM_MBIT_RANGE)? * 1e6).round() as u64),
        "audio" => camera.audio = Some(value.flag()?),
        "priority" => camera.priority = Some(value.priority()?),
        "single_session" => camera.single_session = Some(value.flag()?),
        "transport" => camera.transport = Some(value.word(TRANSPORTS)?),
        _ => return Err(UNKNOWN.into()),
    }
    Ok(doubts)
}

/// Likewise.
pub(crate) fn set_stream(
    stream: &mut StreamSettings,
    key: &str,
    value: Value<'_>,
) -> Result<Vec<String>, String> {
    let (mut camera, mut doubts) = (FleetCamera::default(), Vec::new());
    match key {
        "name" => stream.name = value.text()?,
        "url" => {
            doubts = set_camera(&mut camera, key, value)?;
            stream.url = Some(camera.url);
        }
        "transport" => stream.transport = Some(value.word(TRANSPORTS)?),
        "quirks" => stream.quirks = Some(quirks(value)?),
        "replicate" => stream.replicate = Some(value.word(&ReplicationMode::NAMES)?),
        "rate_mbit" => stream.rate_mbit = Some(value.decimal(STREAM_MBIT_RANGE)?),
        _ => return Err(UNKNOWN.into()),
    }
    Ok(doubts)
}

fn check_url(text: &str, scheme: &str) -> Result<Vec<String>, String> {
    const HAS_LOGIN: &str = "contains a login, but URLs are shown and stored unencrypted: remove it, and give \
                             username and password_file instead";
    let mut read = url::read_entered(text, scheme).map_err(|error| match error {
        UrlError::Login => HAS_LOGIN.to_owned(),
        other => other.to_string(),
    })?;
    if url::has_password_parameter(&read.value) {
        return Err(HAS_LOGIN.into());
    }
    if !matches!(read.value.scheme().strip_prefix(scheme), Some("" | "s")) {
        return Err(format!("must begin with {scheme}:// or {scheme}s://"));
    }
    if !text.contains("://") {
        // A word that has slipped into this place is also a valid host.
        if read.value.host_str().is_none_or(|host| !host.contains(['.', ':'])) {
            return Err(format!("is not a URL such as {scheme}://10.0.0.5/stream1"));
        }
        read.notes.push(format!("is read as a URL that begins with {scheme}://"));
    }
    Ok(read.notes)
}

/// Returns the name of a time zone in its usual spelling.
fn time_zone(name: &str) -> Result<String, String> {
    let zone = input::zone::named(name).ok_or("is not a time zone such as \"Europe/Berlin\"")?;
    Ok(zone.iana_name().unwrap_or(name).to_owned())
}

pub(crate) fn check_label_name(name: &str) -> Result<(), String> {
    LabelName::new(name).map(drop).map_err(|error| error.to_string())
}

/// A long word resembles no key, and comparing it would take long.
pub(crate) fn closest<'a>(word: &str, known: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    if word.len() > 40 { None } else { service::config::keys::closest(word, known) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cell_has_lists_of_kinds_and_masks() {
        let mut footage = FootageSettings::default();
        let mut set = |key, cell| set_footage(&mut footage, key, Value::Cell(cell));
        assert!(set("motion_masks", "0.5 0 0.6 1").unwrap_err().contains("within the picture"));
        assert!(set("event_kinds", "Person").unwrap_err().contains("`Person`"));
        assert!(set("event_after_s", "601").unwrap_err().contains("0 to 600"));
        set("motion_masks", "0,5 0 0,5 1; 0 0 1 0.1").unwrap();
        set("event_kinds", "person, vehicle").unwrap();
        assert!(set("quirks", "teardown=often").unwrap_err().contains("auto, always, never"));
        assert!(set("quirks", "transport=udp").unwrap_err().contains("with the names teardown"));
        assert!(set("quirks", "teardown=never; teardown=auto").unwrap_err().contains("twice"));
        assert!(set("quirks", "max_timestamp_jump_s=0").unwrap_err().contains("seconds"));
        set("quirks", "Teardown = always; max_timestamp_jump_s=9").unwrap();
        assert_eq!(footage.quirks.unwrap(), ["teardown=always", "max_timestamp_jump_s=9"]);
        assert_eq!(footage.event_kinds.unwrap(), ["person", "vehicle"]);
        let shares: Vec<_> = footage.motion_masks.unwrap().concat().into_iter().map(f64::from).collect();
        assert_eq!(shares, [0.5, 0.0, 0.5, 1.0, 0.0, 0.0, 1.0, 0.1]);
    }
}
