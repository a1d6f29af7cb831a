//! The proof at the end of an export, which can be verified without access to an archive.
//!
//! It contains the original ledger entries of all segments in the export, and the hash chain's heads, which
//! show their position in the ledger. Each fragment is restored to its recorded form
//! ([`crate::export::ExportChecker`]). Its hash and that of its header must match the entry. This proves
//! video, audio, their times and parameters. Entries of early versions contain no hashes of whole
//! fragments: then frames, start and duration are compared, and the rest is reported as unproven.
//!
//! Everything that was requested but is not in the file must be listed as a gap. Recorders sign the entries, the
//! hub their arrival, and the exporter the document, which is one line of JSON, followed by a line with its
//! BLAKE3 hash in hex. `docs/design/export-proof.md` has the rules, which `site-agent/serve/verifier` follows too.

mod boxes;
mod clock;
mod compat;
mod completeness;
mod devices;
mod file;
mod locate;
mod masked;
mod periods;
mod pieces;
mod report;
mod seal;
mod signers;
mod sources;
mod statements;
mod verify;

use std::io::Read;
use std::time::Duration;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize};
use wire::entry::Entry;
use wire::proto::Segment;
use wire::proto::entry::Kind;
use wire::session::site::{parse_segment_name, recovered_from};
use wire::{LedgerId, OriginId, SegmentNumber, Seq, SiteId, StreamId, TimeRange, UnixMicros};

use crate::seekable::read_fragmented;
pub(crate) use boxes::{FileBoxes, VIEWING_COPY_MARK};
pub use clock::{ClockFinding, DeclaredClock};
pub use devices::OtherDevicePart;
pub(crate) use masked::MASKED_COPY_MARK;
pub use masked::mask_statement;
pub use report::{
    Finding, FindingKind, FootageRole, LedgerHead, Masked, Received, Report, Signatory, SignatoryKind,
    SignedExport, SignedFootage, Verdict,
};
pub use signers::Trust;
pub use sources::{OtherSource, SourcedPeriod};
pub use statements::{ShowTime, Statement, caveats, next_steps, statements, verdict_line};

/// Verifies an exported file without anything to trust, so the verdict is never [`Verdict::Verified`].
pub fn verify_export(file: impl Read) -> Report {
    verify_export_with(file, &Trust::default())
}

/// Verifies an exported file, with one fragment in memory at a time.
///
/// The file's layout decides by which rules, and its proof has to name the same format. So no change of the
/// proof gets a file checked by weaker rules.
pub fn verify_export_with(file: impl Read, trust: &Trust) -> Report {
    let mut report = examine(file, trust);
    report.intact |= report.ok;
    report.authority_checked = trust.names_authority();
    report.keys_checked = !trust.recorder_keys.is_empty();
    report.gap_signers.resize(report.gaps.len(), None);
    report.verdict = report.weakest_verdict();
    report
}

fn examine(mut file: impl Read, trust: &Trust) -> Report {
    let mut front = Vec::new();
    if let Err(error) = file.by_ref().take(masked::FRONT_BYTES as u64).read_to_end(&mut front) {
        return Report { problems: vec![format!("can't read the file: {error}")], ..Report::default() };
    }
    if let Some(bytes) = masked::pictures_bytes(&front) {
        return masked::verify(&front, bytes, file, trust);
    }
    let unwrapped = read_fragmented(front.as_slice().chain(file), |fragmented| {
        let mut boxes = FileBoxes::new(fragmented);
        if compat::has_format_1(&mut boxes) { compat::verify(boxes) } else { verify::verify(boxes, trust) }
    });
    let mut report = unwrapped.checked;
    report.seekable = unwrapped.seekable;
    report.ok &= unwrapped.problem.is_none();
    report.intact &= unwrapped.problem.is_none();
    report.problems.extend(unwrapped.problem);
    report
}

