//! Cameras are probed in advance, and their settings can be corrected while a standby records.

use std::time::Duration;

use decide::heartbeat::CameraState;
use decide::standby::{StandbyReadiness, UnprotectedReason};

use super::common::camera::{CameraServer, url};
use super::common::proxy::Proxy;
use super::fleet::FakeControlLog;
use super::host::Host;
use super::{FIRST_FRAME, camera};

const REFUSED: StandbyReadiness = StandbyReadiness::Unprotected(UnprotectedReason::LogInRefused);

#[tokio::test(flavor = "multi_thread")]
async fn a_bad_login_is_detected_early_retried_at_takeover_and_corrected_during_it() {
    let cameras = CameraServer::start(&["one=gop=12,user=recorder,password=right"]);
    let proxy = Proxy::start(cameras.port(), Default::default()).await;
    let one = [("one", url(proxy.port(), "one"))];
    let mut host = Host::start().await;
    host.accept_with(&one, Some("wrong")).await;
    let mut fleet = FakeControlLog::placed(&["one"]);
    host.apply(&fleet);
    let found = host.protection(&camera("one"), REFUSED).await;
    let detail = found.tried.unwrap().failure.unwrap().detail;
    assert!(detail.contains("refused the password"), "{detail}");
    assert_eq!(proxy.seen().log_ins, 1);
    assert!(!proxy.seen().methods.contains(&"SETUP".to_owned()), "no session is taken");

    fleet.take_over();
    host.apply(&fleet);
    host.wait_for_heartbeat(|beat| beat.cameras.iter().any(|camera| camera.state == CameraState::Refused))
        .await;
    assert_eq!(proxy.seen().log_ins, 2, "the camera may have been put right since");

    let corrected = wire::clock::wall();
    host.accept_with(&one, Some("right")).await;
    let began = host.first_frame_times(1).await[0].since(corrected);
    println!("the first frame came {began:?} after the correction");
    assert!(began < FIRST_FRAME, "the first frame came {began:?} after the correction");
    host.stop().await;
}

/// A recording continues when the password changes, and reconnects when the address does.
#[tokio::test(flavor = "multi_thread")]
async fn a_recording_reconnects_on_an_address_change_but_not_a_password_change() {
    let cameras = CameraServer::start(&["one=gop=12,user=recorder,password=right"]);
    let (here, there) = (
        Proxy::start(cameras.port(), Default::default()).await,
        Proxy::start(cameras.port(), Default::default()).await,
    );
    let mut host = Host::start().await;
    host.accept_with(&[("one", url(here.port(), "one"))], Some("right")).await;
    let mut fleet = FakeControlLog::placed(&["one"]);
    host.apply(&fleet);
    host.answering(1).await;
    fleet.take_over();
    host.apply(&fleet);
    let plays = |proxy: &Proxy| proxy.seen().methods.iter().filter(|method| *method == "PLAY").count();
    let keyframes = host.wait_for_heartbeat(|beat| beat.cameras[0].keyframes >= 2).await.cameras[0].keyframes;
    host.accept_with(&[("one", url(here.port(), "one"))], Some("changed")).await;
    host.wait_for_heartbeat(|beat| beat.cameras[0].keyframes >= keyframes + 4).await;
    assert_eq!(plays(&here), 1, "the session goes on");

    host.accept_with(&[("one", url(there.port(), "one"))], Some("right")).await;
    let moved = async {
        while plays(&there) == 0 {
            host.wait_for_heartbeat(|_| true).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(10), moved).await.expect("it is recorded from its new address");
    host.stop().await;
}
