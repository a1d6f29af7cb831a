//! The channels of one device share its login, its sessions and its pace.

use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

use futures::future::join_all;
use recorder::recording::camera::{CameraEvent, CameraSessionOptions, sample, test_stream};
use serde_json::{Value, json};
use wire::StreamId;

use crate::scripted_device::ScriptedDevice;
use crate::watch::{SOON, Watch, with_password};

const HERE: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

/// A device, and the options with which one recorder gets the channels `1` to `count`.
fn nvr(count: usize, settings: &Value) -> (ScriptedDevice, Vec<CameraSessionOptions>) {
    let device = ScriptedDevice::start(None, HERE, settings);
    let mut first = with_password(device.url("").parse().expect("a URL"), "right");
    first.stream.credentials.iter_mut().for_each(|login| "viewer".clone_into(&mut login.username));
    let channel = |number: usize| {
        let mut task = CameraSessionOptions { observer: Default::default(), ..first.clone() };
        task.stream.id = StreamId::new(&format!("ch-{number}"), "main").expect("a stream");
        task.stream.url = device.url(&number.to_string()).parse().expect("a URL");
        task
    };
    let channels = (1..=count).map(channel).collect();
    (device, channels)
}

fn record(channels: &[CameraSessionOptions]) -> Vec<Watch> {
    channels.iter().map(|task| Watch::start(task.clone(), 4096)).collect()
}

async fn until(what: &str, device: &ScriptedDevice, holds: impl Fn(&Value) -> bool) {
    let mut polls = tokio::time::interval(Duration::from_millis(50));
    let waiting = async {
        while !holds(&device.seen()) {
            polls.tick().await;
        }
    };
    assert!(tokio::time::timeout(SOON, waiting).await.is_ok(), "{what}: {}", device.seen());
}

async fn until_playing(device: &ScriptedDevice, count: usize) {
    until("the channels play", device, |_| device.played_by(HERE).len() == count).await;
}

async fn first_frame(watch: &mut Watch) {
    while !matches!(watch.next().await, CameraEvent::Video(_)) {}
}

fn restart(device: &ScriptedDevice) {
    device.set(&json!({ "is_on": false }));
    device.set(&json!({ "is_on": true }));
}

#[tokio::test]
async fn a_refused_channel_stops_only_itself_and_the_password_is_not_blamed() {
    for status in [401, 403] {
        let (device, channels) = nvr(4, &json!({ "forbidden": { "4": status } }));
        let _allowed = record(&channels[..3]);
        until_playing(&device, 3).await;
        for _ in 0..4 {
            let refused = test_stream(channels[3].clone()).await.unwrap_err();
            assert!(!refused.detail.contains("password"), "{refused:?}");
        }
        restart(&device);
        until_playing(&device, 3).await;
    }
}

#[tokio::test]
async fn once_one_login_has_succeeded_the_others_go_at_the_same_time() {
    let (device, channels) = nvr(16, &json!({ "delays_s": { "DESCRIBE": 1 } }));
    let mut watches = record(&channels);
    join_all(watches.iter_mut().map(Watch::connected)).await;
    assert_eq!(device.seen()["most_at_once"], 15);
}

#[tokio::test]
async fn a_password_that_changes_under_eight_sessions_fails_at_most_three_times() {
    let changes =
        [(401, false, 2), (401, true, 3), (403, false, 2)].map(async |(status, changes_nonce, expected)| {
            let settings =
                json!({ "session_timeout_s": 4, "wrong_status": status, "changes_nonce": changes_nonce });
            let (device, channels) = nvr(8, &settings);
            let mut watches = record(&channels);
            until("each session is kept alive", &device, |seen| seen["keep_alives"].as_u64() >= Some(16))
                .await;
            let before = device.set(&json!({ "password": "another" }))["keep_alives"].as_u64().unwrap();
            until("each is kept alive again", &device, |seen| {
                seen["keep_alives"].as_u64() > Some(before + 9)
            })
            .await;
            assert_eq!(device.played_by(HERE).len(), 8, "the sessions go on");
            restart(&device);
            for watch in &mut watches {
                while !watch.down().await.1.contains("check") {}
            }
            assert_eq!(device.seen()["wrong_logins"], expected, "{settings}");
        });
    join_all(changes).await;
}

#[tokio::test]
async fn a_full_device_is_recorded_soon_after_it_has_room() {
    let ways = [453, 503, 500, 403, 0].map(async |status| {
        let (device, channels) = nvr(1, &json!({ "full_status": status }));
        let mut watches = record(&channels);
        first_frame(&mut watches[0]).await;
        device.set(&json!({ "sessions": 0 }));
        restart(&device);
        // With the delays after a refused password, that would take minutes.
        until("it is asked again and again", &device, |seen| seen["refused_sessions"].as_u64() >= Some(9))
            .await;
        assert!(channels[0].observer.is_turned_away(), "{status}");
        device.set(&json!({ "sessions": 1 }));
        until("it is no longer turned away", &device, |_| !channels[0].observer.is_turned_away()).await;
        assert_eq!(device.played_by(HERE), ["1"]);
    });
    join_all(ways).await;
}

#[tokio::test]
async fn the_wait_grows_at_whichever_step_a_device_is_slow_and_is_told_to_standbys() {
    let steps = ["DESCRIBE", "SETUP", "PLAY"].map(async |step| {
        let (_device, mut channels) = nvr(1, &json!({ "delays_s": { step: 3.5 } }));
        channels[0].stream.connect_timeout = Duration::from_secs(3);
        sample(channels[0].clone()).await.unwrap_or_else(|refused| panic!("{step}: {refused:?}"));
        assert!(channels[0].stream.known_timeout() >= Duration::from_secs(10), "{step}");
    });
    join_all(steps).await;
}

#[tokio::test]
#[ignore = "long: three attempts of more than 10 s; ops/test.sh --long"]
async fn the_wait_for_the_first_frame_grows_too() {
    let (_device, mut channels) = nvr(1, &json!({ "delays_s": { "FRAME": 12 } }));
    channels[0].stream.connect_timeout = Duration::from_secs(5);
    let mut watch = Watch::start(channels.remove(0), 16);
    assert!(watch.down().await.1.contains("no frame for 10 s"));
    let first = async { while !matches!(watch.events.recv().await, Some(CameraEvent::Connected { .. })) {} };
    tokio::time::timeout(3 * SOON, first).await.expect("it is recorded in the end");
    first_frame(&mut watch).await;
}
