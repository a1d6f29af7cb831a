//! Chooses what one round of uploading takes of a site: the entries for one index object, and the segments for its packs.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use archive::{LedgerUpdate, Result, StoredSegment, TOMBSTONE_SPAN_MAX, VaultArchive};
use wire::{LedgerId, RangeSet, SiteId};

/// A larger segment gets a pack of its own.
pub const PACK_BYTES_MAX: u64 = 64 << 20;
/// What one index object takes. The rest follows in the next round, at once.
const ENTRY_BYTES_MAX: usize = 4 << 20;
const LEDGERS_MAX: usize = 1024;
const FOOTAGE_BYTES_MAX: u64 = 1 << 30;
/// Footage that no site waits for gets this part of a round even on a busy node.
const OLD_FOOTAGE_BYTES_MIN: u64 = 128 << 20;
/// The newest so many entries of a ledger are looked at: an hour of segments.
const WINDOW: u64 = 360;

/// The bytes of footage that one round takes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct FootageLimits {
    all: u64,
    /// Beyond it, a round takes no footage that no site waits for.
    old: u64,
}

impl FootageLimits {
    /// A round fills the node's upload window a whole number of times, since its index object waits for the last pack. Old footage takes
    /// only the room that is free, so that the next round with new footage comes soon.
    pub(crate) fn new(window: u64, free: u64) -> Self {
        let all = FOOTAGE_BYTES_MAX - FOOTAGE_BYTES_MAX % window.clamp(1, FOOTAGE_BYTES_MAX);
        Self { all, old: free.max(OLD_FOOTAGE_BYTES_MIN).min(all) }
    }

    /// The first pack always fits.
    fn admit(self, taken: u64, pack: u64, is_old: bool) -> bool {
        taken == 0 || taken + pack <= if is_old { self.old } else { self.all }
    }
}

#[derive(Default)]
pub(crate) struct Round {
    pub(crate) updates: BTreeMap<LedgerId, LedgerUpdate>,
    /// The segments of each pack.
    pub(crate) packs: Vec<(LedgerId, Vec<StoredSegment>)>,
    /// Entries before those of the updates, of which the store may only have another node's pruned range.
    pub(crate) repeated: BTreeMap<LedgerId, RangeSet>,
    /// Something was left for the next round.
    pub(crate) has_more: bool,
}

/// `urgent` footage goes first, and then the newest. `uploaded` is in packs already.
pub(crate) fn plan(
    archive: &VaultArchive,
    site: &SiteId,
    me: &str,
    urgent: &BTreeMap<LedgerId, RangeSet>,
    uploaded: &BTreeMap<LedgerId, RangeSet>,
    limits: FootageLimits,
) -> Result<Round> {
    let mut ledgers = archive.map_site_ledgers(site, |ledger, record| {
        record.has_unstored().then(|| (ledger.clone(), record.clone()))
    });
    let urgent_of = |ledger: &LedgerId, seqs: &RangeSet| {
        urgent.get(ledger).map(|urgent| urgent.intersection(seqs)).filter(|seqs| !seqs.is_empty())
    };
    ledgers.sort_by_cached_key(|(ledger, record)| {
        (urgent_of(ledger, &record.received()).is_none(), record.ended, Reverse(record.last_us))
    });
    let mut round = Round { has_more: ledgers.len() > LEDGERS_MAX, ..Round::default() };
    let (mut entry_bytes, mut footage_bytes, mut candidates) = (0, 0, Vec::new());
    // A site waits for footage whose entry this round doesn't reach.
    let mut is_behind = false;
    // Ledgers with new footage share the room, so that the history of one doesn't hold up the others.
    let share = ENTRY_BYTES_MAX / ledgers.iter().filter(|(_, record)| !record.ended).count().clamp(1, 64);
    for (ledger, record) in ledgers.into_iter().take(LEDGERS_MAX) {
        if entry_bytes >= ENTRY_BYTES_MAX || footage_bytes >= FOOTAGE_BYTES_MAX {
            round.has_more = true;
            break;
        }
        let update = archive.unstored_update((&ledger, &record), me, share)?;
        entry_bytes += update.entries.iter().map(bytes::Bytes::len).sum::<usize>();
        entry_bytes += update.receipts.iter().map(prost::Message::encoded_len).sum::<usize>();
        entry_bytes += update.pruned.as_ref().map_or(0, |pruned| pruned.extents.len());
        round.has_more |= update.next() < record.next;
        is_behind |= update.next() < record.next && !record.received().is_empty();
        let later =
            RangeSet::from(update.next()..u64::MAX).union(uploaded.get(&ledger).unwrap_or(&RangeSet::new()));
        let pending = record.present().difference(&record.stored()).difference(&later);
        let urgent = urgent_of(&ledger, &pending);
        let is_urgent = urgent.is_some();
        round.has_more |= is_urgent;
        let pending = urgent.unwrap_or(pending);
        let (segments, is_all) = archive.newest_segments(&ledger, &pending, WINDOW)?;
        round.has_more |= !is_all;
        let window = (0..WINDOW).zip(pending.values().rev()).map(|(_, seq)| seq..seq + 1);
        round.repeated.insert(ledger.clone(), window.filter(|seqs| seqs.start < update.first).collect());
        let received = record.received();
        for (rank, pack) in split(segments).into_iter().enumerate() {
            footage_bytes += if rank == 0 { bytes_of(&pack) } else { 0 };
            let is_old = !pack.iter().any(|segment| received.contains(segment.seq.0));
            candidates.push((is_old, (!is_urgent, rank), ledger.clone(), pack));
        }
        round.updates.insert(ledger, update);
    }
    candidates.sort_by_key(|(is_old, rank, ..)| (*is_old, *rank));
    let mut taken = 0;
    let mut is_full = false;
    for (is_old, _, ledger, pack) in candidates {
        is_full |= !limits.admit(taken, bytes_of(&pack), is_old);
        if is_full || is_old && is_behind {
            round.has_more = true;
            // The entries before it go with their own packs.
            if let Some((repeated, last)) = round.repeated.get_mut(&ledger).zip(pack.last()) {
                repeated.remove(0..last.seq.0 + 1);
            }
        } else {
            taken += bytes_of(&pack);
            round.packs.push((ledger, pack));
        }
    }
    Ok(round)
}

