use proptest::prelude::*;
use wire::{OriginId, TimeRange};

use super::*;

const S: i64 = 1_000_000;

fn ledger(origin: u8) -> LedgerId {
    LedgerId { origin: OriginId([origin; 16]), stream: "till-1/main".parse().unwrap() }
}

fn at(seconds: i64) -> UnixMicros {
    UnixMicros(seconds * S)
}

fn recording(origin: u8, seq: u64, start: i64, end: i64) -> RecordedSegment {
    RecordedSegment {
        ledger: ledger(origin),
        seq: Seq(seq),
        segment: SegmentNumber(seq),
        start: at(start),
        end: at(end),
        present: true,
        damaged: false,
        away: false,
        acked: false,
        missing: false,
        gone: false,
        received: None,
        by_site: true,
        clock_checked: false,
    }
}

/// A recording of which was heard at some time.
fn heard(recording: RecordedSegment, received: i64) -> RecordedSegment {
    RecordedSegment { received: Some(at(received)), ..recording }
}

fn run(origin: u8, opened: i64, last: i64, ended: bool) -> RecorderRun {
    let (ledger, opened, last) = (ledger(origin), at(opened), at(last));
    RecorderRun {
        ledger,
        opened,
        last,
        last_of_other_streams: None,
        end: ended.then_some(RunEndReason::Crashed),
        by_site: true,
        awaits_entries: false,
        stop_note: None,
    }
}

fn gap(start: i64, end: i64, cause: GapCause) -> GapEntry {
    GapEntry { start: at(start), end: at(end), cause, detail: String::new(), by_site: true }
}

/// The timeline in short: start, end, and one word.
fn describe(spans: &[Span]) -> Vec<(i64, i64, String)> {
    let word = |what: &SpanKind| match what {
        SpanKind::Recorded { ledger, seq, .. } => match seq {
            Some(seq) => format!("{}#{seq}", ledger.origin.0[0]),
            None => format!("{}#tail", ledger.origin.0[0]),
        },
        SpanKind::Arriving { seq, restoring: true, .. } => format!("restoring#{seq}"),
        SpanKind::Arriving { seq, .. } => format!("arriving#{seq}"),
        SpanKind::AtSite { seq, replicate, .. } => format!("at site#{seq} {}", replicate.name()),
        SpanKind::Gap { cause, .. } => format!("{cause:?}"),
        SpanKind::Elsewhere { .. } => "elsewhere".to_owned(),
        SpanKind::Pending { .. } => "pending".to_owned(),
        SpanKind::Future => "future".to_owned(),
    };
    spans.iter().map(|span| (span.start.0 / S, span.end.0 / S, word(&span.what))).collect()
}

fn assert_spans(known: &StreamHistory, range: (i64, i64), expected: &[(i64, i64, &str)]) {
    let expected: Vec<_> =
        expected.iter().map(|(start, end, word)| (*start, *end, (*word).to_owned())).collect();
    assert_eq!(describe(&coverage_spans(known, TimeRange::new(at(range.0), at(range.1)))), expected);
}

#[test]
fn footage_at_the_site_is_marked_and_becomes_a_gap_when_deleted_there() {
    let away = |seq, start, end| RecordedSegment { present: false, ..recording(1, seq, start, end) };
    let mut known = StreamHistory {
        recordings: vec![recording(1, 0, 100, 110), away(1, 110, 120), away(2, 120, 130)],
        gone: vec![Tombstone {
            ledger: ledger(1),
            seqs: RangeSet::from(2..3),
            start: at(120),
            end: at(130),
            cause: GapCause::Expired,
            by_hub: false,
        }],
        runs: vec![run(1, 100, 130, false)],
        viewpoint: Viewpoint::Vault { late: None },
        now: at(130),
        ..StreamHistory::default()
    };
    for (replicate, word) in ReplicationMode::NAMES {
        known.replicate = word;
        let between = match word.stays_at_site() {
            true => format!("at site#1 {replicate}"),
            false => "arriving#1".to_owned(),
        };
        let expected = [(100, 110, "1#0"), (110, 120, between.as_str()), (120, 130, "Expired")];
        assert_spans(&known, (100, 130), &expected);
    }
    known.replicate = ReplicationMode::OnDemand;
    let spans = coverage_spans(&known, TimeRange::new(at(100), at(130)));
    assert_eq!(totals(&spans).at_site, Duration::from_secs(10));
    assert_eq!(summary(&spans)[1].detail, "only at the site, because the stream is replicated on demand");
    // At the site itself bytes that are not there are missing.
    known.viewpoint = Viewpoint::Recorder;
    assert_spans(&known, (110, 120), &[(110, 120, "Unspecified")]);
}

