//! Says which events are alarms, and queues those that one node has seen until the control log has them. It does no input or output.
//!
//! A new alarm goes into the log at once. Repeats wait and go together, so a flood of events makes few entries.

use std::collections::BTreeMap;
use std::time::Duration;

use api::events::{EventDetails, EventId, EventSource, TypedEvent, kinds};
use decide::control::alarms::{ALARMS_MAX, Alarm, AlarmEvents, Alarms, EVENT_AGE_MAX, KINDS_MAX, Sighting};
use wire::text::excerpt;
use wire::time::rfc3339;
use wire::{SiteId, UnixMicros};

use super::EventFilter;

/// The kinds of events that are alarms at a hub without any `[[alarm]]`.
const DEFAULT_KINDS: [&str; 6] =
    [kinds::INTRUSION, kinds::LINE_CROSSING, kinds::TAMPER, kinds::INPUT, "alarm", "panic"];
/// The least time between two entries of the control log that only count repeats.
const REPEATS_INTERVAL: Duration = Duration::from_secs(30);
const SIGHTINGS_PER_ENTRY_MAX: usize = 200;

/// One `[[alarm]]` section of the hub's configuration, which says which events of which sites are alarms. Empty `sites` and `labels`
/// choose all sites.
#[derive(Clone, Debug, PartialEq)]
pub struct AlarmRule {
    pub sites: Vec<SiteId>,
    pub labels: BTreeMap<String, String>,
    pub events: EventFilter,
}

impl AlarmRule {
    /// Returns the default rule, which applies at a hub without any `[[alarm]]`.
    pub fn usual() -> Self {
        let events = EventFilter { kinds: DEFAULT_KINDS.map(str::to_owned).into(), ..EventFilter::default() };
        Self { sites: Vec::new(), labels: BTreeMap::new(), events }
    }

    /// Whether the rule applies to `site`, which has these `labels`.
    pub fn chooses_site(&self, site: &SiteId, labels: &BTreeMap<String, String>) -> bool {
        crate::settings::chooses_site((&self.sites, &self.labels), site, labels)
    }
}

/// The alarm events that this node has seen and that aren't in the control log yet.
#[derive(Debug, Default)]
pub struct AlarmQueue {
    /// The queued events by site, camera, and the id of the alarm that they repeat, if any.
    waiting: BTreeMap<(SiteId, String, Option<u64>), AlarmEvents>,
    /// When the control log last took repeats from this queue.
    repeats_logged_at: Option<UnixMicros>,
}

impl AlarmQueue {
    /// Queues an event. It is dropped if it is too old or was counted already, or if its site or the queue has no room for another
    /// alarm. `logged` has the alarms that are in the control log.
    pub fn add(&mut self, site: &SiteId, event: &TypedEvent, logged: &Alarms, now: UnixMicros) {
        let known = logged.of(site, &event.camera);
        let is_stale = now.since(event.start_us) > EVENT_AGE_MAX
            || known.is_some_and(|known| known.covers(event.id.0, event.start_us));
        if is_stale || !logged.has_room(site, &event.camera) {
            return;
        }
        let EventDetails { kind, label, text, .. } = &event.details;
        let events = AlarmEvents {
            event: event.id.0,
            start: event.start_us,
            kind: kind.clone(),
            label: label.clone(),
            text: text.as_deref().map(excerpt),
            // An event from the future must not hide those that really follow.
            last: event.start_us.min(now),
            count: 1,
            kinds: [kind.clone()].into(),
        };
        let open_alarm = known.filter(|known| known.is_open()).map(|known| known.id);
        let key = (site.clone(), event.camera.clone(), open_alarm);
        let has_room = self.waiting.len() < ALARMS_MAX;
        match self.waiting.get_mut(&key) {
            Some(earlier) if earlier.event == events.event || earlier.last == events.last => {}
            Some(earlier) => earlier.add(&events),
            None if has_room => drop(self.waiting.insert(key, events)),
            None => {}
        }
    }

    /// Returns the sightings that the log should get now. They stay queued until [`Self::mark_logged`] is called.
    pub fn due(&self, logged: &Alarms, now: UnixMicros) -> Vec<Sighting> {
        let are_repeats_due =
            self.repeats_logged_at.is_none_or(|at| now.since(at).max(at.since(now)) >= REPEATS_INTERVAL);
        let is_news = |site: &SiteId, camera: &str, repeats: Option<u64>, events: &AlarmEvents| {
            let repeated = logged.of(site, camera).filter(|known| Some(known.id) == repeats);
            repeated.is_none_or(|known| {
                known.events.kinds.len() < KINDS_MAX && !events.kinds.is_subset(&known.events.kinds)
            })
        };
        let (news, repeats): (Vec<_>, Vec<_>) = self
            .waiting
            .iter()
            .partition(|((site, camera, repeats), events)| is_news(site, camera, *repeats, events));
        let due = news.into_iter().chain(repeats.into_iter().filter(|_| are_repeats_due));
        let sighting = |((site, camera, repeats), events): (&(SiteId, String, Option<u64>), &AlarmEvents)| {
            Sighting { site: site.clone(), camera: camera.clone(), events: events.clone(), repeats: *repeats }
        };
        let mut due = Vec::from_iter(due.take(SIGHTINGS_PER_ENTRY_MAX).map(sighting));
        // The repeats of a camera's last alarm have to be counted before its next alarm replaces it.
        due.sort_by_key(|sighting| sighting.repeats.is_none());
        due
    }

