//! Turns the frames of a camera into segment files.
//!
//! It decides where fragments and segments begin and end, and assigns media times to frames. Guarantees:
//! * every fragment contains a video frame;
//! * a segment begins with a keyframe, or continues the one before it without a step in media time ([`crate::lead_in`]);
//! * `Closed` follows all parts of its segment, and every header is followed by a fragment;
//! * no frame is dropped for its timestamp;
//! * only one open fragment is kept in memory, limited in duration and size;
//! * all times in a segment are by the same clock: if the wall clock is adjusted, the next keyframe begins
//!   a new segment.

mod open;

use std::time::Duration;

use bytes::Bytes;
use wire::proto::{OtherDevice, Segment};
use wire::{LedgerId, SegmentNumber, SiteId, UnixMicros};

use crate::VIDEO_TIMESCALE;
use crate::audio_clock::AudioClock;
use crate::frame::{ArrivalTime, AudioFrame, AudioTrack, VideoCodec, VideoFrame, VideoTrack};
use crate::preview::FragmentPreview;
use crate::retime::Retimer;
use crate::rounds::Rounds;
use crate::sample::Sample;
use crate::timeline::{VideoClock, ticks};
use open::{Identity, OpenFragment, OpenSegment};

/// A fragment is closed before it would exceed this size.
pub const FRAGMENT_BYTES_MAX: usize = 32 << 20;
/// Larger frames are dropped and leave a gap in the stream.
pub const FRAME_BYTES_MAX: usize = 64 << 20;
/// No segment has more fragments. After this many without a keyframe, frames are dropped until the next one.
pub const FRAGMENTS_MAX: usize = 3600;
/// A segment waits this long for the keyframe that would end it. Then the next one continues it, since footage is signed, and can
/// be exported, only once its segment has ended.
pub const KEYFRAME_PATIENCE: Duration = Duration::from_secs(20);

/// Durations of segments and fragments.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SegmenterConfig {
    /// A segment ends at the first keyframe after this time, or [`KEYFRAME_PATIENCE`] later without one; about 10 s.
    pub segment: Duration,
    /// A fragment ends at a keyframe, or after this time; about 1 s.
    pub fragment: Duration,
    /// Used instead of `segment` for the first segment, so that simulated cameras don't all commit at the same time.
    pub first_segment: Duration,
}

/// What has to be written.
#[derive(Clone, Debug, PartialEq)]
pub enum SegmenterOutput {
    /// The next bytes of a segment file.
    Part(SegmentPart),
    /// The file is complete. This is its entry.
    Closed(Box<Segment>),
}

/// The next bytes of a segment file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SegmentPart {
    pub segment: SegmentNumber,
    /// 0 for the header, n for the nth fragment.
    pub part: u32,
    pub data: Bytes,
    /// BLAKE3 of `data`.
    pub hash: [u8; 32],
    /// BLAKE3 of the file up to the end of this part.
    pub running_hash: [u8; 32],
    /// When its first frame arrived. For a header: the frame for which it was created.
    pub first_arrival: ArrivalTime,
    /// When its last video frame arrived.
    pub last_arrival: ArrivalTime,
    /// 0 for a header.
    pub video_frames: u32,
    /// Does it begin with a keyframe? False for a header.
    pub key: bool,
    /// Does its segment begin without a keyframe, and so need the one before it?
    pub continues: bool,
}

/// Creates the segment files of one camera stream.
pub struct Segmenter {
    identity: Identity,
    config: SegmenterConfig,
    tracks: Option<(VideoTrack, Option<AudioTrack>)>,
    retimer: Retimer,
    video_clock: VideoClock,
    audio_clock: AudioClock,
    next_number: SegmentNumber,
    open: Option<OpenSegment>,
    last_recorded: Option<ArrivalTime>,
    /// Were frames lost since the last keyframe?
    frames_lost: bool,
    /// The fragments that were closed since the last keyframe.
    fragments_since_keyframe: usize,
    other_device: Option<Box<OtherDevice>>,
    clock_offset_us: Option<i64>,
    /// A fragment also ends at the first frame after each of their beats.
    rounds: Option<Rounds>,
}

