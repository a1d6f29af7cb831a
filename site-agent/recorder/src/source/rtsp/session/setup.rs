//! Sets up a track: finds the spelling of its URL and the transport that the camera accepts.

use std::net::SocketAddr;
use std::time::Duration;

use url::Url;

use super::{
    Described, REQUIRE_REPLAY, TrackIndex, UNSUPPORTED_TRANSPORT, may_be_about_spelling,
    no_udp_through_gateway, successful,
};
use crate::source::rtsp::client::Request;
use crate::source::rtsp::error::RtspError;
use crate::source::rtsp::group::{MulticastSession, agreed_group};
use crate::source::rtsp::message::{leading_number, parameter};
use crate::source::rtsp::packing::ENCRYPTED;
use crate::source::rtsp::replay_times::ReplayTimes;
use crate::source::rtsp::sdp::Media;
use crate::source::rtsp::teardown::Teardowns;
use crate::source::rtsp::track::{Track, TrackKind};
use crate::source::rtsp::transport::{Delivery, udp};
use crate::source::stream::quirks::{SessionId, Transport};

/// As ffmpeg spells it, and as live555 and gortsplib do.
const UDP_PROFILES: [&str; 2] = ["RTP/AVP/UDP", "RTP/AVP"];

impl Described {
    /// After [`RtspError::Status`] the session is still usable. If it is dropped, its end is added to `teardowns`.
    pub(crate) async fn set_up(
        &mut self,
        TrackIndex(index): TrackIndex,
        teardowns: &Teardowns,
    ) -> Result<(), RtspError> {
        let media = self.description.tracks[index].clone();
        let unreadable =
            |why| RtspError::Unsupported(format!("describes a track that can't be recorded: {why}"));
        let mut track = Track::new(&media, self.quirks).map_err(unreadable)?;
        let is_replay = self.open.client().route.is_for_replay();
        track.replay = is_replay.then(ReplayTimes::default);
        self.open.teardowns = teardowns.clone();
        let urls = self.urls.of_track(media.control.as_deref());
        let mut refusal = None;
        let mut unclear = None;
        for url in urls {
            match self.request_track(&url, &media).await {
                Ok(delivery) => {
                    self.first_track.get_or_insert(url);
                    self.tracks.push((delivery, track));
                    return Ok(());
                }
                Err(RtspError::Status(status)) if may_be_about_spelling(status) => {
                    refusal = refusal.or(Some(status));
                    unclear = unclear.or(matches!(status, 400 | 405 | 406 | 451 | 501 | 551).then_some(url));
                }
                Err(RtspError::Status(UNSUPPORTED_TRANSPORT)) if self.tracks.is_empty() && !is_replay => {
                    return Err(match self.address {
                        Some(_) => no_transport(&media, self.quirks.transport),
                        None => no_udp_through_gateway(),
                    });
                }
                // A further spelling is only a guess, so the camera's first word is the one to report.
                Err(RtspError::Closed | RtspError::Broken(_)) if refusal.is_some() => break,
                Err(error) => return Err(error),
            }
        }
        // A camera that knows only UDP may refuse TCP with another status than the right one.
        if let (Some(url), Some(camera)) = (unclear, self.open.client().route.address())
            && self.may_change_to_udp()
            && !self.open.client().route.uses_tls()
            && let Ok(delivery) = self.request_udp(&url, camera).await
        {
            (self.quirks.transport, self.first_track) = (Transport::Udp, Some(url));
            self.tracks.push((delivery, track));
            return Ok(());
        }
        Err(refusal.map_or(RtspError::Closed, RtspError::Status))
    }

    fn may_change_to_udp(&mut self) -> bool {
        self.tracks.is_empty()
            && self.quirks.transport == Transport::Tcp
            && !self.open.client().route.is_for_replay()
    }

