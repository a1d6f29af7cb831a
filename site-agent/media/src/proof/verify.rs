//! Verifies an exported file with the proof in it.

use std::collections::BTreeMap;
use std::io::Read;

use wire::chain::ChainHead;
use wire::entry::Entry;
use wire::proto::Segment;
use wire::time::rfc3339;
use wire::{LedgerId, OriginId, SegmentNumber, Seq, TimeRange, UnixMicros};

use super::boxes::FileBoxes;
use super::file::{ExportContents, read};
use super::pieces::{GapRecord, Piece, unlinked};
use super::report::{LedgerHead, Report, merged};
use super::signers::Trust;
use super::{
    DAMAGED, ProofDocument, SegmentProof, SourcedPeriod, completeness, devices, fragment_times, locate,
    original_segment_name, signers, uncovered_ranges,
};
use crate::export::RecordedFragment;

/// The number of problems that are listed.
const PROBLEMS_MAX: usize = 50;

pub(super) fn verify(boxes: FileBoxes<impl Read>, trust: &Trust) -> Report {
    let (found, problem) = read(boxes);
    let mut check = Check::default();
    let is_whole = problem.is_none();
    check.problems(problem.map(|problem| problem + &read_until(&found)));
    check.report.fragments = found.fragments.len();
    let readable = found.fragments.iter().flatten();
    check.report.frames = readable.map(|fragment| fragment.info.video_frames as usize).sum();
    let document = match found.proof.as_deref().map(ProofDocument::decode) {
        None => Err("the file contains no proof".to_owned()),
        Some(Err(error)) => Err(format!("can't read the proof: {error}")),
        Some(Ok(document)) => Ok(document),
    };
    match document {
        Ok(document) => {
            check.describe(&document);
            if is_whole {
                check.document(&document, &found);
            } else {
                check.unreadable(&found);
            }
            check.findings(&document, &found, trust);
        }
        Err(problem) => {
            check.problem(problem);
            check.unreadable(&found);
        }
    }
    let mut report = check.report;
    let is_readable = found.fragments.iter().all(Result::is_ok);
    report.ok = report.problems.is_empty() && is_readable;
    report.intact &= is_readable;
    report
}

/// How far the file could be read, for error messages.
fn read_until(found: &ExportContents) -> String {
    let read = found.fragments.iter().enumerate().rev();
    let last = read.filter_map(|(index, fragment)| Some((index + 1, fragment.as_ref().ok()?))).next();
    last.map_or_else(String::new, |(number, fragment)| {
        let until = rfc3339(UnixMicros(fragment.info.end_us));
        format!(", after fragment {number} (recorded until {until}); the rest can't be read")
    })
}

#[derive(Default)]
pub(super) struct Check {
    pub(super) report: Report,
    /// The heads before and after each entry.
    links: BTreeMap<(OriginId, Seq), (ChainHead, ChainHead)>,
    /// The number of fragments that have no hash in their entries.
    early_fragments: usize,
    /// The number of segments whose entries don't contain the site.
    early_segments: usize,
}

impl Check {
    pub(super) fn problem(&mut self, problem: String) {
        if self.report.problems.len() < PROBLEMS_MAX {
            self.report.problems.push(problem);
        } else {
            self.report.problems_more += 1;
        }
    }

    pub(super) fn problems(&mut self, problems: impl IntoIterator<Item = String>) {
        problems.into_iter().for_each(|problem| self.problem(problem));
    }

    /// Lists fragments that can't be read when there are no entries to tell when they were recorded.
    fn unreadable(&mut self, found: &ExportContents) {
        let wrong = |(number, fragment): (usize, &Result<_, String>)| {
            Some(format!("fragment {number}: {}", fragment.as_ref().err()?))
        };
        self.problems((1..).zip(&found.fragments).filter_map(wrong));
    }

