//! Where a camera multicasts to, and the SDP file with which others watch it there. Pure.

use std::fmt::Write;
use std::net::{IpAddr, SocketAddr};
use std::num::NonZeroU16;

use serde::{Deserialize, Serialize};

use super::message::{leading_number, parameter};
use super::sdp::{Description, Media};

/// What decoders need of `a=fmtp`. Whatever else a camera writes there stays out of the file.
const FORMAT_PARAMETERS: [&str; 18] = [
    "packetization-mode",
    "profile-level-id",
    "sprop-parameter-sets",
    "profile-id",
    "tier-flag",
    "level-id",
    "sprop-vps",
    "sprop-sps",
    "sprop-pps",
    "sprop-max-don-diff",
    "streamtype",
    "mode",
    "config",
    "sizelength",
    "indexlength",
    "indexdeltalength",
    "constantduration",
    "constantsize",
];
const VALUE_BYTES_MAX: usize = 2048;
const ENCODINGS: [&str; 6] = ["H264", "H265", "JPEG", "MPEG4-GENERIC", "PCMA", "PCMU"];

/// The address and port of a track's RTP packets. RTCP has the next port.
///
/// `agreed` is the `Transport` of the answer to SETUP; some cameras name the group only in their description. The error
/// continues "the camera …".
pub(super) fn agreed_group(agreed: &str, media: &Media, camera: IpAddr) -> Result<SocketAddr, String> {
    let has_word = |word: &str| agreed.split(';').any(|found| found.trim().eq_ignore_ascii_case(word));
    if has_word("unicast") || parameter(agreed, "interleaved").is_some() {
        return Err(
            "answers a request for multicast with unicast: switch multicast on in its settings".to_owned()
        );
    }
    let named = parameter(agreed, "destination").and_then(|text| text.trim_matches(['[', ']']).parse().ok());
    let address = named.or(media.address).filter(IpAddr::is_multicast);
    let port = parameter(agreed, "port").and_then(leading_number).or(media.port);
    match (address, port.filter(|port| (1..u16::MAX).contains(port))) {
        (Some(address), Some(port)) if address.is_ipv4() == camera.is_ipv4() => Ok((address, port).into()),
        (Some(address), Some(_)) => Err(format!(
            "multicasts to {address}, but its url has another IP version: give it a group of the same"
        )),
        _ => Err("names no multicast group and port: enter them in its settings".to_owned()),
    }
}

/// What a viewer has to know of a camera's multicast. It may come from a site, so nothing in it is trusted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MulticastSession {
    camera: IpAddr,
    video: GroupTrack,
    audio: Option<GroupTrack>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct GroupTrack {
    group: SocketAddr,
    payload_type: u8,
    encoding: String,
    clock_rate: u32,
    channels: Option<NonZeroU16>,
    format_parameters: String,
}

impl MulticastSession {
    pub(super) fn new(camera: IpAddr, group: SocketAddr, video: &Media) -> Self {
        Self { camera, video: GroupTrack::new(group, video, 90_000), audio: None }
    }

    pub(super) fn add_audio(&mut self, group: SocketAddr, audio: &Media) {
        self.audio = Some(GroupTrack::new(group, audio, 8000));
    }

    /// Of the video.
    pub fn group(&self) -> SocketAddr {
        self.video.group
    }

    /// The file for viewers. It has no URL and no login.
    pub fn to_sdp(&self, title: &str) -> String {
        let title: String = title.chars().filter(|letter| !letter.is_control()).collect();
        let camera = self.camera;
        let mut sdp = format!("v=0\r\no=- 0 0 IN {} {camera}\r\ns={title}\r\nt=0 0\r\n", family(camera));
        self.video.describe("video", camera, &mut sdp);
        if let Some(audio) = &self.audio {
            audio.describe("audio", camera, &mut sdp);
        }
        sdp
    }
}

impl GroupTrack {
    fn new(group: SocketAddr, media: &Media, usual_clock_rate: u32) -> Self {
        Self {
            group,
            payload_type: media.payload_type.unwrap_or(96),
            encoding: media.encoding.clone(),
            clock_rate: if media.clock_rate == 0 { usual_clock_rate } else { media.clock_rate },
            channels: media.channels,
            format_parameters: known_parameters(media.format_parameters.as_deref().unwrap_or_default()),
        }
    }

    fn describe(&self, kind: &str, camera: IpAddr, sdp: &mut String) {
        let encoding = ENCODINGS.iter().find(|known| known.eq_ignore_ascii_case(&self.encoding));
        let Some(encoding) = encoding.filter(|_| self.group.ip().is_multicast()) else {
            return;
        };
        let Self { payload_type, clock_rate, .. } = self;
        let (address, port, family) = (self.group.ip(), self.group.port(), family(self.group.ip()));
        // The grammar demands it for IPv4. For a viewer it only limits how far its own reports go.
        let ttl = if address.is_ipv4() { "/1" } else { "" };
        let channels = self.channels.map(|channels| format!("/{channels}")).unwrap_or_default();
        let _ = write!(
            sdp,
            "m={kind} {port} RTP/AVP {payload_type}\r\nc=IN {family} {address}{ttl}\r\n\
             a=source-filter: incl IN {family} {address} {camera}\r\na=recvonly\r\n\
             a=rtpmap:{payload_type} {encoding}/{clock_rate}{channels}\r\n"
        );
        let parameters = known_parameters(&self.format_parameters);
        if !parameters.is_empty() {
            let _ = write!(sdp, "a=fmtp:{payload_type} {parameters}\r\n");
        }
    }
}