    async fn request_track(&mut self, url: &Url, media: &Media) -> Result<Delivery, RtspError> {
        let camera = self.open.client().route.address();
        match (camera, self.quirks.transport) {
            (Some(camera), Transport::Multicast) => return self.request_group(url, media, camera).await,
            (Some(camera), Transport::Udp) => return self.request_udp(url, camera).await,
            _ => {}
        }
        let delivery = self.request_delivery(url, None).await;
        if !self.may_change_to_udp() || !matches!(delivery, Err(RtspError::Status(UNSUPPORTED_TRANSPORT))) {
            return delivery;
        }
        let camera = camera.ok_or_else(no_udp_through_gateway)?;
        if self.open.client().route.uses_tls() {
            let what = "sends only over UDP (461), which TLS doesn't protect: use its rtsp:// address";
            let what = if media.is_encrypted { ENCRYPTED } else { what };
            return Err(RtspError::Unsupported(what.to_owned()));
        }
        let delivery = self.request_udp(url, camera).await?;
        self.quirks.transport = Transport::Udp;
        Ok(delivery)
    }

    async fn request_udp(&mut self, url: &Url, camera: SocketAddr) -> Result<Delivery, RtspError> {
        let [usual, other] = UDP_PROFILES;
        match self.request_delivery(url, Some((camera, usual))).await {
            Err(RtspError::Status(status))
                if status == UNSUPPORTED_TRANSPORT || may_be_about_spelling(status) =>
            {
                self.request_delivery(url, Some((camera, other))).await
            }
            done => done,
        }
    }

    async fn request_group(
        &mut self,
        url: &Url,
        media: &Media,
        mut camera: SocketAddr,
    ) -> Result<Delivery, RtspError> {
        camera.set_ip(camera.ip().to_canonical());
        let setup = Request { method: "SETUP", url, headers: "Transport: RTP/AVP;multicast\r\n" };
        let answer = match successful(self.open.client().request(&setup).await?) {
            // These are about the login, the path and free sessions, whatever the transport.
            Err(RtspError::Status(status)) if !matches!(status, 401 | 403 | 404 | 453) => {
                let what = format!("refuses multicast ({status}): switch it on in its settings");
                return Err(RtspError::NoMulticast(what));
            }
            answer => answer?,
        };
        self.note_session(answer.head.get("Session"))?;
        let agreed = answer.head.get("Transport").unwrap_or_default();
        let group = agreed_group(agreed, media, camera.ip()).map_err(RtspError::NoMulticast)?;
        let hops = parameter(agreed, "ttl").and_then(leading_number).unwrap_or(1);
        let sockets = udp::Sockets::join(group, camera, hops).map_err(|error| {
            RtspError::NoMulticast(format!("multicasts to {group}, which this machine can't join ({error})"))
        })?;
        match (TrackKind::of(media), &mut self.multicast) {
            (Some(TrackKind::Video), session) => {
                *session = Some(MulticastSession::new(camera.ip(), group, media))
            }
            (Some(TrackKind::Audio), Some(session)) => session.add_audio(group, media),
            _ => {}
        }
        Ok(Delivery::Udp(Box::new(sockets.connect(None))))
    }

    /// Within the connection, unless `by_udp` has the camera and the name of the profile.
    async fn request_delivery(
        &mut self,
        url: &Url,
        by_udp: Option<(SocketAddr, &str)>,
    ) -> Result<Delivery, RtspError> {
        let mut channels = (0..u8::MAX).step_by(2);
        let free = channels
            .find(|channel| self.tracks.iter().all(|(used, _)| !used.has_channel(*channel)))
            .unwrap_or(0);
        let sockets = by_udp
            .map(|(camera, _)| udp::Sockets::bind(camera.ip()))
            .transpose()
            .map_err(RtspError::Broken)?;
        let mut headers = match sockets.as_ref().zip(by_udp) {
            Some((sockets, (_, profile))) => {
                format!("Transport: {profile};unicast;client_port={}-{}\r\n", sockets.port, sockets.port + 1)
            }
            None => format!("Transport: RTP/AVP/TCP;unicast;interleaved={free}-{}\r\n", free + 1),
        };
        if self.open.client().route.is_for_replay() {
            headers += REQUIRE_REPLAY;
        }
        let answer = successful(
            self.open.client().request(&Request { method: "SETUP", url, headers: &headers }).await?,
        )?;
        self.note_session(answer.head.get("Session"))?;
        let agreed = answer.head.get("Transport").unwrap_or_default();
        let number = |name: &str| parameter(agreed, name).and_then(leading_number::<u16>);
        let channel = number("interleaved").and_then(|channel| u8::try_from(channel).ok());
        if self.tracks.is_empty() && channel.is_none() {
            self.doubt = other_transport(agreed, sockets.is_some());
        }
        Ok(match (sockets, channel) {
            (Some(sockets), None) => {
                self.open.end_despite_closed_connection();
                let receiver = sockets.connect(server_ports(agreed));
                receiver.send_report(&self.reporter.report(None));
                Delivery::Udp(Box::new(receiver))
            }
            (_, channel) => Delivery::Interleaved(channel.unwrap_or(free)),
        })
    }