    fn describe(&mut self, document: &ProofDocument) {
        self.report.format = Some(document.format);
        self.report.stream = format!("{}/{}", document.site, document.stream);
        (self.report.from_us, self.report.to_us) = (document.from_us, document.to_us);
        self.report.gaps.clone_from(&document.gaps);
        self.report.conflicts.clone_from(&document.conflicts);
        self.report.segments = document.segments.len();
        self.report.recorders.clone_from(&document.recorders);
        self.report.clock.clone_from(&document.clock);
        self.report.chosen_recorder.clone_from(&document.chosen_recorder);
    }

    /// Says which times are wrong, and who has signed.
    fn findings(&mut self, document: &ProofDocument, found: &ExportContents, trust: &Trust) {
        let pieces = Piece::all(document);
        let mut findings = unlinked(&pieces);
        if pieces.len() == document.segments.len() {
            findings.extend(locate::fragments(&pieces, found));
        }
        findings.extend(completeness::as_declared(document, &pieces));
        if document.signature.is_some() {
            let records = GapRecord::all(document);
            findings.extend(completeness::as_recorded(document, &pieces, &records));
            let payload = found.proof.as_deref().unwrap_or_default();
            let signed = signers::SignedProof { payload, document, pieces: &pieces, records: &records };
            findings.extend(signers::check(&signed, trust, &mut self.report));
        }
        let findings = merged(findings);
        if self.report.problems.is_empty() {
            self.report.intact = !findings.iter().any(|finding| finding.kind.fails(false));
            let failing = findings.iter().filter(|finding| finding.kind.fails(trust.is_given()));
            self.problems(failing.map(ToString::to_string));
        }
        self.report.findings = findings;
    }

    fn document(&mut self, document: &ProofDocument, found: &ExportContents) {
        let mut fragments = (1..).zip(&found.fragments);
        let mut times = None;
        for segment in &document.segments {
            let name = format!("segment {} of {}", segment.segment, segment.origin);
            let problems = match self.segment(document, segment, &mut fragments) {
                Ok((segment_times, problems)) => {
                    let (from, _) = *times.get_or_insert(segment_times);
                    times = Some((from, segment_times.1));
                    problems
                }
                Err(problem) => vec![problem],
            };
            self.problems(problems.into_iter().map(|problem| format!("{name}: {problem}")));
        }
        if let Some((number, _)) = fragments.next() {
            self.problem(format!(
                "the file has fragments that are not in the proof, from fragment {number} on"
            ));
        }
        if self.report.problems.is_empty() && document.file_hash != found.file_hash {
            self.problem("the file was changed after it was exported".to_owned());
        }
        if self.report.problems.is_empty() && times != Some((document.from_us, document.to_us)) {
            self.problem("the times in the proof differ from those in the entries".to_owned());
        }
        self.range(document);
        self.length(document, found);
        self.chains();
        self.unproven();
    }

    /// Everything that was requested must be in the file, in the correct order, or be listed as a gap.
    fn range(&mut self, document: &ProofDocument) {
        let shown = document.segments.iter().map(|segment| segment.shown_us);
        if shown.clone().zip(shown.clone().skip(1)).any(|(before, next)| next.0 < before.1) {
            self.problem("the file's fragments are not in chronological order".to_owned());
        }
        let gaps = document.gaps.iter().map(|gap| (gap.from_us, gap.to_us));
        for (from, to) in
            uncovered_ranges((document.requested_from_us, document.requested_to_us), shown.chain(gaps))
        {
            let (from, to) = (rfc3339(UnixMicros(from)), rfc3339(UnixMicros(to)));
            self.problem(format!("{from} to {to} is missing in the file, and not listed as a gap"));
        }
    }

    /// The duration in the header was written before the fragments were read. It may only be too long if
    /// some of them were damaged.
    fn length(&mut self, document: &ProofDocument, found: &ExportContents) {
        let Some(end) = &found.end else { return };
        let shortened = document.gaps.iter().any(|gap| gap.state == DAMAGED);
        let is_right = end
            .announced_90k
            .is_none_or(|claimed| claimed == end.duration_90k || (shortened && claimed > end.duration_90k));
        if !is_right {
            self.problem("the duration in the file's header differs from that of its fragments".to_owned());
        }
    }