impl Segmenter {
    /// For a new ledger: segment numbers and media time begin at 0. `time_error_us` is the maximum error of
    /// the wall clock.
    pub fn new(ledger: LedgerId, config: SegmenterConfig, time_error_us: u32) -> Self {
        Self {
            identity: Identity { site: String::new(), ledger: ledger.to_proto(), time_error_us },
            config,
            tracks: None,
            retimer: Retimer::default(),
            video_clock: VideoClock::default(),
            audio_clock: AudioClock::default(),
            next_number: SegmentNumber(0),
            open: None,
            last_recorded: None,
            frames_lost: false,
            fragments_since_keyframe: 0,
            other_device: None,
            clock_offset_us: None,
            rounds: None,
        }
    }

    /// Stores the site's name in files and entries, so that exports can be verified.
    #[must_use]
    pub fn of_site(mut self, site: &SiteId) -> Self {
        self.identity.site = site.as_str().to_owned();
        self
    }

    /// Sets the number of the first segment. Lower numbers are used by recovered files.
    #[must_use]
    pub fn starting_at(mut self, number: SegmentNumber) -> Self {
        self.next_number = number;
        self
    }

    /// Sets how far the machine's own clock is ahead of the arrival times, if that is known. It applies to
    /// segments that begin later.
    pub fn set_clock_offset(&mut self, offset_us: Option<i64>) {
        self.clock_offset_us = offset_us;
    }

    /// Ends fragments in time for these rounds from now on, or stops that. It makes up to twice as many.
    pub fn set_rounds(&mut self, rounds: Option<Rounds>) {
        self.rounds = rounds;
    }

    /// Marks the segments that begin later as coming from another device than the camera, or ends that.
    pub fn set_other_device(&mut self, other: Option<OtherDevice>, includes_open_segment: bool) {
        self.other_device = other.map(Box::new);
        if let Some(open) = self.open.as_mut().filter(|_| includes_open_segment) {
            open.other_device.clone_from(&self.other_device);
        }
    }

    /// Sets the maximum error of arrival times. Call it between segments.
    pub fn set_time_error(&mut self, time_error_us: u32) {
        self.identity.time_error_us = time_error_us;
    }

    /// A new connection to the camera begins, with a new origin for its timestamps. Closes the open
    /// segment. The next keyframe begins a new one, with a media time calculated from its arrival.
    ///
    /// This can also be called when parameters change within a connection, but [`Self::parameters`] keeps
    /// the camera's timing.
    pub fn connected(&mut self, video: VideoTrack, audio: Option<AudioTrack>) -> Vec<SegmenterOutput> {
        let outputs = self.cut();
        self.retimer.reset();
        self.video_clock.reset();
        self.audio_clock.reset();
        self.set_tracks(video, audio);
        outputs
    }

    /// Sets the parameters within a connection, before the keyframe that they apply to. Closes the open
    /// segment if they have changed. The origin of timestamps stays the same.
    pub fn parameters(&mut self, video: VideoTrack, audio: Option<AudioTrack>) -> Vec<SegmenterOutput> {
        let outputs = match &self.tracks {
            Some((old_video, old_audio)) if *old_video == video && *old_audio == audio => return Vec::new(),
            _ => self.cut(),
        };
        self.set_tracks(video, audio);
        outputs
    }

    fn set_tracks(&mut self, video: VideoTrack, audio: Option<AudioTrack>) {
        // Audio without a clock rate has no usable timestamps.
        let audio = audio.filter(|audio| audio.clock_rate > 0);
        if let Some(audio) = &audio {
            self.audio_clock.set_rate(audio.clock_rate);
        }
        self.tracks = Some((video, audio));
    }

    /// Adds the next video frame, in decoding order. If no segment is open, frames are dropped until a
    /// keyframe.
    pub fn video(&mut self, mut frame: VideoFrame) -> Vec<SegmenterOutput> {
        let mut outputs = Vec::new();
        if frame.data.is_empty() {
            return outputs;
        }
        frame.pts_90k = self.retimer.correct(frame.pts_90k, frame.arrival);
        if self.video_clock.jumps(frame.pts_90k) {
            outputs.extend(self.cut());
            self.video_clock.reset();
            self.audio_clock.reset();
        }
        if frame.data.len() > FRAME_BYTES_MAX {
            outputs.extend(self.cut());
            return outputs;
        }
        if self.tracks.is_none() || (self.open.is_none() && !frame.key) {
            return outputs;
        }
        let arrival = frame.arrival;
        if self.video_clock.measure(frame.pts_90k, arrival) {
            self.audio_clock.reset();
        }
        let time = self.video_clock.place(frame.pts_90k, arrival);
        self.video_clock.note_report(&frame);
        let began = self.open.as_ref().map(|segment| segment.began.1);
        let by_other_clock = began.filter(|began| arrival.clock_step_since(*began).is_some());
        if let Some(began) = by_other_clock {
            frame.arrival = arrival.rebase_on_clock_of(began);
        }
        outputs.extend(self.make_room(&frame, time, by_other_clock.is_some()));
        if self.open.is_none() {
            if !frame.key && self.fragments_since_keyframe >= FRAGMENTS_MAX {
                return outputs;
            }
            frame.arrival = arrival;
            outputs.extend(self.begin_segment(time, arrival, !frame.key));
        }
        if frame.key {
            self.fragments_since_keyframe = 0;
        }
        self.frames_lost &= !frame.key;
        if let Some(segment) = &mut self.open {
            let start = self.video_clock.end();
            let fragment = segment.fragment.get_or_insert_with(|| OpenFragment::begin(start.max(time)));
            fragment.frames_lost |= self.frames_lost;
            fragment.push_video(frame, time);
            self.last_recorded = Some(arrival);
        }
        outputs
    }

