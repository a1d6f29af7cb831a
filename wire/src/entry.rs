//! Ledger entries. An entry is encoded once, by its writer; everybody else stores and forwards the same
//! bytes.

use bytes::Bytes;
use prost::Message;

use crate::proto;
use crate::time::UnixMicros;

/// The longest entry that may be stored or sent. A segment of one hour with fragments of one second takes a
/// quarter of it.
pub const ENTRY_BYTES_MAX: usize = 1 << 20;

/// Why bytes are not a valid entry.
#[derive(Debug, thiserror::Error)]
pub enum EntryError {
    /// Not a protobuf message of this type.
    #[error("can't decode the entry: {0}")]
    Decode(#[from] prost::DecodeError),
    #[error("the entry has {0} bytes; at most {ENTRY_BYTES_MAX} are allowed")]
    TooLong(usize),
    /// The entry's kind is unknown to this version, or its contents contradict each other.
    #[error("invalid entry: {0}")]
    Invalid(&'static str),
    /// A time that no clock can show.
    #[error("the entry contains an impossible time: {0} µs since 1970")]
    Time(i64),
}

/// A decoded entry, together with its original bytes.
#[derive(Clone, Debug, PartialEq)]
pub struct Entry {
    bytes: Bytes,
    value: proto::Entry,
}

impl Entry {
    /// Encodes a new entry. Entries are only created here.
    pub fn new(at: UnixMicros, kind: proto::entry::Kind) -> Self {
        let value = proto::Entry { at_us: at.0, kind: Some(kind), signature: Bytes::new() };
        Self { bytes: value.encode_to_vec().into(), value }
    }

    /// Appends an encoded [`proto::Signature`] to an entry that has none.
    pub(crate) fn with_signature(self, signature: Bytes) -> Self {
        let bytes = [&self.bytes[..], &signature_field(&signature)].concat().into();
        Self { bytes, value: proto::Entry { signature, ..self.value } }
    }

    /// An encoded [`proto::Signature`], not checked; empty if the entry has none.
    pub fn signature(&self) -> &Bytes {
        &self.value.signature
    }

    /// What a signature covers. `None` unless the signature is the last field.
    pub fn bytes_before_signature(&self) -> Option<&[u8]> {
        self.bytes.strip_suffix(&signature_field(self.signature())[..])
    }

    /// Whether entries of its kind get a signature and a receipt. Events are many, and the next signature covers them.
    pub fn is_of_signed_kind(&self) -> bool {
        !matches!(self.kind(), None | Some(proto::entry::Kind::Event(_)))
    }

    /// Decodes and checks an entry that was received.
    pub fn decode(bytes: Bytes) -> Result<Self, EntryError> {
        let entry = Self::decode_stored(bytes)?;
        entry.check_length()?;
        Ok(entry)
    }

    /// Fails for an entry that is too long to be stored or sent.
    pub fn check_length(&self) -> Result<(), EntryError> {
        let bytes = self.bytes.len();
        if bytes > ENTRY_BYTES_MAX { Err(EntryError::TooLong(bytes)) } else { Ok(()) }
    }

    /// Decodes an entry from an archive's own index. It may exceed limits that were introduced after it was
    /// written: it must stay readable, or later entries could never be sent or freed.
    pub fn decode_stored(bytes: Bytes) -> Result<Self, EntryError> {
        let value = proto::Entry::decode(bytes.clone())?;
        check(&value)?;
        Ok(Self { bytes, value })
    }

    /// Checks the entry's times. This is only done when an entry is written or received, so that existing
    /// archives stay readable.
    pub fn check_times(&self) -> Result<(), EntryError> {
        let mut times = times(&self.value);
        match times.find(|at| !UnixMicros(*at).is_plausible()) {
            Some(at) => Err(EntryError::Time(at)),
            None => Ok(()),
        }
    }

    /// The original encoding, which is hashed, stored and sent.
    pub fn bytes(&self) -> &Bytes {
        &self.bytes
    }

    /// The content. Never `None` for an entry from [`Entry::decode`].
    pub fn kind(&self) -> Option<&proto::entry::Kind> {
        self.value.kind.as_ref()
    }

    /// When the entry was committed by its writer.
    pub fn at(&self) -> UnixMicros {
        UnixMicros(self.value.at_us)
    }

    /// The segment that the entry describes, recorded or salvaged. Only such entries have a file.
    pub fn segment(&self) -> Option<&proto::Segment> {
        match self.kind() {
            Some(proto::entry::Kind::Segment(segment)) => Some(segment),
            Some(proto::entry::Kind::Salvage(salvage)) => salvage.segment.as_ref(),
            _ => None,
        }
    }
}

fn signature_field(signature: &Bytes) -> Vec<u8> {
    proto::Entry { signature: signature.clone(), ..Default::default() }.encode_to_vec()
}

/// The lengths of a segment's parts, in file order. Part 0 is the header.
pub fn part_lengths(segment: &proto::Segment) -> impl Iterator<Item = u64> + '_ {
    std::iter::once(u64::from(segment.header_bytes))
        .chain(segment.fragments.iter().map(|fragment| u64::from(fragment.bytes)))
}

/// The offset and length of a part in the segment's file.
pub fn part_offset_and_length(segment: &proto::Segment, part: u32) -> Option<(u64, u64)> {
    let index = usize::try_from(part).ok()?;
    let offset = part_lengths(segment).take(index).sum();
    part_lengths(segment).nth(index).map(|length| (offset, length))
}

/// The number of parts: the header and all fragments.
pub fn part_count(segment: &proto::Segment) -> u32 {
    u32::try_from(segment.fragments.len()).unwrap_or(u32::MAX).saturating_add(1)
}

/// All times in an entry.
fn times(entry: &proto::Entry) -> impl Iterator<Item = i64> + '_ {
    use proto::entry::Kind;
    let segment = match &entry.kind {
        Some(Kind::Segment(segment)) => Some(segment),
        Some(Kind::Salvage(salvage)) => salvage.segment.as_ref(),
        _ => None,
    };
    let (start, end) = match &entry.kind {
        Some(Kind::Gap(gap)) => (gap.start_us, gap.end_us),
        Some(Kind::Tombstone(gone)) => (gone.start_us, gone.end_us),
        Some(Kind::Event(event)) => (event.at_us, event.at_us),
        _ => segment.map_or((entry.at_us, entry.at_us), |segment| (segment.start_us, segment.end_us)),
    };
    let fragments = segment.into_iter().flat_map(|segment| &segment.fragments);
    [entry.at_us, start, end].into_iter().chain(fragments.map(|fragment| fragment.start_us))
}