fn family(address: IpAddr) -> &'static str {
    if address.is_ipv4() { "IP4" } else { "IP6" }
}

fn known_parameters(list: &str) -> String {
    let is_plain = |value: &str| {
        value.len() <= VALUE_BYTES_MAX
            && value.chars().all(|c| c.is_ascii_alphanumeric() || "+/=,-".contains(c))
    };
    let pairs = || list.split(';').filter_map(|pair| pair.split_once('='));
    let known = FORMAT_PARAMETERS.iter().filter_map(|name| {
        let value = pairs().find(|(found, _)| found.trim().eq_ignore_ascii_case(name))?.1.trim();
        is_plain(value).then(|| format!("{name}={value}"))
    });
    known.collect::<Vec<_>>().join(";")
}

/// For `tests/fuzz`: the `Transport` of an answer in the first line, then a description.
pub fn fuzz_group(input: &[u8]) -> bool {
    let (text, camera) = (String::from_utf8_lossy(input), IpAddr::from([192, 0, 2, 5]));
    let (agreed, described) = text.split_once('\n').unwrap_or_default();
    let tracks = Description::parse(described).tracks;
    let Some(media) = tracks.first() else { return false };
    let Ok(group) = agreed_group(agreed, media, camera) else { return false };
    let sdp = MulticastSession::new(camera, group, media).to_sdp(agreed);
    assert!(sdp.lines().all(|line| line.as_bytes().get(1) == Some(&b'=')), "{sdp}");
    true
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use super::*;

    const CAMERA: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 0, 0, 5));

    #[test]
    fn the_group_is_that_of_the_answer_or_else_of_the_description() {
        let described =
            "c=IN IP4 239.0.0.1/16\nm=video 6000 RTP/AVP 96\nm=video 0 RTP/AVP 96\nc=IN IP4 0.0.0.0";
        let tracks = Description::parse(described).tracks;
        for (agreed, track, expected) in [
            ("RTP/AVP;multicast;destination=239.1.2.3;port=5000-5001;ttl=1", 0, Ok("239.1.2.3:5000")),
            ("RTP/AVP;multicast;server_port=7000-7001", 0, Ok("239.0.0.1:6000")),
            ("RTP/AVP;multicast", 1, Err("names no multicast group")),
            ("RTP/AVP;multicast;destination=10.0.0.9;port=5000", 0, Err("names no multicast group")),
            ("RTP/AVP;multicast;destination=239.1.2.3;port=65535", 0, Err("names no multicast group")),
            ("RTP/AVP;multicast;destination=[ff15::1];port=5000", 0, Err("another IP version")),
            ("RTP/AVP;unicast;client_port=5000-5001", 0, Err("with unicast")),
            ("RTP/AVP/TCP;interleaved=0-1", 0, Err("with unicast")),
        ] {
            match (agreed_group(agreed, &tracks[track], CAMERA), expected) {
                (Ok(group), Ok(expected)) => assert_eq!(group.to_string(), expected),
                (Err(why), Err(expected)) => assert!(why.contains(expected), "{agreed}: {why}"),
                (found, _) => panic!("{agreed}: {found:?}"),
            }
        }
    }

    #[test]
    fn the_file_has_what_decoders_need_and_nothing_else_of_the_camera_s_text() {
        let described = "s=admin:secret\nm=video 0 RTP/AVP 96\na=rtpmap:96 H264/90000\n\
                         a=control:rtsp://admin:secret@10.0.0.5/1\n\
                         a=fmtp:96 password=secret; Sprop-Parameter-Sets=Z0I=,aM4=;packetization-mode=1\n\
                         m=audio 0 RTP/AVP 8";
        let tracks = Description::parse(described).tracks;
        let mut session = MulticastSession::new(CAMERA, "239.1.2.3:5000".parse().unwrap(), &tracks[0]);
        session.add_audio("239.1.2.4:5002".parse().unwrap(), &tracks[1]);
        let expected = "v=0\no=- 0 0 IN IP4 10.0.0.5\ns=shop-1/door\nt=0 0\n\
                        m=video 5000 RTP/AVP 96\nc=IN IP4 239.1.2.3/1\n\
                        a=source-filter: incl IN IP4 239.1.2.3 10.0.0.5\na=recvonly\na=rtpmap:96 H264/90000\n\
                        a=fmtp:96 packetization-mode=1;sprop-parameter-sets=Z0I=,aM4=\n\
                        m=audio 5002 RTP/AVP 8\nc=IN IP4 239.1.2.4/1\n\
                        a=source-filter: incl IN IP4 239.1.2.4 10.0.0.5\na=recvonly\na=rtpmap:8 PCMA/8000\n";
        assert_eq!(session.to_sdp("shop-1/\r\ndoor"), expected.replace('\n', "\r\n"));

        // As a hub may get it from a site.
        session.video.format_parameters = "config=1\r\na=control:rtsp://elsewhere".to_owned();
        session.audio.as_mut().unwrap().encoding = "PCMA\r\na=control:rtsp://elsewhere".to_owned();
        assert!(!session.to_sdp("door").contains("elsewhere"));
    }
}
