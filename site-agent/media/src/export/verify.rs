//! Reads the frames of an exported file, to compare them with a recording.

use bytes::Bytes;

use crate::boxes::Boxes;
use crate::frame::VideoCodec;
use crate::read::{Header, ReadError, parse_movie_fragment};
use crate::sample::{Sample, samples_hash};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExportedFragment {
    /// Counted from 1.
    pub sequence: u32,
    /// Keyframes begin with their parameter sets.
    pub video: Vec<Sample>,
    pub audio: Vec<Sample>,
    pub codec: VideoCodec,
}

impl ExportedFragment {
    /// Equals the `frames_hash` of the recorded fragment if nothing was changed.
    pub fn frames_hash(&self) -> [u8; 32] {
        samples_hash(self.codec, &self.video, &self.audio)
    }
}

/// Iterates over the fragments of an exported file.
pub struct ExportedFragments {
    file: Bytes,
    position: usize,
    codec: VideoCodec,
}

pub fn read_export_fragments(file: &Bytes) -> Result<ExportedFragments, ReadError> {
    let header = Header::parse_export(file)?;
    Ok(ExportedFragments { file: file.clone(), position: header.data.len(), codec: header.video.codec })
}

impl Iterator for ExportedFragments {
    type Item = Result<ExportedFragment, ReadError>;

    /// Ends after an error.
    fn next(&mut self) -> Option<Self::Item> {
        loop {
            let rest = self.file.slice(self.position..);
            let mut boxes = Boxes::new(&rest);
            let Some(first) = boxes.next() else {
                self.position = self.file.len();
                let torn = ReadError::Fragment("the file ends inside a box");
                return (!rest.is_empty()).then_some(Err(torn));
            };
            if &first.kind != b"moof" {
                // The proof and the index at the end.
                self.position += boxes.position();
                continue;
            }
            boxes.next();
            let read = parse_movie_fragment(&rest);
            self.position = if read.is_ok() { self.position + boxes.position() } else { self.file.len() };
            return Some(read.map(|(sequence, video, audio)| ExportedFragment {
                sequence,
                video,
                audio,
                codec: self.codec,
            }));
        }
    }
}
