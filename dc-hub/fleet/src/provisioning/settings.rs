//! Delivers a site's settings, and keeps the site's report on them in the control log.

use std::sync::Arc;
use std::time::Duration;

use anyhow::bail;
use catalog::SiteHours;
use catalog::keep::SiteKeep;
use catalog::settings::{ExceptionReason, SettingException, SettingsReport, SiteSettings};
use catalog::settings_check::EXCEPTIONS_MAX;
use control_log::ControlLog;
use decide::control::fleet::FleetCommand;
use decide::control::{ControlCommand, LogFormat};
use provision::messages::{NOT_UNDERSTOOD, Request, Response, SettingsOffer};
use quinn::Connection;
use service::workers::Workers;
use tokio::sync::watch;
use wire::SiteId;
use wire::text::excerpt;

use super::links::call;
use super::locks::{has_never, inherited_locks};
use super::mirrors::CatalogMirrors;

const RETRY_INTERVAL: Duration = Duration::from_secs(3);
/// How long a follower waits to apply a report that the leader has committed.
const APPLY_TIMEOUT: Duration = Duration::from_secs(5);
/// The key of the exception that stands for all settings of a site.
const ALL_KEYS: &str = "settings";
/// The key of the exception that stands for the settings about events and motion.
const EVENT_KEYS: &str = "events";
/// The same for the settings that release 4acab18f lacks.
const TUNING_KEYS: &str = "camera_keys";
const NO_EVENTS: &str =
    "its agent knows neither motion nor replicate = \"events\", and sends those streams live: update it";

#[derive(Clone)]
pub(super) struct SettingsDelivery {
    mirrors: CatalogMirrors,
    /// Unlike the log itself, this wakes the sessions only when an offer may have changed.
    changes: watch::Sender<()>,
}

impl SettingsDelivery {
    pub(super) fn follow(mirrors: CatalogMirrors, workers: &Workers) -> Self {
        let delivery = Self { mirrors, changes: watch::Sender::default() };
        workers.keep_running("site settings", delivery.clone(), |delivery, _| {
            Box::pin(delivery.announce_changes())
        });
        delivery
    }

    async fn announce_changes(&self) {
        let mut entries = self.mirrors.log.follow();
        let (mut known, mut guards) = (Arc::default(), None);
        while let Some(applied) = entries.next().await {
            // A wait for sites begins and ends with a change of the fleet, but a restore starts it anew.
            let now = Some((applied.state.generation(), applied.state.deletion_permit()));
            if !Arc::ptr_eq(&known, applied.state.fleet()) || guards != now {
                (known, guards) = (applied.state.fleet().clone(), now);
                self.changes.send_replace(());
            }
        }
    }

    /// Returns when the connection is closed.
    pub(super) async fn run(&self, site: &SiteId, connection: &Connection) {
        let mut last_error = String::new();
        loop {
            let Err(error) = self.exchange(site, connection).await else { continue };
            if connection.close_reason().is_some() {
                return;
            }
            let error = excerpt(&error.to_string());
            if error != last_error {
                tracing::warn!(%site, error, "can't deliver the site's settings; trying again");
            }
            last_error = error;
            tokio::time::sleep(RETRY_INTERVAL).await;
        }
    }

    /// Succeeds only after the log has changed, so that no site can keep the caller busy.
    async fn exchange(&self, site: &SiteId, connection: &Connection) -> anyhow::Result<()> {
        let Some(offer) = offer(&self.mirrors.log, site) else {
            self.until_other_than(site, None).await;
            return Ok(());
        };
        let response = tokio::select! {
            response = send(connection, &offer) => response?,
            () = self.until_other_than(site, Some(&offer)) => return Ok(()),
        };
        match response {
            Response::Settings(report) if Some(&report) != offer.known.as_ref() => {
                self.report(site, report).await
            }
            Response::Failed(why) if why == NOT_UNDERSTOOD => {
                let mut report = SettingsReport::default();
                if offer.settings != SiteSettings::default() {
                    report = with_failure(report, "its agent takes no settings from the hub: update it");
                }
                if Some(&report) != offer.known.as_ref() {
                    return self.report(site, report).await;
                }
                // An updated agent comes with a new connection.
                self.until_other_than(site, Some(&offer)).await;
                Ok(())
            }
            Response::Failed(why) => {
                let report = with_failure(offer.known.clone().unwrap_or_default(), &why);
                if Some(&report) != offer.known.as_ref() {
                    self.report(site, report).await?;
                }
                bail!(why)
            }
            _ => bail!("the site gave an unexpected answer"),
        }
    }

