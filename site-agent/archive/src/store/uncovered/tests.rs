use bytes::Bytes;
use wire::Seq;
use wire::entry::Entry;
use wire::proto::{self, entry::Kind};

use super::*;
use crate::fixtures::{append, gap, ledger, open_ledger, site};
use crate::store::ArchiveChange;

const S: i64 = 1_000_000;

fn segment(number: u64, start_s: i64, end_s: i64) -> Kind {
    let (start_us, end_us) = (start_s * S, end_s * S);
    let (hash, fragments) = (Bytes::from_static(&[0; 32]), vec![proto::Fragment::default()]);
    Kind::Segment(proto::Segment {
        number,
        start_us,
        end_us,
        hash: hash.clone(),
        header_hash: hash,
        fragments,
        ..Default::default()
    })
}

fn holes(archive: &Archive, from_s: i64, to_s: i64) -> Vec<(i64, i64)> {
    without(FootageFilter::Held, archive, from_s, to_s)
}

fn without(footage: FootageFilter, archive: &Archive, from_s: i64, to_s: i64) -> Vec<(i64, i64)> {
    let range = (UnixMicros(from_s * S), UnixMicros(to_s * S));
    let holes = archive.times_without_footage(&site(), &ledger(1).stream, range, footage).unwrap();
    holes.into_iter().map(|(start, end)| (start.0 / S, end.0 / S)).collect()
}

#[test]
fn a_hole_is_where_no_run_has_footage() {
    let dir = tempfile::tempdir().unwrap();
    let archive = Archive::open(dir.path()).unwrap();
    open_ledger(&archive, &ledger(1));
    open_ledger(&archive, &ledger(2));
    for (run, kind) in [
        (1, segment(0, 100, 110)),
        (1, segment(1, 110, 120)),
        (1, gap(120 * S, 150 * S)),
        (1, segment(2, 150, 160)),
        (2, segment(0, 155, 170)),
        (2, segment(1, 165, 168)),
        (2, segment(2, 180, 190)),
        (2, segment(3, 190, 200)),
    ] {
        append(&archive, &ledger(run), kind, None).unwrap();
    }
    assert_eq!(holes(&archive, 90, 210), [(90, 100), (120, 150), (170, 180), (200, 210)]);
    assert_eq!(holes(&archive, 105, 115), []);
    assert_eq!(holes(&archive, 130, 185), [(130, 150), (170, 180)]);

    let change = ArchiveChange::Damaged { ledger: ledger(2), seq: Seq(2) };
    archive.submit_blocking(change).unwrap();
    assert_eq!(holes(&archive, 150, 200), [(170, 190)], "what is damaged is not held");
    assert_eq!(
        without(FootageFilter::HeldOrAtSite, &archive, 150, 200),
        [(170, 190)],
        "nor does it come by itself"
    );
}

#[test]
fn in_a_vault_what_is_still_to_come_is_no_hole() {
    let dir = tempfile::tempdir().unwrap();
    let archive = Archive::open(dir.path()).unwrap();
    open_ledger(&archive, &ledger(1));
    let entries = [segment(0, 0, 10), gap(10 * S, 12 * S), segment(1, 12, 20)];
    let entries = entries.map(|kind| Entry::new(UnixMicros(1), kind)).to_vec();
    let change = ArchiveChange::Entries { site: site(), ledger: ledger(1), first: Seq(0), entries };
    archive.submit_blocking(change).unwrap();
    assert_eq!(holes(&archive, 0, 20), [(0, 20)]);
    assert_eq!(without(FootageFilter::HeldOrAtSite, &archive, 0, 20), [(10, 12)]);
}

#[test]
fn a_gap_is_found_however_long_ago_it_began() {
    const DAY: i64 = 24 * 3600;
    let dir = tempfile::tempdir().unwrap();
    let archive = Archive::open(dir.path()).unwrap();
    open_ledger(&archive, &ledger(1));
    let begins = 1_700_000_000;
    let lengths = [3600, 3 * 3600, DAY, 21 * DAY, 400 * DAY, 20 * 365 * DAY];
    for length in lengths {
        append(&archive, &ledger(1), gap((begins - length) * S, begins * S), None).unwrap();
    }
    let found = |at_s: i64| {
        let range = (UnixMicros(at_s * S), UnixMicros(at_s * S + 1));
        let found = archive.query(&site(), &ledger(1).stream, range.0, range.1).unwrap();
        assert!(found.is_sorted_by_key(|one| one.start));
        found.len()
    };
    assert_eq!((found(begins - 1), found(begins)), (lengths.len(), 0));
    for (index, length) in lengths.into_iter().enumerate() {
        assert_eq!(found(begins - length), lengths.len() - index, "{length} s before the end");
        assert_eq!(found(begins - length - 1), lengths.len() - index - 1, "before it began");
    }
}
