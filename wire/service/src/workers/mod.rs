//! Background workers: services that run as long as their daemon, such as retention. `holdfast status --workers` lists
//! them.
//!
//! A worker that panics, or ends although nobody has stopped it, is logged and listed as failed. A job, such as one of
//! [`Workers::keep_running`], is then started again, and so is a thread. Any other worker is dead, and the daemon restarts
//! for it ([`Workers::restart_for_dead_workers`]).
//!
//! Whoever starts a worker keeps its [`Task`] or [`Thread`] and stops it when its turn comes, since others may depend on
//! it until then.

mod daemon_restart;
mod jobs;
#[cfg(test)]
mod tests;

use std::any::Any;
use std::fmt::Display;
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use api::status::{Worker as Status, WorkerError, WorkerState};
use futures::FutureExt;
use futures::future::BoxFuture;
use parking_lot::{Mutex, MutexGuard};
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use daemon_restart::DaemonRestart;

const ENDED_UNEXPECTEDLY: &str = "ended unexpectedly";

/// The workers of a daemon. Clones share the list.
#[derive(Clone, Debug, Default)]
pub struct Workers {
    /// Cancelled when the daemon shuts down. From then on every worker may end.
    shutdown: CancellationToken,
    all: Arc<Mutex<Vec<Worker>>>,
    restart: Arc<DaemonRestart>,
}

/// An entry of the list, in which a worker reports what it is doing. The default is an entry that isn't listed.
#[derive(Clone, Debug, Default)]
pub struct Worker(Arc<Inner>);

#[derive(Debug, Default)]
struct Inner {
    stop: CancellationToken,
    shutdown: CancellationToken,
    status: Mutex<Status>,
    record: Mutex<jobs::Record>,
    restart: Arc<DaemonRestart>,
}

impl Workers {
    /// `shutdown` is cancelled when the daemon shuts down.
    pub fn new(shutdown: CancellationToken) -> Self {
        Self { shutdown, ..Self::default() }
    }

    /// Cancelled when the daemon shuts down.
    pub fn shutdown_token(&self) -> CancellationToken {
        self.shutdown.clone()
    }

    /// Starts a task that can be interrupted wherever it waits.
    pub fn spawn<F>(&self, name: impl Into<String>, run: impl FnOnce(Worker) -> F) -> Task
    where
        F: Future<Output = ()> + Send + 'static,
    {
        let worker = self.add(name);
        let task = worker.start(Box::pin(run(worker.clone())), worker.stop_token());
        Task { worker, task }
    }

    /// Starts a task that ends by itself once [`Worker::stop_token`] is cancelled.
    pub fn spawn_graceful<F>(&self, name: impl Into<String>, run: impl FnOnce(Worker) -> F) -> Task
    where
        F: Future<Output = ()> + Send + 'static,
    {
        let worker = self.add(name);
        let task = worker.start(Box::pin(run(worker.clone())), CancellationToken::new());
        Task { worker, task }
    }

    /// Like [`spawn`](Self::spawn), for a task that ends when its job is done.
    pub fn spawn_job<F>(&self, name: impl Into<String>, run: impl FnOnce(Worker) -> F) -> Task
    where
        F: Future<Output = ()> + Send + 'static,
    {
        self.spawn(name, |worker| {
            let stop = worker.stop_token();
            run(worker).map(move |()| stop.cancel())
        })
    }

    /// Starts a task that is interrupted as soon as the daemon shuts down.
    pub fn spawn_until_shutdown<F>(&self, name: impl Into<String>, run: impl FnOnce(Worker) -> F)
    where
        F: Future<Output = ()> + Send + 'static,
    {
        let worker = self.add(name);
        worker.start(Box::pin(run(worker.clone())), self.shutdown.clone());
    }

    /// Starts a thread. `stop` makes `run` return. If it panics or returns before that, it is called again.
    pub fn spawn_thread(
        &self,
        name: &str,
        run: impl FnMut(&Worker) + Send + 'static,
        stop: impl Fn() + Send + Sync + 'static,
    ) -> io::Result<Thread> {
        let worker = self.add(name);
        let running = worker.clone();
        let thread = std::thread::Builder::new().name(name.to_owned());
        let thread = thread.spawn(move || jobs::supervise_thread(run, &running))?;
        Ok(Thread { worker, stop: Box::new(stop), thread: Some(thread) })
    }

    /// Lists a worker, which then has to be run by [`Worker::run_blocking`]. It replaces an earlier one with this name.
    pub fn add(&self, name: impl Into<String>) -> Worker {
        let status = Status { name: name.into(), since_us: wire::clock::wall(), ..Status::default() };
        let mut all = self.all.lock();
        all.retain(|other| other.status().name != status.name);
        let worker = Worker(Arc::new(Inner {
            stop: CancellationToken::new(),
            shutdown: self.shutdown.clone(),
            status: Mutex::new(status),
            record: Mutex::default(),
            restart: self.restart.clone(),
        }));
        all.push(worker.clone());
        worker
    }

