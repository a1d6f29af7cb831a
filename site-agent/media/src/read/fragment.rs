//! Reads a fragment: verifies its checksum and finds its samples.

use bytes::Bytes;
use prost::Message;
use wire::proto::FragmentBox;

use super::ReadError;
use crate::boxes::{Boxes, Cursor};
use crate::fragment::{CRC_BYTES, CRC_KEY, FRAGMENT_BOX, TRACK_FRAGMENT_FLAGS};
use crate::frame::VideoCodec;
use crate::header::{AUDIO_TRACK, NON_SYNC, VIDEO_TRACK};
use crate::sample::{Sample, samples_hash};

#[derive(Clone, Debug, PartialEq)]
pub struct ParsedFragment {
    pub info: FragmentBox,
    /// In decoding order.
    pub video: Vec<Sample>,
    /// In decoding order.
    pub audio: Vec<Sample>,
}

/// Reads the fragment at the start of `bytes`. Its checksum and metadata are verified, except for
/// `frames_hash`. What follows the fragment is ignored.
pub fn parse_fragment(bytes: &Bytes) -> Result<ParsedFragment, ReadError> {
    let verified = verify(bytes)?;
    let (_, video, audio) = parse_movie_fragment(&bytes.slice(verified.moof_at..verified.bytes))?;
    let parsed = ParsedFragment { info: verified.info, video, audio };
    match agrees(&parsed) {
        true => Ok(parsed),
        false => Err(ReadError::Fragment("its metadata contradicts its samples")),
    }
}

/// Reads only the metadata of the fragment at the start of `bytes`, without verifying anything.
pub fn fragment_info(bytes: &[u8]) -> Result<FragmentBox, ReadError> {
    let mut boxes = Boxes::new(bytes);
    boxes.expect(b"prft").ok_or(ReadError::Fragment("`prft` is missing"))?;
    let uuid = boxes.expect(b"uuid").ok_or(ReadError::Fragment("its metadata is missing"))?;
    let payload = uuid
        .body
        .strip_prefix(&FRAGMENT_BOX)
        .ok_or(ReadError::Fragment("its metadata has an unknown type"))?;
    Ok(FragmentBox::decode(payload)?)
}

fn agrees(ParsedFragment { info, video, audio }: &ParsedFragment) -> bool {
    let counts = |count: u32, samples: &[Sample]| usize::try_from(count) == Ok(samples.len());
    let lasts: u64 = video.iter().map(|sample| u64::from(sample.duration)).sum();
    video.first().is_some_and(|first| first.dts == info.decode_time_90k && first.key == info.key)
        && counts(info.video_frames, video)
        && counts(info.audio_frames, audio)
        && lasts == u64::from(info.duration_90k)
}

/// The expected value of [`FragmentBox::frames_hash`], calculated from the samples.
pub fn frames_hash(codec: VideoCodec, parsed: &ParsedFragment) -> [u8; 32] {
    samples_hash(codec, &parsed.video, &parsed.audio)
}

/// A fragment with a valid checksum.
pub(super) struct VerifiedFragment {
    pub(super) info: FragmentBox,
    pub(super) bytes: usize,
    moof_at: usize,
}

/// Verifies the checksum of the fragment at the start of `bytes`.
pub(super) fn verify(bytes: &[u8]) -> Result<VerifiedFragment, ReadError> {
    let mut boxes = Boxes::new(bytes);
    boxes.expect(b"prft").ok_or(ReadError::Fragment("`prft` is missing"))?;
    let uuid = boxes.expect(b"uuid").ok_or(ReadError::Fragment("its metadata is missing"))?;
    let moof_at = boxes.position();
    boxes.expect(b"moof").ok_or(ReadError::Fragment("`moof` is missing"))?;
    boxes.expect(b"mdat").ok_or(ReadError::Fragment("`mdat` is not complete"))?;
    let end = boxes.position();
    let payload = uuid
        .body
        .strip_prefix(&FRAGMENT_BOX)
        .ok_or(ReadError::Fragment("its metadata has an unknown type"))?;
    let (_, checksum) =
        payload.split_last_chunk::<CRC_BYTES>().ok_or(ReadError::Fragment("its metadata is too short"))?;
    let [CRC_KEY, stored @ ..] = *checksum else {
        return Err(ReadError::Fragment("its metadata has no checksum"));
    };
    let crc = bytes.get(..moof_at - CRC_BYTES).map_or(0, crc32c::crc32c);
    let crc = crc32c::crc32c_append(crc, bytes.get(moof_at..end).unwrap_or_default());
    if u32::from_le_bytes(stored) != crc {
        return Err(ReadError::Checksum("fragment"));
    }
    Ok(VerifiedFragment { info: FragmentBox::decode(payload)?, bytes: end, moof_at })
}

type MovieFragment = (u32, Vec<Sample>, Vec<Sample>);

