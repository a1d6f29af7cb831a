//! Jobs: workers that go round and round, and that nothing ends but their stop.
//!
//! A job ends each round with [`Worker::rest`] or [`Worker::rest_until`]. The runner then guarantees:
//!
//! 1. A round that has called [`Worker::retry`] or [`Worker::postpone`] is repeated soon, whatever it would have waited for.
//! 2. A job that has asked to retry in [`FAILURES_MAX`] rounds in a row is listed as failed, until a round succeeds.
//! 3. A job that panics or returns is started again. It is listed as failed until it has run for [`PROBATION`].

use std::fmt::Display;
use std::panic::AssertUnwindSafe;
use std::time::Duration;

use api::status::{Worker as Status, WorkerState};
use futures::FutureExt;
use futures::future::BoxFuture;
use tokio::time::{sleep, timeout};
use wire::UnixMicros;
use wire::backoff::Backoff;

use super::{Task, Worker, Workers, message};

const AFTER_FAILURE: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(10));
/// It doesn't grow, since the job should go on as soon as it can.
const AFTER_POSTPONING: Duration = Duration::from_secs(2);
/// With the pauses between them, 25 s.
const FAILURES_MAX: u32 = 6;
const PROBATION: Duration = Duration::from_secs(60);
const NEXT_ATTEMPT: &str = "its next attempt";

/// How a job has fared lately.
#[derive(Debug, Default)]
pub(super) struct Record {
    round: Outcome,
    last_round: Outcome,
    failures: u32,
    failing_since: Option<UnixMicros>,
    crashed_at: Option<UnixMicros>,
}

/// Of several in one round, the greatest counts.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
enum Outcome {
    #[default]
    Done,
    Postponed(String),
    Failed,
}

impl Record {
    /// Returns the pause after which the round has to be repeated.
    fn end_round(&mut self) -> Option<Duration> {
        self.last_round = std::mem::take(&mut self.round);
        if self.last_round != Outcome::Failed {
            (self.failures, self.failing_since) = (0, None);
            return (self.last_round != Outcome::Done).then_some(AFTER_POSTPONING);
        }
        self.failing_since.get_or_insert_with(wire::clock::wall);
        self.failures = self.failures.saturating_add(1);
        Some(AFTER_FAILURE.after(self.failures - 1))
    }

    /// `own` is what the job says of itself, which can't hide its failures.
    pub(super) fn correct(&self, own: Status) -> Status {
        let failed = self.crashed_at.or(self.failing_since.filter(|_| self.failures >= FAILURES_MAX));
        match (failed, &self.last_round) {
            _ if matches!(own.state, WorkerState::Stopped | WorkerState::Failed) => own,
            (Some(since_us), _) => Status {
                state: WorkerState::Failed,
                since_us,
                waiting_for: Some(NEXT_ATTEMPT.to_owned()),
                ..own
            },
            (None, Outcome::Postponed(why)) => Status {
                state: WorkerState::Waiting,
                waiting_for: Some(format!("{NEXT_ATTEMPT}: {why}")),
                ..own
            },
            (None, _) => own,
        }
    }
}

/// Hides the types of a job, so that the runner and its task are compiled once.
trait Job: Send {
    fn run<'a>(&'a mut self, worker: &'a Worker) -> BoxFuture<'a, ()>;
}

type Run<S> = for<'a> fn(&'a mut S, &'a Worker) -> BoxFuture<'a, ()>;

impl<S: Send> Job for (S, Run<S>) {
    fn run<'a>(&'a mut self, worker: &'a Worker) -> BoxFuture<'a, ()> {
        (self.1)(&mut self.0, worker)
    }
}

impl Workers {
    /// Runs a job until the daemon shuts down. Only `state` outlives a panic.
    pub fn keep_running<S: Send + 'static>(&self, name: &str, state: S, run: Run<S>) {
        self.spawn_until_shutdown(name, |worker| supervise(Box::new((state, run)), worker));
    }

    /// The same until the [`Task`] is dropped.
    pub fn keep_running_as_task<S: Send + 'static>(&self, name: &str, state: S, run: Run<S>) -> Task {
        self.spawn(name, |worker| supervise(Box::new((state, run)), worker))
    }
}

async fn supervise(mut job: Box<dyn Job>, worker: Worker) {
    let mut pauses = AFTER_FAILURE;
    loop {
        let mut running = std::pin::pin!(AssertUnwindSafe(async { job.run(&worker).await }).catch_unwind());
        let ended = match timeout(PROBATION, &mut running).await {
            Ok(ended) => ended,
            Err(_) => {
                (worker.0.record.lock().crashed_at, pauses) = (None, AFTER_FAILURE);
                running.await
            }
        };
        if worker.may_end() {
            return;
        }
        let error = ended.map_or_else(
            |panic| format!("panicked: {}", message(&*panic)),
            |()| "ended unexpectedly".to_owned(),
        );
        tracing::error!(
            worker = worker.name(),
            error,
            "a background worker has failed, and is started again"
        );
        worker.record_error(error);
        worker.0.record.lock().crashed_at.get_or_insert_with(wire::clock::wall);
        sleep(pauses.advance()).await;
    }
}

