//! Searches for typed events, and their marks on a timeline.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use access::{Caller, Right};
use api::events::{Area, CONDITIONS_MAX, CameraMarks, Condition, EventMarks, EventPage, check_kind};
use api::footage::Period;
use archive::{EventOrder, EventSearch, MarkSearch};
use axum::extract::{Path, Query, RawQuery, State};
use axum::{Extension, Json};
use serde::Deserialize;
use timeline::others::OtherArchives;
use utoipa::{IntoParams, ToSchema};
use wire::text::excerpt;
use wire::{SiteId, TimeRange};

use crate::context::app::{ApiState, App, blocking};
use crate::context::params::{Flag, Range};
use crate::guard::auth::forbidden;
use crate::http::error::{ApiError, ErrorKind};
use crate::timeline::events_in_sight;

const RANGE_MAX: Duration = Duration::from_secs(366 * 24 * 3600);
const LIMIT_DEFAULT: usize = 100;
const LIMIT_MAX: usize = 1000;
const PLACES_MAX: usize = 1000;
const KINDS_MAX: usize = 32;
const TEXT_BYTES_MAX: usize = 200;
const STEPS_DEFAULT: u32 = 1000;
/// So a camera has no more marks than this.
const STEPS_MAX: u32 = 4000;
/// Amounts are read second by second.
const AMOUNTS_RANGE_MAX: Duration = Duration::from_secs(48 * 3600);
/// Where the events of one of the [`absent_sites`] are.
pub(super) const AT_ABSENT_SITE: &str = "at the site, which is not connected";

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct EventFilter {
    /// Names of cameras, separated by commas. By default all.
    camera: Option<String>,
    /// Only these kinds, separated by commas: at most 32.
    kind: Option<String>,
    /// Not these kinds.
    not_kind: Option<String>,
    /// `camera`, `module`, `api`, `module:NAME` or `api:NAME`.
    source: Option<String>,
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct SearchQuery {
    /// Names of sites, separated by commas. By default all that the caller may see.
    site: Option<String>,
    /// A part of the text, the label or the kind, in any case: at most 200 bytes.
    text: Option<String>,
    /// `x,y,width,height`, in shares of the picture from its top left corner.
    #[param(example = "0.5,0,0.5,1")]
    area: Option<String>,
    /// Cut each event into its visits: the stretches in which something moved in the area. They have the event's id.
    #[serde(default)]
    #[param(value_type = Option<bool>)]
    visits: Flag,
    /// By their start. By default `newest`.
    #[param(inline)]
    order: Option<Order>,
    /// At most so many: 1 to 1000. By default 100.
    #[param(minimum = 1, maximum = 1000)]
    limit: Option<usize>,
    /// Continue where a page ended: its `next`.
    after: Option<String>,
}

#[derive(Clone, Copy, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
enum Order {
    Newest,
    Oldest,
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct StepQuery {
    /// Events that are closer than this are one mark. By default a 1,000th of the range; less than a 4,000th counts as that.
    step_ms: Option<u64>,
    /// Also say how much has moved in each step. The range then has at most 48 hours.
    #[serde(default)]
    #[param(value_type = Option<bool>)]
    amounts: Flag,
    /// The part of the picture that the amounts are of, as in a search.
    #[param(example = "0.5,0,0.5,1")]
    area: Option<String>,
}

/// Find events across cameras and sites
///
/// All that overlap with the range, which has at most 366 days. A limited role gets those of the times that it may see. If the
/// range includes the present, it also gets the current alarms: the events other than motion that go on or have ended within a minute.
#[utoipa::path(
    get,
    path = "/events",
    tag = "footage",
    params(
        Range, EventFilter, SearchQuery,
        ("where" = Option<Vec<String>>, Query, description = "A condition on a field, such as `total>50` or `cashier=7`. Give it up to 8 times; all must be met."),
    ),
    responses((status = 200, body = EventPage)),
)]
pub(crate) async fn search_events(
    State(shared): App,
    Extension(caller): Extension<Caller>,
    Query(range): Query<Range>,
    Query(filter): Query<EventFilter>,
    Query(query): Query<SearchQuery>,
    RawQuery(raw): RawQuery,
) -> Result<Json<EventPage>, ApiError> {
    let search = EventSearch {
        conditions: conditions(&raw.unwrap_or_default())?,
        ..query.narrow(filter.check(&range)?)?
    };
    let named = list("site", query.site.as_deref(), PLACES_MAX, |name| SiteId::new(name))?;
    if let Some(site) = named.iter().find(|site| !caller.may(Right::View, site)) {
        return Err(forbidden(&caller, &format!("see site {site}")));
    }
    blocking(&shared, move |shared| {
        let sites = select(shared, &named, &search.cameras, |site| caller.may(Right::View, site))?;
        // Before the search, since a site that connects meanwhile may not have sent its events yet.
        let absent = absent_sites(shared, search.range());
        let mut found = events_in_sight::search(shared, &caller, &sites, &search)?;
        for site in absent.into_iter().filter(|site| sites.contains_key(site)) {
            found.elsewhere.entry(site).or_insert_with(|| AT_ABSENT_SITE.to_owned());
        }
        Ok(Json(EventPage {
            range: Period::new(search.from, search.to),
            events: found.events,
            visits: search.visits,
            next: found.next.map(|next| next.to_string()),
            elsewhere: found.elsewhere.iter().map(|(site, why)| format!("{site}: {why}")).collect(),
        }))
    })
    .await
}

