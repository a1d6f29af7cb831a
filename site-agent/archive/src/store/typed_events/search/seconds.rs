//! Searches that read the single seconds of events.

use std::time::Duration;

use api::events::{Area, TypedEvent, kinds};
use wire::{TimeRange, UnixMicros};

use super::{RECORD_LENGTH_MAX, Reading};
use crate::events::{Amounts, BestEvents, EventOrder, EventRow, Place, Visit};
use crate::store::Result;
use crate::store::index::events::{IndexedCamera, damaged_row};

impl Reading<'_> {
    fn area(&self) -> Area {
        self.matcher.search.area.unwrap_or(Area::WHOLE)
    }

    /// An event that has no places of its own is one visit.
    pub(super) fn collect_visits(
        &self,
        camera: &IndexedCamera,
        row: &EventRow<'_>,
        best: &mut BestEvents<'_>,
    ) -> Result<()> {
        let (event, order, mut open) = (self.event(camera, row)?, self.matcher.search.order, None);
        // Returns whether a further one can still be on the page.
        let mut take = |visit: Visit| {
            let wanted = best.starts();
            if wanted.contains(visit.time.start) {
                best.insert(visit.of(event.clone()));
            }
            match order {
                EventOrder::Newest => visit.time.start >= wanted.start,
                EventOrder::Oldest => visit.time.start < wanted.end,
            }
        };
        let has_places =
            self.seconds(camera, row, |next| Visit::join(&mut open, next).is_none_or(&mut take))?;
        open.map(take);
        if !has_places && row.moved.is_none() {
            best.insert(TypedEvent { match_us: row.start.max(self.range.start), ..event });
        }
        Ok(())
    }

    /// How much motion there was in each step.
    pub(super) fn amounts(&self, camera: &IndexedCamera, step: Duration) -> Result<Vec<u8>> {
        let mut amounts = Amounts::new(self.range, step);
        for starts in self.candidates(camera, TimeRange::new(UnixMicros::MIN, self.range.end))? {
            self.scan(camera.keys.events(starts), EventOrder::Oldest, |key, value| {
                let row = camera.keys.row(key, value)?;
                if row.kind == kinds::MOTION
                    && row.moved.is_some()
                    && self.matches(camera, &row)
                    && !self.has_twin(camera, &row)?
                {
                    self.seconds(camera, &row, |second| {
                        amounts.add(&second);
                        true
                    })?;
                }
                Ok(true)
            })?;
        }
        Ok(amounts.percent_of(self.area().cells()))
    }

    /// Gives those in the area to `take`, in the order of the search, until it returns false. Returns whether the event has places.
    fn seconds(
        &self,
        camera: &IndexedCamera,
        row: &EventRow<'_>,
        mut take: impl FnMut(Visit) -> bool,
    ) -> Result<bool> {
        let (area, order, mut has_places) =
            ((self.area(), self.area().cells()), self.matcher.search.order, false);
        let keys = camera
            .keys
            .places(row, TimeRange::new(row.start.max(self.range.start) - RECORD_LENGTH_MAX, self.range.end));
        self.scan(keys, order, |key, value| {
            let place = Place::decode(value).ok_or_else(|| damaged_row(key))?;
            has_places = true;
            if row.moved.is_some() && !matches!(place, Place::Seconds(_)) {
                return Ok(true);
            }
            let mut seconds = place.visits(camera.keys.record_start_in(key), area, self.range).into_iter();
            Ok(match order {
                EventOrder::Newest => seconds.rev().all(&mut take),
                EventOrder::Oldest => seconds.all(&mut take),
            })
        })?;
        Ok(has_places)
    }
}
