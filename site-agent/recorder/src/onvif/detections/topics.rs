//! What a camera's notification means. Pure.
//!
//! Makers invent their own topics, and let people name parts of them. So a topic is judged by its words, from the left.

use api::events::kinds;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Meaning {
    pub(super) kind: &'static str,
    pub(super) label: Option<&'static str>,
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
    (&["vehicle"], kinds::VEHICLE, None),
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
];
/// Topics that report figures, sound or the device's own affairs, whatever else they name.
const NOT_DETECTIONS: [&str; 8] = [
    "counter",
    "counting",
    "aggregation",
    "audio",
    "configuration",
    "monitoring",
    "recordingconfig",
    "xinternal",
];

/// `topic` has no namespace prefixes. `item` is the name of the item with the state, if there is one.
pub(super) fn meaning(topic: &str, item: Option<&str>) -> Option<Meaning> {
    let topic = plain(topic);
    if topic.split('/').take(3).any(|level| NOT_DETECTIONS.iter().any(|word| level.contains(word))) {
        return None;
    }
    if topic.starts_with("device/io/port") {
        return Some(Meaning { kind: kinds::INPUT, label: None });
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

/// The kind of event for a class of objects, if there is one.
pub(super) fn kind_of_class(class: &str) -> Option<&'static str> {
    match plain(class).as_str() {
        "human" | "person" | "people" | "pedestrian" | "face" | "humanface" | "humanbody" => {
            Some(kinds::PERSON)
        }
        // `Vehical` is the standard's own spelling.
        "vehicle" | "vehical" | "car" | "truck" | "bus" | "bike" | "bicycle" | "motorcycle" => {
            Some(kinds::VEHICLE)
        }
        _ => None,
    }
}

fn plain(text: &str) -> String {
    text.trim().to_ascii_lowercase().replace('_', "")
}

fn of_word(text: &str) -> Option<Meaning> {
    let found = WORDS.iter().find(|(words, ..)| words.iter().any(|word| text.contains(word)));
    found.map(|&(_, kind, label)| Meaning { kind, label })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_topics_of_many_makers_are_understood() {
        for (topic, item, kind) in [
            ("VideoSource/MotionAlarm", "State", "motion"),
            ("RuleEngine/CellMotionDetector/Motion", "IsMotion", "motion"),
            ("RuleEngine/MotionRegionDetector/Motion", "State", "motion"),
            ("VideoAnalytics/MotionDetection", "Motion", "motion"),
            ("CameraApplicationPlatform/VMD/Camera1ProfileANY", "active", "motion"),
            ("CameraApplicationPlatform/ObjectAnalytics/Device1Scenario1", "active", "motion"),
            ("CameraApplicationPlatform/FenceGuard/Camera1Profile1", "active", "line_crossing"),
            ("RuleEngine/LineDetector/Crossed", "", "line_crossing"),
            ("RuleEngine/LineCrossDetector/LineCross", "IsLineCross", "line_crossing"),
            ("RuleEngine/FieldDetector/ObjectsInside", "IsInside", "intrusion"),
            ("RuleEngine/CellMotionDetector/Intrusion", "State", "intrusion"),
            ("IVA/EnteringField/Vehicle_gate", "State", "intrusion"),
            ("RuleEngine/TamperDetector/Tamper", "IsTamper", "tamper"),
            ("VideoSource/GlobalSceneChange/ImagingService", "State", "tamper"),
            ("RuleEngine/MyRuleDetector/PeopleDetect", "State", "person"),
            ("UserAlarm/IVA/HumanShapeDetect", "State", "person"),
            ("RuleEngine/TPSmartEventDetector/TPSmartEvent", "IsVehicle", "vehicle"),
            ("RuleEngine/MyRuleDetector/Non_Motor_VehicleDetect", "State", "vehicle"),
            ("VideoSource/Device/Trigger/DigitalInput", "LogicalState", "input"),
            ("Device/IO/Port", "state", "input"),
            ("Device/Trigger/Relay", "LogicalState", ""),
            ("RuleEngine/PeopleCounting/Counter", "", ""),
            ("AudioAnalytics/Audio/DetectedSound", "IsSoundDetected", ""),
            ("RuleEngine/TPSmartEventDetector/TPSmartEvent", "IsPet", ""),
            ("Monitoring/ProcessorUsage", "", ""),
        ] {
            let found = meaning(topic, Some(item).filter(|item| !item.is_empty()));
            assert_eq!(found.map_or("", |meaning| meaning.kind), kind, "{topic}");
        }
    }
}
