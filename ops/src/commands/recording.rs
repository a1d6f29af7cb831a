//! Who records each camera; shared by `status` and `why`.

use api::status::{CameraRecording, CurrentRecorder, RecorderKind, SiteRecording};
use serde::Serialize;
use wire::time::rfc3339;

use super::human;
use super::time::Clock;

/// A camera in the JSON output; scripts rely on its keys.
#[derive(Serialize)]
pub(super) struct ScriptCamera {
    id: String,
    recorded_now: Option<bool>,
    by: Option<RecorderKind>,
    host: Option<String>,
    since: String,
    last_recorded: Option<String>,
    cause: Option<String>,
    detail: Option<String>,
}

pub(super) fn for_scripts(site: SiteRecording) -> Vec<ScriptCamera> {
    let camera = |camera: CameraRecording| ScriptCamera {
        id: camera.id,
        recorded_now: camera.recorded_now,
        by: camera.by,
        host: camera.host,
        since: rfc3339(camera.since_us),
        last_recorded: camera.last_recorded_us.map(rfc3339),
        cause: camera.cause,
        detail: camera.detail,
    };
    site.cameras.into_iter().map(camera).collect()
}

/// `since 14:03:07 (2 min)`
pub(super) fn since(camera: &CameraRecording, clock: &Clock) -> String {
    let length = human::duration(clock.now.since(camera.since_us));
    let or_earlier = if camera.is_unrecorded_for_longer() { " or earlier" } else { "" };
    format!("since {}{or_earlier} ({length})", clock.short(camera.since_us))
}

/// `NOT RECORDED since 14:03:07 (2 min): the site's recorder is down; …`
pub(super) fn sentence(camera: &CameraRecording, clock: &Clock) -> String {
    let since = since(camera, clock);
    match camera.recorder() {
        CurrentRecorder::Site => "recorded by the site".to_owned(),
        CurrentRecorder::Standby(host) => format!("recorded by standby {host} {since}"),
        CurrentRecorder::NotScheduled => camera.reason().to_owned(),
        CurrentRecorder::Nobody => format!("NOT RECORDED {since}: {}", camera.reason()),
        CurrentRecorder::Unknown => format!("unknown {since}: {}", camera.reason()),
    }
}
