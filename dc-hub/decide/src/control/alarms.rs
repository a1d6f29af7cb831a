//! The alarms that guards have to acknowledge. Each camera has at most one, so no flood of events makes this grow.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use wire::{SiteId, UnixMicros};

use super::refusal::CommandRefusal;

/// The most alarms that a hub keeps. Beyond that the oldest are dropped, and acknowledged alarms before open ones.
pub const ALARMS_MAX: usize = 5000;
/// The most cameras of one site that can have an alarm, so that a stolen recorder can't push out the alarms of other sites.
pub const ALARMS_PER_SITE_MAX: usize = 256;
/// The most kinds of events that one alarm lists.
pub const KINDS_MAX: usize = 8;
/// An event that is older than this raises no alarm.
pub const EVENT_AGE_MAX: Duration = Duration::from_secs(24 * 3600);
/// A site and its standby may both find one event, with starts that differ by less than this.
const SAME_EVENT_WITHIN: Duration = Duration::from_secs(2);

/// The last alarm of each camera, by site and camera.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Alarms {
    sites: BTreeMap<SiteId, Arc<BTreeMap<String, Alarm>>>,
    /// The id of the newest alarm, or 0 if none was ever raised.
    last_id: u64,
}

/// An alarm of one camera. It is open until a guard acknowledges it, and further events of the camera are added to it meanwhile.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Alarm {
    pub id: u64,
    /// The time of the log's entry that raised the alarm.
    pub raised: UnixMicros,
    pub events: AlarmEvents,
    pub acknowledgement: Option<Acknowledgement>,
}

/// Events of one camera that count as one alarm.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AlarmEvents {
    /// The id of the first event. `start`, `kind`, `label` and `text` describe that event too.
    pub event: u64,
    pub start: UnixMicros,
    pub kind: String,
    pub label: Option<String>,
    /// The beginning of the first event's text. It is removed when the alarm is acknowledged, and so is the label.
    pub text: Option<String>,
    /// The start of the last event, but never later than the time at which that event reached the hub.
    pub last: UnixMicros,
    pub count: u64,
    /// The kinds of the events, up to [`KINDS_MAX`].
    pub kinds: BTreeSet<String>,
}

/// Who has acknowledged an alarm, when, and with what note.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Acknowledgement {
    pub by: String,
    pub at: UnixMicros,
    pub note: String,
}

/// The alarm events that one node has seen of one camera since it last reported to the control log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sighting {
    pub site: SiteId,
    pub camera: String,
    pub events: AlarmEvents,
    /// The id of the alarm that was open when the events arrived. They belong to that alarm even if it has been acknowledged since.
    pub repeats: Option<u64>,
}

/// A change to the [`Alarms`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AlarmCommand {
    /// Raises an alarm for each sighting, or adds its events to the alarm that they repeat.
    Raise(Vec<Sighting>),
    /// Acknowledges an open alarm. Only the first acknowledgement counts.
    Acknowledge { id: u64, by: String, note: String },
}

impl Alarm {
    pub fn is_open(&self) -> bool {
        self.acknowledgement.is_none()
    }

    /// Whether the alarm has counted the event with this id and start, or a later event.
    pub fn covers(&self, event: u64, start: UnixMicros) -> bool {
        let slack = if self.is_open() { Duration::ZERO } else { SAME_EVENT_WITHIN };
        event == self.events.event || start <= self.events.last + slack
    }
}

impl AlarmEvents {
    /// Counts the `later` events as repeats. The description of the first event stays.
    pub fn add(&mut self, later: &Self) {
        self.last = self.last.max(later.last);
        self.count = self.count.saturating_add(later.count);
        let room = KINDS_MAX.saturating_sub(self.kinds.len());
        let new = Vec::from_iter(later.kinds.difference(&self.kinds).take(room).cloned());
        self.kinds.extend(new);
    }
}

impl Alarms {
    /// Whether no alarm was ever raised.
    pub fn is_empty(&self) -> bool {
        self.last_id == 0
    }

    /// Returns the camera's last alarm, whether it is open or acknowledged.
    pub fn of(&self, site: &SiteId, camera: &str) -> Option<&Alarm> {
        self.sites.get(site)?.get(camera)
    }

