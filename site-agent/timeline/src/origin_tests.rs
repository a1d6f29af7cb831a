//! The ledgers of cards and partners in the timeline of a real archive. Segment n is recorded from 10 n to 10 n + 4 s.

use archive::fixtures::{append, gap, ledger, open_ledger, record, segment, site};
use archive::unfinished::NoUnfinishedSegments;
use archive::{ArchiveChange, LedgerSender, VaultArchive, VaultChange};
use wire::entry::Entry;
use wire::proto::entry::Kind;
use wire::proto::{self, GapCause};
use wire::{LedgerId, OriginKind, RangeSet, StreamId, TimeRange, UnixMicros};

use super::*;
use crate::coverage::{Viewpoint, cause_name, summary};
use crate::runs::SiteRunIndex;

const S: i64 = 1_000_000;

fn marked(origin: u8, kind: OriginKind) -> LedgerId {
    LedgerId { origin: ledger(origin).origin.with_kind(kind), ..ledger(origin) }
}

fn submit(archive: &VaultArchive, change: impl Into<VaultChange>) {
    archive.submit_blocking(change).unwrap();
}

fn open_standby(archive: &VaultArchive, ledger: &LedgerId) {
    submit(
        archive,
        ArchiveChange::OpenStandby { ledger: ledger.clone(), site: site(), opened: UnixMicros(0) },
    );
}

fn receive(archive: &VaultArchive, ledger: &LedgerId, kinds: Vec<Kind>) {
    let entries = kinds.into_iter().map(|kind| Entry::new(UnixMicros(1), kind)).collect();
    let first = archive.ledger(ledger).unwrap().next();
    submit(
        archive,
        VaultChange::Entries { site: site(), ledger: ledger.clone(), first, entries, receipts: vec![] },
    );
}

/// Checks on the way that the overview says the same.
fn read(archive: &VaultArchive, viewpoint: Viewpoint) -> Timeline {
    let context = TimelineContext { viewpoint, now: UnixMicros(1000 * S), ..TimelineContext::default() };
    let (stream, range) = ((&site(), &ledger(1).stream), TimeRange::from_micros(0, 60 * S));
    let found = timeline(archive, &NoUnfinishedSegments, stream, range, context.clone()).unwrap();
    let runs = SiteRunIndex::of(archive, stream.0);
    let overview = overview(&runs, &NoUnfinishedSegments, stream, range, context).unwrap();
    assert_eq!((overview.spans, overview.standby), (summary(&found.spans), Vec::new()));
    found
}

fn state_at(timeline: &Timeline, second: i64) -> (String, OriginKind) {
    let what = &timeline.spans.iter().find(|span| span.end.0 > second * S).unwrap().what;
    (what.reason().0.map_or_else(|| what.state().name().to_owned(), cause_name), what.origin_kind())
}

fn assert_states(timeline: &Timeline, expected: &[(i64, &str, OriginKind)]) {
    for (second, state, kind) in expected {
        assert_eq!(state_at(timeline, *second), ((*state).to_owned(), *kind), "at {second} s");
    }
}

#[test]
fn a_recorder_comes_before_a_partner_and_that_before_a_card() {
    let dir = tempfile::tempdir().unwrap();
    let archive = VaultArchive::open(dir.path()).unwrap();
    let (card, partner) = (marked(3, OriginKind::Card), marked(2, OriginKind::Partner));
    open_ledger(&archive, &card);
    open_standby(&archive, &partner);
    open_ledger(&archive, &ledger(1));
    for (ledger, numbers) in [(&card, 0..4), (&partner, 1..3), (&ledger(1), 2..3)] {
        for number in numbers {
            record(&archive, ledger, number);
        }
    }
    let found = read(&archive, Viewpoint::Recorder);
    let kinds = [1, 11, 21, 31].map(|second| state_at(&found, second).1);
    assert_eq!(kinds, [OriginKind::Card, OriginKind::Partner, OriginKind::Recorder, OriginKind::Card]);
    let errors = [0, 10].map(|second| {
        found.time_error_us(TimeRange::new(UnixMicros(second * S), UnixMicros((second + 4) * S)))
    });
    assert_eq!(errors, [Some(0), None]);
}

