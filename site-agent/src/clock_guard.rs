//! Runs the site's clock guard, whose only witness is the hub.

use std::path::Path;
use std::sync::Arc;

use service::clock::{ClockWatch, HubClock, LOOK_EVERY};
use service::workers::Workers;
use wire::clock::guard::ClockReading;
use wire::clock::witnesses::{HubOpinion, Witnesses};

/// Returns after the first look, so that retention has a time from its first step on.
pub(crate) fn start(archive: &Path, hub: Option<Arc<HubClock>>, workers: &Workers) {
    let mut watch = look(ClockWatch::open(archive, None, &ClockReading::corrected()), None);
    workers.spawn_until_shutdown("clock guard", |_| async move {
        loop {
            tokio::time::sleep(LOOK_EVERY).await;
            let hub = hub.clone();
            let Ok(next) = tokio::task::spawn_blocking(move || look(watch, hub.as_deref())).await else {
                return;
            };
            watch = next;
        }
    });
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
