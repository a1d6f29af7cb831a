//! Sends the report once a day, from the node that speaks for the hub.
//!
//! A report is marked in the control log after the mail server has taken it. So none is lost when a node dies, and one is
//! repeated only if the node dies, or loses its majority, between the two.

use std::time::Duration;

use access::Caller;
use alert::ReportSettings;
use anyhow::{Context, anyhow};
use serve::FootageSurvey;
use service::workers::{Worker, Workers};
use wire::UnixMicros;

use super::schedule::{Schedule, retry_after};
use super::{Reporter, Scope, letter};
use crate::alerts::Alerts;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// Until sites and nodes have connected, a node that has just started knows too little.
const SETTLING: Duration = Duration::from_secs(10);

pub(crate) struct ReportMailer {
    pub(crate) reporter: Reporter,
    pub(crate) survey: FootageSurvey,
    pub(crate) alerts: Alerts,
}

impl ReportMailer {
    pub(crate) fn start(self, workers: &Workers) {
        workers.spawn_until_shutdown("daily report", |worker| self.run(worker));
    }

    async fn run(self, worker: Worker) {
        tokio::time::sleep(SETTLING).await;
        let (mut failures, mut failed_with) = (0u32, None);
        // The end of the last report that this node has sent, even if the log doesn't say so yet.
        let mut sent = None;
        // The log takes no mark that is earlier than one from a clock that was ahead.
        let mut marked = None;
        let mut retry_at = wire::clock::now();
        loop {
            tokio::time::sleep(CHECK_INTERVAL).await;
            let settings = self.alerts.settings();
            let Some(report) = settings.report.as_ref().filter(|_| self.alerts.is_sender()) else {
                if std::mem::take(&mut failures) > 0 {
                    self.alerts.set_report_failure(None);
                }
                worker.set_running();
                continue;
            };
            let Some(range) = self.due(report).filter(|(_, to)| marked != Some(*to)) else {
                worker.set_waiting("the time of the next report");
                continue;
            };
            // Mended settings are tried at once.
            if wire::clock::now() < retry_at && failed_with.as_ref() == Some(&settings) {
                continue;
            }
            worker.set_running();
            match self.deliver(report, range, &mut sent).await {
                Ok(()) => {
                    (failures, marked) = (0, sent);
                    self.alerts.set_report_failure(None);
                }
                Err(error) => {
                    failures = failures.saturating_add(1);
                    retry_at = wire::clock::now() + retry_after(failures);
                    tracing::warn!("the daily report has failed: {error:#}");
                    self.alerts.set_report_failure(Some(format!("{error:#}")));
                    failed_with = Some(settings.clone());
                }
            }
        }
    }

    fn due(&self, settings: &ReportSettings) -> Option<(UnixMicros, UnixMicros)> {
        Schedule { at: settings.at, zone: &settings.time_zone }
            .due(self.alerts.last_report(), wire::clock::wall())
    }

    async fn deliver(
        &self,
        settings: &ReportSettings,
        range: (UnixMicros, UnixMicros),
        sent: &mut Option<UnixMicros>,
    ) -> anyhow::Result<()> {
        if *sent != Some(range.1) {
            let mailer = self.alerts.settings().mailer.clone().context("no mail server is configured")?;
            let scope = Scope { caller: &Caller::local(), only: None, range };
            let report = self.reporter.report(&self.survey, scope).await;
            let report = report.map_err(|error| anyhow!("it can't be made: {error}"))?;
            let letter = letter::write(&report, &settings.time_zone).context("it can't be written")?;
            // Another node may have become the leader meanwhile.
            if !self.alerts.is_sender() || self.due(settings) != Some(range) {
                return Ok(());
            }
            mailer.send(&settings.recipients, letter).await.map_err(|error| anyhow!("{error}"))?;
            tracing::info!(sites = report.sites.len(), "sent the daily report");
            *sent = Some(range.1);
        }
        self.alerts.mark_report(range.1).await.context("it was sent, but the control log doesn't say so yet")
    }
}
