//! What a search asks for. Hub nodes of two releases send it to each other, so members are only added.

use std::fmt;
use std::str::FromStr;

use api::events::{Area, Cells, Condition, EventId, TypedEvent};
use serde::{Deserialize, Serialize};
use wire::{TimeRange, UnixMicros};

use super::row::{EventRow, touches};
use super::summary::Group;
use super::text_filter::{Grams, fold_case};

/// An empty list, like `None`, leaves nothing out.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct EventSearch {
    pub from: UnixMicros,
    pub to: UnixMicros,
    pub cameras: Vec<String>,
    pub kinds: Vec<String>,
    pub not_kinds: Vec<String>,
    /// A whole source, or its part before the colon.
    pub source: Option<String>,
    /// A part of the text, the label or the kind, in any case.
    pub text: Option<String>,
    pub area: Option<Area>,
    pub order: EventOrder,
    /// Only what follows this in the order.
    pub after: Option<EventPosition>,
    pub limit: usize,
    /// On the fields of events. All must be met.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub conditions: Vec<Condition>,
    /// Cuts each event into the stretches in which it is in the area.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub visits: bool,
}

impl EventSearch {
    /// The newest 1,000 of all events that overlap with the range.
    pub fn within(range: TimeRange) -> Self {
        Self {
            from: range.start,
            to: range.end,
            cameras: Vec::new(),
            kinds: Vec::new(),
            not_kinds: Vec::new(),
            source: None,
            text: None,
            area: None,
            order: EventOrder::Newest,
            after: None,
            limit: 1000,
            conditions: Vec::new(),
            visits: false,
        }
    }

    pub fn range(&self) -> TimeRange {
        TimeRange::new(self.from, self.to)
    }

    /// Whether it asks for visits or for fields.
    pub fn is_detailed(&self) -> bool {
        self.visits || !self.conditions.is_empty()
    }
}

/// By their start, which doesn't change while they go on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum EventOrder {
    Newest,
    Oldest,
}

/// The place of an event among all others, oldest first.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct EventPosition {
    pub start: UnixMicros,
    pub site: String,
    pub camera: String,
    pub id: EventId,
}

impl EventPosition {
    pub fn of(event: &TypedEvent) -> Self {
        Self { start: event.start_us, site: event.site.clone(), camera: event.camera.clone(), id: event.id }
    }
}

impl fmt::Display for EventPosition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}~{}~{}~{}", self.start, self.site, self.camera, String::from(self.id))
    }
}

impl FromStr for EventPosition {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let read = || {
            let [start, site, camera, id] = text.splitn(4, '~').collect::<Vec<_>>().try_into().ok()?;
            let start = start.parse().ok().map(UnixMicros).filter(|start| start.is_plausible())?;
            Some(Self {
                start,
                site: site.to_owned(),
                camera: camera.to_owned(),
                id: id.to_owned().try_into().ok()?,
            })
        };
        read().ok_or("it must be the `next` of an earlier page")
    }
}

/// A search, prepared for comparing many rows.
pub(crate) struct Matcher<'a> {
    pub(crate) search: &'a EventSearch,
    /// Empty unless the text is long enough to rule hours out.
    pub(crate) grams: Grams,
    text: Option<String>,
    cells: Option<Cells>,
}

impl<'a> Matcher<'a> {
    pub(crate) fn new(search: &'a EventSearch) -> Self {
        let text = search.text.as_deref().map(fold_case);
        Self { search, grams: Grams::of(&text), text, cells: search.area.map(Area::cells) }
    }

    pub(crate) fn wants_camera(&self, camera: &str) -> bool {
        self.search.cameras.is_empty() || self.search.cameras.iter().any(|wanted| wanted == camera)
    }

    /// `may_have_text`: the hour's filter of texts doesn't rule it out.
    pub(crate) fn may_be_in(&self, group: &Group<'_>, may_have_text: bool) -> bool {
        let is_named = || {
            self.wants_names(group.kind, group.source) && (may_have_text || self.is_text_in_kind(group.kind))
        };
        (group.is_mixed() || is_named()) && self.cells.is_none_or(|cells| cells.overlaps(group.cells))
    }

    /// With an area, the event's single records have the last word.
    pub(crate) fn matches(&self, row: &EventRow<'_>) -> bool {
        let is_in_area = |(area, cells): (Area, Cells)| match row.moved {
            Some(moved) => moved.overlaps(cells),
            None => row.area.is_some_and(|own| touches(own, area)),
        };
        let has_text = |wanted: &String| {
            row.label.into_iter().chain(row.text).any(|text| fold_case(text).contains(wanted.as_str()))
                || self.is_text_in_kind(row.kind)
        };
        row.overlaps(self.search.range())
            && self.wants_names(row.kind, row.source)
            && self.search.area.zip(self.cells).is_none_or(is_in_area)
            && self.text.as_ref().is_none_or(has_text)
    }

    fn wants_names(&self, kind: &str, source: &str) -> bool {
        let EventSearch { kinds, not_kinds, .. } = self.search;
        let is_from = |wanted: &str| {
            source.strip_prefix(wanted).is_some_and(|rest| rest.is_empty() || rest.starts_with(':'))
        };
        (kinds.is_empty() || kinds.iter().any(|wanted| wanted == kind))
            && !not_kinds.iter().any(|unwanted| unwanted == kind)
            && self.search.source.as_deref().is_none_or(is_from)
    }

    fn is_text_in_kind(&self, kind: &str) -> bool {
        self.text.as_deref().is_some_and(|text| kind.contains(text))
    }
}
