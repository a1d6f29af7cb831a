//! Finds devices in the site's networks and proposes each of their cameras.

use std::collections::BTreeSet;
use std::sync::Arc;

use api::cameras::{CameraDefinition, CameraSearch, DeviceState, FoundDevice, FoundDevices, FoundStream};
use catalog::CameraSettings;
use futures::StreamExt;
use provision::messages::Response;
use provision::settings::{TEXT_BYTES_MAX, to_recorder_camera};
use recorder::recording::camera::{
    Device, DeviceCamera, DeviceStreams, InspectError, VideoFormat, discover, inspect,
};
use recorder::settings::{Camera, Credentials, DeviceIdentity, address_of, defaults, uses_tls};
use service::config::Secret;
use url::Url;

use super::moved;
use super::store::CameraStore;

const UNPINNED_ONVIF: &str = "its ONVIF service is left out, since that certificate can't be pinned: \
                              set onvif for detections, its card and restarts";

/// Each occupies a thread.
const DEVICES_AT_ONCE: usize = 32;
/// Leaves room for a number within the 63 characters of an id.
const ID_CHARS_MAX: usize = 48;
/// What one answer holds.
const FOUND_MAX: usize = 256;
const RTSP_PORT: u16 = 554;

pub(super) async fn run(store: Arc<CameraStore>, search: CameraSearch) -> Response {
    let devices = match discover().await {
        Ok(devices) => select(devices, search.address.as_deref()),
        Err(error) => {
            return Response::Failed(format!("the site can't list its network interfaces: {error}"));
        }
    };
    let login = search.username.zip(search.password);
    let login = login.map(|(username, password)| Credentials { username, password: Secret::new(password.0) });
    let examined: Vec<_> =
        devices.into_iter().map(|device| examine(&store, device, login.as_ref())).collect();
    let mut devices = futures::stream::iter(examined).buffered(DEVICES_AT_ONCE).concat().await;
    if devices.len() > FOUND_MAX {
        let detail = format!(
            "{} more cameras were found than a search lists: name their devices by address",
            devices.len() + 1 - FOUND_MAX
        );
        devices.truncate(FOUND_MAX);
        let last = &mut devices[FOUND_MAX - 1];
        (last.state, last.detail, last.camera, last.proposal) = (DeviceState::Failed, detail, None, None);
    }
    let mut taken = store.config.now().cameras.iter().map(|camera| camera.id.clone()).collect();
    // Devices without a proposal take an id too, so that ids don't depend on the login.
    for device in devices.iter_mut().filter(|device| device.state != DeviceState::Added) {
        let id = unused_id(&device.name, &mut taken);
        if let Some(proposal) = &mut device.proposal {
            proposal.id = id;
        }
    }
    Response::Found(FoundDevices { devices })
}

/// A device that is named by its address needn't have answered the multicast.
fn select(mut devices: Vec<Device>, address: Option<&str>) -> Vec<Device> {
    let Some(address) = address else { return devices };
    let address = &*input::address::host_and_port(address);
    devices.retain(|Device { service, .. }| {
        [service.as_str(), service.authority(), service.host_str().unwrap_or_default()].contains(&address)
    });
    if devices.is_empty() { Device::at(address).into_iter().collect() } else { devices }
}

/// An entry for each of the device's cameras, or one that says why they aren't known.
async fn examine(store: &CameraStore, device: Device, login: Option<&Credentials>) -> Vec<FoundDevice> {
    let config = store.config.now();
    let address = device.service.authority().to_owned();
    let added = config.cameras.iter().find(|camera| is_at(camera, &device.service));
    let found = FoundDevice {
        name: if device.name.is_empty() { format!("Camera {address}") } else { device.name },
        address,
        service: device.service.to_string(),
        model: device.hardware,
        state: DeviceState::Added,
        detail: String::new(),
        camera: added.map(|camera| camera.id.clone()),
        moved_to: None,
        streams: Vec::new(),
        proposal: None,
    };
    let offers = |identity: Option<&DeviceIdentity>| {
        identity.map(|identity| moved::offers(store, &found, &device.service, identity)).unwrap_or_default()
    };
    let known = added.and_then(|camera| camera.streams.first()?.last_device());
    let moved_here = offers(known.as_ref());
    if !moved_here.is_empty() {
        return moved_here;
    }
    // Failed logins could lock the recorder out of a camera that works.
    if added.is_some_and(|camera| camera.streams.iter().all(|stream| stream.credentials.as_ref() != login)) {
        return vec![found];
    }
    match inspect(&device.service, login, &store.devices).await {
        Ok(offered) if added.is_none() || offered.cameras.len() > 1 => {
            let mut entries = offers(offered.identity.as_ref());
            // A device with one camera must not be added a second time.
            if entries.is_empty() || offered.cameras.len() > 1 {
                entries.extend(cameras_of(&found, offered, login, &config.cameras));
            }
            entries
        }
        Err(error) if added.is_none() => {
            let state = match error {
                InspectError::LoginNeeded => DeviceState::LoginNeeded,
                InspectError::LoginRefused | InspectError::RefusedBefore(_) => DeviceState::LoginRefused,
                InspectError::Failed(_) => DeviceState::Failed,
            };
            vec![FoundDevice { state, detail: error.to_string(), ..found }]
        }
        _ => vec![found],
    }
}

