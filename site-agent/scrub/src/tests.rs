//! Scrub over a real archive, step by step.

use std::path::{Path, PathBuf};

use archive::disks::DiskConfig;
use archive::fixtures::{append, check as verify, ledger, open_ledger, record, segment, site};
use archive::unfinished::NoUnfinishedSegments;
use archive::{OpenSegment, TombstoneDestination, VaultArchive, VaultChange, layout};
use service::metrics::Metrics;
use timeline::coverage::SpanKind;
use timeline::{TimelineContext, timeline};
use wire::proto::GapCause;
use wire::proto::entry::Kind;
use wire::{OriginId, SegmentNumber, TimeRange, UnixMicros, proto};

use super::*;

const OWN: TombstoneDestination = TombstoneDestination::Run(OriginId([9; 16]));
const VAULT: TombstoneDestination = TombstoneDestination::Vault(OriginId([8; 16]));
/// A rate at which a step reads one segment of each disk.
const ONE_SEGMENT: f64 = 1.0;

/// A run of four segments of ten seconds, four of which are recorded; number n begins at 10 n s.
fn recorded(dir: &Path) -> VaultArchive {
    let archive = VaultArchive::open(dir).unwrap();
    open_ledger(&archive, &ledger(1));
    for number in 0..4 {
        record(&archive, &ledger(1), number);
    }
    archive
}

fn scrubber(archive: &Archive, repair_source: RepairSource) -> Scrubber {
    let mut scrubber =
        Scrubber::new(archive.clone(), ScrubSettings { period: None, repair_source }, Arc::default())
            .unwrap();
    if scrubber.progress.pass == 0 {
        scrubber.progress.begin(UnixMicros(1), false);
    }
    scrubber
}

/// Reads on until the pass is over.
fn pass(scrubber: &mut Scrubber) {
    let pass = scrubber.progress.pass;
    while scrubber.progress.pass == pass {
        scrubber.step(ONE_SEGMENT).unwrap();
    }
}

fn file(archive: &Archive, number: u64) -> PathBuf {
    archive.segment_path(&ledger(1), SegmentNumber(number)).unwrap()
}

fn flip(path: &Path) {
    let mut bytes = std::fs::read(path).unwrap();
    let at = bytes.len() / 2;
    bytes[at] ^= 1;
    std::fs::write(path, bytes).unwrap();
}

/// Why an instant shows no recording, or nothing where it does.
fn cause_at(archive: &Archive, at_s: i64) -> Option<GapCause> {
    let (from, to) = (UnixMicros(at_s * 1_000_000), UnixMicros(at_s * 1_000_000 + 1));
    let context = TimelineContext { now: UnixMicros(10_000_000_000), ..TimelineContext::default() };
    let spans = timeline(
        archive,
        &NoUnfinishedSegments,
        (&site(), &ledger(1).stream),
        TimeRange::new(from, to),
        context,
    )
    .unwrap()
    .spans;
    match &spans[0].what {
        SpanKind::Gap { cause, .. } => Some(*cause),
        SpanKind::Recorded { .. } => None,
        other => panic!("{other:?}"),
    }
}

#[test]
fn damaged_segments_are_marked_and_repaired_by_an_intact_copy() {
    let dir = tempfile::tempdir().unwrap();
    let archive = recorded(dir.path());
    let (present, bytes) = (archive.ledger(&ledger(1)).unwrap().present(), archive.stored_bytes());
    flip(&file(&archive, 1));
    std::fs::remove_file(file(&archive, 3)).unwrap();
    let mut scrub = scrubber(&archive, RepairSource::Hub);
    pass(&mut scrub);
    let totals = scrub.progress.totals;
    assert_eq!((totals.read_segments, totals.bad, totals.missing, totals.failing), (4, 1, 1, 0));
    let record = archive.ledger(&ledger(1)).unwrap();
    assert_eq!((record.present().len(), record.damaged().len(), archive.damage_counts().wanted), (2, 2, 2));
    assert!(record.gone().is_empty(), "it is wanted, and not given up");
    assert!(archive.stored_bytes() < bytes);
    assert_eq!(
        [2, 12, 22, 32].map(|at| cause_at(&archive, at)),
        [None, Some(GapCause::Corrupt), None, Some(GapCause::Corrupt)]
    );
    drop((scrub, archive));
    let report = verify(dir.path());
    assert!(report.ok && report.damaged == 2 && report.orphans == 0, "{report:?}");

    // It survives a restart, and ends when the bytes come.
    let archive = Archive::open(dir.path()).unwrap();
    let mut scrub = scrubber(&archive, RepairSource::Hub);
    for (number, placed) in [1, 3].into_iter().zip(archive.damaged(None, 10).unwrap()) {
        assert_eq!(placed.segment.number, number);
        let (parts, _) = segment(&ledger(1), number);
        let file = layout::incoming_path(dir.path(), &ledger(1), SegmentNumber(number));
        std::fs::write(&file, parts.concat()).unwrap();
        archive
            .submit_blocking(ArchiveChange::Bytes { ledger: placed.ledger, seq: placed.seq, file })
            .unwrap();
    }
    scrub.publish_progress();
    assert_eq!((archive.damage_counts().wanted, scrub.progress.totals.repaired), (0, 2));
    assert_eq!((archive.ledger(&ledger(1)).unwrap().present(), archive.stored_bytes()), (present, bytes));
    pass(&mut scrub);
    assert_eq!((scrub.progress.totals.bad, scrub.progress.totals.missing), (1, 1), "found once");
    drop((scrub, archive));
    let report = verify(dir.path());
    assert!(report.ok && report.segments == 4 && report.damaged == 0, "{report:?}");
}

