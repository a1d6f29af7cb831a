//! Turns the observations of one detector into records. Pure.

use std::collections::{BTreeMap, VecDeque};
use std::time::{Duration, Instant};

use api::events::{Cells, EventDetails, EventId, EventRecord, EventSource, kinds};
use wire::UnixMicros;

use crate::records::{RECORD_MAX, records_of, split};

/// While an event lasts.
pub const RECORD_EVERY: Duration = Duration::from_secs(10);
pub const OPEN_EVENTS_MAX: usize = 32;
/// An event counts once more for each minute that has to be entered afterwards. Going on and ending are free.
pub const EVENTS_A_MINUTE_MAX: usize = 120;
const KEY_BYTES_MAX: usize = 256;
const PAST_MAX: Duration = Duration::from_secs(3600);
const FUTURE_MAX: Duration = Duration::from_secs(60);
const MINUTE: Duration = Duration::from_secs(60);
/// Longer than any distance at which a search takes the events of two machines for the same.
const JUST_AFTER: Duration = Duration::from_secs(2);

#[derive(Clone, Debug, PartialEq)]
pub struct Observation {
    /// Observations with the same key are one event, until one isn't `open`. `None`: a whole event.
    pub key: Option<String>,
    /// What a later observation leaves out stays as it was.
    pub details: EventDetails,
    pub from: UnixMicros,
    pub to: UnixMicros,
    pub open: bool,
    /// What has moved between `from` and `to`.
    pub cells: Option<Cells>,
}

#[derive(Clone, Copy, Debug)]
pub struct Now {
    pub wall: UnixMicros,
    pub instant: Instant,
}

pub struct Tracker {
    source: EventSource,
    next_id: u64,
    open: BTreeMap<String, OpenEvent>,
    /// When each of the events of the last minute began.
    begun: VecDeque<Instant>,
    /// From when the detector has last gone on from a standby's.
    after_standby: Option<UnixMicros>,
}

struct OpenEvent {
    /// What is known, but not in a record yet.
    pending: EventRecord,
    observed_to: UnixMicros,
    observed: Instant,
    written: Instant,
}

impl Tracker {
    /// Ids count up from `seed`, which has to be random: other recorders of the camera choose ids too.
    pub fn new(source: EventSource, seed: u64) -> Self {
        Self { source, next_id: seed, open: BTreeMap::new(), begun: VecDeque::new(), after_standby: None }
    }

    /// A standby's detector has seen the video before this time, and none of it from then on.
    pub fn follow_standby(&mut self, from: UnixMicros) {
        self.after_standby = Some(from);
    }

    /// The records to write now, or why it is refused. The end of an open event is never refused for a limit.
    pub fn observe(&mut self, seen: Observation, now: Now) -> Result<Vec<EventRecord>, String> {
        seen.details.check()?;
        let Some((key, mut event)) = seen.key.as_ref().and_then(|key| self.open.remove_entry(key)) else {
            return self.begin(seen, now);
        };
        let kind = &event.pending.details.kind;
        let checked = match *kind == seen.details.kind {
            true if seen.open => check_times(&seen, now),
            true => Ok(()),
            false => Err(format!("an event that began as `{kind}` can't go on as `{}`", seen.details.kind)),
        };
        if let Err(why) = checked {
            self.open.insert(key, event);
            return Err(why);
        }
        let to = seen.to.min(now.wall + FUTURE_MAX);
        if to.since(event.pending.to_us) > PAST_MAX {
            // The clock was set forward, and the time that it skipped isn't part of the event.
            let mut records = event.take_records(false, now);
            if seen.open {
                records.extend(self.begin(seen, now).unwrap_or_default());
            }
            return Ok(records);
        }
        let is_open = seen.open;
        event.add(Observation { to, ..seen }, now);
        if !is_open {
            return Ok(event.take_records(false, now));
        }
        self.open.insert(key, event);
        Ok(Vec::new())
    }

    /// The records of events that go on. One of which nothing was heard for a while has lasted until now.
    pub fn tick(&mut self, now: Now) -> Vec<EventRecord> {
        let is_due = |event: &&mut OpenEvent| now.instant >= event.written + RECORD_EVERY;
        let records = |event: &mut OpenEvent| {
            event.extend_if_silent(now);
            event.take_records(true, now)
        };
        self.open.values_mut().filter(is_due).flat_map(records).collect()
    }

    pub fn next_tick(&self) -> Option<Instant> {
        self.open.values().map(|event| event.written + RECORD_EVERY).min()
    }

