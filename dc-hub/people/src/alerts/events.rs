//! Announces the events that reach this node's archive, and raises their alarms. Any node may, since only a site's keeper sees them at once.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use alert::events::{AlarmQueue, AlarmRule, EventFilter, EventQueue, first_event};
use alert::{AlertRule, SiteFacts, StoredSilence};
use api::alerts::AlertEvent;
use api::events::TypedEvent;
use archive::{ArchiveReader, EventSearch, NewRecord};
use decide::control::alarms::AlarmCommand;
use decide::control::alerts::{AlertCommand, Announcement, Outgoing};
use service::workers::Workers;
use tokio::sync::broadcast::error::RecvError;
use wire::time::rfc3339;
use wire::{SiteId, TimeRange};

use super::handle::Alerts;
use super::picture::PictureSource;

const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// Between two messages of a rule. What happens meanwhile goes into the second.
const MESSAGE_INTERVAL: Duration = Duration::from_secs(10);
const COMMIT_TIMEOUT: Duration = Duration::from_secs(4);
/// After a start, or more records than could be read, the archive is searched this far back.
const LOOK_BACK: Duration = Duration::from_secs(600);

pub fn start(alerts: &Alerts, archive: &ArchiveReader, pictures: Arc<PictureSource>, workers: &Workers) {
    alerts.pictures.get_or_init(|| Arc::downgrade(&pictures));
    let watch = EventWatch {
        alerts: alerts.clone(),
        archive: archive.clone(),
        rules: BTreeMap::new(),
        alarm_rules: alerts.alarm_rules(),
        alarms: AlarmQueue::default(),
        _pictures: pictures,
    };
    workers.keep_running("event alerts", watch, |watch, _| Box::pin(watch.run()));
}

struct EventWatch {
    alerts: Alerts,
    archive: ArchiveReader,
    rules: BTreeMap<String, RuleEvents>,
    alarm_rules: Vec<AlarmRule>,
    alarms: AlarmQueue,
    _pictures: Arc<PictureSource>,
}

#[derive(Default)]
struct RuleEvents {
    queue: EventQueue,
    announced: Option<Instant>,
}

impl EventWatch {
    async fn run(&mut self) {
        let (mut records, mut checks) = (self.archive.typed_events(), tokio::time::interval(CHECK_INTERVAL));
        checks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        let (mut has_missed, mut rules) = (true, self.event_rules());
        loop {
            tokio::select! {
                record = records.recv() => match record {
                    Ok(new) if new.record.from_us == new.record.start_us => self.add(&rules, &new.site, &begun(&new)),
                    Ok(_) => {}
                    Err(RecvError::Lagged(_)) => has_missed = true,
                    Err(RecvError::Closed) => return std::future::pending().await,
                },
                _ = checks.tick() => {
                    rules = self.event_rules();
                    self.alarm_rules = self.alerts.alarm_rules();
                    self.rules.retain(|name, _| rules.iter().any(|rule| rule.name == *name));
                    // Before that, the log may not have the sites and their labels.
                    if has_missed && self.alerts.hub.has_majority() && self.alerts.leader().is_some() {
                        has_missed = false;
                        self.look_back(&rules).await;
                    }
                    self.raise_alarms().await;
                    for rule in &rules {
                        self.queue_unacknowledged(rule);
                        self.announce(rule).await;
                    }
                }
            }
        }
    }

    fn event_rules(&self) -> Vec<AlertRule> {
        self.alerts.settings().rules.iter().filter(|rule| rule.events.is_some()).cloned().collect()
    }

    async fn look_back(&mut self, rules: &[AlertRule]) {
        let of_alerts =
            rules.iter().flat_map(|rule| &rule.events).filter(|filter| filter.alarms_after.is_none());
        let filters = of_alerts.chain(self.alarm_rules.iter().map(|rule| &rule.events));
        let kinds = BTreeSet::from_iter(filters.flat_map(|filter| filter.kinds.clone()));
        if kinds.is_empty() {
            return;
        }
        let now = wire::clock::wall();
        let search = EventSearch {
            kinds: kinds.into_iter().collect(),
            ..EventSearch::within(TimeRange::new(now - LOOK_BACK, now))
        };
        for site in self.alerts.log.state().sites().keys() {
            let (archive, searched, search) = (self.archive.clone(), site.clone(), search.clone());
            match tokio::task::spawn_blocking(move || archive.search_events(&searched, &search)).await {
                Ok(Ok(mut events)) => {
                    events.sort_by_key(|event| event.start_us);
                    events.iter().for_each(|event| self.add(rules, site, event));
                }
                Ok(Err(error)) => tracing::warn!(%site, %error, "can't look for events that need an alert"),
                Err(_) => return,
            }
        }
    }

