//! Leaves out the events that a caller may not see. An event is in sight if its start is.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use access::{Caller, Right, Sight};
use api::events::{CameraMarks, TypedEvent};
use archive::others::{self, FoundPage, OtherArchives};
use archive::{EventPosition, EventSearch};
use wire::{SiteId, UnixMicros};

use crate::context::app::ApiState;
use crate::http::error::{ApiError, ErrorKind};

const PAGE_EVENTS: usize = 1000;
const PAGES_MAX: usize = 20;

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
    let mut found = FoundPage { events: Vec::new(), next: None, elsewhere: BTreeMap::new() };
    let Some(mut search) = narrowed(shared, caller, sites, asked) else { return Ok(found) };
    let is_seen = |event: &TypedEvent| {
        let sight = SiteId::new(&event.site)
            .ok()
            .and_then(|site| caller.sight(Right::View, &site, &event.camera, now));
        sight.is_some_and(|sight| sight.covers((event.start_us, event.match_us)))
    };
    for _ in 0..PAGES_MAX {
        let page = others::search_events(archive, sites, &search)?;
        found.events.extend(page.events.into_iter().filter(is_seen));
        found.elsewhere.extend(page.elsewhere);
        if found.events.len() > asked.limit {
            found.events.truncate(asked.limit);
            found.next = found.events.last().map(EventPosition::of);
        }
        if found.next.is_some() || page.next.is_none() {
            return Ok(found);
        }
        (search.after, search.limit) = (page.next, PAGE_EVENTS);
    }
    Err(ApiError::new(
        ErrorKind::TooLarge,
        "this search is too wide for a limited role: name one site and one camera",
    ))
}

/// To the cameras and times of which anything is in sight.
fn narrowed(
    shared: &ApiState,
    caller: &Caller,
    sites: &BTreeMap<SiteId, OtherArchives>,
    asked: &EventSearch,
) -> Option<EventSearch> {
    let (mut cameras, mut from, mut to) = (BTreeSet::new(), asked.to, asked.from);
    for (site, stream) in shared.known().iter().filter(|(site, _)| sites.contains_key(site)) {
        let camera = stream.camera().to_owned();
        let sight = caller.sight(Right::View, site, &camera, wire::clock::wall());
        let sight = sight.filter(|_| asked.cameras.is_empty() || asked.cameras.contains(&camera));
        for part in sight.iter().flat_map(|sight| sight.parts_of((asked.from, asked.to))) {
            (from, to) = (from.min(part.0), to.max(part.1));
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
    all.marks.retain(|mark| sight.covers((mark.from_us, mark.to_us)));
    for (number, amount) in (0..).zip(&mut all.amounts) {
        if !sight.covers((from + step * number, from + step * (number + 1))) {
            *amount = 0;
        }
    }
    (!all.marks.is_empty() || all.amounts.iter().any(|amount| *amount > 0)).then_some(all)
}
