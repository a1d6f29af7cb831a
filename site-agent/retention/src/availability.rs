//! How much footage of a range is available, before somebody asks to keep it: at the hub, at the site, or
//! already deleted. Times that were never recorded are only in the timeline.

use std::time::Duration;

use api::fetches::Amount;
use wire::proto::Tombstone;
use wire::proto::entry::Kind;
use wire::{LedgerId, OriginKind, RangeSet, Seq, SiteId, StreamId, TimeRange};

use archive::{ArchiveReader, LedgerRecord, Result, StoredEntry};
use timeline::coverage::Losses;

/// How far a site's clock may be ahead of ours, with a margin.
const AHEAD: Duration = Duration::from_secs(12 * 3600);
/// Pruned amounts may be a site's claim. Up to this, those of all streams can be added.
const CLAIMED_MAX: u64 = 1 << 50;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Availability {
    /// In the vault, or on another machine of the hub.
    pub at_hub: Amount,
    /// At the site, according to its entries.
    pub at_site: Amount,
    /// Recorded, but deleted or lost in both places. An estimate where the entries are pruned.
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
        let is_copy = |one: &&StoredEntry| one.ledger.origin.kind() == OriginKind::Partner && !one.present;
        let others = piece.iter().filter(|one| !is_copy(one));
        others.clone().for_each(|one| take(archive, one, &freed, losses, &mut found));
        // A partner's copy only counts where nothing else is to be had.
        let is_lost =
            |one: &StoredEntry| one.gone || (!one.present && losses.runs.contains(&one.ledger.origin));
        let covered: RangeSet =
            others.filter(|one| one.entry.segment().is_some() && !is_lost(one)).map(micros).collect();
        let needed =
            piece.iter().filter(is_copy).filter(|one| !one.gone && !covered.contains_all(micros(one)));
        needed.filter_map(|one| one.entry.segment()).for_each(|segment| found.at_site += segment.bytes);
    })?;
    for misdated in archive.doubted_footage((site, stream)) {
        let Some(stored) = misdated.stored_within(range) else { continue };
        let is_new =
            |one: &&StoredEntry| misdated.contains(one.ledger.origin, one.seq) && !one.time().overlaps(range);
        archive.query_in_chunks((site, stream), stored, |piece| {
            piece.iter().filter(is_new).for_each(|one| take(archive, one, &freed, losses, &mut found));
        })?;
    }
    Ok(found)
}

/// Where a segment is, according to the entries.
#[derive(Clone, Copy, Debug)]
pub struct Whereabouts {
    /// In the vault, or on another machine of the hub.
    pub at_hub: bool,
    pub at_site: bool,
}

/// Visits each segment of a stream within the range, with its times in microseconds.
pub fn locate_segments(
    archive: &ArchiveReader,
    stream: (&SiteId, &StreamId),
    range: TimeRange,
    losses: &Losses,
    mut visit: impl FnMut(&StoredEntry, std::ops::Range<u64>, Whereabouts),
) -> Result<()> {
    let range = TimeRange::new(range.start, range.end.min(wire::clock::wall() + AHEAD));
    let mut freed = freed_and_pruned(archive, stream, range)?;
    archive.query_in_chunks(stream, range, |piece| {
        note_freed(archive, &piece, &mut freed);
        for one in piece.iter().filter(|one| one.entry.segment().is_some()) {
            if let Some(found) = whereabouts(archive, one, &freed, losses) {
                visit(one, micros(one), found);
            }
        }
    })
}

fn micros(one: &StoredEntry) -> std::ops::Range<u64> {
    one.start.0.max(0).unsigned_abs()..one.end.0.max(0).unsigned_abs()
}

fn take(
    archive: &ArchiveReader,
    one: &StoredEntry,
    freed: &Freed,
    losses: &Losses,
    found: &mut Availability,
) {
    let Some(segment) = one.entry.segment() else { return };
    let Some(Whereabouts { at_hub, at_site }) = whereabouts(archive, one, freed, losses) else { return };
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

fn whereabouts(
    archive: &ArchiveReader,
    one: &StoredEntry,
    freed: &Freed,
    losses: &Losses,
) -> Option<Whereabouts> {
    let record = archive.ledger(&one.ledger)?;
    let is_freed = freed.iter().any(|(of, seqs)| *of == one.ledger && seqs.contains(one.seq.0));
    let is_lost = losses.runs.contains(&one.ledger.origin);
    let to_come = !is_gone(&record, one.seq);
    let at_site = record.is_recorded_by_site() && !is_freed && !is_lost && (one.present || to_come);
    // Footage recorded by another hub machine counts as being at the hub.
    let at_hub =
        one.present || (!record.host.is_empty() && to_come) || record.elsewhere().contains(one.seq.0);
    Some(Whereabouts { at_hub, at_site })
}

/// Neither here nor expected to arrive.
fn is_gone(record: &LedgerRecord, seq: Seq) -> bool {
    record.gone().contains(seq.0)
}

/// What the site reports as deleted. The ranges come from the site and may be wrong, so they are only used
/// as ranges.
type Freed = Vec<(LedgerId, RangeSet)>;

/// What the site has deleted according to entries that are pruned.
fn freed_and_pruned(
    archive: &ArchiveReader,
    (site, stream): (&SiteId, &StreamId),
    range: TimeRange,
) -> Result<Freed> {
    let pruned = archive.pruned_deletions(site, stream, range)?;
    Ok(pruned.iter().filter_map(|(writer, gone)| freed_at_site(archive, writer, gone)).collect())
}

fn note_freed(archive: &ArchiveReader, entries: &[StoredEntry], freed: &mut Freed) {
    freed.extend(entries.iter().filter_map(|one| match one.entry.kind()? {
        Kind::Tombstone(gone) => freed_at_site(archive, &one.ledger, gone),
        _ => None,
    }));
}

fn freed_at_site(
    archive: &ArchiveReader,
    writer: &LedgerId,
    gone: &Tombstone,
) -> Option<(LedgerId, RangeSet)> {
    let of = LedgerId::from_proto(gone.ledger.as_ref()).ok()?;
    archive.ledger(writer)?.is_recorded_by_site().then(|| (of, RangeSet::from_proto(&gone.seqs)))
}
