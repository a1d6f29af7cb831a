use std::time::Duration;

use api::events::{EventDetails, EventId, EventRecord, EventSource};
use archive::Archive;
use archive::fixtures::{append, ledger, open_ledger, record, record_rare_keyframes, site};
use wire::proto::entry::Kind;
use wire::{LedgerId, SegmentNumber, UnixMicros};

use super::*;

/// Segment `n` covers the seconds from `10 n` to `10 n + 5`.
const SEGMENTS: u64 = 8;

fn at(second: u64) -> UnixMicros {
    UnixMicros(0) + Duration::from_secs(second)
}

fn recorded(dir: &std::path::Path) -> Archive {
    let archive = Archive::open(dir).unwrap();
    open_ledger(&archive, &ledger(1));
    for number in 0..SEGMENTS {
        record(&archive, &ledger(1), number);
    }
    archive
}

/// In the ledger of the camera's other stream.
fn add_event(archive: &Archive, kind: &str, second: u64) -> EventRecord {
    let sub = LedgerId { stream: "till-1/sub".parse().unwrap(), ..ledger(1) };
    if archive.ledger(&sub).is_none() {
        open_ledger(archive, &sub);
    }
    let record = EventRecord {
        id: EventId(second),
        source: EventSource::Camera,
        start_us: at(second),
        from_us: at(second),
        to_us: at(second + 1),
        open: false,
        follows_standby: false,
        details: EventDetails { kind: kind.to_owned(), ..EventDetails::default() },
        cells: Vec::new(),
    };
    append(archive, &sub, Kind::Event(record.to_entry()), None).unwrap();
    record
}

fn started(archive: &Archive, second: u64, rule: EventRule) -> Tracker {
    let mut tracker = Tracker::open(archive.read_only(), site(), at(second));
    tracker.scan([(ledger(1).stream, rule)].into()).unwrap();
    tracker
}

fn owed(archive: &Archive, tracker: &Tracker) -> Vec<u64> {
    let seq = |number| archive.seq_of(&ledger(1), SegmentNumber(number)).unwrap();
    let is_owed =
        |number: &u64| seq(*number).is_some_and(|seq| tracker.owed.entries.of(&ledger(1)).contains(seq.0));
    (0..2 * SEGMENTS).filter(is_owed).collect()
}

fn record_more(archive: &Archive, tracker: &mut Tracker, number: u64) {
    record(archive, &ledger(1), number);
    tracker
        .add_segment(&ledger(1), archive.seq_of(&ledger(1), SegmentNumber(number)).unwrap().unwrap())
        .unwrap();
}

#[test]
fn the_same_is_owed_for_an_event_when_it_arrives_and_after_a_restart() {
    let dir = tempfile::tempdir().unwrap();
    let archive = recorded(dir.path());
    let rule = EventRule {
        before: Duration::from_secs(8),
        after: Duration::from_secs(9),
        kinds: vec!["person".into()],
        is_posted: false,
    };
    let mut tracker = started(&archive, 0, rule.clone());
    for (kind, second) in [("person", 21), ("motion", 51), ("person", 74)] {
        tracker.add_record("till-1", &add_event(&archive, kind, second)).unwrap();
    }
    tracker
        .add_record(
            "till-2",
            &EventRecord { from_us: at(51), to_us: at(52), ..add_event(&archive, "person", 21) },
        )
        .unwrap();
    assert_eq!(owed(&archive, &tracker), [1, 2, 3, 7]);
    (8..10).for_each(|number| record_more(&archive, &mut tracker, number));
    assert_eq!(owed(&archive, &tracker), [1, 2, 3, 7, 8]);
    assert_eq!(owed(&archive, &started(&archive, 100, rule)), [1, 2, 3, 7, 8]);
}

#[test]
fn what_was_recorded_without_a_detector_stays_owed_after_a_crash() {
    let dir = tempfile::tempdir().unwrap();
    let (archive, stream) = (recorded(dir.path()), ledger(1).stream);
    let now = |second| Now { wall: at(second), monotonic: wire::clock::now() };
    let mut tracker = started(&archive, 0, EventRule::default());
    let steps =
        [(12, Detection::Fails), (22, Detection::Works), (25, Detection::NoVideo), (71, Detection::Fails)];
    for (second, detection) in steps {
        tracker.observe(&stream, detection, now(second)).unwrap();
    }
    record_more(&archive, &mut tracker, 8);
    assert_eq!(owed(&archive, &tracker), [1, 2, 7, 8]);
    assert_eq!(tracker.owed.without_detector().collect::<Vec<_>>(), [&stream]);
    tracker.save().unwrap();

    let mut tracker = started(&archive, 88, EventRule::default());
    record_more(&archive, &mut tracker, 9);
    assert_eq!((owed(&archive, &tracker), tracker.owed.without_detector().count()), (vec![1, 2, 7, 8], 0));
}

#[test]
fn a_camera_whose_events_are_posted_needs_no_detector() {
    let dir = tempfile::tempdir().unwrap();
    let archive = recorded(dir.path());
    let mut tracker = started(&archive, 0, EventRule { is_posted: true, ..EventRule::default() });
    tracker.observe(&ledger(1).stream, Detection::Fails, Now { wall: at(71), ..Now::read() }).unwrap();
    assert_eq!((owed(&archive, &tracker), tracker.owed.without_detector().count()), (vec![], 0));
}

#[test]
fn an_event_owes_the_keyframe_of_its_footage_even_if_that_is_entered_later() {
    let dir = tempfile::tempdir().unwrap();
    let archive = Archive::open(dir.path()).unwrap();
    open_ledger(&archive, &ledger(1));
    let rule = EventRule { before: Duration::ZERO, after: Duration::ZERO, ..EventRule::default() };
    let mut tracker = started(&archive, 0, rule.clone());
    tracker.add_record("till-1", &add_event(&archive, "person", 160)).unwrap();
    record_rare_keyframes(&archive, &ledger(1));
    for number in 0..6 {
        let seq = archive.seq_of(&ledger(1), SegmentNumber(number)).unwrap().unwrap();
        tracker.add_segment(&ledger(1), seq).unwrap();
    }
    assert_eq!(owed(&archive, &tracker), [3, 4, 5]);
    assert_eq!(owed(&archive, &started(&archive, 200, rule)), [3, 4, 5]);
}