    /// In the order in which they were started.
    pub fn list(&self) -> Vec<Status> {
        self.all.lock().iter().map(Worker::listed).collect()
    }
}

impl Worker {
    /// It has what it was waiting for.
    pub fn set_running(&self) {
        self.set_state(WorkerState::Running, None);
    }

    pub fn set_waiting(&self, waiting_for: impl Into<String>) {
        self.set_state(WorkerState::Waiting, Some(waiting_for.into()));
    }

    /// Records an error after which the worker continues. Doesn't log it.
    pub fn record_error(&self, error: impl Display) {
        let last = WorkerError { at_us: wire::clock::wall(), message: error.to_string() };
        self.status().last_error = Some(last);
    }

    /// Logs and records an error after which the worker ends.
    pub fn fail(&self, error: impl Display) {
        tracing::error!(worker = self.name(), %error, "a background worker has failed");
        self.record_error(error);
        self.set_state(WorkerState::Failed, None);
    }

    /// Cancelled when the worker is to end.
    pub fn stop_token(&self) -> CancellationToken {
        self.0.stop.clone()
    }

    /// Runs a worker on the current thread.
    pub fn run_blocking(&self, work: impl FnOnce()) {
        self.ended(catch_unwind(AssertUnwindSafe(work)));
    }

    /// Takes a box, so that all workers are one kind of task.
    fn start(&self, work: BoxFuture<'static, ()>, interrupt: CancellationToken) -> JoinHandle<()> {
        let (worker, work) = (self.clone(), interrupt.run_until_cancelled_owned(work).map(drop));
        tokio::spawn(async move { worker.ended(AssertUnwindSafe(work).catch_unwind().await) })
    }

    fn name(&self) -> String {
        self.status().name.clone()
    }

    fn listed(&self) -> Status {
        let own = self.status().clone();
        self.0.record.lock().correct(own)
    }

    fn may_end(&self) -> bool {
        self.0.stop.is_cancelled() || self.0.shutdown.is_cancelled()
    }

    fn ended(&self, ended: std::thread::Result<()>) {
        let has_failed = self.status().state == WorkerState::Failed;
        match ended {
            Err(panic) => self.die(describe_panic(&*panic)),
            Ok(()) if has_failed => self.ask_for_daemon_restart(),
            Ok(()) if self.may_end() => self.set_state(WorkerState::Stopped, None),
            Ok(()) => self.die(ENDED_UNEXPECTEDLY),
        }
    }

    fn set_state(&self, state: WorkerState, waiting_for: Option<String>) {
        let mut status = self.status();
        if status.state != state {
            (status.state, status.since_us) = (state, wire::clock::wall());
        }
        status.waiting_for = waiting_for;
    }

    fn status(&self) -> MutexGuard<'_, Status> {
        self.0.status.lock()
    }
}

fn describe_panic(panic: &(dyn Any + Send)) -> String {
    let text = panic.downcast_ref::<String>().map(String::as_str);
    let text = text.or_else(|| panic.downcast_ref::<&str>().copied());
    format!("panicked: {}", text.unwrap_or("no message"))
}

/// A worker that is a task. Dropping this stops it, without waiting until it has ended.
#[must_use]
#[derive(Debug)]
pub struct Task {
    worker: Worker,
    task: JoinHandle<()>,
}

impl Task {
    /// Stops the worker and waits until it has ended.
    pub async fn stop(mut self) {
        self.worker.0.stop.cancel();
        self.ended().await;
    }

    /// Waits until the worker has ended.
    pub async fn ended(&mut self) {
        let _ = (&mut self.task).await; // panics are already reported
    }
}

impl Drop for Task {
    fn drop(&mut self) {
        self.worker.0.stop.cancel();
    }
}

/// A worker that is a thread. Dropping this stops it and waits until it has ended.
#[must_use]
pub struct Thread {
    worker: Worker,
    stop: Box<dyn Fn() + Send + Sync>,
    thread: Option<std::thread::JoinHandle<()>>,
}

impl Drop for Thread {
    fn drop(&mut self) {
        self.worker.0.stop.cancel();
        (self.stop)();
        if let Some(thread) = self.thread.take() {
            thread.thread().unpark(); // it may be pausing after a panic
            let _ = thread.join(); // panics are already reported
        }
    }
}

/// Stops threads one after the other, without blocking the runtime.
pub async fn stop_threads(threads: impl IntoIterator<Item = Thread>) {
    let threads: Vec<_> = threads.into_iter().collect();
    let _ = tokio::task::spawn_blocking(move || drop(threads)).await; // dropping them doesn't panic
}
