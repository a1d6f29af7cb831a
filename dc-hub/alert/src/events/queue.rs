//! The events that one node has seen for one rule, until the control log says that somebody has told of them.

use std::collections::BTreeMap;
use std::time::Duration;

use api::alerts::{AlertEvent, AlertMessage, AlertPlace, AlertedEvent, ITEMS_MAX};
use api::events::TypedEvent;
use api::status::Severity;
use wire::UnixMicros;

use crate::places::subject_of_events;

/// Older events, as after a long cut of a site's line, are no news.
const AGE_MAX: Duration = Duration::from_secs(24 * 3600);
/// A site's clock may be ahead by this much. Telling of a later event would mute its camera until then.
const AHEAD_MAX: Duration = Duration::from_secs(300);
/// Of one camera, the first and the latest wait.
const OF_CAMERA_MAX: usize = 4;
const CAMERAS_MAX: usize = 10_000;
/// So that the cameras which were told of fit into the log.
const REMEMBERED_MAX: usize = 9_000;

/// As in the control log: for each camera's key, the start of the last event that was told, as a number.
pub type LastTold = BTreeMap<String, String>;

#[derive(Debug, Default)]
pub struct EventQueue {
    /// By the camera's key, in order of time.
    waiting: BTreeMap<String, BTreeMap<UnixMicros, TypedEvent>>,
}

/// One message.
#[derive(Debug)]
pub struct EventNews {
    /// Oldest first.
    events: Vec<TypedEvent>,
    /// To [`LastTold`]; `None` removes a camera.
    pub changes: BTreeMap<String, Option<String>>,
}

impl EventQueue {
    pub fn add(&mut self, event: TypedEvent, now: UnixMicros) {
        let key = key_of(&event.site, &event.camera);
        let has_room = self.waiting.len() < CAMERAS_MAX || self.waiting.contains_key(&key);
        if !has_room || event.start_us > now + AHEAD_MAX || now.since(event.start_us) > AGE_MAX {
            return;
        }
        let of_camera = self.waiting.entry(key).or_default();
        of_camera.entry(event.start_us).or_insert(event);
        if let Some(second) = of_camera.keys().nth(1).copied().filter(|_| of_camera.len() > OF_CAMERA_MAX) {
            of_camera.remove(&second);
        }
    }

    /// False if a camera's event with this start is too old, or no later than one that was told.
    pub fn may_be_news(
        told: &LastTold,
        (site, camera): (&str, &str),
        start: UnixMicros,
        now: UnixMicros,
    ) -> bool {
        let last = || told.get(&key_of(site, camera)).and_then(|text| text.parse().ok());
        now.since(start) <= AGE_MAX && last().is_none_or(|last: i64| start.0 > last)
    }

    pub fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    /// The same until `told` has its changes, so a node that fails to announce it loses nothing.
    pub fn news(&mut self, told: &LastTold, pause: Duration, now: UnixMicros) -> Option<EventNews> {
        let time = |text: &String| text.parse().ok().map(UnixMicros);
        let (mut events, mut changes) = (Vec::new(), BTreeMap::new());
        self.waiting.retain(|key, of_camera| {
            let mut last = told.get(key).and_then(time);
            of_camera.retain(|start, _| {
                last.is_none_or(|last| *start > last + pause) && now.since(*start) <= AGE_MAX
            });
            for (start, event) in of_camera.iter() {
                if last.is_none_or(|last| *start > last + pause)
                    && changes.len() < CAMERAS_MAX - REMEMBERED_MAX
                {
                    events.push(event.clone());
                    changes.insert(key.clone(), Some(start.0.to_string()));
                    last = Some(*start);
                }
            }
            !of_camera.is_empty()
        });
        events.sort_by_key(|event| event.start_us);
        let mut others: Vec<_> = told.iter().filter(|(key, _)| !changes.contains_key(*key)).collect();
        others.sort_by_key(|(_, text)| std::cmp::Reverse(time(text)));
        let is_stale = |text: &String| time(text).is_none_or(|last| now.since(last) > AGE_MAX + pause);
        let forgotten =
            others.into_iter().enumerate().filter(|(at, (_, text))| *at >= REMEMBERED_MAX || is_stale(text));
        changes.extend(forgotten.map(|(_, (key, _))| (key.clone(), None)));
        (!events.is_empty()).then_some(EventNews { events, changes })
    }
}