#[test]
fn footage_on_a_missing_disk_of_the_site_has_not_expired_with_the_hubs_copy() {
    let away = RecordedSegment { present: false, away: true, acked: true, ..recording(1, 0, 100, 110) };
    let (seqs, cause) = (RangeSet::from(0..1), GapCause::Expired);
    let mut known = StreamHistory {
        recordings: vec![away],
        gone: vec![Tombstone { ledger: ledger(1), seqs, start: at(100), end: at(110), cause, by_hub: false }],
        viewpoint: Viewpoint::Recorder,
        now: at(130),
        ..StreamHistory::default()
    };
    assert_spans(&known, (100, 110), &[(100, 110, "DiskLost")]);
    known.recordings[0].gone = true;
    assert_spans(&known, (100, 110), &[(100, 110, "Expired")]);
}

#[test]
fn every_gap_in_coverage_has_a_cause() {
    let known = StreamHistory {
        recordings: vec![recording(1, 0, 100, 110), recording(1, 1, 110, 120), recording(2, 0, 205, 230)],
        gaps: vec![GapEntry {
            start: at(200),
            end: at(205),
            cause: GapCause::CameraDown,
            detail: "connecting".into(),
            by_site: true,
        }],
        runs: vec![run(1, 100, 150, true), run(2, 200, 230, false)],
        now: at(1000),
        ..StreamHistory::default()
    };
    assert_spans(
        &known,
        (50, 1100),
        &[
            (50, 100, "NotScheduled"),
            (100, 110, "1#0"),
            (110, 120, "1#1"),
            (120, 150, "Unspecified"),
            (150, 200, "HostDown"),
            (200, 205, "CameraDown"),
            (205, 230, "2#0"),
            (230, 910, "Unspecified"),
            (910, 1000, "pending"),
            (1000, 1100, "future"),
        ],
    );
}

#[test]
fn gap_causes_distinguish_stops_crashes_and_the_current_recorder_state() {
    let mut known = StreamHistory {
        recordings: vec![recording(1, 0, 0, 10), recording(2, 0, 20, 30)],
        runs: vec![
            RecorderRun { end: Some(RunEndReason::Stopped), ..run(1, 0, 10, true) },
            run(2, 20, 30, false),
        ],
        current: Some((GapCause::CameraRefused, "401".into())),
        now: at(300),
        ..StreamHistory::default()
    };
    assert_spans(
        &known,
        (0, 300),
        &[(0, 10, "1#0"), (10, 20, "Stopped"), (20, 30, "2#0"), (30, 300, "CameraRefused")],
    );
    known.viewpoint = Viewpoint::Vault { late: None };
    assert_eq!(
        describe(&coverage_spans(&known, TimeRange::new(at(25), at(300))))[1],
        (30, 300, "CameraRefused".to_owned())
    );
    known.viewpoint = Viewpoint::Vault { late: Some("the site is not connected".into()) };
    assert_eq!(
        describe(&coverage_spans(&known, TimeRange::new(at(25), at(300))))[1],
        (30, 300, "pending".to_owned())
    );
}

