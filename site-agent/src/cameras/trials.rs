//! Tries new settings at the camera before they are used.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use api::cameras::{CameraTestFailure, CameraTrial, JPEG_DATA_URL_PREFIX, TestedStream};
use api::status::StreamVideo;
use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use catalog::{CameraEdit, CameraSettings, CatalogChange, Rejection};
use futures::future::join_all;
use provision::settings::{camera_host, invalid_settings};
use recorder::recording::camera::{
    AllowedAddresses, CameraFailureKind, CameraSessionOptions, CameraUnavailable, FailedLoginLimit,
    StreamSample, sample, test_stream,
};
use recorder::settings::{Camera, Stream, address_of};
use wire::ReplicationMode;
use wire::proto::RecordingState;

use super::store::CameraStore;
use crate::hub_settings::PrivateDevice;

const PICTURE_WIDTH: u32 = 640;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Purpose {
    Record,
    /// The camera was recorded before the catalog was lost, so its own locked streams don't rule it out.
    Restore,
    /// A picture goes to whoever asks, whatever the camera's `replicate` is.
    Show,
}

/// Plays the streams whose URL, login or transport is new.
pub(super) async fn check(
    store: &CameraStore,
    change: &CatalogChange,
) -> Result<Vec<TestedStream>, Rejection> {
    store.forget_other_cameras();
    let checks: Vec<_> = change.edits.iter().map(|edit| check_edit(store, edit, change.force)).collect();
    Ok(join_all(checks).await.into_iter().collect::<Result<Vec<_>, _>>()?.concat())
}

async fn check_edit(
    store: &CameraStore,
    edit: &CameraEdit,
    force: bool,
) -> Result<Vec<TestedStream>, Rejection> {
    let Some(settings) = edit.untested_settings() else {
        edit.after.iter().try_for_each(|settings| store.camera(&edit.camera, settings).map(drop))?;
        return Ok(Vec::new());
    };
    let camera = candidate(store, &edit.camera, settings, Purpose::Record).await?;
    if edit.before.is_none() && camera.streams.iter().any(|stream| stream.replicate.stays_at_site()) {
        return Err(invalid_settings(
            &edit.camera,
            "this id was used in site.toml for footage that must stay at the site: choose another id",
        ));
    }
    let mut tested = Vec::new();
    for stream in if force { &[] } else { &camera.streams[..] } {
        let video = match test(store, &camera, stream).await {
            Ok(video) => video,
            // The recorder itself may hold the camera's only session.
            Err(CameraUnavailable { problem: CameraFailureKind::NoSession, .. }) if edit.before.is_some() => {
                None
            }
            Err(CameraUnavailable { detail, .. }) => {
                return Err(Rejection::Unusable { camera: edit.camera.clone(), detail });
            }
        };
        tested.push(TestedStream { stream: stream.id.to_string(), video });
    }
    Ok(tested)
}

/// Only logs in if the recorder has the pictures already, or could lose its session.
async fn test(
    store: &CameraStore,
    camera: &Camera,
    stream: &Stream,
) -> Result<Option<StreamVideo>, CameraUnavailable> {
    let options = CameraSessionOptions::of(camera, stream);
    match recording_in_the_way(store, camera, stream) {
        None => Ok(Some(sample(options).await?.video)),
        Some(known) => test_stream(options).await.map(|()| known),
    }
}

/// The inner value is what the recorder receives, if it records this very stream.
fn recording_in_the_way(
    store: &CameraStore,
    camera: &Camera,
    stream: &Stream,
) -> Option<Option<StreamVideo>> {
    let mut found = None;
    for other in &store.config.now().cameras {
        for recorded in
            other.streams.iter().filter(|recorded| address_of(&recorded.url) == address_of(&stream.url))
        {
            let status =
                store.status(&recorded.id).filter(|status| status.state == RecordingState::Recording);
            let Some(status) = status else { continue };
            if (&recorded.url, recorded.quirks) == (&stream.url, stream.quirks) {
                return Some(status.observer.findings().video);
            }
            if other.single_session || camera.single_session && other.id == camera.id {
                found = Some(None);
            }
        }
    }
    found
}

