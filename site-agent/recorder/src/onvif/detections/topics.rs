//! What a camera's notification means. Pure.
//!
//! Makers invent their own topics, and let people name parts of them. So a topic is judged by its words, from the left.

use api::events::kinds;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Meaning {
    pub(super) kind: &'static str,
    pub(super) label: Option<&'static str>,
}

impl Meaning {
    pub(super) fn of(kind: &'static str) -> Self {
        Self { kind, label: None }
    }
}

/// Parts of a level of a topic, or of the name of an item; in small letters, without `_`. The first that fits counts.
const WORDS: &[(&[&str], &str, Option<&str>)] = &[
    (&["digitalinput", "virtualinput", "virtualport", "alarmin"], kinds::INPUT, None),
    (&["scenechange"], kinds::TAMPER, Some("scene changed")),
    (&["imagetoodark"], kinds::TAMPER, Some("too dark")),
    (&["imagetoobright"], kinds::TAMPER, Some("too bright")),
    (&["imagetooblurry", "defocus"], kinds::TAMPER, Some("blurred")),
    (&["signalloss", "videoloss"], kinds::TAMPER, Some("no signal")),
    (&["tamper"], kinds::TAMPER, None),
    (&["people", "person", "human", "pedestrian"], kinds::PERSON, None),
    (&["vehicle", "licenseplate"], kinds::VEHICLE, None),
    (
        &["linedetect", "linecross", "crossline", "crossingline", "crossed", "tripwire", "fenceguard"],
        kinds::LINE_CROSSING,
        None,
    ),
    (
        &["intrusion", "fielddetect", "objectsinside", "enteringfield", "objectinfield", "crossregion"],
        kinds::INTRUSION,
        None,
    ),
    (&["loitering"], kinds::INTRUSION, Some("loitering")),
    (&["motion", "vmd"], kinds::MOTION, None),
    // The topic doesn't say which kind of scenario it is.
    (&["objectanalytics"], kinds::MOTION, None),
    (&["doorbell", "bellbutton", "callbutton"], kinds::RING, None),
    (&["packagedeliver"], kinds::PARCEL, Some("delivered")),
    (&["packagepickup"], kinds::PARCEL, Some("picked up")),
    (&["facerecognition"], kinds::FACE, None),
    (&["detectedsound", "sounddetect", "audiodetect", "triggerlevel"], kinds::SOUND, None),
];
/// Words that are part of too many others: `ring` of `tampering`, `face` of `interface`. They count only by themselves, or
/// between `is` and one of [`ENDINGS`]. So do the classes of objects.
const WHOLE_WORDS: [(&str, &str); 3] =
    [("ring", kinds::RING), ("visitor", kinds::RING), ("pir", kinds::MOTION)];
const ENDINGS: [&str; 6] = ["", "detect", "detector", "detected", "detection", "detectionalarm"];
/// The kinds that a class of objects can have.
pub(super) const CLASS_KINDS: [&str; 5] =
    [kinds::PERSON, kinds::VEHICLE, kinds::ANIMAL, kinds::FACE, kinds::PARCEL];
/// Topics that report figures or the device's own affairs, or only that it lives, whatever else they name.
const NOT_DETECTIONS: [&str; 12] = [
    "counter",
    "counting",
    "aggregation",
    "configuration",
    "monitoring",
    "recordingconfig",
    "recordinghistory",
    "xinternal",
    "heartbeat",
    "keepalive",
    "hardwarefailure",
    "operationmode",
];
/// How other such topics begin.
const OTHER_AFFAIRS: [&str; 7] = [
    "device/trigger/relay",
    "device/status",
    "device/network",
    "eventbuffer/",
    "media/",
    "ptzcontroller/",
    "storage/",
];
/// Ajax repeats the status of a line every two seconds, and its boxes with each picture. Other topics have its detections.
const SIGNS_OF_LIFE: [&str; 2] = ["ruleengine/linedetector/crossing", "ruleengine/objectdetector/detection"];

