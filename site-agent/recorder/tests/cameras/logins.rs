//! Authentication at cameras, and how often refused logins and sessions are retried.

use std::sync::Arc;
use std::time::Duration;

use recorder::recording::camera::{CameraSessionOptions, DeviceRegistry, FailedLoginLimit};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::sync::mpsc;
use wire::proto::GapCause;

use crate::common::camera::{CameraServer, url};
use crate::common::proxy::{Proxy, ProxyFaults};
use crate::watch::{Watch, task, with_password};

#[tokio::test]
async fn a_wrong_password_is_not_tried_again_soon() {
    let server = CameraServer::start(&["cam=size=160x90,user=recorder,password=right"]);
    let proxy = Proxy::start(server.port(), ProxyFaults::default()).await;
    let at = url(proxy.port(), "cam");
    let mut watch = Watch::start(with_password(at.clone(), "wrong"), 16);
    let (cause, detail) = watch.down().await;
    assert_eq!(cause, GapCause::CameraRefused);
    assert_eq!(detail, format!("camera at {at} refused the password (401): check username and password"));
    // Time passes on purpose: what is tested is that nothing happens in it.
    assert!(tokio::time::timeout(Duration::from_secs(5), watch.events.recv()).await.is_err());
    let seen = proxy.seen();
    assert_eq!((seen.log_ins, seen.connections), (1, 1));
    watch.stop().await;

    let mut watch = Watch::of(at.clone());
    let (cause, detail) = watch.down().await;
    assert_eq!(cause, GapCause::CameraRefused);
    assert!(detail.contains("none is configured"), "{detail}");
    watch.stop().await;
    assert_eq!(proxy.seen().log_ins, 1);

    let mut watch = Watch::start(with_password(at, "right"), 16);
    watch.connected().await;
    watch.stop().await;
}

/// Such a camera is asked again after 10 s at the earliest, in the end every few minutes: a standby that lets it go must
/// not leave it unrecorded for so long.
#[tokio::test]
async fn a_waiting_camera_is_retried_as_soon_as_a_session_is_released() {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let at = url(listener.local_addr().unwrap().port(), "cam");
    let (asked, mut asking) = mpsc::channel(1);
    tokio::spawn(async move {
        loop {
            let (stream, _) = listener.accept().await.unwrap();
            let mut lines = BufReader::new(stream).lines();
            while let Ok(Some(line)) = lines.next_line().await {
                if let Some(number) = line.strip_prefix("CSeq: ") {
                    let answer = format!("RTSP/1.0 453 Not Enough Bandwidth\r\nCSeq: {number}\r\n\r\n");
                    lines.get_mut().write_all(answer.as_bytes()).await.unwrap();
                    asked.send(()).await.unwrap();
                }
            }
        }
    });
    let task = task(at);
    let connect_now = task.connect_now.clone();
    let mut watch = Watch::start(task, 16);
    asking.recv().await.unwrap();
    assert_eq!(watch.down().await.0, GapCause::CameraRefused);
    connect_now.notify_one();
    tokio::time::timeout(Duration::from_secs(8), asking.recv()).await.expect("it waits on").unwrap();
}

/// Cameras lock out whoever fails 5 to 7 times, and its standby tries the same password.
#[tokio::test]
async fn login_attempts_with_a_wrong_password_are_limited() {
    let server = CameraServer::start(&["cam=size=160x90,user=recorder,password=right"]);
    let proxy = Proxy::start(server.port(), ProxyFaults::default()).await;
    let dir = tempfile::tempdir().unwrap();
    // As after a restart, or of another stream of the same camera: each begins without a wait.
    let attempt = |password, share| {
        let log_ins = Arc::new(DeviceRegistry::open(dir.path().join(format!("{share:?}")), [7; 32], share));
        Watch::start(
            CameraSessionOptions { devices: log_ins, ..with_password(url(proxy.port(), "cam"), password) },
            16,
        )
    };
    for (share, total) in [(FailedLoginLimit::Site, 2), (FailedLoginLimit::Standby, 3)] {
        for _ in 0..4 {
            let mut watch = attempt("wrong", share);
            assert_eq!(watch.down().await.0, GapCause::CameraRefused);
            watch.stop().await;
        }
        assert_eq!(proxy.seen().log_ins, total, "after that of the {share:?}");
    }
    let mut watch = attempt("right", FailedLoginLimit::Site);
    watch.connected().await;
    watch.stop().await;
}

#[tokio::test]
async fn a_camera_that_knows_only_basic_is_recorded() {
    let server = CameraServer::start_with(&["cam=size=160x90,user=recorder,password=right"], "basic");
    let mut watch = Watch::start(with_password(server.url("cam"), "right"), 16);
    watch.connected().await;
    watch.stop().await;
}

/// Otherwise, an attacker who impersonates the camera could get the password by requesting basic authentication.
#[tokio::test]
async fn a_camera_that_asked_for_a_digest_never_gets_the_password_in_plain_text() {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let at = url(listener.local_addr().unwrap().port(), "cam");
    let (notify, mut log_ins) = mpsc::unbounded_channel();
    let serve = async move {
        // The first connection is the camera's, all others are somebody else's.
        let digest = "Digest realm=\"cam\", nonce=\"1\"";
        for challenge in std::iter::once(digest).chain(std::iter::repeat("Basic realm=\"cam\"")) {
            let mut lines = BufReader::new(listener.accept().await.unwrap().0).lines();
            while let Ok(Some(line)) = lines.next_line().await {
                if let Some(log_in) = line.strip_prefix("Authorization: ") {
                    notify.send(log_in.split(' ').next().unwrap().to_owned()).unwrap();
                }
                if let Some(number) = line.strip_prefix("CSeq: ") {
                    let head = format!("RTSP/1.0 401 Unauthorized\r\nCSeq: {number}\r\n");
                    let answer = format!("{head}WWW-Authenticate: {challenge}\r\n\r\n");
                    lines.get_mut().write_all(answer.as_bytes()).await.unwrap();
                }
            }
        }
    };
    let serving = tokio::spawn(serve);
    let task = with_password(at.clone(), "secret");
    for expected in ["refused the password", "in plain text"] {
        let mut watch = Watch::start(task.clone(), 16);
        let (_, detail) = watch.down().await;
        assert!(detail.contains(expected), "{detail}");
        watch.stop().await;
    }
    assert_eq!(log_ins.try_recv().unwrap(), "Digest");
    assert!(log_ins.try_recv().is_err(), "the password went out");
    // One of which nothing is known gets what it asks for.
    let mut watch = Watch::start(with_password(at, "secret"), 16);
    watch.down().await;
    watch.stop().await;
    assert_eq!(log_ins.try_recv().unwrap(), "Basic");
    serving.abort();
}
