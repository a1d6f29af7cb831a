//! Opens a session: DESCRIBE, SETUP, PLAY. The caller sets the timeouts.

use std::net::{IpAddr, SocketAddr};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use media::AudioTrack;
use url::Url;
use wire::UnixMicros;

use super::client::{Client, Login, Request};
use super::error::RtspError;
use super::group::{MulticastSession, agreed_group};
use super::message::{Response, leading_number, parameter};
use super::playing::Playing;
use super::replay_times::ReplayTimes;
use super::sdp::{Description, Media, base_url, control_url};
use super::sound::{self, Sound};
use super::teardown::{OpenSession, Teardowns};
use super::track::{Track, TrackKind};
use super::transcript::Transcript;
use super::transport::{Delivery, Route, udp};
use crate::source::access::AllowedAddresses;
use crate::source::access::login_limiter::LoginAttempt;
use crate::source::stream::quirks::{InitialTimestamp, SessionId, Teardown, Transport};
use crate::source::stream::{Quirks, Stream, address_of};

const REDIRECTS_MAX: usize = 3;
const REQUIRE_REPLAY: &str = "Require: onvif-replay\r\n";
/// Of a session without requests, unless the camera names a shorter time.
const SESSION_TIMEOUT: Duration = Duration::from_secs(60);

pub(crate) struct SessionOptions<'a> {
    pub(crate) stream: &'a Stream,
    pub(crate) quirks: Quirks,
    pub(crate) addresses: &'a AllowedAddresses,
    pub(crate) log_in: Arc<LoginAttempt>,
    pub(crate) transcript: Transcript,
}

/// A track's place in the camera's description.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TrackIndex(usize);

pub(crate) struct SoundOffer {
    pub(crate) index: TrackIndex,
    /// As people know it.
    pub(crate) codec: String,
    /// `None` if only the stream will tell.
    pub(crate) track: Option<AudioTrack>,
}

/// A connection after DESCRIBE. It uses none of the camera's sessions until a track is set up.
pub(crate) struct Described {
    open: OpenSession,
    description: Description,
    base: Url,
    quirks: Quirks,
    /// Where the configured URL leads, before any redirect. `None` through a tunnel.
    address: Option<SocketAddr>,
    tracks: Vec<(Delivery, Track)>,
    multicast: Option<MulticastSession>,
}

impl Described {
    pub(crate) async fn open(options: SessionOptions<'_>) -> Result<Self, RtspError> {
        if options.addresses.tunnels().is_some() && options.stream.facts().udp_only {
            return Err(no_udp_through_gateway());
        }
        let (mut url, mut address) = (options.stream.url.clone(), None);
        for _ in 0..=REDIRECTS_MAX {
            let mut client = connect(&options, &url, address, |route| route).await?;
            address = address.or(client.route.address());
            let describe = Request { method: "DESCRIBE", url: &url, headers: "Accept: application/sdp\r\n" };
            let response = client.request(&describe).await?;
            if response.head.is_http() {
                return Err(RtspError::Unsupported(
                    "is a web server at this port: RTSP is usually at port 554".to_owned(),
                ));
            }
            match response.head.get("Location").filter(|_| (300..400).contains(&response.status)) {
                Some(location) => url = redirected(&url, location, options.addresses)?,
                None if response.status == 401 && !is_configured_host(&options, &url) => {
                    let host = url.host_str().unwrap_or_default();
                    return Err(RtspError::Unsupported(format!(
                        "redirects to {host}, which asks for a password; that goes to the configured host only, so configure {host} instead"
                    )));
                }
                None => return Ok(Self::new(client, &url, successful(response)?, options.quirks, address)),
            }
        }
        Err(RtspError::Unsupported(format!("redirects more than {REDIRECTS_MAX} times: check its url")))
    }

    /// For a recording on the camera's card. It follows no redirect, and plays only within the connection.
    pub(crate) async fn open_replay(options: SessionOptions<'_>, url: &Url) -> Result<Self, RtspError> {
        let mut client = connect(&options, url, None, Route::for_replay).await?;
        let describe = Request { method: "DESCRIBE", url, headers: "Accept: application/sdp\r\n" };
        let (answer, address) = (successful(client.request(&describe).await?)?, client.route.address());
        let quirks = Quirks { transport: Transport::Tcp, max_timestamp_jump_s: None, ..options.quirks };
        Ok(Self::new(client, url, answer, quirks, address))
    }

    fn new(client: Client, url: &Url, answer: Response, quirks: Quirks, address: Option<SocketAddr>) -> Self {
        let description = Description::parse(&answer.body);
        let base = base_url(url, answer.head.get("Content-Base").or(answer.head.get("Content-Location")));
        let teardown = match quirks.teardown {
            Teardown::Auto if keeps_sessions_of_closed_connections(&description.tool) => Teardown::Always,
            other => other,
        };
        let control = control_url(&base, description.control.as_deref());
        let open = OpenSession::new(client, control, teardown, SESSION_TIMEOUT);
        Self { open, description, base, quirks, address, tracks: Vec::new(), multicast: None }
    }

