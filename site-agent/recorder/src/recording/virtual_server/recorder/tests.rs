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
