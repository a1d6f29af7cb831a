//! Video and sound for live viewers, who don't want to wait for the end of a fragment.

use bytes::Bytes;
use wire::{LedgerId, SegmentNumber, UnixMicros, proto};

use crate::boxes::Writer;
use crate::read::{self, ReadError};
use crate::sample::Sample;

/// Limits of a preview between site and hub. Larger frames reach viewers with their fragment.
const BYTES_MAX: usize = 2 << 20;
const FRAMES_MAX: usize = 256;
const AUDIO_FRAMES_MAX: usize = 1024;

/// Consecutive video frames of one fragment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FragmentPreview {
    pub segment: SegmentNumber,
    /// The fragment's number in the segment.
    pub part: u32,
    /// When the fragment's first frame arrived.
    pub start: UnixMicros,
    /// How many frames of the fragment come before these.
    pub first_frame: usize,
    /// The fragment ends with these frames.
    pub is_last: bool,
    pub video: Vec<Sample>,
    /// The sound that has arrived with them. Sites of earlier releases send none.
    pub audio: Vec<Sample>,
}

impl FragmentPreview {
    /// All frames of a recorded fragment.
    pub fn of_fragment(data: &Bytes) -> Result<Self, ReadError> {
        let read::ParsedFragment { info, video, audio } = read::parse_fragment(data)?;
        let (segment, start) = (SegmentNumber(info.segment), UnixMicros(info.first_arrival_us));
        Ok(Self { segment, part: info.fragment, start, first_frame: 0, is_last: true, video, audio })
    }

    /// `None` if it exceeds the protocol's limits.
    pub fn to_proto(&self, ledger: &LedgerId) -> Option<proto::Part> {
        let mut w = Writer::default();
        crate::fragment::write_movie_fragment(&mut w, self.part, &self.video, &self.audio);
        let first_frame = u32::try_from(self.first_frame).ok()?;
        (w.len() <= BYTES_MAX && !are_too_many(&self.video, &self.audio)).then(|| proto::Part {
            ledger: Some(ledger.to_proto()),
            segment: self.segment.0,
            part: self.part,
            running_hash: Bytes::new(),
            data: w.into_bytes(),
            live: true,
            locked: None,
            filler: false,
            preview: Some(proto::Preview { first_frame, start_us: self.start.0, last: self.is_last }),
        })
    }

    /// Doesn't trust the sender.
    pub fn from_proto(part: &proto::Part) -> Result<Self, ReadError> {
        let preview = part.preview.as_ref().ok_or(ReadError::Fragment("it is not a preview"))?;
        if part.data.len() > BYTES_MAX {
            return Err(ReadError::Fragment("the preview is too large"));
        }
        // A slice would keep the whole message in memory, which may be padded with other fields.
        let (_, video, audio) = read::parse_movie_fragment(&Bytes::copy_from_slice(&part.data))?;
        if are_too_many(&video, &audio) {
            return Err(ReadError::Fragment("the preview has too many frames"));
        }
        Ok(Self {
            segment: SegmentNumber(part.segment),
            part: part.part,
            start: UnixMicros(preview.start_us).clamp_to_plausible(),
            first_frame: preview.first_frame as usize,
            is_last: preview.last,
            video,
            audio,
        })
    }
}

fn are_too_many(video: &[Sample], audio: &[Sample]) -> bool {
    video.len() > FRAMES_MAX || audio.len() > AUDIO_FRAMES_MAX
}

/// Merges the previews and fragments of one ledger, so that each frame occurs once and can be decoded.
#[derive(Debug, Default)]
pub struct FrameCursor {
    /// The fragment that is due, and how many of its frames have passed.
    next: Option<((SegmentNumber, u32), usize)>,
    /// The media time at which the last frame that has passed ends.
    end_90k: Option<i64>,
    /// The last sound that has passed. Its times are only comparable within a segment.
    heard: Option<(SegmentNumber, i64)>,
}

impl FrameCursor {
    /// The frames that are new, if any.
    pub fn advance(&mut self, frames: &FragmentPreview) -> Option<FragmentPreview> {
        let position = (frames.segment, frames.part);
        let passed = match self.next {
            Some((due, passed)) if position == due => passed,
            Some((due, _)) if position < due => return None,
            // A segment may continue the one before it without a keyframe.
            Some((_, 0))
                if frames.part == 1 && frames.video.first().map(|first| first.dts) == self.end_90k =>
            {
                0
            }
            // After a missed fragment, decoding can only continue at a keyframe.
            _ => frames.video.first()?.key.then_some(0)?,
        };
        let new = frames.video.get(passed.checked_sub(frames.first_frame)?..).unwrap_or_default();
        self.next = Some(match frames.is_last {
            true => ((frames.segment, frames.part.saturating_add(1)), 0),
            false => (position, passed.saturating_add(new.len())),
        });
        self.end_90k =
            frames.video.last().map(|last| last.dts.saturating_add(last.duration.into())).or(self.end_90k);
        (!new.is_empty()).then(|| FragmentPreview {
            first_frame: passed,
            video: new.to_vec(),
            audio: self.advance_sound(frames),
            ..*frames
        })
    }

