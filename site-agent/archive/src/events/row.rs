//! The values of the index's rows about single events. They are read without copying, since a search passes over many.

use std::ops::Range;
use std::time::Duration;

use api::events::{Area, Cells, EventDetails, EventId, EventRecord, GRID_ROWS, TypedEvent};
use wire::time::rfc3339;
use wire::{SiteId, TimeRange, UnixMicros};

/// Three times the interval of an event's records. After that its recorder is taken to have died.
const ONGOING_FOR: Duration = Duration::from_secs(30);
const SECOND_US: i64 = 1_000_000;

const OPEN: u8 = 1;
const MOVED: u8 = 2;
const SCORE: u8 = 4;
const AREA: u8 = 8;
const LABEL: u8 = 16;
const TEXT: u8 = 32;
const BY_STANDBY: u8 = 64;
const FOLLOWS_STANDBY: u8 = 128;

/// All records of an event, folded.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct EventRow<'a> {
    pub(crate) id: EventId,
    pub(crate) start: UnixMicros,
    pub(crate) end: UnixMicros,
    pub(crate) open: bool,
    pub(crate) by_standby: bool,
    /// As in [`EventRecord`].
    pub(crate) follows_standby: bool,
    /// The cells of all of its seconds, if a record has any.
    pub(crate) moved: Option<Cells>,
    pub(crate) score: Option<f32>,
    pub(crate) area: Option<Area>,
    pub(crate) kind: &'a str,
    pub(crate) source: &'a str,
    pub(crate) label: Option<&'a str>,
    pub(crate) text: Option<&'a str>,
}

impl<'a> EventRow<'a> {
    /// `source` is the record's, as text.
    pub(crate) fn of(record: &'a EventRecord, source: &'a str) -> Self {
        let EventDetails { kind, label, score, area, text, fields: _ } = &record.details;
        Self {
            id: record.id,
            start: record.start_us,
            end: record.to_us,
            open: record.open,
            by_standby: false,
            follows_standby: record.follows_standby,
            moved: record.cells.iter().copied().reduce(Cells::union),
            score: *score,
            area: *area,
            kind,
            source,
            label: label.as_deref(),
            text: text.as_deref(),
        }
    }

    /// Folding a record in again changes nothing.
    pub(crate) fn fold(self, other: Self) -> Self {
        let (earlier, later) = match (other.end, !other.open) > (self.end, !self.open) {
            true => (self, other),
            false => (other, self),
        };
        Self {
            end: later.end,
            open: later.open,
            moved: self.moved.into_iter().chain(other.moved).reduce(Cells::union),
            score: self.score.into_iter().chain(other.score).reduce(f32::max),
            area: self.area.into_iter().chain(other.area).reduce(around),
            label: later.label.or(earlier.label),
            text: later.text.or(earlier.text),
            ..self
        }
    }

    /// In microseconds, and never empty.
    pub(crate) fn time(&self) -> Range<u64> {
        let start = self.start.0.unsigned_abs();
        start..self.end.0.unsigned_abs().max(start + 1)
    }

    pub(crate) fn overlaps(&self, range: TimeRange) -> bool {
        self.start < range.end && (self.end > range.start || self.start >= range.start)
    }

    pub(crate) fn cells(&self) -> Cells {
        self.moved.or_else(|| self.area.map(Area::cells)).unwrap_or_default()
    }

    /// Without `start` and `id`, which are in the key.
    pub(crate) fn encode(&self) -> Vec<u8> {
        let flags = [
            (OPEN, self.open),
            (BY_STANDBY, self.by_standby),
            (FOLLOWS_STANDBY, self.follows_standby),
            (MOVED, self.moved.is_some()),
            (SCORE, self.score.is_some()),
            (AREA, self.area.is_some()),
            (LABEL, self.label.is_some()),
            (TEXT, self.text.is_some()),
        ];
        let mut bytes = Vec::with_capacity(80);
        bytes.push(flags.iter().filter(|(_, is_set)| *is_set).map(|(flag, _)| flag).sum());
        bytes.extend(self.end.0.to_be_bytes());
        self.moved.into_iter().for_each(|cells| put_cells(&mut bytes, cells));
        self.score.into_iter().for_each(|score| bytes.extend(score.to_be_bytes()));
        self.area.into_iter().for_each(|area| put_area(&mut bytes, area));
        // A record with a longer name fails its check.
        for name in [self.kind, self.source].into_iter().chain(self.label) {
            bytes.push(name.len() as u8);
            bytes.extend(name.as_bytes());
        }
        bytes.extend(self.text.unwrap_or_default().as_bytes());
        bytes
    }

    pub(crate) fn decode(start: UnixMicros, id: EventId, value: &'a [u8]) -> Option<Self> {
        let mut rest = Reader(value);
        let [flags] = rest.take()?;
        Some(Self {
            id,
            start,
            end: UnixMicros(i64::from_be_bytes(rest.take()?)),
            open: flags & OPEN != 0,
            by_standby: flags & BY_STANDBY != 0,
            follows_standby: flags & FOLLOWS_STANDBY != 0,
            moved: if flags & MOVED != 0 { Some(rest.cells()?) } else { None },
            score: if flags & SCORE != 0 { Some(rest.float()?) } else { None },
            area: if flags & AREA != 0 { Some(rest.area()?) } else { None },
            kind: rest.name()?,
            source: rest.name()?,
            label: if flags & LABEL != 0 { Some(rest.name()?) } else { None },
            text: if flags & TEXT != 0 { Some(std::str::from_utf8(rest.0).ok()?) } else { None },
        })
    }

