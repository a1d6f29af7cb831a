//! Replays one piece of a card into memory, where it is checked before anything is stored.
//!
//! ONVIF lets a camera send nothing for a time that its card lacks, and a broken card does the same. So such a time counts
//! as a hole only if the card plays something else, and then again nothing of this time.

use std::time::Duration;

use wire::TimeRange;
use wire::clock;

use super::client::{CameraClock, Card, CardClient, CardError, CardErrorKind, Replay, ReplayItem};
use super::place::{Picture, Replayed, Sound};

/// A replay ends here, and the rest is fetched with the next one.
const BYTES_MAX: usize = 64 << 20;
/// What is counted for a frame beside its data.
const FRAME_OVERHEAD_BYTES: usize = 256;
/// A card is too slow if it takes longer than this, plus twice the duration of what it has delivered.
const PATIENCE: Duration = Duration::from_secs(10);
/// So many of the recordings that reach into a piece are tried.
const RECORDINGS_MAX: usize = 4;
/// The end of a recording, with which a card can show that it works.
const NEWEST: Duration = Duration::from_secs(10);

pub(super) struct Request<'a> {
    pub(super) client: &'a CardClient,
    pub(super) card: &'a Card,
    pub(super) clock: CameraClock,
    /// By our clock.
    pub(super) period: TimeRange,
    /// A picture from here is certain to belong into the gap. It is empty if the gap is short.
    pub(super) needed: TimeRange,
    /// The replay is read no faster than so many times real time.
    pub(super) speed_max: f64,
    /// The most that the camera may have under way on the site's line.
    pub(super) window_bytes: Option<usize>,
}

/// What has arrived stays in `replayed`, also after an error.
pub(super) async fn fetch(request: &Request<'_>, replayed: &mut Replayed) -> Result<(), CardError> {
    let period = TimeRange::new(
        request.clock.to_cameras(request.period.start),
        request.clock.to_cameras(request.period.end),
    );
    // What one recording lacks, another may have.
    for recording in request.card.parts(period).take(RECORDINGS_MAX) {
        let mut start = period.start;
        for _ in 0..2 {
            let mut part = Replayed::default();
            let result =
                play_unless_hole(request, &recording, TimeRange::new(start, period.end), &mut part).await;
            let is_needed = |time| request.needed.is_empty() || request.needed.contains(time);
            let is_useful = part.is_cut_short || part.pictures.iter().any(|picture| is_needed(picture.time));
            let last = part.pictures.iter().map(|picture| picture.time).max();
            if is_useful || replayed.pictures.is_empty() {
                *replayed = part;
            }
            if is_useful || result.is_err() {
                return result;
            }
            // Some cameras play only the section before a hole. A range is asked for in whole seconds.
            let Some(last) = last.filter(|last| *last < request.needed.start) else { break };
            start = request.clock.to_cameras(last) + Duration::from_secs(1);
        }
    }
    Ok(())
}

async fn play_unless_hole(
    request: &Request<'_>,
    recording: &Card,
    period: TimeRange,
    replayed: &mut Replayed,
) -> Result<(), CardError> {
    match play(request, recording, period, replayed).await {
        Err(error) if error.kind == CardErrorKind::NoPicture => {}
        other => return other,
    }
    check_that_it_plays(request.client, recording).await?;
    // The card may have been asleep the first time.
    *replayed = Replayed::default();
    match play(request, recording, period, replayed).await {
        Err(error) if error.kind == CardErrorKind::NoPicture => Ok(()),
        other => other,
    }
}

/// By its oldest picture, or by its newest ones: the oldest may have been overwritten since the search.
async fn check_that_it_plays(client: &CardClient, recording: &Card) -> Result<(), CardError> {
    let held = recording.held().unwrap_or_default();
    match first_picture(client, recording, held).await {
        Err(error) if error.kind == CardErrorKind::NoPicture => {
            first_picture(client, recording, TimeRange::new(held.end - NEWEST, held.end)).await
        }
        other => other,
    }
}

async fn first_picture(client: &CardClient, recording: &Card, period: TimeRange) -> Result<(), CardError> {
    let mut replay = client.replay(recording, period).await?;
    let first = async {
        while let Some(item) = replay.next().await? {
            if matches!(item, ReplayItem::Video { .. }) {
                return Ok(());
            }
        }
        Err(no_picture())
    };
    let result = tokio::time::timeout(PATIENCE, first).await.unwrap_or_else(|_| Err(no_picture()));
    replay.close().await;
    result.map_err(|error| match error.kind {
        CardErrorKind::Slow => no_picture(),
        _ => error,
    })
}

/// `period` is by the camera's clock.
async fn play(
    request: &Request<'_>,
    recording: &Card,
    period: TimeRange,
    replayed: &mut Replayed,
) -> Result<(), CardError> {
    let mut replay = request.client.replay(recording, period).await?;
    replay.limit_window(request.window_bytes);
    replayed.audio_track = replay.audio().cloned();
    let result = receive(request, &mut replay, replayed).await;
    replay.close().await;
    result.map_err(|error| match error.kind {
        CardErrorKind::Slow | CardErrorKind::Unreachable if replayed.pictures.is_empty() => no_picture(),
        _ => error,
    })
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
        let left = (PATIENCE + 2 * delivered.div_f64(request.speed_max.min(1.0)))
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
                if let Some(early) = delivered.div_f64(request.speed_max).checked_sub(elapsed()) {
                    tokio::time::sleep(early).await;
                }
            }
        }
    }
    replayed.is_cut_short = true;
    Ok(())
}

/// People see it only if the check of the card ends with it.
fn no_picture() -> CardError {
    CardError {
        kind: CardErrorKind::NoPicture,
        detail: "the camera's card plays nothing, even of a time that it has".to_owned(),
    }
}

fn too_slow(delivered: Duration, elapsed: Duration) -> CardError {
    let (video_s, took_s) = (delivered.as_secs(), elapsed.as_secs());
    let detail = format!("the camera's card is too slow: it played {video_s} s of video in {took_s} s");
    CardError { kind: CardErrorKind::Slow, detail }
}
