//! Decides at which time a card's frames belong, whether to believe them, and which to keep. Pure.
//!
//! The comparison of clocks gives a first time. A replay reaches beyond its gap, so some of its pictures may be in the
//! archive already: they say exactly how the card's times relate to ours, or that they are wrong.

use std::collections::HashMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use media::read::picture_hash;
use media::{AudioTrack, VideoFrame, VideoTrack};
use wire::{TimeRange, UnixMicros};

use crate::settings::Schedule;

/// The most that a live frame is assumed to arrive after the camera has stamped it.
const LATENCY: Duration = Duration::from_millis(500);
/// A picture may be so much further from its live twin than the clocks explain.
const TOLERANCE: Duration = Duration::from_secs(2);
/// A camera's clock is assumed to drift by at most one part in so many: 20 ppm.
const DRIFT_PARTS: u32 = 50_000;
/// A B-frame comes after pictures that are at most so much later.
const REORDERING_MAX: Duration = Duration::from_secs(2);
/// What is kept beyond each edge of a gap, in addition to the time error. Exports overlap by as much.
const OVERLAP: Duration = Duration::from_secs(1);
/// Pictures that cover less of a gap aren't worth a segment, unless that is all of it.
const PROGRESS_MIN: Duration = Duration::from_millis(250);
/// A longer pause between pictures is a hole on the card, unless it is less than four usual intervals.
const PAUSE_MAX: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(super) struct Replayed {
    /// In decoding order.
    pub(super) pictures: Vec<Picture>,
    pub(super) sounds: Vec<Sound>,
    pub(super) audio_track: Option<AudioTrack>,
    /// We have ended the replay, though the card had more.
    pub(super) is_cut_short: bool,
}

impl Replayed {
    /// Drops what may be from outside the hours.
    pub(super) fn keep_to(&mut self, schedule: &Schedule, clock_error: Duration) {
        let margin = clock_error + TOLERANCE;
        let is_inside =
            |time: UnixMicros| schedule.contains(time - margin) && schedule.contains(time + margin);
        self.pictures.retain(|picture| is_inside(picture.time));
        self.sounds.retain(|sound| is_inside(sound.time));
    }
}

pub(super) struct Picture {
    /// By our clock, as far as the comparison of clocks tells.
    pub(super) time: UnixMicros,
    pub(super) track: Arc<VideoTrack>,
    pub(super) frame: VideoFrame,
    pub(super) follows_loss: bool,
}

pub(super) struct Sound {
    pub(super) time: UnixMicros,
    pub(super) data: Bytes,
}

/// A picture that is in the archive.
pub(super) struct Landmark {
    pub(super) hash: blake3::Hash,
    pub(super) time: UnixMicros,
    pub(super) time_error: Duration,
}

/// What is known about the piece of a gap before it is replayed.
pub(super) struct Piece {
    pub(super) period: TimeRange,
    /// How wrong the comparison of clocks may be for this period.
    pub(super) clock_error: Duration,
    /// The card's own footage ends where this begins.
    pub(super) continues: bool,
    /// The gap goes on after it.
    pub(super) is_continued: bool,
    /// The end of deleted time shortly before it. Nothing older may come back.
    pub(super) deleted_until: Option<UnixMicros>,
}

impl Piece {
    /// The error of a comparison at `compared`, for a period that began at `start`.
    pub(super) fn clock_error(measured: Duration, compared: UnixMicros, start: UnixMicros) -> Duration {
        measured + compared.since(start) / DRIFT_PARTS
    }

    /// What has to be replayed, so that both edges are included wherever they turn out to be.
    pub(super) fn with_margins(&self) -> TimeRange {
        let margin = self.clock_error + TOLERANCE + OVERLAP + LATENCY;
        TimeRange::new(self.period.start - margin, self.period.end + margin)
    }

    /// What belongs to it wherever its edges turn out to be.
    pub(super) fn inner(&self) -> TimeRange {
        let margin = self.clock_error + LATENCY;
        TimeRange::new(self.period.start + margin, self.period.end - margin)
    }
}

/// Where a replay's frames go.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Placement {
    /// To be added to their times.
    pub(super) shift_us: i64,
    pub(super) time_error: Duration,
    /// Empty if the card has nothing for the gap.
    pub(super) runs: Vec<Run>,
}

/// Pictures without a hole, beginning with a keyframe.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Run {
    /// Positions in [`Replayed::pictures`].
    pub(super) pictures: Range<usize>,
    /// The time of the next picture, or else of the last. It includes the shift.
    pub(super) end: UnixMicros,
}

/// The error says why the card's times can't be right.
pub(super) fn place(
    piece: &Piece,
    pictures: &[Picture],
    landmarks: &[Landmark],
) -> Result<Placement, String> {
    let mut times = rising_times(pictures)?;
    let (shift_us, time_error) = align(piece, pictures, &times, landmarks)?;
    times.iter_mut().for_each(|time| time.0 += shift_us);
    let trimmed = |whole| trim(piece, pictures, &times, whole, time_error + OVERLAP);
    let runs = unbroken(pictures, &times).into_iter().filter_map(trimmed).collect();
    Ok(Placement { shift_us, time_error, runs })
}

