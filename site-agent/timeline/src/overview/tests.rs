use archive::fixtures::{append, gap, ledger, open_ledger, site, store_unchecked};
use archive::unfinished::{NoUnfinishedSegments, UnfinishedSpan};
use archive::{ArchiveChange, RestoredLedger, VaultArchive, VaultChange, read_counts};
use bytes::Bytes;
use proptest::prelude::*;
use wire::entry::Entry;
use wire::proto::entry::Kind;
use wire::proto::{self, GapCause, RecalledKind};
use wire::{ReplicationMode, Seq, TimeRange, UnixMicros};

use super::*;
use crate::coverage::{CoverageState, Viewpoint};
use crate::others::{ArchiveLink, OtherArchive, OtherArchives, OwnStream};
use crate::timeline;

const S: i64 = 1_000_000;
const DAY_S: i64 = 24 * 3600;

fn segment(number: u64, start_s: i64, end_s: i64) -> Kind {
    let hash = Bytes::from_static(&[0; 32]);
    Kind::Segment(proto::Segment {
        number,
        start_us: start_s * S,
        end_us: end_s * S,
        hash: hash.clone(),
        header_hash: hash,
        fragments: vec![proto::Fragment::default()],
        ..Default::default()
    })
}

fn minute(number: u64) -> Kind {
    segment(number, 60 * number.cast_signed(), 60 * (number.cast_signed() + 1))
}

fn entry(kind: Kind) -> Entry {
    Entry::new(UnixMicros(1), kind)
}

fn period(from_s: i64, to_s: i64) -> TimeRange {
    TimeRange::from_micros(from_s * S, to_s * S)
}

fn at_site() -> TimelineContext {
    TimelineContext { now: UnixMicros(1000 * DAY_S * S), ..TimelineContext::default() }
}

fn overview_of(archive: &VaultArchive, range: TimeRange, context: TimelineContext) -> Overview {
    let runs = SiteRunIndex::of(archive, &site());
    overview(&runs, &NoUnfinishedSegments, (&site(), &ledger(1).stream), range, context).unwrap()
}

fn states(spans: &[SummarySpan]) -> Vec<(TimeRange, CoverageState, Option<GapCause>)> {
    spans.iter().map(|span| (TimeRange::new(span.start, span.end), span.state, span.cause)).collect()
}

fn assert_matches_timeline(archive: &VaultArchive, range: TimeRange) {
    let at_hub = TimelineContext { viewpoint: Viewpoint::Vault { late: Some("away".into()) }, ..at_site() };
    let on_demand = TimelineContext { replicate: ReplicationMode::OnDemand, ..at_hub.clone() };
    for context in [at_site(), at_hub, on_demand] {
        let plain =
            timeline(archive, &NoUnfinishedSegments, (&site(), &ledger(1).stream), range, context.clone());
        assert_eq!(
            states(&overview_of(archive, range, context).spans),
            states(&summary(&plain.unwrap().spans))
        );
    }
}

fn rows_read(archive: &VaultArchive, range: TimeRange) -> usize {
    read_counts::measure(|| overview_of(archive, range, at_site())).1.rows
}

#[derive(Clone, Debug)]
enum Step {
    Segment {
        length_s: i64,
        with_footage: bool,
    },
    Gap(i64, GapCause),
    Event,
    ClockJump(i64),
    /// Deletes present entries one by one: how many to skip, and how many to delete.
    Delete(usize, usize, GapCause),
    Damage(u64),
    DiskAway(u64),
    DiskBack,
    Acknowledge(u64),
    Restart,
    /// Appends a segment as a version without extents does.
    EarlierVersion,
}

