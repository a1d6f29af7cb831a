mod copies;
mod receipts;

use std::fs;

use archive::fixtures::{
    append, append_event, check, event, gap, ledger, open_ledger, record, site, store_unchecked,
};
use archive::ledger_ending::STOPPED;
use archive::unfinished::NoUnfinishedSegments;
use archive::{
    Archive, ArchiveChange, NextEntries, PRUNED_ENTRIES_MAX, PrunedEntries, RestoredLedger, VaultArchive,
    VaultChange, read_counts,
};
use bytes::Bytes;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use timeline::coverage::{CoverageState, Span, SpanKind, SummarySpan, summary};
use timeline::runs::SiteRunIndex;
use timeline::{TimelineContext, overview, timeline};
use wire::chain::ChainHead;
use wire::entry::Entry;
use wire::proto::GapCause;
use wire::proto::entry::Kind;
use wire::{RangeSet, Seq, SiteId, TimeRange, proto};

use super::plan::RetentionPolicy;
use super::*;

const S: i64 = 1_000_000;
const DAY_S: i64 = 24 * 3600;
const NOW: UnixMicros = UnixMicros(2000 * DAY_S * S);

fn period(from_s: i64, to_s: i64) -> TimeRange {
    TimeRange::from_micros(from_s * S, to_s * S)
}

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

fn at_once(holds: Vec<Hold>) -> DeletionRules {
    let pruning = Some(PruningRules { margin: Duration::ZERO, owed: OwedLedgers::None });
    DeletionRules { pruning, holds, ..DeletionRules::default() }
}

fn hold(range: TimeRange) -> Hold {
    Hold {
        site: site(),
        cameras: BTreeSet::new(),
        time: range,
        until: UnixMicros::MAX,
        reason: String::new(),
    }
}

fn archive() -> (VaultArchive, tempfile::TempDir) {
    let dir = tempfile::tempdir().unwrap();
    let archive = VaultArchive::open(dir.path()).unwrap();
    open_ledger(&archive, &ledger(1));
    (archive, dir)
}

/// With files, and ten seconds apart.
fn recorded(segments: u64) -> (VaultArchive, tempfile::TempDir) {
    let (archive, dir) = archive();
    (0..segments).for_each(|number| _ = record(&archive, &ledger(1), number));
    (archive, dir)
}

fn free(seqs: std::ops::Range<u64>) -> ArchiveChange {
    let (at, cause) = (UnixMicros(1), GapCause::Expired);
    ArchiveChange::Free { ledger: ledger(1), at, of: ledger(1), seqs: seqs.into(), cause }
}

fn delete(archive: &Archive, seqs: std::ops::Range<u64>) {
    archive.submit_blocking(free(seqs)).unwrap();
    archive.delete_freed_files(usize::MAX).unwrap();
}

fn pruned(archive: &Archive) -> Vec<(u64, u64)> {
    archive.ledger(&ledger(1)).unwrap().pruned().iter().map(|range| (range.start, range.end)).collect()
}

fn context() -> TimelineContext {
    TimelineContext { now: NOW, ..TimelineContext::default() }
}

fn spans(archive: &Archive, range: TimeRange) -> Vec<Span> {
    timeline(archive, &NoUnfinishedSegments, (&site(), &ledger(1).stream), range, context()).unwrap().spans
}

fn states(spans: &[SummarySpan]) -> Vec<(TimeRange, CoverageState, Option<GapCause>)> {
    spans.iter().map(|span| (TimeRange::new(span.start, span.end), span.state, span.cause)).collect()
}

fn overview_of(archive: &Archive, range: TimeRange) -> Vec<(TimeRange, CoverageState, Option<GapCause>)> {
    let runs = SiteRunIndex::of(archive, &site());
    states(
        &overview(&runs, &NoUnfinishedSegments, (&site(), &ledger(1).stream), range, context())
            .unwrap()
            .spans,
    )
}