/// A recorder is killed at 140 and is back at 150; its standby takes over where it can.
#[test]
fn a_crash_gap_is_host_down_regardless_of_earlier_standby_activity() {
    let killed = run(1, 100, 100, true); // within its first segment, which the next run recovers
    let again = run(3, 150, 180, false);
    let recovered = vec![recording(3, 0, 100, 140), recording(3, 1, 151, 180)];
    let standby = |last, ended: bool| RecorderRun {
        by_site: false,
        end: ended.then_some(RunEndReason::Stopped),
        ..run(2, 50, last, ended)
    };
    let by_standby = |gap| GapEntry { by_site: false, ..gap };
    let alone = StreamHistory {
        recordings: recovered.clone(),
        gaps: vec![gap(150, 151, GapCause::Starting)],
        runs: vec![killed.clone(), again.clone()],
        now: at(180),
        ..StreamHistory::default()
    };
    let down = [(100, 140, "3#0"), (140, 151, "HostDown"), (151, 180, "3#1")];
    assert_spans(&alone, (100, 180), &down);

    // It gave this camera back a moment ago.
    let mut known = alone.clone();
    known.runs.push(standby(108, true));
    known.recordings.push(RecordedSegment { by_site: false, ..recording(2, 0, 50, 108) });
    assert_spans(&known, (108, 180), &[(108, 140, "3#0"), (140, 151, "HostDown"), (151, 180, "3#1")]);

    // And takes it again, in the same run.
    known.runs[2] = standby(152, true);
    known.recordings.push(RecordedSegment { by_site: false, ..recording(2, 1, 144, 152) });
    known.gaps.push(by_standby(gap(108, 144, GapCause::Stopped)));
    assert_spans(
        &known,
        (108, 180),
        &[(108, 140, "3#0"), (140, 144, "HostDown"), (144, 152, "2#1"), (152, 180, "3#1")],
    );

    // While the site is away nobody knows whether it recorded.
    known.runs = vec![RecorderRun { end: None, ..killed }, standby(152, false)];
    known.recordings.drain(..2);
    known.viewpoint = Viewpoint::Vault { late: Some("the site is not connected".into()) };
    assert_spans(&known, (120, 152), &[(120, 144, "pending"), (144, 152, "2#1")]);
}

#[test]
fn a_stopped_standby_explains_a_gap_only_if_no_site_run_is_known() {
    let standby = RecorderRun { by_site: false, end: Some(RunEndReason::Stopped), ..run(2, 10, 20, true) };
    let mut known = StreamHistory {
        recordings: vec![recording(2, 0, 10, 19)],
        gaps: vec![GapEntry { by_site: false, ..gap(19, 20, GapCause::HandOver) }],
        runs: vec![standby],
        now: at(100),
        ..StreamHistory::default()
    };
    assert_spans(&known, (10, 30), &[(10, 19, "2#0"), (19, 20, "HandOver"), (20, 30, "Stopped")]);
    known.runs.push(run(1, 0, 5, true));
    assert_spans(&known, (10, 30), &[(10, 19, "2#0"), (19, 30, "HostDown")]);
}

#[test]
fn a_removed_camera_is_shown_as_not_scheduled() {
    let known = StreamHistory {
        recordings: vec![recording(1, 0, 0, 10), recording(4, 0, 61, 80)],
        gaps: vec![gap(60, 61, GapCause::Starting)],
        runs: vec![run(1, 0, 10, true), run(4, 60, 80, false)],
        runs_without: vec![at(20), at(40)],
        now: at(80),
        ..StreamHistory::default()
    };
    let expected = [(0, 10, "1#0"), (10, 20, "HostDown"), (20, 61, "NotScheduled"), (61, 80, "4#0")];
    assert_spans(&known, (0, 80), &expected);
    let never = StreamHistory { runs_without: vec![at(20)], now: at(80), ..StreamHistory::default() };
    assert_spans(&never, (0, 80), &[(0, 20, "NotScheduled"), (20, 80, "NotScheduled")]);
}

#[test]
fn coverage_switches_between_overlapping_origins_only_at_segment_ends() {
    let known = StreamHistory {
        recordings: vec![
            recording(1, 0, 0, 10),
            recording(1, 1, 10, 20),
            recording(2, 0, 5, 15),
            recording(2, 1, 15, 25),
            recording(1, 2, 24, 34),
        ],
        runs: vec![run(1, 0, 34, true), run(2, 5, 25, true)],
        now: at(100),
        ..StreamHistory::default()
    };
    assert_spans(&known, (0, 34), &[(0, 10, "1#0"), (10, 20, "1#1"), (20, 25, "2#1"), (25, 34, "1#2")]);
}

/// Segments of 10 s of one run, from seq 0 on, each heard of `after` its end.
fn run_of(origin: u8, start: i64, segments: u64, after: i64) -> Vec<RecordedSegment> {
    let one = |seq: u64| {
        let start = start + i64::try_from(seq).unwrap() * 10;
        heard(recording(origin, seq, start, start + 10), start + 10 + after)
    };
    (0..segments).map(one).collect()
}

