//! A `uuid` box in front of each exported fragment, which players ignore. It contains the recorded fragment
//! without its samples. Together with the exported samples, the recorded fragment can be restored exactly,
//! to compare its hash with the ledger's.

use bytes::{Bytes, BytesMut};
use prost::Message;

use crate::boxes::{Boxes, Cursor, Writer};
use crate::header::VIDEO_TRACK;
use crate::read::{ReadError, SampleTable};

/// The type of the `uuid` box.
const SOURCE_BOX: [u8; 16] = *b"holdfast\x8a\x1e\x4f\x3b\xb0\xf1\x00\x03";

const INVALID: ReadError = ReadError::Fragment("the data about its recording is invalid");

/// The content of the box.
#[derive(Clone, PartialEq, Message)]
pub(super) struct Source {
    /// The header of the recorded file. Empty if it is the same as for the previous fragment.
    #[prost(bytes = "bytes", tag = "1")]
    pub(super) header: Bytes,
    /// The recorded fragment up to its first sample.
    #[prost(bytes = "bytes", tag = "2")]
    pub(super) front: Bytes,
}

impl Source {
    pub(super) fn of(header: Bytes, fragment: &Bytes) -> Result<Self, ReadError> {
        let end = samples_begin(fragment)?;
        Ok(Self { header, front: fragment.slice(..end.min(fragment.len())) })
    }

    pub(super) fn write(&self, w: &mut Writer) {
        w.boxed(b"uuid", |w| {
            w.raw(&SOURCE_BOX);
            w.raw(&self.encode_to_vec());
        });
    }

    /// Reads the content of a `uuid` box.
    pub(super) fn read(body: &[u8]) -> Result<Self, ReadError> {
        Ok(Self::decode(body.strip_prefix(&SOURCE_BOX).ok_or(INVALID)?)?)
    }

    fn sample_table(&self) -> Result<SampleTable, ReadError> {
        let mut boxes = Boxes::new(&self.front);
        boxes.nth(1);
        SampleTable::read(boxes.expect(b"moof").ok_or(INVALID)?.body)
    }

    /// Restores the recorded fragment. `samples` is the content of the exported `mdat`, in which
    /// `parameter_sets` were added before each keyframe.
    pub(super) fn recorded(&self, samples: &[u8], parameter_sets: &[u8]) -> Result<Bytes, ReadError> {
        let table = self.sample_table()?;
        let mut samples = Cursor::new(samples);
        let mut fragment = BytesMut::with_capacity(self.front.len() + samples.rest().len());
        fragment.extend_from_slice(&self.front);
        for run in &table.runs {
            for row in &run.rows {
                if run.track == VIDEO_TRACK && row.key {
                    let sets = samples.take(parameter_sets.len());
                    sets.filter(|sets| *sets == parameter_sets).ok_or(INVALID)?;
                }
                fragment.extend_from_slice(samples.take(row.size).ok_or(INVALID)?);
            }
        }
        if samples.rest().is_empty() { Ok(fragment.freeze()) } else { Err(INVALID) }
    }
}

/// BLAKE3 of an exported fragment's recorded form, wherever it stands in the file. It needs no header, and so proves
/// nothing about the parameter sets.
pub(crate) fn recorded_hash(exported: &[u8]) -> Option<[u8; 32]> {
    let mut boxes = Boxes::new(exported);
    let source = Source::read(boxes.expect(b"uuid")?.body).ok()?;
    boxes.expect(b"moof")?;
    let samples = boxes.expect(b"mdat")?.body;
    let table = source.sample_table().ok()?;
    let rows = || {
        let runs = table.runs.iter();
        runs.flat_map(|run| run.rows.iter().map(move |row| (row.size, run.track == VIDEO_TRACK && row.key)))
    };
    let added = rows().try_fold(samples.len(), |rest, (size, _)| rest.checked_sub(size))?;
    let set_bytes = added.checked_div(rows().filter(|(_, has_sets)| *has_sets).count()).unwrap_or(0);
    let (mut hasher, mut samples) = (blake3::Hasher::new(), Cursor::new(samples));
    hasher.update(&source.front);
    for (size, has_sets) in rows() {
        samples.take(if has_sets { set_bytes } else { 0 })?;
        hasher.update(samples.take(size)?);
    }
    samples.rest().is_empty().then(|| hasher.finalize().into())
}

/// The position of the first sample in a recorded fragment.
fn samples_begin(fragment: &[u8]) -> Result<usize, ReadError> {
    let mut boxes = Boxes::new(fragment);
    let found = [b"prft", b"uuid", b"moof"].iter().all(|kind| boxes.expect(kind).is_some());
    if found { Ok(boxes.position() + 8) } else { Err(INVALID) }
}
