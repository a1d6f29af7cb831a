//! Coverage of many cameras at once, reduced to display resolution.

use std::cell::LazyCell;
use std::collections::BTreeMap;
use std::time::Duration;

use access::{Caller, Right};
use api::footage::{Bar, BarSpan, BarState, Bars, FootageSource, Period, SourcePeriod, StandInPeriod};
use axum::extract::{Query, State};
use axum::{Extension, Json};
use serde::Deserialize;
use timeline::Overview;
use timeline::coverage::CoverageState;
use utoipa::IntoParams;
use wire::{SiteId, StreamId, TimeRange};

use crate::context::app::{ApiState, App, blocking};
use crate::context::bar_span::{join, worst};
use crate::context::params::{Flag, Range, ensure_store_is_read};
use crate::context::stand_ins::{Uncovered, playable};
use crate::http::error::{ApiError, ErrorKind};
use crate::timeline::coverage::clock_periods;
use crate::timeline::sources;

const RANGE_MAX: Duration = Duration::from_secs(31 * 24 * 3600);
const CAMERAS_MAX: usize = 100;
const POINTS_MAX: u32 = 5000;
const POINTS: u32 = 1000;
/// Time errors are in the single entries, which take long to read for more.
const TIME_ERRORS_WITHIN: Duration = Duration::from_secs(6 * 3600);

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct BarQuery {
    /// Up to 100 cameras, separated by commas.
    #[param(example = "shop-1/till-1,shop-1/door")]
    cameras: String,
    /// How many times can be told apart in the picture: 10 to 5000, by default 1000. Shorter spans are joined, but a gap never
    /// disappears.
    #[param(minimum = 10, maximum = 5000)]
    points: Option<u32>,
    /// Also list the `stand_ins`: times of at least 2 s that are here only in another stream of the camera.
    #[serde(default)]
    #[param(value_type = Option<bool>)]
    other_streams: Flag,
}

/// What was recorded of several cameras, for a picture
///
/// A camera's `sources` have a `time_error_us` if all that came from its card lies within 6 hours.
#[utoipa::path(
    get,
    path = "/coverage",
    tag = "footage",
    params(BarQuery, Range),
    responses((status = 200, body = Bars)),
)]
pub(crate) async fn get_bars(
    State(shared): App,
    Extension(caller): Extension<Caller>,
    Query(query): Query<BarQuery>,
    Query(range): Query<Range>,
) -> Result<Json<Bars>, ApiError> {
    let now = wire::clock::wall();
    let TimeRange { start: from, end: to } = range.check(now, RANGE_MAX)?;
    let (points, to) = (query.points.unwrap_or(POINTS).clamp(10, POINTS_MAX), to.min(now));
    if from >= to {
        return Err(ApiError::invalid("from", "it must not be in the future"));
    }
    blocking(&shared, move |shared| {
        let (mut cameras, mut sites) = (Vec::new(), BTreeMap::new());
        let known = LazyCell::new(|| shared.known());
        for (site, stream) in select(shared, &caller, &query.cameras)? {
            let footage = sites.entry(site.clone()).or_insert_with(|| shared.site_footage(&site));
            let mut overview = shared.overview(footage, (&site, &stream), TimeRange::new(from, to))?;
            let resolution = to.since(from) / points;
            let mut sources = sources::periods(&overview.spans, resolution);
            add_time_errors(shared, (&site, &stream), &mut sources)?;
            let mut stand_ins = Vec::new();
            let uncovered = query
                .other_streams
                .0
                .then(|| Uncovered::new(TimeRange::new(from, to), &playable(&overview.spans)));
            if let Some(mut uncovered) = uncovered.filter(|uncovered| uncovered.extent().is_some()) {
                for other in shared.other_streams(&known, (&site, &stream)) {
                    let Some(extent) = uncovered.extent() else { break };
                    let has = playable(&shared.overview(footage, (&site, &other), extent)?.spans);
                    stand_ins.extend(uncovered.cover(other.stream(), &has, resolution));
                }
                stand_ins.sort_by_key(|period: &StandInPeriod| period.from_us);
            }
            let clock = clock_periods(&overview.doubted);
            let other_devices = std::mem::take(&mut overview.other_devices);
            let mut spans = spans(overview, resolution);
            let locked =
                shared.served.archive.footage_keys().locked_periods(&site, &stream, TimeRange::new(from, to));
            if !locked.is_empty() {
                spans.extend(locked.into_iter().map(|time| BarSpan {
                    from_us: time.start,
                    to_us: time.end,
                    state: BarState::Locked,
                }));
                spans = join(worst(spans), resolution);
            }
            let (camera, name) = (stream.camera().to_owned(), stream.stream().to_owned());
            cameras.push(Bar { site, camera, stream: name, spans, sources, other_devices, clock, stand_ins });
        }
        Ok(Json(Bars { range: Period::new(from, to), cameras }))
    })
    .await
}

