//! The index of events in a real archive.

use std::time::Duration;

use api::events::{Area, Cells, EventMark};
use wire::proto::RecalledKind;
use wire::{RangeSet, Seq, TimeRange, UnixMicros};

use super::*;
use crate::events::{EventOrder, EventSearch, MarkSearch};
use crate::fixtures::{append_event, event, ledger, open_ledger, site};
use crate::store::{ArchiveChange, RestoredLedger, VaultArchive, VaultChange, read_counts};

const DAY: i64 = 86_400;
const LEFT: Area = Area { x: 0.0, y: 0.0, width: 0.25, height: 1.0 };
const RIGHT: Area = Area { x: 0.75, y: 0.0, width: 0.25, height: 1.0 };

fn at(seconds: i64) -> UnixMicros {
    UnixMicros(seconds * 1_000_000)
}

fn within(from: i64, to: i64) -> EventSearch {
    EventSearch::within(TimeRange::new(at(from), at(to)))
}

fn opened() -> (VaultArchive, tempfile::TempDir) {
    let dir = tempfile::tempdir().unwrap();
    let archive = VaultArchive::open(dir.path()).unwrap();
    [1, 2].iter().for_each(|origin| open_ledger(&archive, &ledger(*origin)));
    (archive, dir)
}

fn entry(record: &EventRecord) -> Entry {
    Entry::new(UnixMicros(1), Kind::Event(record.to_entry()))
}

fn receive(archive: &VaultArchive, ledger: &LedgerId, records: &[EventRecord]) {
    open_ledger(archive, ledger);
    let (first, entries) = (archive.ledger(ledger).unwrap().next(), records.iter().map(entry).collect());
    archive
        .submit_blocking(VaultChange::Entries {
            site: site(),
            ledger: ledger.clone(),
            first,
            entries,
            receipts: vec![],
        })
        .unwrap();
}

fn ids(archive: &VaultArchive, search: &EventSearch) -> Vec<u64> {
    archive.search_events(&site(), search).unwrap().iter().map(|event| event.id.0).collect()
}

fn continued(first: &EventRecord, seconds: std::ops::Range<i64>) -> EventRecord {
    EventRecord { from_us: at(seconds.start), to_us: at(seconds.end), ..first.clone() }
}

#[test]
fn records_are_indexed_and_announced_whichever_way_they_arrive() {
    let (archive, _dir) = opened();
    let mut heard = archive.typed_events();
    append_event(&archive, &ledger(1), &event(1, "motion", 10..11));
    receive(&archive, &ledger(3), &[event(2, "sale", 20..20)]);
    let about = RestoredLedger { site: site(), opened: at(0), by: RecalledKind::Standby };
    let (entries, acked) = (vec![entry(&event(3, "person", 30..31))], RangeSet::new());
    let restored = ArchiveChange::Restored { ledger: ledger(4), about, first: Seq(0), entries, acked };
    archive.submit_blocking(restored).unwrap();
    // The second entry is refused, and the first with it.
    let impossible = crate::fixtures::gap(i64::MAX - 1, i64::MAX);
    let entries = vec![entry(&event(4, "sale", 40..40)), Entry::new(at(1), impossible)];
    let refused =
        VaultChange::Entries { site: site(), ledger: ledger(2), first: Seq(0), entries, receipts: vec![] };
    archive.submit_blocking(refused).unwrap_err();

    assert_eq!(ids(&archive, &within(0, 100)), [3, 2, 1]);
    let heard: Vec<_> = std::iter::from_fn(|| heard.try_recv().ok()).map(|new| new.record.id.0).collect();
    assert_eq!(heard, [1, 2, 3]);
    assert!(!archive.is_indexing_events(&site()));
    assert!(archive.search_events(&SiteId::new("shop").unwrap(), &within(0, 100)).unwrap().is_empty());
}

#[test]
fn an_event_goes_on_only_while_its_last_record_is_open_and_recent() {
    let (archive, _dir) = opened();
    let now = wire::clock::wall().0 / 1_000_000;
    let read = || archive.typed_event(&site(), "till-1", EventId(1)).unwrap().unwrap();
    let mut first = EventRecord { open: true, ..event(1, "person", now - 70..now - 60) };
    (first.details.score, first.details.area) = (Some(0.9), Some(LEFT));
    append_event(&archive, &ledger(1), &first);
    assert!(!read().ongoing, "its recorder may have died");
    let mut second = continued(&first, now - 60..now);
    (second.details.score, second.details.area) = (Some(0.5), Some(RIGHT));
    append_event(&archive, &ledger(1), &second);
    assert!(read().ongoing);
    append_event(&archive, &ledger(2), &EventRecord { open: false, ..continued(&second, now..now) });
    append_event(&archive, &ledger(1), &second);

    let whole = read();
    assert_eq!((whole.start_us, whole.end_us, whole.ongoing), (at(now - 70), at(now), false));
    assert_eq!((whole.details.score, whole.details.area), (Some(0.9), Some(Area { width: 1.0, ..LEFT })));
    assert_eq!(archive.search_events(&site(), &within(now - 100, now + 1)).unwrap(), [whole]);
}