#[test]
fn a_card_is_no_run_and_no_conflict_and_says_why_a_gap_stays() {
    let dir = tempfile::tempdir().unwrap();
    let archive = VaultArchive::open(dir.path()).unwrap();
    let card = marked(3, OriginKind::Card);
    for ledger in [&ledger(1), &card] {
        open_ledger(&archive, ledger);
        let (parts, entry) = segment(ledger, 0);
        let mut file = archive::OpenSegment::create(archive.dir(), ledger, wire::SegmentNumber(0)).unwrap();
        parts.iter().for_each(|part| file.append(part).unwrap());
        let long = proto::Segment { end_us: 10 * S, ..entry };
        append(&archive, ledger, Kind::Segment(long), Some(file.close())).unwrap();
    }
    submit(&archive, ArchiveChange::End { ledger: ledger(1) });
    let (cause, detail) = (GapCause::CameraDown.into(), "the card is empty".to_owned());
    append(&archive, &card, Kind::Gap(proto::Gap { start_us: 11 * S, end_us: 30 * S, cause, detail }), None)
        .unwrap();
    let found = read(&archive, Viewpoint::Recorder);
    assert!(found.conflicts.is_empty());
    let reasons: Vec<_> = found.spans.iter().map(|span| span.what.reason()).collect();
    assert_eq!(
        reasons,
        [(None, ""), (Some(GapCause::HostDown), "the recorder was not running; the card is empty")]
    );
}

#[test]
fn a_partners_entries_cover_gaps_at_the_hub_and_hide_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let archive = VaultArchive::open(dir.path()).unwrap();
    let (own, partner) = (ledger(1), marked(2, OriginKind::Partner));
    let entry = |ledger: &LedgerId, number| Kind::Segment(segment(ledger, number).1);
    let by = LedgerSender { site: site(), host: Some("shop-2".to_owned()) };
    submit(&archive, VaultChange::OpenHosted { ledger: partner.clone(), by, opened: UnixMicros(0) });
    receive(
        &archive,
        &partner,
        vec![entry(&partner, 0), entry(&partner, 1), entry(&partner, 2), gap(30 * S, 40 * S)],
    );
    open_ledger(&archive, &own);
    receive(&archive, &own, vec![entry(&own, 0)]);
    submit(&archive, ArchiveChange::End { ledger: own });
    let deleted = proto::Tombstone {
        ledger: Some(partner.to_proto()),
        seqs: RangeSet::from(2..3).to_proto(),
        cause: GapCause::Expired.into(),
        start_us: 20 * S,
        end_us: 24 * S,
    };
    receive(&archive, &partner, vec![Kind::Tombstone(deleted)]);
    assert_states(
        &read(&archive, Viewpoint::Vault { late: None }),
        &[
            (1, "arriving", OriginKind::Recorder),
            (11, "at_site", OriginKind::Partner),
            (21, "host_down", OriginKind::Recorder),
            (31, "host_down", OriginKind::Recorder),
            (51, "host_down", OriginKind::Recorder),
        ],
    );
}

#[test]
fn at_the_partner_its_own_runs_explain_the_gaps() {
    let dir = tempfile::tempdir().unwrap();
    let archive = VaultArchive::open(dir.path()).unwrap();
    let partner = marked(2, OriginKind::Partner);
    open_standby(&archive, &partner);
    record(&archive, &partner, 0);
    append(&archive, &partner, gap(4 * S, 20 * S), None).unwrap();
    submit(&archive, ArchiveChange::End { ledger: partner });
    assert_states(
        &read(&archive, Viewpoint::Recorder),
        &[
            (1, "recorded", OriginKind::Partner),
            (10, "camera_down", OriginKind::Recorder),
            (30, "host_down", OriginKind::Recorder),
        ],
    );
}

#[test]
fn a_takeover_explains_a_stream_for_as_long_as_its_standby_records_the_camera() {
    let dir = tempfile::tempdir().unwrap();
    let archive = VaultArchive::open(dir.path()).unwrap();
    let (own, main) = (ledger(1), ledger(2));
    let beside = |camera| LedgerId { stream: StreamId::new(camera, "sub").unwrap(), ..ledger(2) };
    open_ledger(&archive, &own);
    record(&archive, &own, 0);
    for (ledger, numbers) in [(&main, 1..2), (&beside(main.stream.camera()), 2..4), (&beside("other"), 2..6)]
    {
        let opened = UnixMicros(10 * S);
        submit(&archive, ArchiveChange::OpenStandby { ledger: ledger.clone(), site: site(), opened });
        numbers.for_each(|number| {
            record(&archive, ledger, number);
        });
    }
    let viewpoint = Viewpoint::Vault { late: Some("the site is not connected".to_owned()) };
    let context = TimelineContext { viewpoint, now: UnixMicros(1000 * S), ..TimelineContext::default() };
    let range = TimeRange::from_micros(0, 60 * S);
    let found = timeline(&archive, &NoUnfinishedSegments, (&site(), &main.stream), range, context).unwrap();
    assert_eq!(
        [5, 20, 33, 35].map(|second| state_at(&found, second).0),
        ["host_down", "host_down", "host_down", "pending"]
    );
}
