//! Exports many segments as one ordinary MP4 file. It is fragmented, so that it can be streamed while it is
//! created.
//!
//! The file begins at time 0, and gaps are removed. Every keyframe is preceded by its parameter sets, so
//! that the resolution can change, and playback can start anywhere. Video slices and audio aren't modified.
//! Everything else that was recorded is also stored ([`source`]), so that the file can be verified
//! ([`ExportChecker`]).

mod check;
mod proof;
mod source;
mod verify;

use std::time::Duration;

use bytes::{Bytes, BytesMut};
use wire::UnixMicros;
use wire::proto::{FragmentBox, Ledger};

use crate::VIDEO_TIMESCALE;
use crate::boxes::Writer;
use crate::fragment::write_movie_fragment;
use crate::frame::{AudioCodec, AudioTrack, VideoCodec, VideoTrack};
use crate::header::{AUDIO_TRACK, VIDEO_TRACK, export_header};
use crate::nal::parameter_sets;
use crate::read::{Header, ReadError, SampleTable, aac_config, parse_fragment};
use crate::sample::{Sample, samples_hash};
use crate::timeline::rescale;

pub use check::{ExpectedTrailer, ExportChecker, RecordedFragment};
pub use proof::{ProofLocation, find_proof, proof_box};
use source::Source;
pub(crate) use source::recorded_hash;
pub use verify::{ExportedFragment, ExportedFragments, read_export_fragments};

/// Why a fragment can't be exported.
#[derive(Debug, thiserror::Error)]
pub enum ExportError {
    /// The video codec differs from the file's: a new file is needed.
    #[error("the video codec changes at {at}")]
    CodecChanged {
        /// When the first frame with the other codec arrived.
        at: UnixMicros,
    },
    #[error(transparent)]
    Read(#[from] ReadError),
}

/// The result of exporting a fragment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExportChunk {
    /// The bytes to append. Empty if the fragment was skipped.
    pub data: Bytes,
    /// Its start in the exported file, in 1/90,000 s.
    pub start_90k: i64,
    /// [`samples_hash`] of what was exported. It equals the original's `frames_hash` unless audio was
    /// dropped.
    pub frames_hash: [u8; 32],
    /// Audio was dropped because its parameters differ from the file's.
    pub audio_dropped: bool,
    /// The whole fragment was skipped: after a gap, nothing can be decoded before a keyframe.
    pub skipped: bool,
}

pub struct Exporter {
    codec: VideoCodec,
    audio: Option<AudioTrack>,
    parameters: Option<(VideoTrack, Bytes)>,
    /// BLAKE3 of the header of the last fragment's recording.
    recorded: Option<[u8; 32]>,
    sequence: u32,
    written: u64,
    run: Option<Run>,
    /// The current end of the video track.
    end: i64,
    /// The earliest time for the next audio sample.
    audio_next: i64,
    /// Time and file position of the fragments that begin with a keyframe.
    keys: Vec<(u64, u64)>,
}

/// Consecutive fragments without a gap.
struct Run {
    ledger: Option<Ledger>,
    /// The decode time of the next fragment.
    next: i64,
    /// The offset to add to decode times.
    shift: i64,
}

impl Exporter {
    /// Begins a file and returns its first bytes. Only audio with the parameters in `audio` is exported,
    /// normally those of the first header with audio. `total` is the duration to be shown by players, if it
    /// is known.
    pub fn begin(first: &Header, audio: Option<&AudioTrack>, total: Option<Duration>) -> (Self, Bytes) {
        let data = export_header(&first.video, audio, total);
        let exporter = Self {
            codec: first.video.codec,
            audio: audio.cloned(),
            parameters: None,
            recorded: None,
            sequence: 0,
            written: length(&data),
            run: None,
            end: 0,
            audio_next: 0,
            keys: Vec::new(),
        };
        (exporter, data)
    }

    /// Exports the next fragment. `header` is that of its segment.
    pub fn fragment(&mut self, header: &Header, fragment: &Bytes) -> Result<ExportChunk, ExportError> {
        let parsed = parse_fragment(fragment)?;
        if header.video.codec != self.codec {
            return Err(ExportError::CodecChanged { at: UnixMicros(parsed.info.first_arrival_us) });
        }
        let start = parsed.info.decode_time_90k;
        let follows = self.run.as_ref().filter(|run| run.ledger == parsed.info.ledger && run.next == start);
        let shift = match follows {
            Some(run) => run.shift,
            None if parsed.info.key => self.end.saturating_sub(start),
            None => {
                self.run = None;
                return Ok(ExportChunk::skipped(self.end));
            }
        };
        let video = self.video(header, parsed.video, shift);
        let audio_dropped = !parsed.audio.is_empty() && !self.is_audio_compatible(header);
        let audio = if audio_dropped { Vec::new() } else { self.audio(parsed.audio, shift) };
        let start_90k = start.saturating_add(shift);
        let frames_hash = samples_hash(self.codec, &video, &audio);

        let known = self.recorded.replace(header.hash) == Some(header.hash);
        let source = Source::of(if known { Bytes::new() } else { header.data.clone() }, fragment)?;
        self.sequence = self.sequence.wrapping_add(1);
        let mut w = Writer::with_capacity(fragment.len() + source.front.len() + 4096);
        source.write(&mut w);
        if parsed.info.key {
            let moof_at = self.written + w.len() as u64;
            self.keys.push((u64::try_from(start_90k).unwrap_or(0), moof_at));
        }
        write_movie_fragment(&mut w, self.sequence, &video, &audio);
        let data = w.into_bytes();
        self.written += length(&data);
        let lasts = i64::from(parsed.info.duration_90k);
        self.end = self.end.max(start_90k.saturating_add(lasts));
        self.run = Some(Run { ledger: parsed.info.ledger, next: start.saturating_add(lasts), shift });
        Ok(ExportChunk { data, start_90k, frames_hash, audio_dropped, skipped: false })
    }

