//! Makes a camera send to its multicast group without any session, so that viewers don't depend on a recorder.

use std::net::{IpAddr, SocketAddr};

use super::OnvifClient;
use super::client::{Client, OnvifError};
use super::soap::Request;
use super::xml::Element;

/// What a camera says to a request to start or stop.
#[derive(Debug)]
pub(crate) enum MulticastAnswer {
    Done,
    /// Asking again won't help. The text says why.
    Declined(String),
}

/// Only the profile that has this group is touched: another one may show what must not be multicast. Blocks.
pub(super) fn set_sending(
    onvif: &OnvifClient,
    client: &Client<'_>,
    group: SocketAddr,
    sends: bool,
) -> Result<MulticastAnswer, OnvifError> {
    let clock_offset_s = client.clock_offset_s(&onvif.service);
    for is_media2 in [false, true] {
        let (service, profiles) = match is_media2 {
            false => (Some(client.media_service(&onvif.service, clock_offset_s)?), Request::Profiles),
            true => (client.media2_service(&onvif.service, clock_offset_s), Request::Profiles2),
        };
        let Some(service) = service else { continue };
        let profiles = client.send_unless_refused(&service, profiles, clock_offset_s)?;
        let Some(profile) = profiles.and_then(|profiles| profile_of_group(&profiles, group)) else {
            continue;
        };
        let request = Request::Multicast { profile: &profile, sends, is_media2 };
        return match client.send(&service, request, Some(clock_offset_s)) {
            Ok(_) => Ok(MulticastAnswer::Done),
            // The login has just been accepted, so this is no reason to suspend other requests.
            Err(refusal @ OnvifError::Refused { .. }) => Ok(MulticastAnswer::Declined(refusal.to_string())),
            Err(error) => Err(error),
        };
    }
    Ok(MulticastAnswer::Declined(format!("none of its ONVIF profiles has the group {group}")))
}

pub(super) fn profile_of_group(answer: &Element, group: SocketAddr) -> Option<String> {
    let group_of = |profile: &Element| {
        let encoder = profile.first("VideoEncoderConfiguration").or_else(|| profile.first("VideoEncoder"))?;
        let multicast = encoder.first("Multicast")?;
        let address: IpAddr =
            multicast.text(if group.is_ipv4() { "IPv4Address" } else { "IPv6Address" })?.parse().ok()?;
        Some(SocketAddr::new(address, multicast.text("Port")?.parse().ok()?))
    };
    answer.all("Profiles").into_iter().find(|profile| group_of(profile) == Some(group))?.attribute("token")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_profile_whose_video_has_the_group_is_chosen() {
        let profile = |token: &str, encoder: &str, port: u16| {
            format!(
                "<Profiles token='{token}'><{encoder}><Multicast><Address><Type>IPv4</Type><IPv4Address>239.1.1.1\
                 </IPv4Address></Address><Port>{port}</Port></Multicast></{encoder}></Profiles>"
            )
        };
        let all = [
            profile("sound", "AudioEncoderConfiguration", 5000),
            profile("first", "VideoEncoderConfiguration", 5000),
            profile("second", "VideoEncoder", 5002),
        ];
        let answer = Element::parse(format!("<Answer>{}</Answer>", all.concat()).as_bytes()).unwrap();
        let chosen = ["239.1.1.1:5000", "239.1.1.1:5002", "239.1.1.2:5000"]
            .map(|group| profile_of_group(&answer, group.parse().unwrap()));
        assert_eq!(chosen, [Some("first".to_owned()), Some("second".to_owned()), None]);
    }
}
