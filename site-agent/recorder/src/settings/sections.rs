//! Validates `[[camera]]` sections and converts them to [`Camera`].

use std::collections::{HashMap, HashSet};
use std::path::Path;
use std::sync::Arc;

use input::hours::doubts_of_list;
use input::secret;
use input::url::has_password_parameter;
use retention::plan::RetentionPolicy;
use serde::Deserialize;
use service::config::check::{EnumSetting, Validator};
use service::config::values::{Flag, Integer, Number, Secret, Text};
use wire::id::check_slug;
use wire::{ReplicationMode, StreamId};

use super::Schedule;
use super::camera::Camera;
use super::defaults::{self, CAMERAS_MAX, STREAMS_MAX, TEXT_BYTES_MAX};
use super::motion_keys::motion_settings;
use super::urls::{check_transport, onvif_url, rtsp_url};
use crate::onvif::OnvifClient;
use crate::source::access::AllowedAddresses;
use crate::source::device::{DeviceRegistry, FailedLoginLimit};
use crate::source::stream::quirks::Quirks;
use crate::source::stream::{Credentials, Knowledge, Stream, uses_tls};

const NEEDS_ONVIF: &str =
    "needs the camera's ONVIF address; add onvif = \"http://HOST/onvif/device_service\"";

#[derive(Deserialize, Default)]
#[serde(expecting = "a section, [[camera]]", default)]
pub struct CameraSection {
    pub id: Option<Text>,
    pub name: Option<Text>,
    pub audio: Option<Flag>,
    pub metadata: Option<Flag>,
    pub motion: Option<Flag>,
    pub motion_masks: Option<Vec<Vec<Number>>>,
    pub motion_sensitivity: Option<Text>,
    pub priority: Option<Integer>,
    pub single_session: Option<Flag>,
    pub onvif: Option<Text>,
    pub onvif_events: Option<Flag>,
    pub card: Option<Flag>,
    pub hours: Option<Text>,
    pub event_before_s: Option<Integer>,
    pub event_after_s: Option<Integer>,
    pub event_kinds: Option<Vec<Text>>,
    pub events_posted: Option<Flag>,
    pub keep_days_max: Option<Number>,
    pub keep_gb_max: Option<Number>,
    pub stream: Option<Vec<StreamSection>>,
}

#[derive(Deserialize, Default)]
#[serde(expecting = "a section, [[camera.stream]]", default)]
pub struct StreamSection {
    pub name: Option<Text>,
    pub url: Option<Text>,
    pub rate_mbit: Option<Number>,
    pub replicate: Option<Text>,
    pub username: Option<Text>,
    pub password: Option<Secret>,
    pub password_file: Option<Text>,
    pub transport: Option<Text>,
    pub quirks: Option<Vec<Text>>,
}

/// [`ReplicationMode`] as written in the configuration.
#[derive(Clone, Copy, Default, PartialEq)]
struct ReplicateChoice(ReplicationMode);

impl EnumSetting for ReplicateChoice {
    const NAMES: &'static [(&'static str, Self)] = &{
        let [a, b, c, d, e] = ReplicationMode::NAMES;
        [(a.0, Self(a.1)), (b.0, Self(b.1)), (c.0, Self(c.1)), (d.0, Self(d.1)), (e.0, Self(e.1))]
    };
}

/// Validates sections; `list` is their key in the configuration.
pub fn validate_cameras(
    sections: Vec<CameraSection>,
    list: &str,
    keep: RetentionPolicy,
    check: &mut Validator,
) -> Vec<Camera> {
    if sections.len() > CAMERAS_MAX {
        warn_of_limit(list, &format!("{} cameras", sections.len()), CAMERAS_MAX, check);
    }
    let mut ids = HashSet::new();
    let mut urls = HashMap::new();
    let cameras = sections.into_iter().enumerate().filter_map(|(at, section)| {
        let path = format!("{list}[{at}]");
        let camera = camera(section, &path, keep, check)?;
        if !ids.insert(camera.id.clone()) {
            let id = &camera.id;
            check.problem(
                &format!("{path}.id"),
                format!("another camera already has the id `{id}`; choose another one"),
            );
        }
        for (at, stream) in camera.streams.iter().enumerate() {
            if let Some(other) = urls.insert(stream.url.clone(), stream.id.clone()) {
                check.warn(&format!("{path}.stream[{at}].url"), format!("`{other}` has the same URL"));
            }
        }
        check_sizes(&camera, &path, check);
        Some(camera)
    });
    cameras.collect()
}

