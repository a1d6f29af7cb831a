//! Finds a header for an unfinished segment. Its own is missing if the sender has dropped the segment's beginning.

use bytes::Bytes;
use media::read::fragment_info;
use wire::{LedgerId, RangeSet, SegmentNumber, proto};

use crate::journal::JournaledSegment;
use crate::vault::{Vault, VaultError};

/// So many unfinished segments on either side are asked for their header.
const NEIGHBOURS_MAX: u64 = 64;
/// So many entries on either side are read, since a ledger may have those of months.
const ENTRIES_MAX: usize = 1024;

/// Returns the segment's own header, or else that of a segment like it. `salvaged` is the ledger with the stream's salvages.
pub(super) fn header(
    vault: &Vault,
    tail: &JournaledSegment,
    salvaged: &LedgerId,
) -> Result<Option<Bytes>, VaultError> {
    let journal = vault.journal();
    if let Some(header) = journal.read_intact(&tail.ledger, tail.segment, 0)? {
        return Ok(Some(header));
    }
    let seq = vault.archive().seq_of(&tail.ledger, tail.segment)?;
    let entry = seq.map(|seq| vault.archive().entry(&tail.ledger, seq)).transpose()?.flatten();
    // On a thin line no segment of the stream may ever be complete. The entry tells which other header is the same.
    if let Some(own) = entry.as_ref().and_then(|entry| entry.segment()) {
        let number = tail.segment.0;
        for other in number.saturating_sub(NEIGHBOURS_MAX)..number.saturating_add(NEIGHBOURS_MAX) {
            let found = journal.read_intact(&tail.ledger, SegmentNumber(other), 0)?;
            if found.as_ref().is_some_and(|header| blake3::hash(header).as_bytes()[..] == own.header_hash) {
                return Ok(found);
            }
        }
        let found = nearest_held(vault, salvaged, u64::MAX, |other| other.header_hash == own.header_hash)?;
        if found.is_some() {
            return Ok(found);
        }
    }
    let first = journal.read_intact(&tail.ledger, tail.segment, 1)?;
    let codecs = first.and_then(|first| fragment_info(&first).ok()).map(|info| info.codecs);
    // A segment without an entry lies just after the one before it.
    let before = vault.archive().seq_of(&tail.ledger, SegmentNumber(tail.segment.0.saturating_sub(1)))?;
    let around = seq.or(before).map_or(u64::MAX, |seq| seq.0);
    // The camera's settings may have changed in between.
    nearest_held(vault, &tail.ledger, around, |other| codecs.as_ref().is_none_or(|own| *own == other.codecs))
}

/// Reads the header of the held segment that `fits` and is nearest to the entry `around`.
fn nearest_held(
    vault: &Vault,
    ledger: &LedgerId,
    around: u64,
    fits: impl Fn(&proto::Segment) -> bool,
) -> Result<Option<Bytes>, VaultError> {
    let archive = vault.archive();
    let Some(record) = archive.ledger(ledger) else { return Ok(None) };
    let held = record.present().difference(&record.pruned());
    let later = held.difference(&RangeSet::from(0..around));
    let mut seqs = Vec::from_iter(held.difference(&later).values().rev().take(ENTRIES_MAX));
    seqs.extend(later.values().take(ENTRIES_MAX));
    seqs.sort_by_key(|seq| seq.abs_diff(around));
    for seq in seqs {
        let entry = archive.entry(ledger, wire::Seq(seq))?;
        if let Some(segment) = entry.as_ref().and_then(|entry| entry.segment()).filter(|one| fits(one)) {
            return Ok(Some(archive.reader(ledger, segment)?.part(0)?));
        }
    }
    Ok(None)
}
