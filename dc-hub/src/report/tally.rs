//! A site's figures from its timelines. What counts as missing is the same as in `/gaps`.

use std::collections::BTreeMap;
use std::time::Duration;

use api::footage::{Gap, Gaps, Period};
use api::report::{CauseTotal, ReportedCamera, ReportedGap, ReportedSite};
use serve::SurveyedSite;
use takeover::drills::PastDrill;
use timeline::Overview;
use timeline::coverage::{Counted, CoverageState, SummarySpan, cause_name, is_replaced_by};
use wire::{OriginKind, SiteId, StreamId, TimeRange, UnixMicros};

use super::takeovers::{self, StandbyFootage};

/// The longest list of gaps or takeovers of a site, in a report on all sites.
pub(super) const LISTED_MAX: usize = 20;
/// The same in a report on one site.
pub(super) const LISTED_OF_ONE_MAX: usize = 5000;
/// A main stream's entries aren't merely under way once a standby has recorded another stream for this long without them.
const REPLACED_AFTER: Duration = Duration::from_secs(15);

#[derive(Clone, Copy)]
pub(super) struct Times {
    pub(super) range: TimeRange,
    pub(super) now: UnixMicros,
}

/// The lengths of time that count, of one camera or of several.
#[derive(Clone, Copy, Default)]
struct Figures {
    recorded: Duration,
    missing: Duration,
    unknown: Duration,
    off_site: Duration,
}

#[derive(Default)]
struct Tally {
    cameras: BTreeMap<String, Figures>,
    /// The time of cameras that may exist, of which no node has told.
    unlisted: Duration,
    recorded_instead: Duration,
    causes: BTreeMap<String, Duration>,
    found: Gaps,
    standby: Vec<StandbyFootage>,
}

/// Returns the figures of a site, without its name and what it stores now.
pub(super) fn site(
    surveyed: &SurveyedSite<'_>,
    drills: &[&PastDrill],
    times: Times,
    listed_max: usize,
) -> ReportedSite {
    let mut streams = Vec::from_iter(surveyed.streams);
    streams.sort_by_key(|stream| (stream.camera(), stream.stream() != "main"));
    let mut tally = Tally::default();
    for of_camera in streams.chunk_by(|one, next| one.camera() == next.camera()) {
        tally.add_camera(surveyed, of_camera, times);
    }
    if surveyed.streams.is_empty() && surveyed.may_have_more_streams {
        // As if it had one camera.
        tally.unlisted = times.range.end.since(times.range.start);
    }
    tally.finish(surveyed.site, drills, times.range, listed_max)
}