    fn add(&mut self, rules: &[AlertRule], site: &SiteId, event: &TypedEvent) {
        let labels = || SiteFacts::of(&self.alerts.log.state(), &event.site).labels;
        let is_alarm =
            |rule: &AlarmRule| self.passes(&rule.events, site, event) && rule.chooses_site(site, &labels());
        if self.alarm_rules.iter().any(is_alarm) {
            self.alarms.add(site, event, &self.alerts.log.state().alerts().alarms, wire::clock::wall());
        }
        for rule in rules.iter().filter(|rule| alarms_after(rule).is_none()) {
            self.queue(rule, site, event);
        }
    }

    fn passes(&self, filter: &EventFilter, site: &SiteId, event: &TypedEvent) -> bool {
        let zone =
            || self.alerts.hub.link(site).and_then(|link| input::zone::named(&link.outlook.time_zone?));
        filter.is_about(event) && (filter.hours.is_empty() || filter.is_in_hours(event, zone().as_ref()))
    }

    fn queue(&mut self, rule: &AlertRule, site: &SiteId, event: &TypedEvent) {
        if !rule.events.as_ref().is_some_and(|filter| self.passes(filter, site, event)) {
            return;
        }
        let state = self.alerts.log.state();
        let now = wire::clock::wall();
        let is_silent = |stored: &StoredSilence| stored.covers_events(&event.site, &event.camera, now);
        if rule.chooses_site(site, &SiteFacts::of(&state, &event.site).labels)
            && !StoredSilence::all(state.alerts()).iter().any(is_silent)
        {
            self.rules.entry(rule.name.clone()).or_default().queue.add(event.clone(), now);
        }
    }

    /// What the log doesn't take stays in the queue.
    async fn raise_alarms(&mut self) -> Option<()> {
        let state = self.alerts.log.state();
        let due = self.alarms.due(&state.alerts().alarms, wire::clock::wall());
        if due.is_empty() || !self.alerts.hub.has_majority() {
            return None;
        }
        let command = AlertCommand::Alarms(AlarmCommand::Raise(due.clone()));
        tokio::time::timeout(COMMIT_TIMEOUT, self.alerts.tell(command)).await.ok()?.ok()?;
        self.alarms.mark_logged(&due, wire::clock::wall());
        Some(())
    }

    /// Fills the queue of a rule about alarms anew, so that none is announced which has been acknowledged meanwhile.
    fn queue_unacknowledged(&mut self, rule: &AlertRule) {
        let Some(after) = alarms_after(rule) else { return };
        self.rules.entry(rule.name.clone()).or_default().queue = EventQueue::default();
        let state = self.alerts.log.state();
        let now = wire::clock::wall();
        let told =
            state.alerts().rules.get(&rule.name).map(|logged| logged.announced.clone()).unwrap_or_default();
        for (site, camera, alarm) in state.alerts().alarms.all() {
            let is_overdue = alarm.is_open() && now.since(alarm.raised) >= after;
            if is_overdue && EventQueue::may_be_news(&told, (site.as_str(), camera), alarm.events.start, now)
            {
                self.queue(rule, site, &first_event(site, camera, alarm));
            }
        }
    }

    /// What the log doesn't take stays in the queue.
    async fn announce(&mut self, rule: &AlertRule) -> Option<()> {
        let own = self.rules.get_mut(&rule.name).filter(|own| !own.queue.is_empty())?;
        if own.announced.is_some_and(|at| at.elapsed() < MESSAGE_INTERVAL) || !self.alerts.hub.has_majority()
        {
            return None;
        }
        let (logged, now) =
            (self.alerts.log.state().alerts().rules.get(&rule.name)?.clone(), wire::clock::wall());
        let news = own.queue.news(&logged.announced, rule.events.as_ref()?.pause, now)?;
        let id = format!("{:032x}", u128::from_be_bytes(wire::clock::random_id()));
        let event =
            if alarms_after(rule).is_some() { AlertEvent::Unacknowledged } else { AlertEvent::Detected };
        let message = serde_json::to_string(&news.message(id.clone(), event, rule.severity, now)).ok()?;
        let command = AlertCommand::Announce(Announcement {
            rule: rule.name.clone(),
            revision: logged.revision,
            troubles: news.changes,
            message: Outgoing { id, at: now, message },
        });
        tokio::time::timeout(COMMIT_TIMEOUT, self.alerts.tell(command)).await.ok()?.ok()?;
        own.announced = Some(wire::clock::now());
        Some(())
    }
}

fn alarms_after(rule: &AlertRule) -> Option<Duration> {
    rule.events.as_ref()?.alarms_after
}

/// As far as its first record tells.
fn begun(NewRecord { site, stream, record, .. }: &NewRecord) -> TypedEvent {
    TypedEvent {
        site: site.to_string(),
        camera: stream.camera().to_owned(),
        id: record.id,
        source: record.source.clone(),
        start: rfc3339(record.start_us),
        end: rfc3339(record.to_us),
        start_us: record.start_us,
        end_us: record.to_us,
        ongoing: record.open,
        match_us: record.start_us,
        details: record.details.clone(),
    }
}