fn steps() -> impl Strategy<Value = Step> {
    use GapCause::{CameraDown, Corrupt, DiskFull, Expired, Starting, Stopped};
    let length_s =
        || prop::sample::select(vec![0, 7, 10, 10, 10, 10, 10, 10, 10, 10, 10, 10, 40_000, 150_000]);
    let gap_cause = prop::sample::select(vec![CameraDown, CameraDown, DiskFull, Starting, Stopped]);
    let deletion_cause = prop::sample::select(vec![Expired, Expired, Corrupt, DiskFull]);
    prop_oneof![
        80 => (length_s(), prop::bool::weighted(0.8))
            .prop_map(|(length_s, with_footage)| Step::Segment { length_s, with_footage }),
        25 => (length_s(), gap_cause).prop_map(|(length_s, cause)| Step::Gap(length_s, cause)),
        10 => Just(Step::Event),
        5 => (-40..40i64).prop_map(Step::ClockJump),
        10 => (0..4usize, 1..5usize, deletion_cause).prop_map(|(skip, n, cause)| Step::Delete(skip, n, cause)),
        6 => (0..25u64).prop_map(Step::Damage),
        4 => (0..25u64).prop_map(Step::DiskAway),
        2 => Just(Step::DiskBack),
        4 => (0..25u64).prop_map(Step::Acknowledge),
        1 => Just(Step::Restart),
        1 => Just(Step::EarlierVersion),
    ]
}

/// `clock_s` is the time that the run has reached.
fn play(archive: VaultArchive, run: u8, clock_s: &mut i64, step: Step) -> VaultArchive {
    let (ledger, at, start_s) = (ledger(run), UnixMicros(1), *clock_s);
    let record = archive.ledger(&ledger).unwrap();
    let submit = |change: ArchiveChange| _ = archive.submit_blocking(change).unwrap();
    let write = |kind| _ = append(&archive, &ledger, kind, None).unwrap();
    match step {
        Step::Segment { length_s, with_footage } => {
            *clock_s += length_s;
            let kind = segment(record.next, start_s, *clock_s);
            if with_footage || record.standby {
                write(kind);
            } else {
                let (first, entries) = (record.next(), vec![entry(kind)]);
                archive
                    .submit_blocking(VaultChange::Entries {
                        site: site(),
                        ledger,
                        first,
                        entries,
                        receipts: vec![],
                    })
                    .unwrap();
            }
        }
        Step::Gap(length_s, cause) => {
            *clock_s += length_s;
            let (start_us, end_us) = (start_s * S, *clock_s * S);
            write(Kind::Gap(proto::Gap { start_us, end_us, cause: cause.into(), detail: String::new() }));
        }
        Step::Event => write(Kind::Event(proto::Event { at_us: start_s * S, ..Default::default() })),
        Step::ClockJump(by_s) => *clock_s = (start_s + by_s).max(0),
        Step::Delete(skip, count, cause) => {
            for seq in record.present().values().skip(skip).take(count) {
                let (ledger, of, seqs) = (ledger.clone(), ledger.clone(), RangeSet::from(seq..seq + 1));
                submit(ArchiveChange::Free { ledger, at, of, seqs, cause });
            }
        }
        Step::Damage(seq) => submit(ArchiveChange::Damaged { ledger, seq: Seq(seq) }),
        Step::DiskAway(seq) => submit(ArchiveChange::Away { ledger, seqs: RangeSet::from(seq..seq + 3) }),
        Step::DiskBack => submit(ArchiveChange::Back { ledger, whole: record.away(), not: RangeSet::new() }),
        Step::Acknowledge(seq) => submit(ArchiveChange::Acked { ledger, seqs: (0..seq).into(), all: true }),
        Step::Restart | Step::EarlierVersion => {
            let dir = archive.dir().to_owned();
            drop(archive);
            if matches!(step, Step::EarlierVersion) {
                *clock_s += 10;
                store_unchecked(&dir, &ledger, [entry(segment(record.next, start_s, *clock_s))]);
            }
            return VaultArchive::open(&dir).unwrap();
        }
    }
    archive
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    #[test]
    fn the_overview_agrees_with_the_timeline(steps in prop::collection::vec((1..=3u8, steps()), 1..100)) {
        let dir = tempfile::tempdir().unwrap();
        let mut archive = VaultArchive::open(dir.path()).unwrap();
        open_ledger(&archive, &ledger(1));
        open_ledger(&archive, &ledger(2));
        let standby = ArchiveChange::OpenStandby { ledger: ledger(3), site: site(), opened: UnixMicros(0) };
        archive.submit_blocking(standby).unwrap();
        let mut clocks_s = [0, 0, 33, 55];
        for (run, step) in steps {
            let clock_s = &mut clocks_s[usize::from(run)];
            archive = play(archive, run, clock_s, step);
            assert_matches_timeline(&archive, period(*clock_s - 45, *clock_s + 15));
        }
        archive.submit_blocking(ArchiveChange::End { ledger: ledger(2) }).unwrap();
        assert_matches_timeline(&archive, period(-5, clocks_s.into_iter().max().unwrap() + 5));
    }
}

