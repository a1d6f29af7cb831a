//! Searches and marks. Both go by the summaries of hours, and read single events only where they must.

mod seconds;

use std::borrow::Cow;
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::time::Duration;

use api::events::{CameraMarks, EventMark, RECORD_SECONDS_MAX, TypedEvent, kinds};
use wire::{SiteId, TimeRange, UnixMicros};

use crate::events::{
    BestEvents, EventOrder, EventRow, EventSearch, FieldRanges, FieldRow, Hour, HourSummary, MarkSearch,
    Matcher, Place, SPAN_STEP, join_marks,
};
use crate::store::index::Index;
use crate::store::index::events::{IndexedCamera, Keys, damaged_row};
use crate::store::{ArchiveError, ArchiveReader, Result};

/// For one request: a few seconds of work.
const ROWS_MAX: u64 = 4_000_000;
/// So many events are compared with one of a standby.
const TWIN_ROWS_MAX: u32 = 32;
const RECORD_LENGTH_MAX: Duration = Duration::from_secs(RECORD_SECONDS_MAX as u64);
const INSTANT: Duration = Duration::from_micros(1);

impl ArchiveReader {
    /// Blocks, and knows only this archive.
    pub fn search_events(&self, site: &SiteId, search: &EventSearch) -> Result<Vec<TypedEvent>> {
        self.search_events_of(std::slice::from_ref(site), search)
    }

    pub fn search_events_of(&self, sites: &[SiteId], search: &EventSearch) -> Result<Vec<TypedEvent>> {
        let (reading, mut best) = (Reading::new(&self.inner.index, search), BestEvents::new(search));
        for site in sites {
            let cameras = self.cameras_to_search(site, |name| reading.matcher.wants_camera(name))?;
            let mut candidates = Vec::new();
            for camera in &cameras {
                candidates.extend(
                    reading
                        .candidates(camera, reading.wanted_starts(camera, &best))?
                        .into_iter()
                        .map(|one| (camera, one)),
                );
            }
            // In the order of the search, so that the page is soon full and the rest need not be read.
            match search.order {
                EventOrder::Newest => candidates.sort_by_key(|(_, starts)| Reverse(starts.end)),
                EventOrder::Oldest => candidates.sort_by_key(|(_, starts)| starts.start),
            }
            for (camera, starts) in candidates {
                reading.collect(camera, starts, &mut best)?;
            }
        }
        Ok(best.into_events())
    }

    /// Blocks, and knows only this archive. Cameras without marks are left out.
    pub fn event_marks(&self, site: &SiteId, search: &MarkSearch) -> Result<Vec<CameraMarks>> {
        let events = EventSearch { text: None, area: None, ..search.events.clone() };
        let (reading, mut all) = (Reading::new(&self.inner.index, &events), Vec::new());
        let in_area = Reading::new(&self.inner.index, &search.events);
        for camera in self.cameras_to_search(site, |name| reading.matcher.wants_camera(name))? {
            let marks = reading.marks(&camera, search.step)?;
            if marks.is_empty() {
                continue;
            }
            let amounts = match search.with_amounts && !search.step.is_zero() {
                true => in_area.amounts(&camera, search.step)?,
                false => Vec::new(),
            };
            all.push(CameraMarks { camera: camera.name, marks, amounts });
        }
        Ok(all)
    }
}

struct Reading<'a> {
    index: &'a Index,
    matcher: Matcher<'a>,
    range: TimeRange,
    now: UnixMicros,
    rows_read: std::cell::Cell<u64>,
}

impl<'a> Reading<'a> {
    fn new(index: &'a Index, search: &'a EventSearch) -> Self {
        let range = search.range();
        let now = wire::clock::wall();
        Self { index, matcher: Matcher::new(search), range, now, rows_read: 0.into() }
    }

    fn matches(&self, camera: &IndexedCamera, row: &EventRow<'_>) -> bool {
        self.matcher.matches(row) && !camera.hidden.contains_all(row.time())
    }

