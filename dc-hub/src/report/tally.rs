//! A site's figures from its timelines. What counts as missing is the same as in `/gaps`.

use std::collections::BTreeMap;
use std::time::Duration;

use api::footage::{Gap, Gaps, Period};
use api::report::{CauseTotal, ReportedGap, ReportedSite};
use serve::SurveyedSite;
use takeover::drills::PastDrill;
use timeline::Overview;
use timeline::coverage::{CoverageState, GapCause, SummarySpan, cause_name};
use wire::{OriginKind, SiteId, StreamId, TimeRange, UnixMicros};

use super::takeovers::{self, StandbyFootage};

/// Of each list of a site.
const LISTED_MAX: usize = 20;
/// Entries for segments and gaps arrive within this time. Until then their time is left out, and afterwards it is not known.
const TOLD_WITHIN: Duration = Duration::from_secs(120);
/// A main stream's entries aren't merely under way once a standby has recorded another stream for this long without them.
const REPLACED_AFTER: Duration = Duration::from_secs(15);
/// The share of a gap that another stream of the camera must cover to be named.
const INSTEAD: f64 = 0.9;

#[derive(Clone, Copy)]
pub(super) struct Times {
    pub(super) range: TimeRange,
    pub(super) now: UnixMicros,
}

#[derive(Clone, Copy, PartialEq)]
enum Counted {
    Recorded,
    Missing(GapCause),
    Unknown,
    /// Nobody was to record it, retention has deleted it, or it is too recent.
    Not,
}

#[derive(Default)]
struct Tally {
    cameras: usize,
    recorded: Duration,
    unknown: Duration,
    recorded_instead: Duration,
    causes: BTreeMap<String, Duration>,
    found: Gaps,
    standby: Vec<StandbyFootage>,
}

/// Without its name and storage.
pub(super) fn site(surveyed: &SurveyedSite<'_>, drills: &[&PastDrill], times: Times) -> ReportedSite {
    let mut streams = Vec::from_iter(surveyed.streams);
    streams.sort_by_key(|stream| (stream.camera(), stream.stream() != "main"));
    let mut tally = Tally::default();
    for of_camera in streams.chunk_by(|one, next| one.camera() == next.camera()) {
        tally.add_camera(surveyed, of_camera, times);
    }
    if surveyed.streams.is_empty() && surveyed.may_have_more_streams {
        // As if it had one camera.
        tally.unknown = times.range.end.since(times.range.start);
    }
    tally.finish(surveyed.site, drills)
}

fn counted(span: &SummarySpan, now: UnixMicros) -> Counted {
    use CoverageState::{Arriving, AtSite, Elsewhere, Future, Pending, Recorded, Restoring, Tail};
    match (span.state, span.cause) {
        (Recorded | Tail | Arriving | Restoring | AtSite, _) => Counted::Recorded,
        (CoverageState::Gap, Some(GapCause::NotScheduled | GapCause::Expired)) | (Future, _) => Counted::Not,
        (CoverageState::Gap, cause) => Counted::Missing(cause.unwrap_or(GapCause::Unspecified)),
        (Pending, _) if now.since(span.start) < TOLD_WITHIN => Counted::Not,
        (Pending | Elsewhere, _) => Counted::Unknown,
    }
}

impl Tally {
    /// The main stream comes first.
    fn add_camera(&mut self, surveyed: &SurveyedSite<'_>, streams: &[&StreamId], times: Times) {
        let read =
            |stream: &StreamId| (surveyed.overview)(stream).unwrap_or_else(|error| unread(&error, times));
        let Some((main, others)) = streams.split_first() else { return };
        let overview = read(main);
        // A standby may record a smaller stream than the site, which leaves a hole in the main one.
        let is_overdue =
            |span: &SummarySpan| span.state == CoverageState::Pending && span.duration() >= REPLACED_AFTER;
        let has_hole = overview.spans.iter().any(|span| {
            is_overdue(span) || matches!(counted(span, times.now), Counted::Missing(_) | Counted::Unknown)
        });
        let others: Vec<_> =
            others.iter().filter(|_| has_hole).map(|stream| (stream, read(stream))).collect();
        let standby = others.iter().flat_map(|(_, other)| &other.standby).chain(&overview.standby);
        let camera = || main.camera().to_owned();
        self.standby.extend(standby.map(|time| StandbyFootage {
            from: time.start,
            to: time.end,
            camera: camera(),
        }));

        let is_replaced = |span: &SummarySpan| {
            let mut standby = others.iter().flat_map(|(_, other)| &other.standby);
            is_overdue(span)
                && standby.any(|time| time.start < span.end && span.start + REPLACED_AFTER <= time.end)
        };
        let count =
            |span: &SummarySpan| if is_replaced(span) { Counted::Unknown } else { counted(span, times.now) };
        let spans = overview.spans.iter().map(|span| (span, count(span)));
        let spans: Vec<_> = spans.filter(|(_, counted)| *counted != Counted::Not).collect();
        self.cameras += usize::from(!spans.is_empty());
        let last = overview
            .spans
            .iter()
            .rfind(|span| span.state != CoverageState::Pending || count(span) == Counted::Unknown);
        for (span, counted) in spans {
            let shared = others.iter().filter(|_| counted != Counted::Recorded);
            let best = shared
                .map(|(stream, other)| (recorded_within(other, span), stream))
                .max_by_key(|(length, _)| *length);
            self.recorded_instead += best.map_or(Duration::ZERO, |(length, _)| length);
            let instead = best.filter(|(length, _)| *length >= span.duration().mul_f64(INSTEAD));
            let gap = || Gap {
                period: Period::new(span.start, span.end),
                site: surveyed.site.clone(),
                camera: camera(),
                stream: main.stream().to_owned(),
                cause: None,
                detail: span.detail.clone(),
                ongoing: last.is_some_and(|last| last.start == span.start),
                recorded_instead: instead.map(|(_, stream)| stream.stream().to_owned()),
            };
            match counted {
                Counted::Recorded => self.recorded += span.duration(),
                Counted::Missing(cause) => {
                    *self.causes.entry(cause_name(cause)).or_default() += span.duration();
                    self.found.gaps.push(Gap { cause: Some(cause_name(cause)), ..gap() });
                }
                Counted::Unknown => {
                    self.unknown += span.duration();
                    self.found.unknown.push(gap());
                }
                Counted::Not => {}
            }
        }
    }

