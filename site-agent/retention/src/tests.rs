//! Retention over a real archive, step by step, with crashes between the steps.

use std::path::Path;

use archive::fixtures::{
    append, check, gap, ledger, open_ledger, record, record_rare_keyframes, segment, site,
};
use archive::unfinished::NoUnfinishedSegments;
use archive::{ClockStep, VaultArchive, VaultChange, layout, read_counts};
use timeline::coverage::SpanKind;
use timeline::{Availability, TimelineContext, availability, timeline};
use wire::proto::GapCause;
use wire::proto::entry::Kind;
use wire::{LedgerId, RangeSet, ReplicationMode, SegmentNumber, Seq, TimeRange};

use super::plan::{Hold, RetentionPolicy, UnackedPolicy, Watermarks};
use super::*;

/// The run that goes on; 1, 2, … ended.
pub(crate) const RUN: u8 = 9;

pub(crate) fn now(at_s: i64) -> Now {
    let wall = UnixMicros(at_s * 1_000_000);
    Now { wall, trusted: Some(TrustedTime::assumed(wall)) }
}

pub(crate) fn new_worker(archive: &Archive, rules: DeletionRules) -> RetentionWorker {
    let holds = Arc::new(Holds::default());
    holds.set(rules.holds.clone());
    let writer = TombstoneDestination::Run(ledger(RUN).origin);
    let settings =
        RetentionSettings { rules: Arc::new(move || rules.clone()), holds, ballast_bytes: 0, writer };
    RetentionWorker::new(archive.clone(), settings, Arc::default(), now(0).wall)
}

pub(crate) fn for_room(low: u64, more: u64) -> DeletionRules {
    DeletionRules {
        marks: Some(Watermarks { low, high: low + more }),
        acked_by_hub: true,
        ..DeletionRules::default()
    }
}

pub(crate) fn ack(archive: &Archive, run: u8, seqs: std::ops::Range<u64>) {
    let change = ArchiveChange::Acked { ledger: ledger(run), seqs: seqs.into(), all: false };
    archive.submit_blocking(change).unwrap();
}

/// A run of `count` segments of ten seconds, four of which are recorded; number n begins at 10 n s.
pub(crate) fn recorded(dir: &Path, run: u8, count: u64) -> Archive {
    let archive = Archive::open(dir).unwrap();
    open_ledger(&archive, &ledger(run));
    for number in 0..count {
        record(&archive, &ledger(run), number);
    }
    archive
}

fn bytes_of(archive: &Archive) -> u64 {
    archive.ledgers().iter().map(|(_, record)| record.bytes).sum()
}

pub(super) fn files(dir: &Path) -> usize {
    layout::list_files(&dir.join("media")).unwrap().len()
}

