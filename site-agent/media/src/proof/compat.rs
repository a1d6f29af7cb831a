//! Exports of format 1, which release 2be55a4 wrote.
//!
//! Their fragments are only `moof` and `mdat`, so they can't be restored to their recorded form. What can be
//! compared with the entries is the coded slices and the sound of each. The report says what that leaves open.

use std::io::Read;

use bytes::Bytes;
use serde::Deserialize;
use wire::entry::Entry;
use wire::time::rfc3339;
use wire::{LedgerId, OriginId, SegmentNumber, Seq, SiteId, StreamId, UnixMicros};

use super::boxes::{FileBoxes, proof_in};
use super::report::Report;
use super::verify::Check;
use super::{DeclaredGap, decode_document, fragment_times};
use crate::read::{Header, parse_movie_fragment};
use crate::sample::samples_hash;

const FORMAT: u32 = 1;
const UNPROVEN: [&str; 3] = [
    "the times of the frames, the order of the segments, and that all that is missing is listed (format 2 proves these)",
    "the parameters with which video and audio are decoded (format 2 proves these)",
    "the names of site and camera (format 2 proves these for newer recordings)",
];

#[derive(Deserialize)]
struct Document {
    site: SiteId,
    stream: StreamId,
    from_us: i64,
    to_us: i64,
    segments: Vec<ListedSegment>,
    gaps: Vec<DeclaredGap>,
    file_hash: String,
    /// BLAKE3 of what follows the proof.
    index_hash: String,
}

#[derive(Deserialize)]
struct ListedSegment {
    origin: OriginId,
    segment: SegmentNumber,
    seq: Option<Seq>,
    entry: Option<String>,
    head_before: Option<String>,
    fragments: (u32, u32),
}

#[derive(Default)]
struct Contents {
    fragments: Vec<Fragment>,
    proof: Option<Vec<u8>>,
    file_hash: String,
    index_hash: String,
}

struct Fragment {
    frames_hash: [u8; 32],
    frames: usize,
}

/// What the entries say about the footage in the file.
#[derive(Default)]
struct Recorded {
    times: Option<(UnixMicros, UnixMicros)>,
    /// Segments that were recorded by a version that exports format 2.
    newer_segments: usize,
}

/// In format 2, a `uuid` box precedes each fragment.
pub(super) fn has_format_1(boxes: &mut FileBoxes<impl Read>) -> bool {
    boxes.continues_with(&[b"ftyp", b"moov", b"moof"])
}

pub(super) fn verify(mut boxes: FileBoxes<impl Read>) -> Report {
    let (mut check, mut found) = (Check::default(), Contents::default());
    let problem = read(&mut boxes, &mut found).err();
    let is_whole = problem.is_none();
    check.problems(problem);
    check.report.fragments = found.fragments.len();
    check.report.frames = found.fragments.iter().map(|fragment| fragment.frames).sum();
    let proof = found.proof.take().or_else(|| boxes.search_proof());
    match proof.map(|proof| decode_document::<Document>(&proof, FORMAT)) {
        None => check.problem("the file contains no proof".to_owned()),
        Some(Err(error)) => check.problem(format!("can't read the proof: {error}")),
        Some(Ok(document)) => {
            let report = &mut check.report;
            report.format = Some(FORMAT);
            report.stream = format!("{}/{}", document.site, document.stream);
            (report.from_us, report.to_us) = (document.from_us, document.to_us);
            report.gaps.clone_from(&document.gaps);
            report.segments = document.segments.len();
            if is_whole {
                check_document(&mut check, &document, &found);
            }
        }
    }
    Report { ok: check.report.problems.is_empty(), ..check.report }
}

fn read(boxes: &mut FileBoxes<impl Read>, found: &mut Contents) -> Result<(), String> {
    let front = [boxes.expect(b"ftyp")?, boxes.expect(b"moov")?].concat();
    let codec = Header::parse_export(&front).map_err(|error| error.to_string())?.video.codec;
    let mut hasher = blake3::Hasher::new();
    hasher.update(&front);
    while boxes.continues_with(&[b"moof"]) {
        let fragment = Bytes::from([boxes.expect(b"moof")?, boxes.expect(b"mdat")?].concat());
        hasher.update(&fragment);
        let number = found.fragments.len() + 1;
        let (sequence, video, audio) =
            parse_movie_fragment(&fragment).map_err(|error| format!("fragment {number}: {error}"))?;
        if usize::try_from(sequence) != Ok(number) {
            return Err(format!("fragment {number} has the number {sequence}"));
        }
        found
            .fragments
            .push(Fragment { frames_hash: samples_hash(codec, &video, &audio), frames: video.len() });
    }
    found.proof = Some(proof_in(&boxes.expect(b"uuid")?).ok_or("there is an unknown `uuid` box")?);
    found.file_hash = hasher.finalize().to_hex().to_string();
    found.index_hash = blake3::hash(&boxes.expect(b"mfra")?).to_hex().to_string();
    boxes.expect_end()
}