    fn note_session(&mut self, header: Option<&str>) -> Result<(), RtspError> {
        let Some(header) = header else { return Ok(()) };
        if let Some(seconds) =
            parameter(header, "timeout").and_then(leading_number).filter(|seconds| *seconds > 0)
        {
            self.open.timeout = self.open.timeout.min(Duration::from_secs(seconds));
        }
        let id = header.split([';', '\r']).next().unwrap_or_default().trim();
        let first = self.open.client().session.get_or_insert_with(|| id.to_owned());
        if first != id && self.quirks.session_id == SessionId::RequireMatch {
            return Err(RtspError::Faulty(
                "changed its session id: take session_id out of its quirks".to_owned(),
            ));
        }
        Ok(())
    }
}

/// The camera has refused every transport that was tried for its video.
fn no_transport(media: &Media, configured: Transport) -> RtspError {
    let what = match configured {
        _ if media.is_encrypted => ENCRYPTED,
        Transport::Udp => "refuses to send over UDP (461): take transport out of this stream's configuration",
        Transport::Tcp | Transport::Multicast => {
            "refuses to send over TCP and over UDP (461): if it sends only by multicast, set transport = \"multicast\""
        }
    };
    RtspError::Unsupported(what.to_owned())
}

/// The transport that the answer to SETUP names in place of the one that was asked for. Some cameras name it wrongly, so it is
/// only reported if no packets come. The text continues "perhaps because …".
fn other_transport(agreed: &str, asked_for_udp: bool) -> Option<&'static str> {
    let agreed = agreed.to_ascii_lowercase();
    if agreed.contains("multicast") {
        return Some("it sends only by multicast: set transport = \"multicast\"");
    }
    (!asked_for_udp && !agreed.contains("/tcp") && agreed.contains("_port="))
        .then_some("it answers a request for TCP with UDP: set transport = \"udp\"")
}

/// For RTP and for RTCP.
fn server_ports(agreed: &str) -> Option<(u16, u16)> {
    let ports = parameter(agreed, "server_port")?;
    let rtp: u16 = leading_number(ports).filter(|port| *port > 0)?;
    let rtcp = ports.split_once('-').and_then(|(_, rtcp)| leading_number(rtcp));
    Some((rtp, rtcp.or(rtp.checked_add(1))?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn another_transport_than_the_requested_one_is_named() {
        let named = |agreed: &str| other_transport(agreed, false).unwrap_or("nothing");
        assert!(named("RTP/AVP;multicast;destination=239.1.1.1;port=5000-5001").contains("multicast"));
        assert!(named("RTP/AVP;unicast;client_port=0-0;server_port=6970-6971").contains("with UDP"));
        assert_eq!(named("RTP/AVP/TCP;unicast;server_port=6970-6971"), "nothing");
    }

    #[test]
    fn reports_go_to_the_second_port_that_the_camera_names() {
        let found =
            ["server_port=6970-7000", "server_port=6970", "server_port=0-0", "unicast"].map(server_ports);
        assert_eq!(found, [Some((6970, 7000)), Some((6970, 6971)), None, None]);
    }
}
