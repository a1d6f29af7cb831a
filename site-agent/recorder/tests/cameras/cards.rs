//! The card client with GStreamer's ONVIF replay server, whose clock is 7 minutes ahead.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic")]

use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use gateway::filter::{Request, ResponseReader, RtspFilter, Verdict, check_search};
use recorder::card::client::{Card, CardClient, CardEndpoint, CardError, CardErrorKind, ReplayItem};
use recorder::recording::camera::{
    AllowedAddresses, ByteStream, CameraSessionOptions, OnvifClient, TunnelDialer, test_stream,
};
use recorder::settings::Camera;
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream};
use tokio::net::TcpStream;
use wire::gateway::UrlPathHash;
use wire::proto::TunnelKind;
use wire::{SiteId, StreamId, TimeRange, UnixMicros, clock};

use crate::common::camera::{CameraServer, sha256, slices_sha256};
use crate::watch::{SOON, Watch, with_password};

const AHEAD: Duration = Duration::from_secs(420);
const SECOND: Duration = Duration::from_secs(1);

fn start(spec: &str) -> CameraServer {
    CameraServer::start(&[&format!(
        "cam=size=160x90,kbit=100,onvif=wsse,onvif_ahead=420,user=recorder,password=right,{spec}"
    )])
}

pub(crate) fn camera(server: &CameraServer, password: &str) -> Camera {
    let task = with_password(server.url("cam"), password);
    Camera {
        id: "cam".to_owned(),
        name: String::new(),
        audio: true,
        metadata: false,
        analysis: Default::default(),
        priority: 0,
        single_session: false,
        onvif: server.onvif("cam").map(|service| Arc::new(OnvifClient::new(service))),
        onvif_events: false,
        card: true,
        addresses: AllowedAddresses::Any,
        devices: task.devices,
        keep: None,
        schedule: None,
        streams: vec![task.stream],
    }
}

