//! A copy of an export without sound, whose pictures are painted over and encoded anew. No byte of the camera's is in it.

use std::io::{self, Read, Seek, Write};
use std::ops::Range;
use std::time::Duration;

use bytes::Bytes;
use wire::UnixMicros;

use crate::export::ExportChecker;
use crate::pictures::{Pictures, fit};
use crate::proof::{FileBoxes, MASKED_COPY_MARK};
use crate::read::parse_movie_fragment;
use crate::seekable::read_fragmented;
use crate::viewing_copy::{CopyWriter, PIECE_90K, PIECE_BYTES, PIECE_BYTES_MAX};

/// Frames that were recorded in one go, with the same parameters.
pub struct Piece {
    pub pictures: Pictures,
    /// When each of them was recorded.
    pub times: Vec<UnixMicros>,
    /// Frames that were recorded outside this period are only decoded, and aren't in the copy.
    kept: Range<UnixMicros>,
}

impl Piece {
    /// The places of the frames, in the order in which they are shown.
    pub fn order(&self) -> Vec<usize> {
        let mut order = Vec::from_iter(0..self.times.len());
        order.sort_by_key(|index| self.shown_90k(*index));
        order
    }

    /// Whether the frame of this time is in the copy.
    pub fn keeps(&self, at: UnixMicros) -> bool {
        self.kept.contains(&at)
    }

    /// The part of [`Self::order`] that is in the copy.
    pub fn kept_order(&self) -> Vec<usize> {
        self.order().into_iter().filter(|index| self.keeps(self.times[*index])).collect()
    }

    /// `None` if no frame is kept.
    fn kept_span_90k(&self) -> Option<(i64, i64)> {
        let kept = self.kept_order();
        if kept.len() == self.times.len() {
            return Some(self.pictures.span_90k());
        }
        let last = *kept.last()?;
        // With B-frames, all pictures are shown later than the span says.
        let delay = self.shown_90k(*self.order().first()?).saturating_sub(self.pictures.span_90k().0);
        let end = self.shown_90k(last).saturating_add(self.pictures.frames[last].duration.into());
        Some((self.shown_90k(kept[0]).saturating_sub(delay), end.saturating_sub(delay)))
    }

    /// How unevenly the frames have arrived. A player counts on from one of them, so its times differ by up to this much.
    pub fn jitter(&self) -> Duration {
        let starts = self
            .times
            .iter()
            .enumerate()
            .map(|(index, at)| at.0.saturating_sub(self.shown_90k(index).saturating_mul(100) / 9));
        Duration::from_micros(
            starts.clone().min().zip(starts.max()).map_or(0, |(least, most)| most.abs_diff(least)),
        )
    }

    fn shown_90k(&self, index: usize) -> i64 {
        let frame = &self.pictures.frames[index];
        frame.dts.saturating_add(frame.cts_offset.into())
    }

    fn with_own_times(&self, mut painted: Pictures, span_90k: (i64, i64)) -> io::Result<Pictures> {
        let kept = self.kept_order();
        if painted.frames.len() != kept.len() {
            return Err(io::Error::other("the encoder has lost frames"));
        }
        painted.frames.iter_mut().zip(kept).for_each(|(frame, index)| frame.dts = self.shown_90k(index));
        fit(&mut painted.frames, span_90k);
        Ok(painted)
    }
}

/// Writes all but the statement, with the frames that were recorded within `kept`. `paint` returns one frame for each of
/// [`Piece::kept_order`].
pub fn write(
    export: impl Read,
    copy: impl Write + Seek,
    kept: Range<UnixMicros>,
    mut paint: impl FnMut(&Piece) -> io::Result<Pictures>,
) -> io::Result<()> {
    let mut copy = CopyWriter::begin(copy, MASKED_COPY_MARK, None)?;
    let mut first_90k = None;
    let mut append = |piece: Piece| {
        let Some((start, end)) = piece.kept_span_90k() else { return Ok(()) };
        let first = *first_90k.get_or_insert(start);
        let span_90k = (start.saturating_sub(first), end.saturating_sub(first));
        copy.append(&piece.with_own_times(paint(&piece)?, span_90k)?, &[])
    };
    read_fragmented(export, |export| split(FileBoxes::new(export), &kept, &mut append)).checked?;
    first_90k.ok_or_else(|| io::Error::other("no frame was recorded in its period"))?;
    copy.finish().map(drop)
}

fn split(
    mut boxes: FileBoxes<impl Read>,
    kept: &Range<UnixMicros>,
    take: &mut dyn FnMut(Piece) -> io::Result<()>,
) -> io::Result<()> {
    let front =
        [boxes.expect(b"ftyp").map_err(io::Error::other)?, boxes.expect(b"moov").map_err(io::Error::other)?];
    let mut recordings = ExportChecker::begin(front.concat().into()).map_err(io::Error::other)?;
    let (mut piece, mut bytes, mut expected) = (None::<Piece>, 0, None);
    while boxes.continues_with(&[b"uuid", b"moof"]) {
        let parts = [b"uuid", b"moof", b"mdat"]
            .into_iter()
            .map(|kind| boxes.expect(kind))
            .collect::<Result<Vec<_>, _>>()
            .map_err(io::Error::other)?;
        let fragment = Bytes::from(parts.concat());
        let info = recordings.fragment(&fragment).map_err(io::Error::other)?.info;
        let (_, frames, _) =
            parse_movie_fragment(&fragment.slice(parts[0].len()..)).map_err(io::Error::other)?;
        let (Some(track), Some(first)) = (recordings.video(), frames.first()) else { continue };
        // After a gap, a decoder could mix in a picture from before it, on which people stand elsewhere.
        let next = (info.ledger.clone(), info.decode_time_90k.saturating_add(info.duration_90k.into()));
        let follows = expected.replace(next) == Some((info.ledger, info.decode_time_90k));
        let is_over = |piece: &mut Piece| {
            let (start, end) = piece.pictures.span_90k();
            first.key
                && (!follows
                    || piece.pictures.track != *track
                    || end.saturating_sub(start) >= PIECE_90K
                    || bytes >= PIECE_BYTES)
        };
        if let Some(whole) = piece.take_if(is_over) {
            take(whole)?;
            bytes = 0;
        }
        bytes += fragment.len();
        if bytes > PIECE_BYTES_MAX {
            return Err(io::Error::other("its keyframes are too far apart"));
        }
        let piece = piece.get_or_insert_with(|| Piece {
            pictures: Pictures { track: track.clone(), frames: Vec::new() },
            times: Vec::new(),
            kept: kept.clone(),
        });
        let after_90k = frames.iter().map(|frame| frame.dts - first.dts + i64::from(frame.cts_offset));
        piece
            .times
            .extend(after_90k.map(|after| {
                UnixMicros(info.first_arrival_us.saturating_add(after.saturating_mul(100) / 9))
            }));
        piece.pictures.frames.extend(frames);
    }
    piece.map_or(Ok(()), take)
}