/// When the cameras of a site had events
///
/// For a timeline of at most 366 days. Cameras without events are left out.
#[utoipa::path(
    get,
    path = "/sites/{site}/event-marks",
    tag = "footage",
    params(Range, EventFilter, StepQuery),
    responses((status = 200, body = EventMarks)),
)]
pub(crate) async fn get_event_marks(
    State(shared): App,
    Extension(caller): Extension<Caller>,
    Path(site): Path<String>,
    Query(range): Query<Range>,
    Query(filter): Query<EventFilter>,
    Query(StepQuery { step_ms, amounts: Flag(with_amounts), area }): Query<StepQuery>,
) -> Result<Json<EventMarks>, ApiError> {
    let site = SiteId::new(site).map_err(|error| ApiError::invalid("site", error))?;
    let events =
        EventSearch { area: read_area(area.as_deref().filter(|_| with_amounts))?, ..filter.check(&range)? };
    let (range, length) = (Period::new(events.from, events.to), events.to.since(events.from));
    if with_amounts && length > AMOUNTS_RANGE_MAX {
        return Err(ApiError::invalid("amounts", "they are given for at most 48 hours"));
    }
    let step =
        step_ms.map_or(length / STEPS_DEFAULT, Duration::from_millis).clamp(length / STEPS_MAX, length);
    blocking(&shared, move |shared| {
        let mut sites = select(shared, std::slice::from_ref(&site), &events.cameras, |_| true)?;
        let (others, from) = (sites.remove(&site).unwrap_or_default(), events.from);
        let found =
            others.event_marks(&shared.served.archive, &site, &MarkSearch { events, step, with_amounts })?;
        let in_sight = |all: CameraMarks| {
            let sight = caller.sight(Right::View, &site, &all.camera, wire::clock::wall())?;
            events_in_sight::marks(all, &sight, from, step)
        };
        let cameras = found.cameras.into_iter().filter_map(in_sight).collect();
        Ok(Json(EventMarks { range, cameras, elsewhere: found.elsewhere }))
    })
    .await
}

/// The sites that may have events of this range which they haven't been able to send.
pub(super) fn absent_sites(shared: &ApiState, range: TimeRange) -> Vec<SiteId> {
    let absent = shared.other_nodes.iter().flat_map(|nodes| nodes.absent_sites());
    absent.filter(|(_, since)| *since < range.end).map(|(site, _)| site).collect()
}

impl EventFilter {
    fn check(&self, range: &Range) -> Result<EventSearch, ApiError> {
        let TimeRange { start: from, end: to } = range.check(wire::clock::wall(), RANGE_MAX)?;
        let camera = |name: &str| wire::id::check_slug(name).map(|()| name.to_owned());
        let kind = |name: &str| check_kind(name).map(|()| name.to_owned());
        Ok(EventSearch {
            cameras: list("camera", self.camera.as_deref(), PLACES_MAX, camera)?,
            kinds: list("kind", self.kind.as_deref(), KINDS_MAX, kind)?,
            not_kinds: list("not_kind", self.not_kind.as_deref(), KINDS_MAX, kind)?,
            source: short_text("source", self.source.as_deref())?,
            ..EventSearch::within(TimeRange::new(from, to))
        })
    }
}

impl SearchQuery {
    fn narrow(&self, search: EventSearch) -> Result<EventSearch, ApiError> {
        let limit = self.limit.unwrap_or(LIMIT_DEFAULT);
        if !(1..=LIMIT_MAX).contains(&limit) {
            return Err(ApiError::invalid("limit", format!("is {limit}, but must be from 1 to {LIMIT_MAX}")));
        }
        let after = given(self.after.as_deref()).map(str::parse).transpose();
        Ok(EventSearch {
            text: short_text("text", self.text.as_deref())?,
            area: read_area(self.area.as_deref())?,
            visits: self.visits.0,
            order: match self.order {
                Some(Order::Oldest) => EventOrder::Oldest,
                Some(Order::Newest) | None => EventOrder::Newest,
            },
            after: after.map_err(|why: &str| ApiError::invalid("after", why))?,
            limit,
            ..search
        })
    }
}

