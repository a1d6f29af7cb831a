//! The frames of one segment of a playlist, which can be converted before they are packaged.

use bytes::Bytes;
use media::pictures::Pictures;
use media::read::ParsedFragment;
use media::remux::{init_segment, media_segment};
use media::{AudioTrack, Sample, VideoCodec, VideoTrack};
use wire::{TimeRange, UnixMicros};

use super::durations::last_until_next_shown;
use crate::error::PlaybackError;
use crate::transcoder::{Transcoders, convert};

pub struct MediaSegment {
    pub data: Bytes,
    /// When its fragments were recorded.
    pub start: UnixMicros,
    pub end: UnixMicros,
}

pub struct PlayerSegment {
    pub(super) video: VideoTrack,
    /// `None` if sound is left out.
    pub(super) audio: Option<AudioTrack>,
    pub(super) fragments: Vec<ParsedFragment>,
    /// The frames since the last keyframe, if it doesn't begin with one and is to be converted.
    pub(super) lead_in: Vec<Sample>,
    pub(super) position_90k: i64,
    pub(super) recorded: TimeRange,
    pub(super) with_header: bool,
}

impl PlayerSegment {
    pub fn init_segment(&self) -> Bytes {
        init_segment(&self.video, self.audio.as_ref())
    }

    pub fn media_segment(&self) -> MediaSegment {
        let mut fragments = self.fragments.clone();
        last_until_next_shown(fragments.iter_mut().flat_map(|fragment| &mut fragment.video).collect());
        let mut data = media_segment(&fragments, self.audio.as_ref(), self.position_90k);
        if self.with_header {
            data = [self.init_segment(), data].concat().into();
        }
        MediaSegment { data, start: self.recorded.start, end: self.recorded.end }
    }

    /// Each keyframe lasts until the next, so the segment keeps its length. One that doesn't begin with a keyframe stays as it is.
    #[must_use]
    pub fn only_keyframes(mut self) -> Self {
        let Some(info) = self.fragments.first().map(|first| first.info.clone()).filter(|info| info.key)
        else {
            return self;
        };
        let (mut video, mut audio) = (Vec::<Sample>::new(), Vec::new());
        for fragment in std::mem::take(&mut self.fragments) {
            audio.extend(fragment.audio);
            for frame in fragment.video {
                match video.last_mut().filter(|_| !frame.key) {
                    Some(keyframe) => keyframe.duration = keyframe.duration.saturating_add(frame.duration),
                    None => video.push(Sample { cts_offset: 0, ..frame }),
                }
            }
        }
        Self { fragments: vec![ParsedFragment { info, video, audio }], ..self }
    }

    /// The same times and sound, with pictures in H.264.
    pub async fn in_h264(mut self, transcoders: &Transcoders) -> Result<Self, PlaybackError> {
        let first = self.fragments.first().filter(|_| self.video.codec != VideoCodec::H264);
        let Some(info) = first.map(|first| first.info.clone()) else { return Ok(self) };
        let (mut frames, mut audio) = (std::mem::take(&mut self.lead_in), Vec::new());
        for fragment in std::mem::take(&mut self.fragments) {
            frames.extend(fragment.video);
            audio.extend(fragment.audio);
        }
        let _turn = transcoders.turn_of_piece().await?;
        let converted = convert(&Pictures { track: self.video.clone(), frames }, info.decode_time_90k).await;
        let Pictures { track, frames } = converted.map_err(|error| PlaybackError::Busy(error.to_string()))?;
        Ok(Self { video: track, fragments: vec![ParsedFragment { info, video: frames, audio }], ..self })
    }
}
