//! A site's state as the API shows it.

use daemon_status::{DuplicateAgent, ReportedStream, RestoreProgress, SiteLink};

use super::SiteState;

impl From<SiteState> for SiteLink {
    fn from(site: SiteState) -> Self {
        let streams = site.cameras.into_iter().map(|stream| ReportedStream {
            stream: stream.stream,
            state: stream.state.to_owned(),
            last_durable_us: stream.last_durable_us,
            detail: stream.detail,
        });
        let twins = site.twins.map(|twins| {
            twins.map(|twin| DuplicateAgent { origin: twin.origin.to_string(), address: twin.address })
        });
        let restoring = site.restoring.map(|progress| RestoreProgress {
            segments: progress.segments,
            bytes: progress.bytes,
            restored_segments: progress.restored_segments,
            restored_bytes: progress.restored_bytes,
            waits_for: progress.waits_for,
        });
        Self {
            cameras: streams.collect(),
            twins: twins.map(Vec::from),
            restoring,
            connected: site.connected,
            since_us: site.since_us,
            address: site.address,
            detail: site.detail,
            certificate_expires_us: site.certificate_expires_us,
            software: site.software,
            last_beat_us: site.last_beat_us,
            names: site.names,
            unacked: site.unacked,
            live_lag_ms_p50: site.live_lag_ms_p50,
            live_lag_ms_p99: site.live_lag_ms_p99,
            bytes_in: site.bytes_in,
            needs_restore_approval: site.needs_restore_approval,
            clock_offset_us: site.clock_offset_us,
            outlook: site.outlook,
        }
    }
}
