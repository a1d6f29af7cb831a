//! Ends a daemon in order, so that its service manager starts it again.
//!
//! That is the remedy for a worker that can't be started again by itself, because it owns a socket, open recordings or state that
//! other parts depend on.

use std::fmt::Display;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use api::status::{Worker as Status, WorkerState};
use tokio_util::sync::CancellationToken;

use super::{Worker, Workers};

/// The state that a daemon's workers share about its restart.
#[derive(Debug, Default)]
pub(super) struct DaemonRestart {
    /// Whether a dead worker leads to a restart.
    is_armed: AtomicBool,
    /// The name of the first worker that has died.
    dead_worker: OnceLock<String>,
    /// Cancelled once that name is set.
    has_dead_worker: CancellationToken,
    /// Why the daemon is ending, if it ends in order to be started again.
    reason: OnceLock<String>,
    /// Whether a person has asked for that.
    is_requested: AtomicBool,
}

impl Workers {
    /// From now on the daemon restarts if a worker is dead, but not before `uptime_min` has passed. So a worker that dies at every
    /// start leaves the others that much time to work, and to report it.
    pub fn restart_for_dead_workers(&self, uptime_min: Duration) {
        self.restart.is_armed.store(true, Ordering::Relaxed);
        let workers = self.clone();
        tokio::spawn(self.shutdown_token().run_until_cancelled_owned(async move {
            tokio::time::sleep(uptime_min).await;
            workers.restart.has_dead_worker.cancelled().await;
            let name = workers.restart.dead_worker.get().map_or("", String::as_str);
            workers.restart_daemon(format!("background worker `{name}` has failed"));
        }));
    }

    /// Shuts the daemon down now. If that gets stuck, systemd's watchdog ends it.
    pub fn restart_daemon(&self, reason: impl Display) {
        tracing::error!("{reason}: exiting so that the service manager restarts the daemon");
        self.restart.reason.get_or_init(|| reason.to_string());
        crate::systemd::stop_feeding_watchdog();
        self.shutdown.cancel();
    }

    /// Like [`Self::restart_daemon`], because a person has asked for it. `delay` lets the answer leave first.
    pub fn restart_on_request(&self, reason: String, delay: Duration) {
        tracing::info!("{reason}");
        self.restart.is_requested.store(true, Ordering::Relaxed);
        self.restart.reason.get_or_init(|| reason);
        crate::systemd::stop_feeding_watchdog();
        let shutdown = self.shutdown.clone();
        tokio::spawn(async move {
            tokio::time::sleep(delay).await;
            shutdown.cancel();
        });
    }

    pub fn is_restart_requested(&self) -> bool {
        self.restart.is_requested.load(Ordering::Relaxed)
    }

    /// Why the daemon is shutting down in order to be started again, if it is.
    pub fn restart_reason(&self) -> Option<&str> {
        self.restart.reason.get().map(String::as_str)
    }

    /// Whether the daemon is shutting down in order to be started again.
    pub fn is_restart_due(&self) -> bool {
        self.restart.reason.get().is_some()
    }

    /// The result of the program, which is an error if it has to be started again.
    pub fn outcome(&self) -> anyhow::Result<()> {
        match self.restart.reason.get() {
            Some(reason) => anyhow::bail!("{reason}: restart this program"),
            None => Ok(()),
        }
    }
}

impl Worker {
    /// Logs and records an error from which this worker recovers only by a restart of the daemon.
    pub fn die(&self, error: impl Display) {
        self.fail(error);
        self.ask_for_daemon_restart();
    }

    /// Does nothing for a worker that was to end anyway.
    pub(super) fn ask_for_daemon_restart(&self) {
        if self.may_end() {
            return;
        }
        let restart = &self.0.restart;
        if restart.is_armed.load(Ordering::Relaxed) {
            self.set_state(WorkerState::Failed, Some(Status::DAEMON_RESTART.to_owned()));
        }
        restart.dead_worker.get_or_init(|| self.name());
        restart.has_dead_worker.cancel();
    }
}

#[cfg(test)]
mod tests {
    use std::future::pending;

    use tokio::time::sleep;

    use super::*;

    const UPTIME_MIN: Duration = Duration::from_secs(120);

    fn daemon() -> Workers {
        let workers = Workers::default();
        workers.restart_for_dead_workers(UPTIME_MIN);
        workers
    }

    #[tokio::test(start_paused = true)]
    async fn a_daemon_that_has_run_for_long_restarts_as_soon_as_a_worker_dies() {
        let workers = daemon();
        sleep(10 * UPTIME_MIN).await;
        let _standbys = workers.spawn_graceful("standbys", |_| async { panic!("out of range") });
        sleep(Duration::from_secs(1)).await;
        assert!(workers.shutdown_token().is_cancelled());
        let error = workers.outcome().unwrap_err().to_string();
        assert_eq!(error, "background worker `standbys` has failed: restart this program");
    }

    #[tokio::test(start_paused = true)]
    async fn a_worker_that_dies_at_the_start_is_reported_before_the_daemon_restarts() {
        let workers = daemon();
        let _server = workers.spawn("HTTP API", |worker| async move { worker.fail("no more files") });
        sleep(UPTIME_MIN - Duration::from_secs(1)).await;
        let status = workers.list().remove(0);
        assert_eq!(status.state, WorkerState::Failed);
        assert_eq!(status.waiting_for.as_deref(), Some(Status::DAEMON_RESTART));
        assert!(!workers.shutdown_token().is_cancelled());
        sleep(Duration::from_secs(2)).await;
        assert!(workers.shutdown_token().is_cancelled() && workers.is_restart_due());
    }

    #[tokio::test(start_paused = true)]
    async fn jobs_that_keep_panicking_and_workers_that_were_to_end_never_restart_the_daemon() {
        let workers = daemon();
        let _uplink =
            workers.keep_running_graceful("uplink", (), |(), _| Box::pin(async { panic!("again") }));
        workers.spawn_job("index rebuild", |_| async {}).ended().await;
        workers.spawn("liveness responder", |_| pending()).stop().await;
        sleep(2 * UPTIME_MIN).await;
        assert_eq!(workers.list()[0].state, WorkerState::Failed);
        assert!(!workers.shutdown_token().is_cancelled() && workers.outcome().is_ok());
    }
}