#[test]
fn footage_received_later_does_not_hide_existing_footage() {
    // Longer, and begun earlier: whoever forges chooses that.
    let forged = heard(recording(9, 0, 95, 700), 5_000);
    let known = StreamHistory {
        recordings: [run_of(1, 100, 3, 1), vec![forged.clone()]].concat(),
        runs: vec![run(1, 100, 130, true), run(9, 95, 700, false)],
        now: at(6_000),
        ..StreamHistory::default()
    };
    let expected =
        [(95, 100, "9#0"), (100, 110, "1#0"), (110, 120, "1#1"), (120, 130, "1#2"), (130, 700, "9#0")];
    assert_spans(&known, (95, 700), &expected);
    let conflict = RecordingOverlap { start: at(100), end: at(130), first: ledger(1), later: ledger(9) };
    assert_eq!(conflicts(&known, TimeRange::new(at(0), at(1_000))), [conflict]);

    // Not even at once.
    let at_once = heard(forged.clone(), 131);
    let known = StreamHistory { recordings: [run_of(1, 100, 3, 1), vec![at_once]].concat(), ..known };
    assert_spans(&known, (95, 700), &expected);

    // Nor does what was sent beforehand, for a time that was to come.
    let known = StreamHistory {
        recordings: vec![heard(forged, -5_000), heard(recording(1, 0, 100, 110), 111)],
        ..known
    };
    assert_spans(&known, (99, 111), &[(99, 100, "9#0"), (100, 110, "1#0"), (110, 111, "9#0")]);
    assert_eq!(conflicts(&known, TimeRange::new(at(0), at(1_000)))[0].first, ledger(1));
}

#[test]
fn coverage_does_not_alternate_between_site_and_standby() {
    let standby = |recording| RecordedSegment { by_site: false, ..recording };
    let beside: Vec<_> = run_of(2, 4, 5, 1).into_iter().map(standby).collect();
    let known = StreamHistory {
        recordings: [run_of(1, 0, 4, 30), beside.clone()].concat(),
        runs: vec![run(1, 0, 40, true), run(2, 4, 54, true)],
        now: at(100),
        ..StreamHistory::default()
    };
    let expected =
        [(0, 10, "1#0"), (10, 20, "1#1"), (20, 30, "1#2"), (30, 40, "1#3"), (40, 44, "2#3"), (44, 54, "2#4")];
    assert_spans(&known, (0, 54), &expected);
    assert_eq!(conflicts(&known, TimeRange::new(at(0), at(100))), [], "that is what a standby is for");

    // The site was cut off, and sent all of it an hour later: what the standby recorded came first.
    let late = run_of(1, 0, 4, 0).into_iter().map(|one| heard(one, 3_600));
    let known = StreamHistory { recordings: late.chain(beside).collect(), ..known };
    let expected =
        [(0, 4, "1#0"), (4, 14, "2#0"), (14, 24, "2#1"), (24, 34, "2#2"), (34, 44, "2#3"), (44, 54, "2#4")];
    assert_spans(&known, (0, 54), &expected);
}

#[test]
fn footage_from_a_repeated_time_range_is_hidden_after_the_clock_is_set_back() {
    // At the site its own clock tells when an entry was written.
    let again = |mut one: RecordedSegment| {
        one.seq.0 += 3;
        one.segment.0 += 3;
        one
    };
    let known = StreamHistory {
        recordings: run_of(1, 0, 3, 0).into_iter().chain(run_of(1, 6, 4, 0).into_iter().map(again)).collect(),
        runs: vec![run(1, 0, 46, false)],
        now: at(46),
        ..StreamHistory::default()
    };
    let expected = [(0, 10, "1#0"), (10, 20, "1#1"), (20, 30, "1#2"), (30, 36, "1#5"), (36, 46, "1#6")];
    assert_spans(&known, (0, 46), &expected);
    let conflict = RecordingOverlap { start: at(6), end: at(30), first: ledger(1), later: ledger(1) };
    assert_eq!(conflicts(&known, TimeRange::new(at(0), at(100))), [conflict]);
}

