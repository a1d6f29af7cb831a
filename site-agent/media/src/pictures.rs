//! A stretch of video on its way to an encoder and back.

use bytes::Bytes;

use crate::boxes::{Boxes, Cursor, find};
use crate::frame::{VideoCodec, VideoTrack};
use crate::nal::parameter_sets;
use crate::read::{Header, ReadError};
use crate::remux::{LiveMuxer, init_segment};
use crate::sample::Sample;

const INVALID: ReadError = ReadError::Fragment("the encoder's `moof` is invalid");
/// In the flags of a sample.
const IS_NOT_KEY: u32 = 0x1_0000;

/// Consecutive frames, of which the first is a keyframe.
#[derive(Clone, Debug)]
pub struct Pictures {
    pub track: VideoTrack,
    pub frames: Vec<Sample>,
}

impl Pictures {
    /// Returns the width and the height at which they are shown. That is more than they have if their pixels aren't square.
    pub fn shown_size(&self) -> (u16, u16) {
        /// The boxes inside a visual sample entry begin here.
        const BOXES_AT: usize = 86;
        let shape = || {
            let (wide, rest) = crate::boxes::find(self.track.sample_entry.get(BOXES_AT..)?, &[b"pasp"])?
                .split_first_chunk()?;
            let [wide, high] =
                [*wide, *rest.first_chunk()?].map(|bytes| f64::from(u32::from_be_bytes(bytes).max(1)));
            Some((wide / high).clamp(0.25, 4.0))
        };
        let shape = shape().unwrap_or(1.0);
        let stretched = |side: u16, factor: f64| (f64::from(side) * factor.max(1.0)).round() as u16;
        (stretched(self.track.width, shape), stretched(self.track.height, 1.0 / shape))
    }

    /// From the first frame to the end of the last one, in 1/90,000 s.
    pub fn span_90k(&self) -> (i64, i64) {
        let end = |last: &Sample| last.dts.saturating_add(last.duration.into());
        (self.frames.first().map_or(0, |first| first.dts), self.frames.last().map_or(0, end))
    }

    /// A fragmented MP4 that begins at time 0.
    pub fn to_mp4(&self) -> Vec<u8> {
        [init_segment(&self.track, None), LiveMuxer::default().mux_fragment(&self.frames)].concat()
    }

    /// Reads an encoder's fragmented MP4: one track of H.264 without B-frames, in 1/90,000 s.
    ///
    /// The frames fill `span_90k` exactly, even if the encoder has lost some. Each keyframe begins with its parameter sets, so
    /// that it can follow the frames of another run of the encoder.
    pub fn read_encoded(mp4: &Bytes, span_90k: (i64, i64)) -> Result<Self, ReadError> {
        let track = Header::parse_export(mp4)?.video;
        let sets = parameter_sets(VideoCodec::H264, &track.sample_entry).unwrap_or_default();
        // The first set follows its length and its type.
        let Some(&[profile, constraints, level]) = sets.get(5..8) else {
            return Err(ReadError::Header("it isn't H.264"));
        };
        let rfc6381 = format!("avc1.{profile:02x}{constraints:02x}{level:02x}");
        let (mut frames, mut moof_at) = (Vec::new(), 0);
        for found in Boxes::new(mp4) {
            if &found.kind == b"moof" {
                frames.extend(read_run(found.body, &mp4.slice(moof_at..)).ok_or(INVALID)?);
            }
            moof_at += found.whole.len();
        }
        fit(&mut frames, span_90k);
        if !frames.first().is_some_and(|first| first.key) {
            return Err(ReadError::Empty);
        }
        for frame in frames.iter_mut().filter(|frame| frame.key) {
            frame.data = [&sets[..], &frame.data[..]].concat().into();
        }
        Ok(Self { track: VideoTrack { rfc6381, ..track }, frames })
    }
}

