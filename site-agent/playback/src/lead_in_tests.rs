//! Exports and playlists of segments that continue others. A frame's number is its second, and every hundredth is a keyframe.

#![allow(clippy::unwrap_used, reason = "a test's helpers panic like the test itself")]

use std::ops::Range;

use archive::fixtures::{ledger, site};
use archive::unfinished::NoUnfinishedSegments;
use archive::{Archive, ArchiveChange};
use bytes::Bytes;
use tempfile::TempDir;
use wire::proto::{GapCause, Segment, SegmentName};
use wire::signing::testing::Installation;
use wire::{LedgerId, OriginKind, TimeRange};

use crate::StreamFootage;
use crate::export::export_range;
use crate::tests::{at, commit, exported, frames_in, played, segments};

/// An archive that signs, since a signed proof is checked more strictly.
struct Machine {
    archive: Archive,
    _dir: TempDir,
}

fn seconds(range: Range<i64>) -> TimeRange {
    TimeRange::new(at(range.start * 1000), at(range.end * 1000))
}

/// A segment lasts 22 s unless a keyframe or a hole ends it.
fn files(ledger: &LedgerId, frames: impl Iterator<Item = u8>) -> Vec<(Vec<Bytes>, Segment)> {
    segments(ledger, frames, (1000, 100), |frame| frame * 1000)
}

impl Machine {
    fn with(files: Vec<(Vec<Bytes>, Segment)>) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let archive = Archive::open(dir.path()).unwrap();
        archive.set_signer(Installation::new().site(site().as_str()).signer.clone());
        for (parts, entry) in files {
            commit(&archive, &ledger(1), &parts, entry);
        }
        Self { archive, _dir: dir }
    }

    /// Returns the frames of a range, which its export and its playlist must agree on.
    fn frames(&self, range: Range<i64>) -> Vec<u8> {
        let (frames, _) = exported(&self.archive, &ledger(1).stream, seconds(range.clone()));
        assert_eq!(played(&self.archive, &ledger(1).stream, seconds(range)).0, frames, "the playlist");
        frames
    }
}

#[test]
fn footage_begins_at_its_keyframe_in_an_earlier_segment() {
    let machine = Machine::with(files(&ledger(1), 0..160));
    assert_eq!(machine.frames(70..75), Vec::from_iter(0..75));
    assert_eq!(machine.frames(10..130), Vec::from_iter(0..130));
    assert_eq!(machine.frames(150..155), Vec::from_iter(100..155));
}

#[test]
fn frames_after_a_hole_are_decoded_from_those_before_it() {
    let machine = Machine::with(files(&ledger(1), (0..30).chain(38..80)));
    for start in [10, 33, 70] {
        assert_eq!(machine.frames(start..75), Vec::from_iter((0..30).chain(38..75)), "from {start} s");
    }
}

#[test]
fn a_recovered_segment_continues_the_run_that_recorded_it() {
    let mut files = files(&ledger(1), 0..60);
    let (parts, last) = files.pop().unwrap();
    let machine = Machine::with(files);
    let origin = Bytes::copy_from_slice(&ledger(1).origin.0);
    let name = SegmentName { origin, stream: ledger(1).stream.to_string(), number: last.number };
    commit(&machine.archive, &ledger(2), &parts, Segment { number: 0, recovered_from: Some(name), ..last });
    for start in [10, 50] {
        assert_eq!(machine.frames(start..55), Vec::from_iter(0..55), "from {start} s");
    }
}

#[test]
fn a_lead_in_takes_the_place_of_another_recorder() {
    let machine = Machine::with(Vec::new());
    // The other recorder's frames are numbered from 100, and it stops at 50 s.
    for (parts, entry) in segments(&ledger(2), 100..156, (1000, 100), |frame| (frame - 105) * 1000) {
        commit(&machine.archive, &ledger(2), &parts, entry);
    }
    for (parts, entry) in files(&ledger(1), 0..80) {
        commit(&machine.archive, &ledger(1), &parts, entry);
    }
    let (frames, report) = exported(&machine.archive, &ledger(1).stream, seconds(-5..75));
    assert!(frames.starts_with(&[100, 101, 102, 103, 104]), "{frames:?}");
    assert!(frames.ends_with(&Vec::from_iter(0..75)), "{frames:?}");
    assert_eq!(report.gaps, []);
}

#[test]
fn an_export_says_why_a_keyframe_is_missing() {
    let machine = Machine::with(files(&ledger(1), 0..110));
    let cause = GapCause::Expired;
    let expire =
        ArchiveChange::Free { ledger: ledger(1), at: at(0), of: ledger(1), seqs: (0..1).into(), cause };
    machine.archive.submit_blocking(expire).unwrap();
    let site = site();
    let stream = ledger(1).stream;
    let footage = StreamFootage::new(&machine.archive, &NoUnfinishedSegments, &site, &stream);
    let mut file = Vec::new();
    let summary = export_range(&footage, seconds(90..105), &mut file).unwrap();
    assert_eq!(frames_in(&file), Vec::from_iter(100..105));
    let left_out = summary.not_exported.iter().map(|gap| (TimeRange::new(gap.start, gap.end), gap.cause));
    assert_eq!(Vec::from_iter(left_out), [(seconds(90..100), Some(cause))]);
}

#[test]
fn a_partner_that_fills_a_hole_is_kept_and_the_proof_holds() {
    let machine = Machine::with(files(&ledger(1), (0..30).chain(38..110)));
    let partner = crate::tests::ledger(&ledger(1).stream, 2, OriginKind::Partner);
    for (parts, entry) in segments(&partner, 200..215, (1000, 100), |frame| (frame - 175) * 1000) {
        commit(&machine.archive, &partner, &parts, entry);
    }
    let (frames, report) = exported(&machine.archive, &ledger(1).stream, seconds(10..105));
    let left_out = report.gaps.iter().filter(|gap| gap.state == "undecodable" || gap.state == "tail");
    assert_eq!(left_out.map(|gap| gap.to_us).max(), Some(at(100_000).0), "{:?}", report.gaps);
    assert!(machine.frames(45..100).ends_with(&Vec::from_iter(38..100)), "by itself");
    assert!((0..30).chain(205..213).chain(100..105).all(|frame| frames.contains(&frame)), "{frames:?}");
}