    /// Adds the next audio frame to the open fragment. Dropped if there is none.
    pub fn audio(&mut self, frame: AudioFrame) -> Vec<SegmenterOutput> {
        let Some((_, Some(track))) = &self.tracks else { return Vec::new() };
        let fragment = self.open.as_mut().and_then(|segment| segment.fragment.as_mut());
        match (fragment, self.video_clock.position_of(&frame)) {
            (Some(fragment), Some(position))
                if !frame.data.is_empty() && fragment.bytes() + frame.data.len() <= FRAGMENT_BYTES_MAX =>
            {
                let dts = self.audio_clock.place(frame.pts, position);
                let duration = track.duration_of(&frame.data);
                fragment.push_audio(Sample { data: frame.data, dts, cts_offset: 0, duration, key: true });
            }
            _ => self.audio_clock.observe(frame.pts),
        }
        Vec::new()
    }

    /// Frames were lost before the next one. Recording continues, and fragments are marked until the next
    /// keyframe.
    pub fn frames_lost(&mut self) {
        self.frames_lost = true;
        if let Some(fragment) = self.open.as_mut().and_then(|segment| segment.fragment.as_mut()) {
            fragment.frames_lost = true;
        }
    }

    /// There are no frames for the time between the last one and the next. The open segment ends with its last frame, so that this
    /// time is in no segment. Fragments are marked until the next keyframe, as after [`Self::frames_lost`].
    pub fn hole(&mut self) {
        self.frames_lost = true;
        if let Some(segment) = &mut self.open {
            segment.ends_at_hole = true;
        }
    }

    /// Closes the open fragment and segment, at the end of a connection or of recording. Frames are dropped
    /// until the next keyframe.
    pub fn cut(&mut self) -> Vec<SegmenterOutput> {
        self.close_segment(None)
    }

    /// Ends the open segment at the first keyframe after `length`, unless it ends earlier anyway. It is meant for a segment
    /// that can't be written, so no other one continues it for want of a keyframe.
    pub fn shorten_segment(&mut self, length: Duration) {
        if let Some(segment) = &mut self.open {
            segment.target = segment.target.min(length);
            segment.awaits_keyframe = true;
        }
    }

    /// The open fragment, without its last frame, whose duration isn't known yet. Frames aren't copied.
    pub fn preview(&self) -> Option<FragmentPreview> {
        self.open.as_ref()?.preview()
    }

    /// How many frames were placed by their arrival, because their timestamps contradicted it.
    pub fn retimed_frames(&self) -> u64 {
        self.retimer.count
    }

    /// Does recording wait for a keyframe?
    pub fn waits_for_keyframe(&self) -> bool {
        self.open.is_none()
    }

    /// The number of the open segment.
    pub fn open_segment(&self) -> Option<SegmentNumber> {
        self.open.as_ref().map(|segment| segment.number)
    }

    /// When the frame is expected that ends the open fragment, unless a keyframe comes before.
    pub fn fragment_end_boot_us(&self) -> Option<u64> {
        let (_, began) = self.open.as_ref()?.fragment.as_ref()?.began()?;
        match self.rounds {
            Some(rounds) => Some(rounds.beat_after(began.boot_us)),
            None => began.boot_us.checked_add(self.config.fragment.as_micros().try_into().ok()?),
        }
    }

    /// When the last recorded video frame arrived.
    pub fn last_frame_at(&self) -> Option<ArrivalTime> {
        self.last_recorded
    }

