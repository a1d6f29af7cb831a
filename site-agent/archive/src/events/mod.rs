//! The index of typed events, apart from reading and writing it (`docs/design/events.md`). Pure.

mod fields;
mod found;
mod marks;
mod row;
mod search;
mod summary;
mod text_filter;
mod twins;
mod visits;

use std::sync::Arc;

use api::events::EventRecord;
use wire::{RangeSet, SiteId, StreamId};

pub(crate) use fields::{FieldRanges, FieldRow};
pub(crate) use found::BestEvents;
pub use found::merge_events;
pub use marks::{MarkSearch, join_marks};
pub(crate) use row::{EventRow, Place};
pub(crate) use search::Matcher;
pub use search::{EventOrder, EventPosition, EventSearch};
pub(crate) use summary::{Hour, HourSummary, SPAN_STEP};
pub(crate) use text_filter::{Grams, TextPage};
pub(crate) use visits::{Amounts, Visit};

/// A record that was committed to an archive. It may be old, and may repeat another.
#[derive(Clone, Debug)]
pub struct NewRecord {
    pub site: SiteId,
    pub stream: StreamId,
    pub record: Arc<EventRecord>,
    /// The site may have seen the same.
    pub by_standby: bool,
}

/// Takes those events of a camera out of the index that start in one hour and lie wholly within `times`.
#[derive(Clone, Debug)]
pub struct EventExpiry {
    pub(crate) site: SiteId,
    pub(crate) camera: String,
    pub(crate) hour: Hour,
    /// In microseconds.
    pub(crate) times: Arc<RangeSet>,
}
