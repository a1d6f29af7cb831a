//! The newest frame of each camera in the vault. Results are cached until a ledger changes.

use std::collections::{BTreeMap, BTreeSet};

use archive::{ArchiveReader, LedgerRecord};
use decide::SiteId;
use parking_lot::Mutex;
use vault::Vault;
use wire::{LedgerId, UnixMicros};

/// Entries read at once. The last segment is usually among the last entries of a ledger.
const BATCH: u64 = 32;
/// Entries searched in one ledger: a camera that was down for two days has this many gaps.
const ENTRIES_MAX: u64 = 4096;

/// For each ledger, the highest stored sequence number and the end of its newest segment.
#[derive(Debug, Default)]
pub struct StoredFootageCache(Mutex<BTreeMap<LedgerId, (u64, Option<UnixMicros>)>>);

/// The vault's content of one camera.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StoredFootage {
    /// When the newest frame was recorded.
    pub newest: Option<UnixMicros>,
    /// Bytes of complete segments on this node's disks.
    pub bytes: u64,
}

/// The parts of a ledger's record that are needed here. Whole records are large, and a hub has many.
struct Ledger {
    id: LedgerId,
    site: SiteId,
    last: UnixMicros,
    bytes: u64,
    /// After the last stored entry.
    end: u64,
}

impl StoredFootageCache {
    /// The vault's content by site and camera.
    pub fn by_camera(&self, vault: &Vault) -> BTreeMap<(SiteId, String), StoredFootage> {
        let mut stored: BTreeMap<(SiteId, String), StoredFootage> = BTreeMap::new();
        for tail in vault.journal().all() {
            let camera = stored.entry((tail.site, tail.ledger.stream.camera().to_owned())).or_default();
            camera.newest = camera.newest.max(Some(tail.end).filter(|end| end.is_plausible()));
        }
        let mut ledgers = vault.archive().map_ledgers(|id, record| {
            let end = record.present_ranges.last().map_or(0, |range| range.end);
            let (last, bytes) = (UnixMicros(record.last_us), record.local_bytes());
            Some(Ledger { id: id.clone(), site: record.site().ok()?, last, bytes, end })
        });
        // Starting with the newest ledger, older ones need no lookup.
        ledgers.sort_by_key(|ledger| std::cmp::Reverse(ledger.last));
        let mut cache = self.0.lock();
        for ledger in &ledgers {
            let camera = (ledger.site.clone(), ledger.id.stream.camera().to_owned());
            let camera = stored.entry(camera).or_default();
            camera.bytes += ledger.bytes;
            if camera.newest.is_none_or(|newest| newest < ledger.last) {
                camera.newest = camera.newest.max(newest(&mut cache, vault.archive(), ledger));
            }
        }
        let known: BTreeSet<&LedgerId> = ledgers.iter().map(|ledger| &ledger.id).collect();
        cache.retain(|ledger, _| known.contains(ledger));
        stored
    }
}

fn newest(
    cache: &mut BTreeMap<LedgerId, (u64, Option<UnixMicros>)>,
    archive: &ArchiveReader,
    ledger: &Ledger,
) -> Option<UnixMicros> {
    match cache.get(&ledger.id) {
        Some((known, newest)) if *known == ledger.end => *newest,
        _ => {
            let newest = archive.ledger(&ledger.id).and_then(|record| look_up(archive, &ledger.id, &record));
            cache.insert(ledger.id.clone(), (ledger.end, newest));
            newest
        }
    }
}

/// The end of the last stored segment. Unreadable entries count as not stored.
fn look_up(archive: &ArchiveReader, ledger: &LedgerId, record: &LedgerRecord) -> Option<UnixMicros> {
    let mut left = ENTRIES_MAX;
    for range in record.present_ranges.iter().rev() {
        let mut end = range.end;
        while end > range.start && left > 0 {
            let start = range.start.max(end.saturating_sub(BATCH.min(left)));
            let entries = archive.entries(ledger, start..end).ok()?;
            if let Some(segment) = entries.iter().rev().find_map(|entry| entry.segment()) {
                return Some(UnixMicros(segment.end_us));
            }
            left -= end - start;
            end = start;
        }
    }
    None
}
