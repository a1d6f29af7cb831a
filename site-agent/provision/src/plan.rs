//! Turns requests into edits of a catalog. Passwords are encrypted here, before anything is stored.

use api::cameras::{CameraDefinition, CameraPassword, CameraPatch};
use catalog::{CameraEdit, CameraLogin, CameraSettings, CameraTransport, Catalog, EDITS_MAX, Rejection};
use input::pasted;
use input::url::without_passwords;
use recorder::settings::defaults;
use recorder::settings::urls::entered_url;
use wire::SiteId;
use wire::text::excerpt;

use crate::password;
use crate::settings::{camera_host, check_text, invalid_settings, to_recorder_camera};

pub(crate) struct Planner<'a> {
    pub(crate) site: &'a SiteId,
    pub(crate) catalog: &'a Catalog,
}

impl Planner<'_> {
    pub(crate) fn add(&self, cameras: Vec<CameraDefinition>) -> Result<Vec<CameraEdit>, Rejection> {
        if cameras.len() > EDITS_MAX {
            return Err(Rejection::TooManyEdits(EDITS_MAX));
        }
        let add = |camera: CameraDefinition| {
            Ok(CameraEdit { camera: camera.id.clone(), before: None, after: Some(self.settings(camera)?) })
        };
        cameras.into_iter().map(add).collect()
    }

    pub(crate) fn settings(&self, camera: CameraDefinition) -> Result<CameraSettings, Rejection> {
        let mut settings = CameraSettings {
            name: camera.name.map_or_else(|| camera.id.clone(), line),
            url: url(&camera.id, "url", Some(camera.url), None)?.unwrap_or_default(),
            sub_url: url(&camera.id, "sub_url", camera.sub_url, None)?,
            onvif: url(&camera.id, "onvif", camera.onvif, None)?,
            login: None,
            rate_bps: camera.rate_bps,
            audio: camera.audio.unwrap_or(defaults::AUDIO),
            priority: camera.priority.unwrap_or(defaults::PRIORITY as u8),
            single_session: camera.single_session.unwrap_or(defaults::SINGLE_SESSION),
            transport: unless_default(camera.transport),
        };
        let login = self.login(&settings, non_empty(camera.username), camera.password);
        settings.login = login.map_err(|detail| invalid_settings(&camera.id, detail))?;
        to_recorder_camera(&camera.id, &settings)?;
        Ok(settings)
    }

    pub(crate) fn change(&self, id: &str, patch: CameraPatch) -> Result<Vec<CameraEdit>, Rejection> {
        let before = self.existing(id)?;
        let mut old = before.clone();
        if let Some(host) = &patch.host {
            for url in [Some(&mut old.url), old.sub_url.as_mut(), old.onvif.as_mut()].into_iter().flatten() {
                *url = at_host(url, host).ok_or_else(|| {
                    invalid_settings(id, "host must be an address or a name, without a port or a path")
                })?;
            }
        }
        let mut after = CameraSettings {
            name: patch.name.map_or(old.name, line),
            url: url(id, "url", patch.url, Some(old.url))?.unwrap_or_default(),
            sub_url: url(id, "sub_url", patch.sub_url, old.sub_url)?,
            onvif: url(id, "onvif", patch.onvif, old.onvif)?,
            login: old.login,
            rate_bps: patch.rate_bps.or(old.rate_bps),
            audio: patch.audio.unwrap_or(old.audio),
            priority: patch.priority.unwrap_or(old.priority),
            single_session: patch.single_session.unwrap_or(old.single_session),
            transport: unless_default(patch.transport.or(old.transport)),
        };
        to_recorder_camera(id, &after)?;
        let old_username = before.login.as_ref().map(|login| login.username.clone());
        let username = non_empty(patch.username.or_else(|| old_username.clone()));
        if patch.password.is_some() || username != old_username || camera_host(&after) != camera_host(&before)
        {
            after.login = self
                .login(&after, username, patch.password)
                .map_err(|detail| invalid_settings(id, detail))?;
        }
        Ok(vec![CameraEdit { camera: id.to_owned(), before: Some(before), after: Some(after) }])
    }

    pub(crate) fn remove(&self, id: &str) -> Result<Vec<CameraEdit>, Rejection> {
        Ok(vec![CameraEdit { camera: id.to_owned(), before: Some(self.existing(id)?), after: None }])
    }

    fn existing(&self, id: &str) -> Result<CameraSettings, Rejection> {
        match self.catalog.cameras.get(id) {
            Some(settings) => Ok(settings.clone()),
            None if self.catalog.in_file.contains_key(id) => Err(Rejection::InFile(id.to_owned())),
            None => Err(Rejection::UnknownCamera(excerpt(id))),
        }
    }

    fn login(
        &self,
        settings: &CameraSettings,
        username: Option<String>,
        password: Option<CameraPassword>,
    ) -> Result<Option<CameraLogin>, String> {
        check_login(username.as_deref(), password.as_ref())?;
        let Some((username, password)) = username.zip(password) else { return Ok(None) };
        let sealed = password::seal(&self.catalog.sealing_key, self.site, &camera_host(settings), &password);
        Ok(Some(CameraLogin {
            username,
            password: sealed.ok_or("the site has sent an invalid encryption key")?,
        }))
    }
}

