//! Receiver reports, and RTSP over HTTP.

use futures::future::join_all;
use std::sync::atomic::{AtomicUsize, Ordering};

use recorder::recording::camera::{CameraFailureKind, test_stream};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

use crate::common::camera::{CameraServer, url};
use crate::odd_camera::{OddCamera, Oddity, Script};
use crate::tunnels::through;
use crate::watch::{Watch, contiguous, digests, task, with_password};

/// At 25 a second, they take longer than the first report can.
const FRAMES_UNTIL_REPORT: usize = 100;
/// In base64, a packet begins with `JA`.
static PACKETS_IN_POSTS: AtomicUsize = AtomicUsize::new(0);

/// The reports that describe the camera's packets.
async fn reports(oddity: Option<Oddity>, is_tunneled: bool) -> Vec<Vec<u8>> {
    let script = Script { oddities: oddity.into_iter().collect(), ..Script::default() };
    let camera = OddCamera::start("127.0.0.1", script).await;
    let (direct, port) = (task(camera.url.clone()), camera.url.port().expect("a port"));
    let tunneled = is_tunneled.then(|| through(port, false, &direct));
    let mut watch = Watch::start(tunneled.unwrap_or(direct), 16);
    watch.connected().await;
    watch.collect(|got| got.video.len() >= FRAMES_UNTIL_REPORT).await;
    let mut reports = camera.observed().reports.clone();
    reports.retain(|report| report.starts_with(&[0x81, 201]));
    reports
}

#[tokio::test]
async fn a_camera_gets_reports_on_each_transport_and_through_a_tunnel() {
    let ways = [(None, false), (Some(Oddity::UdpOnly), false), (Some(Oddity::Tls), false), (None, true)];
    let received = join_all(ways.map(|(oddity, is_tunneled)| reports(oddity, is_tunneled))).await;
    for (way @ (oddity, _), reports) in ways.into_iter().zip(received) {
        assert!(!reports.is_empty(), "{way:?}");
        for report in reports {
            // About sender 1, with nothing lost and one wrap of its sequence numbers.
            assert_eq!(report[8..18], [0, 0, 0, 1, 0, 0, 0, 0, 0, 1], "{oddity:?}");
            assert!(
                gateway::filter::check_report(&[&[b'$', 1, 0, report.len() as u8][..], &report[..]].concat())
                    .is_ok()
            );
        }
    }
}

/// Answers RTSP with `refusal`, and passes HTTP with a login on to the camera server, which has tunnels of its own.
async fn web_server(camera: u16, refusal: &'static str) -> (u16, JoinSet<()>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("listen");
    let (port, mut serving) = (listener.local_addr().expect("an address").port(), JoinSet::new());
    serving.spawn(async move {
        let mut connections = JoinSet::new();
        while let Ok((client, _)) = listener.accept().await {
            connections.spawn(pass_on(BufReader::new(client), camera, refusal));
        }
    });
    (port, serving)
}

async fn pass_on(mut client: BufReader<TcpStream>, camera: u16, refusal: &str) -> std::io::Result<()> {
    let mut head = String::new();
    while client.read_line(&mut head).await? > 2 {}
    if !head.starts_with("GET ") && !head.starts_with("POST ") {
        return client.write_all(refusal.as_bytes()).await;
    }
    if !head.contains("Authorization: Digest") {
        return client
            .write_all(b"HTTP/1.0 401 No\r\nWWW-Authenticate: Digest realm=\"web\", nonce=\"1\"\r\n\r\n")
            .await;
    }
    let mut camera = TcpStream::connect(("127.0.0.1", camera)).await?;
    camera.write_all(head.as_bytes()).await?;
    if head.starts_with("GET ") {
        return tokio::io::copy_bidirectional(&mut client, &mut camera).await.map(drop);
    }
    // Like live555, it can't tell a packet within a POST from a request.
    while let Some(encoded) = Some(client.fill_buf().await?.to_vec()).filter(|bytes| !bytes.is_empty()) {
        client.consume(encoded.len());
        PACKETS_IN_POSTS.fetch_add(encoded.starts_with(b"JA").into(), Ordering::Relaxed);
        camera.write_all(&encoded).await?;
    }
    Ok(())
}

#[tokio::test]
async fn a_camera_that_has_rtsp_only_over_http_is_recorded() {
    let server = CameraServer::start(&["cam=size=160x90,user=recorder,password=right"]);
    let (port, _serving) = web_server(server.port(), "HTTP/1.1 400 Bad Request\r\n\r\n").await;
    let right = with_password(url(port, "cam"), "right");
    let mut watch = Watch::start(right.clone(), 16);
    watch.connected().await;
    let got = watch.collect(|got| got.video.len() >= FRAMES_UNTIL_REPORT).await;
    watch.stop().await;
    contiguous(&digests(&got.video, false), &server.log("cam", "video", 0));
    assert_eq!(PACKETS_IN_POSTS.load(Ordering::Relaxed), 0);
    let refused = test_stream(through(port, false, &right)).await.unwrap_err();
    assert!(refused.detail.contains("gateway doesn't carry RTSP over HTTP"), "{refused:?}");
}

/// The web server takes any password here, and answers RTSP without a head.
#[tokio::test]
async fn a_wrong_password_is_not_tried_more_often_over_http() {
    let server = CameraServer::start(&["cam=size=160x90,user=recorder,password=right"]);
    let (port, _serving) = web_server(server.port(), "<html>Bad request</html>").await;
    let wrong = with_password(url(port, "cam"), "wrong");
    for expected in ["(401)", "(401)", "retried only rarely"] {
        let refused = test_stream(wrong.clone()).await.unwrap_err();
        assert!(
            refused.problem == CameraFailureKind::LogInRefused && refused.detail.contains(expected),
            "{refused:?}"
        );
    }
}
