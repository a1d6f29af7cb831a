use archive::fixtures::{ledger, open_ledger, site};
use archive::unfinished::NoUnfinishedSegments;
use bytes::Bytes;
use media::{ArrivalTime, VideoCodec, VideoFrame, VideoTrack};
use timeline::coverage::{SpanKind, totals};
use timeline::{TimelineContext, timeline};
use wire::proto::entry::Kind;
use wire::{Seq, TimeRange};

use super::writing::DETAIL_BYTES_MAX;
use super::*;
use crate::recording::camera::CameraFailureKind;

fn recorder(dir: &std::path::Path, now: ArrivalTime) -> (Archive, Recorder) {
    let archive = Archive::open(dir).unwrap();
    open_ledger(&archive, &ledger(1));
    let context = RecorderContext {
        site: site(),
        is_standby: false,
        ledger: ledger(1),
        archive: archive.clone(),
        live: Arc::default(),
        status: Arc::default(),
    };
    let second = Duration::from_secs(1);
    let config = SegmenterConfig { segment: second, fragment: second, first_segment: second };
    (archive, Recorder::new(context, config, RecorderState::first(SegmentNumber(0), now)))
}

#[test]
fn oversized_camera_messages_are_dropped_and_noted() {
    let dir = tempfile::tempdir().unwrap();
    let (archive, mut recorder) = recorder(dir.path(), ArrivalTime { wall: UnixMicros(0), boot_us: 0 });
    let arrival = ArrivalTime { wall: UnixMicros(5), boot_us: 5 };
    for bytes in [METADATA_BYTES_MAX, METADATA_BYTES_MAX + 1] {
        let body = Bytes::from(vec![b'x'; bytes]);
        recorder.handle_camera_event(CameraEvent::Metadata {
            arrival,
            content_type: "application/xml",
            body,
        });
    }
    let detail = "é".repeat(2 << 20);
    recorder.handle_camera_event(CameraEvent::Down {
        cause: GapCause::CameraRefused,
        problem: CameraFailureKind::LogInRefused,
        detail,
    });
    recorder.enter_gap(UnixMicros(9));

    let kinds = archive.entries(&ledger(1), 0..9).unwrap();
    let bodies: Vec<_> = kinds
        .iter()
        .filter_map(|entry| match entry.kind()? {
            Kind::Event(event) => Some((event.content_type.as_str(), event.body.len())),
            _ => None,
        })
        .collect();
    assert_eq!(bodies[0], ("application/xml", METADATA_BYTES_MAX));
    assert_eq!(bodies[1].0, "text/plain");
    assert!(bodies[1].1 < 100);
    assert!(matches!(kinds[2].kind(), Some(Kind::Gap(gap)) if gap.detail.len() == DETAIL_BYTES_MAX));
    assert_eq!(archive.ledger(&ledger(1)).unwrap().next(), Seq(3));
}

const S: i64 = 1_000_000;

/// Records 6 s with a keyframe every second, and adjusts the clock after 2.5 s.
fn timeline_of_a_clock_set_by(by_us: i64) -> Vec<(i64, i64, String)> {
    const BOOTED: i64 = 1_750_000_000 * S;
    let dir = tempfile::tempdir().unwrap();
    let at = |tenths: i64| {
        let boot_us = 10 * S + tenths * 100_000;
        let by_us = if tenths >= 25 { by_us } else { 0 };
        ArrivalTime { wall: UnixMicros(BOOTED + boot_us + by_us), boot_us: boot_us.unsigned_abs() }
    };
    let (archive, mut recorder) = recorder(dir.path(), at(0));
    let video = VideoTrack {
        codec: VideoCodec::H264,
        sample_entry: Bytes::from_static(b"\0\0\0\x08avc1"),
        rfc6381: "avc1".into(),
        width: 16,
        height: 16,
    };
    recorder.handle_camera_event(CameraEvent::Connected {
        video,
        audio: None,
        new_session: true,
        source: None,
    });
    for tenths in 0..=60 {
        let key = tenths % 10 == 0;
        let data =
            Bytes::from(vec![0, 0, 0, 2, if key { 0x65 } else { 0x41 }, u8::try_from(tenths).unwrap()]);
        let (pts_90k, arrival) = (tenths * 9_000, at(tenths));
        let frame = VideoFrame { pts_90k, rtp: 0, key, data, arrival, sender_report: None };
        recorder.handle_camera_event(CameraEvent::Video(frame));
    }
    recorder.finish_segment();
    let began = BOOTED + 10 * S + by_us;
    assert_eq!(archive.ledger(&ledger(1)).unwrap().opened(), UnixMicros(began), "by the clock as it is now");
    let range = TimeRange::from_micros(began - S, began + 6 * S);
    let present = TimelineContext { now: UnixMicros(began + 7 * S), ..TimelineContext::default() };
    let shown =
        timeline(&archive, &NoUnfinishedSegments, (&site(), &ledger(1).stream), range, present).unwrap();
    assert!(totals(&shown.spans).unexplained.is_zero(), "{:#?}", shown.spans);
    let word = |what: &SpanKind| match what {
        SpanKind::Recorded { .. } => "recorded".to_owned(),
        SpanKind::Gap { cause, .. } => format!("{cause:?}"),
        other => format!("{other:?}"),
    };
    let mut summary: Vec<(i64, i64, String)> = Vec::new();
    for span in shown.spans {
        let (start, end, word) = (span.start.0 - began, span.end.0 - began, word(&span.what));
        match summary.last_mut() {
            Some(last) if last.2 == word => last.1 = end,
            _ => summary.push((start, end, word)),
        }
    }
    summary
}

