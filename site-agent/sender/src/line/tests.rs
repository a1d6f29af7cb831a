//! The admission of a shop's streams, second by second. Rates are in tenths of a Mbit/s.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use wire::{LedgerId, OriginId, SegmentNumber, UnixMicros};

use super::admission::{Admission, Conditions, RecordedPart};

const SECOND: Duration = Duration::from_secs(1);
const BOTH: &[(&str, usize)] = &[("main", 40), ("sub", 4)];

/// Eight cameras with staggered segments of ten seconds. Camera 3 has the highest priority.
struct Shop {
    admission: Admission,
    conditions: Conditions,
    streams: Vec<(LedgerId, usize)>,
    event_at: &'static str,
    lacks_keyframes: bool,
    began: Instant,
    second: u32,
    /// The next part of each ledger whose open segment is live.
    live: BTreeMap<LedgerId, u32>,
}

impl Shop {
    fn new(streams: &[(&str, usize)], capacity: f64) -> Self {
        let ledger = |camera, name| LedgerId {
            origin: OriginId([1; 16]),
            stream: format!("cam-{camera}/{name}").parse().unwrap(),
        };
        let mut shop = Self {
            admission: Admission::default(),
            conditions: Conditions { capacity: Some(capacity), is_late: true, ..Conditions::default() },
            streams: (1..=8)
                .flat_map(|camera| streams.iter().map(move |&(name, rate)| (ledger(camera, name), rate)))
                .collect(),
            event_at: "",
            lacks_keyframes: false,
            began: wire::clock::now(),
            second: 0,
            live: BTreeMap::new(),
        };
        shop.run(30);
        shop.conditions.is_late = false;
        shop
    }

    /// Returns the seconds that went live of each stream, and checks that no segment goes in part.
    fn run(&mut self, seconds: u32) -> BTreeMap<String, u32> {
        let mut sent = BTreeMap::new();
        for _ in 0..seconds {
            self.second += 1;
            let now = self.began + SECOND * self.second;
            self.admission.set_conditions(now, self.conditions.clone());
            for (place, (ledger, bytes)) in (0..).zip(&self.streams) {
                let Some(age) = self.second.checked_sub(1 + place * 7 % 10) else { continue };
                let segment = SegmentNumber((age / 10).into());
                let number = age % 10;
                let priority = if ledger.stream.camera() == "cam-3" { 200 } else { 100 };
                let has_event = ledger.stream.camera() == self.event_at;
                let end = UnixMicros(0) + SECOND * self.second;
                let part = RecordedPart {
                    number,
                    bytes: *bytes,
                    end,
                    priority,
                    is_continuous: true,
                    has_event,
                    continues: self.lacks_keyframes,
                };
                self.admission.observe(now, ledger, part);
                let first = if self.admission.reconsider(now, ledger, segment) { 0 } else { number };
                for part in first..=number {
                    let expected = self.live.remove(ledger).unwrap_or(0) % 10;
                    if self.admission.admit(now, ledger, segment, part) {
                        assert_eq!(part, expected, "{ledger} has a hole");
                        assert!(!self.admission.admit(now, ledger, segment, part), "admitted twice");
                        self.live.insert(ledger.clone(), part + 1);
                        *sent.entry(ledger.stream.to_string()).or_default() += 1;
                    } else {
                        assert_eq!(expected, 0, "{ledger} breaks off");
                    }
                }
            }
        }
        sent
    }

    /// The cameras whose main streams are live once a change has settled, beside all sub streams.
    fn mains(&mut self) -> Vec<String> {
        self.run(20);
        let sent = self.run(30);
        assert!(sent.values().all(|seconds| *seconds == 30), "{sent:?}");
        assert_eq!(sent.keys().filter(|name| name.ends_with("/sub")).count(), 8);
        sent.keys().filter_map(|name| name.strip_suffix("/main")).map(str::to_owned).collect()
    }

    fn fit(&self) -> [usize; 3] {
        let fit = self.admission.fit(self.conditions.capacity);
        [fit.cameras, fit.live, fit.in_full]
    }
}