/// All that the proof of an export takes from the index.
fn proofs(archive: &Archive, range: TimeRange) -> Vec<(Entry, ChainHead)> {
    let proof = |span: Span| match span.what {
        SpanKind::Recorded { ledger, seq: Some(seq), .. } => Some((
            archive.entry(&ledger, seq).unwrap().unwrap(),
            archive.head_before(&ledger, seq).unwrap().unwrap(),
        )),
        _ => None,
    };
    spans(archive, range).into_iter().filter_map(proof).collect()
}

/// As a site restores from its hub, up to the entry `until` unless that is pruned.
fn feed(from: &Archive, to: &Archive, until: u64) {
    for (ledger, theirs) in from.ledgers() {
        let next = || to.ledger(&ledger).map_or(0, |ours| ours.next);
        let restore = |entries| {
            let (ledger, about) = (ledger.clone(), RestoredLedger::of(&theirs).unwrap());
            let change =
                ArchiveChange::Restored { ledger, about, first: Seq(next()), entries, acked: theirs.acked() };
            to.submit_blocking(change).unwrap();
        };
        restore(Vec::new());
        while next() < theirs.next.min(until) {
            match from.next_entries(&ledger, next()..theirs.next.min(until)).unwrap() {
                NextEntries::Entries(entries) => restore(entries),
                NextEntries::Pruned(pruned) => {
                    to.submit_blocking(ArchiveChange::Pruned {
                        site: site(),
                        ledger: ledger.clone(),
                        pruned,
                    })
                    .unwrap();
                }
            }
        }
    }
}

fn feed_footage(from: &Archive, to: &Archive) {
    for (ledger, theirs) in from.ledgers() {
        for segment in from.stored_segments(&ledger, &theirs.present(), usize::MAX).unwrap() {
            let file = to.incoming_path(&ledger, segment.number, 0).unwrap();
            fs::write(&file, []).unwrap();
            to.submit_blocking(ArchiveChange::Bytes { ledger: ledger.clone(), seq: segment.seq, file })
                .unwrap();
        }
    }
}

#[derive(Clone, Debug)]
enum Step {
    Segment(i64),
    Gap(i64, GapCause),
    Event,
    /// Of the oldest segments that are here, in one tombstone: which of them.
    Delete(Vec<bool>, GapCause),
    Acknowledge(u64),
    /// Ends the run after a stop, or without, and begins the next.
    NewRun(bool),
    /// With a hold on so many seconds from this one on.
    Prune(i64, i64),
}

fn steps() -> impl Strategy<Value = Step> {
    use GapCause::{CameraDown, Corrupt, DiskFull, Expired, LostBeforeReplication, Starting};
    let length_s = || prop::sample::select(vec![7, 10, 10, 10, 10, 10, 10, 10, 10, 10, 10, 50_000]);
    let gap_cause = prop::sample::select(vec![CameraDown, CameraDown, DiskFull, Starting]);
    let cause = prop::sample::select(vec![Expired, Expired, Expired, Corrupt, LostBeforeReplication]);
    let which = prop::collection::vec(prop::bool::weighted(0.8), 1..6);
    prop_oneof![
        50 => length_s().prop_map(Step::Segment),
        10 => (length_s(), gap_cause).prop_map(|(length_s, cause)| Step::Gap(length_s, cause)),
        6 => Just(Step::Event),
        16 => (which, cause).prop_map(|(which, cause)| Step::Delete(which, cause)),
        3 => (1..4u64).prop_map(Step::Acknowledge),
        4 => any::<bool>().prop_map(Step::NewRun),
        8 => (0..200i64, 0..30i64).prop_map(|(from_s, length_s)| Step::Prune(from_s, length_s)),
    ]
}

/// The same history in an archive that is never pruned, and in one that is.
struct Twins {
    whole: VaultArchive,
    pruned: VaultArchive,
    run: u8,
    clock_s: i64,
}

impl Twins {
    fn submit(&self, change: impl Fn() -> ArchiveChange) {
        for archive in [&self.whole, &self.pruned] {
            archive.submit_blocking(change()).unwrap();
            archive.delete_freed_files(usize::MAX).unwrap();
        }
    }

    fn write(&self, kind: &Kind) {
        let at = UnixMicros(self.clock_s * S);
        self.submit(|| ArchiveChange::Append {
            ledger: ledger(self.run),
            at,
            kind: kind.clone(),
            file: None,
        });
    }