pub(crate) fn check_login(username: Option<&str>, password: Option<&CameraPassword>) -> Result<(), String> {
    match (username, password) {
        (None, None) => Ok(()),
        (Some(username), Some(password)) => {
            check_text("username", username).and(check_text("password", &password.0))
        }
        (Some(_), None) => Err("password is missing; it is needed for every new username or host".to_owned()),
        (None, Some(_)) => Err("username is missing, but there is a password".to_owned()),
    }
}

/// So that a hub whose cameras all use the default keeps the format of its control log.
pub(crate) fn unless_default(transport: Option<CameraTransport>) -> Option<CameraTransport> {
    transport.filter(|transport| *transport != CameraTransport::default())
}

pub(crate) fn non_empty(text: Option<String>) -> Option<String> {
    text.map(line).filter(|text| !text.is_empty())
}

pub(crate) fn line(text: String) -> String {
    pasted::line(&text).to_owned()
}

fn at_host(stored: &str, host: &str) -> Option<String> {
    let (host, mut url) = (pasted::trim(host), ::url::Url::parse(stored).ok()?);
    match input::address::ip(host) {
        Some(address) => url.set_ip_host(address).ok()?,
        None => url.set_host(Some(&::url::Host::parse(host).ok()?.to_string())).ok()?,
    }
    Some(url.into())
}

