//! The tasks that run a replication session over a connection.
//!
//! They pass events to the session (messages, recorded parts, commits) and perform its outputs. When one of them ends, the
//! connection is closed.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use quinn::ConnectionError;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use wire::dial::PathIndex;
use wire::session::site::{SiteSession, SiteSessionLimits};
use wire::transport::explain;
use wire::{frame, proto};

use super::backlog::{self, Job, Lane};
use super::context::{SenderContext, SessionHooks, priority};
use super::source::{RecorderKind, ReplicationSource};
use super::{control, line_probe, line_watch, live, previews, receipts, repair, restore};
use crate::restorer::{RestoreSettings, Restorer};

/// How long the hub may take after the handshake to report what it has; enough for slow links.
const HAVE_TIMEOUT: Duration = Duration::from_secs(60);
/// The wait goes on while so much travels in that time, since the lists of a thin line's holes can have many megabytes.
const HAVE_PROGRESS_BYTES: u64 = 2 << 20;

/// A running replication session.
pub struct ReplicationSession {
    pub shared: Arc<SenderContext>,
    /// The session's tasks. The caller may add others for the same connection.
    pub tasks: JoinSet<anyhow::Result<()>>,
    cancel: CancellationToken,
}

impl ReplicationSession {
    /// Sends the hello message and starts the tasks. After `cancel` the session says goodbye and ends.
    pub async fn start(
        (side, source): (Arc<dyn SessionHooks>, ReplicationSource),
        (path, connection): (PathIndex, quinn::Connection),
        hello: proto::Hello,
        cancel: &CancellationToken,
    ) -> anyhow::Result<Self> {
        let (send, receive) = connection.open_bi().await.context("open control stream")?;
        send.set_priority(priority::CONTROL).context("set priority")?;
        // Subscribe before listing the ledgers: a commit in between is reported twice, which is harmless.
        let events = source.archive.events();
        let (open, parts) = source.live.tap();
        let owed = source.replication.owed().entries.clone();
        let session =
            SiteSession::owing(hello, source.ledger_summaries(), owed, SiteSessionLimits::default());
        let shared = Arc::new(SenderContext::new((side, source), (path, connection), session));
        // Each connection checks the ledgers again, since the hub's archive may have been replaced.
        shared.source.status.update(|state| state.quarantined.clear());
        shared.source.status.forget_received();
        shared.line().reconnect();
        let is_thin = shared.line().is_thin();
        shared.session.lock().set_thin(is_thin);
        let (jobs, waiting) = mpsc::channel::<Job>(2 * SiteSessionLimits::default().backlog_jobs);
        let (new_queues, ledgers) = mpsc::channel(64);
        let mut tasks = JoinSet::new();
        tasks.spawn(control::read(shared.clone(), frame::Reader::new(receive, frame::CONTROL_BYTES_MAX)));
        tasks.spawn(control::write(shared.clone(), send, jobs, cancel.clone()));
        tasks.spawn(live::watch_archive(shared.clone(), events, open, parts, new_queues));
        tasks.spawn(live::run_senders(shared.clone(), ledgers));
        tasks.spawn(previews::run(shared.clone()));
        tasks.spawn(receipts::fetch(shared.clone()));
        tasks.spawn(check_progress(shared.clone()));
        tasks.spawn(line_watch::follow(shared.clone()));
        if shared.source.recorder == RecorderKind::Own {
            tasks.spawn(line_probe::run(shared.clone()));
        }
        let lanes = [Lane::Requested, Lane::Other].map(|lane| {
            let (planned, parts) = mpsc::channel(1);
            tasks.spawn(backlog::send_parts(shared.clone(), lane, parts));
            planned
        });
        tasks.spawn(backlog::split_jobs(shared.clone(), waiting, lanes));
        Ok(Self { shared, tasks, cancel: cancel.clone() })
    }

    /// Also restores over this connection what the hub has and the site has lost.
    pub fn restore(&mut self, settings: RestoreSettings) {
        let restorer = Restorer {
            shared: self.shared.clone(),
            settings: Arc::new(settings),
            partner_copies: Arc::default(),
        };
        self.tasks.spawn(repair::run(restorer.clone()));
        self.tasks.spawn(restore::run(restorer));
    }

    /// Waits until a task ends or the connection is closed.
    pub async fn wait(&mut self) -> anyhow::Result<()> {
        tokio::select! {
            ended = self.tasks.join_next() => match ended {
                Some(Ok(result)) => result,
                Some(Err(panic)) => Err(anyhow::Error::new(panic).context("a task of the connection panicked")),
                None => Ok(()),
            },
            error = self.shared.connection.closed() => Err(anyhow::anyhow!(explain(&error))),
        }
    }

    /// Closes the connection. Returns `Ok` if the session was cancelled and has said goodbye; otherwise the error, and the
    /// reason with which the hub has closed the connection.
    pub async fn close(
        mut self,
        ended: anyhow::Result<()>,
    ) -> Result<(), (anyhow::Error, Option<ConnectionError>)> {
        let connection = &self.shared.connection;
        let reason = connection.close_reason();
        self.shared.lag().clear_in_flight();
        connection.close(0u32.into(), b"");
        self.tasks.shutdown().await;
        self.shared.source.status.forget_received();
        let error = match (ended, &reason) {
            (Ok(()), _) if self.cancel.is_cancelled() => return Ok(()),
            (Ok(()), _) => anyhow::anyhow!("the hub closed the connection"),
            // The hub's reason is more specific than "stream closed".
            (
                Err(error),
                Some(reason @ (ConnectionError::ApplicationClosed(_) | ConnectionError::LocallyClosed)),
            ) => error.context(explain(reason)),
            // The errors of individual streams are only a consequence.
            (Err(_), Some(reason)) => anyhow::anyhow!(explain(reason)),
            (Err(error), None) => error,
        };
        Err((error, reason))
    }
}

/// Ends the connection if the hub doesn't report what it has.
async fn check_progress(shared: Arc<SenderContext>) -> anyhow::Result<()> {
    let carried = || {
        let stats = shared.connection.stats();
        stats.udp_rx.bytes + stats.udp_tx.bytes
    };
    while shared.running_since.get().is_none() {
        let before = carried();
        tokio::time::sleep(HAVE_TIMEOUT).await;
        if shared.running_since.get().is_none() && carried() - before < HAVE_PROGRESS_BYTES {
            anyhow::bail!("the hub didn't report what it has within {} s", HAVE_TIMEOUT.as_secs());
        }
    }
    std::future::pending().await
}
