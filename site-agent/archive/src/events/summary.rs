//! What the events of a camera that start in one hour have in common. Searches skip hours by it, and marks come from it.

use std::time::Duration;

use api::events::Cells;
use wire::{TimeRange, UnixMicros};

use super::row::{EventRow, Reader, put_cells};

/// Events that are closer than this are one span, so a group has at most 60.
pub(crate) const SPAN_STEP: Duration = Duration::from_secs(60);
const HOUR_US: i64 = 3_600_000_000;
/// Further kinds and sources share one more group.
const GROUPS_MAX: usize = 32;

/// Since 1970.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Hour(pub(crate) u32);

impl Hour {
    pub(crate) fn of(at: UnixMicros) -> Self {
        Self((at.clamp_to_plausible().0.max(0) / HOUR_US) as u32)
    }

    pub(crate) fn time(self) -> TimeRange {
        let start = i64::from(self.0) * HOUR_US;
        TimeRange::from_micros(start, start + HOUR_US)
    }
}

#[derive(Debug, Default, PartialEq)]
pub(crate) struct HourSummary<'a> {
    /// The number of the [page](super::TextPage) that takes further texts.
    pub(crate) last_page: u32,
    pub(crate) groups: Vec<Group<'a>>,
}

/// The events of one kind from one source.
#[derive(Debug, PartialEq)]
pub(crate) struct Group<'a> {
    /// Empty in the group of all that found no room.
    pub(crate) kind: &'a str,
    pub(crate) source: &'a str,
    pub(crate) cells: Cells,
    /// In order. Each goes from the start of an event to the end of one.
    pub(crate) spans: Vec<TimeRange>,
}

impl Group<'_> {
    pub(crate) fn is_mixed(&self) -> bool {
        self.kind.is_empty()
    }

    fn add(&mut self, row: &EventRow<'_>) {
        self.cells = self.cells.union(row.cells());
        let first = self.spans.partition_point(|span| span.end + SPAN_STEP <= row.start);
        let end = self.spans.partition_point(|span| span.start < row.end + SPAN_STEP);
        let joined = self.spans[first..end]
            .iter()
            .fold(TimeRange::new(row.start, row.end), |all, span| all.hull(*span));
        self.spans.splice(first..end, [joined]);
    }
}

impl<'a> HourSummary<'a> {
    /// Also for an event that has grown.
    pub(crate) fn add(&mut self, row: &EventRow<'a>) {
        let find =
            |(kind, source)| self.groups.iter().position(|one| one.kind == kind && one.source == source);
        let own = (row.kind, row.source);
        let (kind, source) =
            if find(own).is_some() || self.groups.len() < GROUPS_MAX { own } else { ("", "") };
        let place = find((kind, source)).unwrap_or(self.groups.len());
        if place == self.groups.len() {
            self.groups.push(Group { kind, source, cells: Cells::default(), spans: Vec::new() });
        }
        self.groups[place].add(row);
    }

    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut bytes = self.last_page.to_be_bytes().to_vec();
        for group in &self.groups {
            for name in [group.kind, group.source] {
                bytes.push(name.len() as u8);
                bytes.extend_from_slice(name.as_bytes());
            }
            put_cells(&mut bytes, group.cells);
            bytes.push(group.spans.len() as u8);
            for span in &group.spans {
                bytes.extend_from_slice(&span.start.0.to_be_bytes());
                bytes.extend_from_slice(&span.end.0.to_be_bytes());
            }
        }
        bytes
    }

    pub(crate) fn decode(value: &'a [u8]) -> Option<Self> {
        Self::decode_if(value, |_| true)
    }

    /// With only the groups that `is_wanted` accepts. It sees them without their spans.
    pub(crate) fn decode_if(value: &'a [u8], is_wanted: impl Fn(&Group<'_>) -> bool) -> Option<Self> {
        let mut rest = Reader(value);
        let mut summary = Self { last_page: u32::from_be_bytes(rest.take()?), groups: Vec::new() };
        while !rest.0.is_empty() {
            let mut group =
                Group { kind: rest.name()?, source: rest.name()?, cells: rest.cells()?, spans: Vec::new() };
            let [count] = rest.take()?;
            let mut spans = Reader(rest.bytes(16 * usize::from(count))?);
            if is_wanted(&group) {
                let mut time = || spans.take().map(|bytes| UnixMicros(i64::from_be_bytes(bytes)));
                group.spans.reserve_exact(count.into());
                for _ in 0..count {
                    group.spans.push(TimeRange::new(time()?, time()?));
                }
                summary.groups.push(group);
            }
        }
        Some(summary)
    }
}
