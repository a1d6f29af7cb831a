//! The detectors of the cameras that one site's machine records for another site.

use std::collections::BTreeMap;

use api::events::DetectorStatus;
use wire::proto::{ColocatedSiteReport, RecordingState};

/// By camera, of those whose pictures arrive.
pub(super) type ColocatedDetectors = BTreeMap<String, Vec<DetectorStatus>>;

pub(super) fn of(report: &ColocatedSiteReport) -> ColocatedDetectors {
    let cameras = report.cameras.iter().filter_map(|camera| {
        let recorder =
            camera.recorder.as_ref().filter(|recorder| recorder.state() == RecordingState::Recording)?;
        Some((camera.id.clone(), DetectorStatus::all_from_proto(&recorder.findings.as_ref()?.detectors)))
    });
    cameras.collect()
}
