//! Exports and playlists of a real archive, with frames that carry their numbers.

#![allow(clippy::unwrap_used, reason = "a test's helpers panic like the test itself")]

use std::ops::Range;
use std::time::Duration;

use api::footage::LengthQuery;
use archive::fixtures::{append, open_ledger, site};
use archive::unfinished::NoUnfinishedSegments;
use archive::{Archive, OpenSegment};
use bytes::Bytes;
use media::proof::{OtherSource, Report, verify_export};
use media::{ArrivalTime, Segmenter, SegmenterConfig, SegmenterOutput, VideoCodec, VideoFrame, VideoTrack};
use wire::proto::Segment;
use wire::proto::entry::Kind;
use wire::{LedgerId, OriginId, OriginKind, SegmentNumber, StreamId, TimeRange, UnixMicros};

use crate::StreamFootage;
use crate::export::export_range;
use crate::hls::{GrowingPlaylists, Player, StoredSegment, playlist};

pub(crate) const FRAME_MS: i64 = 250;
const TIME_ERROR_US: u32 = 400_000;
/// No word, since a proof has sentences.
const MARK: &[u8] = b"fr4me";

pub(crate) fn at(ms: i64) -> UnixMicros {
    UnixMicros(1_700_000_000_000_000 + ms * 1000)
}

/// A fragment has two frames, a keyframe interval four, and a segment eight.
pub(crate) fn record(
    archive: &Archive,
    ledger: &LedgerId,
    frames: Range<u8>,
    arrival_ms: impl Fn(i64) -> i64,
) -> Vec<Segment> {
    let files = segments(ledger, frames, (FRAME_MS, 4), arrival_ms);
    files.into_iter().map(|(parts, entry)| commit(archive, ledger, &parts, entry)).collect()
}

/// Returns the parts and the entry of each segment. Numbers that are skipped are a hole.
pub(crate) fn segments(
    ledger: &LedgerId,
    frames: impl Iterator<Item = u8>,
    (frame_ms, frames_per_keyframe): (i64, u8),
    arrival_ms: impl Fn(i64) -> i64,
) -> Vec<(Vec<Bytes>, Segment)> {
    let (segment, fragment) = (Duration::from_secs(2), Duration::from_millis(500));
    let config = SegmenterConfig { segment, fragment, first_segment: segment };
    let mut segmenter = Segmenter::new(ledger.clone(), config, TIME_ERROR_US);
    let sample_entry = Bytes::from_static(b"\0\0\0\x08avc1");
    let track =
        VideoTrack { codec: VideoCodec::H264, sample_entry, rfc6381: "avc1".into(), width: 16, height: 16 };
    let mut outputs = segmenter.connected(track, None);
    let mut last = None;
    for number in frames {
        if last.replace(number).is_some_and(|last| last + 1 != number) {
            segmenter.hole();
        }
        let wall = at(arrival_ms(number.into()));
        let key = number.is_multiple_of(frames_per_keyframe);
        outputs.extend(segmenter.video(VideoFrame {
            pts_90k: i64::from(number) * frame_ms * 90,
            rtp: 0,
            key,
            data: [&[0, 0, 0, 7, if key { 0x65 } else { 0x41 }], MARK, &[number]].concat().into(),
            arrival: ArrivalTime { wall, boot_us: wall.0.unsigned_abs() },
            sender_report: None,
        }));
    }
    outputs.extend(segmenter.cut());
    let mut parts = Vec::new();
    let mut segments = Vec::new();
    for output in outputs {
        match output {
            SegmenterOutput::Part(part) => parts.push(part.data),
            SegmenterOutput::Closed(entry) => segments.push((std::mem::take(&mut parts), *entry)),
        }
    }
    segments
}

pub(crate) fn commit(archive: &Archive, ledger: &LedgerId, parts: &[Bytes], entry: Segment) -> Segment {
    if archive.ledger(ledger).is_none() {
        open_ledger(archive, ledger);
    }
    let mut file = OpenSegment::create(archive.dir(), ledger, SegmentNumber(entry.number)).unwrap();
    parts.iter().for_each(|part| file.append(part).unwrap());
    append(archive, ledger, Kind::Segment(entry.clone()), Some(file.close())).unwrap();
    entry
}

pub(crate) fn frames_in(mp4: &[u8]) -> Vec<u8> {
    mp4.windows(MARK.len() + 1).filter_map(|bytes| bytes.strip_prefix(MARK)?.first().copied()).collect()
}

pub(crate) fn exported(archive: &Archive, stream: &StreamId, range: TimeRange) -> (Vec<u8>, Report) {
    let (site, mut file) = (site(), Vec::new());
    export_range(&StreamFootage::new(archive, &NoUnfinishedSegments, &site, stream), range, &mut file)
        .unwrap();
    let report = verify_export(file.as_slice());
    assert!(report.ok, "{stream}: {:?}", report.problems);
    (frames_in(&file), report)
}

