//! Keeps the first events of a search, while cameras, sites and archives are read one after the other.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry as Slot;

use api::events::TypedEvent;
use wire::{TimeRange, UnixMicros};

use super::row::around;
use super::search::{EventOrder, EventPosition, EventSearch};

pub(crate) struct BestEvents<'a> {
    search: &'a EventSearch,
    events: BTreeMap<EventPosition, TypedEvent>,
}

impl<'a> BestEvents<'a> {
    pub(crate) fn new(search: &'a EventSearch) -> Self {
        Self { search, events: BTreeMap::new() }
    }

    /// An event that starts at another time can't be among them. It narrows as they are found.
    pub(crate) fn starts(&self) -> TimeRange {
        let after = self.search.after.as_ref();
        let is_full = self.events.len() >= self.search.limit;
        let (oldest, newest) = match self.search.order {
            EventOrder::Newest => (self.events.keys().next().filter(|_| is_full), after),
            EventOrder::Oldest => (after, self.events.keys().next_back().filter(|_| is_full)),
        };
        let end = newest.map_or(UnixMicros::MAX, |newest| UnixMicros(newest.start.0.saturating_add(1)));
        TimeRange::new(oldest.map_or(UnixMicros::MIN, |oldest| oldest.start), end.min(self.search.to))
    }

    /// An event that is there already is completed: another archive may have other records of it.
    pub(crate) fn insert(&mut self, event: TypedEvent) {
        let (position, order) = (EventPosition::of(&event), self.search.order);
        let follows = |after: &EventPosition| match order {
            EventOrder::Newest => position < *after,
            EventOrder::Oldest => position > *after,
        };
        if !self.search.after.as_ref().is_none_or(follows) {
            return;
        }
        match self.events.entry(position) {
            Slot::Vacant(slot) => drop(slot.insert(event)),
            Slot::Occupied(mut slot) => complete(slot.get_mut(), event),
        }
        if self.events.len() > self.search.limit {
            match order {
                EventOrder::Newest => self.events.pop_first(),
                EventOrder::Oldest => self.events.pop_last(),
            };
        }
    }

    pub(crate) fn into_events(self) -> Vec<TypedEvent> {
        match self.search.order {
            EventOrder::Newest => self.events.into_values().rev().collect(),
            EventOrder::Oldest => self.events.into_values().collect(),
        }
    }
}

fn complete(known: &mut TypedEvent, mut other: TypedEvent) {
    if (other.end_us, !other.ongoing) > (known.end_us, !known.ongoing) {
        std::mem::swap(known, &mut other);
    }
    known.match_us = known.match_us.min(other.match_us);
    let (ours, theirs) = (&mut known.details, other.details);
    ours.score = ours.score.into_iter().chain(theirs.score).reduce(f32::max);
    ours.area = ours.area.into_iter().chain(theirs.area).reduce(around);
    ours.label = ours.label.take().or(theirs.label);
    ours.text = ours.text.take().or(theirs.text);
    ours.fields.extend(theirs.fields);
}

/// One page from the answers of several archives to `search`, whose limit is one more than the page has. Also returns where
/// the next page continues.
pub fn merge_events(
    search: &EventSearch,
    answers: impl IntoIterator<Item = TypedEvent>,
) -> (Vec<TypedEvent>, Option<EventPosition>) {
    let mut best = BestEvents::new(search);
    answers.into_iter().for_each(|event| best.insert(event));
    let mut events = best.into_events();
    let has_more = events.len() == search.limit && events.pop().is_some();
    let next = events.last().filter(|_| has_more).map(EventPosition::of);
    if search.visits {
        // An archive that lacks some of an event's records has only a part of a visit.
        let is_part_of = |part: &TypedEvent, whole: &TypedEvent| {
            (part.id, &part.site, &part.camera) == (whole.id, &whole.site, &whole.camera)
                && whole.start_us < part.start_us
                && part.end_us <= whole.end_us
        };
        let is_whole = |visit: &&TypedEvent| !events.iter().any(|other| is_part_of(visit, other));
        return (events.iter().filter(is_whole).cloned().collect(), next);
    }
    // An event that was posted to two nodes has two starts.
    let name = |event: &TypedEvent| (event.site.clone(), event.camera.clone(), event.id);
    let mut earliest = BTreeMap::new();
    for event in &events {
        let start = earliest.entry(name(event)).or_insert(event.start_us);
        *start = event.start_us.min(*start);
    }
    events.retain(|event| earliest.get(&name(event)) == Some(&event.start_us));
    (events, next)
}
