//! Finds out which video channel of a device a stream shows.

use url::Url;

use super::super::address::at_configured_host;
use super::super::client::{Client, OnvifError};
use super::super::soap::{self, Request};
use super::super::streams::stream_url;
use super::super::xml::Element;
use super::messages::Channel;

const PROFILES_MAX: usize = 256;

struct Profile {
    token: String,
    source: String,
    configurations: Vec<String>,
}

/// `None` if the device has only one, or lists no profiles.
pub(super) fn find(
    client: &Client<'_>,
    service: &Url,
    stream: &Url,
    clock_offset_s: i64,
) -> Result<Option<Channel>, OnvifError> {
    let found = find_source(client, service, stream, clock_offset_s)?;
    Ok(found.map(|(profiles, source)| channel(&profiles, &source)))
}

/// Those of the channel's source, configurations and profiles. `None` as for [`find`].
pub(in crate::onvif) fn find_tokens(
    client: &Client<'_>,
    service: &Url,
    stream: &Url,
    clock_offset_s: i64,
) -> Result<Option<Vec<String>>, OnvifError> {
    Ok(find_source(client, service, stream, clock_offset_s)?.map(|(profiles, source)| {
        let own = profiles.iter().filter(|profile| profile.source == source);
        own.map(|profile| profile.token.clone()).chain(channel(&profiles, &source).tokens).collect()
    }))
}

/// All profiles, and the source that the stream shows.
fn find_source(
    client: &Client<'_>,
    service: &Url,
    stream: &Url,
    clock_offset_s: i64,
) -> Result<Option<(Vec<Profile>, String)>, OnvifError> {
    let ask = |at: &Url, request: Request<'_>| client.send_unless_refused(at, request, clock_offset_s);
    let capabilities = ask(service, Request::MediaService)?;
    let mut media = at_configured_host(service, capabilities.as_ref().and_then(soap::media_service));
    let mut answer = ask(&media, Request::Profiles)?;
    let is_media2 = answer.is_none();
    if is_media2 && let Some(services) = ask(service, Request::Services)? {
        media = at_configured_host(service, soap::media2_service(&services));
        answer = ask(&media, Request::Profiles2)?;
    }
    let profiles = answer.as_ref().map(profiles).unwrap_or_default();
    if profiles.iter().all(|profile| profile.source == profiles[0].source) {
        return Ok(None);
    }
    let mut similar: Vec<String> = Vec::new();
    for profile in &profiles {
        let request =
            if is_media2 { Request::StreamUri2(&profile.token) } else { Request::StreamUri(&profile.token) };
        let Some(url) = ask(&media, request)?.and_then(|answer| stream_url(&answer, service)) else {
            continue;
        };
        if (url.path(), url.query()) == (stream.path(), stream.query()) {
            similar = vec![profile.source.clone()];
            break;
        }
        similar.extend(is_similar(stream, &url).then(|| profile.source.clone()));
    }
    match similar.first() {
        Some(source) if similar.iter().all(|other| other == source) => Ok(Some((profiles, source.clone()))),
        _ => Err(OnvifError::UnknownChannel),
    }
}

fn profiles(answer: &Element) -> Vec<Profile> {
    let read = |profile: &Element| {
        let source = profile.first("VideoSourceConfiguration").or(profile.first("VideoSource"))?;
        let analytics = profile.first("VideoAnalyticsConfiguration").or(profile.first("Analytics"));
        Some(Profile {
            token: profile.attribute("token")?,
            source: source.text("SourceToken")?.to_owned(),
            configurations: [Some(source), analytics]
                .into_iter()
                .filter_map(|one| one?.attribute("token"))
                .collect(),
        })
    };
    answer.all("Profiles").into_iter().filter_map(read).take(PROFILES_MAX).collect()
}

fn channel(profiles: &[Profile], source: &str) -> Channel {
    let before = profiles.iter().map(|profile| &profile.source).take_while(|other| *other != source);
    let own = profiles.iter().filter(|profile| profile.source == source);
    Channel {
        number: 1 + before.collect::<std::collections::BTreeSet<_>>().len(),
        tokens: own.flat_map(|profile| profile.configurations.clone()).chain([source.to_owned()]).collect(),
    }
}

/// The URL in a manual is often shorter than the one that ONVIF names.
fn is_similar(configured: &Url, advertised: &Url) -> bool {
    let [one, other] =
        [configured, advertised].map(|url| url.path().trim_end_matches('/').to_ascii_lowercase());
    let number = |path: &str| path.rsplit('/').next()?.parse::<u32>().ok();
    let is_same_path = one == other || number(&one).is_some_and(|own| Some(own) == number(&other));
    is_same_path && configured.query_pairs().all(|pair| advertised.query_pairs().any(|known| known == pair))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_url_from_a_manual_finds_its_channel() {
        let url = |path: &str| Url::parse(&format!("rtsp://10.0.0.5/{path}")).unwrap();
        for (configured, advertised, expected) in [
            ("cam/realmonitor?channel=2&subtype=0", "cam/realmonitor?channel=2&subtype=0&proto=Onvif", true),
            (
                "cam/realmonitor?channel=2&subtype=0",
                "cam/realmonitor?channel=21&subtype=0&proto=Onvif",
                false,
            ),
            ("Streaming/Channels/201", "Streaming/Unicast/channels/201?profile=Profile_201", true),
            ("Streaming/Channels/201", "Streaming/Unicast/channels/101?profile=Profile_101", false),
            ("1/main", "2/main", false),
        ] {
            assert_eq!(is_similar(&url(configured), &url(advertised)), expected, "{configured} {advertised}");
        }
    }
}
