//! Turns the fragments and previews of one source into MP4 in which each frame occurs once and can be decoded. Pure.

use archive::live::LivePart;
use bytes::Bytes;
use media::preview::{FragmentPreview, FrameCursor};
use media::remux::LiveMuxer;
use wire::UnixMicros;

#[derive(Default)]
pub(super) struct SourceMuxer {
    muxer: LiveMuxer,
    cursor: FrameCursor,
    epoch: UnixMicros,
}

impl SourceMuxer {
    /// The time of day that belongs to time 0 of the MP4.
    pub(super) fn epoch(&self) -> UnixMicros {
        self.epoch
    }

    pub(super) fn handle_fragment(&mut self, part: &LivePart) -> Option<Bytes> {
        self.handle_preview(&FragmentPreview::of_fragment(&part.data).ok()?)
    }

    pub(super) fn handle_preview(&mut self, preview: &FragmentPreview) -> Option<Bytes> {
        let new = self.cursor.advance(preview)?;
        let piece = self.muxer.mux_fragment(&new.video);
        if new.first_frame == 0 {
            self.epoch =
                UnixMicros(new.start.0.saturating_sub(self.muxer.position_us(new.video.first()?.dts)));
        }
        Some(piece)
    }
}
