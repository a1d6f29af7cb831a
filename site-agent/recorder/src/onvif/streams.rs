//! Asks an ONVIF device which cameras it has, and for their streams.

use std::io::ErrorKind;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use url::Url;
use wire::clock;
use wire::gateway::MacAddress;
use wire::text::excerpt;

use super::address;
use super::client::{Client, OnvifError};
use super::profiles::{self, Choice, Profile, VideoFormat};
use super::soap::{self, Request};
use super::xml::Element;
use crate::source::access::address::AllowedAddresses;
use crate::source::access::tunnel::CameraEndpoint;
use crate::source::device::DeviceRegistry;
use crate::source::stream::{Credentials, DeviceIdentity, DeviceMacs};

/// For all requests to one device together.
const TIMEOUT: Duration = Duration::from_secs(15);
const REDIRECTS_MAX: usize = 2;

#[derive(Debug)]
pub struct DeviceStreams {
    /// Where its device service has answered.
    pub service: Url,
    /// Manufacturer and model.
    pub model: String,
    /// `None` if the device names no serial number.
    pub identity: Option<DeviceIdentity>,
    /// One for each video source; never empty.
    pub cameras: Vec<DeviceCamera>,
}

#[derive(Debug, Default)]
pub struct DeviceCamera {
    /// The main stream, followed by the sub stream if there is one.
    pub streams: Vec<(Url, VideoFormat)>,
    /// Why there is no stream, or why the best one is missing.
    pub remark: String,
}

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum InspectError {
    #[error("it requires a username and a password")]
    LoginNeeded,
    #[error("it refused this login: check the password, and that the user may use ONVIF")]
    LoginRefused,
    #[error("it has refused this login before; to avoid a lockout, it isn't tried again for {} min", .0.as_secs().div_ceil(60))]
    RefusedBefore(Duration),
    #[error("{0}")]
    Failed(String),
}

/// A wrong login is sent once.
pub async fn inspect(
    service: &Url,
    login: Option<&Credentials>,
    devices: &DeviceRegistry,
) -> Result<DeviceStreams, InspectError> {
    let host = service.host_str().unwrap_or_default();
    let address = AllowedAddresses::Any.resolve(host, port_of(service)).await.map_err(failed)?[0].ip();
    let attempt = async {
        let (service, login) = (service.clone(), login.cloned());
        let refused = if login.is_some() { InspectError::LoginRefused } else { InspectError::LoginNeeded };
        let answer = tokio::task::spawn_blocking(move || ask(&service, address, login.as_ref())).await;
        answer.map_err(failed)?.map_err(|error| match error {
            _ if error.is_about_login() => refused,
            other => failed(other),
        })
    };
    let Some(login) = login else { return attempt.await };
    let limited = devices.limit_onvif(service, login, attempt, &InspectError::LoginRefused).await;
    limited.map_err(InspectError::RefusedBefore)?
}

fn failed(error: impl ToString) -> InspectError {
    InspectError::Failed(excerpt(&error.to_string()))
}

fn port_of(service: &Url) -> u16 {
    service.port_or_known_default().unwrap_or(80)
}

/// Finds the device service, which may have moved to HTTPS. It stays at this address, whatever host a redirect names.
fn greet<'a>(
    service: &Url,
    address: IpAddr,
    login: Option<&'a Credentials>,
) -> Result<(Client<'a>, Url), OnvifError> {
    let (mut at, deadline, mut moves) = (service.clone(), clock::now() + TIMEOUT, 0);
    loop {
        let mut client =
            Client::new(CameraEndpoint::Socket(SocketAddr::new(address, port_of(&at))), login, deadline);
        let mut moved = service.clone();
        let (scheme, port) = match client.greet(&at) {
            Ok(Some(target)) if moves < REDIRECTS_MAX && matches!(target.scheme(), "http" | "https") => {
                // A redirect to the start page says only where the web server is.
                if target.path().to_ascii_lowercase().contains("onvif") {
                    moved.set_path(target.path());
                }
                (target.scheme().to_owned(), target.port())
            }
            Ok(_) => return Ok((client, at)),
            Err(error) if moves == 0 && at.scheme() == "http" && at.port().is_none() && is_closed(&error) => {
                ("https".to_owned(), None)
            }
            Err(error) => return Err(error),
        };
        let _ = (moved.set_scheme(&scheme), moved.set_port(port)); // they fail only for other schemes
        (at, moves) = (moved, moves + 1);
    }
}

fn is_closed(error: &OnvifError) -> bool {
    matches!(error, OnvifError::Unreachable(ureq::Error::Io(error)) if error.kind() == ErrorKind::ConnectionRefused)
}