    pub(crate) fn address(&self) -> Option<SocketAddr> {
        self.address
    }

    /// Once the video is set up for multicast.
    pub(crate) fn multicast(&self) -> Option<&MulticastSession> {
        self.multicast.as_ref()
    }

    pub(crate) fn encodings(&self) -> Vec<&str> {
        self.description.tracks.iter().map(|track| track.encoding.as_str()).collect()
    }

    /// The first track of this kind that can be recorded; MJPEG only if there is no other.
    pub(crate) fn find(&self, kind: TrackKind) -> Option<TrackIndex> {
        let of_kind = self
            .description
            .tracks
            .iter()
            .enumerate()
            .filter(|(_, media)| TrackKind::of(media) == Some(kind));
        of_kind.min_by_key(|(_, media)| media.encoding == "jpeg").map(|(index, _)| TrackIndex(index))
    }

    /// `None` if the camera has no sound. An error says why none of it can be recorded.
    pub(crate) fn sound(&self) -> Option<Result<SoundOffer, String>> {
        let tracks = self.description.tracks.iter().enumerate().filter(|(_, media)| media.kind == "audio");
        let offers = tracks.map(|(index, media)| {
            let codec = sound::name(media);
            if !Sound::is_supported(media) {
                return Err(format!("the camera's sound is {codec}, but AAC, Opus or G.711 is required"));
            }
            let track = Sound::new(media).map_err(|why| format!("its {codec} can't be read: {why}"))?.track();
            Ok(SoundOffer { index: TrackIndex(index), codec, track })
        });
        offers.min_by_key(Result::is_err)
    }