    fn play(&mut self, step: Step) {
        let (own, start_s) = (ledger(self.run), self.clock_s);
        let record = self.whole.ledger(&own).unwrap();
        let event = |kind: &str| {
            Kind::Event(proto::Event { at_us: start_s * S, kind: kind.into(), ..Default::default() })
        };
        match step {
            Step::Segment(length_s) => {
                self.clock_s += length_s;
                self.write(&segment(record.next, start_s, self.clock_s));
            }
            Step::Gap(length_s, cause) => {
                self.clock_s += length_s;
                let (start_us, end_us) = (start_s * S, self.clock_s * S);
                self.write(&Kind::Gap(proto::Gap {
                    start_us,
                    end_us,
                    cause: cause.into(),
                    detail: "why".into(),
                }));
            }
            Step::Event => self.write(&event("camera.connected")),
            Step::Delete(which, cause) => {
                for (of, record) in self.whole.ledgers() {
                    let oldest = self.whole.stored_segments(&of, &record.present(), which.len()).unwrap();
                    let chosen = oldest.iter().zip(&which).filter(|(_, is_chosen)| **is_chosen);
                    let seqs: RangeSet = chosen.map(|(one, _)| one.from.0..one.seq.0 + 1).collect();
                    let at = UnixMicros(start_s * S);
                    self.submit(|| ArchiveChange::Free {
                        ledger: own.clone(),
                        at,
                        of: of.clone(),
                        seqs: seqs.clone(),
                        cause,
                    });
                }
            }
            Step::Acknowledge(count) => {
                let seqs = RangeSet::from(record.next.saturating_sub(count)..record.next)
                    .intersection(&record.present());
                self.submit(|| ArchiveChange::Acked { ledger: own.clone(), seqs: seqs.clone(), all: false });
            }
            Step::NewRun(is_stopped) => {
                if is_stopped {
                    self.write(&event(STOPPED));
                }
                self.submit(|| ArchiveChange::End { ledger: own.clone() });
                (self.run, self.clock_s) = (self.run + 1, start_s + 20);
                let opened = UnixMicros(self.clock_s * S);
                self.submit(|| ArchiveChange::Open { ledger: ledger(self.run), site: site(), opened });
            }
            Step::Prune(from_s, length_s) => {
                let mut rules = at_once(vec![hold(period(from_s, from_s + length_s))]);
                rules.policy.age_max = Some(NOW.since(UnixMicros(start_s * S / 2)));
                prune(&self.pruned, &rules, TrustedTime::assumed(NOW)).unwrap();
            }
        }
    }

    fn assert_same(&self, other: &Archive, range: TimeRange) {
        assert_eq!(spans(other, range), spans(&self.whole, range));
        assert_eq!(overview_of(other, range), states(&summary(&spans(&self.whole, range))));
        assert_eq!(proofs(other, range), proofs(&self.whole, range));
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 24, rng_seed: RngSeed::Fixed(39), ..ProptestConfig::default() })]

    #[test]
    fn pruning_changes_no_timeline_and_no_proof_here_or_at_a_peer_that_is_behind(
        steps in prop::collection::vec(steps(), 20..70),
        peer_had in 0..6u64,
    ) {
        let ((whole, _whole_dir), (pruned, _pruned_dir)) = (archive(), archive());
        let mut twins = Twins { whole, pruned, run: 1, clock_s: 0 };
        for step in steps {
            let is_pruning = matches!(step, Step::Prune(..));
            twins.play(step);
            if is_pruning {
                twins.assert_same(&twins.pruned, period(0, twins.clock_s + 5));
            }
        }
        twins.play(Step::Segment(10));
        twins.play(Step::Delete(vec![true], GapCause::Expired));
        twins.submit(|| ArchiveChange::End { ledger: ledger(twins.run) });
        twins.play(Step::Prune(0, 0));
        prop_assert!(twins.pruned.any_ledger(|record| !record.pruned().is_empty()));

        let peer_dir = tempfile::tempdir().unwrap();
        let peer = Archive::open(peer_dir.path()).unwrap();
        feed(&twins.whole, &peer, peer_had);
        feed(&twins.pruned, &peer, u64::MAX);
        feed_footage(&twins.pruned, &peer);
        for archive in [&twins.pruned, &peer] {
            for range in [period(0, twins.clock_s + 5), period(15, 48), period(twins.clock_s / 2, twins.clock_s)] {
                twins.assert_same(archive, range);
            }
            let ends = |archive: &Archive| archive.map_ledgers(|_, record| Some((record.next, record.head(), record.last_us)));
            prop_assert_eq!(ends(archive), ends(&twins.whole));
        }
    }
}

