use std::time::{Duration, Instant};

use api::events::{Area, EventRecord};
use events::Observation;
use wire::UnixMicros;

use super::states::HOLD_MAX;
use super::*;

const BASE: UnixMicros = UnixMicros(1_800_000_000_000_000);
const ALARM: &str = "tns1:VideoSource/MotionAlarm";
const CELLS: &str = "tns1:RuleEngine/tns1:CellMotionDetector/Motion//.";

/// `source` and `data` are `NAME=VALUE`, separated by `;`.
fn note(topic: &str, operation: &str, time: &str, source: &str, data: &str) -> String {
    let items = |list: &str| -> String {
        let item = |(name, value)| format!("<tt:SimpleItem Name='{name}' Value='{value}'/>");
        list.split(';').filter_map(|pair| pair.split_once('=')).map(item).collect()
    };
    format!(
        "<n:NotificationMessage><n:Topic> {topic}\n</n:Topic><n:Message><tt:Message UtcTime='{time}' PropertyOperation='{operation}'>\
         <tt:Source>{}</tt:Source><tt:Data>{}</tt:Data></tt:Message></n:Message></n:NotificationMessage>",
        items(source),
        items(data)
    )
}

fn change(topic: &str, data: &str) -> String {
    note(topic, "Changed", "", "", data)
}

/// A camera, and the records that follow from its messages.
struct Scene {
    detections: Detections,
    tracker: Tracker,
    channel: Option<Channel>,
    began: Instant,
    second: u64,
    records: Vec<EventRecord>,
}

impl Scene {
    fn new() -> Self {
        let (tracker, began) = (Tracker::new(EventSource::Camera, 0), wire::clock::now());
        Self {
            detections: Detections::default(),
            tracker,
            channel: None,
            began,
            second: 0,
            records: Vec::new(),
        }
    }

    fn apply(&mut self, act: impl FnOnce(&mut Detections, Now) -> Vec<Observation>) {
        let passed = Duration::from_secs(self.second);
        let now = Now { wall: BASE + passed, instant: self.began + passed };
        for seen in act(&mut self.detections, now) {
            self.records.extend(self.tracker.observe(seen, now).unwrap());
        }
        self.records.extend(self.tracker.tick(now));
    }

    fn until(&mut self, second: u64) -> &mut Self {
        while self.second < second {
            self.second += 1;
            self.apply(Detections::tick);
        }
        self
    }

    fn by(&mut self, way: Way, message: &str) {
        let report = Report::of_metadata(message.as_bytes(), self.channel.as_ref());
        self.apply(|detections, now| detections.take(report, way, now));
    }

    fn says(&mut self, message: &str) {
        self.by(Way::Metadata, message);
    }

    /// Such as `motion 2-5`, or `input A 2-` for one that lasts.
    fn events(&mut self) -> Vec<String> {
        self.until(self.second + 5);
        let last: std::collections::BTreeMap<_, _> =
            self.records.iter().map(|record| (record.id, record)).collect();
        let describe = |record: &EventRecord| {
            let label = record.details.label.as_ref().map(|label| format!(" {label}")).unwrap_or_default();
            let end =
                if record.open { String::new() } else { record.to_us.since(BASE).as_secs().to_string() };
            format!("{}{label} {}-{end}", record.details.kind, record.start_us.since(BASE).as_secs())
        };
        last.into_values().map(describe).collect()
    }
}

#[test]
fn two_topics_make_one_event_from_the_first_begin_to_the_last_end() {
    let mut scene = Scene::new();
    scene.says(&note(ALARM, "Initialized", "", "", "State=false"));
    scene.until(2).says(&(change(ALARM, "State=true") + &change(CELLS, "IsMotion=1")));
    scene.until(5).says(&change(ALARM, "State=false"));
    scene.until(27).says(&note(CELLS, "Deleted", "", "", ""));
    scene.until(40).says(&change(CELLS, "IsMotion=true"));
    scene.until(41).says(&change(CELLS, "IsMotion=false"));
    scene.until(43).says(&change(CELLS, "IsMotion=true"));
    assert_eq!(scene.events(), ["motion 2-27", "motion 40-"]);
}

#[test]
fn what_the_slower_way_repeats_counts_once() {
    let mut scene = Scene::new();
    let [on, off] = [("T1", "State=true"), ("T2", "State=false")]
        .map(|(time, data)| note(ALARM, "Changed", time, "", data));
    scene.until(1).says(&on);
    scene.until(2).says(&off);
    scene.until(9).by(Way::PullPoint, &(on + &off));
    assert_eq!(scene.events(), ["motion 1-2"]);
}