    pub fn end_all(&mut self, now: Now) -> Vec<EventRecord> {
        let records = |mut event: OpenEvent| {
            event.extend_if_silent(now);
            event.take_records(false, now)
        };
        std::mem::take(&mut self.open).into_values().flat_map(records).collect()
    }

    /// As in [`api::events::DetectorStatus`].
    pub fn tamper(&self) -> Option<String> {
        let mut details = self.open.values().map(|event| &event.pending.details);
        let label = details.find(|details| details.kind == kinds::TAMPER)?.label.clone();
        Some(label.filter(|label| !label.is_empty()).unwrap_or_else(|| "tampered with".to_owned()))
    }

    pub fn is_open(&self, key: &str) -> bool {
        self.open.contains_key(key)
    }

    fn begin(&mut self, seen: Observation, now: Now) -> Result<Vec<EventRecord>, String> {
        check_times(&seen, now)?;
        let key = seen.key.clone().filter(|_| seen.open);
        if key.as_ref().is_some_and(|key| key.len() > KEY_BYTES_MAX) {
            return Err(format!("the id of an event has at most {KEY_BYTES_MAX} bytes"));
        }
        if key.is_some() && self.open.len() >= OPEN_EVENTS_MAX {
            return Err(format!("{OPEN_EVENTS_MAX} events are open already, which is the limit"));
        }
        let length = if key.is_some() { now.wall } else { seen.to }.since(seen.from);
        let cost = 1 + (length.as_secs() / RECORD_MAX.as_secs()) as usize;
        self.begun.retain(|begun| now.instant < *begun + MINUTE);
        if self.begun.len() + cost > EVENTS_A_MINUTE_MAX {
            return Err(format!("more than {EVENTS_A_MINUTE_MAX} events in a minute"));
        }
        self.begun.extend(std::iter::repeat_n(now.instant, cost));
        let id = EventId(self.next_id);
        self.next_id = self.next_id.wrapping_add(1);
        let mut pending =
            records_of(id, self.source.clone(), seen.details.clone(), seen.from, seen.from).remove(0);
        pending.follows_standby =
            self.after_standby.is_some_and(|from| (from..from + JUST_AFTER).contains(&seen.from));
        pending.check()?;
        let mut event =
            OpenEvent { pending, observed_to: seen.from, observed: now.instant, written: now.instant };
        event.add(seen, now);
        let records = event.take_records(key.is_some(), now);
        self.open.extend(key.map(|key| (key, event)));
        Ok(records)
    }
}

fn check_times(seen: &Observation, now: Now) -> Result<(), String> {
    if seen.to < seen.from {
        return Err("the event ends before it starts".to_owned());
    }
    if seen.from < now.wall - PAST_MAX {
        return Err(format!("the event began more than {} minutes ago", PAST_MAX.as_secs() / 60));
    }
    match seen.to <= now.wall + FUTURE_MAX {
        true => Ok(()),
        false => Err("the event is in the future".to_owned()),
    }
}

impl OpenEvent {
    fn add(&mut self, seen: Observation, now: Now) {
        let pending = &mut self.pending;
        pending.to_us = pending.to_us.max(seen.to);
        (self.observed_to, self.observed) = (self.observed_to.max(seen.to), now.instant);
        let (known, new) = (&mut pending.details, seen.details);
        known.label = new.label.or(known.label.take());
        known.text = new.text.or(known.text.take());
        known.score = new.score.or(known.score);
        known.area = new.area.or(known.area);
        let Some(cells) = seen.cells.filter(|cells| !cells.is_empty()) else { return };
        // The nearest seconds, since frames don't arrive evenly.
        let second =
            |at: UnixMicros| (at.since(pending.from_us) + Duration::from_millis(500)).as_secs() as usize;
        let first = second(seen.from.min(seen.to));
        let end = second(seen.to).max(first + 1);
        pending.cells.resize(pending.cells.len().max(end), Cells::default());
        pending.cells[first..end].iter_mut().for_each(|known| *known = known.union(cells));
    }

    fn extend_if_silent(&mut self, now: Now) {
        let silence = now.instant.saturating_duration_since(self.observed);
        if silence >= RECORD_EVERY {
            self.pending.to_us = self.pending.to_us.max(self.observed_to + silence);
        }
    }

    fn take_records(&mut self, open: bool, now: Now) -> Vec<EventRecord> {
        let cells = std::mem::take(&mut self.pending.cells);
        let records = split(EventRecord { open, cells, ..self.pending.clone() });
        (self.pending.from_us, self.written) = (self.pending.to_us, now.instant);
        records
    }
}

#[cfg(test)]
mod tests;