/// ISO 14496-12, 8.8.7 and 8.8.8. `from_moof` is the file from the start of the box on, and must have a `mdat` next.
fn read_run(moof: &[u8], from_moof: &Bytes) -> Option<Vec<Sample>> {
    let end: usize = Boxes::new(from_moof).take(2).map(|found| found.whole.len()).sum();
    let traf = find(moof, &[b"traf"])?;
    let mut tfhd = Cursor::new(find(traf, &[b"tfhd"])?);
    let (has, _track) = (tfhd.u32()?, tfhd.u32()?);
    tfhd.take(if has & 0x1 == 0 { 0 } else { 8 })?;
    field(&mut tfhd, has & 0x2, 0)?;
    let usual_duration = field(&mut tfhd, has & 0x8, 0)?;
    let usual_size = field(&mut tfhd, has & 0x10, 0)?;
    let usual_flags = field(&mut tfhd, has & 0x20, 0)?;

    let mut tfdt = Cursor::new(find(traf, &[b"tfdt"])?);
    let mut dts = if tfdt.u32()? >> 24 == 1 { i64::try_from(tfdt.u64()?).ok()? } else { tfdt.u32()?.into() };

    let mut trun = Cursor::new(find(traf, &[b"trun"])?);
    let (has, count) = (trun.u32()?, trun.u32()?);
    let mut at = usize::try_from(field(&mut trun, has & 0x1, 0)?).ok()?;
    let first_flags = field(&mut trun, has & 0x4, usual_flags)?;
    let mut frames = Vec::new();
    for index in 0..count {
        let duration = field(&mut trun, has & 0x100, usual_duration)?;
        // No frame is shorter than the length of its first unit, which limits their number.
        let size = field(&mut trun, has & 0x200, usual_size).filter(|size| *size > 4)?;
        let flags = field(&mut trun, has & 0x400, if index == 0 { first_flags } else { usual_flags })?;
        field(&mut trun, has & 0x800, 0)?;
        let to = at.checked_add(usize::try_from(size).ok()?).filter(|to| *to <= end)?;
        let key = flags & IS_NOT_KEY == 0;
        frames.push(Sample { data: from_moof.slice(at..to), dts, cts_offset: 0, duration, key });
        (at, dts) = (to, dts.checked_add(duration.into())?);
    }
    Some(frames)
}

/// A number that is there only if its flag is set.
fn field(cursor: &mut Cursor<'_>, flag: u32, absent: u32) -> Option<u32> {
    if flag == 0 { Some(absent) } else { cursor.u32() }
}

/// Moves the first frame to `start`, and lets each last until the next one, or `end`.
pub(crate) fn fit(frames: &mut Vec<Sample>, (start, end): (i64, i64)) {
    let (shift, mut earliest) = (start.saturating_sub(frames.first().map_or(0, |first| first.dts)), start);
    frames.retain_mut(|frame| {
        frame.dts = frame.dts.saturating_add(shift).max(earliest);
        earliest = frame.dts.saturating_add(1);
        frame.dts < end
    });
    let mut next = end;
    for frame in frames.iter_mut().rev() {
        frame.duration = u32::try_from(next.saturating_sub(frame.dts)).unwrap_or(u32::MAX);
        next = frame.dts;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn frames_fill_their_span_whatever_the_encoder_has_lost_or_added() {
        let fitted = |times: &[i64]| {
            let frame =
                |dts: &i64| Sample { data: Bytes::new(), dts: *dts, cts_offset: 0, duration: 0, key: true };
            let mut frames = times.iter().map(frame).collect();
            fit(&mut frames, (100, 130));
            Vec::from_iter(frames.iter().map(|frame| (frame.dts, frame.duration)))
        };
        assert_eq!(fitted(&[0, 10, 20]), [(100, 10), (110, 10), (120, 10)]);
        assert_eq!(fitted(&[7, 17]), [(100, 10), (110, 20)]);
        assert_eq!(fitted(&[0, 0, 30]), [(100, 1), (101, 29)]);
    }
}
