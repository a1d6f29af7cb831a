//! A period of a card, frame by frame.

use std::collections::VecDeque;
use std::time::Duration;

use media::{AudioFrame, AudioTrack, VideoFrame, VideoTrack};
use tokio::time::{timeout, timeout_at};
use wire::{TimeRange, UnixMicros, clock};

use super::error::{CardError, CardErrorKind};
use crate::source::rtsp::{Item, Picture, Playing, ReplayProgress, RtspError, Teardowns, TrackKind};

/// The time that the caller takes for a frame doesn't count.
const PICTURE_TIMEOUT: Duration = Duration::from_secs(10);
/// After the last picture of a section, silence for this long means that no other section follows. After the last of the
/// period, sound that lags behind gets as long.
const SECTION_TIMEOUT: Duration = Duration::from_secs(2);
/// A longer pause between two pictures says nothing about the next.
const INTERVAL_MAX: Duration = Duration::from_secs(8);
const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);
/// A replay begins with the keyframe before its period. "Smart" codecs have one every 20 s.
const LEAD_MAX: Duration = Duration::from_secs(60);
/// Pictures, and frames of sound, for each second of the period and its lead. This ends a replay that goes in circles.
const FRAMES_PER_SECOND_MAX: u64 = 240;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ReplayItem {
    /// Comes before the first picture, and when the parameters change.
    Track(VideoTrack),
    /// The first is a keyframe, usually from before the period. Only `camera_time` says when it was taken.
    Video { frame: VideoFrame, camera_time: UnixMicros },
    /// It may be ahead of the pictures, or behind them.
    Audio { frame: AudioFrame, camera_time: UnixMicros },
    /// The next picture is a keyframe.
    FramesLost,
}

pub struct Replay {
    /// `None` after its end.
    playing: Option<Playing>,
    frames: Frames,
    audio: Option<AudioTrack>,
    teardowns: Teardowns,
    /// For the next picture.
    waited: Duration,
}

impl Replay {
    pub(super) fn new(
        playing: Playing,
        period: TimeRange,
        audio: Option<AudioTrack>,
        teardowns: Teardowns,
    ) -> Self {
        let frames = Frames { awaits_sound: audio.is_some(), ..Frames::new(period) };
        Self { playing: Some(playing), frames, audio, teardowns, waited: Duration::ZERO }
    }

    pub(super) fn empty(period: TimeRange, teardowns: Teardowns) -> Self {
        Self { playing: None, frames: Frames::new(period), audio: None, teardowns, waited: Duration::ZERO }
    }

    pub(crate) fn limit_window(&mut self, bytes: Option<usize>) {
        self.playing.iter_mut().for_each(|playing| playing.limit_window(bytes));
    }

    pub fn audio(&self) -> Option<&AudioTrack> {
        self.audio.as_ref()
    }

    /// `None` when pictures and sound have passed the period, or if the card has no more. After an error, or if this future is
    /// dropped, the replay can only be closed.
    pub async fn next(&mut self) -> Result<Option<ReplayItem>, CardError> {
        loop {
            if let Some(item) = self.frames.ready.pop_front() {
                return Ok(Some(item));
            }
            let Some(playing) = &mut self.playing else { return Ok(None) };
            let awaits_pictures = self.frames.awaits_pictures;
            let expects_picture = self.frames.expects_picture();
            let may_end =
                |playing: &Playing| !expects_picture || playing.replay_progress() != ReplayProgress::Playing;
            let (began, limit) =
                (clock::now(), if may_end(playing) { SECTION_TIMEOUT } else { PICTURE_TIMEOUT });
            // If the camera keeps sending sound, the timeout never fires.
            let next = match limit.checked_sub(self.waited) {
                Some(left) => timeout_at((began + left).into(), playing.next()).await.ok(),
                None => None,
            };
            self.waited += clock::now().saturating_duration_since(began);
            let goes_on = match next {
                Some(Ok(item)) => {
                    if awaits_pictures && matches!(item, Item::Picture(_)) {
                        self.waited = Duration::ZERO;
                    }
                    self.frames.take(item)?;
                    self.frames.awaits_pictures || self.frames.awaits_sound
                }
                None | Some(Err(RtspError::Closed)) if may_end(playing) => false,
                Some(Err(error)) => return Err(error.into()),
                None => {
                    let detail = format!("the camera's card delivered no picture for {} s", limit.as_secs());
                    return Err(CardError::new(CardErrorKind::Slow, detail));
                }
            };
            if !goes_on {
                self.playing = None;
            }
        }
    }

    /// Returns when the camera's session is free. Dropping a replay frees it in the background.
    pub async fn close(mut self) {
        self.playing = None;
        let _ = timeout(CLOSE_TIMEOUT, self.teardowns.finished()).await; // it goes on in the background
    }
}

/// Lets through what can be decoded and belongs to the period. Pure.
struct Frames {
    period: TimeRange,
    ready: VecDeque<ReplayItem>,
    track: Option<VideoTrack>,
    next_track: Option<VideoTrack>,
    needs_keyframe: bool,
    /// Until one after the period has come.
    awaits_pictures: bool,
    awaits_sound: bool,
    /// The time of the latest picture, and how long after the one before it was taken.
    latest: Option<(UnixMicros, Duration)>,
    pictures_left: u64,
    sounds_left: u64,
}

impl Frames {
    fn new(period: TimeRange) -> Self {
        let most =
            (period.end.since(period.start) + LEAD_MAX).as_secs().saturating_mul(FRAMES_PER_SECOND_MAX);
        Self {
            period,
            ready: VecDeque::new(),
            track: None,
            next_track: None,
            needs_keyframe: true,
            awaits_pictures: true,
            awaits_sound: false,
            latest: None,
            pictures_left: most,
            sounds_left: most,
        }
    }