    pub fn all(&self) -> impl Iterator<Item = (&SiteId, &String, &Alarm)> {
        self.sites
            .iter()
            .flat_map(|(site, cameras)| cameras.iter().map(move |(camera, alarm)| (site, camera, alarm)))
    }

    /// Whether the camera can have an alarm without its site exceeding [`ALARMS_PER_SITE_MAX`].
    pub fn has_room(&self, site: &SiteId, camera: &str) -> bool {
        self.sites
            .get(site)
            .is_none_or(|cameras| cameras.len() < ALARMS_PER_SITE_MAX || cameras.contains_key(camera))
    }

    /// Applies a command, and refuses one that changes nothing. `index` and `time` are those of the command's entry in the log.
    pub fn apply(
        &mut self,
        (index, time): (u64, UnixMicros),
        command: &AlarmCommand,
    ) -> Result<(), CommandRefusal> {
        match command {
            AlarmCommand::Raise(sightings) => {
                let changes = sightings.iter().filter(|sighting| self.raise((index, time), sighting)).count();
                if changes == 0 {
                    return Err(CommandRefusal::NoChange);
                }
                self.make_room(time);
            }
            AlarmCommand::Acknowledge { id, by, note } => {
                let open = self.all().find(|(.., alarm)| alarm.id == *id && alarm.is_open());
                let (site, camera) = open
                    .map(|(site, camera, _)| (site.clone(), camera.clone()))
                    .ok_or(CommandRefusal::NoChange)?;
                let alarm = self.cameras_of(&site).get_mut(&camera).ok_or(CommandRefusal::NoChange)?;
                alarm.acknowledgement =
                    Some(Acknowledgement { by: by.clone(), at: time, note: note.clone() });
                // From now on, the event's label and text go only to those who may see the time of the event.
                alarm.events.label = None;
                alarm.events.text = None;
            }
        }
        Ok(())
    }

    fn cameras_of(&mut self, site: &SiteId) -> &mut BTreeMap<String, Alarm> {
        Arc::make_mut(self.sites.entry(site.clone()).or_default())
    }

    /// Raises a new alarm for the sighting, or adds its events to the camera's alarm. Returns whether anything has changed.
    fn raise(
        &mut self,
        (index, time): (u64, UnixMicros),
        Sighting { site, camera, events, repeats }: &Sighting,
    ) -> bool {
        let known = self.of(site, camera);
        // Events that are no later than the known ones were already reported by another node.
        if known.is_some_and(|known| events.last <= known.events.last) || !self.has_room(site, camera) {
            return false;
        }
        if known.is_some_and(|known| known.is_open() || *repeats == Some(known.id)) {
            self.cameras_of(site).get_mut(camera).into_iter().for_each(|alarm| alarm.events.add(events));
            return true;
        }
        // A log that was restored counts its entries anew.
        self.last_id = index.max(self.last_id + 1);
        let alarm = Alarm { id: self.last_id, raised: time, events: events.clone(), acknowledgement: None };
        self.cameras_of(site).insert(camera.clone(), alarm);
        true
    }