#[test]
fn missing_footage_is_shown_as_restoring_until_fetched_or_unwanted() {
    let returned = RecordedSegment { present: false, acked: true, missing: true, ..recording(2, 0, 10, 20) };
    let mut known = StreamHistory {
        recordings: vec![recording(1, 0, 0, 10), returned, recording(3, 0, 18, 30)],
        runs: vec![run(1, 0, 10, true), run(2, 10, 20, true), run(3, 18, 30, false)],
        now: at(40),
        ..StreamHistory::default()
    };
    assert_spans(&known, (0, 30), &[(0, 10, "1#0"), (10, 18, "restoring#0"), (18, 30, "3#0")]);
    (known.recordings[1].missing, known.recordings[1].gone) = (false, true);
    assert_spans(&known, (0, 30), &[(0, 10, "1#0"), (10, 18, "Expired"), (18, 30, "3#0")]);
}

#[test]
fn precedence_is_present_then_tail_then_arriving_then_gone() {
    let absent = |seq, start, end| RecordedSegment { present: false, ..recording(1, seq, start, end) };
    let gone = Tombstone {
        ledger: ledger(1),
        seqs: std::iter::once(0..1).collect(),
        start: at(0),
        end: at(10),
        cause: GapCause::Expired,
        by_hub: false,
    };
    let known = StreamHistory {
        recordings: vec![absent(0, 0, 10), absent(1, 10, 20), recording(2, 0, 15, 18)],
        tails: vec![UnfinishedSegment {
            ledger: ledger(3),
            segment: SegmentNumber(4),
            start: at(12),
            end: at(16),
        }],
        gone: vec![gone],
        viewpoint: Viewpoint::Vault { late: None },
        now: at(100),
        ..StreamHistory::default()
    };
    assert_spans(
        &known,
        (0, 20),
        &[
            (0, 10, "Expired"),
            (10, 12, "arriving#1"),
            (12, 15, "3#tail"),
            (15, 18, "2#0"),
            (18, 20, "arriving#1"),
        ],
    );
}

#[test]
fn a_summary_merges_and_totals_add_up() {
    let known = StreamHistory {
        recordings: vec![recording(1, 0, 0, 10), recording(1, 1, 10, 20)],
        runs: vec![run(1, 0, 20, true)],
        now: at(30),
        ..StreamHistory::default()
    };
    let spans = coverage_spans(&known, TimeRange::new(at(0), at(40)));
    let stretches = summary(&spans);
    let states: Vec<_> = stretches.iter().map(|stretch| (stretch.state, stretch.spans)).collect();
    assert_eq!(states, [(CoverageState::Recorded, 2), (CoverageState::Gap, 1), (CoverageState::Future, 1)]);
    let totals = totals(&spans);
    assert_eq!((totals.recorded.as_secs(), totals.gaps.as_secs(), totals.unexplained.as_secs()), (20, 10, 0));
}

fn recordings() -> impl Strategy<Value = Vec<RecordedSegment>> {
    let one = (0u8..3, 0u64..8, 0i64..200, 0i64..30, any::<bool>()).prop_map(
        |(origin, seq, start, length, present)| RecordedSegment {
            present,
            ..recording(origin, seq, start, start + length)
        },
    );
    proptest::collection::vec(one, 0..30)
}

fn known() -> impl Strategy<Value = StreamHistory> {
    let tails = proptest::collection::vec((0u8..3, 0i64..200, 0i64..30), 0..3);
    let gaps = proptest::collection::vec((0i64..200, 0i64..60), 0..5);
    let gone = proptest::collection::vec((0u8..3, 0u64..8, 0i64..200, 0i64..60), 0..3);
    let runs = proptest::collection::vec((0u8..3, 0i64..150, 0i64..80, any::<bool>()), 0..4);
    (recordings(), tails, gaps, gone, runs, 0i64..300, (any::<bool>(), 0..ReplicationMode::NAMES.len()))
        .prop_map(|(recordings, tails, gaps, gone, runs, now, (vault, word))| StreamHistory {
            pruned: Vec::new(),
            losses: Losses::default(),
            card_gaps: Vec::new(),
            gone_at_partner: Vec::new(),
            replicate: ReplicationMode::NAMES[word].1,
            recordings,
            tails: tails
                .into_iter()
                .map(|(origin, start, length)| UnfinishedSegment {
                    ledger: ledger(origin),
                    segment: SegmentNumber(99),
                    start: at(start),
                    end: at(start + length),
                })
                .collect(),
            gaps: gaps
                .into_iter()
                .map(|(start, length)| GapEntry {
                    start: at(start),
                    end: at(start + length),
                    cause: GapCause::CameraDown,
                    detail: String::new(),
                    by_site: true,
                })
                .collect(),
            gone: gone
                .into_iter()
                .map(|(origin, seq, start, length)| Tombstone {
                    ledger: ledger(origin),
                    seqs: std::iter::once(seq..seq + 2).collect(),
                    start: at(start),
                    end: at(start + length),
                    cause: GapCause::Expired,
                    by_hub: false,
                })
                .collect(),
            runs: runs
                .into_iter()
                .map(|(origin, opened, length, ended)| run(origin, opened, opened + length, ended))
                .collect(),
            runs_without: Vec::new(),
            current: None,
            unrecorded: None,
            viewpoint: if vault { Viewpoint::Vault { late: None } } else { Viewpoint::Recorder },
            now: at(now),
        })
}

