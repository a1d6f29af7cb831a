//! Finds out at a start which parts in the journal are only left over: it deletes whole files, and doesn't record what it has
//! forgotten. Only entries about the times of those parts are read. In doubt a part stays, and is salvaged.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use archive::{ArchiveError, ArchiveReader, PrunedContent, PrunedSpan, StoredEntry};
use wire::entry::part_count;
use wire::proto::GapCause;
use wire::proto::entry::Kind;
use wire::session::site::{parse_segment_name, recovered_from};
use wire::{LedgerId, RangeSet, SegmentNumber, Seq, SiteId, TimeRange, UnixMicros, proto};

use crate::journal::{JournaledFragment, JournaledSegment, SegmentJournal};

/// The longest time that is looked up for one segment, whatever its fragments claim.
const TIME_MAX: Duration = Duration::from_secs(3600);

/// How long one site's segments may hold up the start. A site can put millions of them into the journal.
pub(crate) const PATIENCE_PER_SITE: Duration = Duration::from_secs(10);

/// The number of parts in a segment whose footage the archive has.
pub(crate) fn held_parts(archive: &ArchiveReader, ledger: &LedgerId, number: SegmentNumber) -> Option<u32> {
    let (_, entry) = archive.present_segment(ledger, number).ok()??;
    entry.segment().map(part_count)
}

/// Forgets what was salvaged, and what retention has deleted: that must not come back as an unfinished segment.
pub(crate) fn forget_finished(archive: &ArchiveReader, journal: &SegmentJournal, patience: Duration) {
    let mut spent = BTreeMap::<SiteId, Duration>::new();
    let (mut unexamined, mut last_error) = (0_u64, None);
    for tail in journal.all() {
        let (spent, began) = (spent.entry(tail.site.clone()).or_default(), wire::clock::now());
        match (*spent < patience).then(|| History::about(archive, &tail)) {
            Some(Ok(history)) => forget_finished_parts(journal, &history),
            Some(Err(error)) => (unexamined, last_error) = (unexamined + 1, Some(error.to_string())),
            None => unexamined += 1,
        }
        *spent += began.elapsed();
    }
    if unexamined > 0 {
        tracing::warn!(
            segments = unexamined,
            why = last_error.as_deref().unwrap_or("a site has too many"),
            "can't tell whether some segments in the journal are still needed: keeping them"
        );
    }
}

fn forget_finished_parts(journal: &SegmentJournal, history: &History) {
    let (tail, salvaged_to) = (history.tail, history.salvaged_to());
    let is_finished =
        |fragment: &JournaledFragment| fragment.part < salvaged_to || history.was_salvaged_long_ago(fragment);
    let fragments = || tail.fragments.iter().filter(|fragment| fragment.part > 0);
    let has_ended = || history.archive.ledger(&tail.ledger).is_some_and(|record| record.ended);
    let is_useless = match fragments().next() {
        Some(_) => fragments().all(is_finished),
        None => history.seq.is_none() && has_ended(),
    };
    if salvaged_to == u32::MAX || is_useless || history.was_deleted() {
        journal.forget(&tail.ledger, tail.segment);
    } else if salvaged_to > 1 {
        // The parts after the last piece are still needed, as is the header.
        journal.forget_before(&tail.ledger, tail.segment, salvaged_to);
    }
}

/// What the archive says about the time of a segment in the journal.
struct History<'a> {
    archive: &'a ArchiveReader,
    tail: &'a JournaledSegment,
    /// The segment's entry, unless it has none or that is pruned.
    seq: Option<Seq>,
    /// The name that it had before a crash. Its salvage has that name.
    recovered_from: Option<(LedgerId, SegmentNumber)>,
    /// Written by a vault.
    entries: Vec<StoredEntry>,
    pruned: Vec<PrunedSpan>,
}

impl<'a> History<'a> {
    fn about(archive: &'a ArchiveReader, tail: &'a JournaledSegment) -> Result<Self, ArchiveError> {
        let seq = archive.seq_of(&tail.ledger, tail.segment)?;
        let entry = seq.map(|seq| archive.entry(&tail.ledger, seq)).transpose()?.flatten();
        let (start, end) = match entry.as_ref().and_then(|entry| entry.segment()) {
            Some(segment) => (UnixMicros(segment.start_us), UnixMicros(segment.end_us)),
            None => (tail.start, tail.end),
        };
        let recovered_from = entry.as_ref().and_then(|entry| recovered_from(entry.segment()?));
        let mut history =
            Self { archive, tail, seq, recovered_from, entries: Vec::new(), pruned: Vec::new() };
        // A header has no time.
        if start <= end {
            let end = end.min(start + TIME_MAX) + Duration::from_micros(1);
            let mut entries = archive.query(&tail.site, &tail.ledger.stream, TimeRange::new(start, end))?;
            entries.retain(|stored| history.is_of_a_vault(&stored.ledger));
            history.entries = entries;
            history.pruned =
                archive.pruned_spans(&tail.site, &tail.ledger.stream, TimeRange::new(start, end))?;
        }
        Ok(history)
    }

