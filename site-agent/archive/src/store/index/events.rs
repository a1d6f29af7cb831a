//! The rows about typed events. They are in `meta`, because earlier releases can't open an index with a further family.

use std::ops::{Range, RangeInclusive};

use api::events::{EventId, TypedEvent};
use rocksdb::ReadOptions;
use wire::{RangeSet, SiteId, TimeRange, UnixMicros};

use super::keys::number;
use super::{Batch, Index};
use crate::events::{EventOrder, EventRow, FieldRow, Hour};
use crate::store::{ArchiveError, Result, read_counts};

/// Followed by site and camera. The value is the length of the camera's longest event.
const CAMERA: &[u8] = b"typed-camera/";
/// Followed by site, camera and one of the letters below.
const ROWS: &[u8] = b"typed/";
const EVENT: u8 = b'e';
const FIELDS: u8 = b'f';
const FIELD_RANGES: u8 = b'g';
const SUMMARY: u8 = b'h';
const START_BY_ID: u8 = b'i';
const PLACE: u8 = b'p';
const TEXT_PAGE: u8 = b't';

pub(crate) type Keys = Range<Vec<u8>>;

/// Makes the keys of one camera.
#[derive(Clone, Debug)]
pub(crate) struct EventKeys(Vec<u8>);

/// A camera that has, or had, events.
#[derive(Clone, Debug)]
pub struct IndexedCamera {
    pub site: SiteId,
    pub name: String,
    pub(crate) keys: EventKeys,
    /// How long before a range an event can start that reaches into it.
    pub(crate) longest: std::time::Duration,
    /// Events that lie wholly within these times have expired, though their rows are still there.
    pub hidden: RangeSet,
}

impl EventKeys {
    pub(crate) fn new(site: &SiteId, camera: &str) -> Self {
        Self([site.as_str().as_bytes(), b"\0", camera.as_bytes(), b"\0"].concat())
    }

    pub(crate) fn camera(&self) -> Vec<u8> {
        [CAMERA, &self.0].concat()
    }

    pub(crate) fn event(&self, start: UnixMicros, id: EventId) -> Vec<u8> {
        self.key(EVENT, &[time(start), id.0.to_be_bytes()].concat())
    }

    pub(crate) fn events(&self, starts: TimeRange) -> Keys {
        self.key(EVENT, &time(starts.start))..self.key(EVENT, &time(starts.end))
    }

    pub(crate) fn fields(&self, start: UnixMicros, id: EventId) -> Vec<u8> {
        self.key(FIELDS, &[time(start), id.0.to_be_bytes()].concat())
    }

    /// Of all events that start at these times.
    pub(crate) fn all_fields(&self, starts: TimeRange) -> Keys {
        self.key(FIELDS, &time(starts.start))..self.key(FIELDS, &time(starts.end))
    }

    pub(crate) fn field_ranges(&self, hour: Hour) -> Vec<u8> {
        self.key(FIELD_RANGES, &hour.0.to_be_bytes())
    }

    pub(crate) fn all_field_ranges(&self, starts: TimeRange) -> Keys {
        self.hours(FIELD_RANGES, starts)
    }

    pub(crate) fn start_by_id(&self, id: EventId) -> Vec<u8> {
        self.key(START_BY_ID, &id.0.to_be_bytes())
    }

    pub(crate) fn starts_by_ids(&self, ids: RangeInclusive<EventId>) -> Keys {
        self.start_by_id(*ids.start())..[self.start_by_id(*ids.end()), vec![0]].concat()
    }

    /// In the key of an event's start.
    pub(crate) fn id_in(&self, key: &[u8]) -> EventId {
        EventId(number(self.rest(key)))
    }

    pub(crate) fn place(&self, start: UnixMicros, id: EventId, from: UnixMicros) -> Vec<u8> {
        self.key(PLACE, &[time(start), id.0.to_be_bytes(), time(from)].concat())
    }

    /// Of the records of an event that begin at these times.
    pub(crate) fn places(&self, row: &EventRow<'_>, from: TimeRange) -> Keys {
        self.place(row.start, row.id, from.start)..self.place(row.start, row.id, from.end)
    }

    /// Of all events that start at these times.
    pub(crate) fn all_places(&self, starts: TimeRange) -> Keys {
        self.key(PLACE, &time(starts.start))..self.key(PLACE, &time(starts.end))
    }

    pub(crate) fn summary(&self, hour: Hour) -> Vec<u8> {
        self.key(SUMMARY, &hour.0.to_be_bytes())
    }

    /// Of the hours in which events with these starts are.
    pub(crate) fn summaries(&self, starts: TimeRange) -> Keys {
        self.hours(SUMMARY, starts)
    }

    pub(crate) fn text_page(&self, hour: Hour, page: u32) -> Vec<u8> {
        self.key(TEXT_PAGE, &[hour.0.to_be_bytes(), page.to_be_bytes()].concat())
    }

    pub(crate) fn text_pages(&self, starts: TimeRange) -> Keys {
        self.hours(TEXT_PAGE, starts)
    }

