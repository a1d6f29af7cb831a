//! Leaves out the events that a caller may not see. An event is in sight if its start is. Whoever may watch a camera live
//! also gets its current alarms, from a search whose range includes the present.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use access::{Caller, Right, Sight};
use api::events::{CameraMarks, TypedEvent, kinds};
use archive::{ArchiveReader, EventOrder, EventPosition, EventSearch};
use timeline::others::{self, FoundPage, OtherArchives};
use wire::{SiteId, TimeRange, UnixMicros};

use crate::context::app::ApiState;
use crate::http::error::{ApiError, ErrorKind};

const PAGE_EVENTS: usize = 1000;
const PAGES_MAX: usize = 20;
/// An alarm is current until this time after its end, and from this time before its start, since a site's clock may be ahead.
const CURRENT_FOR: Duration = Duration::from_secs(60);

/// Neither the events nor the place of the next page tell of one that is out of sight.
pub(super) fn search(
    shared: &ApiState,
    caller: &Caller,
    sites: &BTreeMap<SiteId, OtherArchives>,
    asked: &EventSearch,
) -> Result<FoundPage, ApiError> {
    let (archive, now) = (&shared.served.archive, wire::clock::wall());
    if !caller.is_limited() {
        return Ok(others::search_events(archive, sites, asked)?);
    }
    let present = present(asked, now);
    let is_seen = |event: &TypedEvent| {
        let sight = SiteId::new(&event.site)
            .ok()
            .and_then(|site| caller.sight(Right::View, &site, &event.camera, now));
        sight.is_some_and(|sight| {
            sight.covers(TimeRange::new(event.start_us, event.match_us)) || is_current_alarm(event, present)
        })
    };
    // One search around both would read all cameras' events between an approved period and the present.
    let recorded = narrowed(shared, caller, sites, asked, |sight| {
        sight.parts_of(TimeRange::new(asked.from, asked.to)).collect()
    });
    let current = narrowed(shared, caller, sites, asked, |_| Vec::from_iter(present));
    let mut found = FoundPage { events: Vec::new(), next: None, elsewhere: BTreeMap::new() };
    for search in recorded.into_iter().chain(current) {
        let mut part = first_seen(archive, sites, search, is_seen)?;
        part.events.retain(|event| !found.events.iter().any(|known| is_same(known, event)));
        found.events.extend(part.events);
        found.elsewhere.extend(part.elsewhere);
    }
    found.events.sort_by_cached_key(EventPosition::of);
    if asked.order == EventOrder::Newest {
        found.events.reverse();
    }
    if found.events.len() > asked.limit {
        found.events.truncate(asked.limit);
        found.next = found.events.last().map(EventPosition::of);
    }
    Ok(found)
}

fn is_same(one: &TypedEvent, other: &TypedEvent) -> bool {
    (one.id, &one.site, &one.camera) == (other.id, &other.site, &other.camera)
}

/// Reads pages until it has as many events in sight as the search's limit, or all of them.
fn first_seen(
    archive: &ArchiveReader,
    sites: &BTreeMap<SiteId, OtherArchives>,
    mut search: EventSearch,
    is_seen: impl Fn(&TypedEvent) -> bool,
) -> Result<FoundPage, ApiError> {
    let wanted = search.limit;
    let mut found = FoundPage { events: Vec::new(), next: None, elsewhere: BTreeMap::new() };
    for _ in 0..PAGES_MAX {
        let page = others::search_events(archive, sites, &search)?;
        found.events.extend(page.events.into_iter().filter(&is_seen));
        found.elsewhere.extend(page.elsewhere);
        if found.events.len() >= wanted || page.next.is_none() {
            return Ok(found);
        }
        (search.after, search.limit) = (page.next, PAGE_EVENTS);
    }
    Err(ApiError::new(
        ErrorKind::TooLarge,
        "this search is too wide for a limited role: name one site and one camera",
    ))
}

/// The times whose alarms are current, if the search asks for the present. Visits tell of earlier moments of an event.
fn present(asked: &EventSearch, now: UnixMicros) -> Option<TimeRange> {
    (asked.range().contains(now) && !asked.visits)
        .then(|| asked.range().cut_to(TimeRange::new(now - CURRENT_FOR, now + CURRENT_FOR)))
}

/// An alarm is any event other than motion.
fn is_current_alarm(event: &TypedEvent, present: Option<TimeRange>) -> bool {
    event.details.kind != kinds::MOTION
        && present.is_some_and(|time| time.start <= event.end_us && event.start_us < time.end)
}

/// Narrows a search to the cameras in sight, and to the times that `periods` picks for them.
fn narrowed(
    shared: &ApiState,
    caller: &Caller,
    sites: &BTreeMap<SiteId, OtherArchives>,
    asked: &EventSearch,
    periods: impl Fn(&Sight) -> Vec<TimeRange>,
) -> Option<EventSearch> {
    let (mut cameras, mut from, mut to) = (BTreeSet::new(), asked.to, asked.from);
    for (site, stream) in shared.known().iter().filter(|(site, _)| sites.contains_key(site)) {
        let camera = stream.camera().to_owned();
        let sight = caller.sight(Right::View, site, &camera, wire::clock::wall());
        let sight = sight.filter(|_| asked.cameras.is_empty() || asked.cameras.contains(&camera));
        for part in sight.iter().flat_map(&periods) {
            (from, to) = (from.min(part.start), to.max(part.end));
            cameras.insert(camera.clone());
        }
    }
    (from < to).then(|| EventSearch {
        from,
        to,
        cameras: cameras.into_iter().collect(),
        limit: asked.limit + 1,
        ..asked.clone()
    })
}

/// `from` is the start of the first step. A mark may stand for several events, so all of it must be in sight.
pub(super) fn marks(
    mut all: CameraMarks,
    sight: &Sight,
    from: UnixMicros,
    step: Duration,
) -> Option<CameraMarks> {
    if sight.is_unlimited() {
        return Some(all);
    }
    all.marks.retain(|mark| sight.covers(TimeRange::new(mark.from_us, mark.to_us)));
    for (number, amount) in (0..).zip(&mut all.amounts) {
        if !sight.covers(TimeRange::new(from + step * number, from + step * (number + 1))) {
            *amount = 0;
        }
    }
    (!all.marks.is_empty() || all.amounts.iter().any(|amount| *amount > 0)).then_some(all)
}