pub(super) async fn picture(
    store: &CameraStore,
    id: &str,
    settings: &CameraSettings,
) -> Result<CameraTrial, Rejection> {
    store.forget_other_cameras();
    let mut camera = candidate(store, id, settings, Purpose::Show).await?;
    // Under any id, it would be a live picture from outside the hours.
    let (config, address) = (store.config.now(), address_of(&camera.streams[0].url));
    let same = config
        .cameras
        .iter()
        .filter(|other| other.streams.iter().any(|stream| address_of(&stream.url) == address));
    camera.schedule =
        same.filter_map(|other| other.schedule.clone()).find(|schedule| !schedule.records_now());
    let StreamSample { video, rfc6381, mp4 } =
        match sample(CameraSessionOptions::of(&camera, &camera.streams[0])).await {
            Ok(sample) => sample,
            Err(CameraUnavailable { problem, detail }) => {
                return Ok(CameraTrial {
                    problem: Some(test_failure(problem)),
                    detail,
                    ..CameraTrial::default()
                });
            }
        };
    let jpeg = playback::still::decode(mp4, Duration::ZERO, PICTURE_WIDTH).await;
    Ok(CameraTrial {
        ok: true,
        problem: None,
        detail: jpeg.as_ref().err().map(ToString::to_string).unwrap_or_default(),
        codec: Some(rfc6381),
        width: Some(video.width),
        height: Some(video.height),
        video: Some(video),
        picture: jpeg.ok().map(|jpeg| format!("{JPEG_DATA_URL_PREFIX}{}", BASE64.encode(jpeg))),
    })
}

async fn candidate(
    store: &CameraStore,
    id: &str,
    settings: &CameraSettings,
    purpose: Purpose,
) -> Result<Camera, Rejection> {
    let camera = store.camera(id, settings)?;
    if settings.login.is_some() && camera.streams.iter().any(|stream| stream.credentials.is_none()) {
        return Err(invalid_settings(
            id,
            "the password was entered for another host or an earlier machine: enter it again",
        ));
    }
    check_may_leave_site(store, id, settings, purpose).await?;
    Ok(Camera { devices: Arc::new(store.devices.with_budget(FailedLoginLimit::Trial)), ..camera })
}

/// Refuses a device whose pictures must stay at the site: under a second id they would reach the hub.
pub(super) async fn check_may_leave_site(
    store: &CameraStore,
    id: &str,
    settings: &CameraSettings,
    purpose: Purpose,
) -> Result<(), Rejection> {
    let private = private_devices(store, id, settings, purpose);
    if private.is_empty() {
        return Ok(());
    }
    // A name could point to another device tomorrow.
    let Ok(address) = camera_host(settings).trim_matches(['[', ']']).parse::<IpAddr>() else {
        return Err(invalid_settings(
            id,
            "url needs an IP address, because some streams of this site must never leave it",
        ));
    };
    for PrivateDevice { stream, host } in private {
        let found = AllowedAddresses::Any.resolve(&host, 0).await;
        let Ok(found) = found else {
            let detail = format!(
                "can't rule out that this is the same device as {stream}, whose footage must never leave the site: \
                 that stream's host name doesn't resolve"
            );
            return Err(invalid_settings(id, detail));
        };
        if found.iter().any(|other| other.ip().to_canonical() == address.to_canonical()) {
            let detail =
                format!("{stream} of this device must never leave the site: define the camera in site.toml");
            return Err(invalid_settings(id, detail));
        }
    }
    Ok(())
}

/// The devices that these settings must not lead to.
fn private_devices(
    store: &CameraStore,
    id: &str,
    settings: &CameraSettings,
    purpose: Purpose,
) -> Vec<PrivateDevice> {
    let config = store.config.now();
    let streams = config.cameras.iter().flat_map(|camera| &camera.streams);
    let by_file = streams.filter(|stream| {
        stream.replicate == ReplicationMode::Never && !store.settings.is_set_by_hub(&stream.id)
    });
    let mut private: Vec<_> = by_file.map(PrivateDevice::of).collect();
    let has_same_urls =
        |known: &CameraSettings| (&known.url, &known.sub_url) == (&settings.url, &settings.sub_url);
    let releases_nothing = purpose != Purpose::Show
        && (store.settings.is_locked(id, settings.sub_url.is_some())
            || store.catalog().cameras.get(id).is_some_and(has_same_urls));
    if !releases_nothing {
        let devices = store.settings.private_devices().into_iter();
        private.extend(devices.filter(|one| purpose != Purpose::Restore || one.stream.camera() != id));
    }
    private
}

fn test_failure(problem: CameraFailureKind) -> CameraTestFailure {
    match problem {
        CameraFailureKind::Down | CameraFailureKind::AddressNotAllowed => CameraTestFailure::Unreachable,
        CameraFailureKind::LogInRefused => CameraTestFailure::LoginRefused,
        CameraFailureKind::NoSuchStream => CameraTestFailure::NoSuchStream,
        CameraFailureKind::NoSession => CameraTestFailure::NoSession,
        CameraFailureKind::Unsupported => CameraTestFailure::Unsupported,
    }
}