impl Tally {
    /// The main stream comes first.
    fn add_camera(&mut self, surveyed: &SurveyedSite<'_>, streams: &[&StreamId], times: Times) {
        let read = |stream: &StreamId, range: TimeRange| {
            (surveyed.overview)(stream, range).unwrap_or_else(|error| unread(&error, range))
        };
        let Some((main, others)) = streams.split_first() else { return };
        let overview = read(main, times.range);
        // A standby may record a smaller stream than the site, which leaves a hole in the main one.
        let is_overdue =
            |span: &SummarySpan| span.state == CoverageState::Pending && span.duration() >= REPLACED_AFTER;
        let holes = overview.account.iter().filter(|span| {
            is_overdue(span) || matches!(span.counted(times.now), Counted::Missing(_) | Counted::Unknown)
        });
        let holes = holes.map(|span| TimeRange::new(span.start, span.end)).reduce(TimeRange::hull);
        let others = Vec::from_iter(others.iter().filter_map(|stream| Some((stream, read(stream, holes?)))));
        let taken_over = others.iter().flat_map(|(_, other)| &other.taken_over).chain(&overview.taken_over);
        let camera = || main.camera().to_owned();
        self.standby.extend(taken_over.map(|time| StandbyFootage {
            from: time.start,
            to: time.end,
            camera: camera(),
        }));

        let is_replaced = |span: &SummarySpan| {
            let mut standby = others.iter().flat_map(|(_, other)| &other.taken_over);
            is_overdue(span)
                && standby.any(|time| time.start < span.end && span.start + REPLACED_AFTER <= time.end)
        };
        let count =
            |span: &SummarySpan| if is_replaced(span) { Counted::Unknown } else { span.counted(times.now) };
        let last = overview.account.iter().rfind(|span| count(span) != Counted::TooRecent);
        let recorded =
            Vec::from_iter(others.iter().map(|(stream, other)| (stream, recorded_times(other, times.now))));
        let mut figures = Figures::default();
        for span in &overview.account {
            let cause = match count(span) {
                Counted::NotDue | Counted::TooRecent => continue,
                Counted::Recorded => {
                    figures.recorded += span.duration();
                    figures.off_site += length_within(&overview.kept, span);
                    continue;
                }
                Counted::Missing(cause) => Some(cause_name(cause)),
                Counted::Unknown => None,
            };
            let shared = recorded.iter().map(|(stream, times)| (length_within(times, span), stream));
            let best = shared.max_by_key(|(length, _)| *length);
            self.recorded_instead += best.map_or(Duration::ZERO, |(length, _)| length);
            let instead = best.filter(|(length, _)| is_replaced_by(span.duration(), *length));
            let gap = Gap {
                period: Period::new(span.start, span.end),
                site: surveyed.site.clone(),
                camera: camera(),
                stream: main.stream().to_owned(),
                cause: cause.clone(),
                detail: span.detail.clone(),
                ongoing: last.is_some_and(|last| last.start == span.start),
                recorded_instead: instead.map(|(_, stream)| stream.stream().to_owned()),
            };
            if let Some(cause) = cause {
                figures.missing += span.duration();
                *self.causes.entry(cause).or_default() += span.duration();
                self.found.gaps.push(gap);
            } else {
                figures.unknown += span.duration();
                self.found.unknown.push(gap);
            }
        }
        if !(figures.recorded + figures.missing + figures.unknown).is_zero() {
            self.cameras.insert(camera(), figures);
        }
    }