/// Follows the playlist as a player does.
pub(crate) fn played(archive: &Archive, stream: &StreamId, range: TimeRange) -> (Vec<u8>, String) {
    let site = site();
    let footage = StreamFootage::new(archive, &NoUnfinishedSegments, &site, stream);
    let player = Player { caller: String::new(), query: String::new(), is_vlc: false };
    let text = playlist(&footage, &GrowingPlaylists::default(), range, &player, at(1_000_000)).unwrap();
    let mut frames = Vec::new();
    for address in text.lines().filter_map(|line| line.strip_prefix("segments/")) {
        let (path, query) = address.split_once(".m4s?").unwrap();
        let (origin, number) = path.split_once('/').unwrap();
        let value = |name: &str| query.split('&').find_map(|pair| pair.strip_prefix(name)).unwrap();
        let start_us = value("start_us=").parse().ok();
        let wanted = LengthQuery { fragments: value("fragments=").parse().ok(), ..LengthQuery::default() };
        let number = SegmentNumber(number.parse().unwrap());
        let stored = StoredSegment::find(&footage, origin.parse().unwrap(), number, start_us).unwrap();
        frames.extend(frames_in(&stored.media_segment(start_us, &wanted, true).unwrap().data));
    }
    (frames, text)
}

#[test]
fn frames_that_arrive_at_once_are_all_exported_and_played() {
    let dir = tempfile::tempdir().unwrap();
    let archive = Archive::open(dir.path()).unwrap();
    let (all, mut places) = (Vec::from_iter(0..40), std::collections::BTreeSet::new());
    let stalls =
        [(0, 20), (8, 13), (10, 15), (12, 16), (12, 21), (8, 16), (6, 26), (8, 24), (20, 39), (36, 39)];
    for (first, last) in stalls {
        let stream: StreamId = format!("from-{first}-to-{last}/main").parse().unwrap();
        let ledger = LedgerId { origin: OriginId([1; 16]), stream: stream.clone() };
        let arrival = |frame| FRAME_MS * if (first..last).contains(&frame) { last } else { frame };
        for segment in record(&archive, &ledger, 0..40, arrival) {
            let starts = segment.fragments.iter().map(|fragment| fragment.start_us);
            let times: Vec<_> = starts.chain([segment.end_us]).collect();
            places.extend(
                times
                    .windows(2)
                    .filter(|pair| pair[0] == pair[1])
                    .map(|pair| (pair[0] == segment.start_us, pair[0] == segment.end_us)),
            );
        }
        for from in [at(-1000), at(arrival(0))] {
            let range = TimeRange::new(from, at(20_000));
            assert_eq!(exported(&archive, &stream, range).0, all, "export of {stream}");
            assert_eq!(played(&archive, &stream, range).0, all, "playlist of {stream}");
        }
    }
    assert_eq!(places.len(), 4, "at a segment's start, middle and end, and as all of it: {places:?}");
}

pub(crate) fn ledger(stream: &StreamId, origin: u8, kind: OriginKind) -> LedgerId {
    LedgerId { origin: OriginId([origin; 16]).with_kind(kind), stream: stream.clone() }
}

#[test]
fn no_frame_is_lost_where_a_partner_or_a_card_fills_a_gap() {
    let dir = tempfile::tempdir().unwrap();
    let archive = Archive::open(dir.path()).unwrap();
    let mut cases = 0;
    for (kind, source, time_error_us) in [
        (OriginKind::Partner, OtherSource::Partner, None),
        (OriginKind::Card, OtherSource::Card, Some(TIME_ERROR_US)),
    ] {
        // The other's segments begin at every eighth frame.
        for gap in [12..20, 14..24, 15..28, 16..24, 17..32] {
            for ahead_ms in [-900, -3, 3, 900] {
                cases += 1;
                let stream: StreamId = format!("case-{cases}/main").parse().unwrap();
                for (origin, frames) in [(1, 0..gap.start), (2, gap.end..40)] {
                    record(&archive, &ledger(&stream, origin, OriginKind::Recorder), frames, |n| {
                        n * FRAME_MS
                    });
                }
                record(&archive, &ledger(&stream, 3, kind), 0..40, |n| n * FRAME_MS + ahead_ms);
                let (mut frames, report) =
                    exported(&archive, &stream, TimeRange::new(at(0), at(39 * FRAME_MS)));
                frames.sort_unstable();
                frames.dedup();
                assert_eq!(frames, Vec::from_iter(0..40), "{kind:?}, {gap:?}, {ahead_ms} ms");
                assert_eq!(report.gaps, []);
                let sources: Vec<_> =
                    report.sources.iter().map(|one| (one.source, one.time_error_us)).collect();
                assert_eq!(sources, [(source, time_error_us)]);
            }
        }
    }
}

#[test]
fn footage_from_a_card_is_marked_with_its_time_error() {
    let dir = tempfile::tempdir().unwrap();
    let (archive, stream) = (Archive::open(dir.path()).unwrap(), "door/main".parse().unwrap());
    record(&archive, &ledger(&stream, 1, OriginKind::Recorder), 0..9, |n| n * FRAME_MS);
    record(&archive, &ledger(&stream, 2, OriginKind::Card), 8..16, |n| n * FRAME_MS);
    let range = TimeRange::new(at(0), at(5000));
    let (_, text) = played(&archive, &stream, range);
    let count = |words: &str| text.matches(words).count();
    assert_eq!((count(",card until"), count("X-TIME-ERROR-US=400000")), (1, 1), "{text}");
    assert_eq!(
        exported(&archive, &stream, range).1.sources[0].to_string(),
        "2023-11-14T22:13:22.000000Z to 2023-11-14T22:13:23.750000Z: from the camera's card, times within 0.4 s"
    );
}