    /// Drops the alarms that are no longer needed, and any beyond [`ALARMS_MAX`]. An acknowledged alarm is needed for as long as its
    /// events could raise it again.
    fn make_room(&mut self, now: UnixMicros) {
        let is_needed = |alarm: &Alarm| alarm.is_open() || now.since(alarm.events.last) <= EVENT_AGE_MAX;
        let mut ranked = Vec::from_iter(
            self.all()
                .map(|(site, camera, alarm)| ((is_needed(alarm), alarm.is_open(), alarm.id), site, camera)),
        );
        ranked.sort_unstable();
        let excess = ranked.len().saturating_sub(ALARMS_MAX);
        let dropped = ranked
            .into_iter()
            .enumerate()
            .take_while(|(rank, ((is_needed, ..), ..))| *rank < excess || !is_needed);
        let dropped = Vec::from_iter(dropped.map(|(_, (_, site, camera))| (site.clone(), camera.clone())));
        for (site, camera) in dropped {
            self.cameras_of(&site).remove(&camera);
        }
        self.sites.retain(|_, cameras| !cameras.is_empty());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn second(count: u64) -> UnixMicros {
        UnixMicros(0) + Duration::from_secs(count)
    }

    fn sighting(site: usize, camera: usize, at_s: u64, repeats: Option<u64>) -> Sighting {
        let events = AlarmEvents {
            event: at_s,
            start: second(at_s),
            kind: "intrusion".to_owned(),
            label: None,
            text: Some("back door forced".to_owned()),
            last: second(at_s),
            count: 1,
            kinds: ["intrusion".to_owned()].into(),
        };
        Sighting {
            site: SiteId::new(format!("shop-{site}")).unwrap(),
            camera: camera.to_string(),
            events,
            repeats,
        }
    }

    fn apply(alarms: &mut Alarms, at_s: u64, command: AlarmCommand) -> bool {
        alarms.apply((at_s, second(at_s)), &command).is_ok()
    }

    fn acknowledge(id: u64, by: &str) -> AlarmCommand {
        AlarmCommand::Acknowledge { id, by: by.to_owned(), note: String::new() }
    }

    #[test]
    fn repeats_are_one_alarm_until_it_is_acknowledged_and_the_first_acknowledgement_counts() {
        let mut alarms = Alarms::default();
        let raise = |at_s, repeats| AlarmCommand::Raise(vec![sighting(1, 1, at_s, repeats)]);
        let only = |alarms: &Alarms| alarms.all().next().unwrap().2.clone();
        assert!(apply(&mut alarms, 10, raise(9, None)));
        assert!(!apply(&mut alarms, 11, raise(9, None)), "a second node has seen the same event");
        assert!(apply(&mut alarms, 20, raise(19, None)));
        assert!(
            apply(&mut alarms, 30, acknowledge(10, "ada")) && !apply(&mut alarms, 31, acknowledge(10, "bob"))
        );
        assert!(apply(&mut alarms, 40, raise(25, Some(10))), "it had arrived before the acknowledgement");
        let first = only(&alarms);
        assert_eq!((first.id, first.events.count, first.events.text), (10, 3, None));
        assert_eq!(first.acknowledgement.unwrap().by, "ada");

        assert!(apply(&mut alarms, 50, raise(28, None)), "it has arrived afterwards, so nobody has seen it");
        assert!(only(&alarms).is_open() && !apply(&mut alarms, 51, acknowledge(10, "ada")));
    }

    #[test]
    fn one_site_pushes_out_no_other_and_open_alarms_give_way_last() {
        let mut alarms = Alarms::default();
        let raise = |site, cameras: usize| {
            AlarmCommand::Raise((0..cameras).map(|camera| sighting(site, camera, 5, None)).collect())
        };
        apply(&mut alarms, 10, raise(0, 2));
        apply(&mut alarms, 12, acknowledge(11, "ada"));
        apply(&mut alarms, 20, raise(1, 2 * ALARMS_MAX));
        assert_eq!(alarms.all().count(), 2 + ALARMS_PER_SITE_MAX);
        (2..50).for_each(|site| assert!(apply(&mut alarms, 30, raise(site, 98))));
        apply(&mut alarms, 40, raise(50, 39));
        let ids = Vec::from_iter(alarms.all().map(|(.., alarm)| alarm.id));
        assert!(ids.len() == ALARMS_MAX && ids.contains(&10) && !ids.contains(&11));
    }

    #[test]
    fn an_acknowledged_alarm_is_forgotten_after_a_day_and_an_open_one_is_not() {
        let mut alarms = Alarms::default();
        apply(&mut alarms, 10, AlarmCommand::Raise(vec![sighting(1, 1, 5, None), sighting(1, 2, 5, None)]));
        apply(&mut alarms, 12, acknowledge(10, "ada"));
        apply(&mut alarms, 90_000, AlarmCommand::Raise(vec![sighting(2, 1, 90_000, None)]));
        assert_eq!(Vec::from_iter(alarms.all().map(|(.., alarm)| alarm.id)), [11, 90_000]);
    }
}
