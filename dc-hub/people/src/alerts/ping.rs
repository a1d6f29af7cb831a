//! The sign of life for a service outside.

use std::time::{Duration, Instant};

use alert::channel::Route;
use alert::dispatch::Turn;
use service::workers::Worker;

use super::handle::{Alerts, PING_FAILS};

const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Never returns. A node that becomes the sender pings at once.
pub(super) async fn run(alerts: &Alerts, worker: &Worker) {
    // When the last ping left, if it has arrived.
    let mut last: Option<Instant> = None;
    loop {
        worker.rest(POLL_INTERVAL).await;
        let settings = alerts.is_sender().then(|| alerts.settings());
        let Some(ping) = settings.as_ref().and_then(|settings| settings.ping.as_ref()) else {
            last = None;
            alerts.set_failure(PING_FAILS, None);
            continue;
        };
        if last.is_some_and(|at| at.elapsed() < ping.every) {
            continue;
        }
        let route = Route::of_ping(ping);
        let turn = alerts.pacing.lock().take_turn(&route, wire::clock::wall());
        if turn == Turn::Taken {
            let (began, outcome) = (wire::clock::now(), ping.send().await);
            alerts.pacing.lock().note(&route, &route.addresses, &outcome, wire::clock::wall());
            last = outcome.is_ok().then_some(began);
        }
        let why = alerts.pacing.lock().pause(&route, wire::clock::wall()).map(str::to_owned);
        if why.is_some() || last.is_some() {
            alerts.set_failure(PING_FAILS, why);
        }
    }
}
