//! Turns the fragments and previews of one source into MP4 in which each frame occurs once and can be decoded. Pure.

use archive::live::LivePart;
use bytes::Bytes;
use media::FragmentPreview;
use media::read::parse_fragment;
use media::remux::LiveMuxer;
use wire::{SegmentNumber, UnixMicros};

#[derive(Default)]
pub(super) struct Pieces {
    muxer: LiveMuxer,
    /// The fragment that is due, and how many of its frames were sent.
    next: Option<((SegmentNumber, u32), usize)>,
    epoch: UnixMicros,
}

impl Pieces {
    /// The time of day that belongs to time 0 of the MP4.
    pub(super) fn epoch(&self) -> UnixMicros {
        self.epoch
    }

    pub(super) fn handle_fragment(&mut self, part: &LivePart) -> Option<Bytes> {
        let video = parse_fragment(&part.data).ok()?.video;
        self.take(&FragmentPreview { segment: part.segment, part: part.part, start: part.start, video }, true)
    }

    pub(super) fn handle_preview(&mut self, preview: &FragmentPreview) -> Option<Bytes> {
        self.take(preview, false)
    }

    fn take(&mut self, frames: &FragmentPreview, is_complete: bool) -> Option<Bytes> {
        let (position, first) = ((frames.segment, frames.part), frames.video.first()?);
        let sent = match self.next {
            Some((due, sent)) if position == due => sent,
            Some((due, _)) if position < due => return None,
            // After a missed fragment, decoding can only continue at a keyframe.
            _ => first.key.then_some(0)?,
        };
        self.next = Some(match is_complete {
            true => ((frames.segment, frames.part.saturating_add(1)), 0),
            false => (position, sent.max(frames.video.len())),
        });
        let piece = self.muxer.piece(frames.video.get(sent..).filter(|new| !new.is_empty())?);
        self.epoch = UnixMicros(frames.start.0.saturating_sub(self.muxer.position_us(first.dts)));
        Some(piece)
    }
}

#[cfg(test)]
mod tests {
    use media::Sample;

    use super::*;

    /// Frames are letters, keyframes capitals. Returns those that are sent.
    fn sent(pieces: &mut Pieces, part: u32, frames: &str, is_complete: bool) -> String {
        let sample = |(dts, frame): (i64, u8)| Sample {
            data: vec![frame].into(),
            dts,
            cts_offset: 0,
            duration: 1,
            key: frame.is_ascii_uppercase(),
        };
        let video = (0..).zip(frames.bytes()).map(sample).collect();
        let frames = FragmentPreview { segment: SegmentNumber(0), part, start: UnixMicros(0), video };
        let piece = pieces.take(&frames, is_complete).unwrap_or_default();
        String::from_utf8_lossy(&piece).rsplit("mdat").next().unwrap().to_owned()
    }

    #[test]
    fn each_frame_is_sent_once() {
        let pieces = &mut Pieces::default();
        assert_eq!(sent(pieces, 1, "Ab", false), "Ab");
        assert_eq!(sent(pieces, 1, "Abcd", false), "cd");
        assert_eq!(sent(pieces, 1, "Abcde", true), "e");
        assert_eq!(sent(pieces, 1, "Abcd", false), "");
        assert_eq!(sent(pieces, 2, "fg", true), "fg");
    }

    #[test]
    fn after_missed_frames_it_waits_for_a_keyframe() {
        let pieces = &mut Pieces::default();
        assert_eq!(sent(pieces, 1, "yz", true), "");
        assert_eq!(sent(pieces, 2, "Ab", false), "Ab");
        assert_eq!(sent(pieces, 3, "fg", true), "");
        assert_eq!(sent(pieces, 4, "Hi", true), "Hi");
    }
}