fn check_sizes(camera: &Camera, path: &str, check: &mut Validator) {
    if camera.streams.len() > STREAMS_MAX {
        warn_of_limit(
            &format!("{path}.stream"),
            &format!("{} streams", camera.streams.len()),
            STREAMS_MAX,
            check,
        );
    }
    let logins = camera.streams.iter().flat_map(|stream| &stream.credentials);
    let texts = logins.flat_map(|login| [login.username.as_str(), login.password.reveal()]);
    let urls = camera
        .streams
        .iter()
        .map(|stream| &stream.url)
        .chain(camera.onvif.iter().map(|onvif| onvif.service()));
    let longest = texts.chain(urls.map(|url| url.as_str())).map(str::len).fold(camera.name.len(), usize::max);
    if longest > TEXT_BYTES_MAX {
        warn_of_limit(path, &format!("a name, URL or password of {longest} bytes"), TEXT_BYTES_MAX, check);
    }
}

/// No problem, since the site itself can record beyond these limits.
fn warn_of_limit(key: &str, found: &str, most: usize, check: &mut Validator) {
    let effect = "it rejects this site's camera settings, and no standby can record with them";
    check.warn(key, format!("has {found}, but a hub takes at most {most}: {effect}"));
}

fn camera(
    section: CameraSection,
    path: &str,
    keep: RetentionPolicy,
    check: &mut Validator,
) -> Option<Camera> {
    let key = format!("{path}.id");
    let id = check.required(&key, section.id, "id = \"till-1\"");
    let id = id.filter(|id| check.parsed(&key, id, check_slug).is_some());
    let sections = section.stream.unwrap_or_default();
    if sections.is_empty() {
        check.missing(&format!("{path}.stream"), "the camera has no stream; add a [[camera.stream]] section");
    }
    let mut names = HashSet::new();
    let streams = sections.into_iter().enumerate().filter_map(|(at, section)| {
        let path = format!("{path}.stream[{at}]");
        // The streams are checked even if the camera has no valid id.
        let rate_mbit = if at == 0 { defaults::RATE_MBIT } else { defaults::SUB_RATE_MBIT };
        let stream = stream(section, &path, (id.as_deref().unwrap_or("camera"), rate_mbit), check)?;
        if !names.insert(stream.id.clone()) {
            let name = stream.id.stream();
            let message =
                format!("another stream of this camera already has the name `{name}`; choose another one");
            check.problem(&format!("{path}.name"), message);
        }
        Some(stream)
    });
    let streams: Vec<Stream> = streams.collect();
    let audio = check.flag(section.audio, defaults::AUDIO);
    let metadata = check.flag(section.metadata, defaults::METADATA);
    let motion = motion_settings(section.motion_masks, section.motion_sensitivity, path, check);
    let motion = check.flag(section.motion, false).then_some(motion);
    let priority = section.priority;
    let priority = check.integer(&format!("{path}.priority"), priority, defaults::PRIORITY, 0..=255);
    let single_session = check.flag(section.single_session, defaults::SINGLE_SESSION);
    let onvif_events = check.flag(section.onvif_events, false);
    if onvif_events && section.onvif.is_none() {
        check.problem(&format!("{path}.onvif_events"), NEEDS_ONVIF);
    }
    let schedule = section.hours.as_ref().and_then(|hours| {
        let key = format!("{path}.hours");
        // The caller puts the site's zone in.
        let schedule = check.parsed(&key, &hours.0, |text| Schedule::read(text, jiff::tz::TimeZone::UTC))?;
        for doubt in doubts_of_list(&[&hours.0]) {
            check.doubt(&key, doubt);
        }
        schedule
    });
    let card = check.flag(section.card, section.onvif.is_some() && !single_session);
    if card && section.onvif.is_none() {
        check.problem(&format!("{path}.card"), NEEDS_ONVIF);
    } else if card && single_session {
        let message = "needs a second session beside the recording; remove either this or single_session";
        check.problem(&format!("{path}.card"), message);
    }
    let onvif = section.onvif.and_then(|url| {
        let at = format!("{path}.onvif");
        check.noted(&at, &url.0, |url| onvif_url(url, &streams)).map(|url| Arc::new(OnvifClient::new(url)))
    });
    let keep = retention::settings::retention_policy(
        path,
        (section.keep_days_max, section.keep_gb_max),
        keep,
        check,
    );
    let id = id?;
    let name = section.name.map_or_else(|| id.clone(), |name| name.0);
    let priority = u8::try_from(priority).unwrap_or(u8::MAX);
    Some(Camera {
        id,
        name,
        audio,
        metadata,
        analysis: modules::Analysis { modules: Vec::new(), motion },
        priority,
        single_session,
        onvif,
        onvif_events,
        card,
        schedule,
        addresses: AllowedAddresses::Any,
        devices: Arc::new(DeviceRegistry::in_memory(FailedLoginLimit::Site)),
        keep,
        streams,
    })
}

