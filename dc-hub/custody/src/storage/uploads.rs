//! Uploads whatever this node has and the store lacks, whether or not it keeps the site.

use std::time::Duration;

use archive::{ArchiveReader, LedgerRecord};
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use store::Uploaded;
use vault::Vault;
use vault::journal::JournaledSegment;
use wire::{LedgerId, UnixMicros};

use super::schedule::{ChangedLedger, Look, Tail};
use super::{RETRY_INTERVAL, Storage};

/// Footage arrives all the time, and each look moves the time up to which all is stored.
const TICK: Duration = Duration::from_millis(250);
const SITES_AT_ONCE: usize = 16;
/// A segment's first part arrives this much before its entry, at most.
const SEGMENT_TIME: Duration = Duration::from_secs(60);

pub(super) async fn run(storage: &Storage) {
    while !storage.vault.archive().has_store() {
        storage.shared.uploads_due.notified().await;
    }
    let (schedule, mut revision) = (&storage.shared.schedule, 0);
    schedule.lock().abandon_rounds();
    let mut running = FuturesUnordered::new();
    loop {
        let vault = storage.vault.clone();
        let Ok((next, look)) = tokio::task::spawn_blocking(move || look(&vault, revision)).await else {
            return;
        };
        revision = next;
        let (archive, now) = (storage.vault.archive(), wire::clock::now());
        let is_short_of_room = archive.store_totals().pending() > archive.room_for_sites();
        let every = storage.upload_every();
        schedule.lock().look(look);
        if let Some(store) = storage.store() {
            let every = if is_short_of_room { every.min(Duration::from_secs(1)) } else { every };
            let due = schedule.lock().begin(now, every, SITES_AT_ONCE - running.len());
            for site in due {
                let store = store.clone();
                // Ends with the daemon, between two steps like a crash.
                running.push(tokio_util::task::AbortOnDropHandle::new(tokio::spawn(async move {
                    let uploaded = store.upload_site(&site).await;
                    (uploaded, site)
                })));
            }
        }
        tokio::select! {
            Some(done) = running.next() => {
                let Ok((uploaded, site)) = done else { return };
                let was_failing = schedule.lock().failure().is_some();
                let outcome = uploaded.map(|uploaded| uploaded == Uploaded::All).map_err(|error| error.to_string());
                schedule.lock().end(&site, outcome, wire::clock::now() + every.min(RETRY_INTERVAL));
                match (was_failing, schedule.lock().failure()) {
                    (false, Some(failure)) => tracing::warn!(%site, why = failure.why, "can't upload to the object store: sites keep their footage"),
                    (true, None) => tracing::info!("uploading to the object store again"),
                    _ => {}
                }
            }
            () = storage.shared.uploads_due.notified() => {}
            () = tokio::time::sleep(TICK) => {}
        }
    }
}

/// The journal is read first, since a segment leaves it after it has entered the archive.
fn look(vault: &Vault, revision: u64) -> (u64, Look) {
    let (at, archive) = (wire::clock::wall(), vault.archive());
    let tail = |JournaledSegment { site, ledger, segment, parts, start, end, .. }| {
        (start < end).then(|| Tail { site, ledger, segment, parts: parts.len(), start })
    };
    let tails = vault.journal().all().into_iter().filter_map(tail).collect();
    let (next, changed_ledgers) = archive.ledgers_since(revision);
    let changed = |(ledger, record): (LedgerId, LedgerRecord)| {
        let pending_bytes = record.has_unstored().then(|| record.pending_bytes());
        let since =
            (revision == 0 && pending_bytes.is_some()).then(|| unstored_since(archive, &ledger, &record));
        Some(ChangedLedger { site: record.site().ok()?, ledger, pending_bytes, since })
    };
    (next, Look { at, tails, ledgers: changed_ledgers.into_iter().filter_map(changed).collect() })
}

/// When the oldest of what the store lacks had arrived, before this node was started.
fn unstored_since(archive: &ArchiveReader, ledger: &LedgerId, record: &LedgerRecord) -> UnixMicros {
    let first =
        record.present().difference(&record.stored()).first().unwrap_or(u64::MAX).min(record.in_store.next);
    let arrived = archive.arrival_times(ledger, first..first + 1).ok().and_then(|times| *times.first()?);
    arrived.unwrap_or(UnixMicros(record.begun_us)) - SEGMENT_TIME
}