#[test]
fn a_clock_step_leaves_no_unexplained_gap_and_hides_no_footage() {
    // Footage before the next keyframe has timestamps of the old clock.
    let expected = [(-S, 0, "NotScheduled"), (0, 3 * S, "Clock"), (3 * S, 6 * S, "recorded")];
    for by_us in [-7200 * S, 1200 * S] {
        let summary = timeline_of_a_clock_set_by(by_us);
        let summary: Vec<_> =
            summary.iter().map(|(start, end, word)| (*start, *end, word.as_str())).collect();
        assert_eq!(summary, expected, "set by {by_us} µs");
    }
    // Adjusted by less than the length of the recording: some of these times already have footage.
    let summary = timeline_of_a_clock_set_by(2 * S);
    let gap: Vec<_> = summary.iter().filter(|(_, _, word)| word == "Clock").collect();
    assert_eq!(gap, [&(S, 3 * S, "Clock".to_owned())], "{summary:?}");
}

#[test]
fn a_camera_that_falls_silent_is_named_as_the_reason_until_it_sends_again() {
    let dir = tempfile::tempdir().unwrap();
    let at = |tenths: i64| {
        let boot_us = 10 * S + tenths * 100_000;
        ArrivalTime { wall: UnixMicros(1_750_000_000 * S + boot_us), boot_us: boot_us.unsigned_abs() }
    };
    let (_archive, mut recorder) = recorder(dir.path(), at(0));
    let sample_entry = Bytes::from_static(b"\0\0\0\x08avc1");
    let video =
        VideoTrack { codec: VideoCodec::H264, sample_entry, rfc6381: "avc1".into(), width: 16, height: 16 };
    recorder.handle_camera_event(CameraEvent::Connected {
        video,
        audio: None,
        new_session: true,
        source: None,
    });
    let mut detail_after = |pictures: std::ops::Range<i64>, tick: i64| {
        for tenths in pictures {
            let (key, data) = (tenths % 10 == 0, Bytes::from_static(&[0, 0, 0, 2, 0x65, 0]));
            let (pts_90k, arrival) = (tenths * 9_000, at(tenths));
            let frame = VideoFrame { pts_90k, rtp: 0, key, data, arrival, sender_report: None };
            recorder.handle_camera_event(CameraEvent::Video(frame));
        }
        recorder.handle_tick(at(tick));
        let status = recorder.context.status.lock();
        assert_eq!(status.state, RecordingState::Recording);
        status.detail.clone()
    };
    assert_eq!(detail_after(0..25, 30), "");
    assert_eq!(detail_after(25..26, 50), "the camera has stopped sending pictures");
    assert_eq!(detail_after(60..85, 85), "");
}