/// Whether a topic is known to be no detection. Here and below, it has no namespace prefixes.
pub(super) fn is_no_detection(topic: &str) -> bool {
    let topic = plain(topic);
    topic.split('/').take(3).any(|level| NOT_DETECTIONS.iter().any(|word| level.contains(word)))
        || OTHER_AFFAIRS.iter().any(|start| topic.starts_with(start))
        || SIGNS_OF_LIFE.contains(&topic.as_str())
}

/// `item` is the name of the item with the state, if there is one.
pub(super) fn meaning(topic: &str, item: Option<&str>) -> Option<Meaning> {
    let topic = plain(topic);
    if topic.starts_with("device/io/port") {
        return Some(Meaning::of(kinds::INPUT));
    }
    // A human voice is no person in the picture.
    if topic.split('/').take(3).any(|level| level.contains("audio")) {
        return topic.split('/').filter_map(of_word).find(|meaning| meaning.kind == kinds::SOUND);
    }
    let by_topic = || {
        let mut found = topic.split('/').filter_map(of_word);
        let first = found.next()?;
        // Some makers put everything below their motion detector.
        Some(found.next().filter(|_| topic.contains("cellmotiondetector/")).unwrap_or(first))
    };
    // `IsPeople` says more than its topic.
    let by_item = item.map(plain).filter(|item| item.starts_with("is")).and_then(|item| of_word(&item));
    by_item.filter(|meaning| meaning.kind != kinds::MOTION).or_else(by_topic).or(by_item)
}

/// For topics that say in the value of an item what has happened. The state is `None` if other items have it, if any.
pub(super) fn meaning_of_value(topic: &str, name: &str, value: &str) -> Option<(Meaning, Option<bool>)> {
    let value = plain(value);
    match (plain(topic).as_str(), plain(name).as_str()) {
        // Axis: a press of the button begins a call.
        ("call/state", "callstate") => Some((Meaning::of(kinds::RING), Some(value == "calling"))),
        // Mobotix
        ("videosource/alarm", _) => Some((of_word(&value).filter(|found| found.kind == kinds::RING)?, None)),
        // Foscam
        ("device/trigger/motiondetector", "videosource") => Some((of_word(&value)?, None)),
        _ => None,
    }
}

/// The kinds of events for a class of objects, the most exact first.
pub(super) fn kinds_of_class(class: &str) -> &'static [&'static str] {
    match plain(class).as_str() {
        "human" | "person" | "people" | "pedestrian" | "humanbody" => &[kinds::PERSON],
        "face" | "humanface" => &[kinds::FACE, kinds::PERSON],
        // `Vehical` is the standard's own spelling.
        "vehicle" | "vehical" | "car" | "truck" | "bus" | "bike" | "bicycle" | "motorcycle"
        | "licenseplate" => &[kinds::VEHICLE],
        "animal" | "pet" | "dog" | "cat" | "dogcat" => &[kinds::ANIMAL],
        "package" | "parcel" => &[kinds::PARCEL],
        _ => &[],
    }
}

fn plain(text: &str) -> String {
    text.trim().to_ascii_lowercase().replace('_', "")
}

