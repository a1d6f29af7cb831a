//! Validates the settings of a camera and converts them for the recorder.

use std::sync::Arc;

use catalog::settings::{FootageSettings, StreamSettings};
use catalog::{CameraSettings, CameraTransport, Rejection};
use input::url::has_password_parameter;
use recorder::recording::camera::{AllowedAddresses, DeviceRegistry, FailedLoginLimit, OnvifClient};
use recorder::settings::quirks::Transport;
use recorder::settings::urls::{check_transport, onvif_url, rtsp_url};
use recorder::settings::{Camera, Knowledge, Quirks, Stream, address_of, defaults};
use wire::text::excerpt;
use wire::{ReplicationMode, StreamId};

/// For names, user names and passwords.
pub const TEXT_BYTES_MAX: usize = 100;
const URL_BYTES_MAX: usize = 255;

/// The camera without its login, which only the site can decrypt.
pub fn to_recorder_camera(id: &str, settings: &CameraSettings) -> Result<Camera, Rejection> {
    convert(id, settings).map_err(|detail| invalid_settings(id, detail))
}

/// The host that gets the camera's password. Empty if the URL is invalid.
pub fn camera_host(settings: &CameraSettings) -> String {
    rtsp_url(&settings.url).ok().and_then(|url| url.value.host_str().map(str::to_owned)).unwrap_or_default()
}

/// Gives a camera of the catalog the `streams` of its settings. Returns why some were left out.
pub fn set_streams(camera: &mut Camera, keys: &FootageSettings) -> Vec<String> {
    let main = camera.streams[0].clone();
    let refusal = |asked: &StreamSettings| {
        let why = set_stream(camera, &main, asked, keys).err()?;
        Some(format!("stream `{}`: {why}", excerpt(&asked.name)))
    };
    keys.streams.iter().flatten().filter_map(refusal).collect()
}

/// For a stream whose camera isn't known. The error is the rest of a sentence about the URL.
pub fn check_stream_url(url: &str) -> Result<(), String> {
    stream("camera", "stream", url, defaults::SUB_RATE_MBIT).map(drop)
}

fn set_stream(
    camera: &mut Camera,
    main: &Stream,
    asked: &StreamSettings,
    keys: &FootageSettings,
) -> Result<(), String> {
    let at = camera.streams.iter().position(|stream| stream.id.stream() == asked.name);
    let mut changed = match (at, &asked.url) {
        (Some(at), None) => camera.streams[at].clone(),
        (Some(_), Some(_)) => {
            return Err("it takes the camera's url or sub_url: leave out its own".to_owned());
        }
        (None, None) => return Err("the camera has no such stream: give it a url".to_owned()),
        (None, Some(_)) if camera.streams.len() >= defaults::STREAMS_MAX => {
            return Err(format!("a camera can have at most {} streams", defaults::STREAMS_MAX));
        }
        (None, Some(url)) => {
            let rate_mbit = keys.sub_rate_mbit.map_or(defaults::SUB_RATE_MBIT, f64::from);
            let Stream { id, url, rate_bps, replicate, .. } =
                stream(&camera.id, &asked.name, url, rate_mbit).map_err(|error| format!("url {error}"))?;
            if (url.scheme(), address_of(&url)) != (main.url.scheme(), address_of(&main.url)) {
                let why = "url must have the scheme, host and port of the camera's url, so that nobody can \
                           have the camera's password sent elsewhere";
                return Err(why.to_owned());
            }
            let is_rate_stated = keys.sub_rate_mbit.is_some();
            Stream { id, url, rate_bps, is_rate_stated, replicate, ..main.clone() }
        }
    };
    let transport = asked.transport.map_or(changed.quirks.transport, transport);
    check_transport(&changed.url, transport).map_err(|why| format!("transport {why}"))?;
    if let Some(quirks) = &asked.quirks {
        changed.quirks = Quirks::from_names(quirks.iter().filter_map(|quirk| quirk.split_once('=')));
    }
    changed.quirks.transport = transport;
    if let Some(mbit) = asked.rate_mbit {
        (changed.rate_bps, changed.is_rate_stated) = ((f64::from(mbit) * 1e6).round() as u64, true);
    }
    match at {
        Some(at) => camera.streams[at] = changed,
        None => camera.streams.push(changed),
    }
    Ok(())
}

