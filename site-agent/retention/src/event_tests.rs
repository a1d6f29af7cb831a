//! Typed events follow their footage.

use archive::fixtures::{append_event, event, ledger, open_ledger, record, segment, site};
use archive::{EventSearch, MarkSearch, VaultArchive, VaultChange, read_counts};
use timeline::others::{EventQuery, OtherArchives};
use wire::entry::Entry;
use wire::proto::GapCause;
use wire::proto::entry::Kind;
use wire::{LedgerId, RangeSet, Seq, TimeRange, proto};

use super::plan::RetentionPolicy;
use super::*;

fn at(seconds: i64) -> UnixMicros {
    UnixMicros(seconds * 1_000_000)
}

fn opened() -> (VaultArchive, tempfile::TempDir) {
    let dir = tempfile::tempdir().unwrap();
    let archive = VaultArchive::open(dir.path()).unwrap();
    open_ledger(&archive, &ledger(1));
    (archive, dir)
}

/// An event of an instant, whose id is its time.
fn happen(archive: &VaultArchive, seconds: i64) {
    let mut record = event(seconds as u64, "sale", seconds..seconds);
    record.details.text = Some(format!("receipt {seconds}"));
    record.cells = vec![api::events::Cells([1; 9])];
    append_event(archive, &ledger(1), &record);
}

fn hold(from: i64, to: i64) -> Hold {
    let (from, to, until) = (at(from), at(to), UnixMicros::MAX);
    Hold {
        site: site(),
        cameras: BTreeSet::new(),
        time: TimeRange::new(from, to),
        until,
        reason: String::new(),
    }
}

/// Runs retention until it has nothing to do.
fn retain(archive: &VaultArchive, policy: RetentionPolicy, holds: Holds, writer: TombstoneDestination) {
    let rules = Arc::new(move || DeletionRules { policy, ..DeletionRules::default() });
    let settings = RetentionSettings { rules, holds: Arc::new(holds), ballast_bytes: 0, writer };
    let now = Now { wall: at(100_000), trusted: Some(TrustedTime::assumed(at(100_000))) };
    let mut worker = RetentionWorker::new(archive.for_recorder(), settings, Arc::default(), now.wall);
    // A size limit waits until another thread has measured what holds keep.
    let free = [(FIRST, u64::MAX / 2)].into();
    while worker.step(&now, &free).unwrap() > 0 || worker.status.snapshot().kept_bytes.is_none() {
        worker.events = EventSweep::default(); // without its pause
    }
}

fn at_site() -> TombstoneDestination {
    TombstoneDestination::Run(ledger(9).origin)
}

fn holding(all: &[Hold]) -> Holds {
    let holds = Holds::default();
    holds.set(all.to_vec());
    holds
}

/// The times of the events, on which searches, marks and the list of entries must agree.
fn left(archive: &VaultArchive) -> Vec<i64> {
    let (search, seconds) =
        (EventSearch::within(TimeRange::new(at(0), at(100_000))), |at: UnixMicros| at.0 / 1_000_000);
    let by_text = EventSearch { text: Some("receipt".to_owned()), ..search.clone() };
    let found = archive.search_events(&site(), &by_text).unwrap();
    let found: Vec<_> = found.iter().rev().map(|event| seconds(event.start_us)).collect();
    let marks = archive
        .event_marks(&site(), &MarkSearch { with_amounts: false, events: search, step: Duration::ZERO })
        .unwrap();
    let marks = marks.iter().flat_map(|camera| &camera.marks);
    assert_eq!(marks.map(|mark| seconds(mark.from_us)).collect::<Vec<_>>(), found);
    let query = EventQuery {
        stream: ledger(1).stream,
        range: TimeRange::new(at(0), at(100_000)),
        kind: String::new(),
        limit: 99,
    };
    assert_eq!(OtherArchives::default().events(archive, &site(), &query).unwrap().events.len(), found.len());
    found
}