async fn await_frames(server: &CameraServer, count: usize) {
    let deadline = clock::now() + SOON;
    while server.log("cam", "video", 0).len() < count {
        assert!(clock::now() < deadline, "the camera doesn't run");
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}

/// The card, once it has 4.5 s, and the 2 s that begin in the middle of its second group of pictures.
async fn filled(server: &CameraServer, client: &CardClient) -> (Card, TimeRange) {
    await_frames(server, 113).await;
    let card = client.search().await.unwrap().expect("a card");
    let start = card.held().expect("pictures").start + Duration::from_millis(1500);
    (card, TimeRange::new(start, start + 2 * SECOND))
}

#[derive(Debug, Default)]
struct Played {
    pictures: Vec<(String, UnixMicros)>,
    sounds: Vec<(String, UnixMicros)>,
}

async fn play(client: &CardClient, card: &Card, period: TimeRange, h265: bool) -> Result<Played, CardError> {
    let (mut replay, mut played, mut has_track) =
        (client.replay(card, period).await?, Played::default(), false);
    while let Some(item) = replay.next().await? {
        match item {
            ReplayItem::Track(track) => has_track = (track.width, track.height) == (160, 90),
            ReplayItem::Video { frame, camera_time } => {
                assert!(has_track && (frame.key || !played.pictures.is_empty()));
                played.pictures.push((slices_sha256(&frame.data, h265), camera_time));
            }
            ReplayItem::Audio { frame, camera_time } => {
                played.sounds.push((sha256(&frame.data), camera_time))
            }
            ReplayItem::FramesLost => panic!("frames were lost"),
        }
    }
    replay.close().await;
    Ok(played)
}

/// The frames are consecutive ones of the camera's log, as far apart as there, and cover the period.
fn assert_logged(server: &CameraServer, kind: &str, frames: &[(String, UnixMicros)], period: TimeRange) {
    let log = server.log("cam", kind, 0);
    let log = &log[log.iter().position(|logged| logged.sha256 == frames[0].0).expect("a logged frame")..];
    for ((hash, time), logged) in frames.iter().zip(log) {
        assert_eq!(*hash, logged.sha256);
        assert!(
            (time.0 - frames[0].1.0).abs_diff((logged.pts_ns - log[0].pts_ns) / 1000) <= 100,
            "{logged:?}"
        );
    }
    // The log has the time at which a frame left the encoder.
    let lag_us = frames.iter().zip(log).map(|((_, time), logged)| logged.wall_us - (*time - AHEAD).0).min();
    assert!(lag_us.is_some_and(|lag_us| (-50_000..500_000).contains(&lag_us)), "{lag_us:?}");
    let next = log.get(frames.len()).map(|next| frames[0].1.0 + (next.pts_ns - log[0].pts_ns) / 1000 + 100);
    assert!(
        frames[0].1 <= period.start && next.is_none_or(|next| next >= period.end.0),
        "{period:?} {frames:?}"
    );
    assert!(frames.iter().all(|(_, time)| *time < period.end));
}

#[tokio::test]
async fn a_period_is_replayed_with_the_frames_and_times_that_went_out_live() {
    let server = start("card=on,audio=alaw,sessions=1");
    let camera = camera(&server, "right");
    let client = CardClient::of(&camera).unwrap();
    let clock = client.compare_clocks().await.unwrap();
    assert!(clock.offset_us.abs_diff(420_000_000) <= clock.error_us && clock.error_us < 250_000, "{clock:?}");
    let (card, period) = filled(&server, &client).await;
    assert!(card.is_recording());
    let played = play(&client, &card, period, false).await.unwrap();
    assert_logged(&server, "video", &played.pictures, period);
    assert_logged(&server, "audio", &played.sounds, period);

    // Beyond its ends, a card gives what it has.
    let held = card.held().unwrap();
    let all = play(&client, &card, TimeRange::new(held.start - 30 * SECOND, held.end + 30 * SECOND), false)
        .await
        .unwrap();
    assert_logged(
        &server,
        "video",
        &all.pictures,
        TimeRange::new(held.start + SECOND, all.pictures.last().unwrap().1 + Duration::from_micros(1)),
    );
    assert!(all.pictures.len() >= 113);
    for start in [held.start - 60 * SECOND, held.end + 60 * SECOND] {
        assert!(
            play(&client, &card, TimeRange::new(start, start + SECOND), false)
                .await
                .unwrap()
                .pictures
                .is_empty()
        );
    }

    let mut live = Watch::start(CameraSessionOptions::of(&camera, &camera.streams[0]), 4096);
    live.connected().await;
    assert_eq!(play(&client, &card, period, false).await.unwrap_err().kind, CardErrorKind::Busy);
    let (onvif, deadline) = (camera.onvif.unwrap(), clock::now() + SOON);
    while onvif.serial().is_none() && clock::now() < deadline {
        live.next().await;
    }
    assert_eq!(onvif.serial().as_deref(), Some("Holdfast cam-0451"));
}

#[tokio::test]
#[ignore = "long: a camera has to fill its card first; ops/test.sh --long"]
async fn a_channel_of_a_recorder_gets_its_own_recording_within_tls() {
    let server = start("card=on,codec=h265,onvif=digest,onvif_events=nvr,transport=tls");
    let mut camera = camera(&server, "right");
    camera.streams[0].url = server.tls_url().unwrap();
    let client = CardClient::of(&camera).unwrap();
    let (card, period) = filled(&server, &client).await;
    assert_logged(&server, "video", &play(&client, &card, period, true).await.unwrap().pictures, period);
    assert_eq!(camera.onvif.unwrap().card_endpoint().unwrap().replay.scheme(), "rtsps");
}

#[tokio::test]
#[ignore = "long: a camera has to fill its card first; ops/test.sh --long"]
async fn a_missing_an_empty_a_lying_and_a_stalled_card_are_told_apart() {
    let client = |server: &CameraServer| CardClient::of(&camera(server, "right")).unwrap();
    let [none, empty, lying, stalled] = ["", "card=empty", "card=lying", "card=stalled"].map(start);
    assert!(client(&none).search().await.unwrap().is_none());
    let card = client(&empty).search().await.unwrap().unwrap();
    assert_eq!((card.held(), card.is_recording()), (None, false));
    drop((none, empty));
    for (server, kind, words) in
        [(lying, CardErrorKind::Faulty, "s before the time"), (stalled, CardErrorKind::Slow, "10 s")]
    {
        let (card, period) = filled(&server, &client(&server)).await;
        let error = play(&client(&server), &card, period, false).await.unwrap_err();
        assert!(error.kind == kind && error.detail.contains(words), "{error:?}");
    }
}

#[tokio::test]
#[ignore = "long: a camera has to fill its card first; ops/test.sh --long"]
async fn addresses_and_logins_are_limited_and_a_refused_replay_leaves_recording_its_own_attempts() {
    let server = start("card=on");
    let mut camera = camera(&server, "wrong");
    let client = CardClient::of(&Camera { addresses: AllowedAddresses::none(), ..camera.clone() }).unwrap();
    assert!(client.search().await.unwrap_err().detail.contains("isn't in any range"));
    assert!(server.onvif_log("cam").is_empty());
    let client = CardClient::of(&camera).unwrap();
    assert_eq!(client.search().await.unwrap_err().kind, CardErrorKind::LoginRefused);
    let asked = server.onvif_log("cam");
    assert_eq!(client.search().await.unwrap_err().kind, CardErrorKind::LoginRefused);
    assert_eq!(server.onvif_log("cam"), asked);

    // ONVIF accepts the login, and RTSP doesn't.
    let other = CameraServer::start(&["cam=size=160x90,onvif=wsse,card=on,user=recorder,password=other"]);
    camera.streams[0] = with_password(other.url("cam"), "right").stream;
    let client = CardClient::of(&camera).unwrap();
    let card = client.search().await.unwrap().unwrap();
    for expected in ["(401)", "retried only rarely", "retried only rarely"] {
        let error = play(&client, &card, card.held().unwrap(), false).await.unwrap_err();
        assert!(error.kind == CardErrorKind::LoginRefused && error.detail.contains(expected), "{error:?}");
    }
    for _ in 0..2 {
        let refused = test_stream(CameraSessionOptions::of(&camera, &camera.streams[0])).await.unwrap_err();
        assert!(refused.detail.contains("(401)"), "{refused:?}");
    }
}

/// Leads through the gateway's filters to what a recorder has found. `None` passes no replay.
struct Filtered(Option<(CardEndpoint, Vec<String>)>);

impl TunnelDialer for Filtered {
    fn name(&self) -> &str {
        "shop-1/nas-1"
    }

    fn allows_plaintext_login(&self, _: &StreamId) -> bool {
        false
    }

    fn passes_replay(&self, _: &StreamId) -> bool {
        self.0.is_some()
    }

    fn open(
        &self,
        _: &StreamId,
        kind: TunnelKind,
    ) -> BoxFuture<'static, std::io::Result<Box<dyn ByteStream>>> {
        let ((found, paths), (near, far)) = (self.0.clone().unwrap(), tokio::io::duplex(1 << 16));
        tokio::spawn(carry(far, kind, found, paths));
        Box::pin(async move { Ok(Box::new(near) as Box<dyn ByteStream>) })
    }
}

