//! The cameras' metrics.

use std::collections::BTreeMap;

use decide::recording::RecordedBy;
use decide::{CameraId, SiteId};
use service::metrics::Encoder;
use wire::UnixMicros;

use super::stored_footage::StoredFootage;
use crate::cameras::{RecordingSnapshot, UnrecordedTime};

pub fn encode(
    snapshot: &RecordingSnapshot,
    unrecorded: &BTreeMap<CameraId, UnrecordedTime>,
    stored: &BTreeMap<(SiteId, String), StoredFootage>,
    metrics: &mut Encoder,
) {
    let cameras = || snapshot.sites.values().flatten();
    metrics
        .gauge(
            "holdfast_camera_recorded",
            "1 while the camera is recorded. The label `by` says by whom: site, standby, nobody or unknown.",
        )
        .values(cameras().map(|(camera, status)| {
            let (value, by) = match &status.recorded_by {
                RecordedBy::Site => (1u32, "site"),
                RecordedBy::Standby(_) => (1, "standby"),
                RecordedBy::Nobody(_) => (0, "nobody"),
                RecordedBy::Unknown(_) => (0, "unknown"),
            };
            ([("site", camera.site()), ("camera", camera.local()), ("by", by)], value)
        }));
    metrics
        .gauge(
            "holdfast_camera_last_recorded_timestamp_seconds",
            "Unix time when footage was last written to a recorder's disk. If that is unknown: since when \
             this node has watched the camera.",
        )
        .values(cameras().map(|(camera, status)| {
            let looked_since = match status.recorded_by {
                RecordedBy::Nobody(_) => status.since,
                _ => snapshot.began,
            };
            let at = snapshot.wall(status.last_durable.unwrap_or(looked_since));
            ([("site", camera.site()), ("camera", camera.local())], seconds(at))
        }));
    metrics
        .counter("holdfast_camera_unrecorded_seconds", "How long the camera was not known to be recorded.")
        .values(unrecorded.iter().flat_map(|(camera, causes)| {
            causes.iter().map(|(cause, time)| {
                let labels = [("site", camera.site()), ("camera", camera.local()), ("cause", *cause)];
                (labels, time.as_secs_f64())
            })
        }));
    metrics
        .gauge(
            "holdfast_camera_newest_held_timestamp_seconds",
            "Unix time of the camera's newest frame stored on this node.",
        )
        .values(stored.iter().filter_map(|((site, camera), stored)| {
            Some(([("site", site.as_str()), ("camera", camera)], seconds(stored.newest?)))
        }));
    metrics.gauge("holdfast_camera_held_bytes", "Bytes of the camera's footage stored on this node.").values(
        stored
            .iter()
            .map(|((site, camera), stored)| ([("site", site.as_str()), ("camera", camera)], stored.bytes)),
    );
}

fn seconds(at: UnixMicros) -> f64 {
    at.0 as f64 / 1e6
}