    /// Closes the open fragment, and possibly the segment, if `frame` must not be added to it.
    fn make_room(&mut self, frame: &VideoFrame, time: i64, clock_was_set: bool) -> Vec<SegmenterOutput> {
        let Some(segment) = &self.open else { return Vec::new() };
        let Some(fragment) = &segment.fragment else { return Vec::new() };
        if segment.ends_at_hole {
            // The last picture stands until the next, if that depends on it, or if sound may have gone on meanwhile.
            let is_bridged = !frame.key || self.tracks.as_ref().is_some_and(|(_, audio)| audio.is_some());
            let end = fragment.last_arrival().filter(|_| is_bridged).map(|arrival| (time, arrival));
            return self.close_segment(end);
        }
        let next = Some((time, frame.arrival.wall));
        // A fragment for each JPEG would take a sync for each.
        let begins_group =
            frame.key && self.tracks.as_ref().is_some_and(|(video, _)| video.codec != VideoCodec::Mjpeg);
        let fragment_is_full = begins_group || self.fragment_is_full(fragment, frame, time);
        let has_lasted = |length| lasts(segment.began, (time, frame.arrival), length);
        // The footage that a segment needs is looked for by its times, so both must be by the same clock.
        let is_overdue = !clock_was_set
            && !segment.awaits_keyframe
            && has_lasted(segment.target.saturating_add(KEYFRAME_PATIENCE));
        let is_at_limit = segment.fragments().max(self.fragments_since_keyframe) + 1 >= FRAGMENTS_MAX;
        let segment_is_full = frame.key && (clock_was_set || has_lasted(segment.target))
            || fragment_is_full && (is_overdue || is_at_limit);
        if segment_is_full {
            self.close_segment(next)
        } else if fragment_is_full {
            self.close_fragment(next)
        } else {
            Vec::new()
        }
    }

    fn fragment_is_full(&self, fragment: &OpenFragment, frame: &VideoFrame, time: i64) -> bool {
        let has_passed_beat = |began: ArrivalTime| {
            self.rounds.is_some_and(|rounds| frame.arrival.boot_us >= rounds.beat_after(began.boot_us))
        };
        fragment.began().is_some_and(|began| {
            has_passed_beat(began.1) || lasts(began, (time, frame.arrival), self.config.fragment)
        }) || fragment.bytes() + frame.data.len() > FRAGMENT_BYTES_MAX
    }

    fn begin_segment(&mut self, time: i64, arrival: ArrivalTime, continues: bool) -> Option<SegmenterOutput> {
        let (video, audio) = self.tracks.as_ref()?;
        let number = self.next_number;
        self.next_number.0 += 1;
        let is_first = self.last_recorded.is_none();
        let target = if is_first { self.config.first_segment } else { self.config.segment };
        let (mut segment, header) =
            OpenSegment::begin(number, (video, audio.as_ref()), (time, arrival), target, continues);
        segment.clock_offset_us = self.clock_offset_us;
        segment.other_device.clone_from(&self.other_device);
        self.open = Some(segment);
        Some(SegmenterOutput::Part(header))
    }

    fn close_fragment(&mut self, next: Option<(i64, UnixMicros)>) -> Vec<SegmenterOutput> {
        let Some(segment) = &mut self.open else { return Vec::new() };
        let Some(fragment) = segment.fragment.take() else { return Vec::new() };
        match segment.close_fragment(fragment, next, &self.identity) {
            Some((part, end)) => {
                self.video_clock.close(end);
                self.fragments_since_keyframe += 1;
                vec![SegmenterOutput::Part(part)]
            }
            None => Vec::new(),
        }
    }

    fn close_segment(&mut self, next: Option<(i64, UnixMicros)>) -> Vec<SegmenterOutput> {
        let mut outputs = self.close_fragment(next);
        if let Some(segment) = self.open.take() {
            outputs.push(SegmenterOutput::Closed(Box::new(segment.finish())));
        }
        outputs
    }
}

/// Has `duration` passed? Normally by media time. If a camera's clock has stopped, by arrival time, which
/// allows for twice the duration because of network delays.
fn lasts((from, arrived): (i64, ArrivalTime), (to, arrives): (i64, ArrivalTime), duration: Duration) -> bool {
    let us = u64::try_from(duration.as_micros()).unwrap_or(u64::MAX);
    to - from >= ticks(us, VIDEO_TIMESCALE)
        || arrives.boot_us.saturating_sub(arrived.boot_us) >= us.saturating_mul(2)
}
