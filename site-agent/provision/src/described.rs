//! A camera as the description of a fleet states it, which may leave out what the camera has already.

use api::cameras::CameraDefinition;
use catalog::{CameraLogin, CameraSettings, Rejection, SealedPassword};
use recorder::settings::defaults;

use crate::plan::{check_login, line, non_empty, unless_default, url};
use crate::settings::{camera_host, invalid_settings, to_recorder_camera};

/// Unstated keys keep their `stored` value, or with `reset` get their default. The login has the stored password if that
/// is for the same user and host, else an empty one: a password that `camera` gives is for the caller to seal.
pub fn described_settings(
    camera: &CameraDefinition,
    stored: Option<&CameraSettings>,
    reset: bool,
) -> Result<CameraSettings, Rejection> {
    let (id, kept) = (&camera.id, stored.filter(|_| !reset));
    let address = |member, entered: Option<&String>, of: fn(&CameraSettings) -> Option<&String>| {
        let earlier = if entered.is_some() { stored } else { kept };
        url(id, member, entered.cloned(), earlier.and_then(of).cloned())
    };
    let name = camera.name.clone().map(line).or_else(|| Some(kept?.name.clone()));
    let mut settings = CameraSettings {
        name: name.unwrap_or_else(|| id.clone()),
        url: address("url", Some(&camera.url), |one| Some(&one.url))?.unwrap_or_default(),
        sub_url: address("sub_url", camera.sub_url.as_ref(), |one| one.sub_url.as_ref())?,
        onvif: address("onvif", camera.onvif.as_ref(), |one| one.onvif.as_ref())?,
        login: None,
        rate_bps: camera.rate_bps.or_else(|| kept?.rate_bps),
        audio: camera.audio.or(kept.map(|one| one.audio)).unwrap_or(defaults::AUDIO),
        priority: camera.priority.or(kept.map(|one| one.priority)).unwrap_or(defaults::PRIORITY as u8),
        single_session: camera
            .single_session
            .or(kept.map(|one| one.single_session))
            .unwrap_or(defaults::SINGLE_SESSION),
        transport: unless_default(camera.transport.or_else(|| kept?.transport)),
    };
    let username =
        non_empty(camera.username.clone().or_else(|| Some(kept?.login.as_ref()?.username.clone())));
    let same_host =
        stored.filter(|one| one.url == settings.url || camera_host(one) == camera_host(&settings));
    let same_login = same_host
        .and_then(|one| one.login.clone())
        .filter(|login| Some(&login.username) == username.as_ref());
    let needs_check = same_login.is_none() || camera.password.is_some();
    let new_login = |username| CameraLogin { username, password: SealedPassword(String::new()) };
    settings.login = same_login.or_else(|| username.clone().map(new_login));
    if stored != Some(&settings) {
        to_recorder_camera(id, &settings)?;
    }
    if needs_check {
        check_login(username.as_deref(), camera.password.as_ref())
            .map_err(|why| invalid_settings(id, why))?;
    }
    Ok(settings)
}
