//! Replays one piece of a card into memory, where it is checked before anything is stored.

use std::time::Duration;

use wire::clock;

use super::client::{CameraClock, Card, CardClient, CardError, CardErrorKind, Replay, ReplayItem};
use super::place::{Picture, Replayed, Sound};
use super::plan::Period;

/// A replay ends here, and the rest is fetched with the next one.
const BYTES_MAX: usize = 64 << 20;
/// What is counted for a frame beside its data.
const FRAME_OVERHEAD_BYTES: usize = 256;
/// A card is too slow if it takes longer than this, plus twice the duration of what it has delivered.
const PATIENCE: Duration = Duration::from_secs(10);

pub(super) struct Request<'a> {
    pub(super) client: &'a CardClient,
    pub(super) card: &'a Card,
    pub(super) clock: CameraClock,
    /// By our clock.
    pub(super) period: Period,
    /// The replay is read no faster than so many times real time.
    pub(super) speed_max: u32,
}

/// What has arrived stays in `replayed`, also after an error.
pub(super) async fn fetch(request: &Request<'_>, replayed: &mut Replayed) -> Result<(), CardError> {
    let Request { client, card, clock, period, .. } = request;
    let mut replay =
        client.replay(card, clock.to_cameras(period.start)..clock.to_cameras(period.end)).await?;
    replayed.audio_track = replay.audio().cloned();
    let result = receive(request, &mut replay, replayed).await;
    replay.close().await;
    result
}

async fn receive(
    request: &Request<'_>,
    replay: &mut Replay,
    replayed: &mut Replayed,
) -> Result<(), CardError> {
    let (started, mut delivered) = (clock::now(), Duration::ZERO);
    let elapsed = || clock::now().saturating_duration_since(started);
    let (mut track, mut follows_loss, mut bytes) = (None, false, 0);
    while bytes < BYTES_MAX {
        let left = (PATIENCE + 2 * delivered)
            .checked_sub(elapsed())
            .ok_or_else(|| too_slow(delivered, elapsed()))?;
        let item = tokio::time::timeout(left, replay.next()).await;
        bytes += FRAME_OVERHEAD_BYTES;
        match item.map_err(|_| too_slow(delivered, elapsed()))?? {
            None => return Ok(()),
            Some(ReplayItem::Track(new)) => track = Some(std::sync::Arc::new(new)),
            Some(ReplayItem::FramesLost) => follows_loss = true,
            Some(ReplayItem::Audio { frame, camera_time }) => {
                bytes += frame.data.len();
                replayed.sounds.push(Sound { time: request.clock.to_ours(camera_time), data: frame.data });
            }
            Some(ReplayItem::Video { frame, camera_time }) => {
                let Some(track) = track.clone() else { continue };
                let time = request.clock.to_ours(camera_time).clamp_to_plausible();
                // Time that the card skips is not delivered.
                let step = replayed.pictures.last().map(|last| time.since(last.time)).unwrap_or_default();
                let latest = time.min(request.period.end);
                let all = replayed.pictures.first().map(|first| latest.since(first.time)).unwrap_or_default();
                delivered = (delivered + step.min(Duration::from_secs(2))).min(all.max(delivered));
                bytes += frame.data.len();
                let follows_loss = std::mem::take(&mut follows_loss);
                replayed.pictures.push(Picture { time, track, frame, follows_loss });
                if let Some(early) = (delivered / request.speed_max).checked_sub(elapsed()) {
                    tokio::time::sleep(early).await;
                }
            }
        }
    }
    replayed.is_cut_short = true;
    Ok(())
}

fn too_slow(delivered: Duration, elapsed: Duration) -> CardError {
    let (video_s, took_s) = (delivered.as_secs(), elapsed.as_secs());
    let detail = format!("the camera's card is too slow: it played {video_s} s of video in {took_s} s");
    CardError { kind: CardErrorKind::Slow, detail }
}