fn key_of(site: &str, camera: &str) -> String {
    format!("events/{site}/{camera}")
}

impl EventNews {
    pub fn message(
        &self,
        id: String,
        event: AlertEvent,
        severity: Severity,
        now: UnixMicros,
    ) -> AlertMessage {
        let alerted =
            |event: &TypedEvent| AlertedEvent { event: event.clone(), place: AlertPlace::default() };
        let events = Vec::from_iter(self.events.iter().take(ITEMS_MAX).map(alerted));
        let subject = events.first().map(|first| subject_of_events(event, first, self.events.len() - 1));
        AlertMessage {
            id,
            event,
            severity,
            subject: subject.unwrap_or_default(),
            at_us: now,
            items: Vec::new(),
            more: self.events.len().saturating_sub(ITEMS_MAX),
            events,
            picture: None,
        }
    }
}

#[cfg(test)]
mod tests {
    use api::events::{EventDetails, EventId, EventSource};

    use super::*;

    const PAUSE: Duration = Duration::from_secs(300);
    const NOW: UnixMicros = UnixMicros(1_800_000_000_000_000);

    fn event(camera: &str, ago_s: i64) -> TypedEvent {
        let at = UnixMicros(NOW.0 - ago_s * 1_000_000);
        TypedEvent {
            site: "shop-1".into(),
            camera: camera.into(),
            id: EventId(at.0 as u64),
            source: EventSource::Camera,
            start: String::new(),
            end: String::new(),
            start_us: at,
            end_us: at,
            ongoing: false,
            match_us: at,
            details: EventDetails { kind: "person".into(), ..EventDetails::default() },
        }
    }

    fn announce(queue: &mut EventQueue, told: &mut LastTold) -> Vec<TypedEvent> {
        let Some(news) = queue.news(told, PAUSE, NOW) else { return Vec::new() };
        for (key, change) in news.changes {
            match change {
                Some(text) => told.insert(key, text),
                None => told.remove(&key),
            };
        }
        news.events
    }

    #[test]
    fn of_two_nodes_that_see_an_event_one_tells() {
        let (mut one, mut other, mut told) = (EventQueue::default(), EventQueue::default(), LastTold::new());
        one.add(event("door", 1), NOW);
        other.add(event("door", 1), NOW);
        assert!(other.news(&told, Duration::ZERO, NOW).is_some(), "its announcement is refused");
        assert_eq!(announce(&mut one, &mut told), [event("door", 1)]);
        assert!(other.news(&told, Duration::ZERO, NOW).is_none() && other.is_empty());
    }

    #[test]
    fn a_camera_pauses_but_others_do_not() {
        let (mut queue, mut told) = (EventQueue::default(), LastTold::new());
        queue.add(event("door", 400), NOW);
        announce(&mut queue, &mut told);
        for (camera, ago_s) in [("door", 200), ("door", 50), ("door", 40), ("yard", 200)] {
            queue.add(event(camera, ago_s), NOW);
        }
        assert_eq!(announce(&mut queue, &mut told), [event("yard", 200), event("door", 50)]);
        assert_eq!(announce(&mut queue, &mut told), []);
    }

    #[test]
    fn a_night_behind_a_cut_line_is_one_message_with_its_first_and_last_event() {
        let (mut queue, mut told) = (EventQueue::default(), LastTold::new());
        (-2..200).rev().for_each(|step| queue.add(event("door", step * 600), NOW));
        let told_of = announce(&mut queue, &mut told);
        assert_eq!(
            (told_of.first(), told_of.last()),
            (Some(&event("door", 24 * 3600)), Some(&event("door", 0)))
        );
        assert_eq!(told_of.len(), OF_CAMERA_MAX);
    }

    #[test]
    fn the_log_remembers_a_bounded_number_of_cameras() {
        let (mut queue, mut told) = (EventQueue::default(), LastTold::new());
        for round in 0..12 {
            (0..1000).for_each(|camera| queue.add(event(&format!("{round}-{camera}"), 100 - round), NOW));
            assert_eq!(announce(&mut queue, &mut told).len(), 1000);
            assert!(
                queue.news(&told, PAUSE, NOW).is_none()
                    && told.len() <= decide::control::alerts::ANNOUNCED_MAX
            );
        }
    }
}