/// For each picture the latest time so far, which stands in for its arrival.
fn rising_times(pictures: &[Picture]) -> Result<Vec<UnixMicros>, String> {
    let mut latest = UnixMicros::MIN;
    let rise = |picture: &Picture| {
        latest = latest.max(picture.time);
        match latest.since(picture.time) {
            back if back > REORDERING_MAX => Err(format!("they go back by {} s", back.as_secs())),
            _ => Ok(latest),
        }
    };
    pictures.iter().map(rise).collect()
}

/// The shift and the remaining error.
fn align(
    piece: &Piece,
    pictures: &[Picture],
    times: &[UnixMicros],
    landmarks: &[Landmark],
) -> Result<(i64, Duration), String> {
    // A picture that occurs twice, as in a still scene, says nothing about time.
    let mut unique = HashMap::new();
    for (picture, time) in pictures.iter().zip(times) {
        let hash = picture_hash(picture.track.codec, &picture.frame.data);
        unique.entry(hash).and_modify(|known| *known = None).or_insert(Some(*time));
    }
    let twin = |landmark: &Landmark| {
        let on_card = (*unique.get(&landmark.hash)?)?;
        Some((landmark.time.0.saturating_sub(on_card.0), landmark.time_error))
    };
    let is_near = |(shift, _): &(i64, _)| magnitude(*shift) <= piece.clock_error + TOLERANCE;
    let (mut near, far): (Vec<_>, Vec<_>) = landmarks.iter().filter_map(twin).partition(is_near);
    near.sort_unstable();
    match (near.get(near.len() / 2), far.first()) {
        (Some(&(shift, _)), _) => {
            let error = |(other, stated): &(i64, Duration)| *stated + magnitude(other - shift);
            let drift = piece.period.end.since(piece.period.start) / DRIFT_PARTS;
            // The stored pictures have the time of their arrival. The clocks tell how late that was, unless the
            // camera's was set since or it stamps late; then the usual latency is the limit.
            let delay = (magnitude(shift) + piece.clock_error).max(LATENCY);
            // No picture arrives before it is taken. If one seems to, the near ones may agree only because they came late.
            let early = far.iter().filter(|(other, _)| *other < 0);
            Ok((shift, delay.max(near.iter().chain(early).map(error).max().unwrap_or_default() + drift)))
        }
        (None, Some(&(shift, _))) => {
            let seconds = magnitude(shift).as_secs_f64();
            Err(format!("they differ by {seconds:.0} s from those of the same pictures in the recording"))
        }
        (None, None) => Ok((0, piece.clock_error + LATENCY)),
    }
}

fn magnitude(us: i64) -> Duration {
    Duration::from_micros(us.unsigned_abs())
}

fn unbroken(pictures: &[Picture], times: &[UnixMicros]) -> Vec<Range<usize>> {
    let steps: Vec<_> = times.windows(2).map(|pair| pair[1].since(pair[0])).collect();
    let mut usual: Vec<_> = steps.iter().copied().filter(|step| !step.is_zero()).collect();
    usual.sort_unstable();
    let longest =
        usual.get(usual.len() / 2).map_or(PAUSE_MAX, |usual| (*usual * 4).clamp(PAUSE_MAX, 8 * PAUSE_MAX));
    let breaks = (1..pictures.len()).filter(|at| steps[at - 1] > longest || pictures[*at].follows_loss);
    let mut start = 0;
    breaks.chain([pictures.len()]).map(|end| std::mem::replace(&mut start, end)..end).collect()
}

/// The part of unbroken pictures that the piece needs, if any.
fn trim(
    piece: &Piece,
    pictures: &[Picture],
    times: &[UnixMicros],
    whole: Range<usize>,
    overlap: Duration,
) -> Option<Run> {
    let TimeRange { start, end } = piece.period;
    let is_allowed = |at: usize| piece.deleted_until.is_none_or(|until| times[at] >= until);
    let keys = || whole.clone().filter(|at| pictures[*at].frame.key && is_allowed(*at));
    let from = if piece.continues { start } else { start - overlap };
    let first = keys().rfind(|at| times[*at] <= from).or_else(|| keys().next())?;
    // The next piece can then begin with exactly that keyframe.
    let seam = keys().rfind(|at| piece.is_continued && *at > first && times[*at] >= start + OVERLAP);
    let beyond = || (first..whole.end).find(|at| times[*at] > end + overlap);
    let after = seam.or_else(beyond).unwrap_or(whole.end);
    let run = Run { pictures: first..after, end: times[after.min(whole.end - 1)] };
    let covered = run.end.min(end).since(times[first].max(start));
    (covered >= PROGRESS_MIN.min(end.since(start))).then_some(run)
}

#[cfg(test)]
mod tests;