#[test]
fn an_event_that_was_posted_at_two_places_is_the_earlier_one() {
    for starts in [[100, 9000], [9000, 100]] {
        let (archive, _dir) = opened();
        for (origin, start) in (1..).zip(starts) {
            append_event(&archive, &ledger(origin), &event(7, "sale", start..start));
        }
        let found = archive.search_events(&site(), &within(0, DAY)).unwrap();
        assert_eq!(
            found.iter().map(|one| (one.start_us, one.end_us)).collect::<Vec<_>>(),
            [(at(100), at(100))]
        );
        let marks = MarkSearch { with_amounts: false, events: within(0, DAY), step: Duration::from_secs(60) };
        let mark = EventMark { from_us: at(100), to_us: at(100), alarm: true };
        assert_eq!(archive.event_marks(&site(), &marks).unwrap()[0].marks, [mark]);
    }
}

#[test]
fn an_event_that_began_days_before_the_range_is_found() {
    let (archive, _dir) = opened();
    let first = event(1, "tamper", 10..20);
    receive(
        &archive,
        &ledger(1),
        &[first.clone(), event(2, "sale", 30..30), continued(&first, 3 * DAY..3 * DAY + 9)],
    );
    let found = archive.search_events(&site(), &within(2 * DAY, 2 * DAY + 1)).unwrap();
    assert_eq!(found.iter().map(|one| (one.id.0, one.match_us)).collect::<Vec<_>>(), [(1, at(2 * DAY))]);
    assert!(ids(&archive, &within(3 * DAY + 9, 4 * DAY)).is_empty());
}

#[test]
fn a_rectangle_finds_the_second_in_which_something_was_there() {
    let (archive, _dir) = opened();
    let (left, right) = (LEFT.cells(), RIGHT.cells());
    let mut walk = EventRecord { open: true, cells: vec![left; 3], ..event(1, "motion", 100..103) };
    walk.details.area = Some(Area { width: 1.0, ..LEFT });
    let on = EventRecord { cells: vec![left, Cells::default(), right, right], ..continued(&walk, 103..107) };
    let mut person = EventRecord { open: true, ..event(2, "person", 200..210) };
    person.details.area = Some(LEFT);
    let mut moved = continued(&person, 210..220);
    moved.details.area = Some(RIGHT);
    let mut car = event(3, "vehicle", 300..305);
    car.details.area = Some(RIGHT);
    receive(&archive, &ledger(1), &[walk, on, person, moved, car, event(4, "sale", 400..400)]);

    let found = |area, from, to| -> Vec<_> {
        let search = EventSearch { area: Some(area), order: EventOrder::Oldest, ..within(from, to) };
        let events = archive.search_events(&site(), &search).unwrap();
        events.iter().map(|one| (one.id.0, one.match_us.0 / 1_000_000)).collect()
    };
    assert_eq!(found(RIGHT, 0, 999), [(1, 105), (2, 210), (3, 300)]);
    assert_eq!(found(LEFT, 102, 999), [(1, 102), (2, 200)]);
    assert_eq!(found(RIGHT, 0, 105), []);
    assert_eq!(found(LEFT, 104, 150), []);
    assert_eq!(found(Area { x: 0.4, width: 0.2, ..LEFT }, 0, 999), []);
}

#[test]
fn a_search_for_something_rare_reads_summaries_and_not_events() {
    let (archive, _dir) = opened();
    let sale = |n: i64| {
        let mut sale = event(n as u64, if n == 777 { "refund" } else { "sale" }, n * 18..n * 18);
        sale.details.text = Some(format!("Receipt {}", 100_000 + n * 37));
        sale.details.area = Some(if n == 777 { RIGHT } else { LEFT });
        sale
    };
    receive(&archive, &ledger(1), &(0..4800).map(sale).collect::<Vec<_>>());
    for search in [
        EventSearch { kinds: vec!["refund".to_owned()], ..within(0, DAY) },
        EventSearch { text: Some("PT 128749".to_owned()), ..within(0, DAY) },
        EventSearch { area: Some(RIGHT), ..within(0, DAY) },
    ] {
        let (found, read) = read_counts::measure(|| ids(&archive, &search));
        assert!(found == [777] && read.rows < 600, "{found:?} after {read:?} for {search:?}");
    }
    let (found, read) = read_counts::measure(|| ids(&archive, &EventSearch { limit: 2, ..within(0, DAY) }));
    assert!(found == [4799, 4798] && read.rows < 40, "{found:?} after {read:?}");
    let marks = MarkSearch { with_amounts: false, events: within(0, DAY), step: Duration::from_secs(60) };
    let (marks, read) = read_counts::measure(|| archive.event_marks(&site(), &marks).unwrap());
    assert!(marks[0].marks.len() == 1 && read.rows < 40, "{marks:?} after {read:?}");
}