/// The content of the proof.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProofDocument {
    /// Version of this format.
    pub format: u32,
    pub site: SiteId,
    pub stream: StreamId,
    /// Start of the footage in the file.
    pub from_us: i64,
    /// End of the footage in the file.
    pub to_us: i64,
    /// Start of the requested range.
    pub requested_from_us: i64,
    /// End of the requested range.
    pub requested_to_us: i64,
    /// The segments that the fragments come from, in the file's order.
    pub segments: Vec<SegmentProof>,
    /// Parts of the requested range that are not in the file.
    pub gaps: Vec<DeclaredGap>,
    /// Times for which the site's recorder has two recordings. The file contains the first one.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub conflicts: Vec<DeclaredConflict>,
    /// BLAKE3 of the file before the proof. It distinguishes damage from manipulation.
    pub file_hash: String,
    /// The signed entries behind `gaps`.
    #[serde(default, skip_serializing_if = "Vec::is_empty", deserialize_with = "list_or_null")]
    pub gap_entries: Vec<GapProof>,
    /// Every run with footage in the requested range.
    #[serde(default, skip_serializing_if = "Vec::is_empty", deserialize_with = "list_or_null")]
    pub recorders: Vec<DeclaredRecorder>,
    /// The footage in the file whose times are wrong, or may be.
    #[serde(default, skip_serializing_if = "Vec::is_empty", deserialize_with = "list_or_null")]
    pub clock: Vec<DeclaredClock>,
    /// The choice among `recorders`, as it was given.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub chosen_recorder: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub exported: Option<DeclaredExport>,
    /// The installation's roots and revocations, as in a file for `--ca`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub authority: Option<String>,
    /// The exporter's, in hex. It covers everything in front of it, so it must stay the last field.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub signature: Option<String>,
}

/// The entry of a gap or a deletion. The fields are those of [`SegmentProof`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GapProof {
    pub origin: OriginId,
    pub seq: Seq,
    pub entry: String,
    pub head_before: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub receipt: Option<String>,
}

/// One run of a recorder.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeclaredRecorder {
    pub origin: OriginId,
    pub kind: RecorderKind,
    pub machine: Option<String>,
    pub from_us: i64,
    pub to_us: i64,
    /// It matches the choice. False for all if there was none.
    pub chosen: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RecorderKind {
    Site,
    Standby,
    Partner,
    Card,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeclaredExport {
    pub at_us: i64,
    pub user: Option<String>,
    pub case: Option<DeclaredCase>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeclaredCase {
    pub number: String,
    pub reason: String,
}

fn list_or_null<'de, D: Deserializer<'de>, T: Deserialize<'de>>(from: D) -> Result<Vec<T>, D::Error> {
    Ok(Option::deserialize(from)?.unwrap_or_default())
}

/// Fragments from one segment.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SegmentProof {
    pub origin: OriginId,
    pub segment: SegmentNumber,
    /// The entry's position in the ledger. `None` if the segment wasn't finished when it was exported.
    pub seq: Option<Seq>,
    /// The original encoding of the entry, in hex.
    pub entry: Option<String>,
    /// The hash chain's head before the entry, in hex.
    pub head_before: Option<String>,
    /// The first and last of its fragments in the file.
    pub fragments: (u32, u32),
    /// The part of the requested range that these fragments cover. They may begin earlier, with a keyframe,
    /// and end later.
    pub shown_us: (i64, i64),
    /// The hub's receipt for the entry, in hex.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub receipt: Option<String>,
}

/// A part of the requested range that is not in the file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeclaredGap {
    pub from_us: i64,
    pub to_us: i64,
    /// The state in the timeline.
    pub state: String,
    /// Why nothing was recorded.
    pub cause: Option<String>,
    /// A message for people.
    pub detail: String,
}

impl DeclaredGap {
    /// In plain words, if the gap is due to how or when the export was made.
    pub fn why_not_exported(&self) -> Option<&'static str> {
        match self.state.as_str() {
            "not_chosen" => Some("only from a recorder that wasn't chosen"),
            "undecodable" => Some("recorded, but cut off from its keyframe"),
            TAIL | "arriving" | "pending" => Some("not complete yet at the time of the export"),
            _ => None,
        }
    }

    fn period(&self) -> (i64, i64) {
        (self.from_us, self.to_us)
    }
}

/// A time with two recordings.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeclaredConflict {
    pub from_us: i64,
    pub to_us: i64,
    /// The run with the first recording.
    pub first: OriginId,
    /// The run with the later recording, which may be the same.
    pub later: OriginId,
}

/// When each fragment of a segment was recorded: from its first frame to that of the next fragment.
pub fn fragment_times(segment: &Segment) -> Vec<TimeRange> {
    let starts = segment.fragments.iter().map(|fragment| UnixMicros(fragment.start_us));
    let ends = starts.clone().skip(1).chain([UnixMicros(segment.end_us)]);
    // A single frame at the end has no duration of its own, and the clock may have been set back.
    starts.zip(ends).map(|(start, end)| TimeRange::new(start, end.max(start + MIN_DURATION))).collect()
}