    fn finish(
        self,
        site: &SiteId,
        drills: &[&PastDrill],
        range: TimeRange,
        listed_max: usize,
    ) -> ReportedSite {
        let sum = |part: fn(&Figures) -> Duration| self.cameras.values().map(part).sum::<Duration>();
        let recorded = sum(|figures| figures.recorded);
        let missing = sum(|figures| figures.missing);
        let unknown = sum(|figures| figures.unknown) + self.unlisted;
        let off_site = sum(|figures| figures.off_site);
        let all = recorded + missing + unknown;
        let cameras = self.cameras.len();
        let whole = range.duration() * u32::try_from(cameras).unwrap_or(u32::MAX);
        let by_camera = self.cameras.into_iter().map(|(camera, figures)| ReportedCamera {
            camera,
            recorded_s: figures.recorded.as_secs_f64(),
            missing_s: figures.missing.as_secs_f64(),
            unknown_s: figures.unknown.as_secs_f64(),
            off_site_s: figures.off_site.as_secs_f64(),
        });
        let mut causes = Vec::from_iter(self.causes);
        causes.sort_by_key(|(_, length)| std::cmp::Reverse(*length));
        let found = self.found.grouped();
        let (gaps, gaps_more) = worst(&found, false, listed_max);
        let (unknown_times, unknown_more) = worst(&found, true, listed_max);
        let mut takeovers = takeovers::find(self.standby, drills);
        let on_standby: Duration =
            takeovers.iter().map(|one| one.period.to_us.since(one.period.from_us)).sum();
        let takeovers_more = takeovers.len().saturating_sub(listed_max);
        takeovers.truncate(listed_max);
        let total =
            |(cause, length): (String, Duration)| CauseTotal { cause, missing_s: length.as_secs_f64() };
        ReportedSite {
            cameras,
            recorded_share: (!all.is_zero()).then(|| recorded.div_duration_f64(all)),
            recorded_s: recorded.as_secs_f64(),
            missing_s: missing.as_secs_f64(),
            unknown_s: unknown.as_secs_f64(),
            counted_share: (!whole.is_zero()).then(|| all.div_duration_f64(whole)),
            off_site_s: off_site.as_secs_f64(),
            by_camera: by_camera.collect(),
            recorded_instead_s: self.recorded_instead.as_secs_f64(),
            causes: causes.into_iter().map(total).collect(),
            gaps,
            gaps_more,
            unknown: unknown_times,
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
fn unread(error: &dyn std::error::Error, TimeRange { start, end }: TimeRange) -> Overview {
    let detail = format!("the timeline can't be read: {error}");
    let (state, origin_kind) = (CoverageState::Elsewhere, OriginKind::Recorder);
    let span = SummarySpan { start, end, state, origin_kind, cause: None, detail, spans: 1 };
    Overview { account: vec![span], ..Overview::default() }
}

/// Returns the times in which a stream was recorded, in order.
fn recorded_times(overview: &Overview, now: UnixMicros) -> Vec<TimeRange> {
    let recorded = overview.account.iter().filter(|span| span.counted(now) == Counted::Recorded);
    recorded.map(|span| TimeRange::new(span.start, span.end)).collect()
}

/// Returns how much of a span is covered by these times, which are in order.
fn length_within(times: &[TimeRange], span: &SummarySpan) -> Duration {
    let later = &times[times.partition_point(|time| time.end <= span.start)..];
    let within = later.iter().take_while(|time| time.start < span.end);
    within.map(|time| time.end.min(span.end).since(time.start.max(span.start))).sum()
}

/// The first incidents of one kind, and how many more there are.
fn worst(found: &Gaps, unknown: bool, listed_max: usize) -> (Vec<ReportedGap>, usize) {
    let incidents = found.incidents.iter().filter(|incident| incident.unknown == unknown);
    let listed = incidents.clone().take(listed_max).filter_map(|incident| {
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
    (listed.collect(), incidents.count().saturating_sub(listed_max))
}

#[cfg(test)]
mod tests {
    use timeline::coverage::GapCause;

    use super::*;

    fn at(seconds: i64) -> UnixMicros {
        UnixMicros(seconds * 1_000_000)
    }

    /// Each part is its end in seconds, and a state or a cause.
    fn overview(parts: &[(i64, &str)]) -> Overview {
        let mut start = at(0);
        let mut all = Overview::default();
        for &(end, what) in parts {
            let (state, cause) = match what {
                "recorded" | "standby" => (CoverageState::Recorded, None),
                "at_site" => (CoverageState::AtSite, None),
                "elsewhere" => (CoverageState::Elsewhere, None),
                "pending" => (CoverageState::Pending, None),
                cause => (CoverageState::Gap, GapCause::from_str_name(&format!("GAP_CAUSE_{cause}"))),
            };
            all.taken_over.extend((what == "standby").then_some(TimeRange::new(start, at(end))));
            all.kept.extend((state == CoverageState::Recorded).then_some(TimeRange::new(start, at(end))));
            all.account.push(SummarySpan {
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
        let read = |stream: &StreamId, _| {
            Ok(overview(timelines.iter().find(|(name, _)| *name == stream.as_str()).unwrap().1))
        };
        let surveyed = SurveyedSite {
            site: &SiteId::new("shop-1").unwrap(),
            streams: &streams,
            may_have_more_streams: false,
            overview: &read,
        };
        site(&surveyed, &[], Times { range: TimeRange::new(at(0), at(1000)), now: at(1000) }, LISTED_MAX)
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
        assert_eq!((shop.cameras, shop.recorded_s, shop.missing_s, shop.unknown_s), (2, 1500.0, 490.0, 0.0));
        assert_eq!(
            [shop.describe_share(), shop.describe_counted(), shop.describe_off_site()],
            ["75.37%", "99.50%", "66.66%"]
        );
        assert_eq!(Vec::from_iter(shop.by_camera.iter().map(|one| one.recorded_s)), [900.0, 600.0]);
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