/// Reads `moof` and the following `mdat`. Returns the sequence number, and the video and audio samples.
pub(crate) fn parse_movie_fragment(bytes: &Bytes) -> Result<MovieFragment, ReadError> {
    let mut boxes = Boxes::new(bytes);
    let Some(moof) = boxes.expect(b"moof") else { return Err(ReadError::Fragment("`moof` is missing")) };
    let mut at = boxes.position() + 8;
    if boxes.expect(b"mdat").is_none() {
        return Err(ReadError::Fragment("`mdat` is not complete"));
    }
    let end = boxes.position();
    let table = SampleTable::read(moof.body)?;
    let mut samples = [Vec::new(), Vec::new()];
    for (run, samples) in table.runs.iter().zip(&mut samples) {
        if run.offset != at {
            return Err(ReadError::Fragment("its samples aren't contiguous"));
        }
        let mut dts = run.decode_time;
        for row in &run.rows {
            let to = at.checked_add(row.size).filter(|to| *to <= end).ok_or(INVALID)?;
            let (data, duration) = (bytes.slice(at..to), row.duration);
            samples.push(Sample { data, dts, cts_offset: row.cts_offset, duration, key: row.key });
            at = to;
            dts = dts.checked_add(duration.into()).ok_or(INVALID)?;
        }
    }
    if at != end {
        return Err(ReadError::Fragment("`mdat` contains more than the samples"));
    }
    let [video, audio] = samples;
    Ok((table.sequence, video, audio))
}

const INVALID: ReadError = ReadError::Fragment("`moof` is invalid");

/// The sample table of a `moof`. Only the structure that this crate writes is accepted: a video track, then
/// optionally an audio track, each with one run of samples. Otherwise a player could show something that
/// isn't verified here.
pub(crate) struct SampleTable {
    pub(crate) sequence: u32,
    pub(crate) runs: Vec<SampleRun>,
}

/// The samples of one track.
pub(crate) struct SampleRun {
    pub(crate) track: u32,
    pub(crate) decode_time: i64,
    /// Relative to the start of `moof`.
    pub(crate) offset: usize,
    pub(crate) rows: Vec<SampleRow>,
}

pub(crate) struct SampleRow {
    pub(crate) duration: u32,
    pub(crate) size: usize,
    pub(crate) key: bool,
    pub(crate) cts_offset: i32,
}

impl SampleTable {
    /// Reads the content of a `moof` box.
    pub(crate) fn read(moof: &[u8]) -> Result<Self, ReadError> {
        Self::parse(moof).ok_or(INVALID)
    }

    fn parse(moof: &[u8]) -> Option<Self> {
        let mut boxes = Boxes::new(moof);
        let sequence = Cursor::new(boxes.expect(b"mfhd")?.body.get(4..)?).u32()?;
        let mut runs = Vec::new();
        for track in [VIDEO_TRACK, AUDIO_TRACK] {
            if boxes.position() < moof.len() {
                runs.push(SampleRun::read(boxes.expect(b"traf")?.body).filter(|run| run.track == track)?);
            }
        }
        (boxes.position() == moof.len() && !runs.is_empty()).then_some(Self { sequence, runs })
    }
}

impl SampleRun {
    /// Reads the content of a `traf` box.
    fn read(traf: &[u8]) -> Option<Self> {
        const PER_SAMPLE: u32 = 0xf00;
        const DATA_OFFSET_DURATION_SIZE: u32 = 0x301;
        const FLAGS: u32 = 0x400;
        const COMPOSITION: u32 = 0x800;

        let mut boxes = Boxes::new(traf);
        let mut tfhd = Cursor::new(boxes.expect(b"tfhd")?.body);
        let (flags, track, _) = (tfhd.u32()?, tfhd.u32()?, tfhd.u32()?);
        if flags != TRACK_FRAGMENT_FLAGS || !tfhd.rest().is_empty() {
            return None;
        }
        let mut tfdt = Cursor::new(boxes.expect(b"tfdt")?.body);
        if tfdt.u32()? >> 24 != 1 {
            return None;
        }
        let decode_time = i64::try_from(tfdt.u64()?).ok()?;
        let mut trun = Cursor::new(boxes.expect(b"trun")?.body);
        if boxes.position() != traf.len() {
            return None;
        }
        let flags = trun.u32()? & 0xff_ffff;
        let count = usize::try_from(trun.u32()?).ok()?;
        let offset = usize::try_from(trun.i32()?).ok()?;
        // This crate always writes data offset, durations and sizes, and no defaults for a whole run.
        if flags & DATA_OFFSET_DURATION_SIZE != DATA_OFFSET_DURATION_SIZE
            || flags & !(DATA_OFFSET_DURATION_SIZE | PER_SAMPLE) != 0
        {
            return None;
        }
        let width = 4 * usize::try_from((flags & PER_SAMPLE).count_ones()).ok()?;
        let table = trun.take(count.checked_mul(width)?)?;
        if !trun.rest().is_empty() {
            return None;
        }
        let mut rows = Vec::with_capacity(count);
        for row in table.chunks_exact(width) {
            let mut row = Cursor::new(row);
            let (duration, size) = (row.u32()?, usize::try_from(row.u32()?).ok()?);
            let key = flags & FLAGS == 0 || row.u32()? & NON_SYNC & 0x1_0000 == 0;
            let cts_offset = if flags & COMPOSITION == 0 { 0 } else { row.i32()? };
            rows.push(SampleRow { duration, size, key, cts_offset });
        }
        Some(Self { track, decode_time, offset, rows })
    }
}
