//! Merges the headers, fragments and previews of one ledger into pieces that wait to be sent. Pure.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Instant;

use media::Sample;
use media::preview::{FragmentPreview, FrameCursor};
use wire::SegmentNumber;

use crate::feed::Tracks;

/// Beyond it, what waits is dropped, and the ledger continues at its next keyframe.
const WAITING_BYTES_MAX: usize = media::FRAGMENT_BYTES_MAX;
/// Counted for each sample on top of its data, so that tiny ones are limited, too.
const SAMPLE_BYTES: usize = 128;
/// About a second.
const EARLY_PREVIEWS_MAX: usize = 12;
const HEADERS_MAX: usize = 3;

/// Frames that are in no other piece. It may have only sound.
pub(super) struct Piece {
    pub(super) tracks: Arc<Tracks>,
    pub(super) frames: FragmentPreview,
    pub(super) received: Instant,
}

impl Piece {
    /// The keyframe with which its fragment begins, so that `frames.start` is its time.
    pub(super) fn keyframe(&self) -> Option<&Sample> {
        self.frames.video.first().filter(|first| first.key && self.frames.first_frame == 0)
    }

    fn bytes(&self) -> usize {
        let samples = self.frames.video.iter().chain(&self.frames.audio);
        samples.map(|sample| sample.data.len() + SAMPLE_BYTES).sum()
    }
}

#[derive(Default)]
pub(super) struct Pieces {
    headers: BTreeMap<SegmentNumber, Arc<Tracks>>,
    /// Previews that have overtaken their header, which a hub syncs to its disk first.
    early: Vec<Arc<FragmentPreview>>,
    cursor: FrameCursor,
    pub(super) waiting: VecDeque<Piece>,
}

impl Pieces {
    pub(super) fn handle_header(&mut self, segment: SegmentNumber, tracks: Tracks, now: Instant) {
        self.headers.insert(segment, Arc::new(tracks));
        if self.headers.len() > HEADERS_MAX {
            self.headers.pop_first();
        }
        for preview in std::mem::take(&mut self.early) {
            self.handle_preview(preview, now);
        }
    }

    pub(super) fn handle_preview(&mut self, preview: Arc<FragmentPreview>, now: Instant) {
        if let Some(tracks) = self.headers.get(&preview.segment).cloned() {
            if let Some(frames) = self.cursor.advance(&preview) {
                self.push(Piece { tracks, frames, received: now });
            }
        } else if self.early.len() < EARLY_PREVIEWS_MAX {
            self.early.push(preview);
        }
    }

    /// If its header was missed, the one before it is more likely right than not. A lead-in comes after the header of the segment
    /// that needs it.
    pub(super) fn handle_fragment(&mut self, fragment: &FragmentPreview, now: Instant) {
        let header = self.headers.range(..=fragment.segment).next_back();
        let Some((_, tracks)) = header.or(self.headers.first_key_value()) else { return };
        let tracks = tracks.clone();
        self.early.retain(|preview| preview.segment > fragment.segment);
        // The previews of earlier releases bring all pictures, but no sound.
        let frames = self.cursor.advance(fragment).unwrap_or_else(|| FragmentPreview {
            video: Vec::new(),
            audio: self.cursor.advance_sound(fragment),
            ..*fragment
        });
        self.push(Piece { tracks, frames, received: now });
    }

    fn push(&mut self, piece: Piece) {
        if self.waiting.iter().map(Piece::bytes).sum::<usize>() > WAITING_BYTES_MAX {
            self.waiting.clear();
        }
        if piece.bytes() > 0 {
            self.waiting.push_back(piece);
        }
    }
}
