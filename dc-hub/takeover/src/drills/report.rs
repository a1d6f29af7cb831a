//! The report of one site's drill: the measurements, and whether everything happened as expected. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use api::drills::{
    CameraReport, DrillTimeline, FrameComparison, RecordedSpans, Report, Span, TakeoverDecision,
};
use api::status::human;
use decide::CameraId;
use decide::control::{Drill, DrillKind};
use wire::{SiteId, StreamId, UnixMicros};

use super::kinds;
use super::measure::{SEGMENT_GAP_MAX, longest_gap, merge_spans, shared};

/// The allowed time from the last heartbeat of a failed recorder until a standby has taken over
/// (docs/design/quorum.md, goal 3).
const TAKEOVER_MAX: Duration = Duration::from_secs(10);
/// The longest gap that a takeover may leave: its own time, and the wait for a camera that can't be asked for a keyframe.
const GAP_MAX: Duration = Duration::from_secs(20);
/// Shorter network failures may go unnoticed.
const DETECTION_MAX: Duration = Duration::from_secs(25);
/// A drill that ended earlier by this much was ended early.
const EARLY_END_MIN: Duration = Duration::from_secs(1);

/// The cameras of a site during a drill.
#[derive(Default)]
pub(super) struct DrilledCameras {
    /// Includes those that no standby may record.
    pub all: BTreeSet<CameraId>,
    /// Those that were outside their hours of recording when the drill began or was measured.
    pub off_hours: BTreeSet<CameraId>,
}

/// The data for a report.
pub(super) struct ReportInput<'a> {
    pub site: &'a SiteId,
    /// The node whose vault was examined.
    pub node: &'a str,
    pub drill: &'a Drill,
    pub course: DrillTimeline,
    pub cameras: DrilledCameras,
    /// Who recorded each stream when.
    pub recorded: BTreeMap<StreamId, RecordedSpans>,
    pub compared: BTreeMap<StreamId, FrameComparison>,
    /// The end of an earlier recording of the standby shortly before the drill, which is not included in the
    /// figures.
    pub earlier: Option<UnixMicros>,
}

pub(super) fn draw_up(facts: ReportInput<'_>) -> Report {
    let ReportInput { site, node, drill, course, cameras, recorded, compared, earlier } = facts;
    let order = &drill.order;
    let took_over = course.verdict == Some(TakeoverDecision::RecorderLost);
    let off_hours = BTreeSet::from_iter(cameras.off_hours.iter().map(CameraId::local));
    let tested = cameras.all.iter().filter_map(|camera| {
        let of_dead =
            || StreamId::new(camera.local(), "main").ok().filter(|_| !off_hours.contains(camera.local()));
        stream_of(camera, &recorded).cloned().or_else(of_dead)
    });
    let cameras = Vec::from_iter(
        tested.map(|stream| camera_report(&stream, &course, order.shadow, &recorded, &compared)),
    );
    let between = |from: Option<UnixMicros>, to: Option<UnixMicros>| Some(ms(to?.since(from?)));
    let verdict_us = course.verdict_us.filter(|_| took_over);
    let mut report = Report {
        id: order.id.clone(),
        site: site.clone(),
        node: node.to_owned(),
        kind: Some(kinds::shown(order.kind)),
        shadow: order.shadow,
        by: order.by.clone(),
        length_s: order.length.as_secs(),
        ok: false,
        problems: Vec::new(),
        notes: earlier.map(|earlier| left_out(earlier, course.begun_us)).into_iter().collect(),
        detect_ms: between(course.last_beat_us, course.suspect_us),
        decide_ms: between(course.suspect_us, course.verdict_us),
        record_ms: verdict_us.and_then(|_| cameras.iter().filter_map(|camera| camera.record_ms).max()),
        failback_ms: between(course.over_us, course.home_us),
        gap_ms: cameras.iter().filter_map(|camera| camera.gap_ms).max(),
        frames_lost: cameras.iter().map(|camera| camera.frames.lost + camera.frames.altered).sum(),
        frames_compared: cameras.iter().map(|camera| camera.frames.compared).sum(),
        cameras,
        modules: BTreeMap::new(),
        course,
    };
    report.problems = find_problems(&report, order.kind, &off_hours);
    report.ok = report.problems.is_empty();
    if report.lasted() + EARLY_END_MIN < order.length && report.course.interrupted.is_none() {
        let [lasted, requested] = [report.lasted(), order.length].map(human::duration);
        // A drill that is stopped after the hub has reacted has shown what it was to show.
        report.ok &= report.course.verdict.is_some();
        match report.ok {
            true => report.notes.push(format!("it was stopped after {lasted} of {requested}")),
            false => report.problems.push(format!(
                "it ended early, after {lasted} of {requested}: an operator stopped it, or no camera answered the standby"
            )),
        }
    }
    report
}