#[test]
fn a_restart_goes_on_where_it_stopped() {
    let dir = tempfile::tempdir().unwrap();
    let archive = recorded(dir.path());
    let mut first = scrubber(&archive, RepairSource::Hub);
    first.step(ONE_SEGMENT).unwrap();
    first.step(ONE_SEGMENT).unwrap();
    first.save_progress();
    drop((first, archive));
    let archive = Archive::open(dir.path()).unwrap();
    let mut second = scrubber(&archive, RepairSource::Hub);
    assert_eq!(second.progress.after(0), Some((ledger(1), Seq(1))));
    pass(&mut second);
    assert_eq!((second.progress.totals.read_segments, second.progress.pass), (4, 2));
}

#[test]
fn the_disks_are_read_side_by_side_and_each_goes_on_where_it_stopped() {
    let dir = tempfile::tempdir().unwrap();
    let disks = ["first", "second", "third"].map(|name| dir.path().join(name));
    disks.iter().for_each(|disk| std::fs::create_dir(disk).unwrap());
    let open = || {
        let config = |dir: &PathBuf| DiskConfig { dir: dir.clone(), same_file_system: true };
        Archive::open_with(&disks[0], &disks[1..].iter().map(config).collect::<Vec<_>>()).unwrap()
    };
    let archive = open();
    open_ledger(&archive, &ledger(1));
    for (number, disk) in (0..).zip([0, 0, 0, 0, 1, 1, 2, 1, 0]) {
        let (parts, entry) = segment(&ledger(1), number);
        let mut file = OpenSegment::create(&disks[disk], &ledger(1), SegmentNumber(number)).unwrap();
        file.append(&parts.concat()).unwrap();
        append(&archive, &ledger(1), Kind::Segment(entry), Some(file.close())).unwrap();
    }
    flip(&file(&archive, 7));
    let read = |scrub: &Scrubber| {
        disks
            .each_ref()
            .map(|dir| scrub.progress.of_disk(scrub.archive.disks().of_path(dir).number()).read_segments)
    };
    let mut scrub = scrubber(&archive, RepairSource::Hub);
    scrub.step(ONE_SEGMENT).unwrap();
    assert_eq!(read(&scrub), [1, 1, 1]);
    scrub.save_progress();
    drop((scrub, archive));

    let archive = open();
    let mut scrub = scrubber(&archive, RepairSource::Hub);
    scrub.step(1e9).unwrap();
    assert_eq!(read(&scrub), [5, 3, 1]);
    pass(&mut scrub);
    assert_eq!((read(&scrub), scrub.progress.totals.bad), ([5, 3, 1], 1));
    assert_eq!(archive.ledger(&ledger(1)).unwrap().damaged(), (7..8).into());
}

#[test]
fn the_status_says_so_if_the_disks_are_too_slow_for_the_period() {
    let dir = tempfile::tempdir().unwrap();
    let archive = recorded(dir.path());
    let mut scrub = scrubber(&archive, RepairSource::Hub);
    scrub.settings.period = Some(Duration::from_secs(3600));
    assert!(scrub.read_rate().is_some() && !scrub.status.snapshot().late);
    scrub.speed.add(1, Duration::from_secs(3600));
    assert!(scrub.read_rate().is_some() && scrub.status.snapshot().late);
}

#[test]
fn unrepairable_segments_are_written_off_and_their_files_set_aside() {
    let dir = tempfile::tempdir().unwrap();
    let archive = recorded(dir.path());
    flip(&file(&archive, 2));
    let mut scrub = scrubber(&archive, RepairSource::Nobody(OWN));
    pass(&mut scrub);
    scrub.record_unrepairable();
    scrub.publish_progress();
    archive.delete_freed_files(10).unwrap();
    assert_eq!((archive.damage_counts().wanted, scrub.progress.totals.given_up), (0, 1));
    assert_eq!(cause_at(&archive, 22), Some(GapCause::Corrupt));
    assert_eq!(cause_at(&archive, 12), None);
    assert!(!file(&archive, 2).exists());
    let aside = layout::list_files(&dir.path().join("discarded")).unwrap();
    assert_eq!(aside.len(), 1);
    let (parts, _) = segment(&ledger(1), 2);
    assert_eq!(
        std::fs::read(&aside[0]).unwrap().len(),
        parts.concat().len(),
        "what is left of it can be read"
    );
    drop((scrub, archive));
    let report = verify(dir.path());
    assert!(report.ok && report.without_bytes == 1 && report.orphans == 0, "{report:?}");
}