/// The times at which frames of the camera were lost. Adjacent times are merged.
pub fn frame_loss_ranges(segment: &Segment) -> Vec<TimeRange> {
    if !segment.fragments.iter().any(|fragment| fragment.frames_lost) {
        return Vec::new();
    }
    let fragments = segment.fragments.iter().zip(fragment_times(segment));
    let mut times: Vec<TimeRange> = Vec::new();
    for (_, time) in fragments.filter(|(fragment, _)| fragment.frames_lost) {
        match times.last_mut() {
            Some(last) if last.end >= time.start => last.end = time.end,
            _ => times.push(time),
        }
    }
    times
}

/// The duration given to footage without one.
pub const MIN_DURATION: Duration = Duration::from_micros(1);

/// The original name of a segment. Its fragments contain this name even if the file was later recovered or
/// salvaged into another ledger.
pub fn original_segment_name(ledger: &LedgerId, entry: &Entry) -> Option<(LedgerId, SegmentNumber)> {
    let segment = entry.segment()?;
    match entry.kind()? {
        Kind::Salvage(salvage) => salvage.continues.as_ref().and_then(parse_segment_name),
        _ if segment.recovered_from.is_some() => recovered_from(segment),
        _ => Some((ledger.clone(), SegmentNumber(segment.number))),
    }
}

/// The parts of `range` that `covered` doesn't contain.
pub fn uncovered_ranges(range: (i64, i64), covered: impl IntoIterator<Item = (i64, i64)>) -> Vec<(i64, i64)> {
    let mut covered: Vec<_> = covered.into_iter().collect();
    covered.sort_unstable();
    let (mut at, mut holes) = (range.0, Vec::new());
    for (from, to) in covered.into_iter().chain([(range.1, range.1)]) {
        if from.min(range.1) > at {
            holes.push((at, from.min(range.1)));
        }
        at = at.max(to);
    }
    holes
}

/// The state of a gap for which there is a damaged recording.
pub const DAMAGED: &str = "damaged";
/// The state of a gap whose recording isn't complete, or has no keyframe.
pub const TAIL: &str = "tail";

impl ProofDocument {
    /// The current version.
    pub const FORMAT: u32 = 2;
    pub const GAP_ENTRIES_MAX: usize = 4096;

    /// The content of the proof box.
    pub fn encode(&self) -> Vec<u8> {
        encode_document(self)
    }

    /// Reads the content of a proof box.
    pub fn decode(payload: &[u8]) -> Result<Self, String> {
        let document: Self = decode_document(payload, Self::FORMAT)?;
        if document.gap_entries.len() > Self::GAP_ENTRIES_MAX {
            return Err(format!("it has more than {} entries of gaps", Self::GAP_ENTRIES_MAX));
        }
        Ok(document)
    }
}

fn encode_document(document: &impl Serialize) -> Vec<u8> {
    // A document only contains strings, numbers and lists, so this can't fail.
    let mut bytes = serde_json::to_vec(document).unwrap_or_default();
    let hash = blake3::hash(&bytes);
    bytes.push(b'\n');
    bytes.extend_from_slice(hash.to_hex().as_bytes());
    bytes
}

/// Reads the content of a proof box in a file that is laid out as format `expected`.
fn decode_document<T: DeserializeOwned>(payload: &[u8], expected: u32) -> Result<T, String> {
    let split = payload.iter().rposition(|byte| *byte == b'\n').ok_or("it has no hash")?;
    let (json, hash) = (&payload[..split], &payload[split + 1..]);
    if blake3::hash(json).to_hex().as_bytes() != hash {
        return Err("it is damaged".to_owned());
    }
    let Version { format } = serde_json::from_slice(json).map_err(|error| error.to_string())?;
    if format > ProofDocument::FORMAT {
        return Err(format!("it has format {format}, which only a later version of Holdfast can check"));
    }
    if format != expected {
        return Err(format!("it has format {format}, but belongs to a file of format {expected}"));
    }
    serde_json::from_slice(json).map_err(|error| error.to_string())
}

/// The fields that all versions have in common.
#[derive(Deserialize)]
struct Version {
    format: u32,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn uncovered_ranges_are_the_complement_of_the_covered_ones() {
        assert_eq!(uncovered_ranges((0, 10), []), [(0, 10)]);
        assert_eq!(uncovered_ranges((0, 10), [(5, 7), (-3, 2), (6, 9)]), [(2, 5), (9, 10)]);
        assert_eq!(uncovered_ranges((0, 10), [(-5, 20), (3, 4)]), []);
        assert_eq!(uncovered_ranges((0, 10), [(20, 30), (-9, -1)]), [(0, 10)]);
        assert_eq!(uncovered_ranges((5, 5), []), []);
    }
}
