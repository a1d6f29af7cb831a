//! Still pictures, made on demand.

mod cache;
mod decoder;

use std::time::Duration;

use access::Sight;
use archive::ArchiveError;
use timeline::MisdatedFootage;
use wire::{TimeRange, UnixMicros};

use crate::error::PlaybackError;
use crate::export::{Export, ExportError, ExportPlan, next_frame, omission};
use crate::footage::StreamFootage;
pub use cache::{PictureCache, PictureKey};
pub use decoder::{FULL_WIDTH, decode};

/// How much footage is read for a picture. It begins at a keyframe, which may be earlier.
pub const LENGTH: Duration = Duration::from_millis(100);
/// More footage than that isn't decoded for a picture.
const FOOTAGE_BYTES_MAX: usize = 64 << 20;

/// Fails as [`read`] would if the footage is gone, without reading it.
pub fn require_footage(footage: &StreamFootage<'_>, at: UnixMicros) -> Result<(), PlaybackError> {
    plan(footage, at).map(drop)
}

/// With the stored time of the picture.
fn plan(footage: &StreamFootage<'_>, at: UnixMicros) -> Result<(ExportPlan, UnixMicros), PlaybackError> {
    footage.check_sight(TimeRange::new(at, at))?;
    // The frames before it are only decoded.
    let footage = &StreamFootage { sight: Sight::unlimited(), ..footage.clone() };
    let plan_at = |at: UnixMicros| -> Result<_, ExportError> {
        let range = TimeRange::new(at, at + LENGTH);
        let timeline = footage.timeline(range)?;
        let is_at_start = |one: &MisdatedFootage| one.true_time(one.stored.start) == at;
        let (range, timeline) = match timeline.misdated_in_gaps().into_iter().find(is_at_start) {
            Some(misdated) => (misdated.stored, footage.stored_timeline(&misdated)?),
            None => (range, timeline),
        };
        Ok((ExportPlan::of_footage(footage, range, &timeline, true)?, range.start))
    };
    let planned = match plan_at(at) {
        Err(error @ ExportError::Archive(ArchiveError::Elsewhere(_))) => {
            next_frame(footage, at)?.map_or(Err(error), plan_at)
        }
        planned => planned,
    };
    planned.map_err(|error| explain(footage, at, error))
}

fn explain(footage: &StreamFootage<'_>, at: UnixMicros, error: ExportError) -> PlaybackError {
    if !matches!(error, ExportError::Nothing) {
        return PlaybackError::Export(error);
    }
    let StreamFootage { site, stream, .. } = footage;
    let timeline = footage.timeline(TimeRange::new(at, at + LENGTH)).ok();
    PlaybackError::NothingRecorded(
        match timeline.and_then(|timeline| timeline.spans.iter().find_map(omission)) {
            Some(reason) => format!("this time of {site}/{stream} is {}", reason.description()),
            None => format!("{site}/{stream} was not recorded at this time"),
        },
    )
}

/// Footage from the keyframe before a time, and how much of it to skip.
pub fn read(footage: &StreamFootage<'_>, at: UnixMicros) -> Result<(Vec<u8>, Duration), PlaybackError> {
    let (plan, at) = plan(footage, at)?;
    let skip = at.since(plan.from);
    let mut mp4 = Vec::new();
    for piece in Export::begin(footage.archive, footage.tails, plan) {
        mp4.extend_from_slice(&piece.map_err(|error| explain(footage, at, error))?);
        if mp4.len() > FOOTAGE_BYTES_MAX {
            return Err(PlaybackError::TooLarge("the last keyframe is too far away for a picture"));
        }
    }
    Ok((mp4, skip))
}
