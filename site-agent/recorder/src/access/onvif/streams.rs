//! Asks an ONVIF device which streams it offers.

use std::cmp::Reverse;
use std::net::SocketAddr;
use std::time::Duration;

use url::Url;
use wire::clock;
use wire::text::excerpt;

use super::client::{Client, OnvifError};
use super::soap::{self, Request, elements, first, text};
use crate::access::address::AllowedAddresses;
use crate::access::login_limiter::LoginLimiter;
use crate::access::tunnel::CameraEndpoint;
use crate::stream::Credentials;

/// For all requests to one device together.
const TIMEOUT: Duration = Duration::from_secs(15);

#[derive(Debug)]
pub struct DeviceStreams {
    /// Manufacturer and model.
    pub model: String,
    /// The main stream, followed by the sub stream if there is one.
    pub streams: Vec<(Url, VideoFormat)>,
}

/// Sizes are 0 if the device doesn't report them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VideoFormat {
    pub codec: String,
    pub width: u32,
    pub height: u32,
    pub rate_bps: Option<u64>,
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
    limiter: &LoginLimiter,
) -> Result<DeviceStreams, InspectError> {
    let (host, port) = (service.host_str().unwrap_or_default(), service.port().unwrap_or(80));
    let address = AllowedAddresses::Any.resolve(host, port).await.map_err(failed)?[0];
    let attempt = async {
        let (service, login) = (service.clone(), login.cloned());
        let refused = if login.is_some() { InspectError::LoginRefused } else { InspectError::LoginNeeded };
        let answer = tokio::task::spawn_blocking(move || ask(&service, address, login.as_ref())).await;
        answer.map_err(failed)?.map_err(|error| match error {
            OnvifError::Refused { is_about_login: true, .. } | OnvifError::UnsupportedLogin(_) => refused,
            other => failed(other),
        })
    };
    let Some(login) = login else { return attempt.await };
    let limited = limiter.limit_onvif(service, login, attempt, &InspectError::LoginRefused).await;
    limited.map_err(InspectError::RefusedBefore)?
}

fn failed(error: impl ToString) -> InspectError {
    InspectError::Failed(excerpt(&error.to_string()))
}

/// Stops at the first refusal.
fn ask(service: &Url, address: SocketAddr, login: Option<&Credentials>) -> Result<DeviceStreams, OnvifError> {
    let client = Client::new(CameraEndpoint::Socket(address), login, clock::now() + TIMEOUT)
        .for_unproven_login(service)?;
    let offset_s = client.clock_offset_s(service);
    let model = excerpt(&soap::model(&client.send(service, Request::Device, Some(offset_s))?));
    let media = client.media_service(service, offset_s)?;
    let mut streams = Vec::new();
    for (token, format) in choose_profiles(&client.send(&media, Request::Profiles, Some(offset_s))?) {
        let answer = client.send(&media, Request::StreamUri(&token), Some(offset_s))?;
        streams.extend(stream_url(&answer, service).map(|url| (url, format)));
    }
    streams.dedup_by(|sub, main| sub.0 == main.0);
    if streams.is_empty() { Err(OnvifError::NoStream) } else { Ok(DeviceStreams { model, streams }) }
}

/// The tokens of the largest and the smallest profile that can be recorded, of the first video source.
pub(super) fn choose_profiles(answer: &str) -> Vec<(String, VideoFormat)> {
    let mut first_source = None;
    let profiles = elements(answer, "Profiles").filter_map(|profile| {
        let format = video_format(first(profile.content, "VideoEncoderConfiguration")?.content)?;
        let source = text(profile.content, "SourceToken");
        let is_first = *first_source.get_or_insert_with(|| source.clone()) == source;
        is_first.then_some((profile.attribute("token")?.to_owned(), format))
    });
    let mut profiles: Vec<_> = profiles.collect();
    let pixels = |format: &VideoFormat| u64::from(format.width) * u64::from(format.height);
    profiles.sort_by_key(|(_, format)| Reverse(pixels(format)));
    profiles.dedup_by_key(|(_, format)| pixels(format));
    let mut profiles = profiles.into_iter();
    [profiles.next(), profiles.next_back()].into_iter().flatten().collect()
}

fn video_format(encoder: &str) -> Option<VideoFormat> {
    let codec = text(encoder, "Encoding").filter(|codec| matches!(codec.as_str(), "H264" | "H265"))?;
    let number = |name| text(encoder, name)?.parse::<u32>().ok();
    // Devices without a limit report 0 or the largest integer.
    let rate_kbit = number("BitrateLimit").filter(|kbit| (10..=100_000).contains(kbit));
    Some(VideoFormat {
        codec,
        width: number("Width").unwrap_or(0),
        height: number("Height").unwrap_or(0),
        rate_bps: rate_kbit.map(|kbit| u64::from(kbit) * 1000),
    })
}

/// Always at the service's host: the login must not go anywhere else, and behind NAT devices report internal addresses.
pub(super) fn stream_url(answer: &str, service: &Url) -> Option<Url> {
    let mut url =
        Url::parse(&text(answer, "Uri")?).ok().filter(|url| url.scheme() == "rtsp" && url.has_host())?;
    url.set_host(service.host_str()).ok()?;
    url.set_password(None).and(url.set_username("")).ok()?;
    Some(url)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_largest_and_the_smallest_stream_of_one_sensor_are_chosen() {
        let profiles =
            [(1, "JPEG", 4000), (1, "H264", 640), (1, "H265", 2688), (1, "H264", 1280), (2, "H264", 320)];
        let answer = profiles.map(|(source, codec, width)| {
            format!(
                "<Profiles token='p{width}'><SourceToken>{source}</SourceToken><VideoEncoderConfiguration>\
                 <Encoding>{codec}</Encoding><Width>{width}</Width><Height>9</Height></VideoEncoderConfiguration></Profiles>"
            )
        });
        let tokens: Vec<_> = choose_profiles(&answer.concat()).into_iter().map(|(token, _)| token).collect();
        assert_eq!(tokens, ["p2688", "p640"]);
        assert_eq!(choose_profiles(&answer[1].repeat(2)).len(), 1);
    }

    #[test]
    fn stream_urls_use_the_device_host_and_drop_credentials() {
        let answer = "<t:Uri>rtsp://admin:secret@203.0.113.9:8554/cam?channel=1&amp;subtype=0</t:Uri>";
        let url = stream_url(answer, &"http://10.0.0.5/onvif".parse().unwrap()).unwrap();
        assert_eq!(url.as_str(), "rtsp://10.0.0.5:8554/cam?channel=1&subtype=0");
    }
}
