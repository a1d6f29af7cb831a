//! The records of footage that is delivered piece by piece. Pure.
//!
//! A view gets a record before its first piece, another whenever it outgrows what the last one allows, and one at its end. So
//! after a crash the log may name too much, but never too little.

use std::time::Duration;

use wire::UnixMicros;

use crate::record::{OPEN_VIEW_MAX, Record};

pub struct View {
    record: Record,
    /// Pieces that are further apart are two views.
    gap_max: Duration,
    /// The end of the footage in its last record.
    written_to: UnixMicros,
}

impl View {
    /// `record` says who sees which camera.
    pub fn new(record: Record, gap_max: Duration) -> Self {
        Self { record: Record { footage_us: None, open: true, ..record }, gap_max, written_to: UnixMicros(0) }
    }

    /// Whether this piece needs no record.
    pub fn allows(&self, (from, to): (UnixMicros, UnixMicros)) -> bool {
        let follows = |seen: (UnixMicros, UnixMicros)| (seen.0..=seen.1 + self.gap_max).contains(&from);
        self.record.footage_us.is_some_and(follows) && to <= self.written_to + OPEN_VIEW_MAX
    }

    /// Returns what must be written before this piece is delivered. `number` draws that of a new view.
    pub fn deliver(
        &mut self,
        (from, to): (UnixMicros, UnixMicros),
        number: impl FnOnce() -> u32,
    ) -> Vec<Record> {
        let (mut due, is_allowed) = (Vec::new(), self.allows((from, to)));
        match &mut self.record.footage_us {
            Some(seen) if seen.0 <= to + self.gap_max && from <= seen.1 + self.gap_max => {
                *seen = (seen.0.min(from), seen.1.max(to));
                if is_allowed {
                    return due;
                }
                self.written_to = seen.1;
            }
            _ => {
                due.extend(self.end());
                (self.record.footage_us, self.record.view, self.written_to) =
                    (Some((from, to)), Some(number()), to);
            }
        }
        due.push(self.record.clone());
        due
    }

    /// `None` if nothing was delivered since the last end.
    pub fn end(&mut self) -> Option<Record> {
        let footage = self.record.footage_us.take()?;
        Some(Record { footage_us: Some(footage), open: false, ..self.record.clone() })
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
}