#[test]
fn entries_stay_for_the_margin_after_their_deletion_also_across_a_restart() {
    let (archive, dir) = recorded(4);
    let pruning = Some(PruningRules { margin: PRUNING_MARGIN, owed: OwedLedgers::None });
    let rules = DeletionRules { pruning, ..DeletionRules::default() };
    delete(&archive, 0..2);
    assert_eq!(prune(&archive, &rules, TrustedTime::assumed(NOW)).unwrap(), 0);
    delete(&archive, 2..3);
    assert_eq!(prune(&archive, &rules, TrustedTime::assumed(NOW + PRUNING_MARGIN / 2)).unwrap(), 0);
    drop(archive);
    let archive = VaultArchive::open(dir.path()).unwrap();
    assert_eq!(prune(&archive, &rules, TrustedTime::assumed(NOW + PRUNING_MARGIN)).unwrap(), 2);
    assert_eq!(prune(&archive, &rules, TrustedTime::assumed(NOW + 2 * PRUNING_MARGIN)).unwrap(), 1);
    assert_eq!(pruned(&archive), [(0, 3)]);
    assert!(archive.is_segment_pruned(&ledger(1), wire::SegmentNumber(2)).unwrap());
    assert!(!archive.is_segment_pruned(&ledger(1), wire::SegmentNumber(3)).unwrap());
}

#[test]
fn what_anybody_needs_stays_and_does_not_stop_the_pruning_behind_it() {
    let (archive, _dir) = recorded(10);
    append_event(&archive, &ledger(1), &event(1, "motion", 100..101));
    record(&archive, &ledger(1), 11);
    archive.submit_blocking(ArchiveChange::Damaged { ledger: ledger(1), seq: Seq(3) }).unwrap();
    let (held, deleted) = (RangeSet::from(7..8), RangeSet::new());
    archive
        .submit_blocking(VaultChange::AtOtherNode { ledger: ledger(1), node: 2, present: held, deleted })
        .unwrap();
    for seqs in [0..1, 2..3, 4..9, 10..12] {
        delete(&archive, seqs);
    }
    archive.submit_blocking(free(9..10)).unwrap();
    prune(&archive, &at_once(vec![hold(period(50, 51))]), TrustedTime::assumed(NOW)).unwrap();
    // Here, damaged, under a hold, at another node, with a file, and an event that is indexed.
    assert_eq!(pruned(&archive), [(0, 1), (2, 3), (4, 5), (6, 7), (8, 9), (11, 17)]);
    archive.delete_freed_files(usize::MAX).unwrap();
    prune(&archive, &at_once(Vec::new()), TrustedTime::assumed(NOW)).unwrap();
    assert_eq!(pruned(&archive), [(0, 1), (2, 3), (4, 7), (8, 10), (11, 17)]);
}

#[test]
fn entries_that_the_hub_may_lack_stay() {
    let (archive, _dir) = recorded(4);
    delete(&archive, 0..4);
    let pruning = Some(PruningRules { margin: Duration::ZERO, owed: OwedLedgers::All });
    let rules = DeletionRules { pruning, ..DeletionRules::default() };
    assert_eq!(prune(&archive, &rules, TrustedTime::assumed(NOW)).unwrap(), 0);
    archive
        .submit_blocking(ArchiveChange::Acked { ledger: ledger(1), seqs: (1..2).into(), all: true })
        .unwrap();
    prune(&archive, &rules, TrustedTime::assumed(NOW)).unwrap();
    assert_eq!(pruned(&archive), [(0, 2)]);
}