impl Worker {
    /// This round has failed. Only the first of several failures in a row is logged.
    pub fn retry(&self, error: impl Display) {
        self.note_failure(&format!("{error:#}"));
    }

    fn note_failure(&self, error: &str) {
        self.record_error(error);
        let (name, mut record) = (self.name(), self.0.record.lock());
        if std::mem::replace(&mut record.round, Outcome::Failed) != Outcome::Failed && record.failures == 0 {
            tracing::warn!(worker = name, error, "a background job has failed; trying again");
        }
    }

    /// This round is held up by something that is a problem of its own, such as a missing majority.
    pub fn postpone(&self, why: impl Display) {
        self.note_postponed(format!("{why:#}"));
    }

    fn note_postponed(&self, why: String) {
        tracing::debug!(worker = self.name(), why, "a background job has to wait");
        let round = &mut self.0.record.lock().round;
        *round = round.clone().max(Outcome::Postponed(why));
    }

    /// Ends a round, and waits for the next.
    pub async fn rest(&self, pause: Duration) {
        let again = self.0.record.lock().end_round();
        sleep(again.unwrap_or(pause)).await;
    }

    /// Ends a round, and waits for a change.
    pub async fn rest_until(&self, change: impl Future) {
        let again = self.0.record.lock().end_round();
        match again {
            Some(pause) => sleep(pause).await,
            None => drop(change.await),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::future::pending;

    use tokio::sync::mpsc;

    use super::*;

    /// Each order is one round.
    fn obedient(workers: &Workers) -> mpsc::UnboundedSender<fn(&Worker)> {
        let (orders, queue) = mpsc::unbounded_channel::<fn(&Worker)>();
        workers.keep_running("job", queue, |queue, worker| {
            Box::pin(async move {
                while let Some(round) = queue.recv().await {
                    round(worker);
                    worker.rest(Duration::ZERO).await;
                }
            })
        });
        orders
    }

    async fn after(seconds: u64, workers: &Workers) -> Status {
        sleep(Duration::from_secs(seconds)).await;
        workers.list().remove(0)
    }

    #[tokio::test(start_paused = true)]
    async fn a_job_that_keeps_failing_is_listed_as_failed_until_a_round_succeeds() {
        let workers = Workers::default();
        let orders = obedient(&workers);
        for _ in 0..FAILURES_MAX {
            orders
                .send(|worker| {
                    worker.retry("the disk is full");
                    worker.postpone("no leader");
                    worker.set_running();
                })
                .unwrap();
        }
        let early = after(20, &workers).await;
        assert_eq!(
            (early.state, early.last_error.unwrap().message.as_str()),
            (WorkerState::Running, "the disk is full")
        );
        assert_eq!(after(100, &workers).await.state, WorkerState::Failed);
        orders.send(|_| {}).unwrap();
        assert_eq!(after(1, &workers).await.state, WorkerState::Running);
    }

    #[tokio::test(start_paused = true)]
    async fn a_job_that_panics_goes_on_with_its_state_and_is_listed_as_failed_for_a_minute() {
        let workers = Workers::default();
        let orders = obedient(&workers);
        orders.send(|_| panic!("out of range")).unwrap();
        orders.send(|worker| worker.set_waiting("orders")).unwrap();
        let failed = after(50, &workers).await;
        assert_eq!(
            (failed.state, failed.last_error.unwrap().message.as_str()),
            (WorkerState::Failed, "panicked: out of range")
        );
        assert_eq!(after(20, &workers).await.waiting_for.as_deref(), Some("orders"));
        drop(orders);
        assert_eq!(after(500, &workers).await.state, WorkerState::Failed, "it returns again and again");
        workers.shutdown_token().cancel();
        assert_eq!(after(1, &workers).await.state, WorkerState::Stopped);
    }

    #[tokio::test(start_paused = true)]
    async fn a_postponed_round_is_repeated_without_a_change_and_is_no_failure() {
        let workers = Workers::default();
        workers.keep_running("job", (), |(), worker| {
            Box::pin(async move {
                for round in 0.. {
                    worker.postpone(format!("round {round} has no leader"));
                    worker.rest_until(pending::<()>()).await;
                }
            })
        });
        let status = after(101, &workers).await;
        assert_eq!(status.state, WorkerState::Waiting);
        assert_eq!(status.waiting_for.unwrap(), "its next attempt: round 50 has no leader");
    }
}
