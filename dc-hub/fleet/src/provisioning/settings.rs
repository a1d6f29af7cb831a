//! Delivers a site's settings, and keeps the site's report on them in the control log.

use std::sync::Arc;
use std::time::Duration;

use anyhow::bail;
use catalog::keep::SiteKeep;
use catalog::settings::{ExceptionReason, SettingException, SettingsReport};
use catalog::settings_check::EXCEPTIONS_MAX;
use control_log::ControlLog;
use decide::control::ControlCommand;
use decide::control::fleet::FleetCommand;
use provision::messages::{Request, Response, SettingsOffer};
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

async fn send(connection: &Connection, offer: &SettingsOffer) -> anyhow::Result<Response> {
    call(connection, &Request::Settings(Box::new(offer.clone()))).await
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
        Response::Failed(why) => bail!(why),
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
    let may_have_some = known.is_some() || state.generation().count > 0;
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

fn with_failure(mut report: SettingsReport, why: &str) -> SettingsReport {
    report.exceptions.retain(|one| one.key != ALL_KEYS);
    report.exceptions.truncate(EXCEPTIONS_MAX - 1);
    report.exceptions.push(SettingException {
        key: ALL_KEYS.to_owned(),
        reason: ExceptionReason::Invalid,
        message: excerpt(why),
        due_us: None,
    });
    report
}