/// A form sends back what it was shown, which is the `stored` URL without its passwords.
pub(crate) fn url(
    camera: &str,
    member: &str,
    entered: Option<String>,
    stored: Option<String>,
) -> Result<Option<String>, Rejection> {
    let scheme = if member == "onvif" { "http" } else { "rtsp" };
    match entered {
        Some(text) if pasted::trim(&text).is_empty() => Ok(None),
        Some(text) if stored.as_deref().map(without_passwords).as_ref() != Some(&text) => {
            entered_url(&text, scheme)
                .map(Some)
                .map_err(|why| invalid_settings(camera, format!("{member} {why}")))
        }
        _ => Ok(stored),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, from_value, json};
    use wire::seal::OpeningKey;

    use super::*;

    fn patched(patch: Value) -> Result<CameraEdit, Rejection> {
        let site = &SiteId::new("shop-1").unwrap();
        let sealing_key = password::encode_sealing_key(OpeningKey::derive(&[1; 32]).sealing_key());
        let mut catalog = Catalog { sealing_key, ..Catalog::default() };
        let camera = json!({ "id": "a", "url": "rtsp://10.0.0.5/1", "username": "u", "password": "secret" });
        let settings = Planner { site, catalog: &catalog }.settings(from_value(camera).unwrap())?;
        catalog.cameras.insert("a".to_owned(), settings);
        Ok(Planner { site, catalog: &catalog }.change("a", from_value(patch).unwrap())?.remove(0))
    }

    #[test]
    fn the_login_is_kept_unless_it_is_changed() {
        assert!(patched(json!({ "name": "A", "username": "u" })).unwrap().untested_settings().is_none());
        let moved = patched(json!({ "url": "rtsp://10.0.0.5/2" })).unwrap();
        assert_eq!(moved.before.unwrap().login, moved.after.unwrap().login);
        assert!(patched(json!({ "password": "other" })).unwrap().untested_settings().is_some());
        assert_eq!(patched(json!({ "username": "" })).unwrap().after.unwrap().login, None);
    }

    #[test]
    fn a_camera_follows_its_device_to_another_host_only_with_its_password() {
        let moved = patched(json!({ "host": " 10.0.0.6 ", "password": "secret" })).unwrap();
        assert_eq!(moved.after.unwrap().url, "rtsp://10.0.0.6/1");
        assert!(patched(json!({ "host": "10.0.0.6" })).is_err());
        for host in ["", "10.0.0.6:554", "cam/1", "u@cam"] {
            assert!(patched(json!({ "host": host, "password": "secret" })).is_err(), "{host}");
        }
    }

    #[test]
    fn what_is_entered_is_stored_in_its_usual_spelling() {
        let patch = json!({ "name": "Süd\r", "url": " 10.0.0.005/2", "onvif": "HTTP://010.0.0.5/onvif" });
        let after = patched(patch).unwrap().after.unwrap();
        assert_eq!((after.name.as_str(), after.url.as_str()), ("Süd", "rtsp://10.0.0.5/2"));
        assert_eq!(after.onvif.as_deref(), Some("http://10.0.0.5/onvif"));
    }

    #[test]
    fn a_password_in_a_stored_url_is_neither_shown_nor_lost() {
        let stored = CameraSettings {
            name: "a".into(),
            url: "rtsp://u:1#secret@10.0.0.5/1".into(),
            ..Default::default()
        };
        assert_eq!(to_recorder_camera("a", &stored).unwrap().streams[0].url.as_str(), "rtsp://10.0.0.5/1");
        let shown = CameraDefinition::of("a", stored.clone()).url;
        assert_eq!(shown, "rtsp://…@10.0.0.5/1");
        assert_eq!(url("a", "url", Some(shown), Some(stored.url.clone())), Ok(Some(stored.url)));
    }

    #[test]
    fn a_password_opens_only_for_the_host_that_gets_it() {
        let (site, key) = (&SiteId::new("shop-1").unwrap(), OpeningKey::derive(&[1; 32]));
        let opens = |entered_for, url: &str| {
            let public = password::encode_sealing_key(key.sealing_key());
            let sealed = password::seal(&public, site, entered_for, &CameraPassword("x".into())).unwrap();
            let host = camera_host(&CameraSettings { url: url.into(), ..Default::default() });
            password::unseal(&key, site, &host, &sealed).is_some()
        };
        assert!(opens("10.0.0.005", "rtsp://10.0.0.005/1"));
        assert!(!opens("cam", "rtsp://cam:554#@10.0.0.6/1"));
    }

    #[test]
    fn invalid_settings_are_named_without_their_secrets() {
        for (patch, expected) in [
            (json!({ "url": "rtsp://10.0.0.6/1" }), "password is missing"),
            (json!({ "sub_url": "rtsp://10.0.0.6/2" }), "same host"),
            (json!({ "onvif": "http://10.0.0.6/onvif" }), "another host"),
            (json!({ "url": "rtsp://u:secret@10.0.0.5/1" }), "contains credentials"),
            (json!({ "url": "rtsp://u:1#secretü@10.0.0.5/1" }), "contains credentials"),
            (json!({ "sub_url": "rtsp://10.0.5/2" }), "four numbers"),
            (json!({ "url": "rtsp://10.0.0.5/1?pwd=secret" }), "contain a password"),
            (json!({ "password": "secret".repeat(20) }), "password must have"),
            (json!({ "name": "a\nb" }), "name must have"),
            (json!({ "url": "rtsps://10.0.0.5/1", "transport": "udp" }), "unencrypted"),
            (json!({ "url": "rtsps://10.0.0.5/1", "transport": "multicast" }), "unencrypted"),
            (json!({ "rate_bps": 0 }), "rate_bps must be"),
        ] {
            let error = patched(patch).unwrap_err().to_string();
            assert!(error.contains(expected) && !error.contains("secret"), "{error}");
        }
    }
}
