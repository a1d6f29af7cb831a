//! How much footage of a range is available, before somebody asks to keep it: at the hub, at the site, or
//! already deleted. Times that were never recorded are only in the timeline.

use std::time::Duration;

use api::fetches::Amount;
use archive::{ArchiveReader, LedgerRecord, Result, StoredEntry};
use wire::proto::Tombstone;
use wire::proto::entry::Kind;
use wire::{LedgerId, OriginKind, RangeSet, Seq, SiteId, StreamId, TimeRange};

use crate::coverage::{self, Losses};

/// How far a site's clock may be ahead of ours, with a margin.
const AHEAD: Duration = Duration::from_secs(12 * 3600);
/// The limit on a stream's pruned amounts, which may be a site's claim. It keeps the sum of all streams from overflowing.
const CLAIMED_MAX: u64 = 1 << 50;

/// How much of a stream's footage in a range is where. A segment that is in both places counts for both.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Availability {
    /// The footage in the vault, or on another machine of the hub.
    pub at_hub: Amount,
    /// The footage at the site, according to its entries.
    pub at_site: Amount,
    /// The footage that was recorded, but is deleted or lost in both places. It is an estimate where the entries are pruned.
    pub gone: Amount,
}

/// Searches a vault for what it and the site have of a stream.
pub fn availability(
    archive: &ArchiveReader,
    (site, stream): (&SiteId, &StreamId),
    range: TimeRange,
    losses: &Losses,
) -> Result<Availability> {
    // An entry about a deletion doesn't begin later than the deleted footage, but may be in an earlier
    // piece.
    let mut found = Availability::default();
    // The range may end in the future.
    let range = TimeRange::new(range.start, range.end.min(wire::clock::wall() + AHEAD));
    let mut freed = freed_and_pruned(archive, (site, stream), range)?;
    for (origin, extent) in archive.extents((site, stream), range)? {
        if extent.pruned && origin.kind() != OriginKind::Partner {
            let Amount { segments, bytes } = extent.amount_within(range);
            found.gone.segments = found.gone.segments.saturating_add(segments).min(CLAIMED_MAX);
            found.gone.bytes = found.gone.bytes.saturating_add(bytes).min(CLAIMED_MAX);
        }
    }
    archive.query_in_chunks((site, stream), range, |piece| {
        note_freed(archive, &piece, &mut freed);
        let is_copy =
            |stored: &&StoredEntry| stored.ledger.origin.kind() == OriginKind::Partner && !stored.present;
        let others = piece.iter().filter(|stored| !is_copy(stored));
        others.clone().for_each(|stored| count_segment(archive, stored, &freed, losses, &mut found));
        // A partner's copy only counts where nothing else is to be had.
        let is_lost =
            |stored: &StoredEntry| stored.gone || (!stored.present && losses.recorder_lacks(stored));
        let covered: RangeSet = others
            .filter(|stored| stored.entry.segment().is_some() && !is_lost(stored))
            .map(micros)
            .collect();
        let needed = piece
            .iter()
            .filter(is_copy)
            .filter(|stored| !is_lost(stored) && !covered.contains_all(micros(stored)));
        needed.filter_map(|stored| stored.entry.segment()).for_each(|segment| found.at_site += segment.bytes);
    })?;
    for misdated in archive.doubted_footage((site, stream)) {
        let Some(stored_range) = misdated.stored_within(range) else { continue };
        let is_new = |stored: &&StoredEntry| {
            misdated.contains(stored.ledger.origin, stored.seq) && !stored.time().overlaps(range)
        };
        archive.query_in_chunks((site, stream), stored_range, |piece| {
            piece
                .iter()
                .filter(is_new)
                .for_each(|stored| count_segment(archive, stored, &freed, losses, &mut found));
        })?;
    }
    Ok(found)
}

/// Where a segment is, according to the entries.
#[derive(Clone, Copy, Debug)]
pub struct SegmentLocation {
    /// Whether the segment is in the vault, or on another machine of the hub.
    pub at_hub: bool,
    pub at_site: bool,
}

