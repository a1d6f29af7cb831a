//! The `moov` of a seekable file: that of the export, with lengths and sample tables.

use super::tables::Tables;
use crate::VIDEO_TIMESCALE;
use crate::boxes::{Boxes, Cursor, Writer, find};
use crate::header::{AUDIO_TRACK, VIDEO_TRACK};
use crate::read::SampleRun;

/// In a whole `mvhd` or `mdhd` of version 1.
const TIMESCALE_AT: usize = 28;
const DURATION_AT: usize = 32;
/// What follows the duration in `tkhd`: volume, matrix and size.
const APPEARANCE_BYTES: usize = 60;
const NORMAL_RATE: u32 = 0x1_0000;

pub(super) struct Movie {
    header: TimedHeader,
    tracks: Vec<Track>,
}

struct Track {
    id: u32,
    appearance: [u8; APPEARANCE_BYTES],
    header: TimedHeader,
    handler: Vec<u8>,
    /// The boxes of `minf` in front of `stbl`.
    information: Vec<u8>,
    descriptions: Vec<u8>,
    tables: Tables,
}

/// `mvhd` or `mdhd`.
struct TimedHeader {
    before_duration: Vec<u8>,
    after_duration: Vec<u8>,
    timescale: u32,
}

impl TimedHeader {
    fn read(whole: &[u8]) -> Option<Self> {
        Some(Self {
            before_duration: whole.get(..DURATION_AT)?.to_vec(),
            after_duration: whole.get(DURATION_AT + 8..)?.to_vec(),
            timescale: Cursor::new(whole.get(TIMESCALE_AT..)?).u32().filter(|timescale| *timescale > 0)?,
        })
    }

    fn write(&self, w: &mut Writer, duration: u64) {
        w.raw(&self.before_duration);
        w.u64(duration);
        w.raw(&self.after_duration);
    }
}

impl Movie {
    /// Reads the content of an export's `moov`.
    pub(super) fn read(moov: &[u8]) -> Option<Self> {
        let traks = Boxes::new(moov).filter(|found| &found.kind == b"trak");
        let tracks = traks.zip([VIDEO_TRACK, AUDIO_TRACK]).map(|(trak, id)| Track::read(trak.body, id));
        Some(Self {
            header: TimedHeader::read(whole(moov, b"mvhd")?)?,
            tracks: tracks.collect::<Option<_>>()?,
        })
    }

    /// `None` if the movie doesn't have the run's track.
    pub(super) fn push(&mut self, run: &SampleRun, offset: u64) -> Option<()> {
        self.tracks.iter_mut().find(|track| track.id == run.track)?.tables.push(run, offset);
        Some(())
    }

    pub(super) fn table_bytes(&self) -> usize {
        self.tracks.iter().map(|track| track.tables.bytes()).sum()
    }

    /// `None` without samples.
    pub(super) fn write(mut self) -> Option<Writer> {
        self.tracks.retain(|track| !track.tables.is_empty());
        let duration = self.tracks.iter().map(Track::end_90k).max()?;
        let mut w = Writer::with_capacity(self.table_bytes() + 8192);
        w.boxed(b"moov", |w| {
            self.header.write(w, duration);
            self.tracks.into_iter().for_each(|track| w.boxed(b"trak", |w| track.write(w)));
        });
        Some(w)
    }
}

impl Track {
    fn read(trak: &[u8], id: u32) -> Option<Self> {
        let mdia = find(trak, &[b"mdia"])?;
        let minf = find(mdia, &[b"minf"])?;
        let (kind, tables) =
            if id == VIDEO_TRACK { (b"vmhd", Tables::of_video()) } else { (b"smhd", Tables::default()) };
        Some(Self {
            id,
            appearance: *find(trak, &[b"tkhd"])?.last_chunk()?,
            header: TimedHeader::read(whole(mdia, b"mdhd")?)?,
            handler: whole(mdia, b"hdlr")?.to_vec(),
            information: [whole(minf, kind)?, whole(minf, b"dinf")?].concat(),
            descriptions: whole(find(minf, &[b"stbl"])?, b"stsd")?.to_vec(),
            tables,
        })
    }

    fn delay_90k(&self) -> u64 {
        let ticks = u128::from(self.tables.start()) * u128::from(VIDEO_TIMESCALE);
        u64::try_from(ticks / u128::from(self.header.timescale)).unwrap_or(u64::MAX)
    }

    /// Rounded up, so that an edit doesn't cut off the last sample.
    fn span_90k(&self) -> u64 {
        let ticks = u128::from(self.tables.length()) * u128::from(VIDEO_TIMESCALE);
        u64::try_from(ticks.div_ceil(self.header.timescale.into())).unwrap_or(u64::MAX)
    }

    fn end_90k(&self) -> u64 {
        self.delay_90k().saturating_add(self.span_90k())
    }

    fn write(self, w: &mut Writer) {
        w.full(b"tkhd", 1, 3, |w| {
            w.zeros(16);
            w.u32(self.id);
            w.zeros(4);
            w.u64(self.end_90k());
            w.raw(&self.appearance);
        });
        if self.delay_90k() > 0 {
            w.boxed(b"edts", |w| w.full(b"elst", 1, 0, |w| self.write_edits(w)));
        }
        w.boxed(b"mdia", |w| {
            self.header.write(w, self.tables.length());
            w.raw(&self.handler);
            w.boxed(b"minf", |w| {
                w.raw(&self.information);
                w.boxed(b"stbl", |w| {
                    w.raw(&self.descriptions);
                    self.tables.write(w);
                });
            });
        });
    }

    fn write_edits(&self, w: &mut Writer) {
        const EMPTY: u64 = u64::MAX;
        w.u32(2);
        for (duration, media_time) in [(self.delay_90k(), EMPTY), (self.span_90k(), 0)] {
            w.u64(duration);
            w.u64(media_time);
            w.u32(NORMAL_RATE);
        }
    }
}

/// A box with its header.
fn whole<'a>(boxes: &'a [u8], kind: &[u8; 4]) -> Option<&'a [u8]> {
    Boxes::new(boxes).find(|found| &found.kind == kind).map(|found| found.whole)
}
