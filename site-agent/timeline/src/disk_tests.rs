//! The timeline of a real archive whose second disk is missing.

use std::fs;

use archive::disks::DiskConfig;
use archive::fixtures::{append, check_disks, ledger, open_ledger, segment, site};
use archive::unfinished::NoUnfinishedSegments;
use archive::{Archive, TombstoneDestination, record_as_lost};
use wire::proto::entry::Kind;
use wire::{OriginId, SegmentNumber, TimeRange, UnixMicros};

use crate::coverage::{GapCause, SpanKind};
use crate::{TimelineContext, timeline};

#[test]
fn footage_on_a_missing_disk_is_a_disk_lost_gap_also_once_it_is_written_off_and_given_up() {
    let dir = tempfile::tempdir().unwrap();
    let second = dir.path().join("second");
    fs::create_dir(&second).unwrap();
    let disks = [DiskConfig { dir: second.clone(), same_file_system: true }];
    let archive = Archive::open_with(&dir.path().join("first"), &disks).unwrap();
    let is_on_second =
        |ledger: &_| archive.incoming_path(ledger, SegmentNumber(0), 0).unwrap().starts_with(&second);
    let ledger = (1..99).map(ledger).find(is_on_second).unwrap();
    open_ledger(&archive, &ledger);
    let (parts, entry) = segment(&ledger, 0);
    let mut open = archive.create_segment(&ledger, SegmentNumber(0)).unwrap();
    parts.iter().for_each(|part| open.append(part).unwrap());
    append(&archive, &ledger, Kind::Segment(entry), Some(open.close())).unwrap();
    let cause = || {
        let context = TimelineContext { now: UnixMicros(10_000_000_000), ..TimelineContext::default() };
        let range = TimeRange::from_micros(1_000_000, 1_000_001);
        let shown = timeline(&archive, &NoUnfinishedSegments, (&site(), &ledger.stream), range, context);
        match shown.unwrap().spans.remove(0).what {
            SpanKind::Gap { cause, .. } => Some(cause),
            _ => None,
        }
    };
    check_disks(&archive);
    assert_eq!(cause(), None);

    fs::rename(&second, dir.path().join("unplugged")).unwrap();
    check_disks(&archive);
    assert_eq!(cause(), Some(GapCause::DiskLost));

    archive.write_off_disk(&second.display().to_string(), false).unwrap();
    assert_eq!(cause(), Some(GapCause::DiskLost));

    let lost = archive.damaged(None, 9).unwrap().pop().unwrap();
    let destination = TombstoneDestination::Run(OriginId([99; 16]));
    record_as_lost(&archive, destination, &lost, archive.cause_of_loss(&lost)).unwrap();
    assert!(archive.ledger(&ledger).unwrap().gone().contains(0));
    assert_eq!(cause(), Some(GapCause::DiskLost));
}
