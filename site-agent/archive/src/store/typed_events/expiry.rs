//! Finds the hours with events that retention has to remove.

use std::sync::Arc;

use wire::{RangeSet, TimeRange, UnixMicros};

use crate::events::{EventExpiry, EventOrder, Hour};
use crate::store::index::events::IndexedCamera;
use crate::store::{ArchiveReader, Result};

impl ArchiveReader {
    pub fn indexed_cameras(&self) -> Result<Vec<IndexedCamera>> {
        self.inner.index.indexed_cameras(None)
    }

    /// The start of the first hour with events.
    pub fn events_begin(&self, camera: &IndexedCamera) -> Result<Option<UnixMicros>> {
        let (keys, mut first) = (camera.keys.summaries(TimeRange::ALL), None);
        self.inner.index.scan_event_rows(keys, EventOrder::Oldest, |key, _| {
            first = Some(camera.keys.hour_in(key).time().start);
            Ok(false)
        })?;
        Ok(first)
    }

    /// For the first hours, at most `most`, in which an event lies wholly within `times`.
    pub fn event_expiries(
        &self,
        camera: &IndexedCamera,
        times: RangeSet,
        most: usize,
    ) -> Result<Vec<EventExpiry>> {
        let (times, mut found) = (Arc::new(times), Vec::<EventExpiry>::new());
        let at = |micros: u64| UnixMicros(i64::try_from(micros).unwrap_or(i64::MAX));
        for range in times.iter() {
            let mut from = at(range.start);
            while found.len() < most {
                let (keys, mut hour) = (camera.keys.events(TimeRange::new(from, at(range.end))), None);
                self.inner.index.scan_event_rows(keys, EventOrder::Oldest, |key, value| {
                    let row = camera.keys.row(key, value)?;
                    hour = (row.time().end <= range.end).then(|| Hour::of(row.start));
                    Ok(hour.is_none())
                })?;
                let Some(hour) = hour else { break };
                from = hour.time().end;
                if found.last().is_none_or(|last| last.hour != hour) {
                    let (site, camera) = (camera.site.clone(), camera.name.clone());
                    found.push(EventExpiry { site, camera, hour, times: times.clone() });
                }
            }
        }
        Ok(found)
    }
}
