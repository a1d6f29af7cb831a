//! Takes the site's settings from the hub, and lets the time pass that a shorter retention has to wait.

use std::sync::Arc;
use std::time::Duration;

use provision::messages::{Response, SettingsOffer};
use service::workers::Worker;

use super::store::CameraStore;
use crate::hub_settings::for_hub;

const TICK: Duration = Duration::from_secs(1);

/// Returns once the site's report differs from the one that the hub knows.
pub(super) async fn answer(store: Arc<CameraStore>, offer: SettingsOffer) -> Response {
    // New settings may have values that the version before can't read.
    service::trial::over().await;
    let (known, mut reports) = (offer.known.clone(), store.settings.reports());
    let taken = tokio::task::spawn_blocking(move || store.take_settings(&offer)).await;
    if let Err(error) = taken.map_err(std::io::Error::other).flatten() {
        return Response::Failed(format!("the site can't save its settings: {error}"));
    }
    loop {
        let report = reports.borrow_and_update().clone().map(for_hub);
        if let Some(report) = report.filter(|report| Some(report) != known.as_ref()) {
            return Response::Settings(report);
        }
        if reports.changed().await.is_err() {
            return Response::Ok;
        }
    }
}

/// Counts the time for which a shorter retention from the hub has waited. It never returns.
pub(crate) async fn count_time(store: Arc<CameraStore>, worker: &Worker) {
    let mut reports = store.settings.reports();
    loop {
        while !store.settings.is_waiting() {
            let _ = reports.changed().await; // never fails: the sender exists
        }
        worker.rest(TICK).await;
        let store = store.clone();
        worker.blocking(move || store.count_time()).await;
    }
}