    async fn report(&self, site: &SiteId, report: SettingsReport) -> anyhow::Result<()> {
        // A new site is registered after its first connection.
        let mut entries = self.mirrors.log.follow();
        while entries.latest().await.is_some_and(|applied| applied.state.site(site).is_none()) {}
        self.mirrors.throttle(site, serde_json::to_vec(&report)?.len()).await;
        let (log, before) = (&self.mirrors.log, offer(&self.mirrors.log, site));
        if before.as_ref().is_some_and(|offer| offer.known.as_ref() == Some(&report)) {
            return Ok(());
        }
        let command = FleetCommand::Report { site: site.clone(), report };
        log.propose(ControlCommand::Fleet(Box::new(command))).await?.outcome?;
        Ok(tokio::time::timeout(APPLY_TIMEOUT, self.until_other_than(site, before.as_ref())).await?)
    }

    async fn until_other_than(&self, site: &SiteId, known: Option<&SettingsOffer>) {
        let mut changes = self.changes.subscribe();
        while offer(&self.mirrors.log, site).as_ref() == known {
            let _ = changes.changed().await; // never fails: the sender exists
        }
    }
}

/// A site of an earlier release refuses settings that it doesn't know. It gets the others, and its report says so.
async fn send(connection: &Connection, offer: &SettingsOffer) -> anyhow::Result<Response> {
    offer_until_understood(offer.clone(), |offer| async move {
        anyhow::Ok(call(connection, &Request::Settings(Box::new(offer))).await?)
    })
    .await
}

async fn offer_until_understood<F: Future<Output = anyhow::Result<Response>>>(
    mut offer: SettingsOffer,
    ask: impl Fn(SettingsOffer) -> F,
) -> anyhow::Result<Response> {
    let mut left_out: Vec<(&str, String)> = Vec::new();
    loop {
        let (response, tuning) = (ask(offer.clone()).await?, offer.settings.tuning_keys());
        if let Response::Settings(report) = response {
            let report = left_out.iter().fold(report, |report, (key, why)| with_exception(report, key, why));
            return Ok(Response::Settings(report));
        } else if response.is_not_understood()
            && let Some(is_on) = offer.settings.encrypt.take()
        {
            left_out.extend(is_on.then(|| ("encrypt", "its agent can't encrypt: update it".to_owned())));
        } else if response.is_not_understood() && !SiteHours::of(&offer.settings).is_unstated() {
            left_out.push((
                "hours",
                "its agent knows no hours of recording, and records always: update it".to_owned(),
            ));
            offer.settings = offer.settings.without_hours();
        } else if response.is_not_understood() && !tuning.is_empty() {
            left_out
                .push((TUNING_KEYS, format!("its agent is too old for {}: update it", tuning.join(", "))));
            offer.settings = offer.settings.without_tuning();
        } else if response.is_not_understood() && offer.settings.uses_events() {
            left_out.push((EVENT_KEYS, NO_EVENTS.to_owned()));
            offer.settings = offer.settings.without_events();
        } else {
            return Ok(response);
        }
        // The site compares its own report with this one.
        if let Some(known) = &mut offer.known {
            known.exceptions.retain(|one| left_out.iter().all(|(key, _)| one.key != *key));
        }
    }
}

/// For before a camera is delivered, whose footage may have to stay at the site from its first frame on.
pub(super) async fn send_ahead(
    log: &ControlLog,
    site: &SiteId,
    connection: &Connection,
) -> anyhow::Result<()> {
    let Some(offer) = offer(log, site) else { return Ok(()) };
    // Without a known report the site answers at once.
    match send(connection, &SettingsOffer { known: None, ..offer }).await? {
        Response::Failed(why) if why != NOT_UNDERSTOOD => bail!(why),
        _ => Ok(()),
    }
}