#[test]
fn a_head_start_that_ran_out_of_memory_is_followed_by_a_gap_until_the_next_keyframe() {
    let now = arrival_now();
    let at = |tenths: i64| {
        let ago = Duration::from_millis(100 * (100 - tenths).unsigned_abs());
        ArrivalTime { wall: now.wall - ago, boot_us: now.boot_us - u64::try_from(ago.as_micros()).unwrap() }
    };
    let session = |tenths: std::ops::Range<i64>| {
        let sample_entry = Bytes::from_static(b"\0\0\0\x08avc1");
        let video = VideoTrack {
            codec: VideoCodec::H264,
            sample_entry,
            rfc6381: "avc1".into(),
            width: 16,
            height: 16,
        };
        let mut events = vec![CameraEvent::Connected { video, audio: None, new_session: true, source: None }];
        for tenth in tenths.clone() {
            let key = tenth % 10 == 0;
            let data = Bytes::from(vec![0, 0, 0, 2, if key { 0x65 } else { 0x41 }, 0]);
            let pts_90k = (tenth - tenths.start) * 9_000;
            let frame = VideoFrame { pts_90k, rtp: 0, key, data, arrival: at(tenth), sender_report: None };
            events.push(CameraEvent::Video(frame));
        }
        events
    };
    let dir = tempfile::tempdir().unwrap();
    let (archive, recorder) = recorder(dir.path(), at(0));
    let (camera, queue) = tokio::sync::mpsc::channel(64);
    session(67..90).into_iter().for_each(|event| camera.try_send(event).unwrap());
    drop(camera);
    recorder.run(CameraEvents { earlier: session(0..25), is_cut_short: true, queue }, StopReason::default);

    let tenths = |us: i64| (us - at(0).wall.0 + 50_000) / 100_000;
    let entries = archive.entries(&ledger(1), 0..99).unwrap();
    let spans = entries.iter().filter_map(|entry| match entry.kind()? {
        Kind::Segment(segment) => Some((tenths(segment.start_us), tenths(segment.end_us), None)),
        Kind::Gap(gap) => Some((tenths(gap.start_us), tenths(gap.end_us), Some(gap.cause()))),
        _ => None,
    });
    assert_eq!(
        Vec::from_iter(spans.take(5)),
        [(0, 10, None), (10, 20, None), (20, 24, None), (24, 70, Some(GapCause::HandOver)), (70, 80, None)]
    );
}

/// A camera with a keyframe at each full second of its timestamps. Times are in milliseconds.
struct Scene {
    archive: Archive,
    recorder: Recorder,
    frames: u32,
    _dir: tempfile::TempDir,
}

impl Scene {
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let (archive, recorder) = recorder(dir.path(), Self::at(0));
        let mut scene = Self { archive, recorder, frames: 0, _dir: dir };
        scene.connect();
        scene
    }

    fn at(ms: i64) -> ArrivalTime {
        ArrivalTime { wall: UnixMicros(1_750_000_000 * S + ms * 1000), boot_us: ms.unsigned_abs() * 1000 }
    }

    fn connect(&mut self) {
        let sample_entry = Bytes::from_static(b"\0\0\0\x08avc1");
        let video = VideoTrack {
            codec: VideoCodec::H264,
            sample_entry,
            rfc6381: "avc1".into(),
            width: 16,
            height: 16,
        };
        let connected = CameraEvent::Connected { video, audio: None, new_session: true, source: None };
        self.recorder.handle_camera_event(connected);
    }

    /// Sends a frame for every `step` of `taken`. `timing` returns its timestamp and arrival.
    fn send(&mut self, taken: std::ops::Range<i64>, step: usize, timing: impl Fn(i64) -> (i64, i64)) {
        for (stamp, arrived) in taken.step_by(step).map(timing) {
            let key = stamp % 1000 == 0;
            let data = Bytes::from(vec![0, 0, 0, 2, if key { 0x65 } else { 0x41 }, 0]);
            let arrival = Self::at(arrived);
            let frame = VideoFrame { pts_90k: stamp * 90, rtp: 0, key, data, arrival, sender_report: None };
            self.recorder.handle_camera_event(CameraEvent::Video(frame));
            self.frames += 1;
        }
    }

    fn send_live(&mut self, taken: std::ops::Range<i64>, step: usize) {
        self.send(taken, step, |ms| (ms, ms));
    }

    fn lose_packets(&mut self) {
        self.recorder.handle_camera_event(CameraEvent::FramesLost { detail: String::new() });
    }

    fn entered_gaps(&self) -> Vec<(i64, i64, GapCause)> {
        let ms = |us: i64| (us - Self::at(0).wall.0) / 1000;
        let entries = self.archive.entries(&ledger(1), 0..999).unwrap();
        Vec::from_iter(entries.iter().filter_map(|entry| match entry.kind()? {
            Kind::Gap(gap) => Some((ms(gap.start_us), ms(gap.end_us), gap.cause())),
            _ => None,
        }))
    }

    /// Ends the recording, checks that it has every frame, and returns its gaps.
    fn gaps(mut self) -> Vec<(i64, i64, GapCause)> {
        self.recorder.record_held_events();
        self.recorder.finish_segment();
        let entries = self.archive.entries(&ledger(1), 0..999).unwrap();
        let fragments = entries.iter().filter_map(|entry| entry.segment()).flat_map(|one| &one.fragments);
        assert_eq!(fragments.map(|fragment| fragment.video_frames).sum::<u32>(), self.frames);
        self.entered_gaps()
    }
}

