//! The cameras that the command line names.

use std::net::SocketAddr;

use anyhow::{anyhow, ensure};
use input::url::{UrlError, split_login};
use percent_encoding::percent_decode_str;
use service::config::Secret;
use url::Url;

use super::secrets::Secrets;
use crate::init::PlannedCamera;

/// A standby takes so many on any machine.
const CAMERAS_MAX: usize = 16;

// The URLs are plain text for clap, whose errors would repeat them with their passwords.
#[derive(clap::Args, Clone, Debug)]
pub(super) struct CameraOptions {
    /// Up to 16 cameras, such as rtsp://10.0.0.5/stream1 [default: a generated picture]
    #[arg(value_name = "RTSP-URL")]
    urls: Vec<String>,
    /// User name for URLs that have none; the password is prompted for, or read from standard input
    #[arg(long, value_name = "NAME", requires = "urls")]
    user: Option<String>,
    /// Record sound as well, which is illegal in many places
    #[arg(long, requires = "urls")]
    audio: bool,
    /// URL of a single camera's ONVIF device service, which names its model and sends keyframes on request
    #[arg(long, value_name = "URL", requires = "urls")]
    onvif: Option<String>,
}

pub(super) struct Camera {
    pub(super) planned: PlannedCamera,
    /// Without the login.
    pub(super) url: Url,
    pub(super) secrets: Secrets,
}

struct Typed {
    url: Url,
    user: Option<String>,
    password: Option<String>,
}

impl CameraOptions {
    /// `ask` gets a prompt and returns a password. It is only called once all URLs are known to be valid.
    pub(super) fn read(
        &self,
        mut ask: impl FnMut(&str) -> anyhow::Result<String>,
    ) -> anyhow::Result<Vec<Camera>> {
        ensure!(self.urls.len() <= CAMERAS_MAX, "at most {CAMERAS_MAX} cameras can be tried at once");
        ensure!(self.onvif.is_none() || self.urls.len() == 1, "--onvif is for one camera: give only its URL");
        let onvif = self.onvif.as_deref().map(|text| input::url::read(text, "http")).transpose();
        let onvif = onvif.map_err(|error| anyhow!("--onvif {error}"))?.map(|url| url.value.to_string());
        let read = |(number, text): (usize, &String)| {
            Typed::read(number, text).map_err(|why| anyhow!("the URL of camera-{number} {why}"))
        };
        let typed = (1..).zip(&self.urls).map(read).collect::<anyhow::Result<Vec<_>>>()?;
        let common = match self.user.as_ref().filter(|_| typed.iter().any(|one| one.user.is_none())) {
            Some(user) => Some((user.clone(), ask(&format!("Camera password for {user}: "))?)),
            None => None,
        };
        let mut cameras = Vec::new();
        for (number, Typed { url, user, password }) in (1..).zip(typed) {
            let login = match (user, password) {
                (Some(user), Some(password)) => Some((user, password)),
                (Some(user), None) => {
                    let password = ask(&format!("Password for {user} at camera-{number}: "))?;
                    Some((user, password))
                }
                (None, _) => common.clone(),
            };
            let mut camera = Camera::new(&format!("camera-{number}"), url, login);
            (camera.planned.audio, camera.planned.onvif) = (self.audio, onvif.clone());
            cameras.push(camera);
        }
        Ok(cameras)
    }
}

impl Typed {
    /// The error is the end of a sentence about the URL, and doesn't repeat it.
    fn read(number: usize, text: &str) -> Result<Self, String> {
        let split = split_login(text);
        let url = match input::url::read_entered(split.as_ref().map_or(text, |split| &split.url), "rtsp") {
            Ok(url) => url.tell(|note| eprintln!("note: the URL of camera-{number} {note}")),
            Err(UrlError::Login) => {
                return Err("has a login whose end isn't clear: write %40 for an @ in it, or leave it out and use --user".to_owned());
            }
            Err(error) => return Err(format!("{error}; write, for example, rtsp://10.0.0.5/stream1")),
        };
        if !["rtsp", "rtsps"].contains(&url.scheme()) {
            return Err("must begin with rtsp:// or rtsps://".to_owned());
        }
        let decoded =
            |typed: &str| percent_decode_str(typed).decode_utf8().unwrap_or(typed.into()).into_owned();
        let split = split.filter(|split| !split.username.is_empty());
        let (user, password) =
            split.map(|split| (decoded(split.username), split.password.map(decoded))).unzip();
        Ok(Self { url, user, password: password.flatten() })
    }
}