    fn is_of_a_vault(&self, ledger: &LedgerId) -> bool {
        self.archive.ledger(ledger).is_some_and(|record| record.salvage)
    }

    /// The parts before this one were salvaged; `u32::MAX` for all.
    fn salvaged_to(&self) -> u32 {
        let name = (self.tail.ledger.clone(), self.tail.segment);
        let end = |stored: &StoredEntry| {
            let Kind::Salvage(salvage) = stored.entry.kind()? else { return None };
            let continued = parse_segment_name(salvage.continues.as_ref()?)?;
            let is_this = continued == name || Some(continued) == self.recovered_from;
            is_this.then(|| {
                if salvage.parts_end == 0 { self.first_part_after(salvage) } else { salvage.parts_end }
            })
        };
        self.entries.iter().filter_map(end).max().unwrap_or(0)
    }

    /// A last piece took all that was here, but a site that was given up may have returned and sent more.
    fn first_part_after(&self, salvage: &proto::Salvage) -> u32 {
        let salvaged = salvage.segment.iter().flat_map(|segment| &segment.fragments);
        let latest = salvaged.map(|fragment| UnixMicros(fragment.start_us)).max().unwrap_or(UnixMicros::MAX);
        let is_later =
            |fragment: &&JournaledFragment| fragment.start <= fragment.end && fragment.start > latest;
        self.tail.fragments.iter().find(is_later).map_or(u32::MAX, |fragment| fragment.part)
    }

    /// A pruned entry doesn't say any more what it has salvaged, so the time decides.
    fn was_salvaged_long_ago(&self, fragment: &JournaledFragment) -> bool {
        self.pruned.iter().any(|span| {
            matches!(span.content, PrunedContent::Segments { .. })
                && span.time.contains(fragment.start)
                && span.ledger.origin.kind() == self.tail.ledger.origin.kind()
                && self.is_of_a_vault(&span.ledger)
        })
    }

    /// By the hub's retention. What only the site has deleted is still to be salvaged.
    fn was_deleted(&self) -> bool {
        let tombstones = self.entries.iter().filter_map(|stored| match stored.entry.kind()? {
            Kind::Tombstone(gone) => Some(gone),
            _ => None,
        });
        let pruned_tombstones = self.pruned.iter().filter_map(|span| match &span.content {
            PrunedContent::Deletion(gone) if self.is_of_a_vault(&span.ledger) => Some(gone),
            _ => None,
        });
        let is_expiry = |gone: &&proto::Tombstone| {
            gone.cause() == GapCause::Expired
                && LedgerId::from_proto(gone.ledger.as_ref()).is_ok_and(|of| of == self.tail.ledger)
        };
        let in_store = self.archive.ledger(&self.tail.ledger).map(|record| record.expired());
        let deleted = (tombstones.chain(pruned_tombstones).filter(is_expiry))
            .fold(in_store.unwrap_or_default(), |all, gone| all.union(&RangeSet::from_proto(&gone.seqs)));
        self.possible_seqs().is_some_and(|seqs| !deleted.intersection(&seqs.into()).is_empty())
    }

    /// The segment's entry, or the span of pruned entries that it was in.
    fn possible_seqs(&self) -> Option<Range<u64>> {
        if let Some(seq) = self.seq {
            return Some(seq.0..seq.0 + 1);
        }
        let contains_it = |span: &&PrunedSpan| {
            let PrunedContent::Segments { first_number } = span.content else { return false };
            let position = self.tail.segment.0.checked_sub(first_number);
            span.ledger == self.tail.ledger
                && span.time.contains(self.tail.start)
                && position.is_some_and(|position| position < span.seqs.end.saturating_sub(span.seqs.start))
        };
        self.pruned.iter().find(contains_it).map(|span| span.seqs.clone())
    }
}

#[cfg(test)]
mod tests;