    /// Verifies the fragments of one segment. Returns when they were recorded, and the problems found; an
    /// error if nothing about the segment can be verified.
    fn segment<'a>(
        &mut self,
        document: &ProofDocument,
        segment: &SegmentProof,
        fragments: &mut impl Iterator<Item = (usize, &'a Result<RecordedFragment, String>)>,
    ) -> Result<((i64, i64), Vec<String>), String> {
        let (first, last) = segment.fragments;
        // Takes all fragments first, so that an invalid segment doesn't affect the following ones.
        let count = usize::try_from(u64::from(last) + 1 - u64::from(first.min(last))).unwrap_or(usize::MAX);
        let found: Vec<_> = fragments.take(count).collect();
        if first == 0 || first > last || found.len() < count {
            return Err(format!("fragments {first} to {last} are not all in the file"));
        }
        let (Some(entry), Some(seq)) = (&segment.entry, segment.seq) else {
            return Err(format!(
                "{count} fragments were exported before they were in the ledger, so they can't be proven"
            ));
        };
        let ledger = LedgerId { origin: segment.origin, stream: document.stream.clone() };
        let bytes = hex::decode(entry).map_err(|_| "its entry is not valid hex")?;
        let entry = Entry::decode(bytes.into()).map_err(|error| error.to_string())?;
        let recorded = entry.segment().ok_or("its entry doesn't describe a segment")?;
        let name = original_segment_name(&ledger, &entry).ok_or("its entry names no segment")?;
        if SegmentNumber(recorded.number) != segment.segment || name.0.stream != document.stream {
            return Err(format!("its entry belongs to segment {} of {}", recorded.number, name.0.stream));
        }
        self.note_clock(recorded);
        let mut problems = self.link(&ledger, seq, segment.head_before.as_deref(), &entry)?;
        if recorded.site.is_empty() {
            self.early_segments += 1;
        } else if recorded.site != document.site.as_str() {
            problems.push(format!("it was recorded at site {}", recorded.site));
        }
        let times = fragment_times(recorded);
        let time = |number: u32| times.get(usize::try_from(number).ok()?.checked_sub(1)?);
        for (number, (in_file, found)) in (first..=last).zip(found) {
            let when = || match time(number) {
                Some(TimeRange { start: from, end: to }) => {
                    format!(" (recorded {} to {})", rfc3339(*from), rfc3339(*to))
                }
                None => String::new(),
            };
            match found.as_ref().map(|found| self.fragment(&name, recorded, number, found)) {
                Ok(Ok(())) => self.proven(recorded, number, time(number)),
                Ok(Err(why)) => problems.push(format!("fragment {number} {why}{}", when())),
                Err(why) => self.problem(format!("fragment {in_file}: {why}{}", when())),
            }
        }
        let (from, to) = time(first).zip(time(last)).ok_or("its entry has fewer fragments than the proof")?;
        let (from, to) = (from.start.0, to.end.0);
        if segment.shown_us.0 < from || to < segment.shown_us.1 || segment.shown_us.1 < segment.shown_us.0 {
            problems.push("it was recorded at a different time than the proof says".to_owned());
        }
        devices::note(&mut self.report.other_devices, recorded, (from, to));
        // The original name is part of the fragments, whose hashes are in the entry.
        let kind = name.0.origin.kind().max(segment.origin.kind());
        if let Some(period) = SourcedPeriod::of(kind, (from, to), recorded.time_error_us) {
            period.add_to(&mut self.report.sources);
        }
        Ok(((from, to), problems))
    }

    pub(super) fn proven(&mut self, entry: &Segment, number: u32, time: Option<&TimeRange>) {
        self.report.proven += 1;
        let listed =
            usize::try_from(number).ok().and_then(|number| entry.fragments.get(number.checked_sub(1)?));
        let Some(TimeRange { start: from, end: to }) =
            time.filter(|_| listed.is_some_and(|listed| listed.frames_lost))
        else {
            return;
        };
        match self.report.frames_lost.last_mut() {
            Some(last) if last.1 >= *from => last.1 = *to,
            _ => self.report.frames_lost.push((*from, *to)),
        }
    }

