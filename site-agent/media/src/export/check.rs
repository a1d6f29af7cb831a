//! Checks an exported file against the recordings that it was made from, without having them.
//!
//! Each fragment is converted back to its recorded form ([`super::source`]) and exported again. The result
//! must be identical to the file, so the file can't contain anything that an export wouldn't: other tracks,
//! sample descriptions, edit lists or another order. The caller compares the hashes of the recorded
//! fragments with the ledger.

use std::time::Duration;

use bytes::Bytes;
use wire::proto::FragmentBox;

use super::source::Source;
use super::{ExportError, Exporter};
use crate::boxes::{Boxes, Cursor, find};
use crate::frame::VideoTrack;
use crate::header::length_90k;
use crate::nal::parameter_sets;
use crate::read::{Header, ReadError, parse_fragment};
use crate::sample::samples_hash;

/// Checks one file from start to end.
pub struct ExportChecker {
    /// `ftyp` and `moov`.
    front: Bytes,
    /// Their content.
    header: Header,
    /// The duration in the file's header, if it has one, in 1/90,000 s.
    announced_90k: Option<u64>,
    /// The header of the last fragment's recording, and the parameter sets in it.
    recorded: Option<(Header, Bytes)>,
    exporter: Option<Exporter>,
    /// Has a recording with the file's audio track been found?
    audio_is_known: bool,
    /// The previous fragment was invalid, so the exporter doesn't know the position of the next one.
    after_invalid: bool,
    any_invalid: bool,
}

/// A fragment in its recorded form. It is only proven once its hash has been compared with the ledger's.
#[derive(Clone, Debug, PartialEq)]
pub struct RecordedFragment {
    pub info: FragmentBox,
    /// BLAKE3 of the recorded file's header.
    pub header_hash: [u8; 32],
    /// BLAKE3 of the whole fragment.
    pub hash: [u8; 32],
    /// Calculated from its samples.
    pub frames_hash: [u8; 32],
    /// The length of the fragment.
    pub bytes: usize,
}

/// What the end of the file must contain.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExpectedTrailer {
    /// The boxes after the proof.
    pub index: Bytes,
    /// The real duration of the file.
    pub duration_90k: u64,
    /// The duration in the file's header, if it has one.
    pub announced_90k: Option<u64>,
}

impl ExportChecker {
    /// Begins with `ftyp` and `moov`.
    pub fn begin(front: Bytes) -> Result<Self, ReadError> {
        let header = Header::parse_export(&front)?;
        let announced_90k = find(&front, &[b"moov", b"mvex", b"mehd"])
            .map(|mehd| mehd.get(4..).and_then(|ticks| Cursor::new(ticks).u64()))
            .map(|ticks| ticks.ok_or(ReadError::Header("its duration is invalid")))
            .transpose()?;
        Ok(Self {
            front,
            header,
            announced_90k,
            recorded: None,
            exporter: None,
            audio_is_known: false,
            after_invalid: false,
            any_invalid: false,
        })
    }

    /// Checks the next fragment: its `uuid` box, `moof` and `mdat`. Fragments after an invalid one are
    /// still checked, except for their position in the file.
    pub fn fragment(&mut self, exported: &Bytes) -> Result<RecordedFragment, ExportError> {
        let checked = self.check(exported);
        self.after_invalid = checked.is_err();
        self.any_invalid |= checked.is_err();
        checked
    }

    /// Of the last fragment's recording.
    pub(crate) fn video(&self) -> Option<&VideoTrack> {
        self.recorded.as_ref().map(|(header, _)| &header.video)
    }

    fn check(&mut self, exported: &Bytes) -> Result<RecordedFragment, ExportError> {
        let mut boxes = Boxes::new(exported);
        let parts = (boxes.expect(b"uuid"), boxes.expect(b"moof"), boxes.expect(b"mdat"));
        let (Some(source), Some(moof), Some(samples)) = parts else {
            return Err(ReadError::Fragment("a box is missing").into());
        };
        let source = Source::read(source.body)?;
        if !source.header.is_empty() {
            let header = Header::parse(&source.header)?;
            let sound = self.check_audio(&header);
            let sets = parameter_sets(header.video.codec, &header.video.sample_entry).unwrap_or_default();
            self.recorded = Some((header, sets));
            sound?;
        }
        let Some((header, sets)) = &self.recorded else {
            return Err(ReadError::Fragment("the header of its recording is missing").into());
        };
        let recorded = source.recorded(samples.body, sets)?;
        let parsed = parse_fragment(&recorded)?;
        let exporter = match &mut self.exporter {
            Some(exporter) => exporter,
            none => {
                // Rounded up, since it is rounded down when it is written.
                let micros = |ticks: u64| Duration::from_micros(ticks.saturating_mul(100).div_ceil(9));
                let total = self.announced_90k.map(micros);
                let (exporter, front) = Exporter::begin(header, self.header.audio.as_ref(), total);
                let exporter = none.insert(exporter);
                if front != self.front {
                    return Err(ReadError::Header("it doesn't match the recordings").into());
                }
                exporter
            }
        };
        if self.after_invalid {
            let recorded_before = source.header.is_empty().then_some(header.hash);
            exporter.resume_at(moof.body, &parsed.info, recorded_before)?;
        }
        if exporter.fragment(header, &recorded)?.data != exported {
            return Err(ReadError::Fragment("it differs from an export of its recording").into());
        }
        Ok(RecordedFragment {
            header_hash: header.hash,
            hash: blake3::hash(&recorded).into(),
            frames_hash: samples_hash(header.video.codec, &parsed.video, &parsed.audio),
            bytes: recorded.len(),
            info: parsed.info,
        })
    }

    /// The file has one audio track, which must be the same in all recordings that have audio.
    fn check_audio(&mut self, recorded: &Header) -> Result<(), ReadError> {
        if recorded.audio.is_some() && recorded.audio != self.header.audio {
            return Err(ReadError::Header("its audio track differs from that of the recordings"));
        }
        self.audio_is_known |= recorded.audio.is_some();
        Ok(())
    }

    /// Ends the check. `None` if a fragment was invalid, since the expected end is unknown then.
    pub fn finish(self) -> Result<Option<ExpectedTrailer>, ReadError> {
        if self.any_invalid {
            return Ok(None);
        }
        let exporter = self.exporter.ok_or(ReadError::Empty)?;
        if self.header.audio.is_some() && !self.audio_is_known {
            return Err(ReadError::Header("it has an audio track, but none of the recordings does"));
        }
        let duration_90k = length_90k(exporter.duration());
        Ok(Some(ExpectedTrailer {
            duration_90k,
            announced_90k: self.announced_90k,
            index: exporter.finish(),
        }))
    }
}