fn find_problems(report: &Report, kind: DrillKind, off_hours: &BTreeSet<&str>) -> Vec<String> {
    let mut problems = match kind {
        DrillKind::Recorder => takeover_problems(report, off_hours),
        DrillKind::Wan | DrillKind::Site => interference_problems(report, kind, off_hours),
    };
    if let Some(why) = &report.course.interrupted {
        problems.insert(0, format!("interrupted: {why}"));
    }
    let dead = report.cameras.iter().filter(|camera| !has_footage(camera));
    problems.extend(dead.map(|camera| format!("camera {} was recorded by nobody", camera.stream.camera())));
    if report.cameras.is_empty() {
        problems.push("nothing was recorded of any camera".to_owned());
    }
    if report.course.home_us.is_none()
        && report.course.verdict.is_some_and(|found| found != TakeoverDecision::Frozen)
    {
        problems.push("recording did not fail back to the site".to_owned());
    }
    problems
}

/// Checks a drill in which the recorder failed.
fn takeover_problems(report: &Report, off_hours: &BTreeSet<&str>) -> Vec<String> {
    let course = &report.course;
    let mut problems = Vec::new();
    if course.suspect_us.is_none() {
        return vec!["the failure was not noticed".to_owned()];
    }
    if course.verdict != Some(TakeoverDecision::RecorderLost) {
        return vec!["no standby took over".to_owned()];
    }
    let took = course.last_beat_us.zip(course.verdict_us).map(|(from, to)| to.since(from));
    if let Some(took) = took.filter(|took| *took > TAKEOVER_MAX) {
        problems.push(format!("it took {:.1} s for a standby to take over", took.as_secs_f64()));
    }
    for camera in report.cameras.iter().filter(|camera| has_footage(camera)) {
        let stream = &camera.stream;
        if let Some(gap) = unexpected_gap(camera, course).filter(|_| !off_hours.contains(stream.camera())) {
            problems.push(format!("{stream} has a gap of {:.1} s", gap.as_secs_f64()));
        }
        if camera.first_frame_us.is_none() {
            problems.push(format!("{stream} was not recorded by the standby"));
        } else if camera.frames.compared == 0 {
            problems.push(format!("{stream}: no frame could be compared"));
        }
        if camera.frames.lost + camera.frames.altered > 0 {
            let FrameComparison { lost, altered, .. } = camera.frames;
            problems.push(format!("{stream}: the standby missed {lost} frames and altered {altered}"));
        } else if let Some(missed) = missed_by_standby(camera, course).filter(|_| report.shadow) {
            problems.push(format!(
                "{stream}: the standby missed {:.1} s that the site recorded",
                missed.as_secs_f64()
            ));
        }
    }
    problems
}

fn has_footage(camera: &CameraReport) -> bool {
    camera.recorded != RecordedSpans::default()
}

/// A gap that the takeover doesn't explain: one that is too long for it, or one that nobody fills after the standby has begun.
fn unexpected_gap(camera: &CameraReport, course: &DrillTimeline) -> Option<Duration> {
    let later = || longest_unrecorded(camera, camera.first_frame_us.zip(course.over_us)?);
    camera.gap_ms.map(Duration::from_millis).filter(|gap| *gap > GAP_MAX).or_else(later)
}

/// The longest time within `due` in which nobody recorded the camera. That includes a gap at either end.
fn longest_unrecorded(camera: &CameraReport, due: Span) -> Option<Duration> {
    let ends = vec![(due.0, due.0), (due.1, due.1)];
    let spans = [camera.recorded.site.clone(), camera.recorded.standby.clone(), ends].concat();
    let (from, to) = shared(longest_gap(spans, due)?, due)?;
    Some(to.since(from)).filter(|gap| *gap > SEGMENT_GAP_MAX)
}

/// The time between the standby's first frame and the end of the failure that only the site has. A comparison of frames doesn't show
/// a camera that the standby has given up.
fn missed_by_standby(camera: &CameraReport, course: &DrillTimeline) -> Option<Duration> {
    let due = (camera.first_frame_us?, course.over_us?);
    let length = |(from, to): (UnixMicros, UnixMicros)| to.since(from);
    let missed = camera.recorded.site.iter().filter_map(|span| shared(*span, due)).map(|of_site| {
        let of_both = camera.recorded.standby.iter().filter_map(|span| shared(*span, of_site));
        length(of_site).saturating_sub(of_both.map(length).sum())
    });
    Some(missed.sum::<Duration>()).filter(|missed| *missed > SEGMENT_GAP_MAX)
}