fn read_area(text: Option<&str>) -> Result<Option<Area>, ApiError> {
    given(text).map(str::parse).transpose().map_err(|why: String| ApiError::invalid("area", why))
}

fn conditions(query: &str) -> Result<Vec<Condition>, ApiError> {
    let pairs = url::form_urlencoded::parse(query.as_bytes());
    let typed: Vec<_> =
        pairs.filter(|(name, value)| name == "where" && given(Some(value)).is_some()).collect();
    if typed.len() > CONDITIONS_MAX {
        return Err(ApiError::invalid("where", format!("a search has at most {CONDITIONS_MAX} conditions")));
    }
    let read = typed.iter().map(|(_, text)| text.parse()).collect::<Result<Vec<Condition>, String>>();
    read.and_then(|conditions| Condition::check_together(&conditions).map(|()| conditions))
        .map_err(|why| ApiError::invalid("where", why))
}

/// Forms send the fields that were left empty, too.
fn given(text: Option<&str>) -> Option<&str> {
    text.map(str::trim).filter(|text| !text.is_empty())
}

fn short_text(parameter: &str, text: Option<&str>) -> Result<Option<String>, ApiError> {
    match given(text) {
        Some(text) if text.len() > TEXT_BYTES_MAX => {
            Err(ApiError::invalid(parameter, format!("it has more than {TEXT_BYTES_MAX} bytes")))
        }
        text => Ok(text.map(str::to_owned)),
    }
}

fn list<T, E: std::fmt::Display>(
    parameter: &str,
    text: Option<&str>,
    most: usize,
    read: impl Fn(&str) -> Result<T, E>,
) -> Result<Vec<T>, ApiError> {
    let names: BTreeSet<_> =
        text.unwrap_or_default().split(',').filter_map(|name| given(Some(name))).collect();
    if names.len() > most {
        return Err(ApiError::invalid(parameter, format!("it has more than {most} names")));
    }
    let one =
        |name| read(name).map_err(|why| ApiError::invalid(parameter, format!("`{}`: {why}", excerpt(name))));
    names.into_iter().map(one).collect()
}

/// The sites to search. A name that nothing has is an error, since a slip must not look like a quiet night.
fn select(
    shared: &ApiState,
    named: &[SiteId],
    cameras: &[String],
    may_see: impl Fn(&SiteId) -> bool,
) -> Result<BTreeMap<SiteId, OtherArchives>, ApiError> {
    let is_wanted = |site: &SiteId| may_see(site) && (named.is_empty() || named.contains(site));
    let mut known = shared.known();
    known.retain(|(site, _)| is_wanted(site));
    // While its keeper is down, this node may know none of a site's cameras.
    let mut sites: BTreeSet<_> = shared.served.cameras.site_statuses().into_keys().collect();
    sites.retain(|site| shared.shows(site) && is_wanted(site));
    sites.extend(known.iter().map(|(site, _)| site.clone()));
    let unseen_keeper =
        |site: &SiteId| shared.other_nodes.as_ref().and_then(|nodes| nodes.unseen_keeper(site));
    let is_unseen = |site: &SiteId| unseen_keeper(site).or_else(|| shared.unread_store(site)).is_some();
    let is_listed = |site: &SiteId| shared.other_nodes.as_ref().is_some_and(|nodes| nodes.lists(site, None));
    // A site that is out of service has no status either.
    let is_elsewhere =
        |site: &&SiteId| shared.shows(site) && may_see(site) && (is_unseen(site) || is_listed(site));
    sites.extend(named.iter().filter(is_elsewhere).cloned());
    if let Some(site) = named.iter().find(|site| !sites.contains(site)) {
        return Err(ApiError::not_found(format!("site {site} is unknown")));
    }
    let names: BTreeSet<_> = known.iter().map(|(_, stream)| stream.camera()).collect();
    if let Some(camera) = cameras.iter().find(|camera| !names.contains(camera.as_str()))
        && !sites.iter().any(is_unseen)
    {
        let known = known.iter().map(|(site, stream)| format!("{site}/{stream}")).collect();
        return Err(
            ApiError::new(ErrorKind::UnknownCamera, format!("camera {camera} is unknown")).with_known(known)
        );
    }
    Ok(sites.iter().map(|site| (site.clone(), shared.event_archives(site))).collect())
}
