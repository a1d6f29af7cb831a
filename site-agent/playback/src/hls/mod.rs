//! Recorded footage as HLS (RFC 8216). `docs/design/video.md` gives the reasons.

mod durations;
mod growing;
mod player_segment;
mod playlist_file;
mod render;
mod segments;

use archive::ArchiveError;
use wire::{TimeRange, UnixMicros};

use crate::error::PlaybackError;
use crate::footage::StreamFootage;
use crate::playlist::Playlist;
use crate::recordings::recordings;
pub use growing::GrowingPlaylists;
pub use player_segment::{MediaSegment, PlayerSegment};
pub use render::Player;
pub use segments::StoredSegment;

/// The text of a playlist. If the range ends after `now`, the playlist keeps growing at its end.
pub fn playlist(
    footage: &StreamFootage<'_>,
    growing: &GrowingPlaylists,
    range: TimeRange,
    player: &Player,
    now: UnixMicros,
) -> Result<String, PlaybackError> {
    if let Some(text) = growing.render(footage, range, player, now)? {
        return Ok(text);
    }
    let playlist = Playlist::finished(&recordings(footage, range)?);
    if playlist.segments.is_empty() {
        if let Some(place) = footage.timeline(range)?.elsewhere() {
            return Err(ArchiveError::Elsewhere(place.to_owned()).into());
        }
        let detail = format!("nothing of {}/{} is recorded in this range", footage.site, footage.stream);
        return Err(PlaybackError::NothingRecorded(detail));
    }
    Ok(render::render(&playlist, player))
}
