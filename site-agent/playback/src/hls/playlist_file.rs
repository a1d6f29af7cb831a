//! Keeps a growing playlist on disk, so that it continues unchanged after a restart.
//!
//! Each line is one addition, in JSON. Nothing is synced: after a power cut, players may have to open the playlist again.

use std::borrow::Cow;
use std::fs;
use std::io::{self, Write};
use std::path::Path;

use serde::{Deserialize, Serialize};

use crate::playlist::{Playlist, Segment};

#[derive(Serialize, Deserialize)]
struct PlaylistUpdate<'a> {
    target_s: i64,
    has_ended: bool,
    /// The index of the first of `segments`.
    first: usize,
    segments: Cow<'a, [Segment]>,
}

/// Reads up to the first addition that is missing. `None` if there is no usable file.
pub(super) fn load(path: &Path) -> Option<Playlist> {
    let mut loaded = None;
    for addition in
        fs::read_to_string(path).ok()?.lines().flat_map(serde_json::from_str::<PlaylistUpdate<'_>>)
    {
        let playlist = loaded.get_or_insert_with(|| Playlist::growing(&[]));
        if addition.first == playlist.segments.len() {
            (playlist.target_s, playlist.has_ended) = (addition.target_s, addition.has_ended);
            playlist.segments.extend(addition.segments.into_owned());
        }
    }
    loaded
}

/// Adds the segments from index `first` on.
pub(super) fn append(path: &Path, playlist: &Playlist, first: usize) -> io::Result<()> {
    let Playlist { target_s, has_ended, ref segments, .. } = *playlist;
    let line = serde_json::to_string(&PlaylistUpdate {
        target_s,
        has_ended,
        first,
        segments: segments[first..].into(),
    })?;
    path.parent().map_or(Ok(()), fs::create_dir_all)?;
    // The line break comes first, in case a crash has left the last line incomplete.
    fs::File::options().create(true).append(true).open(path)?.write_all(format!("\n{line}").as_bytes())
}