    fn finish(self, site: &SiteId, drills: &[&PastDrill]) -> ReportedSite {
        let missing: Duration = self.causes.values().sum();
        let all = self.recorded + missing + self.unknown;
        let mut causes = Vec::from_iter(self.causes);
        causes.sort_by_key(|(_, length)| std::cmp::Reverse(*length));
        let found = self.found.grouped();
        let [(gaps, gaps_more), (unknown, unknown_more)] =
            [false, true].map(|unknown| worst(&found, unknown));
        let mut takeovers = takeovers::find(self.standby, drills);
        let on_standby: Duration =
            takeovers.iter().map(|one| one.period.to_us.since(one.period.from_us)).sum();
        let takeovers_more = takeovers.len().saturating_sub(LISTED_MAX);
        takeovers.truncate(LISTED_MAX);
        let total =
            |(cause, length): (String, Duration)| CauseTotal { cause, missing_s: length.as_secs_f64() };
        ReportedSite {
            cameras: self.cameras,
            recorded_share: (!all.is_zero()).then(|| self.recorded.div_duration_f64(all)),
            recorded_s: self.recorded.as_secs_f64(),
            missing_s: missing.as_secs_f64(),
            unknown_s: self.unknown.as_secs_f64(),
            recorded_instead_s: self.recorded_instead.as_secs_f64(),
            causes: causes.into_iter().map(total).collect(),
            gaps,
            gaps_more,
            unknown,
            unknown_more,
            takeovers,
            takeovers_more,
            takeovers_s: on_standby.as_secs_f64(),
            drills: drills.iter().map(|drill| drill.shown.clone()).collect(),
            ..ReportedSite::new(site.clone())
        }
    }
}

/// One stream that can't be read doesn't withhold the report on all others.
fn unread(error: &dyn std::error::Error, Times { range: TimeRange { start, end }, .. }: Times) -> Overview {
    let detail = format!("the timeline can't be read: {error}");
    let (state, origin_kind) = (CoverageState::Elsewhere, OriginKind::Recorder);
    let span = SummarySpan { start, end, state, origin_kind, cause: None, detail, spans: 1 };
    Overview { spans: vec![span], standby: Vec::new(), other_devices: Vec::new(), doubted: Vec::new() }
}

/// How much of a gap another stream has.
fn recorded_within(other: &Overview, gap: &SummarySpan) -> Duration {
    let later = &other.spans[other.spans.partition_point(|span| span.end <= gap.start)..];
    let within = later.iter().take_while(|span| span.start < gap.end);
    let recorded = within.filter(|span| matches!(span.state, CoverageState::Recorded | CoverageState::Tail));
    recorded.map(|span| span.end.min(gap.end).since(span.start.max(gap.start))).sum()
}

