//! Retention of footage that was recorded before its clock had been compared with the hub's. Times are in seconds.

use std::ops::Range;

use archive::fixtures::{append, ledger, open_ledger, record, segment, site};
use archive::{Archive, ClockConfirmation, OpenSegment, TrueTime};
use timeline::availability;
use timeline::coverage::Losses;
use wire::proto::entry::Kind;
use wire::proto::{self, ClockSetting};
use wire::{SegmentNumber, TimeRange, UnixMicros};

use super::RetentionWorker;
use super::plan::{DeletionRules, Hold, RetentionPolicy};
use super::tests::{RUN, for_room, new_worker, now};

const S: i64 = 1_000_000;
const AGE: i64 = 1000;
const BOOT: u64 = 7;

fn with_archive(test: impl FnOnce(&Archive)) {
    let dir = tempfile::tempdir().unwrap();
    let archive = Archive::open(dir.path()).unwrap();
    open_ledger(&archive, &ledger(RUN));
    test(&archive);
}

/// Segment n is stored as 10 n s to 10 n + 4 s, by a clock according to which the boot was at 0.
fn record_unchecked(archive: &Archive, run: u8, boot: u64, numbers: Range<u64>) {
    let ledger = ledger(run);
    open_ledger(archive, &ledger);
    for number in numbers {
        let (parts, entry) = segment(&ledger, number);
        let mut file = OpenSegment::create(archive.dir(), &ledger, SegmentNumber(number)).unwrap();
        parts.iter().for_each(|part| file.append(part).unwrap());
        let entry = proto::Segment { unchecked_clock: Some(ClockSetting { boot, booted_us: 0 }), ..entry };
        append(archive, &ledger, Kind::Segment(entry), Some(file.close())).unwrap();
    }
}

fn confirm(archive: &Archive, run: u8, booted: i64, at: i64, earlier_boots: &[u64]) {
    open_ledger(archive, &ledger(run));
    let confirmation = ClockConfirmation {
        at_us: at * S,
        boot: BOOT,
        booted_us: booted * S,
        earlier_boots: earlier_boots.to_vec(),
        checked_until_us: Some(3000 * S),
    };
    append(archive, &ledger(run), Kind::Event(confirmation.to_event()), None).unwrap();
}

fn worker(archive: &Archive, held: Option<Range<i64>>) -> RetentionWorker {
    let hold = |held: Range<i64>| Hold {
        site: site(),
        cameras: Default::default(),
        time: TimeRange::from_micros(held.start * S, held.end * S),
        until: UnixMicros::MAX,
        reason: String::new(),
    };
    let age_max = Some(std::time::Duration::from_secs(AGE.unsigned_abs()));
    let policy = RetentionPolicy { age_max, bytes_max: None };
    new_worker(
        archive,
        DeletionRules { policy, holds: Vec::from_iter(held.map(hold)), ..DeletionRules::default() },
    )
}

fn deleted(worker: &mut RetentionWorker, at: i64) -> usize {
    let steps = std::iter::repeat_with(|| worker.step(&now(at), &[(0, 0)].into()).unwrap());
    steps.take_while(|deleted| *deleted > 0).sum()
}

fn true_times(archive: &Archive) -> Vec<TrueTime> {
    archive.doubted_footage((&site(), &ledger(1).stream)).iter().map(|one| one.true_time).collect()
}

#[test]
fn footage_of_1970_waits_for_the_confirmation_of_a_later_run_and_then_has_its_true_age() {
    with_archive(|archive| {
        record_unchecked(archive, 1, BOOT, 0..4);
        let mut worker = worker(archive, None);
        assert_eq!(deleted(&mut worker, 9000), 0);
        confirm(archive, RUN, 5000, 5100, &[]);
        assert_eq!(true_times(archive), [TrueTime::Measured { error_us: -5000 * S }]);
        assert_eq!([AGE + 5003, AGE + 5015, AGE + 5035].map(|at| deleted(&mut worker, at)), [0, 2, 2]);
        assert_eq!(true_times(archive), []);
    });
}

#[test]
fn a_hold_keeps_misdated_footage_under_both_times_and_not_in_between() {
    for (held, kept) in [(10..14, 1), (5010..5014, 1), (100..4000, 0)] {
        with_archive(|archive| {
            record_unchecked(archive, 1, BOOT, 0..4);
            confirm(archive, RUN, 5000, 5100, &[]);
            let range = TimeRange::from_micros(held.start * S, held.end * S);
            let found =
                availability(archive, (&site(), &ledger(1).stream), range, &Losses::default()).unwrap();
            assert_eq!(usize::try_from(found.at_hub.segments), Ok(kept), "{held:?}");
            assert_eq!(deleted(&mut worker(archive, Some(held.clone())), 9000), 4 - kept, "{held:?}");
        });
    }
}

#[test]
fn footage_of_earlier_boots_ages_from_the_confirmation_and_is_held_for_any_time_that_it_may_be_of() {
    for (held, kept) in [(None, 0), (Some(4000..4001), 4), (Some(2000..2001), 0)] {
        with_archive(|archive| {
            record_unchecked(archive, 1, 5, 0..2);
            record_unchecked(archive, 2, 6, 0..2);
            confirm(archive, RUN, 5000, 5100, &[5, 6]);
            let unknown =
                TrueTime::Unknown { after: Some(UnixMicros(3000 * S)), before: UnixMicros(5100 * S) };
            assert_eq!(true_times(archive), [unknown; 2]);
            let mut worker = worker(archive, held);
            assert_eq!([AGE + 5099, AGE + 5101].map(|at| deleted(&mut worker, at)), [0, 4 - kept]);
        });
    }
}

#[test]
fn footage_that_is_dated_in_the_future_stays_and_lets_what_follows_it_expire() {
    with_archive(|archive| {
        record_unchecked(archive, 1, BOOT, 200..220);
        (30..33).for_each(|number| _ = record(archive, &ledger(1), number));
        confirm(archive, RUN, -1990, 300, &[]);
        let mut worker = worker(archive, None);
        assert_eq!([AGE + 400, AGE + 2200].map(|at| deleted(&mut worker, at)), [3, 20]);
    });
}

#[test]
fn a_full_disk_deletes_footage_whose_age_is_not_known() {
    with_archive(|archive| {
        record_unchecked(archive, 1, BOOT, 0..4);
        assert_eq!(new_worker(archive, for_room(1, 0)).step(&now(50), &[(0, 0)].into()).unwrap(), 1);
    });
}

#[test]
fn a_right_clock_leaves_nothing_to_say_and_a_later_claim_changes_that_no_more() {
    with_archive(|archive| {
        record_unchecked(archive, 1, BOOT, 0..4);
        confirm(archive, 2, 0, 100, &[]);
        confirm(archive, RUN, 5000, 5100, &[]);
        assert_eq!(true_times(archive), []);
    });
}

#[test]
fn a_claim_that_footage_is_of_the_future_is_not_believed() {
    with_archive(|archive| {
        record_unchecked(archive, 1, BOOT, 0..4);
        let in_a_year = wire::clock::wall().0 / S + 365 * 86_400;
        confirm(archive, RUN, in_a_year, in_a_year, &[]);
        let found = true_times(archive);
        assert!(
            matches!(found[..], [TrueTime::Unknown { before, .. }] if before <= wire::clock::wall()),
            "{found:?}"
        );
    });
}