/// Checks a drill in which the site couldn't be reached: no standby may take over.
fn interference_problems(report: &Report, kind: DrillKind, off_hours: &BTreeSet<&str>) -> Vec<String> {
    let mut problems = Vec::new();
    if report.course.moves > 0 {
        problems.push("a standby took over, though no camera could be reached".to_owned());
    }
    let noticed = report.course.verdict.is_some();
    if !noticed && report.lasted() + EARLY_END_MIN > DETECTION_MAX {
        problems.push("nobody noticed that the site was down".to_owned());
    }
    let recorded_on = kind == DrillKind::Wan || report.shadow;
    for camera in report.cameras.iter().filter(|camera| recorded_on && has_footage(camera)) {
        let due = (report.course.begun_us, report.course.begun_us + report.lasted());
        let gap = camera.gap.map(|(from, to)| to.since(from)).or_else(|| longest_unrecorded(camera, due));
        if let Some(gap) = gap.filter(|_| !off_hours.contains(camera.stream.camera())) {
            let gap = gap.as_secs_f64();
            problems.push(format!("{}: its site did not record it for {gap:.1} s", camera.stream));
        }
    }
    problems
}

fn left_out(earlier: UnixMicros, begun: UnixMicros) -> String {
    format!(
        "its standby had recorded the site until {:.1} s before the drill: that period and the pause after \
         it are excluded from the results",
        begun.since(earlier).as_secs_f64()
    )
}

/// The stream that the standby recorded last; if none, the site's first one.
fn stream_of<'a>(camera: &CameraId, recorded: &'a BTreeMap<StreamId, RecordedSpans>) -> Option<&'a StreamId> {
    let of = || recorded.iter().filter(|(stream, _)| stream.camera() == camera.local());
    let by_standby = of()
        .filter(|(_, recorded)| !recorded.standby.is_empty())
        .max_by_key(|(_, recorded)| recorded.standby.last().map(|span| span.1));
    by_standby.or_else(|| of().find(|(_, recorded)| !recorded.site.is_empty())).map(|(stream, _)| stream)
}

fn camera_report(
    stream: &StreamId,
    course: &DrillTimeline,
    shadow: bool,
    recorded: &BTreeMap<StreamId, RecordedSpans>,
    compared: &BTreeMap<StreamId, FrameComparison>,
) -> CameraReport {
    // The standby may have changed between the camera's streams.
    let of_camera = recorded.iter().filter(|(other, _)| other.camera() == stream.camera());
    let standby = merge_spans(of_camera.flat_map(|(_, spans)| spans.standby.clone()).collect());
    let recorded = RecordedSpans { standby, ..recorded.get(stream).cloned().unwrap_or_default() };
    let silent = course.last_beat_us.unwrap_or(course.begun_us);
    let first = recorded.standby.iter().find(|span| span.1 > silent).map(|span| span.0.max(silent));
    let ended = course.ended_us.unwrap_or(UnixMicros::MAX);
    let gap = match first.filter(|_| shadow) {
        // In a shadow drill the recorder counts as failed from its last heartbeat on.
        Some(first) => Some((silent, first)),
        None => {
            longest_gap([recorded.site.clone(), recorded.standby.clone()].concat(), (course.begun_us, ended))
        }
    };
    let gap = gap.filter(|(from, to)| first.is_some() || to.since(*from) > SEGMENT_GAP_MAX);
    CameraReport {
        stream: stream.clone(),
        first_frame_us: first,
        record_ms: first.zip(course.verdict_us).map(|(first, verdict)| ms(first.since(verdict))),
        gap_ms: first.map(|_| gap.map_or(0, |(from, to)| ms(to.since(from)))),
        gap,
        frames_missing: None,
        frames: compared.iter().filter(|(other, _)| other.camera() == stream.camera()).fold(
            FrameComparison::default(),
            |sum, (_, one)| FrameComparison {
                compared: sum.compared + one.compared,
                lost: sum.lost + one.lost,
                altered: sum.altered + one.altered,
            },
        ),
        recorded,
    }
}

fn ms(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}

#[cfg(test)]
pub(super) mod tests {
    use decide::control::DrillSpec;