fn of_word(text: &str) -> Option<Meaning> {
    let found = WORDS.iter().find(|(words, ..)| words.iter().any(|word| text.contains(word)));
    found.map(|&(_, kind, label)| Meaning { kind, label }).or_else(|| {
        let text = text.strip_prefix("is").unwrap_or(text);
        let kind_of = |word: &str| {
            let whole = WHOLE_WORDS.iter().find(|(known, _)| *known == word).map(|(_, kind)| kind);
            whole.or(kinds_of_class(word).first()).copied()
        };
        ENDINGS.iter().find_map(|ending| kind_of(text.strip_suffix(ending)?)).map(Meaning::of)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `-` is known to be no detection, and `?` is unknown.
    #[test]
    fn the_topics_of_many_makers_are_understood() {
        for (topic, item, kind) in [
            ("VideoSource/MotionAlarm", "State", "motion"),
            ("RuleEngine/CellMotionDetector/Motion", "IsMotion", "motion"),
            ("RuleEngine/MotionRegionDetector/Motion", "State", "motion"),
            ("RuleEngine/PirMotionDetector/Detection", "Detected", "motion"),
            ("Device/Sensor/PIR", "state", "motion"),
            ("VideoAnalytics/MotionDetection", "Motion", "motion"),
            ("CameraApplicationPlatform/VMD/Camera1ProfileANY", "active", "motion"),
            ("CameraApplicationPlatform/ObjectAnalytics/Device1Scenario1", "active", "motion"),
            ("CameraApplicationPlatform/FenceGuard/Camera1Profile1", "active", "line_crossing"),
            ("RuleEngine/LineDetector/Crossed", "", "line_crossing"),
            ("RuleEngine/LineCrossDetector/LineCross", "IsLineCross", "line_crossing"),
            ("RuleEngine/FieldDetector/ObjectsInside", "IsInside", "intrusion"),
            ("RuleEngine/CellMotionDetector/Intrusion", "State", "intrusion"),
            ("IVA/EnteringField/Vehicle_gate", "State", "intrusion"),
            ("RuleEngine/LoiteringDetector/ObjectIsLoitering", "", "intrusion"),
            ("RuleEngine/TamperDetector/Tamper", "IsTamper", "tamper"),
            ("VideoSource/GlobalSceneChange/ImagingService", "State", "tamper"),
            ("RuleEngine/MyRuleDetector/PeopleDetect", "State", "person"),
            ("UserAlarm/IVA/HumanShapeDetect", "State", "person"),
            ("RuleEngine/TPSmartEventDetector/TPSmartEvent", "IsVehicle", "vehicle"),
            ("RuleEngine/MyRuleDetector/Non_Motor_VehicleDetect", "State", "vehicle"),
            ("RuleEngine/Recognition/LicensePlate", "", "vehicle"),
            ("RuleEngine/MyRuleDetector/Visitor", "State", "ring"),
            ("RuleEngine/RingDetector/Detection", "Detected", "ring"),
            ("RuleEngine/MyRuleDetector/DogCatDetect", "State", "animal"),
            ("RuleEngine/TPSmartEventDetector/TPSmartEvent", "IsPet", "animal"),
            ("RuleEngine/CellMotionDetector/TpSmartEvent", "IsPet", "animal"),
            ("RuleEngine/ObjectDetector/Animal", "State", "animal"),
            ("RuleEngine/MyRuleDetector/Package", "State", "parcel"),
            ("RuleEngine/TPSmartEventDetector/TPSmartEvent", "IsPackagePickup", "parcel"),
            ("RuleEngine/MyRuleDetector/FaceDetect", "State", "face"),
            ("RuleEngine/Recognition/Face", "", "face"),
            ("AudioAnalytics/Audio/DetectedSound", "IsSoundDetected", "sound"),
            ("RuleEngine/AudioDetector/Class", "", "sound"),
            ("VideoSource/Device/Trigger/DigitalInput", "LogicalState", "input"),
            ("Device/Trigger/AlarmIn", "State", "input"),
            ("Device/IO/Port", "state", "input"),
            ("Device/Trigger/Relay", "LogicalState", "-"),
            ("Device/HardwareFailure/StorageFailure", "Failed", "-"),
            ("RuleEngine/PeopleCounting/Counter", "", "-"),
            ("RuleEngine/LineDetector/Crossing", "", "-"),
            ("RuleEngine/ObjectDetector/Detection", "", "-"),
            ("RuleEngine/MotionDetector/Heartbeat", "", "-"),
            ("Monitoring/ProcessorUsage", "", "-"),
            ("AudioAnalytics/Class/Human", "State", "?"),
            ("Device/Interface/Steering", "IsCarpet", "?"),
            ("RuleEngine/TPSmartEventDetector/TPSmartEvent", "IsSmoke", "?"),
        ] {
            let found = meaning(topic, Some(item).filter(|item| !item.is_empty()));
            let found = if is_no_detection(topic) { "-" } else { found.map_or("?", |meaning| meaning.kind) };
            assert_eq!(found, kind, "{topic}");
        }
    }
}