fn stream(
    section: StreamSection,
    path: &str,
    (camera, rate_mbit): (&str, f64),
    check: &mut Validator,
) -> Option<Stream> {
    let at = |key: &str| format!("{path}.{key}");
    let name = check.required(&at("name"), section.name, "name = \"main\"");
    let id = name.and_then(|name| check.parsed(&at("name"), &name, |name| StreamId::new(camera, name)));
    let url = check.required(&at("url"), section.url, "url = \"rtsp://10.0.0.5:554/stream1\"");
    let url = url.and_then(|url| check.noted(&at("url"), &url, rtsp_url));
    if url.as_ref().is_some_and(|url| has_password_parameter(url) && !uses_tls(url)) {
        let message = "seems to contain a password, which is sent unencrypted; use username and password \
                       if the camera takes them";
        check.warn(&at("url"), message);
    }
    let quirks = Quirks {
        transport: check.choice(&at("transport"), section.transport),
        ..Quirks::configured(&at("quirks"), &section.quirks.unwrap_or_default(), check)
    };
    if let Some(Err(why)) = url.as_ref().map(|url| check_transport(url, quirks.transport)) {
        check.problem(&at("transport"), why);
    }
    let rate = check.number(&at("rate_mbit"), section.rate_mbit, defaults::STREAM_RATE_MBIT_RANGE);
    let rate_bps = (rate.unwrap_or(rate_mbit) * 1e6) as u64;
    let ReplicateChoice(replicate) = check.choice(&at("replicate"), section.replicate);
    let credentials = credentials(section.username, section.password, section.password_file, path, check);
    Some(Stream {
        id: id?,
        url: url?,
        rate_bps,
        is_rate_stated: rate.is_some(),
        replicate,
        credentials,
        connect_timeout: defaults::CONNECT_TIMEOUT,
        quirks,
        knowledge: Knowledge::default(),
    })
}

fn credentials(
    username: Option<Text>,
    password: Option<Secret>,
    password_file: Option<Text>,
    path: &str,
    check: &mut Validator,
) -> Option<Credentials> {
    let key = format!("{path}.password_file");
    let password = match (password, password_file) {
        (Some(_), Some(_)) => {
            check.problem(&key, "both password and password_file are given; keep one of them");
            return None;
        }
        (Some(password), None) => {
            let file = check.file().to_owned();
            check.warn_unless_private(&format!("{path}.password"), &file);
            Some(password)
        }
        (None, Some(file)) => {
            let file = check.path(&key, Some(file), "password");
            check.warn_unless_private(&key, &file);
            Some(read_password(&file, &key, check)?)
        }
        (None, None) => None,
    };
    match (username, password) {
        (Some(username), Some(password)) => Some(Credentials { username: username.0, password }),
        (Some(_), None) => {
            let message = "is missing, but there is a username; add password or password_file";
            check.missing(&format!("{path}.password"), message);
            None
        }
        (None, Some(_)) => {
            check.missing(&format!("{path}.username"), "is missing, but there is a password; add username");
            None
        }
        (None, None) => None,
    }
}

fn read_password(file: &Path, key: &str, check: &mut Validator) -> Option<Secret> {
    let read = secret::read_password(file);
    let password =
        read.map_err(|error| check.unusable_file(key, format!("{} {error}", file.display()))).ok()?;
    for doubt in secret::doubts(&password) {
        check.warn(key, format!("{}: {doubt}", file.display()));
    }
    Some(Secret::new(password))
}
