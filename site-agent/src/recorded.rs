//! Reports for each camera whether the site's own recorder is recording it, since when, and if not, why.

use std::time::Duration;

use api::status::{CameraRecording, RecorderKind, SiteRecording};
use serve::StreamInfo;
use wire::UnixMicros;
use wire::proto::{GapCause, RecordingState};

use crate::config::SiteConfig;
use recorder::recording::virtual_server::{StreamStatus, StreamStatuses};
use recorder::settings::Camera;

/// A camera counts as not recorded if no new footage has reached the disk for this long, or for three fragments if those are longer.
const STALLED_AFTER: Duration = Duration::from_secs(5);

/// The status of all cameras, in the same format as at the hub.
pub(crate) fn status(config: &SiteConfig, statuses: &StreamStatuses, now: UnixMicros) -> SiteRecording {
    let patience = patience(config);
    let camera = |camera: &Camera| {
        let main = camera.streams.first().map(|stream| &stream.id);
        let status = main.and_then(|main| statuses.get(main)).unwrap_or_default();
        CameraRecording {
            stream: main.map(ToString::to_string),
            ..camera_shown(&camera.id, &status, patience, now)
        }
    };
    SiteRecording { cameras: config.cameras.iter().map(camera).collect(), ..SiteRecording::default() }
}

pub(crate) fn is_recorded(config: &SiteConfig, status: &StreamStatus, now: UnixMicros) -> bool {
    cause(status, patience(config), now).is_none()
}

fn patience(config: &SiteConfig) -> Duration {
    STALLED_AFTER.max(3 * config.archive.fragment)
}

pub(crate) fn stream_info(stream: wire::StreamId, status: &StreamStatus) -> StreamInfo {
    let not_recording = match status.state {
        RecordingState::NotScheduled => Some((GapCause::NotScheduled, status.detail.clone())),
        RecordingState::Down => Some((GapCause::CameraDown, status.detail.clone())),
        RecordingState::Refused => Some((GapCause::CameraRefused, status.detail.clone())),
        RecordingState::DiskFull => Some((GapCause::DiskFull, status.detail.clone())),
        RecordingState::DiskFailed => Some((GapCause::DiskFailed, status.detail.clone())),
        _ => None,
    };
    StreamInfo {
        stream,
        state: status.state_name().to_owned(),
        detail: status.detail.clone(),
        not_recording,
        findings: status.observer.findings(),
    }
}

fn camera_shown(id: &str, status: &StreamStatus, patience: Duration, now: UnixMicros) -> CameraRecording {
    let cause = cause(status, patience, now);
    CameraRecording {
        id: id.to_owned(),
        stream: None,
        recorded_now: Some(cause.is_none()),
        by: cause.is_none().then_some(RecorderKind::Site),
        host: None,
        since_us: cause.and(status.last_durable_us).unwrap_or(status.since_us),
        last_recorded_us: status.last_durable_us,
        cause: cause.map(|(word, _)| word.to_owned()),
        detail: cause.map(|(_, what)| match status.detail.as_str() {
            "" => what.to_owned(),
            detail => format!("{what} ({detail})"),
        }),
    }
}

/// Why nothing is being recorded, as code and explanation, with the same texts as at the hub. `None` if the camera is being recorded.
fn cause(status: &StreamStatus, patience: Duration, now: UnixMicros) -> Option<(&'static str, &'static str)> {
    let is_new = |at: UnixMicros| now.since(at) < patience;
    Some(match status.state {
        RecordingState::Recording if status.last_durable_us.is_some_and(is_new) => return None,
        RecordingState::Recording => ("stalled", "no new footage is being recorded"),
        RecordingState::Connecting => ("connecting", "the recorder is connecting to the camera"),
        RecordingState::Down => ("camera_down", "the camera does not answer, or gives no video"),
        RecordingState::Refused => ("camera_refused", "the camera refuses the recorder"),
        RecordingState::DiskFull => ("disk_full", "the disk is full"),
        RecordingState::DiskFailed => ("disk_failed", "the disk fails"),
        RecordingState::Unspecified | RecordingState::NotScheduled => {
            ("not_scheduled", "it is not scheduled to be recorded")
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: UnixMicros = UnixMicros(1_700_000_000_000_000);

    fn ago(seconds: u64) -> UnixMicros {
        NOW - Duration::from_secs(seconds)
    }

    #[test]
    fn only_footage_on_disk_counts_as_recorded() {
        let of = |state, durable, detail: &str| {
            let status = StreamStatus {
                state,
                last_durable_us: durable,
                since_us: ago(60),
                detail: detail.to_owned(),
                ..StreamStatus::default()
            };
            let shown = camera_shown("till-1", &status, STALLED_AFTER, NOW);
            (shown.recorded_now, shown.cause, shown.since_us)
        };
        use RecordingState::{Connecting, DiskFull, Recording, Refused};
        assert_eq!(of(Recording, Some(ago(1)), ""), (Some(true), None, ago(60)));
        assert_eq!(of(Recording, Some(ago(6)), ""), (Some(false), Some("stalled".into()), ago(6)));
        assert_eq!(of(DiskFull, Some(ago(2)), ""), (Some(false), Some("disk_full".into()), ago(2)));
        assert_eq!(of(Refused, None, "401"), (Some(false), Some("camera_refused".into()), ago(60)));
        assert_eq!(of(Connecting, None, "").1, Some("connecting".into()));
    }
}
