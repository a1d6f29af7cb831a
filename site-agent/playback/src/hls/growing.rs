//! Remembers growing playlists while they are played. The archive changes in the middle when backlog arrives, but a playlist
//! must not (RFC 8216, 6.2.1).

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use media::proof::MIN_DURATION;
use parking_lot::Mutex;
use wire::shares::SharedLimit;
use wire::{TimeRange, UnixMicros};

use super::playlist_file;
use super::render::{Player, render};
use crate::error::PlaybackError;
use crate::footage::StreamFootage;
use crate::playlist::Playlist;
use crate::recordings::recordings;

/// Players reload a playlist every few seconds.
const FORGOTTEN_AFTER: Duration = Duration::from_secs(120);
/// Limits the ranges of all playlists together, each rounded up to ten minutes. An hour takes about 200 kB of
/// memory and 400 kB on disk.
const MINUTES: SharedLimit =
    SharedLimit::new("minutes of growing playlists", 500 * 60).for_one_caller(250 * 60);
const ADVICE: &str = "try again later, or with `to` in the past";
/// In the archive's folder.
const FOLDER: &str = "playlists";
/// How long footage from just before the end of the range is waited for.
const LAST_FOOTAGE: Duration = Duration::from_secs(5);
/// This much earlier footage is searched for the camera's keyframe interval.
const EXAMPLES: Duration = Duration::from_secs(60);

type Slot = Arc<Mutex<Option<Playlist>>>;

struct RememberedPlaylist {
    used: UnixMicros,
    minutes: u64,
    /// The account or token whose limit this playlist counts against.
    caller: String,
    slot: Slot,
}

/// By the paths of their files.
#[derive(Default)]
pub struct GrowingPlaylists(OnceLock<Mutex<BTreeMap<PathBuf, RememberedPlaylist>>>);

impl GrowingPlaylists {
    /// Brings the playlist up to date. `None` if the range is over and no player has seen it grow.
    pub(super) fn render(
        &self,
        footage: &StreamFootage<'_>,
        range: TimeRange,
        player: &Player,
        now: UnixMicros,
    ) -> Result<Option<String>, PlaybackError> {
        let StreamFootage { archive, site, stream, .. } = *footage;
        let folder = archive.dir().join(FOLDER);
        let path = folder.join(format!(
            "{site}_{}_{}_{}_{}",
            stream.camera(),
            stream.stream(),
            range.start.0,
            range.end.0
        ));
        let playlists = self.0.get_or_init(|| Mutex::new(of_previous_run(&folder, now)));
        let Some(slot) = find_or_add(&mut playlists.lock(), &path, range, &player.caller, now)? else {
            return Ok(None);
        };
        let mut slot = slot.lock();
        *slot = slot.take().or_else(|| playlist_file::load(&path));
        let is_new = slot.is_none();
        let playlist = match &mut *slot {
            Some(playlist) => playlist,
            None => {
                let examples = recordings(footage, TimeRange::new(range.start.min(now - EXAMPLES), now))?;
                slot.insert(Playlist::growing(&examples))
            }
        };
        if !playlist.has_ended {
            // More fragments may have arrived at the same time as the last.
            let from = playlist.end().map_or(range.start, |end| end - MIN_DURATION);
            let unlisted = TimeRange::new(from, range.end);
            let new = if unlisted.is_empty() { Vec::new() } else { recordings(footage, unlisted)? };
            let listed = playlist.segments.len();
            playlist.extend(&new, now >= range.end + LAST_FOOTAGE);
            if (is_new || playlist.has_ended || playlist.segments.len() > listed)
                && let Err(error) = playlist_file::append(&path, playlist, listed)
            {
                tracing::debug!(path = %path.display(), %error, "can't save a growing playlist; it won't survive a restart");
            }
        }
        Ok(Some(render(playlist, player)))
    }
}

/// They are read when a player asks for them.
fn of_previous_run(folder: &Path, now: UnixMicros) -> BTreeMap<PathBuf, RememberedPlaylist> {
    let files = fs::read_dir(folder).into_iter().flatten().flatten();
    files
        .map(|file| {
            (
                file.path(),
                RememberedPlaylist { used: now, minutes: 0, caller: String::new(), slot: Slot::default() },
            )
        })
        .collect()
}

fn find_or_add(
    playlists: &mut BTreeMap<PathBuf, RememberedPlaylist>,
    path: &Path,
    range: TimeRange,
    caller: &str,
    now: UnixMicros,
) -> Result<Option<Slot>, PlaybackError> {
    playlists.retain(|path, playlist| {
        let is_played = now.since(playlist.used) < FORGOTTEN_AFTER;
        if !is_played {
            let _ = fs::remove_file(path); // it may never have been written
        }
        is_played
    });
    let minutes = (range.end.since(range.start).as_secs() / 600 + 1) * 10;
    let slot = match playlists.get(path) {
        Some(known) if now < range.end + FORGOTTEN_AFTER => known.slot.clone(),
        // Later viewers get the backlog, too.
        _ if range.end <= now => return Ok(None),
        _ => match MINUTES.admit(caller, minutes, playlists.values().map(|one| (&one.caller, one.minutes))) {
            Ok(()) => Slot::default(),
            Err(why) if why.is_own() => return Err(PlaybackError::ViewerLimit(format!("{why}; {ADVICE}"))),
            Err(why) => return Err(PlaybackError::Busy(format!("{why}; {ADVICE}"))),
        },
    };
    let caller = playlists.remove(path).map_or_else(|| caller.to_owned(), |known| known.caller);
    playlists.insert(path.to_owned(), RememberedPlaylist { used: now, minutes, caller, slot: slot.clone() });
    Ok(Some(slot))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_caller_cannot_use_up_the_playlists_of_all() {
        let (mut playlists, now) = (BTreeMap::new(), UnixMicros(0));
        let mut play = |caller: &str, number: usize| {
            let (path, day) =
                (format!("{caller}-{number}"), TimeRange::new(now, now + Duration::from_secs(24 * 3600)));
            find_or_add(&mut playlists, Path::new(&path), day, caller, now).is_ok()
        };
        assert_eq!((0..100).filter(|number| play("greedy", *number)).count(), 10);
        assert!(play("greedy", 0) && play("other", 0));
    }
}
