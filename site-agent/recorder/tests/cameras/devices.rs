//! Another device takes over a camera's address.

use std::sync::Arc;

use recorder::recording::camera::{CameraEvent, CameraSessionOptions, OnvifClient};
use recorder::settings::{CameraMemory, DeviceIdentity, Knowledge, StreamFacts};

use crate::common::camera::CameraServer;
use crate::watch::{SOON, Watch, with_password};

const CAMERA: &str = "cam=size=64x48,fps=5,gop=5,onvif=wsse,onvif_ahead=900,user=recorder,password=secret";

fn task(server: &CameraServer, onvif: &CameraServer, knowledge: Knowledge) -> CameraSessionOptions {
    let mut task = with_password(server.url("cam"), "secret");
    task.onvif = onvif.onvif("cam").map(|service| Arc::new(OnvifClient::new(service)));
    task.stream.knowledge = knowledge;
    task
}

/// The serial number of the other device in the next event of that kind.
async fn next_device(watch: &mut Watch, of_session: bool) -> Option<String> {
    let next = async {
        loop {
            match watch.next().await {
                CameraEvent::Device { other, is_of_session } if is_of_session == of_session => {
                    return other.map(|other| other.found);
                }
                _ => {}
            }
        }
    };
    tokio::time::timeout(SOON, next).await.expect("a word about the device")
}

fn refusals(server: &CameraServer) -> usize {
    server.onvif_log("cam").iter().filter(|(_, status)| *status != Some(200)).count()
}

#[tokio::test]
async fn another_device_is_noticed_at_its_first_connection_and_recorded_until_and_after_it_is_accepted() {
    let (server, memory) = (CameraServer::start(&[CAMERA]), CameraMemory::default());
    let task = task(&server, &server, Knowledge::Own(memory.clone()));
    let mut first = Watch::start(task.clone(), 4096);
    first.connected().await;
    tokio::time::timeout(SOON, first.collect(|_| task.stream.facts().device.is_some())).await.unwrap();
    first.stop().await;

    server.set_serial("cam", "B2");
    let mut second = Watch::start(task.clone(), 4096);
    assert_eq!(next_device(&mut second, true).await.as_deref(), Some("Holdfast B2"));
    assert_eq!(task.observer.findings().flaws.other_device.unwrap().expected, "Holdfast cam-0451");
    memory.accept_device(&task.stream.id, &task.stream.url, "B2").unwrap();
    assert_eq!(next_device(&mut second, false).await, None);
    assert!(task.observer.findings().flaws.is_empty());
    while !matches!(second.next().await, CameraEvent::Video(_)) {}

    let told = StreamFacts {
        device: Some(DeviceIdentity::of_serial("Holdfast cam-0451")),
        ..StreamFacts::default()
    };
    let mut standby = Watch::start(self::task(&server, &server, Knowledge::Told(told)), 4096);
    assert_eq!(next_device(&mut standby, true).await.as_deref(), Some("Holdfast B2"));
    assert_eq!(refusals(&server), 0, "{:?}", server.onvif_log("cam"));
}

#[tokio::test]
async fn a_login_that_onvif_has_refused_is_not_sent_again_for_the_serial_number() {
    let server = CameraServer::start(&[CAMERA]);
    let onvif = CameraServer::start(&[&CAMERA.replace("secret", "other")]);
    let task = task(&server, &onvif, Knowledge::default());
    for _ in 0..2 {
        let mut watch = Watch::start(task.clone(), 4096);
        watch.connected().await;
        let enough = watch.collect(|got| got.video.len() >= 5 && refusals(&onvif) >= 2);
        tokio::time::timeout(SOON, enough).await.unwrap();
    }
    let asked: Vec<_> = onvif.onvif_log("cam").into_iter().map(|(request, _)| request).collect();
    assert_eq!(asked, ["GetSystemDateAndTime", "GetCapabilities", "GetProfiles"], "all are for a keyframe");
}

#[tokio::test]
async fn another_unit_with_the_same_serial_number_is_noticed_by_its_mac_address() {
    let server = CameraServer::start(&[CAMERA]);
    let task = task(&server, &server, Knowledge::default());
    let mut first = Watch::start(task.clone(), 4096);
    first.connected().await;
    tokio::time::timeout(SOON, first.collect(|_| task.stream.facts().device.is_some())).await.unwrap();
    first.stop().await;

    let mac = server.events_script("cam").with_extension("mac");
    std::fs::write(mac, "02-00-00-00-00-0B").unwrap();
    let standby = self::task(&server, &server, Knowledge::Told(task.stream.facts()));
    for task in [task, standby] {
        let found = next_device(&mut Watch::start(task, 4096), true).await;
        assert_eq!(found.as_deref(), Some("Holdfast cam-0451 with the MAC address 02:00:00:00:00:0b"));
    }
}