    /// Continues after an invalid fragment, with the times in the `moof` of the next one. `recorded` is the
    /// hash of the previous fragment's header, if this fragment has the same one.
    fn resume_at(
        &mut self,
        moof: &[u8],
        info: &FragmentBox,
        recorded: Option<[u8; 32]>,
    ) -> Result<(), ReadError> {
        let table = SampleTable::read(moof)?;
        let begins = |track| table.runs.iter().find(|run| run.track == track).map(|run| run.decode_time);
        let (next, start_90k) = (info.decode_time_90k, begins(VIDEO_TRACK).unwrap_or(self.end));
        self.sequence = table.sequence.wrapping_sub(1);
        self.run = Some(Run { ledger: info.ledger.clone(), next, shift: start_90k.saturating_sub(next) });
        self.audio_next = begins(AUDIO_TRACK).unwrap_or(self.audio_next);
        self.end = start_90k;
        self.recorded = recorded;
        Ok(())
    }

    /// The duration of the file so far.
    pub fn duration(&self) -> Duration {
        let ticks = u64::try_from(self.end).unwrap_or(0);
        Duration::from_micros(ticks.saturating_mul(100) / 9)
    }

    /// The last bytes of the file: an index of keyframes, for seeking.
    ///
    /// Players only find it at the very end of the file, so a [`proof_box`] has to be written before it.
    /// [`find_proof`] finds the proof in both cases.
    pub fn finish(self) -> Bytes {
        let mut w = Writer::default();
        w.boxed(b"mfra", |w| {
            w.full(b"tfra", 1, 0, |w| {
                w.u32(VIDEO_TRACK);
                w.u32(0); // three numbers of each entry are stored in one byte each
                w.u32(u32::try_from(self.keys.len()).unwrap_or(u32::MAX));
                for (time, offset) in &self.keys {
                    w.u64(*time);
                    w.u64(*offset);
                    w.raw(&[1, 1, 1]);
                }
            });
            let size = u32::try_from(w.len() + 16).unwrap_or(u32::MAX);
            w.full(b"mfro", 0, 0, |w| w.u32(size));
        });
        w.into_bytes()
    }

    fn video(&mut self, header: &Header, mut samples: Vec<Sample>, shift: i64) -> Vec<Sample> {
        for sample in &mut samples {
            sample.dts = sample.dts.saturating_add(shift);
            if sample.key {
                let sets = self.parameter_sets(&header.video);
                let mut data = BytesMut::with_capacity(sets.len() + sample.data.len());
                data.extend_from_slice(&sets);
                data.extend_from_slice(&sample.data);
                sample.data = data.freeze();
            }
        }
        samples
    }

    /// Can the audio of this recording be decoded with the parameters of the exported file?
    fn is_audio_compatible(&self, header: &Header) -> bool {
        let (Some(ours), Some(theirs)) = (&self.audio, &header.audio) else { return false };
        let codecs_are_alike = match (&ours.codec, &theirs.codec) {
            (
                AudioCodec::Aac { sample_entry: ours, frame_length: our_length },
                AudioCodec::Aac { sample_entry: theirs, frame_length: their_length },
            ) => our_length == their_length && aac_config(ours) == aac_config(theirs),
            (ours, theirs) => ours == theirs,
        };
        codecs_are_alike && ours.clock_rate == theirs.clock_rate && ours.channels == theirs.channels
    }

    fn parameter_sets(&mut self, video: &VideoTrack) -> Bytes {
        match &self.parameters {
            Some((of, sets)) if of == video => sets.clone(),
            _ => {
                let sets = parameter_sets(video.codec, &video.sample_entry).unwrap_or_default();
                self.parameters = Some((video.clone(), sets.clone()));
                sets
            }
        }
    }

    /// Shifts audio by the same offset as video. Samples that would overlap, for example where a gap was
    /// removed, are shortened: no sample is lost, and the following ones are in sync again.
    fn audio(&mut self, mut samples: Vec<Sample>, shift: i64) -> Vec<Sample> {
        let rate = self.audio.as_ref().map_or(VIDEO_TIMESCALE, |audio| audio.clock_rate);
        let shift = rescale(shift, VIDEO_TIMESCALE, rate);
        for sample in &mut samples {
            sample.dts = sample.dts.saturating_add(shift).max(self.audio_next);
            self.audio_next = sample.dts.saturating_add(1);
        }
        let starts: Vec<i64> = samples.iter().skip(1).map(|sample| sample.dts).collect();
        for (sample, next) in samples.iter_mut().zip(starts) {
            sample.duration = u32::try_from(next - sample.dts).unwrap_or(u32::MAX);
        }
        samples
    }
}

impl ExportChunk {
    fn skipped(start_90k: i64) -> Self {
        Self { data: Bytes::new(), start_90k, frames_hash: [0; 32], audio_dropped: false, skipped: true }
    }
}

fn length(bytes: &Bytes) -> u64 {
    u64::try_from(bytes.len()).unwrap_or(u64::MAX)
}
