//! Delivers a site's settings, and keeps the site's report on them in the control log.

use std::sync::Arc;
use std::time::Duration;

use anyhow::bail;
use catalog::settings::{ExceptionReason, SettingException, SettingsReport, SiteSettings};
use catalog::settings_check::EXCEPTIONS_MAX;
use control_log::ControlLog;
use decide::control::ControlCommand;
use decide::control::fleet::FleetCommand;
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
const NO_EVENTS: &str =
    "its agent knows neither motion nor replicate = \"events\", and sends those streams live: update it";

pub(super) struct SettingsDelivery {
    mirrors: CatalogMirrors,
    /// Unlike the log itself, this wakes the sessions only when the fleet has changed.
    changes: watch::Sender<()>,
}

impl SettingsDelivery {
    pub(super) fn follow(mirrors: CatalogMirrors, workers: &Workers) -> Self {
        let delivery = Self { mirrors, changes: watch::Sender::default() };
        let (mut entries, changes) = (delivery.mirrors.log.follow(), delivery.changes.clone());
        workers.spawn_until_shutdown("site settings", |_| async move {
            let mut known = Arc::default();
            while let Some(applied) = entries.next().await {
                if !Arc::ptr_eq(&known, applied.state.fleet()) {
                    known = applied.state.fleet().clone();
                    changes.send_replace(());
                }
            }
        });
        delivery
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

/// A site from before typed events refuses settings that name them. It gets the others, and its report says so.
async fn send(connection: &Connection, offer: &SettingsOffer) -> anyhow::Result<Response> {
    let response = call(connection, &Request::Settings(Box::new(offer.clone()))).await?;
    if !offer.settings.uses_events() || !matches!(&response, Response::Failed(why) if why == NOT_UNDERSTOOD) {
        return Ok(response);
    }
    let mut known = offer.known.clone();
    known.iter_mut().for_each(|report| report.exceptions.retain(|one| one.key != EVENT_KEYS));
    let earlier = SettingsOffer { settings: offer.settings.without_events(), known, ..offer.clone() };
    Ok(match call(connection, &Request::Settings(Box::new(earlier))).await? {
        Response::Settings(report) => Response::Settings(with_exception(report, EVENT_KEYS, NO_EVENTS)),
        other => other,
    })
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
    let (revision, settings) = set.or_else(|| known.as_ref().map(|_| (0, SiteSettings::default())))?;
    Some(SettingsOffer { revision, settings, known, inherited: inherited_locks(state.fleet(), site) })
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
