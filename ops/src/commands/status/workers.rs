//! The background workers of a daemon.

use api::status::{Worker, WorkerState};

use super::super::table::{Table, Tone, cell, number};
use super::View;

fn state(worker: &Worker) -> String {
    match worker.state {
        WorkerState::Running => "running".to_owned(),
        WorkerState::Waiting => format!("waiting for {}", worker.waiting_for.as_deref().unwrap_or("work")),
        WorkerState::Failed => "FAILED".to_owned(),
        WorkerState::Stopped => "stopped".to_owned(),
    }
}

pub(super) fn describe(workers: &[Worker], view: &View<'_>) -> String {
    let mut table = Table::with_heading(&["WORKER", "STATE", ">FOR", "LAST ERROR"]);
    for worker in workers {
        let error = worker.last_error.as_ref();
        let error = error.map(|error| format!("{} ago: {}", view.age(error.at_us), error.message));
        table.row([
            cell(&worker.name),
            cell(state(worker)).tone(Tone::of(worker.state != WorkerState::Failed)),
            number(view.age(worker.since_us)),
            cell(error.unwrap_or_default()),
        ]);
    }
    table.render(view.colours)
}