pub(super) fn keeps_footage_at_site(log: &ControlLog, site: &SiteId) -> bool {
    offer(log, site)
        .is_some_and(|offer| has_never(&offer.settings) || offer.inherited.as_ref().is_some_and(has_never))
}

/// `None` for a site that has never had settings.
fn offer(log: &ControlLog, site: &SiteId) -> Option<SettingsOffer> {
    let state = log.state();
    let known = state.fleet().report(site).cloned();
    let set = state.fleet().site_settings(site).map(|(revision, settings)| (revision, settings.clone()));
    // A log that was restored, or went back, may be older than the site's first settings.
    let may_have_some = known.is_some() || state.generation().count > 0 && state.format() >= LogFormat::FLEET;
    let (revision, mut settings) = set.or_else(|| may_have_some.then(Default::default))?;
    let unpermitted = state.kept_at_site(site).map(|kept| {
        let asked = SiteKeep::of(&settings);
        kept.set_in(&mut settings);
        asked
    });
    Some(SettingsOffer {
        revision,
        settings,
        known,
        inherited: inherited_locks(state.fleet(), site),
        is_only_retention_unpermitted: unpermitted.is_some() && !state.do_hours_wait(site),
        unpermitted,
    })
}

fn with_failure(report: SettingsReport, why: &str) -> SettingsReport {
    with_exception(report, ALL_KEYS, why)
}

fn with_exception(mut report: SettingsReport, key: &str, why: &str) -> SettingsReport {
    report.exceptions.retain(|one| one.key != key);
    report.exceptions.truncate(EXCEPTIONS_MAX - 1);
    let (key, reason) = (key.to_owned(), ExceptionReason::Invalid);
    report.exceptions.push(SettingException { key, reason, message: excerpt(why), due_us: None });
    report
}

#[cfg(test)]
mod tests {
    use parking_lot::Mutex;
    use serde_json::json;

    use super::*;

    #[tokio::test]
    async fn an_earlier_site_gets_what_it_knows_and_its_report_names_the_rest() {
        let settings = json!({
            "footage": { "keep_days_max": 9, "motion": true, "card": false },
            "cameras": { "a": { "motion_sensitivity": "high" } },
        });
        let settings: SiteSettings = serde_json::from_value(settings).unwrap();
        let too_old = "its agent is too old for motion_sensitivity, card: update it";
        for (unknown, motion, expected) in [
            (vec![], Some(true), vec![]),
            (vec!["card", "motion_sensitivity"], Some(true), vec![too_old]),
            (vec!["card", "motion"], None, vec![too_old, NO_EVENTS]),
        ] {
            let (taken, mut known) = (Mutex::new(None), None);
            let site = |offer: SettingsOffer| {
                let text = serde_json::to_string(&offer.settings).unwrap();
                *taken.lock() = Some(offer);
                std::future::ready(anyhow::Ok(match unknown.iter().any(|key| text.contains(key)) {
                    true => Response::Failed(NOT_UNDERSTOOD.to_owned()),
                    false => Response::Settings(SettingsReport::default()),
                }))
            };
            for _ in 0..2 {
                let offer = SettingsOffer {
                    revision: 1,
                    settings: settings.clone(),
                    known,
                    inherited: None,
                    unpermitted: None,
                    is_only_retention_unpermitted: false,
                };
                let Response::Settings(report) = offer_until_understood(offer, &site).await.unwrap() else {
                    panic!("a site without {unknown:?} has taken nothing");
                };
                let messages: Vec<_> = report.exceptions.iter().map(|one| one.message.as_str()).collect();
                assert_eq!(messages, expected);
                known = Some(report);
            }
            let taken = taken.lock().take().unwrap();
            let footage = taken.settings.footage;
            assert_eq!((footage.keep_days_max, footage.motion), (settings.footage.keep_days_max, motion));
            assert_eq!(taken.known, Some(SettingsReport::default()), "else the site would never wait");
        }
    }
}