/// Even a single picture is seen.
fn seen_until(start: UnixMicros, end: UnixMicros) -> UnixMicros {
    end.max(UnixMicros(start.0 + 1))
}

proptest! {
    #[test]
    fn spans_tile_the_range(known in known(), from in -20i64..250, length in 0i64..250) {
        let spans = coverage_spans(&known, TimeRange::new(at(from), at(from + length)));
        prop_assert!(spans.iter().all(|span| span.start < span.end));
        prop_assert!(spans.windows(2).all(|pair| pair[0].end == pair[1].start && pair[0].what != pair[1].what));
        prop_assert_eq!(spans.first().map(|span| span.start), (length > 0).then(|| at(from)));
        prop_assert_eq!(spans.last().map(|span| span.end), (length > 0).then(|| at(from + length)));
    }

    #[test]
    fn all_present_footage_is_shown(known in known()) {
        for span in coverage_spans(&known, TimeRange::new(at(0), at(250))) {
            let covers = |start, end| start <= span.start && span.start < seen_until(start, end);
            let present = known.recordings.iter().any(|one| one.present && covers(one.start, one.end));
            let tail = known.tails.iter().any(|tail| covers(tail.start, tail.end));
            let state = span.what.state();
            prop_assert_eq!(state == CoverageState::Recorded, present);
            prop_assert_eq!(state == CoverageState::Tail, tail && !present);
        }
    }

    #[test]
    fn all_shown_footage_exists(known in known()) {
        for span in coverage_spans(&known, TimeRange::new(at(0), at(250))) {
            if let SpanKind::Recorded { ledger, seq: Some(seq), .. }
            | SpanKind::Arriving { ledger, seq, .. }
            | SpanKind::AtSite { ledger, seq, .. } = &span.what
        {
                let there = known.recordings.iter().any(|one| {
                    let is_it = one.ledger == *ledger && one.seq == *seq;
                    is_it && one.start <= span.start && span.start < seen_until(one.start, one.end)
                });
                prop_assert!(there);
            }
            if span.start >= known.now && !known.recordings.iter().any(|one| one.end > span.start) {
                prop_assert!(span.what.state() != CoverageState::Pending);
            }
        }
    }

    #[test]
    fn gap_entries_take_precedence_over_causes_inferred_from_runs(known in known()) {
        for span in coverage_spans(&known, TimeRange::new(at(0), at(250))) {
            let gap = known.gaps.iter().any(|gap| gap.start <= span.start && span.start < gap.end);
            if gap {
                let explained = !matches!(
                    span.what,
                    SpanKind::Pending { .. } | SpanKind::Future | SpanKind::Gap { cause: GapCause::HostDown, .. }
                );
                prop_assert!(explained);
            }
        }
    }
}

#[test]
fn footage_with_a_wrong_clock_does_not_hide_footage_with_a_checked_clock() {
    let by_checked = |recording| RecordedSegment { clock_checked: true, ..recording };
    // A clock that was ahead claimed 100 to 110 before it was set back, in this run or in the one before.
    for wrong in [recording(1, 0, 100, 110), recording(2, 0, 100, 110)] {
        let known = StreamHistory {
            recordings: vec![
                heard(wrong, 100),
                by_checked(heard(recording(1, 7, 95, 105), 105)),
                by_checked(heard(recording(1, 8, 105, 115), 115)),
            ],
            runs: vec![run(1, 90, 115, false)],
            now: at(115),
            ..StreamHistory::default()
        };
        assert_spans(&known, (95, 115), &[(95, 105, "1#7"), (105, 115, "1#8")]);
    }
}