fn transport(transport: CameraTransport) -> Transport {
    match transport {
        CameraTransport::Tcp => Transport::Tcp,
        CameraTransport::Udp => Transport::Udp,
        CameraTransport::Multicast => Transport::Multicast,
    }
}

pub fn invalid_settings(camera: &str, detail: impl Into<String>) -> Rejection {
    Rejection::Invalid { camera: excerpt(camera), detail: detail.into() }
}

/// The error doesn't repeat the text.
pub(crate) fn check_text(member: &str, text: &str) -> Result<(), String> {
    let is_valid = (1..=TEXT_BYTES_MAX).contains(&text.len()) && excerpt(text) == text;
    let error = || format!("{member} must have 1 to {TEXT_BYTES_MAX} bytes and no control characters");
    is_valid.then_some(()).ok_or_else(error)
}

fn convert(id: &str, settings: &CameraSettings) -> Result<Camera, String> {
    wire::id::check_slug(id).map_err(|error| format!("id: {error}"))?;
    check_text("name", &settings.name)?;
    if let Some(login) = &settings.login {
        check_text("username", &login.username)?;
    }
    let mut streams = streams(id, settings)?;
    streams[0].is_rate_stated = settings.rate_bps.is_some();
    for Stream { url, quirks, .. } in &mut streams {
        quirks.transport = transport(settings.transport.unwrap_or_default());
        check_transport(url, quirks.transport).map_err(|why| format!("transport {why}"))?;
    }
    let service = |url: &String| check_url(url).and_then(|()| onvif_url(url, &streams));
    let onvif = settings.onvif.as_ref().map(service).transpose().map_err(|error| format!("onvif {error}"))?;
    Ok(Camera {
        id: id.to_owned(),
        name: settings.name.clone(),
        audio: settings.audio,
        metadata: defaults::METADATA,
        analysis: Default::default(),
        priority: settings.priority,
        single_session: settings.single_session,
        schedule: None,
        card: onvif.is_some() && !settings.single_session,
        onvif: onvif.map(|service| Arc::new(OnvifClient::new(service.value))),
        onvif_events: false,
        addresses: AllowedAddresses::Any,
        devices: Arc::new(DeviceRegistry::in_memory(FailedLoginLimit::Site)),
        keep: None,
        streams,
    })
}

fn streams(id: &str, settings: &CameraSettings) -> Result<Vec<Stream>, String> {
    let rate_mbit = settings.rate_bps.map_or(defaults::RATE_MBIT, |bps| bps as f64 / 1e6);
    let range = defaults::STREAM_RATE_MBIT_RANGE;
    if !range.contains(&rate_mbit) {
        return Err(format!("rate_bps must be between {} and {}", range.start() * 1e6, range.end() * 1e6));
    }
    let main = stream(id, "main", &settings.url, rate_mbit).map_err(|error| format!("url {error}"))?;
    let Some(url) = &settings.sub_url else { return Ok(vec![main]) };
    let sub = stream(id, "sub", url, defaults::SUB_RATE_MBIT).map_err(|error| format!("sub_url {error}"))?;
    if sub.url.host_str() != main.url.host_str() {
        return Err("sub_url must have the same host as url".to_owned());
    }
    Ok(vec![main, sub])
}

fn stream(camera: &str, name: &str, url: &str, rate_mbit: f64) -> Result<Stream, String> {
    check_url(url)?;
    let url = rtsp_url(url)?.value;
    if has_password_parameter(&url) {
        return Err(
            "seems to contain a password, but URLs are stored unencrypted; use username and password, \
                    or define this camera in site.toml"
                .to_owned(),
        );
    }
    Ok(Stream {
        id: StreamId::new(camera, name).map_err(|error| error.to_string())?,
        url,
        rate_bps: (rate_mbit * 1e6) as u64,
        is_rate_stated: false,
        replicate: ReplicationMode::Live,
        credentials: None,
        connect_timeout: defaults::CONNECT_TIMEOUT,
        quirks: Quirks::default(),
        knowledge: Knowledge::default(),
    })
}

fn check_url(url: &str) -> Result<(), String> {
    let is_plain = url.bytes().all(|byte| byte.is_ascii_graphic() && !b"\"\\".contains(&byte));
    let error = || format!("must have at most {URL_BYTES_MAX} characters, with special ones percent-encoded");
    (is_plain && url.len() <= URL_BYTES_MAX).then_some(()).ok_or_else(error)
}
