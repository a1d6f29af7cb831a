//! Explains why a camera has no live picture.

use std::sync::Arc;
use std::time::Duration;

use playback::live::tile::{Outage, Outages, Subscription};
use timeline::coverage::cause_name;
use timeline::recorded_periods;
use wire::{ReplicationMode, SiteId, StreamId, TimeRange, UnixMicros};

use crate::context::app::{ApiState, DaemonRole, blocking};

/// How far back the last picture is searched.
const SEARCHED: Duration = Duration::from_secs(24 * 3600);

pub(crate) struct DaemonOutages(pub(crate) Arc<ApiState>);

impl Outages for DaemonOutages {
    async fn explain(&self, camera: Arc<Subscription>, earlier: Option<Outage>) -> Option<Outage> {
        let explained = blocking(&self.0, move |shared| {
            let Subscription { site, streams, .. } = &*camera;
            let since = earlier.map_or_else(|| last_picture(shared, site, streams), |earlier| earlier.since);
            let (cause, detail) = explain(shared, site, streams);
            Ok(Outage { cause, detail, since })
        });
        explained.await.ok()
    }
}

/// The cause for programs, and details for people.
pub(super) fn explain(shared: &ApiState, site: &SiteId, streams: &[StreamId]) -> (String, String) {
    let cameras = &shared.served.cameras;
    let not_recorded = |stream| match cameras.unrecorded(site, stream) {
        Some((_, cause, detail)) => Some((cause, detail)),
        None => cameras.stream_info(site, stream)?.not_recording,
    };
    let is_recording =
        |stream| cameras.stream_info(site, stream).is_some_and(|info| info.state == "recording");
    let stays_at_site = |stream| cameras.replicate(site, stream) != ReplicationMode::Live;
    if let Some((cause, detail)) = streams.iter().find_map(not_recorded) {
        (cause_name(cause), detail)
    } else if let Some(place) = shared.other_nodes.as_ref().and_then(|nodes| nodes.unseen_keeper(site)) {
        ("other_node".to_owned(), format!("this site's pictures arrive {place}"))
    } else if shared.served.role == DaemonRole::Hub && streams.iter().all(stays_at_site) {
        ("not_sent_live".to_owned(), String::new())
    } else if let Some(detail) = cameras.late(site) {
        ("site_unreachable".to_owned(), detail)
    } else if shared.served.role == DaemonRole::Hub && streams.iter().any(is_recording) {
        (
            "waiting".to_owned(),
            "the site is recording it, but its line may have no room for it now".to_owned(),
        )
    } else {
        ("waiting".to_owned(), String::new())
    }
}

/// The end of the latest footage that is here. Reads the index.
fn last_picture(shared: &ApiState, site: &SiteId, streams: &[StreamId]) -> Option<UnixMicros> {
    let now = wire::clock::wall();
    let of_stream = |stream| {
        let recorded =
            recorded_periods(&shared.served.archive, (site, stream), TimeRange::new(now - SEARCHED, now));
        let committed = recorded.ok()?.last().map(|time| time.end);
        shared.served.tails.tails(site, stream).iter().map(|tail| tail.end).chain(committed).max()
    };
    streams.iter().filter_map(of_stream).max()
}