    use super::*;

    fn at(second: f64) -> UnixMicros {
        UnixMicros(1_750_000_000_000_000 + (second * 1e6) as i64)
    }

    fn stream(camera: &str) -> StreamId {
        StreamId::new(camera, "main").unwrap()
    }

    /// A recorder that was taken over as it should.
    fn course() -> DrillTimeline {
        DrillTimeline {
            begun_us: at(0.0),
            last_beat_us: Some(at(0.0)),
            suspect_us: Some(at(2.0)),
            verdict_us: Some(at(2.2)),
            verdict: Some(TakeoverDecision::RecorderLost),
            host: Some("hub-1".to_owned()),
            over_us: Some(at(30.0)),
            heard_us: Some(at(30.5)),
            failback_us: Some(at(31.0)),
            home_us: Some(at(33.0)),
            ended_us: Some(at(34.0)),
            moves: 1,
            interrupted: None,
        }
    }

    /// Of two cameras, `door-1` and `till-1`, and of one that is outside its hours. The site records `door-1` throughout.
    fn drawn_up(
        (kind, shadow): (DrillKind, bool),
        course: DrillTimeline,
        recorded: RecordedSpans,
        compared: FrameComparison,
    ) -> Report {
        let order = DrillSpec {
            id: "drill-1".into(),
            kind,
            shadow,
            length: Duration::from_secs(30),
            by: "<ada>".into(),
        };
        let camera = |name: &str| CameraId::new(format!("shop-1/{name}")).unwrap();
        let other = RecordedSpans { site: vec![(at(-60.0), at(40.0))], standby: recorded.standby.clone() };
        draw_up(ReportInput {
            site: &SiteId::new("shop-1").unwrap(),
            node: "hub-1",
            drill: &Drill { index: 9, order, begun: None, failure_over: true },
            course,
            cameras: DrilledCameras {
                all: ["till-1", "door-1", "yard"].map(camera).into(),
                off_hours: [camera("yard")].into(),
            },
            recorded: BTreeMap::from([(stream("till-1"), recorded), (stream("door-1"), other)]),
            compared: [stream("till-1"), stream("door-1")].map(|stream| (stream, compared)).into(),
            earlier: None,
        })
    }

    fn beside() -> RecordedSpans {
        RecordedSpans { site: vec![(at(-60.0), at(40.0))], standby: vec![(at(2.7), at(33.5))] }
    }

    const FRAMES: FrameComparison = FrameComparison { compared: 750, lost: 0, altered: 0 };

    pub(in crate::drills) fn passing_report() -> Report {
        drawn_up((DrillKind::Recorder, true), course(), beside(), FRAMES)
    }

    #[test]
    fn a_successful_shadow_drill_reports_the_hypothetical_outcome() {
        let report = passing_report();
        assert!(report.ok, "{:?}", report.problems);
        let figures =
            (report.detect_ms, report.decide_ms, report.record_ms, report.gap_ms, report.failback_ms);
        assert_eq!(figures, (Some(2_000), Some(200), Some(500), Some(2_700), Some(3_000)));
        assert_eq!((report.frames_compared, report.frames_lost), (1_500, 0));
    }

    #[test]
    fn a_real_drill_reports_the_actual_gap() {
        let recorded = RecordedSpans {
            site: vec![(at(-60.0), at(0.3)), (at(30.2), at(40.0))],
            standby: vec![(at(2.7), at(33.5))],
        };
        let report = drawn_up((DrillKind::Recorder, false), course(), recorded, FRAMES);
        assert!(report.ok, "{:?}", report.problems);
        assert_eq!(report.cameras[1].gap_ms, Some(2_400));
        assert_eq!(report.cameras[0].gap_ms, Some(0), "this one was recorded all the time");
    }

    #[test]
    fn a_drill_that_is_stopped_after_the_takeover_passes_and_says_how_long_it_lasted() {
        let stopped = DrillTimeline { over_us: Some(at(23.0)), ..course() };
        let report = drawn_up((DrillKind::Recorder, true), stopped, beside(), FRAMES);
        assert!(report.ok, "{:?}", report.problems);
        assert_eq!(report.lasted(), Duration::from_secs(23));
        assert_eq!(report.notes, ["it was stopped after 23 s of 30 s"]);
    }