pub(crate) fn bytes_of(segments: &[StoredSegment]) -> u64 {
    segments.iter().map(|segment| segment.bytes).sum()
}

/// Splits segments into packs, the newest pack first. A pack expires as a whole, so it spans no more time than a tombstone.
fn split(segments: Vec<StoredSegment>) -> Vec<Vec<StoredSegment>> {
    let mut packs: Vec<Vec<StoredSegment>> = Vec::new();
    for segment in segments.into_iter().rev() {
        let fits = |pack: &&mut Vec<StoredSegment>| {
            let span = |(start, end): (_, _), one: &StoredSegment| (one.start.min(start), one.end.max(end));
            let (start, end) = pack.iter().fold((segment.start, segment.end), span);
            bytes_of(pack) + segment.bytes <= PACK_BYTES_MAX && end.since(start) <= TOMBSTONE_SPAN_MAX
        };
        match packs.last_mut().filter(fits) {
            Some(pack) => pack.insert(0, segment),
            None => packs.push(vec![segment]),
        }
    }
    packs
}

#[cfg(test)]
mod tests {
    use wire::{SegmentNumber, Seq, UnixMicros};

    use super::*;

    #[test]
    fn a_round_fills_whole_windows_and_old_footage_takes_only_free_room() {
        let packs = |window_mib: u64, free_mib: u64| {
            let limits = FootageLimits::new(window_mib << 20, free_mib << 20);
            let pack = 60_000_000;
            [false, true]
                .map(|is_old| (0..).take_while(|count| limits.admit(count * pack, pack, is_old)).count())
        };
        assert_eq!(packs(128, 128), [17, 2]);
        assert_eq!(packs(768, 768), [13, 13]);
        assert_eq!(packs(2048, 2048), [17, 17]);
        assert_eq!(packs(2048, 0), [17, 2]);
        assert!(FootageLimits::new(128 << 20, 0).admit(0, 2 << 30, true));
    }

    #[test]
    fn packs_are_limited_in_size_and_time_and_the_newest_comes_first() {
        let segment = |(seq, (minute, mib)): (u64, (i64, u64))| StoredSegment {
            seq: Seq(seq),
            from: Seq(seq),
            number: SegmentNumber(seq),
            start: UnixMicros(minute * 60_000_000),
            end: UnixMicros((minute + 1) * 60_000_000),
            bytes: mib << 20,
        };
        let segments = (0..).zip([(0, 1), (70, 1), (71, 100), (72, 30), (73, 30), (74, 30)]).map(segment);
        let seqs = |pack: &Vec<StoredSegment>| pack.iter().map(|one| one.seq.0).collect::<Vec<_>>();
        let packs: Vec<_> = split(segments.collect()).iter().map(seqs).collect();
        assert_eq!(packs, [vec![4, 5], vec![3], vec![2], vec![1], vec![0]]);
    }
}