    pub(crate) fn to_event(self, site: &SiteId, camera: &str, now: UnixMicros) -> TypedEvent {
        TypedEvent {
            site: site.to_string(),
            camera: camera.to_owned(),
            id: self.id,
            source: self.source.to_owned().into(),
            start: rfc3339(self.start),
            end: rfc3339(self.end),
            start_us: self.start,
            end_us: self.end,
            ongoing: self.open && now.since(self.end) < ONGOING_FOR,
            match_us: self.start,
            details: EventDetails {
                kind: self.kind.to_owned(),
                label: self.label.map(str::to_owned),
                score: self.score,
                area: self.area,
                text: self.text.map(str::to_owned),
                fields: Default::default(),
            },
        }
    }
}

/// Where in the picture one record was.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Place {
    Seconds(Vec<Cells>),
    Area { until: UnixMicros, area: Area },
}

impl Place {
    /// `None` if the event's own row says as much.
    pub(crate) fn of(record: &EventRecord) -> Option<Self> {
        if !record.cells.is_empty() {
            return Some(Self::Seconds(record.cells.clone()));
        }
        let area = record.details.area.filter(|_| record.open || record.from_us != record.start_us)?;
        Some(Self::Area { until: record.to_us, area })
    }

    /// The first moment within `range` at which a record that begins `at` is in `wanted`.
    pub(crate) fn first_in(&self, at: UnixMicros, wanted: Area, range: TimeRange) -> Option<UnixMicros> {
        let first_of = |from: UnixMicros, to: UnixMicros| {
            (from < range.end && (to > range.start || from >= range.start)).then_some(from.max(range.start))
        };
        match self {
            Self::Seconds(seconds) => {
                let (wanted, second) = (wanted.cells(), |count: i64| UnixMicros(at.0 + count * SECOND_US));
                let moved = (0..).zip(seconds).filter(|(_, cells)| cells.overlaps(wanted));
                moved.filter_map(|(count, _)| first_of(second(count), second(count + 1))).next()
            }
            Self::Area { until, area } => first_of(at, *until).filter(|_| touches(*area, wanted)),
        }
    }

    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut bytes = Vec::new();
        match self {
            Self::Seconds(seconds) => {
                bytes.push(MOVED);
                seconds.iter().for_each(|cells| put_cells(&mut bytes, *cells));
            }
            Self::Area { until, area } => {
                bytes.push(AREA);
                bytes.extend(until.0.to_be_bytes());
                put_area(&mut bytes, *area);
            }
        }
        bytes
    }

    pub(crate) fn decode(value: &[u8]) -> Option<Self> {
        let mut rest = Reader(value);
        match rest.take()? {
            [MOVED] => Some(Self::Seconds(std::iter::from_fn(|| rest.cells()).collect())),
            [AREA] => {
                Some(Self::Area { until: UnixMicros(i64::from_be_bytes(rest.take()?)), area: rest.area()? })
            }
            _ => None,
        }
    }
}

pub(super) fn touches(one: Area, other: Area) -> bool {
    one.x < other.x + other.width
        && other.x < one.x + one.width
        && one.y < other.y + other.height
        && other.y < one.y + one.height
}

pub(super) fn around(one: Area, other: Area) -> Area {
    let side = |(start, size): (f32, f32), (other_start, other_size): (f32, f32)| {
        let (first, end) = (start.min(other_start), (start + size).max(other_start + other_size));
        // Subtracting would change the last digits of a side that stays.
        (first, if first == start && end == start + size { size } else { end - first })
    };
    let (x, width) = side((one.x, one.width), (other.x, other.width));
    let (y, height) = side((one.y, one.height), (other.y, other.height));
    Area { x, y, width, height }
}

pub(super) fn put_cells(bytes: &mut Vec<u8>, cells: Cells) {
    cells.0.iter().for_each(|row| bytes.extend(row.to_be_bytes()));
}

fn put_area(bytes: &mut Vec<u8>, Area { x, y, width, height }: Area) {
    [x, y, width, height].iter().for_each(|number| bytes.extend(number.to_be_bytes()));
}

pub(super) struct Reader<'a>(pub(super) &'a [u8]);

impl<'a> Reader<'a> {
    pub(super) fn take<const N: usize>(&mut self) -> Option<[u8; N]> {
        let (taken, rest) = self.0.split_first_chunk()?;
        self.0 = rest;
        Some(*taken)
    }

    pub(super) fn bytes(&mut self, count: usize) -> Option<&'a [u8]> {
        let (taken, rest) = self.0.split_at_checked(count)?;
        self.0 = rest;
        Some(taken)
    }

    pub(super) fn name(&mut self) -> Option<&'a str> {
        let [length] = self.take()?;
        std::str::from_utf8(self.bytes(length.into())?).ok()
    }

    pub(super) fn cells(&mut self) -> Option<Cells> {
        let bytes: [u8; 2 * GRID_ROWS] = self.take()?;
        Some(Cells(std::array::from_fn(|row| u16::from_be_bytes([bytes[2 * row], bytes[2 * row + 1]]))))
    }

    fn float(&mut self) -> Option<f32> {
        self.take().map(f32::from_be_bytes)
    }

    fn area(&mut self) -> Option<Area> {
        Some(Area { x: self.float()?, y: self.float()?, width: self.float()?, height: self.float()? })
    }
}