async fn carry(
    mut node: DuplexStream,
    kind: TunnelKind,
    found: CardEndpoint,
    paths: Vec<String>,
) -> std::io::Result<()> {
    let (site, is_search) = (SiteId::new("shop-1").unwrap(), kind == TunnelKind::Search);
    assert!(is_search || kind == TunnelKind::Replay);
    let port = if is_search { found.address.port() } else { found.replay.port().unwrap() };
    let mut camera = TcpStream::connect((found.address.ip(), port)).await?;
    let mut filter = RtspFilter::for_replay(site.clone(), UrlPathHash::new(&site, found.replay.path()));
    let (mut requests, mut answers, mut responses) =
        (Vec::new(), Vec::new(), Some(ResponseReader::default()));
    loop {
        let count = tokio::select! {
            count = node.read_buf(&mut requests) => count?,
            count = camera.read_buf(&mut answers) => count?,
        };
        if count == 0 {
            return Ok(());
        }
        if let Some(responses) = &mut responses {
            responses.feed(&answers).for_each(|response| filter.handle_response(&response));
        }
        node.write_all(&std::mem::take(&mut answers)).await?;
        while let Some((request, length)) = Request::parse(&requests).unwrap() {
            let verdict =
                if is_search { check_search(&request, &paths) } else { filter.check(&request) }.unwrap();
            responses = responses.filter(|_| !matches!(verdict, Verdict::Play(_)));
            let (Verdict::Forward(text) | Verdict::Setup(text) | Verdict::Play(text) | Verdict::Reply(text)) =
                verdict;
            camera.write_all(text.as_bytes()).await?;
            requests.drain(..length);
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: a camera has to fill its card first; ops/test.sh --long"]
async fn a_gateway_s_filters_pass_what_the_client_sends() {
    let server = start("card=on,onvif_events=nvr");
    let camera = camera(&server, "right");
    CardClient::of(&camera).unwrap().search().await.unwrap();
    let found = camera.onvif.as_ref().unwrap().card_endpoint().unwrap();
    let paths = found
        .services
        .iter()
        .map(|url| url.path())
        .chain(["/cam/onvif/device_service", "/cam/onvif/media_service"]);
    let listed = (found.clone(), paths.map(str::to_owned).collect());
    let through = |listed| {
        let addresses = AllowedAddresses::Tunneled(Arc::new(Filtered(listed)));
        CardClient::of(&Camera { addresses, ..camera.clone() }).unwrap()
    };
    assert_eq!(through(None).search().await.unwrap_err().kind, CardErrorKind::NotPassed);
    let client = through(Some(listed));
    client.compare_clocks().await.unwrap();
    let (card, period) = filled(&server, &client).await;
    assert_logged(&server, "video", &play(&client, &card, period, false).await.unwrap().pictures, period);
}

/// The tests of outages rely on it.
#[tokio::test]
async fn the_test_camera_goes_on_recording_when_its_recorder_dies_with_frames_unread() {
    let server = CameraServer::start(&["cam=size=320x240,fps=50,kbit=8000,onvif=wsse,card=on"]);
    let url = server.url("cam");
    let socket = tokio::net::TcpSocket::new_v4().unwrap();
    // So that the buffers of both ends are full after a few frames.
    socket.set_recv_buffer_size(2048).unwrap();
    socket2::SockRef::from(&socket).set_tcp_mss(500).unwrap();
    let address = url.as_str().split('/').nth(2).unwrap();
    let mut recorder = socket.connect(address.parse().unwrap()).await.unwrap();
    let mut ask = async |request: String, header: &str| {
        let request = format!("{request} RTSP/1.0\r\nCSeq: 1\r\n{header}\r\n\r\n");
        recorder.write_all(request.as_bytes()).await.unwrap();
        let mut answer = String::new();
        while !answer.ends_with("\r\n\r\n") {
            answer.push(recorder.read_u8().await.unwrap().into());
        }
        assert!(answer.contains("RTSP/1.0 200"), "{answer}");
        answer
    };
    // Without it, the server makes a second pipeline.
    ask(format!("DESCRIBE {url}"), "Accept: application/sdp").await;
    let answer = ask(format!("SETUP {url}/stream=0"), "Transport: RTP/AVP/TCP;unicast;interleaved=0-1").await;
    ask(format!("PLAY {url}"), answer.lines().find(|line| line.starts_with("Session")).unwrap()).await;
    let frames = || server.log("cam", "video", 0).len();
    await_frames(&server, frames() + 50).await;
    drop(recorder);
    await_frames(&server, frames() + 50).await;
}
