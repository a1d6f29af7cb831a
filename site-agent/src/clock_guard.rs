//! Runs the site's clock guard, whose only witness is the hub.

use std::path::Path;
use std::sync::Arc;

use service::clock::{ClockWatch, HubClock, LOOK_EVERY};
use service::workers::{Worker, Workers};
use wire::clock::guard::ClockReading;
use wire::clock::witnesses::{HubOpinion, Witnesses};

/// Returns after the first look, so that retention has a time from its first step on.
pub(crate) fn start(archive: &Path, hub: Option<Arc<HubClock>>, workers: &Workers) {
    let first = Some(look(open(archive), None));
    workers.keep_running("clock guard", (first, archive.to_owned(), hub), |(first, archive, hub), worker| {
        let watch = first.take().unwrap_or_else(|| open(archive));
        Box::pin(keep_looking(watch, hub.clone(), worker))
    });
}

fn open(archive: &Path) -> ClockWatch {
    ClockWatch::open(archive, None, None, &ClockReading::corrected())
}

async fn keep_looking(mut watch: ClockWatch, hub: Option<Arc<HubClock>>, worker: &Worker) {
    loop {
        worker.rest(LOOK_EVERY).await;
        let hub = hub.clone();
        watch = worker.blocking(move || look(watch, hub.as_deref())).await;
    }
}

fn look(mut watch: ClockWatch, hub: Option<&HubClock>) -> ClockWatch {
    let now = ClockReading::corrected();
    let opinion = match wire::clock::setting::unchecked_boot() {
        Some(_) => HubOpinion::NotHeard,
        None => hub.map_or(HubOpinion::None, |hub| hub.opinion(&now)),
    };
    let _ = watch.look(&now, Witnesses::Hub(opinion)); // it publishes the result
    watch
}
