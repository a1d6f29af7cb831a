use std::collections::BTreeMap;
use std::time::Duration;

use decide::BootInstant;
use decide::recording::{NoStandbyReason, OutageCause};
use serde_json::{Value, json};
use service::metrics::{Encoder, Metrics};
use wire::UnixMicros;

use super::*;
use crate::cameras::UnrecordedTime;

const AT: (BootInstant, UnixMicros) = (BootInstant(1_000_000_000), UnixMicros(1_700_000_000_000_000));

fn snapshot() -> RecordingSnapshot {
    let status = |recorded_by, ago: u64| CameraStatus {
        recorded_by,
        since: AT.0 - Duration::from_secs(ago),
        last_durable: Some(AT.0 - Duration::from_secs(ago)),
    };
    let why = |cause| NotRecordedReason { cause, standby: NoStandbyReason::TierNone };
    let camera = |name: &str| CameraId::new(format!("shop-1/{name}")).unwrap();
    let cameras = BTreeMap::from([
        (camera("a"), status(RecordedBy::Site, 1)),
        (camera("b"), status(RecordedBy::Standby(HostId::new("hub-2").unwrap()), 2)),
        (camera("c"), status(RecordedBy::Nobody(why(OutageCause::CameraRefused)), 90)),
        (
            camera("d"),
            CameraStatus {
                last_durable: None,
                ..status(RecordedBy::Unknown(why(OutageCause::NoContact)), 4)
            },
        ),
    ]);
    RecordingSnapshot::new(AT, AT.0 - Duration::from_secs(500), BTreeMap::from([(site(), cameras)]))
}

fn site() -> SiteId {
    SiteId::new("shop-1").unwrap()
}

#[test]
fn camera_status_includes_the_recorders_report() {
    let refused = api::status::ReportedStream {
        findings: Default::default(),
        sent_without_detector: false,
        stream: "c/main".to_owned(),
        state: "refused".to_owned(),
        last_durable_us: 0,
        detail: "401 Unauthorized".to_owned(),
    };
    let mut reported = SiteLink::default();
    reported.cameras.push(refused);
    let (snapshot, state) = (snapshot(), ControlState::default());
    let view = RecordingView { me: NodeId(1), snapshot: &snapshot, state: &state };
    let shown = json!(view.site(&site(), Some(&reported)));
    let of = |camera: usize| {
        let camera = &shown["cameras"][camera];
        ["id", "recorded_now", "by", "host", "cause"].map(|key| camera[key].clone())
    };
    let null = Value::Null;
    assert_eq!(of(0), [json!("a"), json!(true), json!("site"), null.clone(), null.clone()]);
    assert_eq!(of(1), [json!("b"), json!(true), json!("standby"), json!("hub-2"), null.clone()]);
    assert_eq!(of(2), [json!("c"), json!(false), null.clone(), null.clone(), json!("camera_refused")]);
    assert_eq!(of(3), [json!("d"), null.clone(), null.clone(), null.clone(), json!("no_contact")]);
    let detail = shown["cameras"][2]["detail"].as_str().unwrap();
    assert!(detail.starts_with("the camera refuses the site's recorder (401 Unauthorized); "), "{detail}");
    assert_eq!(shown["cameras"][2]["since_us"], AT.1.0 - 90_000_000);
}

#[test]
fn metrics_give_every_camera_a_last_recorded_timestamp() {
    let unrecorded = UnrecordedTime::from([("camera_refused", Duration::from_secs(90))]);
    let unrecorded = BTreeMap::from([(CameraId::new("shop-1/c").unwrap(), unrecorded)]);
    let stored = stored_footage::StoredFootage { newest: Some(UnixMicros(1_699_999_999_500_000)), bytes: 77 };
    let stored = BTreeMap::from([((site(), "a".to_owned()), stored)]);
    let encode = move |metrics: &mut Encoder| metrics::encode(&snapshot(), &unrecorded, &stored, metrics);
    let text = Metrics::new(encode).to_string();
    for line in [
        "# TYPE holdfast_camera_recorded gauge",
        "holdfast_camera_recorded{site=\"shop-1\",camera=\"a\",by=\"site\"} 1",
        "holdfast_camera_recorded{site=\"shop-1\",camera=\"b\",by=\"standby\"} 1",
        "holdfast_camera_recorded{site=\"shop-1\",camera=\"c\",by=\"nobody\"} 0",
        "holdfast_camera_recorded{site=\"shop-1\",camera=\"d\",by=\"unknown\"} 0",
        "holdfast_camera_last_recorded_timestamp_seconds{site=\"shop-1\",camera=\"c\"} 1699999910.0",
        // Never heard of: since this node started.
        "holdfast_camera_last_recorded_timestamp_seconds{site=\"shop-1\",camera=\"d\"} 1699999500.0",
        "# TYPE holdfast_camera_unrecorded_seconds_total counter",
        "holdfast_camera_unrecorded_seconds_total{site=\"shop-1\",camera=\"c\",cause=\"camera_refused\"} 90.0",
        "holdfast_camera_newest_held_timestamp_seconds{site=\"shop-1\",camera=\"a\"} 1699999999.5",
        "holdfast_camera_held_bytes{site=\"shop-1\",camera=\"a\"} 77",
    ] {
        assert!(text.lines().any(|found| found == line), "{line}\n{text}");
    }
}