#[test]
fn segments_marked_missing_recover_when_their_disk_returns() {
    let dir = tempfile::tempdir().unwrap();
    let archive = recorded(dir.path());
    let (media, away) = (dir.path().join("media"), dir.path().join("away"));
    std::fs::rename(&media, &away).unwrap();
    let mut scrub = scrubber(&archive, RepairSource::Hub);
    pass(&mut scrub);
    assert_eq!((archive.damage_counts().wanted, scrub.progress.totals.missing), (4, 4));
    scrub.recheck_damaged();
    assert_eq!(archive.damage_counts().wanted, 4);
    std::fs::rename(&away, &media).unwrap();
    scrub.recheck_damaged();
    assert_eq!(archive.damage_counts().wanted, 0);
    drop((scrub, archive));
    let report = verify(dir.path());
    assert!(report.ok && report.segments == 4, "{report:?}");
}

#[test]
fn a_segment_deleted_during_a_pass_is_not_reported_missing() {
    let dir = tempfile::tempdir().unwrap();
    let archive = recorded(dir.path());
    open_ledger(&archive, &ledger(9));
    let mut scrub = scrubber(&archive, RepairSource::Hub);
    let placed = archive.next_stored_segment(None).unwrap().unwrap();
    let (at, of, seqs) = (UnixMicros(1), ledger(1), (0..1).into());
    let free = ArchiveChange::Free { ledger: ledger(9), at, of, seqs, cause: GapCause::Expired };
    archive.submit_blocking(free).unwrap();
    scrub.record_finding(archive.disks().first(), &placed, FileCheckResult::Missing).unwrap();
    assert_eq!((scrub.progress.totals.missing, archive.damage_counts().wanted), (0, 0));
}

#[test]
fn a_vault_writes_off_a_damaged_segment_only_once_the_site_has_deleted_it() {
    let dir = tempfile::tempdir().unwrap();
    let archive = recorded(dir.path()); // as a site's ledger in a vault
    flip(&file(&archive, 0));
    flip(&file(&archive, 1));
    let mut scrub = scrubber(&archive, RepairSource::Site(VAULT));
    pass(&mut scrub);
    scrub.record_unrepairable();
    assert_eq!(archive.damage_counts().wanted, 2, "the site may have them");
    // The site tells, in the ledger of a later run, that it has freed one of them.
    open_ledger(&archive, &ledger(2));
    let of = Some(ledger(1).to_proto());
    let seqs = vec![proto::Range { start: 0, end: 1 }];
    let gone = proto::Tombstone {
        ledger: of,
        seqs,
        cause: GapCause::Expired.into(),
        start_us: 0,
        end_us: 4_000_000,
    };
    let entry = wire::entry::Entry::new(UnixMicros(1), Kind::Tombstone(gone));
    let (ledger_2, first, entries) = (ledger(2), Seq(0), vec![entry]);
    archive
        .submit_blocking(VaultChange::Entries {
            site: site(),
            ledger: ledger_2,
            first,
            entries,
            receipts: vec![],
        })
        .unwrap();
    assert_eq!(archive.damage_counts().wanted, 2, "why it is gone here has yet to be said");
    scrub.record_unrepairable();
    assert_eq!(
        archive.damage_counts(),
        archive::DamageCounts { wanted: 1, away: 0, repaired: 0, given_up: 1 }
    );
    assert_eq!(archive.ledger(&ledger(1)).unwrap().gone().values().collect::<Vec<_>>(), [0]);
    assert_eq!([2, 12].map(|at| cause_at(&archive, at)), [Some(GapCause::Corrupt); 2]);
}

#[test]
fn the_scrub_thread_runs_a_full_pass_on_request_and_stops_on_shutdown() {
    let dir = tempfile::tempdir().unwrap();
    let archive = recorded(dir.path());
    flip(&file(&archive, 3));
    let gap = proto::Gap { start_us: 1, end_us: 2, ..proto::Gap::default() };
    append(&archive, &ledger(1), Kind::Gap(gap), None).unwrap();
    let status = Arc::<ScrubStatus>::default();
    let settings = ScrubSettings { period: None, repair_source: RepairSource::Nobody(OWN) };
    let scrub = start(&archive, settings, status.clone(), &Workers::default()).unwrap();
    status.ask();
    let began = wire::clock::now();
    while status.snapshot().asked || status.snapshot().totals.given_up == 0 {
        assert!(began.elapsed() < Duration::from_secs(30), "{:?}", status.snapshot());
        std::thread::sleep(Duration::from_millis(10));
    }
    let shown = status.snapshot();
    assert_eq!((shown.totals.read_segments, shown.totals.bad, shown.wanted), (4, 1, 0), "{shown:?}");
    let metrics = Metrics::new(move |metrics| status.encode_metrics(metrics)).to_string();
    assert!(metrics.contains("holdfast_scrub_bad_total{disk="));
    drop(scrub);
}