#[test]
fn old_events_go_without_any_footage_unless_a_hold_keeps_them() {
    let (archive, _dir) = opened();
    let old: Vec<_> = (0..20).map(|hour| hour * 3600 + 5).collect();
    old.iter().chain(&[98_999, 99_001]).for_each(|seconds| happen(&archive, *seconds));
    let policy = RetentionPolicy { age_max: Some(Duration::from_secs(1000)), bytes_max: None };

    retain(&archive, policy, Holds::unknown("the node has just started"), at_site());
    assert_eq!(left(&archive).len(), 22);
    retain(&archive, policy, holding(&[hold(3605, 3606)]), at_site());
    assert_eq!(left(&archive), [3605, 99_001]);
    retain(&archive, policy, holding(&[]), at_site());
    assert_eq!(left(&archive), [99_001]);

    retain(&archive, RetentionPolicy { age_max: Some(Duration::ZERO), ..policy }, holding(&[]), at_site());
    assert_eq!(left(&archive), [0; 0]);
    let search = EventSearch {
        text: Some("receipt".to_owned()),
        ..EventSearch::within(TimeRange::new(at(0), at(100_000)))
    };
    let (_, read) = read_counts::measure(|| archive.search_events(&site(), &search).unwrap());
    assert_eq!(read.rows, 1, "only the camera's own row is left");
    assert_eq!(archive.ledger(&ledger(1)).unwrap().next, 22, "the entries stay");
}

#[test]
fn events_go_with_footage_that_is_deleted_for_room() {
    let (archive, _dir) = opened();
    // Segment n is from 10 n s to 10 n + 4 s, so each second event is in a gap.
    for number in 0..4 {
        record(&archive, &ledger(1), number);
        [2, 7].iter().for_each(|second| happen(&archive, number as i64 * 10 + second));
    }
    let policy = RetentionPolicy { age_max: None, bytes_max: Some(segment(&ledger(1), 0).1.bytes * 3 / 2) };
    retain(&archive, policy, holding(&[hold(11, 12)]), at_site());
    assert_eq!(left(&archive), [12, 27, 32, 37]);
}

#[test]
fn a_hub_follows_the_site_only_where_it_has_no_footage() {
    let (archive, _dir) = opened();
    record(&archive, &ledger(1), 0);
    let send = |kind| {
        let (first, entries): (Seq, _) =
            (archive.ledger(&ledger(1)).unwrap().next(), vec![Entry::new(at(1), kind)]);
        archive
            .submit_blocking(VaultChange::Entries {
                site: site(),
                ledger: ledger(1),
                first,
                entries,
                receipts: vec![],
            })
            .unwrap();
    };
    (1..3).for_each(|number| send(Kind::Segment(segment(&ledger(1), number).1)));
    [2, 7, 12, 22].iter().for_each(|seconds| happen(&archive, *seconds));
    send(Kind::Tombstone(proto::Tombstone {
        ledger: Some(ledger(1).to_proto()),
        seqs: RangeSet::from(0..2).to_proto(),
        cause: GapCause::Expired.into(),
        start_us: 0,
        end_us: segment(&ledger(1), 1).1.end_us,
    }));
    retain(&archive, RetentionPolicy::default(), holding(&[]), TombstoneDestination::Vault(ledger(9).origin));
    assert_eq!(left(&archive), [2, 7, 22]);
}

#[test]
fn deleted_salvage_takes_earlier_events_along_only_once_the_original_is_gone_too() {
    let (archive, _dir) = opened();
    let (salvage, writer) = (ledger(2), TombstoneDestination::Vault(ledger(9).origin));
    let open = ArchiveChange::OpenSalvage { ledger: salvage.clone(), site: site(), opened: at(0) };
    archive.submit_blocking(open).unwrap();
    [&ledger(1), &salvage].into_iter().for_each(|of| _ = record(&archive, of, 1));
    [7, 12].iter().for_each(|seconds| happen(&archive, *seconds));
    let left_without = |of: LedgerId| {
        let ledger = writer.ledger(&archive, &site(), &of.stream, at(20)).unwrap();
        let (seqs, cause) = ((0..1).into(), GapCause::Expired);
        archive.submit_blocking(ArchiveChange::Free { ledger, at: at(20), of, seqs, cause }).unwrap();
        retain(&archive, RetentionPolicy::default(), holding(&[]), writer);
        left(&archive)
    };
    assert_eq!(left_without(salvage), [7, 12]);
    assert_eq!(left_without(ledger(1)), [0; 0]);
}
