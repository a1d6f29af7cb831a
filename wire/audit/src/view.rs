//! The records of footage that is delivered piece by piece. Pure.
//!
//! A view gets a record before its first piece, another whenever it outgrows what the last one allows, and one at its end. So
//! after a crash the log may name too much, but never too little.

use std::time::Duration;

use wire::UnixMicros;

use crate::record::{OPEN_VIEW_MAX, Record};

/// The most by which an open record of a summarised view reaches beyond what was delivered.
const MARGIN_MAX: Duration = Duration::from_secs(24 * 3600);
const SUMMARY_DETAIL: &str = "a summary of many requests; parts of this time may not have been delivered";

/// One caller's live view or playback of one camera.
pub struct View {
    /// Its `footage_us` is the range around all that was delivered.
    record: Record,
    /// Pieces that are further apart are two views, unless the view is summarised.
    gap_max: Duration,
    /// The footage that its last record names.
    written: (UnixMicros, UnixMicros),
    is_summarised: bool,
}

impl View {
    /// `record` says who sees which camera.
    pub fn new(record: Record, gap_max: Duration) -> Self {
        let record = Record { footage_us: None, open: true, ..record };
        Self { record, gap_max, written: Default::default(), is_summarised: false }
    }

    /// Makes all further pieces part of this view, wherever they lie. Its open records then name up to twice as much as before, so
    /// a day of footage needs few of them in any order.
    pub fn summarise(&mut self) {
        self.is_summarised = true;
        SUMMARY_DETAIL.clone_into(&mut self.record.detail);
    }

    /// Whether this piece needs no record.
    pub fn allows(&self, (from, to): (UnixMicros, UnixMicros)) -> bool {
        self.continued_by((from, to)).is_some()
            && self.written.0 <= from
            && to <= self.written.1 + OPEN_VIEW_MAX
    }

    /// Returns what must be written before this piece is delivered. `number` draws that of a new view.
    pub fn deliver(&mut self, piece: (UnixMicros, UnixMicros), number: impl FnOnce() -> u32) -> Vec<Record> {
        let is_allowed = self.allows(piece);
        let mut due = Vec::new();
        if let Some(seen) = self.continued_by(piece) {
            self.record.footage_us = Some(seen);
            if is_allowed {
                return due;
            }
            self.written = if self.is_summarised { self.with_margin(seen) } else { seen };
        } else {
            due.extend(self.end());
            self.record.footage_us = Some(piece);
            self.record.view = Some(number());
            self.written = piece;
        }
        due.push(Record { footage_us: Some(self.written), ..self.record.clone() });
        due
    }

    /// `None` if nothing was delivered since the last end.
    pub fn end(&mut self) -> Option<Record> {
        let footage = self.record.footage_us.take()?;
        Some(Record { footage_us: Some(footage), open: false, ..self.record.clone() })
    }

    /// Returns the view's footage together with this piece, or `None` if the piece begins another view.
    fn continued_by(&self, (from, to): (UnixMicros, UnixMicros)) -> Option<(UnixMicros, UnixMicros)> {
        let (start, end) = self.record.footage_us?;
        let is_near = start <= to + self.gap_max && from <= end + self.gap_max;
        (is_near || self.is_summarised).then_some((start.min(from), end.max(to)))
    }

    /// Returns the last record's footage, with a margin on each side on which the view has outgrown it.
    fn with_margin(&self, (start, end): (UnixMicros, UnixMicros)) -> (UnixMicros, UnixMicros) {
        let margin = end.since(start).min(MARGIN_MAX);
        let from = if start < self.written.0 { start - margin } else { self.written.0 };
        let to = if end > self.written.1 { end + margin } else { self.written.1 };
        (from, to)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_view_is_written_at_its_start_before_it_outgrows_its_record_and_at_a_jump() {
        let (mut view, at) =
            (View::new(Record::default(), Duration::from_secs(2)), |s: i64| UnixMicros(s * 1_000_000));
        let pieces = (10..80).chain([9, 200]).map(|tens| (at(tens * 10), at(tens * 10 + 10)));
        let mut records = Vec::from_iter(pieces.flat_map(|piece| view.deliver(piece, || 1)));
        records.extend(view.end().into_iter().chain(view.end()));
        let expected = [
            (100, 110, true),
            (100, 720, true),
            (90, 800, true),
            (90, 800, false),
            (2000, 2010, true),
            (2000, 2010, false),
        ];
        assert_eq!(
            Vec::from_iter(records.iter().map(|record| (record.footage_us.unwrap(), record.open))),
            expected.map(|(from, to, open)| ((at(from), at(to)), open))
        );
    }

    #[test]
    fn a_summarised_day_needs_few_records_in_any_order_and_they_name_every_piece() {
        const PIECES: i64 = 8640;
        let at = |tens: i64| UnixMicros(1_700_000_000_000_000 + tens * 10_000_000);
        let orders: [fn(i64) -> i64; 4] = [
            |count| PIECES - 1 - count,
            |count| count * 2 % PIECES + count * 2 / PIECES,
            |count| count % 4 * (PIECES / 4) + count / 4,
            |count| (count * 4999 + 4000) % PIECES,
        ];
        for order in orders {
            let mut view = View::new(Record::default(), Duration::from_secs(1));
            view.summarise();
            let mut records = Vec::new();
            for place in (0..PIECES).map(order) {
                records.extend(view.deliver((at(place), at(place + 1)), || 1));
                let (from, to) = records.last().unwrap().footage_us.unwrap();
                assert!(from <= at(place) && at(place + 1) <= to + OPEN_VIEW_MAX, "{place}");
            }
            assert!(records.len() <= 20, "{}", records.len());
            assert_eq!(view.end().unwrap().footage_us, Some((at(0), at(PIECES))));
        }
    }
}