/// The cause at an instant, or nothing where it is recorded.
fn cause_at(archive: &Archive, at_s: i64) -> Option<GapCause> {
    let (from, to) = (UnixMicros(at_s * 1_000_000), UnixMicros(at_s * 1_000_000 + 1));
    let present = TimelineContext { now: UnixMicros(10_000_000_000), ..TimelineContext::default() };
    let spans = timeline(
        archive,
        &NoUnfinishedSegments,
        (&site(), &ledger(1).stream),
        TimeRange::new(from, to),
        present,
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
fn the_oldest_footage_is_known_also_if_it_is_held() {
    let dir = tempfile::tempdir().unwrap();
    let archive = recorded(dir.path(), RUN, 6);
    let rules = DeletionRules { holds: vec![hold(11, 12)], ..for_room(1_000_000, 1) };
    let mut worker = new_worker(&archive, rules);
    let mut oldest_s = |free: u64| {
        worker.step(&now(100), &[(0, free)].into()).unwrap();
        worker.step(&now(100), &[(0, 2_000_000)].into()).unwrap();
        worker.status.snapshot().oldest_us.map(|oldest| oldest.0 / 1_000_000)
    };
    assert_eq!(oldest_s(2_000_000), Some(0));
    assert_eq!(oldest_s(0), Some(10));
    assert_eq!(files(dir.path()), 1);
}

#[test]
fn acked_footage_is_deleted_first_and_the_timeline_shows_the_cause() {
    let dir = tempfile::tempdir().unwrap();
    let archive = recorded(dir.path(), RUN, 6);
    ack(&archive, RUN, 2..4);
    let before = bytes_of(&archive);
    let size = before / 6; // about
    let mut worker = new_worker(&archive, for_room(1_000_000, 2 * size));
    assert_eq!(worker.step(&now(100), &[(0, 1_000_000)].into()).unwrap(), 0, "there is room");
    assert_eq!(worker.step(&now(100), &[(0, 999_999)].into()).unwrap(), 2, "all that is acked");
    assert_eq!(
        worker.step(&now(100), &[(0, 999_999 - size)].into()).unwrap(),
        2,
        "and as much of the rest as must be"
    );
    assert_eq!(files(dir.path()), 2);
    assert!(bytes_of(&archive).abs_diff(2 * size) < size / 2);
    let causes: Vec<_> = (0..6).map(|n| cause_at(&archive, 10 * n + 1)).collect();
    let (lost, expired) = (Some(GapCause::LostBeforeReplication), Some(GapCause::Expired));
    assert_eq!(causes, [lost, lost, expired, expired, None, None]);
    let shown = worker.status.snapshot();
    assert_eq!(
        (shown.freed_segments, shown.lost_segments, shown.freed_bytes),
        (4, 2, before - bytes_of(&archive))
    );

    let known = archive.ledger(&ledger(RUN)).unwrap();
    assert_eq!((known.gone(), known.next()), (RangeSet::from(0..4), Seq(10)), "holes part all four");
    drop((worker, archive));
    let report = check(dir.path());
    assert!(report.ok, "{:?}", report.bad);
    assert_eq!((report.segments, report.without_bytes, report.orphans), (2, 4, 0));
    let archive = Archive::open(dir.path()).unwrap();
    assert_eq!(cause_at(&archive, 1), lost);
    assert_eq!(archive::recover(&archive).unwrap().files.len(), 0);
}

/// A run begins with the segment that it has recovered from before the crash, so the outage lies between two of its segments.
#[test]
fn a_deletion_does_not_explain_the_hole_between_two_segments() {
    let dir = tempfile::tempdir().unwrap();
    let archive = recorded(dir.path(), RUN, 1);
    record(&archive, &ledger(RUN), 20);
    let before = cause_at(&archive, 100);
    let mut worker = new_worker(&archive, for_room(1_000_000, 0));
    assert_eq!(worker.step(&now(300), &[(0, 0)].into()).unwrap(), 2);
    let lost = Some(GapCause::LostBeforeReplication);
    assert_eq!([1, 100, 201].map(|at_s| cause_at(&archive, at_s)), [lost, before, lost]);
    assert_ne!(before, lost);
}

#[test]
fn a_keyframe_expires_with_the_last_frame_that_needs_it_but_yields_to_a_full_disk() {
    let dir = tempfile::tempdir().unwrap();
    let archive = recorded(dir.path(), RUN, 0);
    record_rare_keyframes(&archive, &ledger(RUN));
    let policy = RetentionPolicy { age_max: Some(Duration::from_secs(1000)), bytes_max: None };
    let mut worker = new_worker(&archive, DeletionRules { policy, ..for_room(1000, 0) });
    let mut deleted = |at_s, free| worker.step(&now(at_s), &[(0, free)].into()).unwrap();
    assert_eq!(deleted(1089, 1000), 0);
    assert_eq!(deleted(1091, 1000), 3);
    assert_eq!(deleted(1170, 1000), 0);
    assert_eq!(deleted(1170, 999), 1);
}

#[test]
fn having_nothing_to_free_is_reported_and_clears_itself() {
    let dir = tempfile::tempdir().unwrap();
    let archive = recorded(dir.path(), RUN, 1);
    let mut worker =
        new_worker(&archive, DeletionRules { unacked: UnackedPolicy::Keep, ..for_room(1000, 1) });
    assert_eq!(worker.step(&now(100), &[(0, 999)].into()).unwrap(), 0);
    assert!(worker.status.snapshot().stuck);
    ack(&archive, RUN, 0..1);
    assert_eq!(worker.step(&now(100), &[(0, 999)].into()).unwrap(), 1);
    assert_eq!(worker.step(&now(100), &[(0, 2000)].into()).unwrap(), 0);
    assert!(!worker.status.snapshot().stuck);
}

/// A disk that reports this much, whatever it refuses.
const REPORTED_FREE: u64 = 8 << 30;

/// Returns how many segments are deleted for one refusal.
fn refuse(worker: &mut RetentionWorker, at: std::time::Instant) -> usize {
    worker.archive.disk_space().refusals().note_refusal(at);
    let step = || worker.step(&now(1000), &[(0, REPORTED_FREE)].into()).unwrap();
    std::iter::repeat_with(step).take_while(|deleted| *deleted > 0).sum()
}

#[test]
fn a_disk_that_refuses_despite_free_space_costs_a_few_segments_by_the_usual_rules_and_is_then_a_problem() {
    let dir = tempfile::tempdir().unwrap();
    let archive = recorded(dir.path(), RUN, 20);
    ack(&archive, RUN, 0..1);
    ack(&archive, RUN, 5..20);
    let mut worker = new_worker(&archive, for_room(2 << 30, 2 << 30));
    let start = wire::clock::now();
    assert!((1..=2).contains(&refuse(&mut worker, start)));
    assert_eq!(cause_at(&archive, 1), Some(GapCause::Expired));
    for seconds in 1..20 {
        refuse(&mut worker, start + Duration::from_secs(seconds));
    }
    assert!((15..=16).contains(&files(dir.path())), "{}", files(dir.path()));
    let shown = worker.status.snapshot();
    assert_eq!(shown.lost_segments, 0, "what the hub lacks goes last");
    assert!(shown.stuck && shown.detail.contains("although it reports free space"), "{shown:?}");

    record(&archive, &ledger(RUN), 20);
    worker.step(&now(1000), &[(0, REPORTED_FREE)].into()).unwrap();
    assert!(!worker.status.snapshot().stuck);
    assert!(refuse(&mut worker, start + Duration::from_secs(20)) > 0);
}

#[test]
fn a_refusal_deletes_nothing_that_has_to_be_kept() {
    let dir = tempfile::tempdir().unwrap();
    let archive = recorded(dir.path(), RUN, 3);
    let rules = DeletionRules { unacked: UnackedPolicy::Keep, ..for_room(1000, 1000) };
    assert_eq!(refuse(&mut new_worker(&archive, rules.clone()), wire::clock::now()), 0);
    ack(&archive, RUN, 0..3);
    let mut worker = new_worker(&archive, rules);
    worker.settings.holds = Arc::new(Holds::unknown("they are not loaded"));
    assert_eq!(refuse(&mut worker, wire::clock::now()), 0);
}

/// Between the entry and the deleting of files, and between that and the rows, a crash is mended by the next step.
#[test]
fn a_crash_leaves_files_that_the_next_step_deletes() {
    let dir = tempfile::tempdir().unwrap();
    let archive = recorded(dir.path(), 1, 4);
    archive.submit_blocking(ArchiveChange::End { ledger: ledger(1) }).unwrap();
    open_ledger(&archive, &ledger(RUN));
    let free = ArchiveChange::Free {
        ledger: ledger(RUN),
        at: UnixMicros(0),
        of: ledger(1),
        seqs: (0..3).into(),
        cause: GapCause::Expired,
    };
    archive.submit_blocking(free).unwrap();
    drop(archive);
    let report = check(dir.path());
    assert!(report.ok, "{:?}", report.bad);
    assert_eq!((report.segments, report.orphans), (1, 3), "gone, and not deleted yet");

    let archive = Archive::open(dir.path()).unwrap();
    assert!(archive.is_present(&ledger(1), Seq(3)) && !archive.is_present(&ledger(1), Seq(2)));
    std::fs::remove_file(archive.segment_path(&ledger(1), SegmentNumber(1)).unwrap()).unwrap();
    assert_eq!(archive.delete_freed_files(2).unwrap(), 2);
    drop(archive);
    let archive = Archive::open(dir.path()).unwrap();
    new_worker(&archive, DeletionRules::default()).step(&now(1), &[(0, 0)].into()).unwrap();
    assert_eq!(files(dir.path()), 1);
    assert_eq!(archive.delete_freed_files(9).unwrap(), 0);
    drop(archive);
    assert_eq!(check(dir.path()).orphans, 0);
}

/// A camera that is not configured any more has no recorder: retention opens a ledger to say what is gone.
#[test]
fn footage_of_a_removed_camera_expires_too() {
    let dir = tempfile::tempdir().unwrap();
    let archive = recorded(dir.path(), 1, 4);
    append(&archive, &ledger(1), gap(35_000_000, 40_000_000), None).unwrap();
    archive.submit_blocking(ArchiveChange::End { ledger: ledger(1) }).unwrap();
    let policy = RetentionPolicy { age_max: Some(Duration::from_secs(60)), bytes_max: None };
    let mut worker = new_worker(&archive, DeletionRules { policy, ..DeletionRules::default() });
    assert_eq!(worker.step(&now(90), &[(0, 0)].into()).unwrap(), 3);
    assert_eq!(worker.step(&now(95), &[(0, 0)].into()).unwrap(), 1);
    assert_eq!((files(dir.path()), bytes_of(&archive)), (0, 0));
    assert!(!dir.path().join("media/shop-1/till-1/main").join(ledger(1).origin.to_string()).exists());
    assert_eq!(cause_at(&archive, 1), Some(GapCause::Expired));
    assert_eq!(cause_at(&archive, 36), Some(GapCause::CameraDown), "what was never recorded stays so");
    assert_eq!(
        cause_at(&archive, 9000),
        Some(GapCause::NotScheduled),
        "nobody records, and nobody is expected to"
    );
    assert_eq!(archive.ledger(&ledger(1)).unwrap().gone(), RangeSet::from(0..4));
}

#[test]
fn a_cameras_limits_apply_although_another_keeps_older_footage() {
    let door = LedgerId { stream: "door/main".parse().unwrap(), ..ledger(RUN) };
    let by_age = RetentionPolicy { age_max: Some(Duration::from_secs(100)), bytes_max: None };
    let by_size = RetentionPolicy { age_max: None, bytes_max: Some(segment(&door, 39).1.bytes * 21 / 2) };
    for policy in [by_age, by_size] {
        let dir = tempfile::tempdir().unwrap();
        let archive = recorded(dir.path(), RUN, 40);
        open_ledger(&archive, &door);
        for number in 0..40 {
            record(&archive, &door, number);
        }
        let cameras = [(CameraKey::of(&site(), &door), policy)].into();
        let mut worker = new_worker(&archive, DeletionRules { cameras, ..DeletionRules::default() });
        while worker.step(&now(400), &[(0, 0)].into()).unwrap() > 0 {}
        assert_eq!(archive.ledger(&door).unwrap().gone(), RangeSet::from(0..30), "{policy:?}");
        assert!(archive.ledger(&ledger(RUN)).unwrap().gone().is_empty());
    }
}

#[test]
fn only_the_trusted_time_deletes_by_age() {
    let dir = tempfile::tempdir().unwrap();
    let archive = recorded(dir.path(), RUN, 4);
    let policy = RetentionPolicy { age_max: Some(Duration::from_secs(86_400)), bytes_max: None };
    let mut worker = new_worker(&archive, DeletionRules { policy, ..DeletionRules::default() });
    let (ahead, behind) = (now(365 * 86_400).wall, now(-365 * 86_400).wall);
    for trusted in [None, now(60).trusted] {
        assert_eq!(worker.step(&Now { wall: ahead, trusted }, &[(0, 0)].into()).unwrap(), 0);
    }
    assert_eq!(worker.step(&Now { wall: behind, ..now(90_000) }, &[(0, 0)].into()).unwrap(), 4);
}

/// Windows or not: what goes is the oldest, over all ledgers.
#[test]
fn the_oldest_segments_across_all_ledgers_are_deleted_first() {
    let dir = tempfile::tempdir().unwrap();
    let archive = Archive::open(dir.path()).unwrap();
    let mut numbers: Vec<(u8, u64)> = Vec::new();
    for run in 1..=3u8 {
        open_ledger(&archive, &ledger(run));
        // Every run has another rhythm; two overlap wholly.
        for n in 0..40 {
            numbers.push((run, n * u64::from(run)));
        }
    }
    for (run, number) in &numbers {
        record(&archive, &ledger(*run), *number);
    }
    let mut expected: Vec<_> = numbers.iter().map(|(run, number)| (*number, *run)).collect();
    expected.sort_unstable();
    let seq_of = |number: u64, run: u8| Seq(number / u64::from(run));
    let bytes = |(number, run): &(u64, u8)| {
        archive.entry(&ledger(*run), seq_of(*number, *run)).unwrap().unwrap().segment().unwrap().bytes
    };
    let enough: u64 = expected[..70].iter().map(bytes).sum();
    let mut worker =
        new_worker(&archive, DeletionRules { acked_by_hub: false, ..for_room(1000, enough - 1) });
    let before = bytes_of(&archive);
    let (mut freed, mut steps) = (0, 0);
    loop {
        let more = worker.step(&now(100_000), &[(0, 999 + before - bytes_of(&archive))].into()).unwrap();
        if more == 0 {
            break;
        }
        (freed, steps) = (freed + more, steps + 1);
    }
    assert_eq!(freed, 70, "not more than is needed, in {steps} steps");
    for (at, (number, run)) in expected.into_iter().enumerate() {
        let is_present = archive.is_present(&ledger(run), seq_of(number, run));
        assert_eq!(is_present, at >= 70, "run {run}, segment {number}, the {at}th in age");
    }
}

#[test]
fn footage_around_an_event_is_deleted_after_the_rest_and_counts_as_lost() {
    let dir = tempfile::tempdir().unwrap();
    let archive = recorded(dir.path(), RUN, 3);
    let policy = wire::StreamPolicy { replicate: ReplicationMode::Events, ..wire::StreamPolicy::default() };
    let withheld = [(ledger(RUN).stream, policy)].into_iter().collect();
    let mut rules = DeletionRules { unacked: UnackedPolicy::Free, withheld, ..for_room(1000, 1) };
    let mut worker = new_worker(&archive, rules.clone());
    assert_eq!(worker.step(&now(99), &[(0, u64::MAX / 2)].into()).unwrap(), 0);
    // The event arrives late, when the ledger was surveyed already.
    let first = archive.seq_of(&ledger(RUN), SegmentNumber(0)).unwrap().unwrap();
    rules.owed.insert(&ledger(RUN), first.0..first.0 + 1);
    worker.settings.rules = Arc::new(move || rules.clone());
    for second in [100, 101] {
        assert_eq!(worker.step(&now(second), &[(0, 999)].into()).unwrap(), 1);
        assert!(archive.is_present(&ledger(RUN), first));
    }
    assert_eq!(worker.status.snapshot().lost_segments, 0);
    assert_eq!(worker.step(&now(102), &[(0, 999)].into()).unwrap(), 1);
    assert_eq!(cause_at(&archive, 1), Some(GapCause::LostBeforeReplication));
}

#[test]
fn footage_not_due_for_replication_expires_without_counting_as_lost() {
    for replicate in [ReplicationMode::OnDemand, ReplicationMode::Never] {
        let dir = tempfile::tempdir().unwrap();
        let archive = recorded(dir.path(), RUN, 3);
        let policy = wire::StreamPolicy { replicate, ..wire::StreamPolicy::default() };
        let withheld = [(ledger(RUN).stream, policy)].into_iter().collect();
        // Also where what the hub waits for is kept: it waits for nothing here, and recording goes on.
        let rules = DeletionRules { unacked: UnackedPolicy::Keep, withheld, ..for_room(1000, 1) };
        let mut worker = new_worker(&archive, rules);
        assert_eq!(worker.step(&now(100), &[(0, 999)].into()).unwrap(), 1);
        assert_eq!(cause_at(&archive, 1), Some(GapCause::Expired), "{replicate:?}");
        assert_eq!(worker.status.snapshot().lost_segments, 0);
        // Other rules take effect with the next step.
        worker.settings.rules =
            Arc::new(|| DeletionRules { unacked: UnackedPolicy::Keep, ..for_room(1000, 1) });
        assert_eq!(worker.step(&now(101), &[(0, 999)].into()).unwrap(), 0);
        worker.settings.rules =
            Arc::new(|| DeletionRules { unacked: UnackedPolicy::Free, ..for_room(1000, 1) });
        assert_eq!(worker.step(&now(102), &[(0, 999)].into()).unwrap(), 1);
        assert_eq!(cause_at(&archive, 11), Some(GapCause::LostBeforeReplication), "{replicate:?}");
    }
}

#[test]
fn tombstones_tell_the_vault_which_footage_will_not_arrive() {
    let (source, vault) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let archive = recorded(source.path(), RUN, 3);
    let mut worker = new_worker(&archive, DeletionRules { acked_by_hub: true, ..for_room(1000, 1) });
    assert_eq!(worker.step(&now(100), &[(0, 999)].into()).unwrap(), 1);
    let vault = VaultArchive::open(vault.path()).unwrap();
    open_ledger(&vault, &ledger(RUN));
    let entries = archive.entries(&ledger(RUN), 0..4).unwrap();
    assert!(matches!(entries[3].kind(), Some(Kind::Tombstone(_))));
    let take =
        VaultChange::Entries { site: site(), ledger: ledger(RUN), first: Seq(0), entries, receipts: vec![] };
    vault.submit_blocking(take).unwrap();
    let known = vault.ledger(&ledger(RUN)).unwrap();
    assert_eq!((known.gone(), known.present()), (RangeSet::from(0..1), RangeSet::from(3..4)));
    assert_eq!(cause_at(&vault, 1), Some(GapCause::LostBeforeReplication));
    // Its parts may all have been on their way.
    let file = vault.dir().join("incoming/x.mp4");
    std::fs::write(&file, segment(&ledger(RUN), 0).0.concat()).unwrap();
    vault.submit_blocking(ArchiveChange::Bytes { ledger: ledger(RUN), seq: Seq(0), file }).unwrap();
    assert_eq!(vault.ledger(&ledger(RUN)).unwrap().gone(), RangeSet::new());
    assert_eq!(cause_at(&vault, 1), None);
}

pub(super) fn second(at: i64) -> UnixMicros {
    UnixMicros(at * 1_000_000)
}

/// Keeps what was recorded in these seconds, until 5000 s.
pub(super) fn hold(from_s: i64, to_s: i64) -> Hold {
    Hold {
        site: site(),
        cameras: [ledger(1).stream.camera().to_owned()].into(),
        time: TimeRange::new(second(from_s), second(to_s)),
        until: second(5000),
        reason: "theft".into(),
    }
}

pub(super) fn segment_bytes(archive: &Archive, seq: u64) -> u64 {
    archive.entry(&ledger(RUN), Seq(seq)).unwrap().unwrap().segment().unwrap().bytes
}

#[test]
fn availability_of_a_range_is_reported_for_each_side() {
    let (source, vault) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let archive = recorded(source.path(), RUN, 4);
    let bytes = |seq| segment_bytes(&archive, seq);
    let vault = VaultArchive::open(vault.path()).unwrap();
    open_ledger(&vault, &ledger(RUN));
    let send_entries = |entries: std::ops::Range<u64>| {
        let first = Seq(entries.start);
        let entries = archive.entries(&ledger(RUN), entries).unwrap();
        let take =
            VaultChange::Entries { site: site(), ledger: ledger(RUN), first, entries, receipts: vec![] };
        vault.submit_blocking(take).unwrap();
    };
    send_entries(0..4);
    let file = vault.dir().join("incoming/x.mp4");
    std::fs::write(&file, segment(&ledger(RUN), 0).0.concat()).unwrap();
    vault.submit_blocking(ArchiveChange::Bytes { ledger: ledger(RUN), seq: Seq(0), file }).unwrap();
    let found = || {
        availability(
            &vault,
            (&site(), &ledger(RUN).stream),
            TimeRange::new(second(0), second(25)),
            &Default::default(),
        )
        .unwrap()
    };
    let amount = |seqs: &[u64]| api::fetches::Amount {
        segments: seqs.len() as u64,
        bytes: seqs.iter().map(|seq| bytes(*seq)).sum(),
    };
    let expected = Availability { at_hub: amount(&[0]), at_site: amount(&[0, 1, 2]), gone: amount(&[]) };
    assert_eq!(found(), expected, "3 is behind the range");
    // The site frees the first two.
    let free = |seqs: std::ops::Range<u64>| ArchiveChange::Free {
        ledger: ledger(RUN),
        at: second(100),
        of: ledger(RUN),
        seqs: seqs.into(),
        cause: GapCause::Expired,
    };
    archive.submit_blocking(free(0..2)).unwrap();
    send_entries(4..5);
    let expected = Availability { at_hub: amount(&[0]), at_site: amount(&[2]), gone: amount(&[1]) };
    assert_eq!(found(), expected);
}

/// The index was lost while the hub can't be asked: what is recorded since is not all that may go.
#[test]
fn after_index_loss_old_unindexed_files_are_deleted_before_new_footage() {
    let dir = tempfile::tempdir().unwrap();
    let archive = recorded(dir.path(), 1, 12);
    drop(archive);
    std::fs::remove_dir_all(dir.path().join("index")).unwrap();
    let archive = Archive::open(dir.path()).unwrap();
    assert!(archive.is_index_lost());
    open_ledger(&archive, &ledger(RUN));
    for number in 12..15 {
        record(&archive, &ledger(RUN), number);
    }
    let on_disk = || {
        let names = layout::list_files(&dir.path().join("media")).unwrap();
        let mut numbers: Vec<_> = names
            .iter()
            .filter_map(|file| layout::parse_segment_number(file))
            .map(|number| number.0)
            .collect();
        numbers.sort_unstable();
        numbers
    };
    let rules = DeletionRules { holds: vec![hold(0, 11)], ..for_room(1000, 1) };
    let mut worker = new_worker(&archive, rules);
    // Each step makes room for less than a segment.
    for freed in 1..=10 {
        assert_eq!(worker.step(&now(200), &[(0, 999)].into()).unwrap(), 1);
        // Two are held.
        assert_eq!(on_disk(), [0, 1].into_iter().chain(freed + 2..15).collect::<Vec<_>>());
    }
    assert_eq!(worker.step(&now(200), &[(0, 999)].into()).unwrap(), 1);
    assert_eq!(on_disk(), [0, 1, 13, 14], "the next oldest has an entry");
    assert_eq!(cause_at(&archive, 23), Some(GapCause::LostBeforeReplication));
    assert_eq!(worker.status.snapshot().lost_segments, 11);
    // The remaining files are recovered as usual.
    assert_eq!(archive.recover_unindexed_files(&site(), false).unwrap(), 2);
    assert_eq!(cause_at(&archive, 1), None);
}

#[test]
fn camera_limits_apply_without_an_index() {
    let dir = tempfile::tempdir().unwrap();
    let archive = recorded(dir.path(), 1, 12);
    let size = bytes_of(&archive) / 12; // about
    drop(archive);
    std::fs::remove_dir_all(dir.path().join("index")).unwrap();
    let archive = Archive::open(dir.path()).unwrap();
    open_ledger(&archive, &ledger(RUN));
    for number in 12..15 {
        record(&archive, &ledger(RUN), number);
    }
    let policy = RetentionPolicy { age_max: None, bytes_max: Some(5 * size + size / 2) };
    let mut worker = new_worker(&archive, DeletionRules { policy, ..DeletionRules::default() });
    while worker.step(&now(200), &[(0, 0)].into()).unwrap() > 0 {}
    assert_eq!(files(dir.path()), 5);
    // Entries that come back change nothing.
    assert_eq!(archive.recover_unindexed_files(&site(), false).unwrap(), 2);
    assert_eq!(worker.step(&now(200), &[(0, 0)].into()).unwrap(), 0);
}

/// A file that can't be deleted, here since it is a folder, must not keep all others.
#[test]
fn a_file_that_cannot_be_deleted_stops_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let archive = recorded(dir.path(), RUN, 3);
    let stubborn = archive.segment_path(&ledger(RUN), SegmentNumber(0)).unwrap();
    std::fs::remove_file(&stubborn).unwrap();
    std::fs::create_dir(&stubborn).unwrap();
    let policy = RetentionPolicy { age_max: Some(Duration::from_secs(60)), bytes_max: None };
    let mut worker = new_worker(&archive, DeletionRules { policy, ..DeletionRules::default() });
    assert_eq!(worker.step(&now(80), &[(0, 0)].into()).unwrap(), 2);
    assert_eq!(worker.step(&now(90), &[(0, 0)].into()).unwrap(), 1);
    assert_eq!(files(dir.path()), 0, "both others are deleted");
    worker.step(&now(91), &[(0, 0)].into()).unwrap();
    let detail = worker.status.snapshot().detail;
    assert!(detail.contains("can't delete") && detail.contains("000000000.mp4"), "{detail}");
}

/// Many runs and cameras cost a step nothing, if nothing of them has changed.
#[test]
fn a_step_reads_what_changed_and_not_all_ledgers() {
    let dir = tempfile::tempdir().unwrap();
    let archive = Archive::open(dir.path()).unwrap();
    for run in 1..=50 {
        open_ledger(&archive, &ledger(run));
        for number in 0..3 {
            record(&archive, &ledger(run), number);
        }
    }
    let mut worker = new_worker(&archive, for_room(1000, 1));
    let mut step = |free| read_counts::measure(|| worker.step(&now(100), &[(0, free)].into()).unwrap());
    let (_, first) = step(1000);
    assert!(first.records >= 50 && first.rows >= 150, "{first:?}");
    let (freed, idle) = step(1000);
    assert_eq!((freed, idle.records), (0, 0));
    assert!(idle.rows < 10, "{idle:?}");
    assert_eq!(step(999).0, 1);
    let (_, after) = step(1000);
    assert!(after.records <= 3 && after.rows < 30, "{after:?}");
}

#[test]
fn footage_recorded_with_a_reset_clock_does_not_expire_early() {
    const DAY: i64 = 86_400;
    let dir = tempfile::tempdir().unwrap();
    let archive = recorded(dir.path(), RUN, 4);
    // The machine's clock had been reset, and was corrected after 40 s of recording.
    let today = 20_000 * DAY;
    let step = ClockStep { by_us: today * 1_000_000, recording_since_us: now(today).wall };
    let at = now(today + 40).wall;
    let kind = Kind::Event(step.to_event(at));
    archive.submit_blocking(ArchiveChange::Append { ledger: ledger(RUN), at, kind, file: None }).unwrap();
    let policy = RetentionPolicy { age_max: Some(Duration::from_secs(30 * 86_400)), bytes_max: None };
    let mut worker = new_worker(&archive, DeletionRules { policy, ..DeletionRules::default() });
    assert_eq!(worker.step(&now(today + 29 * DAY), &[(0, 0)].into()).unwrap(), 0);
    assert_eq!(worker.step(&now(today + 31 * DAY), &[(0, 0)].into()).unwrap(), 4);
}