#[test]
fn a_gap_stays_while_footage_of_its_time_would() {
    let (archive, _dir) = archive();
    for minute in 0..3 {
        append(&archive, &ledger(1), gap(minute * 60 * S, (minute + 1) * 60 * S), None).unwrap();
    }
    assert_eq!(prune(&archive, &at_once(Vec::new()), TrustedTime::assumed(NOW)).unwrap(), 0);
    let policy = RetentionPolicy { age_max: Some(NOW.since(UnixMicros(130 * S))), bytes_max: None };
    assert_eq!(
        prune(&archive, &DeletionRules { policy, ..at_once(Vec::new()) }, TrustedTime::assumed(NOW)).unwrap(),
        2
    );
}

#[test]
fn retention_prunes_only_with_known_holds_and_a_clock_that_it_trusts() {
    let (archive, _dir) = recorded(2);
    delete(&archive, 0..1);
    let holds = Arc::new(Holds::unknown("starting"));
    let (rules, writer) = (Arc::new(|| at_once(Vec::new())), TombstoneDestination::Run(ledger(1).origin));
    let settings = RetentionSettings { rules, holds: holds.clone(), ballast_bytes: 0, writer };
    let mut worker = RetentionWorker::new(archive.for_recorder(), settings, Arc::default(), NOW);
    let now = Some(TrustedTime::assumed(NOW));
    let mut pruned_at = |now| {
        (0..2).for_each(|_| worker.prune(now).unwrap());
        pruned(&archive)
    };
    assert_eq!(pruned_at(now), []);
    holds.set(Vec::new());
    assert_eq!(pruned_at(None), []);
    assert_eq!(pruned_at(now), [(0, 1)]);
}

#[test]
fn verify_passes_after_pruning_and_still_finds_a_changed_file() {
    let (archive, dir) = recorded(5);
    delete(&archive, 0..2);
    delete(&archive, 3..4);
    prune(&archive, &at_once(Vec::new()), TrustedTime::assumed(NOW)).unwrap();
    let path = archive.segment_path(&ledger(1), wire::SegmentNumber(2)).unwrap();
    drop(archive);
    let report = check(dir.path());
    assert_eq!((report.bad, report.pruned, report.segments, report.orphans), (Vec::new(), 3, 2, 0));
    fs::write(path, b"other").unwrap();
    assert_eq!(check(dir.path()).bad.len(), 1);
}

#[test]
fn an_index_of_an_earlier_release_is_pruned_to_a_few_rows_and_shrinks() {
    let (archive, dir) = archive();
    drop(archive);
    let minute = |number: u64| {
        let Kind::Segment(mut one) =
            segment(number, 60 * number.cast_signed(), 60 * (number.cast_signed() + 1))
        else {
            unreachable!()
        };
        let fragment = |n: u64| proto::Fragment {
            hash: blake3::hash(&(number * 8 + n).to_be_bytes()).as_bytes().to_vec().into(),
            ..Default::default()
        };
        one.fragments = (0..8).map(fragment).collect();
        Entry::new(UnixMicros(1), Kind::Segment(one))
    };
    store_unchecked(dir.path(), &ledger(1), (0..3000).map(minute));
    let archive = VaultArchive::open(dir.path()).unwrap();
    // Each commit is preceded by a step that builds extents, or indexes events.
    for hour in 0..49 {
        delete(&archive, hour * 60..(hour + 1) * 60);
    }
    let table_bytes = || {
        archive.settle_index().unwrap();
        let files = fs::read_dir(dir.path().join("index")).unwrap().map(|file| file.unwrap().path());
        let tables = files.filter(|path| path.extension().is_some_and(|extension| extension == "sst"));
        tables.filter_map(|path| Some(path.metadata().ok()?.len())).sum::<u64>()
    };
    let (range, before) = (period(0, 3000 * 60), table_bytes());
    let timeline = spans(&archive, range);
    assert_eq!(prune(&archive, &at_once(Vec::new()), TrustedTime::assumed(NOW)).unwrap(), 49 * 60);
    assert_eq!(spans(&archive, range), timeline);
    assert!(read_counts::measure(|| spans(&archive, period(0, DAY_S))).1.rows < 100);
    assert!(table_bytes() < before / 4, "{} of {before}", table_bytes());
}
