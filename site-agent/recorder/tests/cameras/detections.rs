//! A camera's own detections become events in the ledger of a real recorder.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic")]

use std::io::Write;
use std::time::Duration;

use api::events::{DetectorState, DetectorStatus, EventRecord, EventSource};
use archive::Archive;
use recorder::recording::camera::AllowedAddresses;
use recorder::recording::virtual_server::{StopReason, VirtualServer, VirtualServerContext};
use recorder::settings::{Camera, StandbyConfig};
use serde_json::{Value, json};
use wire::proto::entry::Kind;
use wire::{LedgerId, SiteId, proto};

use crate::common::camera::CameraServer;
use crate::tunnels::through;
use crate::watch::task;

const PATIENCE: Duration = Duration::from_secs(30);
const SPEC: &str = "cam=size=160x90,fps=5,gop=5,user=recorder,password=secret";

struct Site {
    cameras: CameraServer,
    camera: Camera,
    server: VirtualServer,
    archive: Archive,
    _dir: tempfile::TempDir,
}

impl Site {
    /// With two streams, which bring the same metadata.
    async fn start(spec: &str, is_standby: bool) -> Self {
        let cameras = CameraServer::start(&[&format!("{SPEC},{spec}")]);
        let stream = |name: &str| proto::StreamConfiguration {
            name: name.to_owned(),
            url: cameras.url("cam").to_string(),
            log_in: Some(proto::LogIn { username: "recorder".to_owned(), password: "secret".to_owned() }),
            ..Default::default()
        };
        let camera = proto::CameraConfiguration {
            id: "cam".to_owned(),
            metadata: true,
            onvif: cameras.onvif("cam").map(String::from).unwrap_or_default(),
            onvif_events: cameras.onvif("cam").is_some(),
            streams: vec![stream("main"), stream("sub")],
            ..Default::default()
        };
        let sent = proto::Configuration {
            segment_ms: 10_000,
            fragment_ms: 500,
            cameras: vec![camera],
            ..Default::default()
        };
        let (site, dir) = (SiteId::new("shop-1").unwrap(), tempfile::tempdir().unwrap());
        let StandbyConfig { cameras: mut configured, segment, fragment, .. } =
            StandbyConfig::from_proto(&site, &sent).unwrap();
        let camera = Camera { addresses: AllowedAddresses::Any, ..configured.remove(0) };
        let archive = Archive::open(dir.path()).unwrap();
        let (live, modules) = Default::default();
        let context =
            VirtualServerContext { site, archive: archive.clone(), live, segment, fragment, modules };
        let server = if is_standby {
            let mut server = VirtualServer::standby(context);
            server.start_stream(&camera, &camera.streams[0], None).await.unwrap();
            server
        } else {
            VirtualServer::start(context, std::slice::from_ref(&camera)).await.unwrap()
        };
        Self { cameras, camera, server, archive, _dir: dir }
    }

    fn tell(&self, event: &Value) {
        let script =
            std::fs::OpenOptions::new().append(true).create(true).open(self.cameras.events_script("cam"));
        script.unwrap().write_all(format!("{event}\n").as_bytes()).unwrap();
    }

    fn ledgers(&self) -> Vec<LedgerId> {
        let ledger = |id| LedgerId { origin: self.server.origin(), stream: id };
        self.camera.streams.iter().map(|stream| ledger(stream.id.clone())).collect()
    }

    fn records(&self) -> Vec<EventRecord> {
        entries(&self.archive, &self.ledgers()).iter().filter_map(EventRecord::from_entry).collect()
    }

    fn detector(&self) -> Option<DetectorStatus> {
        self.server.statuses().get(&self.camera.streams[0].id)?.observer.findings().detectors.pop()
    }

    fn is(&self, state: DetectorState) -> bool {
        self.detector().is_some_and(|detector| detector.state == state)
    }

    fn answered(&self, request: &str, status: u16) -> usize {
        self.cameras
            .onvif_log("cam")
            .iter()
            .filter(|asked| **asked == (request.to_owned(), Some(status)))
            .count()
    }

