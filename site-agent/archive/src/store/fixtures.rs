//! Small archives for tests, here and in other crates.

#![allow(clippy::unwrap_used, reason = "a test's helpers panic like the test itself")]

use std::path::Path;
use std::time::Duration;

use api::events::{EventDetails, EventId, EventRecord, EventSource};
use bytes::Bytes;
use media::{ArrivalTime, Segmenter, SegmenterConfig, SegmenterOutput, VideoCodec, VideoFrame, VideoTrack};
use wire::entry::Entry;
use wire::proto::entry::Kind;
use wire::proto::{self, GapCause};
use wire::{LedgerId, OriginId, SegmentNumber, SiteId, UnixMicros};

use super::verify::{VerifyReport, verify};
use super::*;

pub fn site() -> SiteId {
    SiteId::new("shop-1").unwrap()
}

pub fn ledger(origin: u8) -> LedgerId {
    LedgerId { origin: OriginId([origin; 16]), stream: "till-1/main".parse().unwrap() }
}

/// A closed segment with four fragments: its parts and its entry.
pub fn segment(ledger: &LedgerId, number: u64) -> (Vec<Bytes>, proto::Segment) {
    segments(ledger, number, 5, 1).remove(0)
}

/// The segments of a camera that sends a frame each second, from ten times the first number on.
fn segments(
    ledger: &LedgerId,
    first: u64,
    frames: u8,
    frames_per_keyframe: u8,
) -> Vec<(Vec<Bytes>, proto::Segment)> {
    let second = Duration::from_secs(1);
    let config = SegmenterConfig { segment: 10 * second, fragment: second, first_segment: 10 * second };
    let mut segmenter = Segmenter::new(ledger.clone(), config, 0).starting_at(SegmentNumber(first));
    let track = VideoTrack {
        codec: VideoCodec::H264,
        sample_entry: Bytes::from_static(b"\0\0\0\x08avc1"),
        rfc6381: "avc1".into(),
        width: 16,
        height: 16,
    };
    let mut outputs = segmenter.connected(track, None);
    for n in 0..frames {
        let at = i64::try_from(first).unwrap() * 10 + i64::from(n);
        let key = n.is_multiple_of(frames_per_keyframe);
        outputs.extend(segmenter.video(VideoFrame {
            pts_90k: i64::from(n) * 90_000,
            rtp: 0,
            key,
            data: Bytes::from(vec![
                0,
                0,
                0,
                3,
                if key { 0x65 } else { 0x41 },
                u8::try_from(first).unwrap(),
                n,
            ]),
            arrival: ArrivalTime { wall: UnixMicros(at * 1_000_000), boot_us: at.unsigned_abs() * 1_000_000 },
            sender_report: None,
        }));
    }
    outputs.extend(segmenter.cut());
    let mut parts = Vec::new();
    let mut closed = Vec::new();
    for output in outputs {
        match output {
            SegmenterOutput::Part(part) => parts.push(part.data),
            SegmenterOutput::Closed(segment) => closed.push((std::mem::take(&mut parts), *segment)),
        }
    }
    closed
}

pub fn open_ledger(archive: &Archive, ledger: &LedgerId) {
    let change = ArchiveChange::Open { ledger: ledger.clone(), site: site(), opened: UnixMicros(0) };
    archive.submit_blocking(change).unwrap();
}

/// Records a segment as a recorder does.
pub fn record(archive: &Archive, ledger: &LedgerId, number: u64) -> ChangeOutcome {
    commit(archive, ledger, segment(ledger, number))
}

/// Records six segments of 30 s from time 0 on, of which the first and the fourth begin with a keyframe.
pub fn record_rare_keyframes(archive: &Archive, ledger: &LedgerId) {
    for segment in segments(ledger, 0, 180, 90) {
        commit(archive, ledger, segment);
    }
}

/// Writes a segment's parts to its file, and enters it.
pub fn commit(
    archive: &Archive,
    ledger: &LedgerId,
    (parts, entry): (Vec<Bytes>, proto::Segment),
) -> ChangeOutcome {
    let mut open = OpenSegment::create(archive.dir(), ledger, SegmentNumber(entry.number)).unwrap();
    parts.iter().for_each(|part| open.append(part).unwrap());
    append(archive, ledger, Kind::Segment(entry), Some(open.close())).unwrap()
}