struct LinkTo(archive::ArchiveReader, Vec<UnfinishedSpan>);

impl UnfinishedSegments for LinkTo {
    fn tails(&self, _: &SiteId, _: &StreamId) -> Vec<UnfinishedSpan> {
        self.1.clone()
    }

    fn read(&self, _: &LedgerId, _: wire::SegmentNumber, _: u32) -> Option<Bytes> {
        None
    }
}

impl ArchiveLink for LinkTo {
    fn ask(&self, question: &[u8]) -> std::result::Result<Bytes, String> {
        Ok(crate::others::answer(&self.0, self, question).unwrap())
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]

    /// As after a move: the earlier keeper has the first entries, mostly without footage, and misses what follows.
    #[test]
    fn the_overview_of_two_archives_agrees_with_their_timeline(
        steps in prop::collection::vec(steps(), 20..80),
        known_to_both in 10..60usize,
    ) {
        let dirs = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let [mut earlier, mut present] = dirs.each_ref().map(|dir| VaultArchive::open(dir.path()).unwrap());
        open_ledger(&earlier, &ledger(1));
        open_ledger(&present, &ledger(1));
        let (mut clock_s, mut is_shared) = (0, true);
        for (at, step) in steps.into_iter().enumerate() {
            is_shared &= at < known_to_both && !(at >= 10 && matches!(step, Step::Delete(..)));
            let shared = match step.clone() {
                Step::Segment { length_s, with_footage } => Some(Step::Segment { length_s, with_footage: !with_footage }),
                Step::Gap(..) | Step::Event => Some(step.clone()),
                Step::Delete(..) if is_shared => continue,
                Step::Damage(seq) => Some(Step::Damage(seq + 1)),
                Step::Delete(..) | Step::DiskAway(_) | Step::DiskBack | Step::Acknowledge(_) => None,
                Step::ClockJump(_) | Step::Restart | Step::EarlierVersion => continue,
            };
            if let Some(step) = shared.filter(|_| is_shared) {
                earlier = play(earlier, 1, &mut clock_s.clone(), step);
            }
            present = play(present, 1, &mut clock_s, step);
        }
        let range = period(0, clock_s + 5);
        let context = TimelineContext { viewpoint: Viewpoint::Vault { late: None }, ..at_site() };
        for (own, other) in [(&earlier, &present), (&present, &earlier)] {
            let link = Box::new(LinkTo(archive::ArchiveReader::clone(other), Vec::new()));
            let other = OtherArchive { node: "hub-2".into(), period: range, uploads_stalled: None, link };
            let (others, runs) = (OtherArchives::new(&site(), [other]), SiteRunIndex::of(own, &site()));
            let own = OwnStream { runs: &runs, tails: &NoUnfinishedSegments, site: &site(), stream: &ledger(1).stream };
            prop_assert_eq!(
                states(&others.overview(own, range, context.clone()).unwrap().spans),
                states(&summary(&others.timeline(own, range, context.clone()).unwrap().spans))
            );
        }
    }
}

/// The site's disk was full, so only its earlier keeper has what the site sent live meanwhile.
#[test]
fn an_unfinished_segment_at_another_node_is_no_gap() {
    let dirs = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let [earlier, mut present] = dirs.each_ref().map(|dir| VaultArchive::open(dir.path()).unwrap());
    open_ledger(&present, &ledger(1));
    let (mut clock_s, recorded) = (0, Step::Segment { length_s: 10, with_footage: true });
    for step in [recorded.clone(), Step::Gap(10, GapCause::DiskFull), recorded] {
        present = play(present, 1, &mut clock_s, step);
    }
    let (TimeRange { start, end }, range) = (period(8, 16), period(0, 30));
    let tail =
        UnfinishedSpan { ledger: ledger(1), segment: wire::SegmentNumber(9), start, end, fragments: vec![] };
    let link = Box::new(LinkTo(archive::ArchiveReader::clone(&earlier), vec![tail]));
    let other = OtherArchive { node: "hub-2".into(), period: range, uploads_stalled: None, link };
    let (others, runs) = (OtherArchives::new(&site(), [other]), SiteRunIndex::of(&present, &site()));
    let own =
        OwnStream { runs: &runs, tails: &NoUnfinishedSegments, site: &site(), stream: &ledger(1).stream };
    let context = TimelineContext { viewpoint: Viewpoint::Vault { late: None }, ..at_site() };
    let gap = (period(16, 20), CoverageState::Gap, Some(GapCause::DiskFull));
    let overview = states(&others.overview(own, range, context.clone()).unwrap().spans);
    assert_eq!(overview[1..3], [(period(10, 16), CoverageState::Tail, None), gap]);
    let timeline = states(&summary(&others.timeline(own, range, context).unwrap().spans));
    assert_eq!(timeline[1..3], [(period(10, 16), CoverageState::Elsewhere, None), gap]);
}