#[test]
fn pulled_notifications_have_their_times_whatever_the_camera_s_clock() {
    let mut scene = Scene::new();
    let on = note(ALARM, "Changed", "2001-01-01T00:00:04Z", "", "State=true");
    let off = note(ALARM, "Changed", "2001-01-01T00:00:08Z", "", "State=false");
    let local =
        note("tns1:RuleEngine/LineDetector/Crossed", "", "2000-12-31T23:00:09Z", "Rule=Gate", "ObjectId=0");
    scene
        .until(20)
        .by(Way::PullPoint, &format!("<CurrentTime>2001-01-01T00:00:09Z</CurrentTime>{on}{off}{local}"));
    assert_eq!(scene.events(), ["motion 15-19", "line_crossing Gate 20-20"]);
}

#[test]
fn an_end_that_never_comes_is_made_up_except_for_tampering() {
    let mut scene = Scene::new();
    scene.says(
        &(change(ALARM, "State=true")
            + &change("tns1:VideoSource/ImageTooDark/ImagingService", "State=true")),
    );
    scene.until(2 * HOLD_MAX.as_secs());
    assert_eq!(scene.events(), ["motion 0-600", "tamper too dark 0-"]);
    scene.apply(|detections, now| detections.lose(Way::PullPoint, now));
    assert_eq!(scene.events()[1], "tamper too dark 0-");
    scene.until(1301).apply(|detections, now| detections.lose(Way::Metadata, now));
    assert_eq!(scene.events()[1], "tamper too dark 0-1301");
}

#[test]
fn the_initial_state_is_no_crossing_and_no_change_of_an_input() {
    let mut scene = Scene::new();
    let input = |operation, name: &str, state: &str| {
        note(
            "tns1:Device/Trigger/DigitalInput",
            operation,
            "",
            &format!("InputToken={name}"),
            &format!("LogicalState={state}"),
        )
    };
    scene.says(&note("tns1:RuleEngine/LineDetector/Crossed", "Initialized", "", "Rule=Gate", "ObjectId=1"));
    scene.says(&(input("Initialized", "closed", "true") + &input("Initialized", "A", "false")));
    scene.until(1).says(&(input("Initialized", "A", "true") + &input("Changed", "B", "true")));
    scene.until(2).says(&input("Changed", "B", "false"));
    assert_eq!(scene.events(), ["input A 1-", "input B 1-2"]);
}

#[test]
fn classes_are_found_in_items_lists_and_rules() {
    let mut scene = Scene::new();
    scene.says(&change("tns1:RuleEngine/TPSmartEventDetector/TPSmartEvent", "IsVehicle=true;IsPeople=false"));
    scene.until(1).says(&change("tns1:RuleEngine/ObjectDetection/Object", "ClassTypes=Tree Human"));
    scene.until(2).says(&change("tns1:RuleEngine/ObjectDetection/Object", "ClassTypes="));
    scene.until(9).says(&note(
        "tns1:RuleEngine/FieldDetector/ObjectsInside",
        "Changed",
        "",
        "Rule=Human",
        "IsInside=true",
    ));
    assert_eq!(scene.events(), ["vehicle 0-", "person 1-2", "intrusion Human 9-", "person 9-"]);
}

#[test]
fn a_channel_gets_only_its_own_events() {
    let messages = [
        note(ALARM, "Changed", "", "Source=s1", "State=true"),
        note(
            "tns1:RuleEngine/TamperDetector/Tamper",
            "Changed",
            "",
            "VideoSourceConfigurationToken=c2",
            "IsTamper=true",
        ),
        note("tns1:Device/Trigger/DigitalInput", "Changed", "", "InputToken=A", "LogicalState=true"),
        change("tnsaxis:CameraApplicationPlatform/FenceGuard/Camera2Profile1", "active=1"),
    ];
    for (number, expected) in [(1, ["motion 0-", "input A 0-"]), (2, ["tamper 0-", "line_crossing 0-"])] {
        let channel = Some(Channel { number, tokens: vec![format!("s{number}"), format!("c{number}")] });
        let mut scene = Scene { channel, ..Scene::new() };
        scene.says(&messages.concat());
        assert_eq!(scene.events(), expected);
    }
}