fn check_document(check: &mut Check, document: &Document, found: &Contents) {
    let (mut rest, mut recorded) = (found.fragments.as_slice(), Recorded::default());
    for segment in &document.segments {
        let (first, last) = segment.fragments;
        let count = usize::try_from(last.saturating_sub(first)).unwrap_or(usize::MAX).saturating_add(1);
        let fragments;
        (fragments, rest) = rest.split_at(count.min(rest.len()));
        let problems = match first >= 1 && first <= last && fragments.len() == count {
            true => check_segment(check, document, segment, fragments, &mut recorded),
            false => Err(format!("fragments {first} to {last} are not all in the file")),
        };
        let name = format!("segment {} of {}", segment.segment, segment.origin);
        let problems = problems.unwrap_or_else(|problem| vec![problem]);
        check.problems(problems.into_iter().map(|problem| format!("{name}: {problem}")));
    }
    if !rest.is_empty() {
        check.problem("the file has fragments that are not in the proof".to_owned());
    }
    if document.file_hash != found.file_hash {
        check.problem("the file was changed after it was exported".to_owned());
    }
    if document.index_hash != found.index_hash {
        check.problem("the index of keyframes at its end was changed after it was exported".to_owned());
    }
    check.chains();
    check.report.unproven = unproven(document, &recorded);
}

/// Returns the problems found; an error if nothing about the segment can be verified.
fn check_segment(
    check: &mut Check,
    document: &Document,
    segment: &ListedSegment,
    fragments: &[Fragment],
    recorded: &mut Recorded,
) -> Result<Vec<String>, String> {
    let (Some(entry), Some(seq)) = (&segment.entry, segment.seq) else {
        return Err("it was exported before it was in the ledger, so it can't be proven".to_owned());
    };
    let bytes = hex::decode(entry).map_err(|_| "its entry is not valid hex")?;
    let entry = Entry::decode(bytes.into()).map_err(|error| error.to_string())?;
    let listed = entry.segment().ok_or("its entry doesn't describe a segment")?;
    if SegmentNumber(listed.number) != segment.segment {
        return Err(format!("its entry belongs to segment {}", listed.number));
    }
    let ledger = LedgerId { origin: segment.origin, stream: document.stream.clone() };
    let mut problems = check.link(&ledger, seq, segment.head_before.as_deref(), &entry)?;
    check.note_clock(listed);
    if !listed.site.is_empty() && listed.site != document.site.as_str() {
        problems.push(format!("it was recorded at site {}", listed.site));
    }
    recorded.newer_segments += usize::from(listed.fragments.iter().any(|fragment| !fragment.hash.is_empty()));
    let times = fragment_times(listed);
    for (number, found) in (segment.fragments.0..=segment.fragments.1).zip(fragments) {
        let index = usize::try_from(number - 1).unwrap_or(usize::MAX);
        let (expected, time) = (listed.fragments.get(index).zip(times.get(index)))
            .ok_or("its entry has fewer fragments than the proof")?;
        recorded.times = Some((recorded.times.map_or(time.start, |(start, _)| start), time.end));
        if expected.frames_hash == found.frames_hash.as_slice()
            && usize::try_from(expected.video_frames) == Ok(found.frames)
        {
            check.proven(listed, number, Some(time));
        } else {
            let (from, to) = (rfc3339(time.start), rfc3339(time.end));
            problems.push(format!("fragment {number} differs from the recording (recorded {from} to {to})"));
        }
    }
    Ok(problems)
}

fn unproven(document: &Document, recorded: &Recorded) -> Vec<String> {
    let mut unproven = UNPROVEN.map(str::to_owned).to_vec();
    // No problem: format 1 states the times that were planned, even if damaged fragments were left out.
    if let Some((from, to)) =
        recorded.times.filter(|(from, to)| (from.0, to.0) != (document.from_us, document.to_us))
    {
        let (from, to) = (rfc3339(from), rfc3339(to));
        unproven.push(format!("the times that the file states: its entries say {from} to {to}"));
    }
    // No problem either: a hub of 2be55a4 exports the footage of newer sites.
    if recorded.newer_segments > 0 {
        unproven.push(format!(
            "that this file wasn't converted from format 2 to escape its checks: {} of {} segments were recorded by a version that exports format 2, so ask for such an export",
            recorded.newer_segments,
            document.segments.len()
        ));
    }
    unproven
}