#[test]
fn a_hole_becomes_a_gap_whatever_packets_and_timestamps_say() {
    for (has_loss, jump_ms) in [(true, 0), (false, 0), (false, 7_000_000), (false, -7_000_000)] {
        let mut scene = Scene::new();
        scene.send_live(0..2500, 100);
        for start in [10_000, 20_000] {
            if has_loss {
                scene.lose_packets();
            }
            scene.send(start..start + 2500, 100, |ms| (ms + jump_ms * start / 10_000, ms));
        }
        let expected = [(2400, 10_000, GapCause::LostPackets), (12_400, 20_000, GapCause::LostPackets)];
        assert_eq!(scene.gaps(), expected, "loss: {has_loss}, jump: {jump_ms} ms");
    }
}

#[test]
fn a_stall_is_a_gap_only_as_far_as_frames_are_missing() {
    for (waiting_until, expected) in [(10_000, None), (4500, Some((4400, 10_000, GapCause::LostPackets)))] {
        let mut scene = Scene::new();
        scene.send_live(0..2500, 100);
        scene.send(2500..waiting_until, 100, |ms| (ms, 9990));
        scene.send_live(10_000..12_000, 100);
        assert_eq!(scene.gaps(), Vec::from_iter(expected));
    }
}

#[test]
fn a_freeze_that_the_timestamps_leave_out_is_a_gap() {
    let mut scene = Scene::new();
    scene.send_live(0..2500, 100);
    scene.send(2500..6000, 100, |ms| (ms, ms + 8000));
    assert_eq!(scene.gaps(), [(2400, 10_500, GapCause::LostPackets)]);
}

#[test]
fn late_frames_that_catch_up_slowly_are_no_gap() {
    let mut scene = Scene::new();
    scene.send_live(0..2500, 100);
    scene.send(2500..17_500, 100, |ms| (ms, 5500 + (ms - 2500) * 4 / 5));
    assert_eq!(scene.gaps(), []);
}

#[test]
fn a_camera_that_slows_down_has_no_gap() {
    for step in [1000, 3000, 9000] {
        let mut scene = Scene::new();
        scene.send_live(0..2000, 100);
        scene.send_live(2000..47_000, step);
        scene.lose_packets();
        scene.send_live(47_000..49_000, 100);
        assert_eq!(scene.gaps(), [], "a frame in {step} ms");
    }
}

#[test]
fn the_first_slow_frame_waits_only_a_part_of_its_step() {
    let mut scene = Scene::new();
    scene.send_live(0..2100, 100);
    scene.send_live(5000..5001, 1);
    let mut written_at = |ms| {
        scene.recorder.handle_tick(Scene::at(ms));
        scene.recorder.context.status.lock().frames
    };
    assert_eq!([written_at(5700), written_at(5750)], [20, 21]);
}

#[test]
fn a_gap_is_entered_to_its_end_with_the_first_frame_after_it() {
    let mut scene = Scene::new();
    scene.send_live(0..1100, 100);
    let cause = GapCause::CameraDown;
    let down = CameraEvent::Down { cause, problem: CameraFailureKind::Down, detail: String::new() };
    scene.recorder.handle_camera_event(down);
    scene.recorder.handle_tick(Scene::at(61_000));
    scene.connect();
    scene.send_live(91_000..91_001, 1);
    assert_eq!(scene.entered_gaps(), [(1000, 61_000, cause), (61_000, 91_000, cause)]);
}

#[test]
fn frames_between_a_hole_and_the_next_keyframe_are_kept() {
    let mut scene = Scene::new();
    scene.send_live(0..2500, 100);
    scene.lose_packets();
    scene.send_live(10_300..12_000, 100);
    assert_eq!(scene.gaps(), [(2400, 10_300, GapCause::LostPackets)]);
}

#[test]
fn a_hole_is_blamed_on_the_disk_only_if_that_has_let_the_queue_run_full() {
    for (took_ms, cause, detail) in
        [(10, GapCause::LostPackets, ""), (2000, GapCause::DiskFailed, api::status::Disk::TOO_SLOW)]
    {
        let mut scene = Scene::new();
        scene.send_live(0..2500, 100);
        scene.recorder.note_full_queue(Duration::from_millis(took_ms));
        scene.lose_packets();
        scene.send_live(10_000..12_000, 100);
        assert_eq!(scene.archive.disk_status()[0].detail, detail);
        assert_eq!(scene.gaps(), [(2400, 10_000, cause)]);
    }
}
