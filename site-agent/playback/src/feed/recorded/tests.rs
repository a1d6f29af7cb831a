//! Replays of a real archive, with frames that carry their numbers. Every fourth is a keyframe.

#![allow(clippy::unwrap_used, reason = "a test's helpers panic like the test itself")]

use std::ops::Range;

use archive::Archive;
use archive::fixtures::site;
use archive::unfinished::NoUnfinishedSegments;
use wire::{OriginKind, StreamId};

use super::*;
use crate::tests::{FRAME_MS, at, frames_in, ledger, record};

const DAY_MS: i64 = 24 * 3600 * 1000;

struct Camera {
    archive: Archive,
    stream: StreamId,
    _dir: tempfile::TempDir,
}

impl Camera {
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        Self { archive: Archive::open(dir.path()).unwrap(), stream: "door/main".parse().unwrap(), _dir: dir }
    }

    fn record(&self, origin: u8, kind: OriginKind, frames: Range<u8>, later_ms: i64) {
        record(&self.archive, &ledger(&self.stream, origin, kind), frames, |n| n * FRAME_MS + later_ms);
    }

    /// Until the feed ends or waits.
    fn items(&self, feed: &mut RecordedFeed, now_ms: i64) -> Result<Vec<FeedItem>, PlaybackError> {
        let (site, mut all) = (site(), Vec::new());
        let footage = StreamFootage::new(&self.archive, &NoUnfinishedSegments, &site, &self.stream);
        for _ in 0..100 {
            let Progress::Items(items) = feed.advance(&footage, at(now_ms))? else { return Ok(all) };
            all.extend(items);
            if let Some(FeedItem::End(_)) = all.last() {
                return Ok(all);
            }
        }
        panic!("it takes too many steps");
    }

    /// Consecutive frames as `FIRST-LAST`; `|` is a start, and `.` the end.
    fn play(&self, feed: &mut RecordedFeed, now_ms: i64) -> String {
        let items = self.items(feed, now_ms).unwrap();
        let number = |item: &FeedItem| match item {
            FeedItem::Video(frame) => Some(frames_in(&frame.data)[0]),
            _ => None,
        };
        let runs = items.chunk_by(|one, next| number(one).is_some_and(|one| Some(one + 1) == number(next)));
        let text = |run: &[FeedItem]| match &run[0] {
            FeedItem::Start(_) => "|".to_owned(),
            FeedItem::End(_) => ".".to_owned(),
            first => format!("{}-{}", number(first).unwrap(), number(run.last().unwrap()).unwrap()),
        };
        runs.map(text).collect()
    }
}

fn range(from_ms: i64, to_ms: i64) -> RecordedFeed {
    RecordedFeed::new(at(from_ms), Some(at(to_ms)))
}

#[test]
fn a_range_is_played_from_the_keyframe_before_it_with_the_times_of_recording() {
    let camera = Camera::new();
    camera.record(1, OriginKind::Recorder, 0..40, 0);
    assert_eq!(camera.play(&mut range(7 * FRAME_MS, 31 * FRAME_MS), DAY_MS), "|4-30.");
    for item in camera.items(&mut range(0, DAY_MS), 2 * DAY_MS).unwrap() {
        let FeedItem::Video(frame) = item else { continue };
        let number = i64::from(frames_in(&frame.data)[0]);
        assert_eq!((frame.recorded, frame.key), (at(number * FRAME_MS), number % 4 == 0));
    }
}

#[test]
fn gaps_of_years_are_skipped_in_a_few_steps() {
    let camera = Camera::new();
    camera.record(1, OriginKind::Recorder, 0..12, 0);
    camera.record(2, OriginKind::Recorder, 20..32, 400 * DAY_MS);
    let mut feed = RecordedFeed::new(UnixMicros(0), Some(at(450 * DAY_MS)));
    assert_eq!(camera.play(&mut feed, 500 * DAY_MS), "|0-11|20-31.");
}

#[test]
fn no_frame_is_lost_or_repeated_where_one_listing_ends() {
    let camera = Camera::new();
    camera.record(1, OriginKind::Recorder, 0..40, 0);
    let window_ms = i64::try_from(WINDOW.as_millis()).unwrap();
    for edge_ms in (0..4000).step_by(125) {
        assert_eq!(camera.play(&mut range(edge_ms - window_ms, 20_000), DAY_MS), "|0-39.", "{edge_ms} ms");
    }
}

#[test]
fn a_partner_or_a_card_fills_a_gap_without_repeating_a_frame() {
    for kind in [OriginKind::Partner, OriginKind::Card] {
        let camera = Camera::new();
        camera.record(1, OriginKind::Recorder, 0..15, 0);
        camera.record(2, OriginKind::Recorder, 28..40, 0);
        camera.record(3, kind, 0..40, 0);
        assert_eq!(camera.play(&mut range(0, 20_000), DAY_MS), "|0-11|12-27|28-39.", "{kind:?}");
    }
}

#[test]
fn without_an_end_it_follows_the_recording() {
    let (camera, mut feed) = (Camera::new(), RecordedFeed::new(at(0), None));
    assert_eq!(camera.play(&mut feed, 0), "");
    camera.record(1, OriginKind::Recorder, 0..12, 0);
    assert_eq!(camera.play(&mut feed, 3000), "|0-11");
    assert_eq!(camera.play(&mut feed, DAY_MS), "");
    // It reaches this archive later than it was recorded.
    camera.record(2, OriginKind::Recorder, 12..20, DAY_MS - 20_000);
    assert_eq!(camera.play(&mut feed, DAY_MS + 1000), "|12-19");
}

#[test]
fn a_range_without_footage_is_an_error() {
    let camera = Camera::new();
    camera.record(1, OriginKind::Recorder, 0..12, 0);
    let open = |from_ms| RecordedFeed::new(at(from_ms), None);
    for mut feed in [range(-DAY_MS, -1000), range(5000, 9000), open(5000), open(2 * DAY_MS)] {
        let error = camera.items(&mut feed, DAY_MS).unwrap_err();
        assert!(matches!(error, PlaybackError::NothingRecorded(_)), "{error}");
    }
}