    async fn until(&self, what: &str, is_so: impl Fn(&Self) -> bool) {
        let deadline = wire::clock::now() + PATIENCE;
        while !is_so(self) {
            let seen = (self.detector(), self.records(), self.cameras.onvif_log("cam"));
            assert!(wire::clock::now() < deadline, "waited in vain until {what}: {seen:?}");
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }
}

fn entries(archive: &Archive, ledgers: &[LedgerId]) -> Vec<proto::Event> {
    let opened = ledgers.iter().filter(|ledger| archive.ledger(ledger).is_some());
    let entries = opened.flat_map(|ledger| archive.entries(ledger, 0..1000).unwrap());
    let event = |kind: &Kind| if let Kind::Event(event) = kind { Some(event.clone()) } else { None };
    entries.filter_map(|entry| event(entry.kind()?)).collect()
}

fn state(topic: &str, source: &str, is_on: bool) -> Value {
    json!({ "topic": format!("tns1:{topic}"), "source": { "Source": source }, "data": { "State": is_on.to_string() } })
}

fn tamper(is_on: bool) -> Value {
    state("VideoSource/GlobalSceneChange/ImagingService", "source_2", is_on)
}

#[tokio::test]
async fn the_metadata_of_two_streams_is_one_event_that_ends_with_the_recording() {
    let site = Site::start("onvif_metadata=1", false).await;
    let raw = |site: &Site| {
        entries(&site.archive, &site.ledgers()[1..])
            .iter()
            .filter(|event| event.kind == "onvif.metadata")
            .count()
    };
    site.until("motion has begun and ended twice", |site| raw(site) >= 5 && !site.records().is_empty()).await;
    assert!(site.is(DetectorState::Working));
    let ledgers = site.ledgers();
    site.server.stop().await;
    let records: Vec<_> =
        entries(&site.archive, &ledgers).iter().filter_map(EventRecord::from_entry).collect();
    let (first, last) = (&records[0], &records[records.len() - 1]);
    assert_eq!((first.details.kind.as_str(), &first.source), ("motion", &EventSource::Camera));
    assert!(records.iter().all(|record| record.id == first.id), "{records:?}");
    assert!(first.open && !last.open && last.to_us > first.start_us, "{records:?}");
}

#[tokio::test]
async fn a_subscription_is_renewed_made_again_and_ended() {
    let mut site = Site::start("onvif=wsse,onvif_ahead=-7200,onvif_events=nvr", false).await;
    site.until("it works", |site| site.is(DetectorState::Working)).await;
    let before = wire::clock::wall() - Duration::from_secs(2);
    site.tell(&state("VideoSource/MotionAlarm", "source_1", true));
    site.tell(&tamper(true));
    let is_tampered = |site: &Site| site.detector().is_some_and(|detector| detector.tamper.is_some());
    site.until("it is tampered with", |site| is_tampered(site) && !site.records().is_empty()).await;
    assert!((before..wire::clock::wall()).contains(&site.records()[0].start_us));
    site.until("it has outlived its grant", |site| site.answered("Renew", 200) >= 2).await;
    assert_eq!(site.answered("CreatePullPointSubscription", 200), 1);

    site.tell(&json!({}));
    site.until("it has subscribed again", |site| site.answered("CreatePullPointSubscription", 200) == 2)
        .await;
    site.until("it works again", |site| site.is(DetectorState::Working) && is_tampered(site)).await;
    site.tell(&tamper(false));
    site.until("the end", |site| !is_tampered(site) && site.records().last().is_some_and(|last| !last.open))
        .await;
    assert!(
        site.records().iter().all(|record| record.details.kind == "tamper"),
        "the motion is another channel's"
    );

    site.server.set_cameras(&[Camera { onvif_events: false, ..site.camera.clone() }]).await;
    site.until("it has unsubscribed", |site| {
        site.answered("Unsubscribe", 200) == 1 && site.detector().is_none()
    })
    .await;
    assert_eq!(site.server.statuses().get(&site.camera.streams[0].id).unwrap().connects, 1);
    site.server.stop().await;
}

#[tokio::test]
async fn a_standby_subscribes_once_it_stands_in() {
    let site = Site::start("onvif=digest,onvif_events=port,onvif_metadata=1", true).await;
    site.tell(&tamper(true));
    let raw = |site: &Site| {
        entries(&site.archive, &site.ledgers()).iter().filter(|event| event.kind == "onvif.metadata").count()
    };
    site.until("the camera has reported motion", |site| raw(site) >= 3).await;
    assert_eq!(
        (site.records(), site.detector(), site.answered("CreatePullPointSubscription", 200)),
        (vec![], None, 0)
    );

    site.server.statuses().get(&site.camera.streams[0].id).unwrap().observer.set_stands_in(true);
    let has = |site: &Site, kind: &str| site.records().iter().any(|record| record.details.kind == kind);
    site.until("both ways bring events", |site| has(site, "motion") && has(site, "tamper")).await;
    site.until("a renewal is refused", |site| site.answered("Renew", 400) == 1).await;
    let pulls = site.answered("PullMessages", 200);
    site.until("it goes on", |site| site.answered("PullMessages", 200) > pulls).await;
    assert_eq!(site.answered("CreatePullPointSubscription", 200), 1);
    site.server.stop().await;
}

#[tokio::test]
async fn a_doorbell_that_closes_idle_pulls_and_doubles_its_port_rings_at_a_standby() {
    let site = Site::start("onvif=digest,onvif_events=closing", true).await;
    let observer = site.server.statuses().get(&site.camera.streams[0].id).unwrap().observer;
    observer.set_stands_in(true);
    let closed = ("PullMessages".to_owned(), None);
    site.until("it has closed two pulls", |site| {
        site.cameras.onvif_log("cam").iter().filter(|asked| **asked == closed).count() >= 2
    })
    .await;
    assert!(site.is(DetectorState::Working), "{:?}", site.detector());
    site.tell(&state("RuleEngine/MyRuleDetector/Smoke", "000", true));
    site.tell(&state("RuleEngine/MyRuleDetector/Visitor", "000", true));
    site.until("it rings", |site| site.records().iter().any(|record| record.details.kind == "ring")).await;
    assert_eq!(observer.detectors().unknown_topics(), ["RuleEngine/MyRuleDetector/Smoke (State)"]);
    assert_eq!(site.answered("CreatePullPointSubscription", 200), 1);
    site.server.stop().await;
}

#[tokio::test]
async fn a_subscription_that_fails_is_a_failing_detector_while_the_camera_is_recorded() {
    let mut site = Site::start("onvif=wsse", false).await;
    site.until("it fails", |site| site.is(DetectorState::Failing)).await;
    assert!(site.detector().unwrap().detail.contains("not at this service"), "{:?}", site.detector());
    site.cameras.kill();
    site.until("it waits for the camera", |site| site.is(DetectorState::Waiting)).await;
    site.server.stop().await;
}

#[tokio::test]
async fn a_login_that_onvif_refuses_is_sent_once() {
    let mut site = Site::start("onvif_metadata=0", false).await;
    let other =
        CameraServer::start(&["cam=size=160x90,onvif=wsse,onvif_events=plain,user=admin,password=other"]);
    site.until("it is recorded", |site| {
        site.server.statuses().snapshot().values().all(|status| status.keyframes > 0)
    })
    .await;
    let onvif = Some(recorder::recording::camera::OnvifClient::new(other.onvif("cam").unwrap()).into());
    for _ in 0..2 {
        site.server
            .set_cameras(&[Camera { onvif: onvif.clone(), onvif_events: true, ..site.camera.clone() }])
            .await;
        site.until("it fails", |site| site.is(DetectorState::Failing)).await;
        assert!(site.detector().unwrap().detail.contains("refuses the login"), "{:?}", site.detector());
        site.server.set_cameras(std::slice::from_ref(&site.camera)).await;
        site.until("it is switched off", |site| site.detector().is_none()).await;
    }
    let asked: Vec<_> = other.onvif_log("cam").into_iter().map(|(request, _)| request).collect();
    assert_eq!(
        asked,
        ["GetDeviceInformation", "GetSystemDateAndTime", "GetCapabilities"],
        "only the last has a login"
    );
    site.server.stop().await;
}

#[tokio::test]
async fn through_a_gateway_there_is_only_the_metadata() {
    let mut site = Site::start("onvif=wsse,onvif_events=plain,onvif_metadata=1", true).await;
    let stream = site.camera.streams[0].clone();
    site.server.stop_stream(&stream.id, StopReason::Stopped);
    let addresses = through(site.cameras.port(), false, &task(stream.url.clone())).addresses;
    site.server.start_stream(&Camera { addresses, ..site.camera.clone() }, &stream, None).await.unwrap();
    site.server.statuses().get(&stream.id).unwrap().observer.set_stands_in(true);
    site.until("motion is an event", |site| !site.records().is_empty()).await;
    let detector = site.detector().unwrap();
    assert!(detector.state == DetectorState::Failing && detector.detail.contains("gateway"), "{detector:?}");
    assert_eq!(site.answered("CreatePullPointSubscription", 200), 0);
    site.server.stop().await;
}
