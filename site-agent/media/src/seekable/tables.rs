//! The sample tables of one track.

use crate::boxes::Writer;
use crate::read::SampleRun;

/// Players take a longer duration for a negative one.
const DURATION_MAX: u64 = i32::MAX as u64;

#[derive(Default)]
pub(super) struct Tables {
    /// The time of the first sample.
    start: u64,
    /// Its duration isn't in `durations` yet, since that depends on the next sample.
    last: Option<LastSample>,
    durations: Repeats,
    /// Signed.
    composition_offsets: Repeats,
    /// Only of video.
    keyframes: Option<Vec<u32>>,
    sizes: Vec<u32>,
    /// The chunks whose number of samples differs from the one before, and that number.
    chunk_lengths: Vec<[u32; 2]>,
    chunk_offsets: Vec<u64>,
}

#[derive(Clone, Copy)]
struct LastSample {
    begins: u64,
    duration: u32,
}

/// Counts and values.
#[derive(Default)]
struct Repeats(Vec<[u32; 2]>);

impl Repeats {
    fn push(&mut self, value: u32) {
        match self.0.last_mut() {
            Some([count, last]) if *last == value => *count = count.saturating_add(1),
            _ => self.0.push([1, value]),
        }
    }
}

impl Tables {
    pub(super) fn of_video() -> Self {
        Self { keyframes: Some(Vec::new()), ..Self::default() }
    }

    /// Adds a run as one chunk, which is at `offset` in the file.
    pub(super) fn push(&mut self, run: &SampleRun, offset: u64) {
        if run.rows.is_empty() {
            return;
        }
        self.chunk_offsets.push(offset);
        let samples = number(run.rows.len());
        if self.chunk_lengths.last().is_none_or(|[_, before]| *before != samples) {
            self.chunk_lengths.push([number(self.chunk_offsets.len()), samples]);
        }
        let mut time = run.decode_time.unsigned_abs();
        for row in &run.rows {
            self.last = Some(LastSample { begins: self.end_last_sample(time), duration: row.duration });
            time = time.saturating_add(row.duration.into());
            self.composition_offsets.push(row.cts_offset.cast_unsigned());
            self.sizes.push(number(row.size));
            if let Some(keyframes) = self.keyframes.as_mut().filter(|_| row.key) {
                keyframes.push(number(self.sizes.len()));
            }
        }
    }

    /// Lets it last until `time` if it can, and returns when the next sample begins. An ordinary track has no holes.
    fn end_last_sample(&mut self, time: u64) -> u64 {
        let Some(last) = self.last else {
            self.start = time;
            return time;
        };
        let duration = time.saturating_sub(last.begins).clamp(1, DURATION_MAX);
        self.durations.push(u32::try_from(duration).unwrap_or(u32::MAX));
        last.begins.saturating_add(duration)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.sizes.is_empty()
    }

    /// In the track's time scale.
    pub(super) fn start(&self) -> u64 {
        self.start
    }

    /// In the track's time scale.
    pub(super) fn length(&self) -> u64 {
        self.last.map_or(0, |last| (last.begins - self.start).saturating_add(last.duration.into()))
    }

    /// Of the entries in the file.
    pub(super) fn bytes(&self) -> usize {
        let pairs = self.durations.0.len() + self.composition_offsets.0.len() + self.chunk_offsets.len();
        let singles = self.sizes.len() + self.keyframes.as_ref().map_or(0, Vec::len);
        4 * singles + 8 * pairs + 12 * self.chunk_lengths.len()
    }

    /// Writes the boxes that follow `stsd`.
    pub(super) fn write(mut self, w: &mut Writer) {
        if let Some(last) = self.last {
            self.durations.push(last.duration);
        }
        let pair = |w: &mut Writer, pair: &[u32; 2]| pair.iter().for_each(|value| w.u32(*value));
        w.full(b"stts", 0, 0, |w| counted(w, &self.durations.0, pair));
        if self.composition_offsets.0.iter().any(|[_, offset]| *offset != 0) {
            w.full(b"ctts", 1, 0, |w| counted(w, &self.composition_offsets.0, pair));
        }
        if let Some(keyframes) = &self.keyframes {
            w.full(b"stss", 0, 0, |w| counted(w, keyframes, |w, sample| w.u32(*sample)));
        }
        w.full(b"stsc", 0, 0, |w| {
            counted(w, &self.chunk_lengths, |w, entry| {
                pair(w, entry);
                w.u32(1); // the sample description
            });
        });
        w.full(b"stsz", 0, 0, |w| {
            w.u32(0);
            counted(w, &self.sizes, |w, size| w.u32(*size));
        });
        w.full(b"co64", 0, 0, |w| counted(w, &self.chunk_offsets, |w, offset| w.u64(*offset)));
    }
}

fn counted<T>(w: &mut Writer, entries: &[T], write: impl Fn(&mut Writer, &T)) {
    w.u32(number(entries.len()));
    entries.iter().for_each(|entry| write(w, entry));
}

/// The limit of the index keeps counts far below the largest number.
fn number(count: usize) -> u32 {
    u32::try_from(count).unwrap_or(u32::MAX)
}
