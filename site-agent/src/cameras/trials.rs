//! Tries new settings at the camera before they are used.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use catalog::{CameraEdit, CameraSettings, CatalogChange, Rejection};
use futures::future::join_all;
use provision::findings::{CameraTrial, JPEG_DATA_URL_PREFIX};
use provision::settings::{camera_host, invalid_settings};
use recorder::camera::{
    AllowedAddresses, CameraFailureKind, CameraSessionOptions, CameraUnavailable, FailedLoginLimit,
    StreamSample, sample, test_stream,
};
use recorder::settings::Camera;
use wire::ReplicationMode;

use super::store::CameraStore;

const PICTURE_WIDTH: u32 = 640;

/// Logs in to the cameras whose URL or login is new. This takes no session, so it doesn't disturb recording.
pub(super) async fn check(store: &CameraStore, change: &CatalogChange) -> Result<(), Rejection> {
    let checks: Vec<_> = change.edits.iter().map(|edit| check_edit(store, edit, change.force)).collect();
    join_all(checks).await.into_iter().collect()
}

async fn check_edit(store: &CameraStore, edit: &CameraEdit, force: bool) -> Result<(), Rejection> {
    let Some(settings) = edit.untested_settings() else {
        return edit.after.iter().try_for_each(|settings| store.camera(&edit.camera, settings).map(drop));
    };
    let camera = candidate(store, &edit.camera, settings).await?;
    if edit.before.is_none() && camera.streams.iter().any(|stream| stream.replicate.stays_at_site()) {
        return Err(invalid_settings(
            &edit.camera,
            "this id was used in site.toml for footage that must stay at the site: choose another id",
        ));
    }
    if force {
        return Ok(());
    }
    for stream in &camera.streams {
        match test_stream(CameraSessionOptions::of(&camera, stream)).await {
            Ok(()) => {}
            // The recorder itself may hold the camera's only session.
            Err(CameraUnavailable { problem: CameraFailureKind::NoSession, .. }) if edit.before.is_some() => {
            }
            Err(CameraUnavailable { detail, .. }) => {
                return Err(Rejection::Unusable { camera: edit.camera.clone(), detail });
            }
        }
    }
    Ok(())
}

pub(super) async fn picture(
    store: &CameraStore,
    id: &str,
    settings: &CameraSettings,
) -> Result<CameraTrial, Rejection> {
    let camera = candidate(store, id, settings).await?;
    let StreamSample { video, mp4 } =
        match sample(CameraSessionOptions::of(&camera, &camera.streams[0])).await {
            Ok(sample) => sample,
            Err(CameraUnavailable { problem, detail }) => {
                return Ok(CameraTrial { problem: Some(problem.into()), detail, ..CameraTrial::default() });
            }
        };
    let jpeg = serve::decode_still(mp4, Duration::ZERO, PICTURE_WIDTH).await;
    Ok(CameraTrial {
        ok: true,
        problem: None,
        detail: jpeg.as_ref().err().map(ToString::to_string).unwrap_or_default(),
        codec: Some(video.rfc6381),
        width: Some(video.width.into()),
        height: Some(video.height.into()),
        picture: jpeg.ok().map(|jpeg| format!("{JPEG_DATA_URL_PREFIX}{}", BASE64.encode(jpeg))),
    })
}

async fn candidate(store: &CameraStore, id: &str, settings: &CameraSettings) -> Result<Camera, Rejection> {
    let camera = store.camera(id, settings)?;
    if settings.login.is_some() && camera.streams.iter().any(|stream| stream.credentials.is_none()) {
        return Err(invalid_settings(
            id,
            "the password was entered for another host or an earlier machine: enter it again",
        ));
    }
    check_may_leave_site(store, id, settings).await?;
    Ok(Camera { login_limiter: Arc::new(store.login_limiter.with_budget(FailedLoginLimit::Trial)), ..camera })
}

/// Refuses a device whose pictures must stay at the site: under a second id they would reach the hub.
pub(super) async fn check_may_leave_site(
    store: &CameraStore,
    id: &str,
    settings: &CameraSettings,
) -> Result<(), Rejection> {
    let config = store.config.now();
    let streams = config.cameras.iter().flat_map(|camera| &camera.streams);
    let private: Vec<_> = streams.filter(|stream| stream.replicate == ReplicationMode::Never).collect();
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
    for stream in private {
        let found = AllowedAddresses::Any.resolve(stream.url.host_str().unwrap_or_default(), 0).await;
        let Ok(found) = found else {
            let detail = format!(
                "can't rule out that this is the same device as {}, whose footage must never leave the site: \
                 that stream's host name doesn't resolve",
                stream.id
            );
            return Err(invalid_settings(id, detail));
        };
        if found.iter().any(|other| other.ip().to_canonical() == address.to_canonical()) {
            let detail = format!(
                "{} of this device must never leave the site: define the camera in site.toml",
                stream.id
            );
            return Err(invalid_settings(id, detail));
        }
    }
    Ok(())
}