fn cameras_of(
    device: &FoundDevice,
    offered: DeviceStreams,
    login: Option<&Credentials>,
    recorded: &[Camera],
) -> Vec<FoundDevice> {
    let DeviceStreams { service, model, cameras, .. } = offered;
    let has_several = cameras.len() > 1;
    let entry = |(number, DeviceCamera { streams, remark }): (usize, DeviceCamera)| {
        let suffix = if has_several { format!(" {number}") } else { String::new() };
        let name = &device.name[..device.name.floor_char_boundary(TEXT_BYTES_MAX - suffix.len())];
        let mut recorded = recorded.iter().flat_map(|camera| &camera.streams);
        let added = recorded.find(|stream| streams.iter().any(|(url, _)| is_same_stream(&stream.url, url)));
        let mut found = FoundDevice {
            name: format!("{name}{suffix}"),
            address: device.address.clone(),
            service: service.to_string(),
            model: model.clone(),
            state: if added.is_some() { DeviceState::Added } else { DeviceState::Failed },
            detail: remark,
            camera: added.map(|stream| stream.id.camera().to_owned()),
            moved_to: None,
            streams: Vec::new(),
            proposal: None,
        };
        // No certificate is pinned for ONVIF, so a device that takes this one's address would get a digest of the password.
        let evades_pin = service.scheme() == "https" && streams.iter().any(|(url, _)| uses_tls(url));
        if evades_pin && found.detail.is_empty() {
            UNPINNED_ONVIF.clone_into(&mut found.detail);
        }
        // Keyframes are requested from the device's first encoders.
        let onvif = (number == 1 && !evades_pin).then(|| service.to_string());
        if added.is_none()
            && !streams.is_empty()
            && let Err(why) = propose(&mut found, streams, onvif, login)
        {
            found.detail = why;
        }
        found
    };
    (1..).zip(cameras).map(entry).collect()
}

/// Over ONVIF, devices add parameters that people leave out.
fn is_same_stream(recorded: &Url, offered: &Url) -> bool {
    let [recorded_place, offered_place] = [recorded, offered].map(|url| (address_of(url), url.path()));
    recorded_place == offered_place
        && recorded.query_pairs().all(|pair| offered.query_pairs().any(|other| other == pair))
}

/// The host alone identifies a device only on the standard port: a gateway forwards other ports to many cameras.
fn is_at(camera: &Camera, service: &Url) -> bool {
    let is_same_host =
        |url: &Url| url.host_str() == service.host_str() && url.port().is_none_or(|port| port == RTSP_PORT);
    match &camera.onvif {
        Some(onvif) => onvif.service() == service,
        None => camera.streams.iter().any(|stream| is_same_host(&stream.url)),
    }
}

fn propose(
    found: &mut FoundDevice,
    streams: Vec<(Url, VideoFormat)>,
    onvif: Option<String>,
    login: Option<&Credentials>,
) -> Result<(), String> {
    let settings = CameraSettings {
        name: found.name.clone(),
        url: streams.first().map(|(url, _)| url.to_string()).unwrap_or_default(),
        sub_url: streams.get(1).map(|(url, _)| url.to_string()),
        onvif,
        rate_bps: streams.first().and_then(|(_, format)| format.rate_bps),
        priority: defaults::PRIORITY as u8,
        ..CameraSettings::default()
    };
    let id = slug(&found.name);
    // Before the URLs are shown: some devices put the password into them.
    to_recorder_camera(&id, &settings).map_err(|why| why.to_string())?;
    let show = |(url, VideoFormat { codec, width, height, rate_bps }): (Url, _)| FoundStream {
        url: url.into(),
        codec,
        width,
        height,
        rate_bps,
    };
    let username = login.map(|login| login.username.clone());
    found.streams = streams.into_iter().map(show).collect();
    // The proposal comes back as a request, so its URLs must be whole.
    let (url, sub_url) = (settings.url.clone(), settings.sub_url.clone());
    found.proposal = Some(CameraDefinition { username, url, sub_url, ..CameraDefinition::of(&id, settings) });
    found.state = DeviceState::Ready;
    Ok(())
}

