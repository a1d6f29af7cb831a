//! Warns about retention limits that are too small for the cameras' data rates.

use service::config::check::Validator;

use super::site::ArchiveConfig;
use recorder::settings::Camera;

const MB: u64 = 1_000_000;

pub(super) fn check_retention(archive: &ArchiveConfig, cameras: &[Camera], check: &mut Validator) {
    let rates =
        || cameras.iter().map(|camera| camera.streams.iter().map(|stream| stream.rate_bps).sum::<u64>());
    let half_minute = rates().sum::<u64>() / 8 * 30;
    if archive.marks.low < half_minute {
        let (low, wanted) = (archive.marks.low / MB, half_minute.div_ceil(MB));
        let message = format!(
            "is {low}, which all streams together fill in less than 30 s; set {wanted} or more so that \
             retention can free space in time"
        );
        check.warn("archive.free_low_mb", message);
    }
    for (at, (camera, rate)) in cameras.iter().zip(rates()).enumerate() {
        let keep = camera.keep.unwrap_or(archive.keep);
        if let Some(bytes) = keep.bytes_max.filter(|bytes| *bytes < rate / 8 * 3600) {
            let key = if camera.keep.is_some() {
                format!("camera[{at}].keep_gb_max")
            } else {
                "archive.keep_gb_max".into()
            };
            let minutes = bytes / (rate / 8 * 60).max(1);
            check.warn(&key, format!("keeps about {minutes} minutes of camera `{}` at its rate", camera.id));
        }
    }
}