    /// For each hour that may have a match: when such events start.
    fn candidates(&self, camera: &IndexedCamera, starts: TimeRange) -> Result<Vec<TimeRange>> {
        let starts = starts.cut_to(self.starts(camera));
        let (grams, mut with_text) = (&self.matcher.grams, BTreeSet::new());
        if !grams.is_empty() {
            self.scan(camera.keys.text_pages(starts), EventOrder::Oldest, |key, page| {
                with_text.extend(grams.are_in(page).then(|| camera.keys.hour_in(key)));
                Ok(true)
            })?;
        }
        let (EventSearch { kinds, conditions, .. }, mut with_fields) = (self.matcher.search, BTreeSet::new());
        if !conditions.is_empty() {
            self.scan(camera.keys.all_field_ranges(starts), EventOrder::Oldest, |key, value| {
                let ranges = FieldRanges::decode(value).ok_or_else(|| damaged_row(key))?;
                with_fields.extend(ranges.may_meet(kinds, conditions).then(|| camera.keys.hour_in(key)));
                Ok(true)
            })?;
        }
        let mut candidates = Vec::new();
        let may_have_text = |hour| grams.is_empty() || with_text.contains(&hour);
        self.summaries(camera, starts, may_have_text, |hour, summary| {
            if conditions.is_empty() || with_fields.contains(&hour) {
                candidates.extend(self.starts_in(hour, summary).map(|found| found.cut_to(starts)));
            }
            Ok(())
        })?;
        Ok(candidates)
    }

    fn collect(&self, camera: &IndexedCamera, starts: TimeRange, best: &mut BestEvents<'_>) -> Result<()> {
        let EventSearch { conditions, order, visits, .. } = self.matcher.search;
        let mut wanted = starts.cut_to(self.wanted_starts(camera, best));
        // Few events have fields, so with conditions only those are read.
        let keys =
            if conditions.is_empty() { camera.keys.events(wanted) } else { camera.keys.all_fields(wanted) };
        self.scan(keys, *order, |key, value| {
            let (start, id) = camera.keys.event_in(key);
            if !wanted.contains(start) {
                return Ok(false);
            }
            let value = match conditions.is_empty() {
                true => Some(Cow::Borrowed(value)),
                false if FieldRow(value).meets(conditions) => {
                    self.index.event_row(&camera.keys.event(start, id))?.map(Cow::Owned)
                }
                false => None,
            };
            let Some(value) = value else { return Ok(true) };
            let row = camera.keys.row(key, &value)?;
            if !self.matches(camera, &row) || self.has_twin(camera, &row)? {
                return Ok(true);
            }
            if *visits {
                self.collect_visits(camera, &row, best)?;
            } else if let Some(match_us) = self.first_match(camera, &row)? {
                best.insert(TypedEvent { match_us, ..self.event(camera, &row)? });
            }
            wanted = starts.cut_to(self.wanted_starts(camera, best));
            Ok(true)
        })
    }

    /// When events start that can still get onto the page. A visit starts later than its event.
    fn wanted_starts(&self, camera: &IndexedCamera, best: &BestEvents<'_>) -> TimeRange {
        let TimeRange { start, end } = best.starts();
        if self.matcher.search.visits {
            TimeRange::new(start.max(self.range.start) - camera.longest, end)
        } else {
            TimeRange::new(start, end)
        }
    }

    fn event(&self, camera: &IndexedCamera, row: &EventRow<'_>) -> Result<TypedEvent> {
        let event = row.to_event(&camera.site, &camera.name, self.now);
        // Only posted events have fields.
        if row.source.starts_with("api:") { self.index.with_fields(&camera.keys, event) } else { Ok(event) }
    }

    /// Whether it is a standby's event that the site has, too.
    fn has_twin(&self, camera: &IndexedCamera, row: &EventRow<'_>) -> Result<bool> {
        let Some(latest) = row.twins_start_by() else { return Ok(false) };
        let (mut found, mut left) = (false, TWIN_ROWS_MAX);
        let starts = TimeRange::new(row.start - camera.longest - latest.since(row.start), latest + INSTANT);
        self.scan(camera.keys.events(starts), EventOrder::Newest, |key, value| {
            (found, left) = (row.is_twin_of(&camera.keys.row(key, value)?), left - 1);
            Ok(!found && left > 0)
        })?;
        Ok(found)
    }

    /// `None` if it is in the area only at other times.
    fn first_match(&self, camera: &IndexedCamera, row: &EventRow<'_>) -> Result<Option<UnixMicros>> {
        let first = row.start.max(self.range.start);
        let Some(area) = self.matcher.search.area else { return Ok(Some(first)) };
        let (mut found, mut has_places) = (None, false);
        let keys = camera.keys.places(row, TimeRange::new(first - RECORD_LENGTH_MAX, self.range.end));
        self.scan(keys, EventOrder::Oldest, |key, value| {
            let place = Place::decode(value).ok_or_else(|| damaged_row(key))?;
            has_places = true;
            if row.moved.is_none() || matches!(place, Place::Seconds(_)) {
                found = place.first_in(camera.keys.record_start_in(key), area, self.range);
            }
            Ok(found.is_none())
        })?;
        Ok(if has_places || row.moved.is_some() { found.map(|at| at.min(row.end)) } else { Some(first) })
    }