    /// Removes the sightings that the control log has taken from the queue.
    pub fn mark_logged(&mut self, sightings: &[Sighting], now: UnixMicros) {
        for Sighting { site, camera, repeats, .. } in sightings {
            self.waiting.remove(&(site.clone(), camera.clone(), *repeats));
        }
        if sightings.iter().any(|sighting| sighting.repeats.is_some()) {
            self.repeats_logged_at = Some(now);
        }
    }
}

/// Returns the first event of an alarm, as far as the log knows it.
pub fn first_event(site: &SiteId, camera: &str, alarm: &Alarm) -> TypedEvent {
    let AlarmEvents { event, start, kind, label, text, .. } = alarm.events.clone();
    TypedEvent {
        site: site.to_string(),
        camera: camera.to_owned(),
        id: EventId(event),
        source: EventSource::Other("alarm".to_owned()),
        start: rfc3339(start),
        end: rfc3339(start),
        start_us: start,
        end_us: start,
        ongoing: false,
        match_us: start,
        details: EventDetails { kind, label, text, ..EventDetails::default() },
    }
}

#[cfg(test)]
mod tests {
    use decide::control::alarms::AlarmCommand;

    use super::*;

    const BEGINNING: UnixMicros = UnixMicros(1_800_000_000_000_000);

    fn site() -> SiteId {
        SiteId::new("shop-1").unwrap()
    }

    fn event(camera: usize, kind: &str, at: UnixMicros) -> TypedEvent {
        let events = AlarmEvents {
            event: at.0 as u64,
            start: at,
            kind: kind.to_owned(),
            label: None,
            text: None,
            last: at,
            count: 1,
            kinds: Default::default(),
        };
        first_event(&site(), &camera.to_string(), &Alarm { id: 0, raised: at, events, acknowledgement: None })
    }

    /// Returns whether an entry was made.
    fn tell(queue: &mut AlarmQueue, log: &mut Alarms, now: UnixMicros) -> bool {
        let due = queue.due(log, now);
        queue.mark_logged(&due, now);
        let is_due = !due.is_empty();
        if is_due {
            log.apply((0, now), &AlarmCommand::Raise(due)).unwrap();
        }
        is_due
    }

    #[test]
    fn a_flood_makes_two_entries_a_minute_but_another_kind_is_told_at_once() {
        let (mut queue, mut log) = (AlarmQueue::default(), Alarms::default());
        let mut entries = 0;
        for step in 0..6000 {
            let now = BEGINNING + Duration::from_millis(100 * step);
            (0..8).for_each(|camera| queue.add(&site(), &event(camera, "intrusion", now), &log, now));
            entries += u32::from(tell(&mut queue, &mut log, now));
        }
        assert_eq!((entries, log.all().count()), (21, 8));

        let now = BEGINNING + Duration::from_secs(600);
        queue.add(&site(), &event(0, "panic", now), &log, now);
        assert!(tell(&mut queue, &mut log, now));
        let alarm = log.of(&site(), "0").unwrap();
        assert_eq!((alarm.events.count, alarm.events.kinds.len()), (6001, 2));
    }

    #[test]
    fn an_event_from_the_future_hides_no_later_one() {
        let (mut queue, mut log) = (AlarmQueue::default(), Alarms::default());
        let ahead = event(0, "intrusion", BEGINNING + Duration::from_secs(290));
        queue.add(&site(), &ahead, &log, BEGINNING);
        tell(&mut queue, &mut log, BEGINNING);
        let id = log.of(&site(), "0").unwrap().id;
        let acknowledge = AlarmCommand::Acknowledge { id, by: "ada".to_owned(), note: String::new() };
        log.apply((0, BEGINNING), &acknowledge).unwrap();
        let now = BEGINNING + Duration::from_secs(10);
        queue.add(&site(), &ahead, &log, now);
        assert!(!tell(&mut queue, &mut log, now));
        queue.add(&site(), &event(0, "intrusion", now), &log, now);
        assert!(tell(&mut queue, &mut log, now) && log.of(&site(), "0").unwrap().is_open());
    }
}
