//! Splits events into records. Pure.

use std::time::Duration;

use api::events::{Cells, EventDetails, EventId, EventRecord, EventSource, RECORD_SECONDS_MAX};
use wire::UnixMicros;

pub(crate) const RECORD_MAX: Duration = Duration::from_secs(RECORD_SECONDS_MAX as u64);

/// One for each minute of a whole event, so the caller has to limit its length.
pub fn records_of(
    id: EventId,
    source: EventSource,
    details: EventDetails,
    start: UnixMicros,
    end: UnixMicros,
) -> Vec<EventRecord> {
    let (from_us, to_us, cells) = (start, end.max(start), Vec::new());
    let (open, follows_standby) = (false, false);
    split(EventRecord { id, source, start_us: start, from_us, to_us, open, follows_standby, details, cells })
}

/// Cells beyond the end count for the last second.
pub(crate) fn split(mut stretch: EventRecord) -> Vec<EventRecord> {
    let mut cells = std::mem::take(&mut stretch.cells);
    let seconds = stretch.to_us.since(stretch.from_us).as_micros().div_ceil(1_000_000).max(1) as usize;
    if cells.len() > seconds {
        let last = cells.drain(seconds - 1..).fold(Cells::default(), Cells::union);
        cells.push(last);
    }
    let mut minutes = cells.chunks(RECORD_SECONDS_MAX);
    let mut records = Vec::new();
    loop {
        let to_us = stretch.to_us.min(stretch.from_us + RECORD_MAX);
        let (is_last, cells) = (to_us == stretch.to_us, minutes.next().unwrap_or_default().to_vec());
        records.push(EventRecord { to_us, open: stretch.open || !is_last, cells, ..stretch.clone() });
        if is_last {
            return records;
        }
        stretch.from_us = to_us;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stretches(seconds: i64) -> Vec<(i64, i64, bool)> {
        let details = EventDetails { kind: "sale".to_owned(), ..EventDetails::default() };
        let records = records_of(
            EventId(1),
            EventSource::Camera,
            details,
            UnixMicros(0),
            UnixMicros(seconds * 1_000_000),
        );
        assert!(records.iter().all(|record| record.check().is_ok() && record.start_us == UnixMicros(0)));
        records.iter().map(|one| (one.from_us.0 / 1_000_000, one.to_us.0 / 1_000_000, one.open)).collect()
    }

    #[test]
    fn a_long_event_has_a_record_for_each_minute() {
        assert_eq!(stretches(0), [(0, 0, false)]);
        assert_eq!(stretches(60), [(0, 60, false)]);
        assert_eq!(stretches(130), [(0, 60, true), (60, 120, true), (120, 130, false)]);
    }
}
