//! Sends the report once a day, from the node that speaks for the hub.
//!
//! A report is marked in the control log after the mail server has taken or refused it for every address. So none is lost when a node dies, and one is
//! repeated only if the node dies, or loses its majority, between the two.

use std::time::Duration;

use access::Caller;
use alert::ReportSettings;
use alert::channel::{Mail, Route};
use alert::dispatch::{Attempt, Step, Waiting};
use anyhow::{Context, anyhow};
use people::alerts::dispatch::{Dispatch, Queue, patiently};
use people::alerts::{Alerts, left_open_of_report};
use serve::FootageSurvey;
use service::workers::{Worker, Workers};
use wire::{TimeRange, UnixMicros};

use super::schedule::{Schedule, retry_after};
use super::{Reporter, Scope, letter};

const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// Until sites and nodes have connected, a node that has just started knows too little.
const SETTLING: Duration = Duration::from_secs(10);

pub(crate) struct ReportMailer {
    pub(crate) reporter: Reporter,
    pub(crate) survey: FootageSurvey,
    pub(crate) alerts: Alerts,
}

struct Sending<'a> {
    settings: &'a ReportSettings,
    mail: &'a Mail,
    route: &'a Route,
    range: TimeRange,
    attempt: Attempt,
}

impl ReportMailer {
    pub(crate) fn start(self, workers: &Workers) {
        workers.keep_running("daily report", self, |mailer, worker| Box::pin(mailer.run(worker)));
    }

    async fn run(&self, worker: &Worker) {
        worker.rest(SETTLING).await;
        let mut dispatch = Dispatch::new(&self.alerts, Queue::Report);
        let (mut failures, mut failed_with, mut failure) = (0u32, None, None);
        // The end of the last report that this node is done with, even if the log doesn't say so yet.
        let mut sent = None;
        // The log takes no mark that is earlier than one from a clock that was ahead.
        let mut marked = None;
        let mut retry_at = wire::clock::now();
        loop {
            self.alerts.set_report_failure(
                failure.clone().or_else(|| dispatch.unlogged().and_then(left_open_of_report)),
            );
            worker.rest(CHECK_INTERVAL).await;
            // What the log doesn't take now is offered again.
            drop(dispatch.save().await);
            let settings = self.alerts.settings();
            let Some((report, mail)) =
                settings.report.as_ref().zip(settings.report_mail()).filter(|_| self.alerts.is_sender())
            else {
                (failures, failure) = (0, None);
                worker.set_running();
                continue;
            };
            let range = self.due(report).filter(|time| marked != Some(time.end));
            let queue =
                Vec::from_iter(range.map(|time| Waiting { id: time.end.0.to_string(), may_linger: true }));
            let route = Route::of_mail("report", &mail);
            let step = dispatch.next(&route, &queue);
            let Some(range) = range else {
                worker.set_waiting("the time of the next report");
                continue;
            };
            // Making a report is work, so this pause comes on top of the mail server's. Mended settings are tried at once.
            if wire::clock::now() < retry_at && failed_with.as_ref() == Some(&settings) {
                continue;
            }
            worker.set_running();
            let is_done = match step {
                _ if sent == Some(range.end) => Ok(true),
                Step::Idle => continue,
                Step::Wait { why, is_stuck } => {
                    failure = is_stuck.then_some(why);
                    continue;
                }
                Step::Close(_) => Ok(true),
                Step::Send(attempt) => {
                    let sending = Sending { settings: report, mail: &mail, route: &route, range, attempt };
                    let is_done = self.deliver(sending, &mut dispatch).await;
                    drop(dispatch.save().await);
                    is_done
                }
            };
            let result = match is_done {
                Ok(true) => {
                    sent = Some(range.end);
                    self.mark(range.end, &mut dispatch).await.map(|()| marked = sent)
                }
                other => other.map(drop),
            };
            match result {
                Ok(()) => (failures, failure) = (0, None),
                Err(error) => {
                    failures = failures.saturating_add(1);
                    retry_at = wire::clock::now() + retry_after(failures);
                    tracing::warn!("the daily report has failed: {error:#}");
                    (failure, failed_with) = (Some(format!("{error:#}")), Some(settings.clone()));
                }
            }
        }
    }

    fn due(&self, settings: &ReportSettings) -> Option<TimeRange> {
        Schedule { at: settings.at, zone: &settings.time_zone }
            .due(self.alerts.last_report(), wire::clock::wall())
    }

    /// Returns whether the report is done with.
    async fn deliver(&self, sending: Sending<'_>, dispatch: &mut Dispatch) -> anyhow::Result<bool> {
        let Sending { settings, mail, route, range, attempt } = sending;
        let scope = Scope { caller: &Caller::local(), only: None, range };
        let report = self.reporter.report(&self.survey, scope).await;
        let report = report.map_err(|error| anyhow!("it can't be made: {error}"))?;
        let letter = letter::write(&report, &settings.time_zone).context("it can't be written")?;
        // Another node may have become the leader meanwhile.
        if !dispatch.take_turn(route).await || self.due(settings) != Some(range) {
            return Ok(false);
        }
        let title = format!("\"{}\"", letter.subject);
        let outcome =
            patiently(mail.send(letter, &attempt.to), |why| self.alerts.set_report_failure(Some(why))).await;
        let is_done = dispatch.note(route, &attempt, &title, outcome.clone());
        match outcome {
            Ok(missed) => {
                if missed.len() < attempt.to.len() {
                    tracing::info!(sites = report.sites.len(), "sent the daily report");
                }
                for (address, error) in missed {
                    tracing::warn!("the daily report hasn't reached {address}: {error}");
                }
            }
            Err(error) if is_done => tracing::error!("set the daily report aside, since {error}"),
            Err(error) => return Err(error.into()),
        }
        Ok(is_done)
    }

    async fn mark(&self, due: UnixMicros, dispatch: &mut Dispatch) -> anyhow::Result<()> {
        let not_yet = "it was sent, but the control log doesn't say so yet";
        dispatch.save().await.context(not_yet)?;
        self.alerts.mark_report(due).await.context(not_yet)
    }
}
