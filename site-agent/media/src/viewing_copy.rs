//! A copy of an export whose pictures are converted, so that every player shows them. It has no proof, and begins with a mark by
//! which the verifiers tell their user so.

use std::io::{self, Read, Seek, Write};

use bytes::Bytes;

use crate::VIDEO_TIMESCALE;
use crate::boxes::Writer;
use crate::fragment::write_movie_fragment;
use crate::frame::AudioTrack;
use crate::pictures::Pictures;
use crate::proof::{FileBoxes, VIEWING_COPY_MARK};
use crate::read::{Header, parse_movie_fragment};
use crate::remux::init_segment;
use crate::sample::Sample;
use crate::seekable::{SeekableWriter, read_fragmented};
use crate::timeline::rescale;

/// A piece ends at the first keyframe after this length or this size.
pub(crate) const PIECE_90K: i64 = 20 * VIDEO_TIMESCALE as i64;
pub(crate) const PIECE_BYTES: usize = 32 << 20;
/// A piece is converted in memory.
pub(crate) const PIECE_BYTES_MAX: usize = 128 << 20;

/// Writes a seekable file with the times and the sound of `export`, and returns its length. `convert` gets the pictures piece by
/// piece, and has to keep the span of each.
pub fn write(
    export: impl Read,
    copy: impl Write + Seek,
    mut convert: impl FnMut(&Pictures) -> io::Result<Pictures>,
) -> io::Result<u64> {
    read_fragmented(export, |export| copy_pieces(FileBoxes::new(export), copy, &mut convert)).checked
}

fn copy_pieces(
    mut boxes: FileBoxes<impl Read>,
    file: impl Write + Seek,
    convert: &mut dyn FnMut(&Pictures) -> io::Result<Pictures>,
) -> io::Result<u64> {
    let front =
        [boxes.expect(b"ftyp").map_err(io::Error::other)?, boxes.expect(b"moov").map_err(io::Error::other)?];
    let Header { video, audio, .. } = Header::parse_export(&front.concat()).map_err(io::Error::other)?;
    let mut copy = CopyWriter::begin(file, VIEWING_COPY_MARK, audio)?;
    let (mut piece, mut sound, mut bytes) = (Pictures { track: video, frames: Vec::new() }, Vec::new(), 0);
    while let Some((kind, moof)) = boxes.next_box().map_err(io::Error::other)? {
        if &kind != b"moof" {
            continue;
        }
        let fragment = Bytes::from([moof, boxes.expect(b"mdat").map_err(io::Error::other)?].concat());
        let (_, video, audio) = parse_movie_fragment(&fragment).map_err(io::Error::other)?;
        let (start, end) = piece.span_90k();
        let is_full = end.saturating_sub(start) >= PIECE_90K || bytes >= PIECE_BYTES;
        if is_full && video.first().is_some_and(|first| first.key) {
            copy.append(&convert(&piece)?, &sound)?;
            (piece.frames, sound, bytes) = (Vec::new(), Vec::new(), 0);
        }
        bytes += fragment.len();
        if bytes > PIECE_BYTES_MAX {
            return Err(io::Error::other("its keyframes are too far apart"));
        }
        piece.frames.extend(video);
        sound.push(audio);
    }
    copy.append(&convert(&piece)?, &sound)?;
    copy.finish()
}

pub(crate) struct CopyWriter<W> {
    file: SeekableWriter<W>,
    audio: Option<AudioTrack>,
    /// Of the last fragment.
    sequence: u32,
}

impl<W: Write + Seek> CopyWriter<W> {
    pub(crate) fn begin(file: W, mark: &[u8], audio: Option<AudioTrack>) -> io::Result<Self> {
        let mut file = SeekableWriter::begin(file)?;
        file.write_all(mark)?;
        Ok(Self { file, audio, sequence: 0 })
    }

    pub(crate) fn finish(self) -> io::Result<u64> {
        self.file.finish()
    }

    /// `sound` is in the runs of the export, between which it may have holes. Each run stays beside its pictures, so that a player
    /// can read the file from front to back.
    pub(crate) fn append(&mut self, pictures: &Pictures, sound: &[Vec<Sample>]) -> io::Result<()> {
        if self.sequence == 0 {
            self.file.write_all(&init_segment(&pictures.track, self.audio.as_ref()))?;
        }
        let rate = self.audio.as_ref().map_or(VIDEO_TIMESCALE, |audio| audio.clock_rate);
        let runs = Vec::from_iter(sound.iter().filter(|run| !run.is_empty()));
        let (mut frames, mut waiting) = (pictures.frames.as_slice(), Vec::new());
        for (index, run) in runs.iter().enumerate() {
            waiting.extend(run.iter().cloned());
            let next_90k =
                runs.get(index + 1).and_then(|next| Some(rescale(next.first()?.dts, rate, VIDEO_TIMESCALE)));
            let count =
                next_90k.map_or(frames.len(), |next| frames.partition_point(|frame| frame.dts < next));
            // Every fragment has a picture, also the last one.
            if count > 0 && (count < frames.len() || next_90k.is_none()) {
                self.write_fragment(&frames[..count], &std::mem::take(&mut waiting))?;
                frames = &frames[count..];
            }
        }
        if frames.is_empty() { Ok(()) } else { self.write_fragment(frames, &[]) }
    }

    fn write_fragment(&mut self, video: &[Sample], audio: &[Sample]) -> io::Result<()> {
        self.sequence += 1;
        let mut w = Writer::default();
        write_movie_fragment(&mut w, self.sequence, video, audio);
        self.file.write_all(w.as_slice())
    }
}
