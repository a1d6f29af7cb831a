//! Still pictures, made on demand.

mod cache;
mod decoder;

use std::time::Duration;

use wire::UnixMicros;

use crate::error::PlaybackError;
use crate::export::{Export, ExportError, ExportPlan};
use crate::footage::StreamFootage;
pub use cache::{PictureCache, PictureKey};
pub use decoder::decode;

/// How much footage is read for a picture. It begins at a keyframe, which may be earlier.
const LENGTH: Duration = Duration::from_millis(100);
/// More footage than that isn't decoded for a picture.
const FOOTAGE_BYTES_MAX: usize = 64 << 20;

/// Footage from the keyframe before a time, and how much of it to skip.
pub fn read(footage: &StreamFootage<'_>, at: UnixMicros) -> Result<(Vec<u8>, Duration), PlaybackError> {
    let StreamFootage { archive, tails, site, stream, .. } = *footage;
    let range = (at, at + LENGTH);
    let explain = |error| match error {
        ExportError::Nothing => {
            PlaybackError::NothingRecorded(format!("{site}/{stream} was not recorded at this time"))
        }
        error => PlaybackError::Export(error),
    };
    let plan = ExportPlan::of_footage(footage, range, &footage.timeline(range)?, true).map_err(explain)?;
    let skip = at.since(plan.from);
    let mut mp4 = Vec::new();
    for piece in Export::begin(archive, tails, plan) {
        mp4.extend_from_slice(&piece.map_err(explain)?);
        if mp4.len() > FOOTAGE_BYTES_MAX {
            return Err(PlaybackError::TooLarge("the last keyframe is too far away for a picture"));
        }
    }
    Ok((mp4, skip))
}