    /// A camera need not mark the last picture of a period. At a low rate, none that is later shows the end either.
    fn expects_picture(&self) -> bool {
        let is_last = |(time, interval)| interval <= INTERVAL_MAX && time + interval >= self.period.end;
        self.awaits_pictures && !self.latest.is_some_and(is_last)
    }

    fn take(&mut self, item: Item) -> Result<(), CardError> {
        match item {
            Item::Parameters(_) | Item::Picture(_) | Item::Unreadable { .. } if !self.awaits_pictures => {}
            Item::Parameters(found) => {
                self.next_track =
                    Some(found.map_err(|why| faulty(&format!("has video that can't be recorded: {why}")))?);
            }
            Item::Picture(picture) => return self.picture(picture),
            Item::Audio(frame) => {
                let camera_time = frame.arrival.wall;
                self.sounds_left = self.sounds_left.checked_sub(1).ok_or_else(too_many)?;
                self.awaits_sound &= camera_time < self.period.end;
                if (self.period.start - LEAD_MAX..self.period.end).contains(&camera_time) {
                    self.ready.push_back(ReplayItem::Audio { frame, camera_time });
                }
            }
            Item::Unreadable { kind: TrackKind::Video, .. } => self.lose(),
            Item::Unreadable { .. } | Item::Metadata { .. } | Item::Sound(_) => {}
        }
        Ok(())
    }

    fn picture(&mut self, Picture { frame, lost_packets }: Picture) -> Result<(), CardError> {
        let camera_time = frame.arrival.wall;
        if camera_time == UnixMicros::MIN {
            return Err(faulty("doesn't say when its pictures were taken"));
        }
        if camera_time < self.period.start - LEAD_MAX {
            let early_s = self.period.start.since(camera_time).as_secs();
            return Err(faulty(&format!(
                "replays pictures from {early_s} s before the time that was asked for"
            )));
        }
        if camera_time >= self.period.end {
            self.awaits_pictures = false;
            return Ok(());
        }
        self.latest =
            Some((camera_time, self.latest.map(|(time, _)| camera_time.since(time)).unwrap_or_default()));
        self.pictures_left = self.pictures_left.checked_sub(1).ok_or_else(too_many)?;
        if lost_packets > 0 {
            self.lose();
        }
        if frame.data.is_empty() || self.needs_keyframe && !frame.key {
            return Ok(());
        }
        if let Some(track) = self.next_track.take().filter(|next| self.track.as_ref() != Some(next)) {
            self.track = Some(track.clone());
            self.ready.push_back(ReplayItem::Track(track));
        }
        self.needs_keyframe = false;
        self.ready.push_back(ReplayItem::Video { frame, camera_time });
        Ok(())
    }

    fn lose(&mut self) {
        if !std::mem::replace(&mut self.needs_keyframe, true) {
            self.ready.push_back(ReplayItem::FramesLost);
        }
    }
}

fn faulty(what: &str) -> CardError {
    CardError::new(CardErrorKind::Faulty, format!("the camera's card {what}"))
}

fn too_many() -> CardError {
    faulty(&format!("replays more than {FRAMES_PER_SECOND_MAX} frames for each second"))
}

#[cfg(test)]
mod tests {
    use media::ArrivalTime;

    use super::*;

    fn frames() -> Frames {
        Frames::new(TimeRange::from_micros(100_000_000, 101_000_000))
    }

    fn picture(time_us: i64, key: bool, lost_packets: u32) -> Item {
        let arrival = ArrivalTime { wall: UnixMicros(time_us), boot_us: 0 };
        let frame =
            VideoFrame { pts_90k: 0, rtp: 0, key, data: vec![1].into(), arrival, sender_report: None };
        Item::Picture(Picture { frame, lost_packets })
    }

    #[test]
    fn pictures_begin_and_resume_with_a_keyframe_and_end_with_the_period() {
        let mut frames = frames();
        for (time_ms, key, lost) in [
            (99_000, false, 0),
            (99_500, true, 0),
            (100_100, false, 2),
            (100_200, false, 0),
            (100_300, true, 0),
        ] {
            assert_eq!(frames.take(picture(time_ms * 1000, key, lost)), Ok(()));
        }
        for time_us in [101_000_000, 100_900_000] {
            assert_eq!((frames.take(picture(time_us, true, 0)), frames.awaits_pictures), (Ok(()), false));
        }
        let time = |item: &ReplayItem| {
            if let ReplayItem::Video { camera_time, .. } = item { Some(camera_time.0) } else { None }
        };
        assert_eq!(
            frames.ready.iter().map(time).collect::<Vec<_>>(),
            [Some(99_500_000), None, Some(100_300_000)]
        );
    }

    #[test]
    fn no_picture_is_expected_if_the_next_would_be_after_the_period() {
        let expects = |times_ms: &[i64]| {
            let mut frames = frames();
            times_ms.iter().for_each(|time_ms| frames.take(picture(time_ms * 1000, true, 0)).unwrap());
            frames.expects_picture()
        };
        assert!(expects(&[]) && expects(&[100_000, 100_040]) && expects(&[60_000, 100_000]));
        assert!(!expects(&[95_000, 99_000]));
    }

    #[test]
    fn undated_early_and_endless_pictures_are_faults() {
        let why = |time_us| frames().take(picture(time_us, true, 0)).unwrap_err().detail;
        assert!(why(i64::MIN).contains("doesn't say when"));
        assert!(why(39_000_000).contains("61 s before"));
        let mut frames = frames();
        let taken = (0..20_000).take_while(|_| frames.take(picture(100_000_000, true, 0)).is_ok()).count();
        assert_eq!(taken, 61 * 240);
    }
}
