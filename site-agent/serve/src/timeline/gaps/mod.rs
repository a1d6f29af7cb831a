//! Missing footage of all cameras in one response.
//!
//! Consistent with the coverage. Footage that is still being transferred, stays at its site as configured, or was deleted by
//! retention doesn't count as missing.

mod collect;
mod report;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use access::{Caller, Right};
use api::footage::Gaps;
use axum::extract::{Query, State};
use axum::{Extension, Json};
use serde::Deserialize;
use timeline::coverage::GapCause;
use utoipa::IntoParams;
use wire::{SiteId, StreamId, TimeRange, UnixMicros};

use crate::context::app::{ApiState, App};
use crate::context::params::Range;
use crate::http::background;
use crate::http::error::{ApiError, ErrorKind};

use collect::collect;

const RANGE_MAX: Duration = Duration::from_secs(31 * 24 * 3600);
/// Limits the work per request.
const CAMERA_HOURS_MAX: u64 = 50_000;

/// With the reason.
type NotSearched = BTreeMap<SiteId, String>;

/// Which gaps to list.
#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct GapFilter {
    site: Option<String>,
    camera: Option<String>,
    /// `all`, or the name of a stream. By default the main one of each camera.
    stream: Option<String>,
    /// Shorter gaps are only counted.
    #[serde(default)]
    min_ms: u64,
}

/// What is missing, of all cameras: the worst gaps first
///
/// At most 31 days, and 50,000 hours of all cameras together.
#[utoipa::path(
    get,
    path = "/gaps",
    tag = "footage",
    params(Range, GapFilter),
    responses((status = 200, body = Gaps)),
)]
pub(crate) async fn list_gaps(
    State(shared): App,
    Extension(caller): Extension<Caller>,
    Query(range): Query<Range>,
    Query(mut filter): Query<GapFilter>,
) -> Result<Json<Gaps>, ApiError> {
    for text in [&mut filter.site, &mut filter.camera, &mut filter.stream] {
        text.take_if(|text| text.is_empty());
    }
    let now = wire::clock::wall();
    let TimeRange { start: from, end: to } = range.check(now, RANGE_MAX)?;
    if from >= now {
        return Err(ApiError::invalid("from", "it must not be in the future"));
    }
    let range = TimeRange::new(from, to.min(now));
    let min = Duration::from_millis(filter.min_ms);
    let shared_by_thread = shared.clone();
    background::run(&shared.backgrounds, move |asker| {
        let shared = &*shared_by_thread;
        let (mut streams, not_searched) = select(shared, &caller, &filter)?;
        streams.retain(|(site, _)| !not_searched.contains_key(site));
        check_amount(streams.len(), range.end.since(range.start))?;
        let mut report = collect(shared, &streams, range, (now, min), &|| asker.is_gone())?;
        report.not_kept_here = not_searched;
        let gaps = report.into_answer(range);
        let sites =
            std::collections::BTreeSet::from_iter(gaps.gaps.iter().chain(&gaps.unknown).map(|gap| &gap.site));
        let names = sites.into_iter().map(|site| (site.to_string(), shared.served.cameras.names(site)));
        let names = names.filter(|(_, names)| !names.is_empty()).collect();
        Ok(Json(Gaps { names, ..gaps }))
    })
    .await
}

fn check_amount(streams: usize, range: Duration) -> Result<(), ApiError> {
    let hours = CAMERA_HOURS_MAX / (streams as u64).max(1);
    if range <= Duration::from_secs(hours * 3600) {
        return Ok(());
    }
    let detail = format!(
        "at most {hours} hours can be searched for {streams} cameras; request a shorter range, or a single `site`"
    );
    Err(ApiError::invalid("from", detail))
}

/// The requested streams, and the sites that can't be searched. Without `stream`, the main one of each camera, or its first if
/// none has that name.
fn select(
    shared: &ApiState,
    caller: &Caller,
    filter: &GapFilter,
) -> Result<(Vec<(SiteId, StreamId)>, NotSearched), ApiError> {
    let (site, camera, stream) = (filter.site.as_deref(), filter.camera.as_deref(), filter.stream.as_deref());
    let mut known = shared.known();
    known.retain(|(site, stream)| caller.may_at_camera(Right::View, site, stream.camera()));
    let of_camera = |(at, of): &&(SiteId, StreamId)| {
        site.is_none_or(|site| at.as_str() == site) && camera.is_none_or(|camera| of.camera() == camera)
    };
    let mut streams: Vec<(SiteId, StreamId)> = known.iter().filter(of_camera).cloned().collect();
    let has_no_cameras = streams.is_empty();
    match stream {
        Some("all") => {}
        Some(name) => streams.retain(|(_, stream)| stream.stream() == name),
        None => main_streams(&mut streams),
    }
    let is_wanted = |at: &SiteId| caller.may(Right::View, at) && site.is_none_or(|site| at.as_str() == site);
    let in_service: Vec<_> = shared.served.cameras.site_statuses().into_keys().filter(is_wanted).collect();
    let with_streams: BTreeSet<_> = streams.iter().map(|(site, _)| site).collect();
    let unread = in_service.iter().filter(|site| !with_streams.contains(site)).filter_map(|site| {
        Some((site.clone(), format!("its cameras may be {}", shared.unread_store(site)?)))
    });
    let not_searched: NotSearched = unread.collect();
    // A partner may have no cameras of its own.
    let is_without_cameras = camera.is_none() && has_no_cameras && !in_service.is_empty();
    let is_explained = !not_searched.is_empty() || (site.is_some() && is_without_cameras);
    if streams.is_empty() && site.or(camera).or(stream).is_some() && !is_explained {
        let names: Vec<_> = known.iter().map(|(site, stream)| format!("{site}/{stream}")).collect();
        let detail = format!("no camera matches; known: {}", names.join(", "));
        return Err(ApiError::new(ErrorKind::UnknownCamera, detail).with_known(names));
    }
    Ok((streams, not_searched))
}

/// Keeps one stream of each camera: `main`, or its first if none has that name.
pub(crate) fn main_streams(streams: &mut Vec<(SiteId, StreamId)>) {
    streams
        .sort_by_key(|(site, stream)| (site.clone(), stream.camera().to_owned(), stream.stream() != "main"));
    streams.dedup_by(|next, first| next.0 == first.0 && next.1.camera() == first.1.camera());
}

/// A period in which a stream wasn't recorded.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Row {
    site: SiteId,
    stream: StreamId,
    start: UnixMicros,
    end: UnixMicros,
    /// `None` if it isn't known yet whether the stream was recorded.
    cause: Option<GapCause>,
    detail: String,
    /// Whether the stream still isn't recorded.
    ongoing: bool,
    /// Another stream of the camera that covers the gap.
    instead: Option<StreamId>,
}