fn slug(name: &str) -> String {
    let name = name.chars().take(ID_CHARS_MAX).collect::<String>().to_ascii_lowercase();
    let words: Vec<_> =
        name.split(|c: char| !c.is_ascii_alphanumeric()).filter(|word| !word.is_empty()).collect();
    if words.is_empty() { "camera".to_owned() } else { words.join("-") }
}

fn unused_id(name: &str, taken: &mut BTreeSet<String>) -> String {
    let base = slug(name);
    let (mut id, mut number) = (base.clone(), 1);
    while !taken.insert(id.clone()) {
        number += 1;
        id = format!("{base}-{number}");
    }
    id
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_channels_of_a_recorder_are_proposed_unless_they_are_recorded() {
        let url = |channel: u8, more: &str| format!("rtsp://10.0.0.5:554/cam?channel={channel}{more}");
        let camera = |channel| DeviceCamera {
            streams: vec![(url(channel, "&proto=Onvif").parse().unwrap(), VideoFormat::default())],
            remark: String::new(),
        };
        let cameras =
            vec![camera(1), camera(2), camera(3), DeviceCamera { streams: vec![], remark: "why".to_owned() }];
        let offered = DeviceStreams {
            service: "http://10.0.0.5/onvif".parse().unwrap(),
            model: String::new(),
            identity: None,
            cameras,
        };
        let device = serde_json::json!({ "address": "", "service": "", "name": "NVR", "model": "", "state": "added", "detail": "", "streams": [] });
        let settings = CameraSettings {
            name: "Yard".to_owned(),
            url: url(2, "").replace(":554", ""),
            ..CameraSettings::default()
        };
        let recorded = [to_recorder_camera("yard", &settings).unwrap()];
        let found = cameras_of(&serde_json::from_value(device).unwrap(), offered, None, &recorded);
        let found: Vec<_> = found
            .iter()
            .map(|found| {
                (&*found.name, found.state, found.proposal.as_ref().map(|camera| camera.onvif.is_some()))
            })
            .collect();
        use DeviceState::*;
        assert_eq!(
            found,
            [
                ("NVR 1", Ready, Some(true)),
                ("NVR 2", Added, None),
                ("NVR 3", Ready, Some(false)),
                ("NVR 4", Failed, None)
            ]
        );
    }

    #[test]
    fn a_service_over_https_is_proposed_unless_the_streams_are_pinned() {
        const SERVICE: &str = "https://10.0.0.5/onvif";
        for (url, onvif, detail) in
            [("rtsp://10.0.0.5/1", Some(SERVICE), ""), ("rtsps://10.0.0.5/1", None, UNPINNED_ONVIF)]
        {
            let streams = vec![(url.parse().unwrap(), VideoFormat::default())];
            let offered = DeviceStreams {
                service: SERVICE.parse().unwrap(),
                model: String::new(),
                identity: None,
                cameras: vec![DeviceCamera { streams, remark: String::new() }],
            };
            let device = serde_json::json!({ "address": "", "service": "", "name": "Door", "model": "", "state": "added", "detail": "", "streams": [] });
            let found = cameras_of(&serde_json::from_value(device).unwrap(), offered, None, &[]).remove(0);
            assert_eq!(found.detail, detail);
            assert_eq!(found.proposal.unwrap().onvif.as_deref(), onvif);
        }
    }

    #[test]
    fn every_device_gets_a_valid_id_of_its_own() {
        let mut taken = BTreeSet::from(["ipc".to_owned()]);
        let ids = ["Till 1 ", "IPC", "IPC", "門"].map(|name| unused_id(name, &mut taken));
        assert_eq!(ids, ["till-1", "ipc-2", "ipc-3", "camera"]);
        assert!(wire::id::check_slug(&unused_id(&"x ".repeat(99), &mut taken)).is_ok());
    }
}