/// The main streams of these cameras.
fn select(shared: &ApiState, caller: &Caller, cameras: &str) -> Result<Vec<(SiteId, StreamId)>, ApiError> {
    let known = LazyCell::new(|| shared.known());
    let names: Vec<&str> = cameras.split(',').filter(|name| !name.is_empty()).collect();
    if names.is_empty() || names.len() > CAMERAS_MAX {
        return Err(ApiError::invalid(
            "cameras",
            format!("specify 1 to {CAMERAS_MAX} cameras as SITE/CAMERA"),
        ));
    }
    let main = |name: &&str| {
        let unknown = || ApiError::new(ErrorKind::UnknownCamera, format!("{name} is unknown"));
        let (site, camera) = name.split_once('/').ok_or_else(unknown)?;
        let (Ok(site), Ok(main)) = (SiteId::new(site), StreamId::new(camera, "main")) else {
            return Err(unknown());
        };
        if !caller.may_at_camera(Right::View, &site, camera) {
            return Err(unknown());
        }
        if shared.is_configured(&site, &main) {
            return Ok((site, main));
        }
        let streams = known.iter().filter(|(at, stream)| *at == site && stream.camera() == camera);
        match streams.min_by_key(|(_, stream)| stream.stream() != "main") {
            Some(found) => Ok(found.clone()),
            None => ensure_store_is_read(shared, &site, &main).and(Err(unknown())),
        }
    };
    names.iter().map(main).collect()
}

fn add_time_errors(
    shared: &ApiState,
    (site, stream): (&SiteId, &StreamId),
    periods: &mut [SourcePeriod],
) -> archive::Result<()> {
    let of_card = || periods.iter().filter(|period| period.source == FootageSource::Card);
    let range = of_card().map(|period| period.from_us).min().zip(of_card().map(|period| period.to_us).max());
    let Some(range) = range.map(TimeRange::from).filter(|range| range.duration() <= TIME_ERRORS_WITHIN)
    else {
        return Ok(());
    };
    let timeline = shared.timeline(site, stream, range)?;
    for period in periods {
        period.time_error_us = sources::time_error_us(
            &timeline,
            Some(period.source),
            TimeRange::new(period.from_us, period.to_us),
        );
    }
    Ok(())
}

/// The spans to draw, in order and without overlaps.
pub(crate) fn spans(Overview { spans, standby, .. }: Overview, resolution: Duration) -> Vec<BarSpan> {
    let state = |stretch: &timeline::coverage::SummarySpan| {
        use timeline::coverage::GapCause::{Expired, NotScheduled};
        Some(match (stretch.state, stretch.cause) {
            (CoverageState::Recorded | CoverageState::Tail | CoverageState::Future, _) => return None,
            (CoverageState::Arriving | CoverageState::Restoring, _) => BarState::Arriving,
            (CoverageState::AtSite, _) => BarState::AtSite,
            (CoverageState::Elsewhere, _) => BarState::Elsewhere,
            (CoverageState::Pending, _) => BarState::Unknown,
            (CoverageState::Gap, Some(Expired)) => BarState::Expired,
            (CoverageState::Gap, Some(NotScheduled)) => BarState::NotScheduled,
            (CoverageState::Gap, _) => BarState::Missing,
        })
    };
    let others = spans.iter().filter_map(|stretch| {
        Some(BarSpan { from_us: stretch.start, to_us: stretch.end, state: state(stretch)? })
    });
    let standby = standby.into_iter().map(|time| BarSpan {
        from_us: time.start,
        to_us: time.end,
        state: BarState::Standby,
    });
    join(worst(others.chain(standby).collect()), resolution)
}