    #[test]
    fn every_problem_is_reported() {
        let shadow = (DrillKind::Recorder, true);
        let problem =
            |course: DrillTimeline, recorded: RecordedSpans, compared: FrameComparison, says: &str| {
                let report = drawn_up(shadow, course, recorded, compared);
                assert!(
                    !report.ok && report.problems.iter().any(|problem| problem.contains(says)),
                    "{report:#?}"
                );
            };
        problem(DrillTimeline { suspect_us: None, ..course() }, beside(), FRAMES, "not noticed");
        problem(
            DrillTimeline { verdict: Some(TakeoverDecision::Dark), ..course() },
            beside(),
            FRAMES,
            "no standby took over",
        );
        problem(DrillTimeline { verdict_us: Some(at(10.1)), ..course() }, beside(), FRAMES, "it took 10.1 s");
        let on_other_node = DrillTimeline { host: Some("hub-2".to_owned()), ..course() };
        assert!(drawn_up(shadow, on_other_node.clone(), beside(), FRAMES).ok, "its footage is forwarded");
        problem(on_other_node, beside(), FrameComparison::default(), "no frame could be compared");
        problem(
            DrillTimeline { home_us: None, ..course() },
            beside(),
            FRAMES,
            "did not fail back to the site",
        );
        problem(course(), beside(), FrameComparison { lost: 2, ..FRAMES }, "missed 2 frames and altered 0");
        problem(
            course(),
            beside(),
            FrameComparison { altered: 1, ..FRAMES },
            "missed 0 frames and altered 1",
        );
        problem(course(), beside(), FrameComparison::default(), "no frame could be compared");
        let too_short = DrillTimeline { over_us: Some(at(1.0)), verdict: None, ..course() };
        problem(too_short, beside(), FRAMES, "ended early");
        problem(course(), RecordedSpans::default(), FRAMES, "camera till-1 was recorded by nobody");
        let late = RecordedSpans { standby: vec![(at(27.0), at(33.5))], ..beside() };
        problem(course(), late, FRAMES, "till-1/main has a gap of 27.0 s");
        let died = RecordedSpans { site: vec![(at(-60.0), at(12.0))], standby: vec![(at(2.7), at(12.0))] };
        problem(course(), died, FRAMES, "till-1/main has a gap of 18.0 s");
        let interrupted = DrillTimeline { interrupted: Some("another leader".to_owned()), ..course() };
        problem(interrupted, beside(), FRAMES, "interrupted: another leader");
        let given_up = RecordedSpans { standby: vec![(at(2.7), at(12.0))], ..beside() };
        problem(course(), given_up, FRAMES, "the standby missed 18.0 s");
        let paused = RecordedSpans { standby: vec![(at(2.7), at(12.0)), (at(15.0), at(33.5))], ..beside() };
        problem(course(), paused, FRAMES, "the standby missed 3.0 s");
        let alone = RecordedSpans { standby: Vec::new(), ..beside() };
        problem(course(), alone, FRAMES, "till-1/main was not recorded by the standby");
    }

    #[test]
    fn a_link_drill_passes_if_the_site_keeps_recording_without_a_takeover() {
        let wan = (DrillKind::Wan, false);
        let dark = DrillTimeline { verdict: Some(TakeoverDecision::Dark), moves: 0, ..course() };
        let alone = RecordedSpans { site: vec![(at(-60.0), at(40.0))], standby: Vec::new() };
        let report = drawn_up(wan, dark.clone(), alone.clone(), FrameComparison::default());
        assert!(report.ok, "{:?}", report.problems);
        assert_eq!((report.gap_ms, report.record_ms), (None, None));
        let taken = drawn_up(
            wan,
            DrillTimeline { moves: 1, ..dark.clone() },
            alone.clone(),
            FrameComparison::default(),
        );
        assert!(taken.problems[0].contains("a standby took over"), "{:?}", taken.problems);
        let missed = DrillTimeline { verdict: None, verdict_us: None, ..dark.clone() };
        let missed = drawn_up(wan, missed, alone, FrameComparison::default());
        assert!(missed.problems[0].contains("nobody noticed"), "{:?}", missed.problems);
        let torn =
            RecordedSpans { site: vec![(at(-60.0), at(5.0)), (at(9.0), at(40.0))], standby: Vec::new() };
        let report = drawn_up(wan, dark.clone(), torn, FrameComparison::default());
        assert_eq!(report.problems, ["till-1/main: its site did not record it for 4.0 s"]);
        let died = RecordedSpans { site: vec![(at(-60.0), at(5.0))], standby: Vec::new() };
        let report = drawn_up(wan, dark, died, FrameComparison::default());
        assert_eq!(report.problems, ["till-1/main: its site did not record it for 25.0 s"]);
    }
}