    /// After [`RtspError::Status`] the session is still usable. If it is dropped, its end is added to `teardowns`.
    pub(crate) async fn set_up(
        &mut self,
        TrackIndex(index): TrackIndex,
        teardowns: &Teardowns,
    ) -> Result<(), RtspError> {
        let media = &self.description.tracks[index];
        let unreadable =
            |why| RtspError::Unsupported(format!("describes a track that can't be recorded: {why}"));
        let mut track = Track::new(media, self.quirks).map_err(unreadable)?;
        let is_replay = self.open.client().route.is_for_replay();
        track.replay = is_replay.then(ReplayTimes::default);
        let url = control_url(&self.base, media.control.as_deref());
        self.open.teardowns = teardowns.clone();
        if let Some(camera) = self.open.client().route.address()
            && self.quirks.transport == Transport::Multicast
        {
            let delivery = self.request_group(&url, &media.clone(), camera).await?;
            self.tracks.push((delivery, track));
            return Ok(());
        }
        let mut delivery = self.request_delivery(&url).await;
        let could_use_udp = !is_replay && self.tracks.is_empty() && self.quirks.transport == Transport::Tcp;
        if matches!(delivery, Err(RtspError::Status(461))) && could_use_udp {
            if self.address.is_none() {
                return Err(no_udp_through_gateway());
            }
            if self.open.client().route.uses_tls() {
                let what = "sends only over UDP (461), which TLS doesn't protect: use its rtsp:// address";
                return Err(RtspError::Unsupported(what.to_owned()));
            }
            self.quirks.transport = Transport::Udp;
            delivery = self.request_delivery(&url).await;
        }
        self.tracks.push((delivery?, track));
        Ok(())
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
        let sockets = udp::Sockets::join(group, camera).map_err(|error| {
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

    async fn request_delivery(&mut self, url: &Url) -> Result<Delivery, RtspError> {
        let mut channels = (0..u8::MAX).step_by(2);
        let free = channels
            .find(|channel| self.tracks.iter().all(|(used, _)| !used.has_channel(*channel)))
            .unwrap_or(0);
        let sockets =
            match self.open.client().route.address().filter(|_| self.quirks.transport == Transport::Udp) {
                Some(camera) => Some(udp::Sockets::bind(camera.ip()).map_err(RtspError::Broken)?),
                None => None,
            };
        let mut headers = match &sockets {
            Some(sockets) => format!(
                "Transport: RTP/AVP/UDP;unicast;client_port={}-{}\r\n",
                sockets.port,
                sockets.port + 1
            ),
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
        Ok(match (sockets, number("interleaved").and_then(|channel| u8::try_from(channel).ok())) {
            (Some(sockets), None) => {
                self.open.end_despite_closed_connection();
                Delivery::Udp(Box::new(sockets.connect(number("server_port"))))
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

    pub(crate) async fn play(mut self) -> Result<Playing, RtspError> {
        let url = self.open.url.clone();
        let play = Request { method: "PLAY", url: &url, headers: "Range: npt=0.000-\r\n" };
        let mut answer = self.open.client().request(&play).await?;
        if answer.status == 457 {
            answer = self.open.client().request(&Request { headers: "", ..play }).await?; // "Invalid Range"
        }
        let has_time = successful(answer)?.head.get("RTP-Info").is_some_and(|info| info.contains("rtptime="));
        if !has_time && self.quirks.initial_timestamp == InitialTimestamp::Require {
            let what = "doesn't say where its timestamps begin: take initial_timestamp out of its quirks";
            return Err(RtspError::Faulty(what.to_owned()));
        }
        Ok(Playing::new(self.open, self.tracks, self.quirks))
    }

    /// Plays a period of the camera's clock, widened to whole seconds, as fast as it is read.
    pub(crate) async fn replay(mut self, period: &Range<UnixMicros>) -> Result<Playing, RtspError> {
        let (from, until) =
            (clock_time(period.start), clock_time(period.end + Duration::from_micros(999_999)));
        let headers = format!("{REQUIRE_REPLAY}Range: clock={from}-{until}\r\nRate-Control: no\r\n");
        let url = self.open.url.clone();
        successful(
            self.open.client().request(&Request { method: "PLAY", url: &url, headers: &headers }).await?,
        )?;
        Ok(Playing::new(self.open, self.tracks, self.quirks))
    }
}

fn clock_time(time: UnixMicros) -> String {
    let time = jiff::Timestamp::from_second(time.clamp_to_plausible().0.div_euclid(1_000_000));
    time.unwrap_or_default().strftime("%Y%m%dT%H%M%SZ").to_string()
}

fn no_udp_through_gateway() -> RtspError {
    let what = "sends only over UDP, which a gateway doesn't carry: the standby needs a route to it";
    RtspError::Unsupported(what.to_owned())
}

fn successful(response: Response) -> Result<Response, RtspError> {
    if response.status < 300 { Ok(response) } else { Err(RtspError::Status(response.status)) }
}

fn is_configured_host(options: &SessionOptions<'_>, url: &Url) -> bool {
    let [configured, host] = [&options.stream.url, url].map(|url| url.host_str().unwrap_or_default());
    configured.eq_ignore_ascii_case(host)
}

/// Connects to the first of the host's addresses that accepts. `redirected_by` is the camera that has named this URL.
async fn connect(
    options: &SessionOptions<'_>,
    url: &Url,
    redirected_by: Option<SocketAddr>,
    purpose: fn(Route) -> Route,
) -> Result<Client, RtspError> {
    let (host, port) = address_of(url);
    let endpoints =
        options.addresses.endpoints(&options.stream.id, host, port).await.map_err(RtspError::Address)?;
    let mut failed =
        RtspError::Unsupported(format!("redirects to {host}, an address of this machine or its link"));
    for endpoint in endpoints {
        if let (Some(camera), Some(target)) = (redirected_by, endpoint.address())
            && is_local(target.ip())
            && !is_local(camera.ip())
        {
            continue;
        }
        let credentials = options.stream.credentials.clone().filter(|_| is_configured_host(options, url));
        let login = credentials.map(|credentials| Login { credentials, attempt: options.log_in.clone() });
        let route = purpose(Route::new(endpoint, options.stream.clone(), options.transcript.clone()));
        match Client::connect(route, login).await {
            Err(error @ RtspError::Unreachable(_)) => failed = error,
            Err(RtspError::NewCertificate(_)) if redirected_by.is_some() => {
                let what = format!(
                    "redirects to {host}, which has another certificate: configure the address of the stream itself"
                );
                return Err(RtspError::Unsupported(what));
            }
            done => return done,
        }
    }
    Err(failed)
}

fn is_local(address: IpAddr) -> bool {
    match address.to_canonical() {
        IpAddr::V4(address) => address.is_loopback() || address.is_link_local() || address.octets()[0] == 0,
        IpAddr::V6(address) => {
            address.is_loopback() || address.is_unicast_link_local() || address.is_unspecified()
        }
    }
}

fn redirected(from: &Url, location: &str, addresses: &AllowedAddresses) -> Result<Url, RtspError> {
    let refused = |what: &str| {
        RtspError::Unsupported(format!("redirects {what}: configure the address of the stream itself"))
    };
    if addresses.tunnels().is_some() {
        return Err(refused("elsewhere, where a gateway doesn't follow"));
    }
    let mut url = from
        .join(location)
        .ok()
        .filter(Url::has_host)
        .ok_or_else(|| refused("to something that is no URL"))?;
    if url.scheme() != from.scheme() {
        return Err(refused(&format!("from {} to {:.10}", from.scheme(), url.scheme())));
    }
    let _ = (url.set_username(""), url.set_password(None)); // they fail only without a host
    Ok(url)
}

/// LIVE555 before this version goes on sending, into whichever connection gets the same file descriptor next.
fn keeps_sessions_of_closed_connections(tool: &str) -> bool {
    tool.strip_prefix("LIVE555 Streaming Media v").is_some_and(|version| version < "2017.06.04")
}