pub fn append(
    archive: &Archive,
    ledger: &LedgerId,
    kind: Kind,
    file: Option<std::path::PathBuf>,
) -> Result<ChangeOutcome> {
    archive.submit_blocking(ArchiveChange::Append { ledger: ledger.clone(), at: UnixMicros(1), kind, file })
}

pub fn gap(start: i64, end: i64) -> Kind {
    let cause = GapCause::CameraDown.into();
    Kind::Gap(proto::Gap { start_us: start, end_us: end, cause, detail: String::new() })
}

/// The only record of an event, from and to these seconds.
pub fn event(id: u64, kind: &str, seconds: std::ops::Range<i64>) -> EventRecord {
    let (from_us, to_us) = (UnixMicros(seconds.start * 1_000_000), UnixMicros(seconds.end * 1_000_000));
    EventRecord {
        id: EventId(id),
        source: EventSource::Camera,
        start_us: from_us,
        from_us,
        to_us,
        open: false,
        follows_standby: false,
        details: EventDetails { kind: kind.to_owned(), ..EventDetails::default() },
        cells: Vec::new(),
    }
}

pub fn append_event(archive: &Archive, ledger: &LedgerId, record: &EventRecord) {
    append(archive, ledger, Kind::Event(record.to_entry()), None).unwrap();
}

/// Writes a segment, an event, a gap and a segment to `ledger(1)`.
pub fn record_each_kind(archive: &Archive) {
    record(archive, &ledger(1), 0);
    append_event(archive, &ledger(1), &event(1, "motion", 1..2));
    append(archive, &ledger(1), gap(5_000_000, 10_000_000), None).unwrap();
    record(archive, &ledger(1), 1);
}

pub fn expire_first_segment(archive: &VaultArchive) {
    let (at, seqs, cause) = (UnixMicros(1), (0..1).into(), GapCause::Expired);
    archive
        .submit_blocking(ArchiveChange::Free { ledger: ledger(1), at, of: ledger(1), seqs, cause })
        .unwrap();
    archive.delete_freed_files(usize::MAX).unwrap();
}

/// Copies all entries of `ledger(1)` to another vault, without their footage.
pub fn send(from: &VaultArchive, to: &VaultArchive, receipts: Vec<proto::Receipt>) {
    let entries = from.entries(&ledger(1), 0..u64::MAX).unwrap();
    let change = VaultChange::Entries { site: site(), ledger: ledger(1), first: Seq(0), entries, receipts };
    to.submit_blocking(change).unwrap();
}

/// The receipt of each entry of `ledger(1)`, or an empty one.
pub fn receipts(archive: &VaultArchive) -> Vec<proto::Receipt> {
    let seqs = 0..archive.ledger(&ledger(1)).unwrap().next;
    seqs.map(|seq| archive.receipt(&ledger(1), Seq(seq)).unwrap().unwrap_or_default()).collect()
}

/// Checks the disks once, as the disk watcher does.
pub fn check_disks(archive: &Archive) {
    disks::watcher::DiskChecks::new(archive.clone(), disks::ArchiveOwner::Site(site())).run_once().unwrap();
}

/// Adds entries without checks, as early versions did.
pub fn store_unchecked(dir: &Path, ledger: &LedgerId, entries: impl IntoIterator<Item = Entry>) {
    // Without its writer, which may be adding extents and would write its own record over this one.
    let inner = Archive::open(dir).unwrap().inner.clone();
    let (mut record, mut batch) = (inner.ledgers.read()[ledger].clone(), super::index::Batch::default());
    for entry in entries {
        let (seq, head) = (record.next(), record.head().after(entry.bytes()));
        batch.put_entry(&site(), ledger, seq, head, &entry);
        (record.next, record.head) = (seq.0 + 1, head.0.to_vec());
        record.mark_present(seq);
    }
    batch.put_ledger(ledger, &record);
    inner.index.write(&batch).unwrap();
}

pub fn packs(archive: &VaultArchive, ledger: &LedgerId) -> Vec<Pack> {
    let mut packs = Vec::new();
    let keep = |pack| {
        packs.push(pack);
        true
    };
    archive.walk_packs(ledger, keep).unwrap();
    packs
}

pub fn check(dir: &Path) -> VerifyReport {
    verify(dir, |_| {}).unwrap()
}
