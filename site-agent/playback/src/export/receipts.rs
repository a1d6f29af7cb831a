//! Waits for the hub's receipt of a segment that a site has only just finished.

use std::time::Duration;

use archive::ArchiveReader;
use wire::clock::wall;
use wire::entry::Entry;
use wire::{LedgerId, Seq};

/// A connected site has the receipt within this time after it wrote the entry. It asks for receipts every 2 s.
const DELAY_MAX: Duration = Duration::from_secs(5);

/// Blocks until the hub has answered for this entry, or should have. Otherwise an export of the newest seconds would be unconfirmed
/// for good although the line is up. Only new entries are waited for, so a line that is down delays a whole export by 5 s at most.
pub(super) fn await_receipt(archive: &ArchiveReader, ledger: &LedgerId, seq: Seq, entry: &Entry) {
    let time = wall();
    if !entry.signature().is_empty() && entry.at() <= time {
        archive.await_receipt(ledger, seq, DELAY_MAX.saturating_sub(time.since(entry.at())));
    }
}
