//! What one site's machine has last said about the cameras that it records for another site.

use std::collections::BTreeMap;
use std::sync::Arc;

use api::control::ColocatedRecording;
use api::status::StreamFindings;
use recorder::settings::defaults::{CAMERAS_MAX, HOSTS_MAX};
use wire::UnixMicros;
use wire::proto::{ColocatedSiteReport, RecordingState};

/// In one heartbeat: as many for pairs as for `[[host]]` sections.
pub const REPORTS_MAX: usize = 2 * HOSTS_MAX;

#[derive(Debug)]
pub(super) struct ColocatedReport {
    pub(super) recording: ColocatedRecording,
    /// By camera, of those whose pictures arrive.
    pub(super) findings: BTreeMap<String, StreamFindings>,
    /// Only from a partner.
    pub(super) of_partner: Option<Arc<ColocatedSiteReport>>,
}

impl ColocatedReport {
    pub(super) fn of(report: &ColocatedSiteReport, now: UnixMicros) -> Self {
        let recorders =
            report.cameras.iter().filter_map(|camera| Some((&camera.id, camera.recorder.as_ref()?)));
        let recording = recorders.filter(|(_, recorder)| recorder.state() == RecordingState::Recording);
        let durable = recording.clone().map(|(_, recorder)| recorder.last_durable_us);
        let findings =
            recording.filter_map(|(id, recorder)| Some((id.clone(), recorder.findings.as_deref()?.into())));
        Self {
            recording: ColocatedRecording {
                cameras: report.cameras.len(),
                recording: durable.clone().count(),
                last_durable_us: UnixMicros(durable.min().unwrap_or(0)),
                heard_us: now,
                is_partner: report.is_partner,
            },
            findings: findings.collect(),
            of_partner: report.is_partner.then(|| {
                let mut kept = report.clone();
                kept.cameras.truncate(CAMERAS_MAX);
                kept.left_out.truncate(CAMERAS_MAX);
                Arc::new(kept)
            }),
        }
    }
}