/// Stops at the first refusal of the login.
fn ask(service: &Url, address: IpAddr, login: Option<&Credentials>) -> Result<DeviceStreams, OnvifError> {
    let (client, service) = greet(service, address, login)?;
    let offset_s = client.clock_offset_s(&service);
    let named = client.send(&service, Request::Device, Some(offset_s))?;
    let model = excerpt(&soap::model(&named));
    let seen = client.address().and_then(|address| MacAddress::of_neighbor(address.ip()).ok()?);
    let macs = DeviceMacs { seen, stated: None };
    let identity = soap::serial(&named).map(|serial| DeviceIdentity { serial, macs });
    let (media, media2) =
        (client.media_service(&service, offset_s)?, client.media2_service(&service, offset_s));
    let device = Asked { client, offset_s, media, media2 };
    let cameras = profiles::choose(device.profiles()?).into_iter().map(|choice| device.camera(choice));
    let cameras = cameras.collect::<Result<Vec<_>, _>>()?;
    if cameras.is_empty() {
        Err(OnvifError::NoStream)
    } else {
        Ok(DeviceStreams { service, model, identity, cameras })
    }
}

struct Asked<'a> {
    client: Client<'a>,
    offset_s: i64,
    media: Url,
    media2: Option<Url>,
}

impl Asked<'_> {
    /// The outer error is a refused login, after which nothing more may be sent.
    fn send(&self, at: &Url, request: Request<'_>) -> Result<Result<Element, OnvifError>, OnvifError> {
        match self.client.send(at, request, Some(self.offset_s)) {
            Err(error @ OnvifError::Refused { is_about_login: true, .. }) => Err(error),
            other => Ok(other),
        }
    }

    /// Either service is enough, but neither always lists everything.
    fn profiles(&self) -> Result<Vec<Profile>, OnvifError> {
        let older = self.send(&self.media, Request::Profiles)?.map(|answer| profiles::read(&answer));
        let newer = self.media2.as_ref().map(|at| self.send(at, Request::Profiles2)).transpose()?;
        match newer {
            Some(Ok(answer)) => Ok([older.unwrap_or_default(), profiles::read(&answer)].concat()),
            _ => older,
        }
    }

    fn url(&self, profile: &Profile) -> Result<Result<Url, OnvifError>, OnvifError> {
        let url_in = |answer: Element| stream_url(&answer, &self.media).ok_or(OnvifError::NoStream);
        if let Some(at) = self.media2.as_ref().filter(|_| profile.is_of_media2)
            && let Ok(url) = self.send(at, Request::StreamUri2(&profile.token))?.and_then(url_in)
        {
            return Ok(Ok(url));
        }
        Ok(self.send(&self.media, Request::StreamUri(&profile.token))?.and_then(url_in))
    }

    fn camera(
        &self,
        Choice { mut streams, larger, undescribed }: Choice,
    ) -> Result<DeviceCamera, OnvifError> {
        let mut camera = DeviceCamera::default();
        if let Some(profile) = undescribed
            && let Ok(url) = self.url(&profile)?
        {
            camera.streams.push((url, VideoFormat::default()));
            streams = streams.pop().into_iter().collect();
        } else if let Some(VideoFormat { codec, width, height, .. }) = larger {
            camera.remark = format!(
                "its largest stream ({width}x{height}) is {codec}, which isn't chosen: set it to H.264 or H.265"
            );
        } else if streams.is_empty() {
            camera.remark = OnvifError::NoStream.to_string();
        }
        for profile in streams {
            match self.url(&profile)? {
                Ok(url) => camera.streams.push((url, profile.format.unwrap_or_default())),
                // The sub stream must not take the main stream's place.
                Err(error) if camera.streams.is_empty() => {
                    return Ok(DeviceCamera { streams: Vec::new(), remark: excerpt(&error.to_string()) });
                }
                Err(_) => camera.remark = "it names no URL for its sub stream".to_owned(),
            }
        }
        camera.streams.dedup_by(|sub, main| sub.0 == main.0);
        Ok(camera)
    }
}

/// Always at the service's host: the login must not go anywhere else, and behind NAT devices report internal addresses.
pub(super) fn stream_url(answer: &Element, service: &Url) -> Option<Url> {
    let mut url = address::parse(answer.text("Uri")?)
        .filter(|url| matches!(url.scheme(), "rtsp" | "rtsps") && url.has_host())?;
    url.set_host(service.host_str()).ok()?;
    url.set_password(None).and(url.set_username("")).ok()?;
    Some(url)
}

#[cfg(test)]
mod tests {
    use super::super::xml::tests::xml;
    use super::*;

    #[test]
    fn stream_urls_use_the_device_host_and_drop_credentials() {
        let answer = "<t:Uri>rtsp://admin:secret@203.0.113.9:8554/cam?channel=1&amp;subtype=0</t:Uri>";
        let url = stream_url(&xml(answer), &"http://10.0.0.5/onvif".parse().unwrap()).unwrap();
        assert_eq!(url.as_str(), "rtsp://10.0.0.5:8554/cam?channel=1&subtype=0");
    }
}
