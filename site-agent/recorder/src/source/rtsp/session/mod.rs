//! Opens a session: DESCRIBE, SETUP, PLAY. The caller sets the timeouts.

mod setup;

use std::net::SocketAddr;
use std::time::Duration;

use input::url::ControlUrls;
use media::AudioTrack;
use url::Url;
use wire::{TimeRange, UnixMicros};

use super::client::Request;
use super::describe::{Answered, SessionOptions, describe_live, describe_replay};
use super::error::RtspError;
use super::group::MulticastSession;
use super::message::Response;
use super::packing::encoding_name;
use super::playing::{Playing, Reports};
use super::reports::{ReportTolerance, Reporter};
use super::sdp::Description;
use super::sound::{self, Sound};
use super::teardown::OpenSession;
use super::track::{Track, TrackKind};
use super::transport::Delivery;
use crate::source::stream::Quirks;
use crate::source::stream::quirks::{InitialTimestamp, Teardown, Transport};

const UNSUPPORTED_TRANSPORT: u16 = 461;
/// ffmpeg and live555, gortsplib, and none.
const RANGES: [&str; 3] = ["Range: npt=0.000-\r\n", "Range: npt=0-\r\n", ""];
const REQUIRE_REPLAY: &str = "Require: onvif-replay\r\n";
/// Of a session without requests, unless the camera names a shorter time.
const SESSION_TIMEOUT: Duration = Duration::from_secs(60);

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
    urls: ControlUrls,
    /// As the camera has accepted it.
    first_track: Option<Url>,
    reporter: Reporter,
    /// For [`Playing::doubt`].
    doubt: Option<&'static str>,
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
        Self::new(describe_live(&options).await?, options.quirks)
    }

    /// For a recording on the camera's card. It follows no redirect, and plays only within the connection.
    pub(crate) async fn open_replay(options: SessionOptions<'_>, url: &Url) -> Result<Self, RtspError> {
        let quirks = Quirks { transport: Transport::Tcp, max_timestamp_jump_s: None, ..options.quirks };
        Self::new(describe_replay(&options, url).await?, quirks)
    }

    fn new(Answered { client, url, answer, address }: Answered, quirks: Quirks) -> Result<Self, RtspError> {
        let answer = successful(answer)?;
        let description = Description::parse(&answer.body);
        let base = answer.head.get("Content-Base").or(answer.head.get("Content-Location"));
        let urls = ControlUrls::new(&url, base, description.control.as_deref());
        let teardown = match quirks.teardown {
            Teardown::Auto if keeps_sessions_of_closed_connections(&description.tool) => Teardown::Always,
            other => other,
        };
        let control = urls.of_session().into_iter().next().unwrap_or(url);
        let open = OpenSession::new(client, control, teardown, SESSION_TIMEOUT);
        Ok(Self {
            open,
            description,
            urls,
            first_track: None,
            reporter: Reporter::new(wire::clock::seed()),
            doubt: None,
            quirks,
            address,
            tracks: Vec::new(),
            multicast: None,
        })
    }

    pub(crate) fn address(&self) -> Option<SocketAddr> {
        self.address
    }

    /// Once the video is set up for multicast.
    pub(crate) fn multicast(&self) -> Option<&MulticastSession> {
        self.multicast.as_ref()
    }

    pub(crate) fn encodings(&self) -> Vec<String> {
        self.description.tracks.iter().map(|track| encoding_name(&track.encoding)).collect()
    }

    /// The first track of this kind that can be recorded; MJPEG or an encrypted one only if there is no other.
    pub(crate) fn find(&self, kind: TrackKind) -> Option<TrackIndex> {
        let of_kind = self
            .description
            .tracks
            .iter()
            .enumerate()
            .filter(|(_, media)| TrackKind::of(media) == Some(kind));
        of_kind
            .min_by_key(|(_, media)| (media.is_encrypted, media.encoding == "jpeg"))
            .map(|(index, _)| TrackIndex(index))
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

    pub(crate) async fn play(mut self, tolerance: ReportTolerance) -> Result<Playing, RtspError> {
        let has_time =
            self.request_play().await?.head.get("RTP-Info").is_some_and(|info| info.contains("rtptime="));
        if !has_time && self.quirks.initial_timestamp == InitialTimestamp::Require {
            let what = "doesn't say where its timestamps begin: take initial_timestamp out of its quirks";
            return Err(RtspError::Faulty(what.to_owned()));
        }
        let mut playing =
            Playing::new(self.open, self.tracks, self.quirks, Some(Reports::new(self.reporter, tolerance)));
        playing.doubt = self.doubt;
        Ok(playing)
    }

    /// The URL that the camera accepts is the session's from then on. Some cameras know only that of their track.
    async fn request_play(&mut self) -> Result<Response, RtspError> {
        let mut urls = self.urls.of_session();
        let track = self.first_track.clone().filter(|track| !urls.contains(track));
        urls.extend(track);
        let mut refusal = None;
        for url in urls {
            for headers in RANGES {
                let answer =
                    self.open.client().request(&Request { method: "PLAY", url: &url, headers }).await;
                match answer.and_then(successful) {
                    Ok(answer) => {
                        self.open.url = url;
                        return Ok(answer);
                    }
                    Err(RtspError::Status(status)) if may_be_about_spelling(status) => {
                        refusal = refusal.or(Some(status));
                        // These are about the URL.
                        if matches!(status, 404 | 454 | 459 | 460) {
                            break;
                        }
                    }
                    Err(error @ (RtspError::Closed | RtspError::Broken(_))) => {
                        return Err(refusal.map_or(error, RtspError::Status));
                    }
                    Err(error) => return Err(error),
                }
            }
        }
        Err(refusal.map_or(RtspError::Closed, RtspError::Status))
    }

    /// Plays a period of the camera's clock, widened to whole seconds, as fast as it is read.
    pub(crate) async fn replay(mut self, period: TimeRange) -> Result<Playing, RtspError> {
        let (from, until) =
            (clock_time(period.start), clock_time(period.end + Duration::from_micros(999_999)));
        let headers = format!("{REQUIRE_REPLAY}Range: clock={from}-{until}\r\nRate-Control: no\r\n");
        let url = self.open.url.clone();
        successful(
            self.open.client().request(&Request { method: "PLAY", url: &url, headers: &headers }).await?,
        )?;
        Ok(Playing::new(self.open, self.tracks, self.quirks, None))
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

/// The others are about the login, the encoding, the transport or free sessions.
fn may_be_about_spelling(status: u16) -> bool {
    status >= 400 && !matches!(status, 401 | 403 | 415 | 453 | UNSUPPORTED_TRANSPORT | 503)
}

fn successful(response: Response) -> Result<Response, RtspError> {
    if response.status < 300 { Ok(response) } else { Err(RtspError::Status(response.status)) }
}

/// LIVE555 before this version goes on sending, into whichever connection gets the same file descriptor next.
fn keeps_sessions_of_closed_connections(tool: &str) -> bool {
    tool.strip_prefix("LIVE555 Streaming Media v").is_some_and(|version| version < "2017.06.04")
}