    /// In the key of a summary, a text page or the ranges of fields.
    pub(crate) fn hour_in(&self, key: &[u8]) -> Hour {
        Hour((number(self.rest(key).get(..4).unwrap_or_default())) as u32)
    }

    /// The start and id in the key of an event, its fields or a place.
    pub(crate) fn event_in(&self, key: &[u8]) -> (UnixMicros, EventId) {
        let rest = self.rest(key);
        (time_in(rest), EventId(number(rest.get(8..).unwrap_or_default())))
    }

    /// When the record begins whose place has this key.
    pub(crate) fn record_start_in(&self, key: &[u8]) -> UnixMicros {
        time_in(self.rest(key).get(16..).unwrap_or_default())
    }

    pub(crate) fn row<'a>(&self, key: &[u8], value: &'a [u8]) -> Result<EventRow<'a>> {
        let (start, id) = self.event_in(key);
        EventRow::decode(start, id, value).ok_or_else(|| damaged_row(key))
    }

    fn hours(&self, letter: u8, starts: TimeRange) -> Keys {
        let last = Hour::of(UnixMicros(starts.end.0.saturating_sub(1)));
        self.key(letter, &Hour::of(starts.start).0.to_be_bytes())
            ..self.key(letter, &(last.0 + 1).to_be_bytes())
    }

    fn key(&self, letter: u8, rest: &[u8]) -> Vec<u8> {
        [ROWS, &self.0, &[letter], rest].concat()
    }

    fn rest<'a>(&self, key: &'a [u8]) -> &'a [u8] {
        key.get(ROWS.len() + self.0.len() + 1..).unwrap_or_default()
    }
}

/// No event starts before 1970.
pub(crate) fn time(at: UnixMicros) -> [u8; 8] {
    at.0.max(0).to_be_bytes()
}

pub(crate) fn time_in(bytes: &[u8]) -> UnixMicros {
    UnixMicros(number(bytes).cast_signed())
}

pub(crate) fn damaged_row(key: &[u8]) -> ArchiveError {
    ArchiveError::Damaged("an event".into(), format!("key {key:02x?}"))
}

impl Index {
    pub(crate) fn event_row(&self, key: &[u8]) -> Result<Option<Vec<u8>>> {
        self.get("meta", key)
    }

    pub(crate) fn with_fields(&self, keys: &EventKeys, mut event: TypedEvent) -> Result<TypedEvent> {
        if let Some(row) = self.event_row(&keys.fields(event.start_us, event.id))? {
            event.details.fields = FieldRow(&row).to_fields();
        }
        Ok(event)
    }

    /// Calls `visit` with keys and values until it returns `false`.
    pub(crate) fn scan_event_rows(
        &self,
        keys: Keys,
        order: EventOrder,
        mut visit: impl FnMut(&[u8], &[u8]) -> Result<bool>,
    ) -> Result<()> {
        if keys.is_empty() {
            return Ok(());
        }
        let mut options = ReadOptions::default();
        options.set_iterate_lower_bound(keys.start);
        options.set_iterate_upper_bound(keys.end);
        let mut rows = self.db.raw_iterator_cf_opt(self.family("meta"), options);
        match order {
            EventOrder::Oldest => rows.seek_to_first(),
            EventOrder::Newest => rows.seek_to_last(),
        }
        while let Some((key, value)) = rows.item() {
            read_counts::row_read();
            if !visit(key, value)? {
                break;
            }
            match order {
                EventOrder::Oldest => rows.next(),
                EventOrder::Newest => rows.prev(),
            }
        }
        rows.status().map_err(|source| self.error(source))
    }

    /// Of one site, or of all.
    pub(crate) fn indexed_cameras(&self, site: Option<&SiteId>) -> Result<Vec<IndexedCamera>> {
        let first = site.map_or(CAMERA.to_vec(), |site| [CAMERA, site.as_str().as_bytes(), b"\0"].concat());
        let (end, mut cameras) = ([first.as_slice(), &[u8::MAX]].concat(), Vec::new());
        self.scan_event_rows(first..end, EventOrder::Oldest, |key, value| {
            let camera = || {
                let names = std::str::from_utf8(key.strip_prefix(CAMERA)?).ok()?;
                let (site, name) = names.strip_suffix('\0')?.split_once('\0')?;
                let (site, longest) = (SiteId::new(site).ok()?, time_in(value).since(UnixMicros(0)));
                Some(IndexedCamera {
                    keys: EventKeys::new(&site, name),
                    site,
                    name: name.to_owned(),
                    longest,
                    hidden: RangeSet::new(),
                })
            };
            cameras.push(camera().ok_or_else(|| damaged_row(key))?);
            Ok(true)
        })?;
        Ok(cameras)
    }
}

impl Batch {
    /// `None` deletes it.
    pub(crate) fn put_event_row(&mut self, key: Vec<u8>, value: Option<Vec<u8>>) {
        match value {
            Some(value) => self.put("meta", key, value),
            None => self.delete("meta", key),
        }
    }
}