/// The first incidents of one kind, and how many more there are.
fn worst(found: &Gaps, unknown: bool) -> (Vec<ReportedGap>, usize) {
    let incidents = found.incidents.iter().filter(|incident| incident.unknown == unknown);
    let listed = incidents.clone().take(LISTED_MAX).filter_map(|incident| {
        let first = found.of(incident).next()?;
        let is_shared = found.of(incident).all(|gap| gap.detail == first.detail);
        Some(ReportedGap {
            period: Period::new(incident.from_us, incident.to_us),
            cameras: found.of(incident).map(|gap| gap.camera.clone()).collect(),
            cause: first.cause.clone(),
            detail: if is_shared { first.detail.clone() } else { String::new() },
            ongoing: first.ongoing,
            recorded_instead: first.recorded_instead.clone(),
        })
    });
    (listed.collect(), incidents.count().saturating_sub(LISTED_MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: i64) -> UnixMicros {
        UnixMicros(seconds * 1_000_000)
    }

    /// Each part is its end in seconds, and a state or a cause.
    fn overview(parts: &[(i64, &str)]) -> Overview {
        let (mut start, mut all) = (
            at(0),
            Overview {
                spans: Vec::new(),
                standby: Vec::new(),
                other_devices: Vec::new(),
                doubted: Vec::new(),
            },
        );
        for &(end, what) in parts {
            let (state, cause) = match what {
                "recorded" | "standby" => (CoverageState::Recorded, None),
                "at_site" => (CoverageState::AtSite, None),
                "elsewhere" => (CoverageState::Elsewhere, None),
                "pending" => (CoverageState::Pending, None),
                cause => (CoverageState::Gap, GapCause::from_str_name(&format!("GAP_CAUSE_{cause}"))),
            };
            all.standby.extend((what == "standby").then_some(TimeRange::new(start, at(end))));
            all.spans.push(SummarySpan {
                start,
                end: at(end),
                state,
                origin_kind: OriginKind::Recorder,
                cause,
                detail: String::new(),
                spans: 1,
            });
            start = at(end);
        }
        all
    }

    /// Of the first 1,000 seconds, at their end.
    fn tally(timelines: &[(&str, &[(i64, &str)])]) -> ReportedSite {
        let streams: Vec<StreamId> = timelines.iter().map(|(stream, _)| stream.parse().unwrap()).collect();
        let read = |stream: &StreamId| {
            Ok(overview(timelines.iter().find(|(name, _)| *name == stream.as_str()).unwrap().1))
        };
        let surveyed = SurveyedSite {
            site: &SiteId::new("shop-1").unwrap(),
            streams: &streams,
            may_have_more_streams: false,
            overview: &read,
        };
        site(&surveyed, &[], Times { range: TimeRange::new(at(0), at(1000)), now: at(1000) })
    }

    #[test]
    fn only_time_that_was_to_be_recorded_counts() {
        let shop = tally(&[
            ("door/main", &[(100, "EXPIRED"), (500, "recorded"), (600, "CAMERA_DOWN"), (1000, "at_site")]),
            ("old/main", &[(1000, "NOT_SCHEDULED")]),
            (
                "till/main",
                &[
                    (502, "recorded"),
                    (602, "CAMERA_DOWN"),
                    (700, "recorded"),
                    (990, "DISK_FULL"),
                    (1000, "pending"),
                ],
            ),
        ]);
        assert_eq!((shop.cameras, shop.recorded_s, shop.missing_s, shop.unknown_s), (2, 1400.0, 490.0, 0.0));
        assert_eq!(shop.describe_share(), "74.07%");
        assert_eq!(shop.describe_causes(), "disk full 4 min 50 s, camera down 3 min 20 s");
        assert_eq!(
            Vec::from_iter(shop.gaps.iter().map(|gap| gap.describe(&shop))),
            [
                "till for 4 min 50 s: disk full; not over at the end of the period",
                "door, till for 1 min 42 s: camera down"
            ]
        );
    }

    #[test]
    fn time_on_a_dead_node_or_at_a_silent_site_is_neither_recorded_nor_missing() {
        let shop = tally(&[("door/main", &[(250, "elsewhere"), (750, "recorded"), (1000, "pending")])]);
        assert_eq!((shop.recorded_s, shop.missing_s, shop.unknown_s), (500.0, 0.0, 500.0));
        assert_eq!(
            (shop.gaps.len(), shop.unknown.len(), shop.describe_share().as_str()),
            (0, 2, "at least 50.00%")
        );
        assert_eq!(tally(&[("door/main", &[(990, "recorded"), (1000, "elsewhere")])]).unknown_s, 10.0);
    }

    #[test]
    fn a_takeover_of_a_smaller_stream_is_found() {
        let shop = tally(&[
            ("door/low", &[(305, "NOT_SCHEDULED"), (600, "standby"), (1000, "NOT_SCHEDULED")]),
            ("door/main", &[(300, "recorded"), (600, "HOST_DOWN"), (1000, "recorded")]),
        ]);
        assert_eq!((shop.missing_s, shop.gaps[0].recorded_instead.as_deref()), (300.0, Some("low")));
        assert_eq!((shop.takeover_count(), shop.takeovers_s), (1, 295.0));
    }

    #[test]
    fn lists_are_cut_and_totals_are_not() {
        let parts: Vec<_> =
            (1..=100).map(|step| (step * 10, ["recorded", "CAMERA_DOWN"][step as usize % 2])).collect();
        let shop = tally(&[("door/main", &parts)]);
        assert_eq!((shop.gaps.len(), shop.gaps_more, shop.missing_s), (LISTED_MAX, 30, 500.0));
    }

    #[test]
    fn what_a_standby_loses_of_a_smaller_stream_counts_while_the_site_is_silent() {
        let shop = tally(&[
            ("door/main", &[(900, "recorded"), (1000, "pending")]),
            ("door/sub", &[(900, "recorded"), (930, "standby"), (980, "LOST_PACKETS"), (1000, "standby")]),
        ]);
        assert_eq!(shop.describe_share(), "at least 90.00% (95.00% in some stream)");
    }
}
