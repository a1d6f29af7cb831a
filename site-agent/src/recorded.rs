//! Reports for each camera whether the site's own recorder is recording it, since when, and if not, why.

use std::time::Duration;

use serde_json::{Value, json};
use wire::UnixMicros;
use wire::proto::RecordingState;

use crate::config::SiteConfig;
use recorder::settings::Camera;
use recorder::virtual_server::{StreamStatus, StreamStatuses};

/// A camera counts as not recorded if no new footage has reached the disk for this long, or for three fragments if those are longer.
const STALLED_AFTER: Duration = Duration::from_secs(5);

/// The status of all cameras, in the same format as at the hub.
pub(crate) fn status_json(config: &SiteConfig, statuses: &StreamStatuses, now: UnixMicros) -> Value {
    let patience = STALLED_AFTER.max(3 * config.archive.fragment);
    let camera = |camera: &Camera| {
        let main = camera.streams.first().map(|stream| &stream.id);
        let status = main.and_then(|main| statuses.get(main)).unwrap_or_default();
        let mut shown = camera_shown(&camera.id, &status, patience, now);
        shown["stream"] = json!(main);
        shown
    };
    let cameras: Vec<Value> = config.cameras.iter().map(camera).collect();
    json!({ config.site.id.to_string(): { "authority_at_standby": null, "cameras": cameras } })
}

fn camera_shown(id: &str, status: &StreamStatus, patience: Duration, now: UnixMicros) -> Value {
    let cause = cause(status, patience, now);
    let since = match cause {
        None => Some(status.since_us),
        Some(_) => status.last_durable_us.or(Some(status.since_us)),
    };
    json!({
        "id": id,
        "recorded_now": cause.is_none(),
        "by": cause.is_none().then_some("site"),
        "host": null,
        "since_us": since,
        "last_recorded_us": status.last_durable_us,
        "cause": cause.map(|(word, _)| word),
        "detail": cause.map(|(_, what)| match status.detail.as_str() {
            "" => what.to_owned(),
            detail => format!("{what} ({detail})"),
        }),
    })
}

/// Why nothing is being recorded, as code and explanation, with the same texts as at the hub. `None` if the camera is being recorded.
fn cause(status: &StreamStatus, patience: Duration, now: UnixMicros) -> Option<(&'static str, &'static str)> {
    let is_new = |at: UnixMicros| now.since(at) < patience;
    Some(match status.state {
        RecordingState::Recording if status.last_durable_us.is_some_and(is_new) => return None,
        RecordingState::Recording => ("stalled", "nothing new reaches the disk"),
        RecordingState::Connecting => ("connecting", "the recorder is connecting to the camera"),
        RecordingState::Down => ("camera_down", "the camera does not answer, or gives no video"),
        RecordingState::Refused => ("camera_refused", "the camera refuses the recorder"),
        RecordingState::DiskFull => ("disk_full", "the disk is full"),
        RecordingState::DiskFailed => ("disk_failed", "the disk fails"),
        RecordingState::Unspecified => ("not_scheduled", "it is not scheduled to be recorded"),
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
            (shown["recorded_now"].clone(), shown["cause"].clone(), shown["since_us"].clone())
        };
        use RecordingState::{Connecting, DiskFull, Recording, Refused};
        assert_eq!(of(Recording, Some(ago(1)), ""), (json!(true), json!(null), json!(ago(60))));
        assert_eq!(of(Recording, Some(ago(6)), ""), (json!(false), json!("stalled"), json!(ago(6))));
        assert_eq!(of(DiskFull, Some(ago(2)), ""), (json!(false), json!("disk_full"), json!(ago(2))));
        assert_eq!(of(Refused, None, "401"), (json!(false), json!("camera_refused"), json!(ago(60))));
        assert_eq!(of(Connecting, None, "").1, json!("connecting"));
    }
}