#[test]
fn days_of_footage_deletions_and_outage_take_a_few_rows() {
    let dir = tempfile::tempdir().unwrap();
    let archive = VaultArchive::open(dir.path()).unwrap();
    open_ledger(&archive, &ledger(1));
    let (at, cause) = (UnixMicros(1), GapCause::Expired);
    let write = |kind| ArchiveChange::Append { ledger: ledger(1), at, kind, file: None };
    let delete = |seq| ArchiveChange::Free {
        ledger: ledger(1),
        at,
        of: ledger(1),
        seqs: (seq..seq + 1).into(),
        cause,
    };
    let outage = (3000..5000).map(|minute| gap(minute * 60 * S, (minute + 1) * 60 * S));
    for changes in [
        (0..3000).map(minute).map(write).collect(),
        (0..2000).map(delete).collect(),
        outage.map(write).collect(),
    ] {
        assert!(archive.submit_all_blocking(changes).iter().all(Result::is_ok));
    }
    let range = period(0, 5000 * 60);
    assert_matches_timeline(&archive, range);
    assert!(rows_read(&archive, range) < 20, "{}", rows_read(&archive, range));
    let recorded = recorded_periods(&archive, (&site(), &ledger(1).stream), range).unwrap();
    assert_eq!(recorded, [period(2000 * 60, 3000 * 60)]);
}

#[test]
fn an_archive_without_extents_gets_them_while_it_records() {
    let dir = tempfile::tempdir().unwrap();
    open_ledger(&VaultArchive::open(dir.path()).unwrap(), &ledger(1));
    store_unchecked(dir.path(), &ledger(1), (0..5000).map(minute).map(entry));
    let (archive, range) = (VaultArchive::open(dir.path()).unwrap(), period(0, 4 * DAY_S));
    assert_eq!(overview_of(&archive, range, at_site()).spans[0].end, UnixMicros(5000 * 60 * S));
    // At least one step comes before each commit.
    for number in 5000..5004 {
        append(&archive, &ledger(1), minute(number), None).unwrap();
    }
    assert!(rows_read(&archive, range) < 20);
    assert_matches_timeline(&archive, range);
}

#[test]
fn restored_footage_of_a_standby_is_not_the_sites_own() {
    let dir = tempfile::tempdir().unwrap();
    let archive = VaultArchive::open(dir.path()).unwrap();
    open_ledger(&archive, &ledger(1));
    for kind in [segment(0, 0, 10), gap(10 * S, 30 * S), segment(1, 30, 40)] {
        append(&archive, &ledger(1), kind, None).unwrap();
    }
    let about = RestoredLedger { site: site(), opened: UnixMicros(12 * S), by: RecalledKind::Standby };
    let (entries, acked) = (vec![entry(segment(0, 12, 35))], RangeSet::from(0..1));
    let restored = ArchiveChange::Restored { ledger: ledger(2), about, first: Seq(0), entries, acked };
    archive.submit_blocking(restored).unwrap();
    let file = dir.path().join("restored");
    std::fs::write(&file, []).unwrap();
    archive.submit_blocking(ArchiveChange::Bytes { ledger: ledger(2), seq: Seq(0), file }).unwrap();
    assert_eq!(overview_of(&archive, period(0, 40), at_site()).standby, [period(12, 30)]);
}