/// Visits each segment of a stream within the range, with its times in microseconds.
pub fn locate_segments(
    archive: &ArchiveReader,
    stream: (&SiteId, &StreamId),
    range: TimeRange,
    losses: &Losses,
    mut visit: impl FnMut(&StoredEntry, std::ops::Range<u64>, SegmentLocation),
) -> Result<()> {
    let range = TimeRange::new(range.start, range.end.min(wire::clock::wall() + AHEAD));
    let mut freed = freed_and_pruned(archive, stream, range)?;
    archive.query_in_chunks(stream, range, |piece| {
        note_freed(archive, &piece, &mut freed);
        for stored in piece.iter().filter(|stored| stored.entry.segment().is_some()) {
            if let Some(found) = locate(archive, stored, &freed, losses) {
                visit(stored, micros(stored), found);
            }
        }
    })
}

fn micros(stored: &StoredEntry) -> std::ops::Range<u64> {
    coverage::micros(stored.start)..coverage::micros(stored.end)
}

/// Adds an entry to the amounts in `found`, if it is a segment.
fn count_segment(
    archive: &ArchiveReader,
    stored: &StoredEntry,
    freed: &Freed,
    losses: &Losses,
    found: &mut Availability,
) {
    let Some(segment) = stored.entry.segment() else { return };
    let Some(SegmentLocation { at_hub, at_site }) = locate(archive, stored, freed, losses) else { return };
    if at_hub {
        found.at_hub += segment.bytes;
    }
    if at_site {
        found.at_site += segment.bytes;
    }
    if !at_hub && !at_site {
        found.gone += segment.bytes;
    }
}

/// Returns where a segment is, or `None` if its ledger is unknown.
fn locate(
    archive: &ArchiveReader,
    stored: &StoredEntry,
    freed: &Freed,
    losses: &Losses,
) -> Option<SegmentLocation> {
    let record = archive.ledger(&stored.ledger)?;
    let is_freed = freed.iter().any(|(of, seqs)| *of == stored.ledger && seqs.contains(stored.seq.0));
    let is_lost = losses.recorder_lacks(stored);
    let to_come = !is_gone(&record, stored.seq);
    let at_site = record.is_recorded_by_site() && !is_freed && !is_lost && (stored.present || to_come);
    // Footage recorded by another hub machine counts as being at the hub.
    let at_hub =
        stored.present || (!record.host.is_empty() && to_come) || record.elsewhere().contains(stored.seq.0);
    Some(SegmentLocation { at_hub, at_site })
}

/// Returns whether the footage of an entry is neither here nor expected to arrive.
fn is_gone(record: &LedgerRecord, seq: Seq) -> bool {
    record.gone().contains(seq.0)
}

/// What the site reports as deleted. The ranges come from the site and may be wrong, so they are only used
/// as ranges.
type Freed = Vec<(LedgerId, RangeSet)>;

/// Returns what the site has deleted according to tombstones that are pruned.
fn freed_and_pruned(
    archive: &ArchiveReader,
    (site, stream): (&SiteId, &StreamId),
    range: TimeRange,
) -> Result<Freed> {
    let pruned = archive.pruned_deletions(site, stream, range)?;
    Ok(pruned.iter().filter_map(|(writer, gone)| freed_at_site(archive, writer, gone)).collect())
}

/// Adds to `freed` what the site has deleted according to the tombstones among `entries`.
fn note_freed(archive: &ArchiveReader, entries: &[StoredEntry], freed: &mut Freed) {
    freed.extend(entries.iter().filter_map(|stored| match stored.entry.kind()? {
        Kind::Tombstone(gone) => freed_at_site(archive, &stored.ledger, gone),
        _ => None,
    }));
}

/// Returns the ledger and the entries that a tombstone is about, if the site's own recorder wrote it in the ledger `writer`.
fn freed_at_site(
    archive: &ArchiveReader,
    writer: &LedgerId,
    gone: &Tombstone,
) -> Option<(LedgerId, RangeSet)> {
    let of = LedgerId::from_proto(gone.ledger.as_ref()).ok()?;
    archive.ledger(writer)?.is_recorded_by_site().then(|| (of, RangeSet::from_proto(&gone.seqs)))
}
