//! What a site and a hub node say about modules.

use prost::Message;
use wire::frame::encode;
use wire::proto;

pub(crate) fn vectors() -> Vec<(String, Vec<u8>)> {
    let hello = proto::Hello { has_modules: true, ..Default::default() };
    let camera = proto::CameraConfiguration {
        id: "till-1".to_owned(),
        modules: vec!["count".to_owned()],
        motion: Some(proto::MotionSettings { masks: vec![0.5, 0.0, 0.5, 1.0], sensitivity: -1 }),
        modules_stay: true,
        ..Default::default()
    };
    let state = proto::ModuleState {
        camera: "till-1".to_owned(),
        module: "count".to_owned(),
        at_us: 1_750_000_004_000_000,
        text: "41".to_owned(),
        ran_since_us: 0,
    };
    let report = proto::ModuleReport {
        cameras: vec!["till-1".to_owned()],
        kept: vec![proto::ModuleState { text: String::new(), ..state.clone() }],
        states: vec![state.clone()],
        answer: 1,
    };
    let answer = proto::ModuleAnswer {
        number: 2,
        running: vec!["door-1".to_owned()],
        states: vec![proto::ModuleState { ran_since_us: 1_750_000_000_000_000, ..state }],
        standby: "hub-2".to_owned(),
        watched_until_us: [("till-1".to_owned(), 1_750_000_004_000_000)].into(),
    };
    let vectors = [
        ("hello", hello.encode_to_vec()),
        ("camera", camera.encode_to_vec()),
        ("report", encode(&report).unwrap().to_vec()),
        ("answer", encode(&answer).unwrap().to_vec()),
    ];
    vectors.map(|(name, bytes)| (format!("modules.{name}"), bytes)).into()
}
