//! Turns the records and expiries of one commit into rows. Adding a record a second time changes nothing.

use std::collections::{BTreeMap, BTreeSet};

use api::events::{EventId, EventRecord};
use wire::UnixMicros;

use crate::events::{
    EventExpiry, EventOrder, EventRow, FieldRanges, FieldRow, Grams, Hour, HourSummary, NewRecord, Place,
    TextPage,
};
use crate::store::Result;
use crate::store::index::events::{EventKeys, Keys, damaged_row, time, time_in};
use crate::store::index::{Batch, Index};

#[derive(Default)]
pub(in crate::store) struct EventChanges {
    pub(in crate::store) records: Vec<NewRecord>,
    pub(in crate::store) expiries: Vec<EventExpiry>,
}

impl EventChanges {
    pub(in crate::store) fn append(&mut self, mut later: Self) {
        self.records.append(&mut later.records);
        self.expiries.append(&mut later.expiries);
    }

    /// Only the writer may call this, and it must write the rows before it calls again.
    pub(in crate::store) fn rows(&self, index: &Index) -> Result<Batch> {
        let mut rows = Rows { index, read: BTreeMap::new(), changed: BTreeMap::new() };
        for EventExpiry { site, camera, hour, times } in &self.expiries {
            rows.remove(&EventKeys::new(site, camera), *hour, |row| times.contains_all(row.time()))?;
        }
        for NewRecord { site, stream, record, by_standby } in &self.records {
            rows.add(&EventKeys::new(site, stream.camera()), record, *by_standby)?;
        }
        let mut batch = Batch::default();
        rows.changed.into_iter().for_each(|(key, value)| batch.put_event_row(key, value));
        Ok(batch)
    }
}

/// The index as it will be after the commit.
struct Rows<'a> {
    index: &'a Index,
    read: BTreeMap<Vec<u8>, Option<Vec<u8>>>,
    changed: BTreeMap<Vec<u8>, Option<Vec<u8>>>,
}

impl Rows<'_> {
    fn add(&mut self, keys: &EventKeys, record: &EventRecord, by_standby: bool) -> Result<()> {
        let source = record.source.to_string();
        let (mut row, key) = (
            EventRow { by_standby, ..EventRow::of(record, &source) },
            keys.event(record.start_us, record.id),
        );
        let by_id = keys.start_by_id(row.id);
        let known = match self.get(&by_id)?.as_deref().map(time_in) {
            Some(start) if start == row.start => self.get(&key)?,
            // It was posted at two places. The earlier counts, in whichever order they arrive.
            Some(start) if start < row.start => return Ok(()),
            Some(start) => {
                self.remove(keys, Hour::of(start), |other| other.id == record.id).map(|()| None)?
            }
            None => None,
        };
        match &known {
            Some(known) => row = keys.row(&key, known)?.fold(row),
            None => self.put(by_id, time(row.start).to_vec()),
        }
        if let Some(place) = Place::of(record) {
            self.put(keys.place(row.start, row.id, record.from_us), place.encode());
        }
        if !record.details.fields.is_empty() {
            let fields = FieldRow::encode(&record.details.fields);
            self.widen_ranges(keys, &row, FieldRow(&fields))?;
            self.put(keys.fields(row.start, row.id), fields);
        }
        self.put(key, row.encode());
        let length = UnixMicros(row.end.0 - row.start.0);
        if self.get(&keys.camera())?.is_none_or(|longest| time_in(&longest) < length) {
            self.put(keys.camera(), time(length).to_vec());
        }
        self.summarize(keys, Hour::of(row.start), &[row])
    }

    fn widen_ranges(&mut self, keys: &EventKeys, row: &EventRow<'_>, fields: FieldRow<'_>) -> Result<()> {
        let key = keys.field_ranges(Hour::of(row.start));
        let known = self.get(&key)?.unwrap_or_default();
        let mut ranges = FieldRanges::decode(&known).ok_or_else(|| damaged_row(&key))?;
        ranges.add(row.kind, fields);
        self.put(key, ranges.encode());
        Ok(())
    }

    fn summarize(&mut self, keys: &EventKeys, hour: Hour, rows: &[EventRow<'_>]) -> Result<()> {
        let key = keys.summary(hour);
        let known = self.get(&key)?;
        let mut summary = match &known {
            Some(known) => HourSummary::decode(known).ok_or_else(|| damaged_row(&key))?,
            None => HourSummary::default(),
        };
        for row in rows {
            summary.add(row);
            let grams = Grams::of_event(row.label, row.text);
            if grams.is_empty() {
                continue;
            }
            let mut page = TextPage(self.get(&keys.text_page(hour, summary.last_page))?.unwrap_or_default());
            if grams.are_in(&page.0) {
                continue;
            }
            if page.is_full() {
                (page, summary.last_page) = (TextPage(Vec::new()), summary.last_page + 1);
            }
            page.add(&grams);
            self.put(keys.text_page(hour, summary.last_page), page.0);
        }
        self.put(key, summary.encode());
        Ok(())
    }

    /// The hour is summarized anew, so that nothing of these events remains.
    fn remove(&mut self, keys: &EventKeys, hour: Hour, goes: impl Fn(&EventRow<'_>) -> bool) -> Result<()> {
        let events = self.all(keys.events(hour.time()))?;
        let (mut staying, mut gone) = (Vec::new(), BTreeSet::<EventId>::new());
        let mut deleted = vec![keys.summary(hour)];
        for (key, value) in &events {
            let row = keys.row(key, value)?;
            if goes(&row) {
                gone.insert(row.id);
                deleted.extend([key.clone(), keys.start_by_id(row.id)]);
            } else {
                staying.push(row);
            }
        }
        let places = self.all(keys.all_places(hour.time()))?.into_keys();
        deleted.extend(places.filter(|key| gone.contains(&keys.event_in(key).1)));
        deleted.extend(self.all(keys.text_pages(hour.time()))?.into_keys());
        self.changed.extend(deleted.into_iter().map(|key| (key, None)));
        let mut fields = self.all(keys.all_fields(hour.time()))?;
        self.changed.extend((!fields.is_empty()).then(|| (keys.field_ranges(hour), None)));
        for row in &staying {
            if let Some(own) = fields.remove(&keys.fields(row.start, row.id)) {
                self.widen_ranges(keys, row, FieldRow(&own))?;
            }
        }
        self.changed.extend(fields.into_keys().map(|key| (key, None)));
        if staying.is_empty() { Ok(()) } else { self.summarize(keys, hour, &staying) }
    }

    fn get(&mut self, key: &[u8]) -> Result<Option<Vec<u8>>> {
        if let Some(known) = self.changed.get(key).or_else(|| self.read.get(key)) {
            return Ok(known.clone());
        }
        let value = self.index.event_row(key)?;
        self.read.insert(key.to_vec(), value.clone());
        Ok(value)
    }

    fn all(&self, keys: Keys) -> Result<BTreeMap<Vec<u8>, Vec<u8>>> {
        let mut all = BTreeMap::new();
        self.index.scan_event_rows(keys.clone(), EventOrder::Oldest, |key, value| {
            all.insert(key.to_vec(), value.to_vec());
            Ok(true)
        })?;
        for (key, value) in self.changed.range(keys) {
            match value {
                Some(value) => all.insert(key.clone(), value.clone()),
                None => all.remove(key),
            };
        }
        Ok(all)
    }

    fn put(&mut self, key: Vec<u8>, value: Vec<u8>) {
        self.changed.insert(key, Some(value));
    }
}
