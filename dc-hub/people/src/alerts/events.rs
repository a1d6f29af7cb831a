//! Announces the events that reach this node's archive. Any node may, since only a site's keeper sees them at once.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use alert::events::EventQueue;
use alert::{AlertRule, SiteFacts, StoredSilence};
use api::events::TypedEvent;
use api::footage::rfc3339;
use archive::{ArchiveReader, EventSearch, NewRecord};
use decide::control::alerts::{AlertCommand, Announcement, Outgoing};
use service::workers::Workers;
use tokio::sync::broadcast::error::RecvError;
use wire::SiteId;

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
        _pictures: pictures,
    };
    workers.keep_running("event alerts", watch, |watch, _| Box::pin(watch.run()));
}

struct EventWatch {
    alerts: Alerts,
    archive: ArchiveReader,
    rules: BTreeMap<String, RuleEvents>,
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
                    self.rules.retain(|name, _| rules.iter().any(|rule| rule.name == *name));
                    // Before that, the log may not have the sites and their labels.
                    if has_missed && self.alerts.hub.has_majority() && self.alerts.leader().is_some() {
                        has_missed = false;
                        self.look_back(&rules).await;
                    }
                    for rule in &rules {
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
        let kinds: Vec<_> =
            rules.iter().flat_map(|rule| &rule.events).flat_map(|filter| filter.kinds.clone()).collect();
        if kinds.is_empty() {
            return;
        }
        let now = wire::clock::wall();
        let search =
            EventSearch { kinds: kinds.into_iter().collect(), ..EventSearch::within(now - LOOK_BACK, now) };
        for site in self.alerts.log.state().sites().keys() {
            let (archive, searched, search) = (self.archive.clone(), site.clone(), search.clone());
            match tokio::task::spawn_blocking(move || archive.search_events(&searched, &search)).await {
                Ok(Ok(events)) => events.iter().for_each(|event| self.add(rules, site, event)),
                Ok(Err(error)) => tracing::warn!(%site, %error, "can't look for events that need an alert"),
                Err(_) => return,
            }
        }
    }

    fn add(&mut self, rules: &[AlertRule], site: &SiteId, event: &TypedEvent) {
        let now = wire::clock::wall();
        for rule in rules {
            let Some(filter) = rule.events.as_ref().filter(|filter| filter.is_about(event)) else { continue };
            let state = self.alerts.log.state();
            let is_silent = |stored: &StoredSilence| stored.covers_events(&event.site, &event.camera, now);
            let zone =
                self.alerts.hub.link(site).and_then(|link| input::zone::named(&link.outlook.time_zone?));
            if rule.chooses_site(site, &SiteFacts::of(&state, &event.site).labels)
                && filter.is_in_hours(event, zone.as_ref())
                && !StoredSilence::all(state.alerts()).iter().any(is_silent)
            {
                self.rules.entry(rule.name.clone()).or_default().queue.add(event.clone(), now);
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
        let message = serde_json::to_string(&news.message(id.clone(), rule.severity, now)).ok()?;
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
