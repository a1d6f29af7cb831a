//! Remembers growing playlists while they are played. The archive changes in the middle when backlog arrives, but a playlist
//! must not (RFC 8216, 6.2.1).

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use wire::{SiteId, StreamId, UnixMicros};

use super::footage::recordings;
use super::playlist::Playlist;
use super::render::{Player, render};
use crate::app::ApiState;
use crate::error::{ApiError, ErrorKind};

/// Players reload a playlist every few seconds.
const FORGOTTEN_AFTER: Duration = Duration::from_secs(120);
/// Limits the ranges of all playlists together, each rounded up to whole hours. An hour takes about 200 kB.
const HOURS_MAX: u64 = 1000;
/// How long footage from just before the end of the range is waited for.
const LAST_FOOTAGE: Duration = Duration::from_secs(5);
/// This much earlier footage is searched for the camera's keyframe interval.
const EXAMPLES: Duration = Duration::from_secs(60);

type Key = (SiteId, StreamId, (UnixMicros, UnixMicros));
type Slot = Arc<Mutex<Option<Playlist>>>;

/// Each playlist with the time of its last use.
#[derive(Default)]
pub(super) struct Growing(Mutex<BTreeMap<Key, (UnixMicros, Slot)>>);

impl Growing {
    /// Brings the playlist up to date. `None` if the range is over and no player has seen it grow.
    pub(super) fn render(
        &self,
        shared: &ApiState,
        key: Key,
        player: &Player,
        now: UnixMicros,
    ) -> Result<Option<String>, ApiError> {
        let Some(slot) = self.slot(&key, now)? else { return Ok(None) };
        let (site, stream, (from, to)) = key;
        let mut slot = lock(&slot);
        let playlist = match &mut *slot {
            Some(playlist) => playlist,
            None => {
                let examples = recordings(shared, (&site, &stream), (from.min(now - EXAMPLES), now))?;
                slot.insert(Playlist::growing(&examples))
            }
        };
        if !playlist.has_ended {
            let from = playlist.end().unwrap_or(from);
            let new = if from < to { recordings(shared, (&site, &stream), (from, to))? } else { Vec::new() };
            playlist.extend(&new, now >= to + LAST_FOOTAGE);
        }
        Ok(Some(render(playlist, player)))
    }

    fn slot(&self, key: &Key, now: UnixMicros) -> Result<Option<Slot>, ApiError> {
        let (_, _, (_, to)) = *key;
        let mut playlists = lock(&self.0);
        playlists.retain(|_, (used, _)| now.since(*used) < FORGOTTEN_AFTER);
        if !playlists.contains_key(key) {
            if to <= now {
                return Ok(None);
            }
            let hours = |(_, _, (from, to)): &Key| to.since(*from).as_secs() / 3600 + 1;
            if playlists.keys().chain([key]).map(hours).sum::<u64>() > HOURS_MAX {
                let detail =
                    "too many growing playlists are being played; try again later, or with `to` in the past";
                return Err(ApiError::new(ErrorKind::Busy, detail));
            }
        }
        let (used, slot) = playlists.entry(key.clone()).or_default();
        // Requests after the end don't keep it, so that later viewers get the backlog, too.
        *used = now.min(to);
        Ok(Some(slot.clone()))
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
