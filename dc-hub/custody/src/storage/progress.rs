//! How far the store is with what this node has received.

use std::fmt::Display;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use store::RequestCounts;
use wire::{SiteId, UnixMicros};

use super::Storage;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Progress {
    /// Footage that is only on this node.
    pub pending_bytes: u64,
    /// Footage in the store, by this node's index.
    pub stored_bytes: u64,
    /// Of that, what is on this node's disks too.
    pub cached_bytes: u64,
    /// All that this node had received by then is stored.
    pub stored_until: UnixMicros,
    /// All index objects up to then are applied, for every site.
    pub indexed_at: Option<UnixMicros>,
    /// Index objects that lack predecessors.
    pub waiting_objects: usize,
    pub unreadable_objects: usize,
    pub failure: Option<Failure>,
    /// What sites can still send while nothing is uploaded.
    pub room_bytes: u64,
    pub received_bytes_per_s: f64,
    pub upload_every: Duration,
    pub requests: RequestCounts,
    /// The generation of the store that `refilling_sites` takes into account.
    pub generation: u32,
    /// The sites whose index or files the store lacks since it was replaced or has gone back.
    pub refilling_sites: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SiteProgress {
    pub pending_bytes: u64,
    pub stored_bytes: u64,
    pub stored_until: UnixMicros,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Failure {
    /// The first of the attempts that have failed in a row.
    pub since: UnixMicros,
    pub why: String,
}

impl Failure {
    /// Notes the result of an attempt. Returns whether it differs from the one before in more than the reason.
    pub(super) fn note(known: &mut Option<Self>, result: Result<(), impl Display>, now: UnixMicros) -> bool {
        let before = known.take();
        let since = before.as_ref().map_or(now, |before| before.since);
        *known = result.err().map(|why| Self { since, why: why.to_string() });
        before.is_some() != known.is_some()
    }
}

impl Storage {
    pub fn progress(&self) -> Progress {
        let (archive, store, state) = (self.vault.archive(), self.store(), self.log.state());
        let sites = || store.iter().flat_map(|store| state.sites().keys().map(move |site| (store, site)));
        let (totals, room_bytes) = (archive.store_totals(), self.vault.room_for_sites());
        let failure = self.failure();
        let (generation, refilling_sites) = {
            let doubts = self.shared.doubts.lock();
            (doubts.generation, doubts.refilling_sites())
        };
        let (schedule, index) = (self.shared.schedule.lock(), self.shared.index.lock());
        Progress {
            pending_bytes: totals.pending(),
            stored_bytes: totals.stored,
            cached_bytes: totals.cached(),
            stored_until: schedule.stored_until(),
            indexed_at: index.at,
            waiting_objects: sites().map(|(store, site)| store.orphans(site)).sum(),
            unreadable_objects: sites().map(|(store, site)| store.followed(site).unreadable.len()).sum(),
            failure,
            room_bytes,
            received_bytes_per_s: schedule.received_bytes_per_s(),
            upload_every: self.upload_every(),
            requests: store.map(|store| store.bucket().requests()).unwrap_or_default(),
            generation,
            refilling_sites,
        }
    }

    /// Why this node can't open the store, upload to it, or read its index.
    pub fn failure(&self) -> Option<Failure> {
        let unopened = self.shared.unopened.lock().clone();
        let of_uploads = || self.shared.schedule.lock().failure();
        unopened.or_else(of_uploads).or_else(|| self.shared.index.lock().failure.clone())
    }

    pub fn site_progress(&self, site: &SiteId) -> SiteProgress {
        let sizes = |_: &_, record: &archive::LedgerRecord| {
            Some((record.pending_bytes(), record.in_store.stored_bytes))
        };
        let (pending, stored): (Vec<u64>, Vec<u64>) =
            self.vault.archive().map_site_ledgers(site, sizes).into_iter().unzip();
        SiteProgress {
            pending_bytes: pending.iter().sum(),
            stored_bytes: stored.iter().sum(),
            stored_until: self.shared.schedule.lock().site_stored_until(site),
        }
    }
}
