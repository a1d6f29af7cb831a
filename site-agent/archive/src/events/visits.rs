//! What moved where, second by second: the visits to a part of the picture, and how much moved there.

use std::time::Duration;

use api::events::{Area, Cells, TypedEvent};
use wire::time::rfc3339;
use wire::{TimeRange, UnixMicros};

use super::row::{Place, touches};

/// Somebody who stands still for so long is still on the same visit.
const PAUSE_MAX: Duration = Duration::from_secs(2);
const SECOND: Duration = Duration::from_secs(1);

/// A stretch of an event in which something moved in an area.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Visit {
    pub(crate) time: TimeRange,
    /// When most of the area moved, and what of it.
    peak: UnixMicros,
    cells: Cells,
}

impl Place {
    /// In order, for a record that begins `at`, and cut to `range`. None lasts longer than the record, or than a second of cells.
    pub(crate) fn visits(
        &self,
        at: UnixMicros,
        (area, wanted): (Area, Cells),
        range: TimeRange,
    ) -> Vec<Visit> {
        let visit = |time: TimeRange, cells: Cells| {
            let cells = cells.intersection(wanted);
            let is_within = time.start < range.end && (time.end > range.start || time.start >= range.start);
            let time = time.cut_to(range);
            (is_within && !cells.is_empty()).then(|| Visit {
                peak: time.start + time.end.since(time.start).min(SECOND) / 2,
                time,
                cells,
            })
        };
        match self {
            Self::Seconds(seconds) => {
                let of_second = |(count, cells): (u32, &Cells)| {
                    visit(TimeRange::new(at + SECOND * count, at + SECOND * (count + 1)), *cells)
                };
                (0..).zip(seconds).filter(|(_, cells)| cells.overlaps(wanted)).filter_map(of_second).collect()
            }
            Self::Area { until, area: own } => {
                Vec::from_iter(visit(TimeRange::new(at, *until), own.cells()).filter(|_| touches(*own, area)))
            }
        }
    }
}

impl Visit {
    /// Adds what comes next, in either direction of time. Returns the visit that is complete if `next` begins another.
    pub(crate) fn join(open: &mut Option<Self>, next: Self) -> Option<Self> {
        let is_near = |open: &&mut Self| {
            next.time.start <= open.time.end + PAUSE_MAX && open.time.start <= next.time.end + PAUSE_MAX
        };
        let Some(visit) = open.as_mut().filter(is_near) else { return open.replace(next) };
        visit.time = visit.time.hull(next.time);
        if (next.cells.count(), visit.peak) > (visit.cells.count(), next.peak) {
            (visit.peak, visit.cells) = (next.peak, next.cells);
        }
        None
    }

    /// The event, cut to this visit.
    pub(crate) fn of(&self, mut event: TypedEvent) -> TypedEvent {
        let (start_us, end_us) = (self.time.start, self.time.end.min(event.end_us).max(self.time.start));
        event.details.area = self.cells.bounds();
        TypedEvent {
            start: rfc3339(start_us),
            end: rfc3339(end_us),
            start_us,
            end_us,
            ongoing: event.ongoing && event.end_us <= end_us + PAUSE_MAX,
            match_us: self.peak.min(end_us),
            ..event
        }
    }
}

/// For each step of a range: which share of an area has moved, on average.
pub(crate) struct Amounts {
    from: UnixMicros,
    step: Duration,
    /// Cells times seconds.
    moved: Vec<f32>,
}

impl Amounts {
    /// `step` must not be zero.
    pub(crate) fn new(range: TimeRange, step: Duration) -> Self {
        let steps = range.end.since(range.start).as_micros().div_ceil(step.as_micros());
        Self { from: range.start, step, moved: vec![0.0; steps as usize] }
    }

    pub(crate) fn add(&mut self, visit: &Visit) {
        let first = (visit.time.start.since(self.from).as_micros() / self.step.as_micros()) as u32;
        let (mut start, mut end) = (visit.time.start, self.from + self.step * first);
        for moved in self.moved.iter_mut().skip(first as usize) {
            end = visit.time.end.min(end + self.step);
            *moved += visit.cells.count() as f32 * end.since(start).as_secs_f32();
            start = end;
            if end == visit.time.end {
                break;
            }
        }
    }

    /// In percent, rounded up, so that 0 means that nothing has moved. Empty if that is so throughout.
    pub(crate) fn percent_of(self, area: Cells) -> Vec<u8> {
        if self.moved.iter().all(|moved| *moved == 0.0) {
            return Vec::new();
        }
        let whole = area.count() as f32 * self.step.as_secs_f32();
        self.moved.into_iter().map(|moved| (100.0 * moved / whole).ceil().min(100.0) as u8).collect()
    }
}