    fn marks(&self, camera: &IndexedCamera, step: Duration) -> Result<Vec<EventMark>> {
        let mark = |time: TimeRange, kind: &str| EventMark {
            from_us: time.start.max(self.range.start),
            to_us: time.end.min(self.range.end),
            alarm: kind != kinds::MOTION,
        };
        let (mut marks, mut of_hour) = (Vec::new(), Vec::new());
        self.summaries(
            camera,
            self.starts(camera),
            |_| true,
            |hour, summary| {
                // A span that is cut by the range may have no event on this side of the cut.
                let is_cut = |span: &TimeRange| span.start < self.range.start || span.end >= self.range.end;
                let mut hidden = camera.hidden.iter();
                let micros = hour.time().start.0.unsigned_abs()..hour.time().end.0.unsigned_abs();
                let is_exact = step >= SPAN_STEP
                    && !hidden.any(|hidden| hidden.start < micros.end && hidden.end > micros.start)
                    && summary.groups.iter().all(|group| {
                        !group.is_mixed()
                            && !group.spans.first().into_iter().chain(group.spans.last()).any(is_cut)
                    });
                if is_exact {
                    for group in &summary.groups {
                        of_hour.extend(group.spans.iter().map(|span| mark(*span, group.kind)));
                    }
                } else if let Some(starts) = self.starts_in(hour, summary) {
                    self.scan(camera.keys.events(starts), EventOrder::Oldest, |key, value| {
                        let row = camera.keys.row(key, value)?;
                        of_hour.extend(
                            self.matches(camera, &row)
                                .then(|| mark(TimeRange::new(row.start, row.end), row.kind)),
                        );
                        Ok(true)
                    })?;
                }
                join_marks(&mut of_hour, step);
                marks.append(&mut of_hour);
                Ok(())
            },
        )?;
        join_marks(&mut marks, step);
        Ok(marks)
    }

    /// When the camera's events can start that overlap with the range.
    fn starts(&self, camera: &IndexedCamera) -> TimeRange {
        TimeRange::new(self.range.start - camera.longest, self.range.end)
    }

    /// When those events of a summary start that may overlap with the range.
    fn starts_in(&self, hour: Hour, summary: &HourSummary<'_>) -> Option<TimeRange> {
        let of_group = |spans: &[TimeRange]| {
            let first = spans.iter().find(|span| span.end >= self.range.start)?;
            Some(TimeRange::new(first.start, spans.last()?.end + INSTANT))
        };
        let all = summary.groups.iter().filter_map(|group| of_group(&group.spans));
        let all = all.reduce(TimeRange::hull)?;
        Some(all.cut_to(hour.time()).cut_to(TimeRange::new(UnixMicros::MIN, self.range.end)))
    }

    /// `visit` sees only the groups that may have a match.
    fn summaries(
        &self,
        camera: &IndexedCamera,
        starts: TimeRange,
        may_have_text: impl Fn(Hour) -> bool,
        mut visit: impl FnMut(Hour, &HourSummary<'_>) -> Result<()>,
    ) -> Result<()> {
        self.scan(camera.keys.summaries(starts), EventOrder::Oldest, |key, value| {
            let hour = camera.keys.hour_in(key);
            let may_have_text = may_have_text(hour);
            let summary = HourSummary::decode_if(value, |group| self.matcher.may_be_in(group, may_have_text));
            visit(hour, &summary.ok_or_else(|| damaged_row(key))?).map(|()| true)
        })
    }

    fn scan(
        &self,
        keys: Keys,
        order: EventOrder,
        mut visit: impl FnMut(&[u8], &[u8]) -> Result<bool>,
    ) -> Result<()> {
        self.index.scan_event_rows(keys, order, |key, value| {
            self.rows_read.set(self.rows_read.get() + 1);
            if self.rows_read.get() > ROWS_MAX {
                Err(ArchiveError::SearchTooWide(ROWS_MAX))
            } else {
                visit(key, value)
            }
        })
    }
}