    pub(super) fn note_clock(&mut self, entry: &Segment) {
        let offsets = self.report.clock_offset_us.into_iter().chain(entry.clock_offset_us);
        self.report.clock_offset_us = offsets.max_by_key(|offset| offset.unsigned_abs());
    }

    /// Stores an entry's position in the hash chain.
    pub(super) fn link(
        &mut self,
        ledger: &LedgerId,
        seq: Seq,
        head_before: Option<&str>,
        entry: &Entry,
    ) -> Result<Vec<String>, String> {
        let before = head_before.and_then(|head| ChainHead::from_bytes(&hex::decode(head).ok()?));
        let before = before.ok_or("its position in the hash chain is missing")?;
        let mut problems = Vec::new();
        if seq == Seq(0) && before != ChainHead::genesis(ledger) {
            problems.push("the hash chain doesn't begin with this ledger's name".to_owned());
        }
        let link = (before, before.after(entry.bytes()));
        if self.links.insert((ledger.origin, seq), link).is_some_and(|known| known != link) {
            problems.push(format!("entry {seq} occurs twice, with different contents"));
        }
        Ok(problems)
    }

    /// Does the fragment match its entry?
    fn fragment(
        &mut self,
        (ledger, segment): &(LedgerId, SegmentNumber),
        entry: &Segment,
        number: u32,
        found: &RecordedFragment,
    ) -> Result<(), &'static str> {
        let index = usize::try_from(number).unwrap_or(usize::MAX).saturating_sub(1);
        let listed = entry.fragments.get(index).ok_or("is not in the entry")?;
        if entry.header_hash != found.header_hash.as_slice() {
            return Err("has other video or audio parameters than the recording");
        }
        let info = &found.info;
        let same_ledger = LedgerId::from_proto(info.ledger.as_ref()).is_ok_and(|named| named == *ledger);
        // A salvage may begin within its segment, so its fragments have other numbers. Their hashes fix their places.
        let same_place = info.fragment == number || !listed.hash.is_empty();
        if !same_ledger || info.segment != segment.0 || !same_place {
            return Err("belongs to another position or ledger");
        }
        if !listed.hash.is_empty() {
            return if listed.hash == found.hash.as_slice() {
                Ok(())
            } else {
                Err("differs from the recording")
            };
        }
        if listed.frames_hash != found.frames_hash.as_slice() {
            return Err("differs from the recording");
        }
        let same_times = (info.first_arrival_us, info.duration_90k) == (listed.start_us, listed.duration_90k)
            && (info.video_frames, info.audio_frames) == (listed.video_frames, listed.audio_frames)
            && (info.key, Ok(listed.bytes)) == (listed.key, u32::try_from(found.bytes));
        if !same_times {
            return Err("has a different time or duration than the recording");
        }
        self.early_fragments += 1;
        Ok(())
    }

    fn unproven(&mut self) {
        if self.early_fragments > 0 {
            self.report.unproven.push(format!(
                "the times of single frames within {} of {} fragments (video, audio, start and duration of each fragment are proven)",
                self.early_fragments, self.report.fragments
            ));
        }
        if self.early_segments > 0 {
            self.report.unproven.push(format!(
                "the names of site and camera for {} of {} segments",
                self.early_segments, self.report.segments
            ));
        }
    }

    /// Consecutive entries must be linked by their hashes.
    pub(super) fn chains(&mut self) {
        let mut problems = Vec::new();
        let mut heads: BTreeMap<OriginId, LedgerHead> = BTreeMap::new();
        let mut last: Option<((OriginId, Seq), ChainHead)> = None;
        for (&(origin, seq), (before, after)) in &self.links {
            if let Some(((origin_before, seq_before), head)) = last
                && origin_before == origin
                && seq_before.0.checked_add(1) == Some(seq.0)
                && head != *before
            {
                problems.push(format!("ledger of {origin}: entries {seq_before} and {seq} are not linked"));
            }
            last = Some(((origin, seq), *after));
            heads.insert(origin, LedgerHead { origin, seq, head: after.to_string() });
        }
        self.report.heads = heads.into_values().collect();
        self.problems(problems);
    }
}