#[test]
fn all_sub_streams_and_the_main_streams_that_fit_follow_the_line() {
    let mut shop = Shop::new(BOTH, 94.0);
    assert_eq!(shop.mains(), ["cam-3"]);
    assert_eq!(shop.fit(), [8, 8, 1]);
    shop.conditions.capacity = Some(188.0);
    assert_eq!(shop.mains(), ["cam-1", "cam-2", "cam-3"]);
    shop.conditions.capacity = Some(470.0);
    assert_eq!(shop.mains().len(), 8);
}

#[test]
fn a_low_measurement_holds_nothing_back_while_all_arrives_in_time() {
    let mut shop = Shop::new(BOTH, 470.0);
    shop.conditions.capacity = Some(50.0);
    assert_eq!(shop.mains().len(), 8);
    assert_eq!(shop.fit(), [8; 3]);
}

#[test]
fn requests_come_before_events_and_events_before_priorities() {
    let mut shop = Shop::new(BOTH, 94.0);
    shop.event_at = "cam-7";
    assert!(shop.run(1)["cam-7/main"] > 1, "the open segment goes at once, from its beginning");
    assert_eq!(shop.mains(), ["cam-7"]);
    shop.conditions.for_backlog = f64::INFINITY;
    assert_eq!(shop.mains(), ["cam-7"]);
    shop.conditions.for_requests = f64::INFINITY;
    assert!(shop.mains().is_empty());
    assert_eq!(shop.fit(), [8, 8, 1], "the line is no worse for that");
    shop.event_at = "";
    shop.conditions.for_requests = 0.0;
    assert!(shop.mains().is_empty());
    shop.conditions.for_backlog = 10.0;
    assert_eq!(shop.mains(), ["cam-3"], "backlog under a limit displaces only what it can use");
}

#[test]
fn a_main_stream_that_is_behind_begins_no_further_segment() {
    let mut shop = Shop::new(BOTH, 94.0);
    shop.conditions.behind = shop.streams.iter().map(|(ledger, _)| ledger.clone()).collect();
    assert!(shop.mains().is_empty());
}

#[test]
fn cameras_take_equal_turns_where_not_one_stream_of_each_fits() {
    for (streams, capacity, at_once) in [(BOTH, 19.0, 4), (&BOTH[..1], 94.0, 2), (&BOTH[..1], 19.0, 1)] {
        let mut shop = Shop::new(streams, capacity);
        assert!((0..100).all(|_| shop.run(1).len() <= at_once));
        let sent = shop.run(1200);
        let least = *sent.values().min().unwrap();
        assert_eq!(sent.len(), 8, "{sent:?}");
        assert!(least as usize >= 1200 * at_once / 8 / 2, "{sent:?}");
        assert!(sent.values().all(|seconds| *seconds <= least + 20), "{sent:?}");
    }
}

#[test]
fn a_stream_joins_a_thin_line_only_at_a_keyframe() {
    let mut shop = Shop::new(BOTH, 94.0);
    assert_eq!(shop.mains(), ["cam-3"]);
    shop.lacks_keyframes = true;
    shop.conditions.capacity = Some(130.0);
    assert_eq!(shop.mains(), ["cam-3"]);
    shop.lacks_keyframes = false;
    assert_eq!(shop.mains().len(), 2);
}

#[test]
fn all_sub_streams_are_live_again_soon_after_a_shower() {
    let mut shop = Shop::new(BOTH, 94.0);
    shop.streams.iter_mut().for_each(|(_, rate)| *rate *= 10);
    shop.run(60);
    assert_eq!(shop.fit(), [8, 2, 0]);
    shop.streams.iter_mut().for_each(|(_, rate)| *rate /= 10);
    // One segment may end with the rain, the next shows the rate, and the third is admitted.
    shop.run(25);
    let sent = shop.run(10);
    assert_eq!(sent.iter().filter(|(name, seconds)| name.ends_with("/sub") && **seconds == 10).count(), 8);
}
