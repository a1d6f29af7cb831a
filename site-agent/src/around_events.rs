//! Tells the sender whether the cameras that are sent around events have a detector that works.

use std::sync::Arc;

use api::events::DetectorState;
use recorder::recording::virtual_server::StreamStatuses;
use sender::around_events::Detection;
use sender::event_watch::DetectionLookup;
use tokio_util::sync::CancellationToken;
use wire::StreamId;
use wire::proto::RecordingState;

use crate::config::RunningConfig;

/// Detectors that end because the agent shuts down haven't failed.
pub(crate) fn detection(
    config: RunningConfig,
    statuses: Arc<StreamStatuses>,
    shutdown: CancellationToken,
) -> Box<DetectionLookup> {
    Box::new(move |stream: &StreamId| {
        let config = config.now();
        let camera = config.cameras.iter().find(|camera| camera.id == stream.camera());
        let streams = camera.into_iter().flat_map(|camera| &camera.streams);
        let boards = streams.filter_map(|stream| statuses.get(&stream.id));
        let states: Vec<_> = boards
            .flat_map(|status| status.observer.detectors().all())
            .map(|detector| detector.state)
            .collect();
        let is_recorded =
            statuses.get(stream).is_some_and(|status| status.state == RecordingState::Recording);
        let detection = if is_recorded { of_detectors(&states) } else { Detection::NoVideo };
        (!shutdown.is_cancelled()).then_some(detection)
    })
}

fn of_detectors(states: &[DetectorState]) -> Detection {
    if states.contains(&DetectorState::Working) {
        Detection::Works
    } else if !states.is_empty() && states.iter().all(|state| *state == DetectorState::Failing) {
        Detection::Fails
    } else {
        Detection::Starting
    }
}