    /// The sound that is new. [`Self::advance`] includes it, unless there is no new picture.
    pub fn advance_sound(&mut self, frames: &FragmentPreview) -> Vec<Sample> {
        let is_new = |sample: &&Sample| Some((frames.segment, sample.dts)) > self.heard;
        let new: Vec<Sample> = frames.audio.iter().filter(is_new).cloned().collect();
        self.heard = new.last().map(|last| (frames.segment, last.dts)).or(self.heard);
        new
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Frames are letters, keyframes capitals. `_` is a frame that is left out, `.` ends the fragment.
    fn preview(part: u32, frames: &str) -> FragmentPreview {
        let sample = |(dts, frame): (i64, u8)| Sample {
            data: vec![frame].into(),
            dts,
            cts_offset: 0,
            duration: 1,
            key: frame.is_ascii_uppercase(),
        };
        FragmentPreview {
            segment: SegmentNumber(0),
            part,
            start: UnixMicros(0),
            first_frame: frames.matches('_').count(),
            is_last: frames.ends_with('.'),
            video: (0..).zip(frames.trim_matches(['_', '.']).bytes()).map(sample).collect(),
            audio: Vec::new(),
        }
    }

    fn merged(arrivals: &[(u32, &str)]) -> Vec<String> {
        let mut cursor = FrameCursor::default();
        let new = arrivals.iter().filter_map(|(part, frames)| cursor.advance(&preview(*part, frames)));
        new.map(|new| new.video.iter().map(|sample| char::from(sample.data[0])).collect()).collect()
    }

    #[test]
    fn each_frame_passes_once() {
        assert_eq!(
            merged(&[(1, "Ab"), (1, "Abcd"), (1, "Abcde."), (1, "Abcd"), (2, "fg.")]),
            ["Ab", "cd", "e", "fg"]
        );
    }

    #[test]
    fn previews_do_not_wait_for_fragments() {
        assert_eq!(
            merged(&[(1, "Ab"), (1, "__c."), (2, "d"), (1, "Abc."), (2, "_e")]),
            ["Ab", "c", "d", "e"]
        );
    }

    #[test]
    fn the_fragment_makes_up_for_a_missed_preview() {
        assert_eq!(merged(&[(1, "Ab"), (1, "___d."), (1, "Abcd."), (2, "e")]), ["Ab", "cd", "e"]);
    }

    #[test]
    fn after_missed_frames_it_waits_for_a_keyframe() {
        assert_eq!(merged(&[(1, "yz."), (2, "Ab"), (3, "fg."), (4, "Hi.")]), ["Ab", "Hi"]);
    }

    #[test]
    fn a_segment_without_a_keyframe_passes_only_if_it_continues_the_last_frame() {
        for (dts, passes) in [(2, true), (3, false)] {
            let mut cursor = FrameCursor::default();
            cursor.advance(&preview(1, "Ab."));
            let mut next = FragmentPreview { segment: SegmentNumber(1), ..preview(1, "c") };
            next.video[0].dts = dts;
            assert_eq!(cursor.advance(&next).is_some(), passes);
        }
    }

    fn with_sound(frames: FragmentPreview, times: std::ops::Range<i64>) -> FragmentPreview {
        let sample = |dts| Sample { data: vec![0].into(), dts, cts_offset: 0, duration: 1, key: true };
        FragmentPreview { audio: times.map(sample).collect(), ..frames }
    }

    #[test]
    fn sound_passes_once_and_with_its_pictures() {
        let mut cursor = FrameCursor::default();
        let mut heard = |frames, times| {
            let new = cursor.advance(&with_sound(preview(1, frames), times));
            new.iter().flat_map(|new| &new.audio).map(|sample| sample.dts).collect::<Vec<_>>()
        };
        assert_eq!(heard("Ab", 0..2), [0, 1]);
        assert_eq!(heard("Abc", 0..3), [2]);
        assert!(heard("____e", 5..6).is_empty(), "a preview was missed");
        assert_eq!(heard("Abcdef.", 0..7), [3, 4, 5, 6]);
    }

    #[test]
    fn both_sides_apply_the_same_limits() {
        let ledger = LedgerId { origin: wire::OriginId([1; 16]), stream: "door/main".parse().unwrap() };
        let valid = with_sound(preview(3, "__cd."), 7..9);
        let message = valid.to_proto(&ledger).unwrap();
        assert_eq!(FragmentPreview::from_proto(&message).unwrap(), valid);

        let mut large = valid;
        large.video[0].data = vec![0; BYTES_MAX].into();
        for invalid in [large, preview(3, &"x".repeat(FRAMES_MAX + 1))] {
            assert_eq!(invalid.to_proto(&ledger), None);
            let data = crate::remux::LiveMuxer::default().mux_fragment(&invalid.video);
            assert!(FragmentPreview::from_proto(&proto::Part { data, ..message.clone() }).is_err());
        }
    }
}
