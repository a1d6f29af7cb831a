//! The video for one process of a module: one MP4 without holes, and where its seconds lie in the recording. Pure.

use std::collections::VecDeque;
use std::time::Duration;

use bytes::{Buf, Bytes};
use media::remux::{LiveMuxer, init_segment};
use media::{Sample, VIDEO_TIMESCALE, VideoTrack};
use wire::UnixMicros;

/// If more than either waits for a module, it loses that video, and goes on at the next keyframe.
const QUEUE_MAX: Duration = Duration::from_secs(30);
const QUEUE_BYTES_MAX: usize = 32 << 20;
/// An hour at the usual length of fragments. Earlier times are reckoned back from the oldest.
const ANCHORS_MAX: usize = 4096;

#[derive(Clone)]
pub(crate) struct Fragment {
    pub(crate) track: VideoTrack,
    /// When its first frame arrived.
    pub(crate) start: UnixMicros,
    pub(crate) samples: Vec<Sample>,
    /// No fragment is missing before it.
    pub(crate) follows: bool,
}

impl Fragment {
    pub(crate) fn is_key(&self) -> bool {
        self.samples.first().is_some_and(|first| first.key)
    }

    pub(crate) fn end(&self) -> UnixMicros {
        self.start + self.length()
    }

    fn length(&self) -> Duration {
        Duration::from_secs(self.samples.iter().map(|sample| u64::from(sample.duration)).sum())
            / VIDEO_TIMESCALE
    }

    pub(crate) fn bytes(&self) -> usize {
        self.samples.iter().map(|sample| sample.data.len()).sum()
    }
}

#[derive(Clone, Copy)]
struct Anchor {
    video: Duration,
    recorded: UnixMicros,
}

pub(crate) struct Feed {
    track: VideoTrack,
    muxer: LiveMuxer,
    queue: VecDeque<Fragment>,
    needs_keyframe: bool,
    /// What is left of the piece that is being written.
    piece: Bytes,
    anchors: VecDeque<Anchor>,
    end: Duration,
}

impl Feed {
    /// `first` begins with a keyframe.
    pub(crate) fn new(first: Fragment) -> Self {
        Self {
            piece: init_segment(&first.track, None),
            track: first.track.clone(),
            muxer: LiveMuxer::default(),
            needs_keyframe: false,
            anchors: [Anchor { video: Duration::ZERO, recorded: first.start }].into(),
            end: Duration::ZERO,
            queue: [first].into(),
        }
    }

    /// Otherwise it needs another process.
    pub(crate) fn fits(&self, fragment: &Fragment) -> bool {
        fragment.track == self.track
    }

    /// Returns how much video is lost.
    pub(crate) fn push(&mut self, fragment: Fragment) -> Duration {
        let (length, bytes) =
            (self.queue.iter().map(Fragment::length), self.queue.iter().map(Fragment::bytes));
        let (length, mut lost) = (length.sum(), Duration::ZERO);
        if length >= QUEUE_MAX || bytes.sum::<usize>() >= QUEUE_BYTES_MAX {
            self.queue.clear();
            (self.needs_keyframe, lost) = (true, length);
        }
        self.needs_keyframe = (self.needs_keyframe || !fragment.follows) && !fragment.is_key();
        match self.needs_keyframe {
            true => lost += fragment.length(),
            false => self.queue.push_back(fragment),
        }
        lost
    }

    /// What to write next; empty if there is nothing.
    pub(crate) fn pending(&mut self) -> Bytes {
        while self.piece.is_empty()
            && let Some(Fragment { start, samples, .. }) = self.queue.pop_front()
        {
            let (Some(first), Some(last)) = (samples.first(), samples.last()) else { continue };
            self.piece = self.muxer.mux_fragment(&samples);
            let position =
                |dts: i64| Duration::from_micros(self.muxer.position_us(dts).try_into().unwrap_or(0));
            self.anchors.retain_back(ANCHORS_MAX - 1);
            self.anchors.push_back(Anchor { video: position(first.dts), recorded: start });
            self.end = self.end.max(position(last.dts.saturating_add(last.duration.into())));
        }
        self.piece.clone()
    }