impl Camera {
    fn new(id: &str, url: Url, login: Option<(String, String)>) -> Self {
        let secrets = Secrets::of(&url, login.iter().flat_map(|(user, password)| [&**user, &**password]));
        let mut planned = PlannedCamera::new(id, url.as_str());
        planned.streams[0].credentials = login.map(|(user, password)| (user, Secret::new(password)));
        Self { planned, url, secrets }
    }

    pub(super) fn generated(server: SocketAddr) -> anyhow::Result<Self> {
        Ok(Self::new("generated", Url::parse(&format!("rtsp://{server}/"))?, None))
    }

    pub(super) fn id(&self) -> &str {
        &self.planned.id
    }

    pub(super) fn has_login(&self) -> bool {
        self.planned.streams[0].credentials.is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `USER:PASSWORD URL` of each camera. The nth password that is asked for is `asked-n`.
    fn read(urls: &[&str], user: Option<&str>) -> anyhow::Result<Vec<String>> {
        let urls = urls.iter().map(ToString::to_string).collect();
        let options = CameraOptions { urls, user: user.map(str::to_owned), audio: false, onvif: None };
        let mut asked = 0;
        let cameras = options.read(|_| {
            asked += 1;
            Ok(format!("asked-{asked}"))
        })?;
        let describe = |camera: &Camera| match &camera.planned.streams[0].credentials {
            Some((user, password)) => format!("{user}:{} {}", password.reveal(), camera.url),
            None => camera.url.to_string(),
        };
        Ok(cameras.iter().map(describe).collect())
    }

    #[test]
    fn logins_come_from_the_url_or_are_asked_for() {
        let urls = [
            " <rtsp://joe:p@ss#1/x@10.0.0.5:554/a?b=1&c=2> ",
            "rtsp://joe:p%40ss@door.example/a",
            "rtsp://joe:@10.0.0.5/a",
            "rtsps://ann@[::1]/a",
            "10.0.0.6/a",
            "RTSP://10.0.0.7/a",
        ];
        let expected = [
            "joe:p@ss#1/x rtsp://10.0.0.5:554/a?b=1&c=2",
            "joe:p@ss rtsp://door.example/a",
            "joe: rtsp://10.0.0.5/a",
            "ann:asked-2 rtsps://[::1]/a",
            "admin:asked-1 rtsp://10.0.0.6/a",
            "admin:asked-1 rtsp://10.0.0.7/a",
        ];
        assert_eq!(read(&urls, Some("admin")).unwrap(), expected);
        assert_eq!(read(&["10.0.0.6/a"], None).unwrap(), ["rtsp://10.0.0.6/a"]);
    }

    #[test]
    fn a_refusal_names_the_camera_and_not_its_password() {
        for (url, why) in [
            ("http://joe:s3cret@10.0.0.5/", "must begin with rtsp://"),
            ("rtsp://joe:s3cret@10.0.0/a", "four numbers"),
            ("rtsp://joe:s3cret@a/b@c/d", "use --user"),
            ("", "has no host"),
        ] {
            let error = read(&["10.0.0.6/a", url], None).unwrap_err().to_string();
            assert!(
                error.contains("camera-2") && error.contains(why) && !error.contains("s3cret"),
                "{error}"
            );
        }
        assert!(read(&["10.0.0.6/a"; 17], None).unwrap_err().to_string().contains("at most 16"));
    }
}