fn check(entry: &proto::Entry) -> Result<(), EntryError> {
    use proto::entry::Kind;
    let invalid = |what| Err(EntryError::Invalid(what));
    match &entry.kind {
        None => invalid("its kind is missing or newer than this version"),
        Some(Kind::Segment(segment)) => check_segment(segment),
        Some(Kind::Gap(gap)) if gap.start_us > gap.end_us => invalid("a gap ends before it begins"),
        Some(Kind::Tombstone(gone)) if gone.ledger.is_none() => invalid("a deletion names no ledger"),
        Some(Kind::Salvage(salvage)) => match (&salvage.continues, &salvage.segment) {
            (Some(_), Some(segment)) => check_segment(segment),
            _ => invalid("a salvage names no segment"),
        },
        Some(_) => Ok(()),
    }
}

fn check_segment(segment: &proto::Segment) -> Result<(), EntryError> {
    let invalid = |what| Err(EntryError::Invalid(what));
    if segment.hash.len() != blake3::OUT_LEN || segment.header_hash.len() != blake3::OUT_LEN {
        return invalid("a segment's hashes must have 32 bytes");
    }
    if segment.start_us > segment.end_us {
        return invalid("a segment ends before it begins");
    }
    if segment.fragments.is_empty() {
        return invalid("a segment must have at least one fragment");
    }
    if part_lengths(segment).sum::<u64>() != segment.bytes {
        return invalid("a segment's parts don't add up to its length");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn segment() -> proto::Segment {
        proto::Segment {
            bytes: 60,
            header_bytes: 10,
            hash: Bytes::from_static(&[0; 32]),
            header_hash: Bytes::from_static(&[0; 32]),
            fragments: vec![
                proto::Fragment { bytes: 20, ..Default::default() },
                proto::Fragment { bytes: 30, ..Default::default() },
            ],
            ..Default::default()
        }
    }

    #[test]
    fn bytes_are_kept_as_first_encoded() {
        let written = Entry::new(UnixMicros(7), proto::entry::Kind::Segment(segment()));
        let mut foreign = written.bytes().to_vec();
        foreign.extend([0xf8, 0x07, 1]); // a field from the future
        let read = Entry::decode(foreign.clone().into()).unwrap();
        assert_eq!(read.bytes(), &foreign, "unknown fields must survive, or the chain breaks");
        assert_eq!(read.segment(), written.segment());
    }

    #[test]
    fn part_offsets_are_contiguous() {
        let segment = segment();
        let spans: Vec<_> = (0..4).map(|part| part_offset_and_length(&segment, part)).collect();
        assert_eq!(spans, [Some((0, 10)), Some((10, 20)), Some((30, 30)), None]);
    }

    #[test]
    fn invalid_entries_are_refused() {
        let refused = |change: fn(&mut proto::Segment)| {
            let mut bad = segment();
            change(&mut bad);
            Entry::decode(Entry::new(UnixMicros(0), proto::entry::Kind::Segment(bad)).bytes().clone())
                .is_err()
        };
        assert!(refused(|s| s.bytes = 61));
        assert!(refused(|s| s.fragments.clear()));
        assert!(refused(|s| s.hash = Bytes::new()));
        assert!(refused(|s| s.start_us = 1));
        assert!(Entry::decode(Bytes::new()).is_err());
    }

    #[test]
    fn instants_are_checked_on_receipt_and_not_when_read() {
        let event = |at_us| {
            let event = proto::Event { at_us, ..Default::default() };
            let written = Entry::new(UnixMicros(0), proto::entry::Kind::Event(event));
            Entry::decode(written.bytes().clone()).unwrap()
        };
        assert!(event(0).check_times().is_ok());
        assert!(matches!(event(i64::MAX).check_times(), Err(EntryError::Time(i64::MAX))));
        let mut late = segment();
        late.fragments[1].start_us = i64::MIN;
        assert!(Entry::new(UnixMicros(0), proto::entry::Kind::Segment(late)).check_times().is_err());
        let never = proto::entry::Kind::Gap(proto::Gap::default());
        assert!(Entry::new(UnixMicros::MAX, never).check_times().is_err());
    }
}