    pub(crate) fn advance(&mut self, written: usize) {
        self.piece.advance(written);
    }

    /// Of the video that was given so far.
    pub(crate) fn end(&self) -> Duration {
        self.end
    }

    /// Where video was left out at `time`, this is after the hole.
    pub(crate) fn start_of(&self, time: Duration) -> UnixMicros {
        self.recorded(time, |anchor| anchor.video <= time)
    }

    /// Where video was left out at `time`, this is before the hole.
    pub(crate) fn end_of(&self, time: Duration) -> UnixMicros {
        self.recorded(time, |anchor| anchor.video < time)
    }

    fn recorded(&self, time: Duration, is_before: impl Fn(&Anchor) -> bool) -> UnixMicros {
        let Anchor { video, recorded } =
            self.anchors[self.anchors.partition_point(is_before).saturating_sub(1)];
        let time = time.min(self.end);
        recorded + time.saturating_sub(video) - video.saturating_sub(time)
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    pub(crate) fn at(second: u64) -> UnixMicros {
        UnixMicros(1_800_000_000_000_000) + Duration::from_secs(second)
    }

    /// One frame that lasts a second, and a keyframe every four.
    pub(crate) fn fragment(second: u64) -> Fragment {
        let config = b"\0\0\0\x17avcC\x01\x42\xc0\x1f\xff\xe1\0\x02\x67\x42\x01\0\x02\x68\xce";
        let track = VideoTrack {
            codec: media::VideoCodec::H264,
            sample_entry: [&b"\0\0\0\x6davc1"[..], &[0; 78], config].concat().into(),
            rfc6381: "avc1.42c01f".to_owned(),
            width: 320,
            height: 240,
        };
        let (data, dts) = (format!("<{second}>").into(), (second as i64 + 500) * 90_000);
        let sample = Sample { data, dts, cts_offset: 0, duration: 90_000, key: second.is_multiple_of(4) };
        Fragment { track, start: at(second), samples: vec![sample], follows: true }
    }

    /// The seconds of the frames that the module gets.
    fn drain(feed: &mut Feed) -> Vec<u64> {
        let mut file = Vec::new();
        while let piece @ [_, ..] = &feed.pending()[..] {
            let written = piece.len().min(7);
            file.extend(&piece[..written]);
            feed.advance(written);
        }
        let file = String::from_utf8_lossy(&file);
        (0..100).filter(|second| file.contains(&format!("<{second}>"))).collect()
    }

    #[test]
    fn a_slow_module_goes_on_at_a_keyframe_and_its_times_are_those_of_the_recording() {
        let mut feed = Feed::new(fragment(0));
        feed.push(fragment(1));
        assert_eq!(drain(&mut feed), [0, 1]);
        feed.push(fragment(2));
        assert_eq!(drain(&mut feed), [2]);
        let lost: Duration = (3..38).map(|second| feed.push(fragment(second))).sum();
        assert_eq!((drain(&mut feed), lost.as_secs()), (vec![36, 37], 33));
        let seconds = Duration::from_secs;
        assert_eq!(feed.end(), seconds(5));
        assert_eq!((feed.end_of(seconds(3)), feed.start_of(seconds(3))), (at(3), at(36)));
        assert_eq!(feed.start_of(Duration::from_millis(4500)), at(37) + Duration::from_millis(500));
        assert_eq!((feed.end_of(Duration::ZERO), feed.end_of(Duration::MAX)), (at(0), at(38)));
    }

    #[test]
    fn nothing_is_given_that_depends_on_a_missing_fragment() {
        let mut feed = Feed::new(fragment(0));
        feed.push(Fragment { follows: false, ..fragment(2) });
        (3..6).for_each(|second| _ = feed.push(fragment(second)));
        assert_eq!(drain(&mut feed), [0, 4, 5]);
    }
}