#[test]
fn an_object_is_an_event_while_it_moves() {
    let frame = |left: u64| {
        format!(
            "<tt:VideoAnalytics><tt:Frame><tt:Transformation><tt:Translate x='-1' y='1'/><tt:Scale x='0.001953125' y='-0.00390625'/>\
             </tt:Transformation><tt:Object ObjectId='7'><tt:Appearance><tt:Shape><tt:BoundingBox left='{left}' top='0' right='{}' \
             bottom='128'/></tt:Shape><tt:Class><tt:ClassCandidate><tt:Type>Human</tt:Type><tt:Likelihood>0.2</tt:Likelihood>\
             </tt:ClassCandidate><tt:Type Likelihood='0.75'>Car</tt:Type></tt:Class></tt:Appearance></tt:Object></tt:Frame></tt:VideoAnalytics>",
            left + 256
        )
    };
    let mut scene = Scene::new();
    (0..200).for_each(|second| scene.until(second).says(&frame(second.min(4) * 128)));
    assert_eq!(scene.events(), ["vehicle 0-4"]);
    let last = scene.records.last().unwrap();
    let parked = Area { x: 0.5, y: 0.0, width: 0.25, height: 0.25 };
    assert_eq!((last.details.area, last.details.score), (Some(parked), Some(0.75)));
    assert_eq!(last.cells[1], Area { x: 0.125, ..parked }.cells());
}

#[test]
fn each_maker_s_ring_is_an_event_and_a_missing_end_does_not_hide_the_next() {
    let mut scene = Scene::new();
    let (reolink, axis) = ("tns1:RuleEngine/MyRuleDetector/Visitor", "tnsaxis:Call/State");
    scene.says(&note(reolink, "Initialized", "", "", "State=false"));
    scene.says(&note(axis, "Initialized", "", "", "CallState=Idle"));
    scene.until(5).says(&change(reolink, "State=true"));
    scene.until(7).says(&change(reolink, "State=false"));
    scene.until(20).says(&change("tns1:RuleEngine/tnsajax:RingDetector/Detection", "Detected=true"));
    scene.until(40).says(&note("tns1:VideoSource/Alarm", "", "", "", "State=CameraBellButton"));
    scene.until(50).says(&change(axis, "CallState=Calling"));
    scene.until(54).says(&change(axis, "CallState=Active"));
    assert_eq!(scene.events(), ["ring 5-7", "ring 20-30", "ring 40-40", "ring 50-54"]);
}

#[test]
fn animals_parcels_faces_and_sounds_are_found_wherever_a_maker_puts_them() {
    let foscam = |alarm: &str| {
        note(
            "tns1:Device/Trigger/MotionDetector",
            "Changed",
            "",
            &format!("VideoSource={alarm}"),
            "State=true",
        )
    };
    let tapo = "tns1:RuleEngine/TPSmartEventDetector/TPSmartEvent";
    let object = |class: &str| {
        format!(
            "<VideoAnalytics><Frame><Object><Appearance><Class><Type>{class}</Type></Class></Appearance></Object>\
             </Frame></VideoAnalytics>"
        )
    };
    for (message, expected) in [
        (change(tapo, "IsPackageDeliver=false;IsPackagePickup=true"), &["parcel picked up 0-"][..]),
        (
            change("tns1:RuleEngine/ObjectDetection/Object", "ClassTypes=Pet Face"),
            &["person 0-", "animal 0-", "face 0-"],
        ),
        (object("Animal"), &["animal 0-0"]),
        (object("HumanFace"), &["face 0-0", "person 0-0"]),
        (foscam("CAR_DETECTION_ALARM"), &["vehicle 0-"]),
        (foscam("SOUND_DETECTION_ALARM"), &["sound 0-"]),
        (foscam("source_1"), &["motion 0-"]),
    ] {
        let mut scene = Scene::new();
        scene.says(&message);
        assert_eq!(scene.events(), expected, "{message}");
    }
}

#[test]
fn what_is_not_understood_is_named_without_its_values_and_a_sign_of_life_is_nothing() {
    let messages = [
        change("tns1:RuleEngine/tnsajax:LineDetector/Crossing", ""),
        change("tns1:Monitoring/ProcessorUsage", "Value=3"),
        change("tns1:RuleEngine/acme:Smoke", "State=true;Name=Smith"),
        change("tns1:RuleEngine/TPSmartEventDetector/TPSmartEvent", "IsPet=false;IsBaby=true"),
        change("acme:Knock", ""),
    ];
    let report = Report::of_metadata(messages.concat().as_bytes(), None);
    assert_eq!(
        report.unknown_topics,
        ["RuleEngine/Smoke (State, Name)", "RuleEngine/TPSmartEventDetector/TPSmartEvent (IsBaby)", "Knock"]
    );
    let mut scene = Scene::new();
    scene.says(&messages.concat());
    assert_eq!(scene.events(), [""; 0]);
}
