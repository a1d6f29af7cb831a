//! The metrics of sites.

use std::collections::BTreeMap;

use service::metrics::Encoder;
use wire::SiteId;

use super::SiteState;

pub fn encode(sites: &BTreeMap<SiteId, SiteState>, metrics: &mut Encoder) {
    let each = |value: fn(&SiteState) -> u64| {
        sites.iter().map(move |(site, state)| ([("site", site.as_str())], value(state)))
    };
    metrics
        .gauge("holdfast_site_connected", "1 while the site is connected.")
        .values(each(|state| state.connected.into()));
    metrics
        .gauge(
            "holdfast_site_unacked_entries",
            "Entries from the site that the hub has not acknowledged yet.",
        )
        .values(each(|state| state.unacked));
    metrics
        .gauge("holdfast_site_twins", "1 while two machines connect with the site's identity.")
        .values(each(|state| state.twins.is_some().into()));
    metrics
        .gauge("holdfast_site_live_lag_p99_ms", "Time until a frame is on disk at the hub, 99th percentile.")
        .values(each(|state| state.live_lag_ms_p99.into()));
    metrics
        .gauge("holdfast_site_restoring_bytes", "Bytes still to be copied back to the site.")
        .values(each(|state| state.restoring.as_ref().map_or(0, |back| back.bytes)));
    metrics
        .counter("holdfast_site_received_bytes", "Bytes received from the site since the start.")
        .values(each(|state| state.bytes_in));
    metrics.gauge("holdfast_clock_offset_seconds", "How far the site's clock is ahead of the hub's.").values(
        sites.iter().filter_map(|(site, state)| {
            Some(([("site", site.as_str())], state.clock_offset_us? as f64 / 1e6))
        }),
    );
}