#[test]
fn the_time_before_a_takeover_is_a_gap_unless_the_site_was_unreachable_for_long() {
    let gap_of_host = (CoverageState::Gap, Some(GapCause::HostDown));
    let unknown = (CoverageState::Pending, None);
    for (takeover_s, late, expected) in
        [(13, Some("away"), gap_of_host), (13, None, unknown), (900, Some("away"), unknown)]
    {
        let dir = tempfile::tempdir().unwrap();
        let archive = VaultArchive::open(dir.path()).unwrap();
        open_ledger(&archive, &ledger(1));
        append(&archive, &ledger(1), segment(0, 0, 10), None).unwrap();
        let opened = UnixMicros(takeover_s * S);
        archive
            .submit_blocking(ArchiveChange::OpenStandby { ledger: ledger(2), site: site(), opened })
            .unwrap();
        append(&archive, &ledger(2), segment(0, takeover_s + 1, takeover_s + 9), None).unwrap();
        for range in [period(10, takeover_s + 1), period(11, 12)] {
            let viewpoint = Viewpoint::Vault { late: late.map(str::to_owned) };
            let spans = overview_of(&archive, range, TimelineContext { viewpoint, ..at_site() }).spans;
            assert_eq!(states(&spans), [(range, expected.0, expected.1)]);
        }
    }
}

#[test]
fn a_gap_is_found_however_long_ago_it_began() {
    let dir = tempfile::tempdir().unwrap();
    let archive = VaultArchive::open(dir.path()).unwrap();
    open_ledger(&archive, &ledger(1));
    let begins = 1_700_000_000;
    let lengths = [3600, 3 * 3600, DAY_S, 21 * DAY_S, 400 * DAY_S, 20 * 365 * DAY_S];
    for length in lengths {
        append(&archive, &ledger(1), gap((begins - length) * S, begins * S), None).unwrap();
    }
    let found = |at_s: i64| {
        let range = TimeRange::from_micros(at_s * S, at_s * S + 1);
        let found = archive.query(&site(), &ledger(1).stream, range).unwrap();
        assert!(found.is_sorted_by_key(|one| one.start));
        assert_eq!(archive.extents((&site(), &ledger(1).stream), range).unwrap().len(), found.len());
        found.len()
    };
    assert_eq!((found(begins - 1), found(begins)), (lengths.len(), 0));
    for (index, length) in lengths.into_iter().enumerate() {
        assert_eq!(found(begins - length), lengths.len() - index, "{length} s before the end");
        assert_eq!(found(begins - length - 1), lengths.len() - index - 1, "before it began");
    }
}

#[test]
fn a_huge_tombstone_does_not_stay_in_the_ledgers_record() {
    let dir = tempfile::tempdir().unwrap();
    let archive = VaultArchive::open(dir.path()).unwrap();
    open_ledger(&archive, &ledger(1));
    let seqs = (0..5000).map(|n| proto::Range { start: 2 * n, end: 2 * n + 1 }).collect();
    let tombstone =
        proto::Tombstone { ledger: Some(ledger(2).to_proto()), seqs, end_us: S, ..Default::default() };
    append(&archive, &ledger(1), Kind::Tombstone(tombstone), None).unwrap();
    assert!(prost::Message::encoded_len(&archive.ledger(&ledger(1)).unwrap()) < 1000);
}

#[test]
fn a_run_that_crashed_at_its_start_does_not_prove_that_a_camera_was_removed() {
    for (lasted_s, cause) in [(1, GapCause::HostDown), (600, GapCause::NotScheduled)] {
        let dir = tempfile::tempdir().unwrap();
        let archive = VaultArchive::open(dir.path()).unwrap();
        let other_camera = wire::LedgerId { stream: "other/main".parse().unwrap(), ..ledger(2) };
        for (ledger, from_s, to_s) in [(ledger(1), 0, 10), (other_camera, 20, 20 + lasted_s)] {
            let opened = UnixMicros(from_s * S);
            archive
                .submit_blocking(ArchiveChange::Open { ledger: ledger.clone(), site: site(), opened })
                .unwrap();
            append(&archive, &ledger, segment(0, from_s, to_s), None).unwrap();
            archive.submit_blocking(ArchiveChange::End { ledger }).unwrap();
        }
        let range = period(1000, 2000);
        let spans = overview_of(&archive, range, at_site()).spans;
        assert_eq!(states(&spans), [(range, CoverageState::Gap, Some(cause))]);
    }
}
