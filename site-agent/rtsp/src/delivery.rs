//! How each track of a session reaches the client.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use rtsp_types::StatusCode;

use crate::link::Link;
use crate::request::{Pair, Transport};
use crate::response::Refusal;
use crate::rtp::{Burst, Packets, Track};
use crate::udp::{Ends, Ports, Sender};

/// Over UDP, pictures that have piled up are sent this many times faster than they play.
const CATCH_UP_SPEED: u32 = 4;
const CATCH_UP_REST_MAX: Duration = Duration::from_millis(20);

pub(crate) struct Delivery {
    ends: Ends,
    /// `None` for a connection with TLS.
    ports: Option<Arc<Ports>>,
    udp: Option<Sender>,
    /// By [`Track::index`].
    routes: [Option<Route>; 2],
}

struct Route {
    /// As in `SETUP`.
    url: String,
    way: Way,
}

#[derive(Clone, Copy)]
enum Way {
    Channels(Pair<u8>),
    Ports(Pair<u16>),
}

impl Delivery {
    pub(crate) fn new(ends: Ends, ports: Option<Arc<Ports>>) -> Self {
        Self { ends, ports, udp: None, routes: [None, None] }
    }

    /// Takes the first offer that is possible, and returns the answer's header `Transport`.
    pub(crate) fn set_up(
        &mut self,
        track: Track,
        url: &str,
        offers: &[Transport],
    ) -> Result<String, Refusal> {
        let mut refusal = Refusal::new(StatusCode::UnsupportedTransport, "no transport is offered");
        for offer in offers {
            match self.accept(track, offer) {
                Ok((way, header)) => {
                    self.routes[track.index()] = Some(Route { url: url.to_owned(), way });
                    if let Some(udp) = &self.udp {
                        udp.expect_reports(self.client_ports().map(|ports| ports.rtcp));
                    }
                    return Ok(header);
                }
                Err(error) => refusal = error,
            }
        }
        Err(refusal)
    }

    fn accept(&mut self, track: Track, offer: &Transport) -> Result<(Way, String), Refusal> {
        let unsupported = |reason: &str| Refusal::new(StatusCode::UnsupportedTransport, reason);
        match offer {
            Transport::Interleaved(channels) => {
                let usual = Pair { rtp: track.usual_channel(), rtcp: track.usual_channel() + 1 };
                let Pair { rtp, rtcp } = channels.unwrap_or(usual);
                let is_taken = |other: Track| match self.way(other) {
                    Some(Way::Channels(taken)) => {
                        [taken.rtp, taken.rtcp].iter().any(|used| [rtp, rtcp].contains(used))
                    }
                    _ => false,
                };
                if Track::ALL.into_iter().any(|other| other != track && is_taken(other)) {
                    return Err(unsupported("the other track has these channels"));
                }
                Ok((
                    Way::Channels(Pair { rtp, rtcp }),
                    format!("RTP/AVP/TCP;unicast;interleaved={rtp}-{rtcp}"),
                ))
            }
            Transport::Udp { ports: client, destination } => {
                if !destination.is(self.ends.client.ip()) {
                    let reason =
                        "UDP goes only to the client's own address: name that as `destination`, or none";
                    return Err(unsupported(reason));
                }
                let ports = self
                    .ports
                    .as_ref()
                    .ok_or_else(|| unsupported("UDP isn't encrypted: with rtsps, use TCP"))?;
                if self.udp.is_none() {
                    let sender = Sender::new(ports, self.ends);
                    self.udp =
                        Some(sender.map_err(|error| unsupported(&format!("can't send by UDP: {error}")))?);
                }
                let server = ports.numbers();
                let header = format!(
                    "RTP/AVP;unicast;client_port={}-{};server_port={}-{}",
                    client.rtp, client.rtcp, server.rtp, server.rtcp
                );
                Ok((Way::Ports(*client), header))
            }
        }
    }

    fn way(&self, track: Track) -> Option<Way> {
        self.routes[track.index()].as_ref().map(|route| route.way)
    }

    fn client_ports(&self) -> impl Iterator<Item = Pair<u16>> {
        self.routes.iter().flatten().filter_map(|route| match route.way {
            Way::Ports(ports) => Some(ports),
            Way::Channels(_) => None,
        })
    }

    /// Those that are set up, with their URLs.
    pub(crate) fn tracks(&self) -> impl Iterator<Item = (Track, &str)> {
        Track::ALL
            .into_iter()
            .filter_map(|track| Some((track, self.routes[track.index()].as_ref()?.url.as_str())))
    }

    pub(crate) fn uses_udp(&self) -> bool {
        self.client_ports().next().is_some()
    }

    /// Whether a receiver report has come by UDP since the last call.
    pub(crate) fn was_heard(&self) -> bool {
        self.udp.as_ref().is_some_and(Sender::was_heard)
    }

    /// Returns the number of bytes.
    pub(crate) async fn send_frames(&self, link: &mut Link, frames: &[Packets]) -> io::Result<usize> {
        let (mut interleaved, mut bytes, mut last_picture) = (Vec::new(), 0, None);
        for frame in frames {
            match (self.way(frame.track), &self.udp) {
                (Some(Way::Channels(channels)), _) => interleaved.push(frame.burst.interleaved(channels.rtp)),
                (Some(Way::Ports(ports)), Some(udp)) => {
                    if frame.track == Track::Video
                        && let Some(last) = last_picture.replace(frame.at)
                    {
                        let rest = frame.at.saturating_sub(last) / CATCH_UP_SPEED;
                        tokio::time::sleep(rest.min(CATCH_UP_REST_MAX)).await;
                    }
                    udp.send_rtp(ports.rtp, &frame.burst.datagrams().collect::<Vec<_>>()).await?;
                }
                _ => continue,
            }
            bytes += frame.burst.bytes();
        }
        link.write(&interleaved).await.map(|()| bytes)
    }

    /// `reports` are by [`Track::index`].
    pub(crate) async fn send_reports(&self, link: &mut Link, reports: &[Burst; 2]) -> io::Result<()> {
        let mut interleaved = Vec::new();
        for track in Track::ALL {
            let report = &reports[track.index()];
            match (self.way(track), &self.udp) {
                (Some(Way::Channels(channels)), _) => interleaved.push(report.interleaved(channels.rtcp)),
                (Some(Way::Ports(ports)), Some(udp)) => {
                    let packet = report.datagrams().next().unwrap_or_default();
                    udp.send_rtcp(ports.rtcp, packet).await?;
                }
                _ => {}
            }
        }
        link.write(&interleaved).await
    }
}
