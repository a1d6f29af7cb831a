use std::sync::mpsc;

use super::*;

fn listed(workers: &Workers) -> Vec<(String, WorkerState, Option<String>)> {
    let error = |status: &Status| status.last_error.as_ref().map(|error| error.message.clone());
    workers.list().into_iter().map(|status| (status.name.clone(), status.state, error(&status))).collect()
}

#[tokio::test]
async fn a_worker_fails_if_it_panics_or_ends_without_being_stopped() {
    let shutdown = CancellationToken::new();
    let workers = Workers::new(shutdown.clone());
    workers.spawn("retention", |_| async { panic!("index {} out of range", 7) }).ended().await;
    workers.spawn("forecast", |_| async {}).ended().await;
    let gives_up = |worker: Worker| async move { worker.fail("the port is in use") };
    workers.spawn("HTTP API", gives_up).ended().await;
    workers.spawn_graceful("uplink", |worker| worker.stop_token().cancelled_owned()).stop().await;
    workers.spawn("heartbeats", |_| std::future::pending()).stop().await;
    let mut until_shutdown = workers.spawn("drills", |_| shutdown.clone().cancelled_owned());
    shutdown.cancel();
    until_shutdown.ended().await;
    let expected = [
        ("retention", WorkerState::Failed, Some("panicked: index 7 out of range")),
        ("forecast", WorkerState::Failed, Some("ended unexpectedly")),
        ("HTTP API", WorkerState::Failed, Some("the port is in use")),
        ("uplink", WorkerState::Stopped, None),
        ("heartbeats", WorkerState::Stopped, None),
        ("drills", WorkerState::Stopped, None),
    ];
    let expected = expected.map(|(name, state, error)| (name.to_owned(), state, error.map(str::to_owned)));
    assert_eq!(listed(&workers), expected);
}

#[test]
fn a_worker_reports_what_it_waits_for_and_its_last_error() {
    let workers = Workers::default();
    let worker = workers.add("uplink");
    worker.record_error("connection refused");
    worker.set_waiting("the hub");
    let status = workers.list().remove(0);
    assert_eq!((status.state, status.waiting_for.as_deref()), (WorkerState::Waiting, Some("the hub")));
    worker.set_running();
    let status = workers.list().remove(0);
    assert_eq!((status.state, status.waiting_for), (WorkerState::Running, None));
    assert_eq!(status.last_error.unwrap().message, "connection refused");
    workers.add("uplink");
    assert_eq!(
        listed(&workers),
        [("uplink".to_owned(), WorkerState::Running, None)],
        "the new one replaces it"
    );
}

#[test]
fn dropping_a_thread_stops_it_and_a_panic_is_reported() {
    let workers = Workers::default();
    let (stop, stopped) = mpsc::channel();
    let stop = move || stop.send(()).unwrap();
    drop(workers.spawn_thread("scrub", move |_| stopped.recv().unwrap(), stop).unwrap());
    drop(workers.spawn_thread("retention", |_| panic!("no disk"), || {}).unwrap());
    let expected = [
        ("scrub".to_owned(), WorkerState::Stopped, None),
        ("retention".to_owned(), WorkerState::Failed, Some("panicked: no disk".to_owned())),
    ];
    assert_eq!(listed(&workers), expected);
}

#[tokio::test]
async fn a_finished_job_has_not_failed() {
    let workers = Workers::default();
    workers.spawn_job("cluster creation", |_| async {}).ended().await;
    assert_eq!(workers.list()[0].state, WorkerState::Stopped);
}

#[test]
fn a_thread_that_panics_is_started_again_and_listed_as_failed() {
    let workers = Workers::default();
    let (starts, started) = mpsc::channel();
    let run = move |_: &Worker| {
        starts.send(()).unwrap();
        panic!("no disk");
    };
    let _thread = workers.spawn_thread("retention", run, || {}).unwrap();
    assert_eq!(started.iter().take(3).count(), 3);
    let expected = ("retention".to_owned(), WorkerState::Failed, Some("panicked: no disk".to_owned()));
    assert_eq!(listed(&workers), [expected]);
}

#[tokio::test(start_paused = true)]
async fn a_part_that_panics_is_started_again_and_counts_against_its_worker() {
    let workers = Workers::default();
    let mut attempts = 1..;
    let part = || {
        let attempt = attempts.next().unwrap();
        async move {
            assert!(attempt > 2, "too early");
            attempt
        }
    };
    assert_eq!(workers.add("forwarding").retry_panics(part).await, 3);
    let expected = ("forwarding".to_owned(), WorkerState::Failed, Some("panicked: too early".to_owned()));
    assert_eq!(listed(&workers), [expected]);
}

#[tokio::test]
async fn a_job_whose_blocking_step_panics_is_started_again_and_names_the_panic() {
    let workers = Workers::default();
    let (done, mut rounds) = tokio::sync::mpsc::unbounded_channel();
    workers.keep_running("blocking", (0, done), |(starts, done), worker| {
        *starts += 1;
        let start = *starts;
        Box::pin(async move {
            worker.blocking(move || assert!(start > 1, "the first start")).await;
            done.send(start).unwrap();
            std::future::pending().await
        })
    });
    assert_eq!(rounds.recv().await, Some(2));
    assert_eq!(listed(&workers)[0].2.as_deref(), Some("panicked: the first start"));
}
