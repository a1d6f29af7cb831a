use super::*;

const BASE_S: i64 = 1_800_000_000;

fn at(second: i64) -> UnixMicros {
    UnixMicros((BASE_S + second) * 1_000_000)
}

fn tracker() -> (Tracker, impl Fn(i64) -> Now) {
    let began = wire::clock::now();
    let now =
        move |second: i64| Now { wall: at(second), instant: began + Duration::from_secs(second as u64) };
    (Tracker::new(EventSource::Camera, u64::MAX), now)
}

fn seen(key: &str, from: i64, to: i64, open: bool) -> Observation {
    let details = EventDetails { kind: kinds::MOTION.to_owned(), ..EventDetails::default() };
    let key = (!key.is_empty()).then(|| key.to_owned());
    Observation { key, details, from: at(from), to: at(to), open, cells: None }
}

fn stretches(records: &[EventRecord]) -> Vec<(i64, i64, bool)> {
    records.iter().for_each(|record| record.check().unwrap());
    let second = |at: UnixMicros| at.0 / 1_000_000 - BASE_S;
    records.iter().map(|record| (second(record.from_us), second(record.to_us), record.open)).collect()
}

fn column(column: i64) -> Cells {
    let mut cells = Cells::default();
    cells.insert(column as usize, 0);
    cells
}

#[test]
fn an_event_is_written_at_once_then_every_ten_seconds_then_at_its_end() {
    let (mut tracker, now) = tracker();
    let mut records = Vec::new();
    for second in 0..14 {
        let moved = Observation { cells: Some(column(second)), ..seen("a", second, second + 1, true) };
        records.extend(tracker.observe(moved, now(second + 1)).unwrap());
        records.extend(tracker.tick(now(second + 1)));
    }
    records.extend(tracker.observe(seen("a", 18, 14, false), now(18)).unwrap());
    assert_eq!(stretches(&records), [(0, 1, true), (1, 11, true), (11, 14, false)]);
    assert!(records.iter().all(|record| (record.id, record.start_us) == (records[0].id, at(0))));
    let cells: Vec<_> = records.iter().flat_map(|record| record.cells.clone()).collect();
    assert_eq!(cells, (0..14).map(column).collect::<Vec<_>>());
    assert_eq!(tracker.next_tick(), None);
    let next = tracker.observe(seen("a", 20, 20, true), now(20)).unwrap();
    assert_ne!(next[0].id, records[0].id);
}

#[test]
fn an_event_goes_on_until_it_is_ended() {
    let (mut tracker, now) = tracker();
    let mut covered = seen("a", 0, 0, true);
    (covered.details.kind, covered.details.label) = (kinds::TAMPER.to_owned(), Some("covered".to_owned()));
    tracker.observe(covered, now(0)).unwrap();
    assert_eq!(tracker.tamper().as_deref(), Some("covered"));
    assert_eq!(tracker.tick(now(9)), []);
    assert_eq!(stretches(&tracker.tick(now(10))), [(0, 10, true)]);
    assert_eq!(stretches(&tracker.tick(now(100))), [(10, 70, true), (70, 100, true)]);
    assert!(tracker.observe(seen("a", 101, 101, false), now(101)).unwrap_err().contains("`tamper`"));
    assert_eq!(stretches(&tracker.end_all(now(104))), [(100, 104, false)]);
    assert_eq!(tracker.tamper(), None);
}

#[test]
fn a_flood_is_refused_but_what_is_open_can_end() {
    let (mut tracker, now) = tracker();
    for key in 0..OPEN_EVENTS_MAX {
        tracker.observe(seen(&key.to_string(), 0, 0, true), now(0)).unwrap();
    }
    assert!(tracker.observe(seen("more", 0, 0, true), now(0)).unwrap_err().contains("open already"));
    for _ in OPEN_EVENTS_MAX..EVENTS_A_MINUTE_MAX {
        tracker.observe(seen("", 0, 1, false), now(1)).unwrap();
    }
    assert!(tracker.observe(seen("", 0, 1, false), now(59)).unwrap_err().contains("in a minute"));
    assert_eq!(stretches(&tracker.observe(seen("0", 59, 59, false), now(59)).unwrap()), [(0, 59, false)]);
    assert_eq!(tracker.observe(seen("", 60, 60, false), now(60)).unwrap().len(), 1);
}

#[test]
fn wrong_times_are_refused_and_a_clock_step_is_no_event() {
    let (mut tracker, now) = tracker();
    for (from, to) in [(5, 4), (0, 61), (-3601, 0)] {
        assert!(tracker.observe(seen("", from, to, false), now(0)).is_err(), "{from} to {to}");
    }
    tracker.observe(seen("a", 0, 1, true), now(1)).unwrap();
    let later = 100_000_000;
    let stepped = Now { wall: at(later), ..now(2) };
    let records = tracker.observe(seen("a", later, later, true), stepped).unwrap();
    assert_eq!(stretches(&records), [(1, 1, false), (later, later, true)]);
}

#[test]
fn only_the_events_just_after_a_standbys_last_picture_say_that_they_follow_it() {
    let (mut tracker, now) = tracker();
    tracker.follow_standby(at(10));
    let follows =
        |second| tracker.observe(seen("", second, second, false), now(20)).unwrap()[0].follows_standby;
    assert_eq!([9, 10, 11, 12].map(follows), [false, true, true, false]);
}
