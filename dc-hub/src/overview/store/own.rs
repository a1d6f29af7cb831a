//! What this node knows of the object store at first hand.

use std::collections::BTreeMap;
use std::sync::Arc;

use api::status::{NodeStore, StoreFailure, StoreRequests};
use archive::LedgerRecord;
use decide::control::{ControlState, NodeRole};
use parking_lot::Mutex;
use store::RequestCounts;
use wire::{RangeSet, SiteId, UnixMicros};

use crate::overview::HubView;
use crate::overview::report::SiteUploads;

/// Of the sites that this node keeps.
#[derive(Clone, Default)]
pub(in crate::overview) struct Resendings(Arc<Mutex<BTreeMap<SiteId, Resending>>>);

/// Finds the latest time at which this node had all that a site could send, and after which that was stored.
#[derive(Clone, Copy, Default)]
pub(super) struct Resending {
    unstored: Option<UnixMicros>,
    stored: UnixMicros,
    /// The site had all its footage since then when this node had all that it could send.
    from: Option<UnixMicros>,
}

impl Resending {
    pub(super) fn observe(&mut self, has_all_at: Option<UnixMicros>, stored_until: UnixMicros) -> UnixMicros {
        if let Some(time) = self.unstored.take_if(|time| *time <= stored_until) {
            self.stored = time;
        }
        self.unstored = self.unstored.or(has_all_at);
        self.stored
    }
}

impl HubView {
    /// `None` at a witness, and if neither this node nor the hub has a store.
    pub(crate) fn own_store(&self, state: &ControlState) -> Option<NodeStore> {
        let storage = self.downlink.storage.as_ref()?;
        let config = storage.config();
        let url = config.store.as_ref().map(|settings| settings.url.to_string());
        if config.control.role == NodeRole::Witness {
            return None;
        }
        let Some(record) = state.store() else {
            let upload_every_s = config.store.as_ref()?.upload_every.as_secs();
            return Some(NodeStore { url, upload_every_s, ..NodeStore::default() });
        };
        let (progress, upkeep) = (storage.progress(), storage.upkeep());
        let RequestCounts { puts, gets, lists, deletes, failed, bytes_put, bytes_got } = progress.requests;
        let first_upload =
            self.downlink.vault.archive().map_ledgers(|_, record| Some(first_upload_bytes(record)));
        let rate = progress.received_bytes_per_s;
        Some(NodeStore {
            url,
            has_key: storage.keeping().is_store_open(),
            began_us: self.started.max(record.since),
            upload_every_s: progress.upload_every.as_secs(),
            stored_until_us: progress.stored_until.min(storage.backed_up_until()),
            pending_bytes: progress.pending_bytes,
            first_upload_bytes: first_upload.into_iter().sum(),
            stored_bytes: progress.stored_bytes,
            cached_bytes: progress.cached_bytes,
            indexed_us: progress.indexed_at,
            waiting_objects: progress.waiting_objects as u64,
            unreadable_objects: progress.unreadable_objects as u64,
            failure: progress
                .failure
                .map(|failure| StoreFailure { since_us: failure.since, why: failure.why }),
            room_bytes: progress.room_bytes,
            received_bytes_per_s: rate as u64,
            hours_left: (rate >= 1.0).then(|| progress.room_bytes as f64 / rate / 3600.0),
            requests: StoreRequests { puts, gets, lists, deletes, failed, bytes_put, bytes_got },
            backup: storage.backup_status(),
            expiry: upkeep.expiry,
            verification: upkeep.verification,
            lost_objects: upkeep.lost_objects,
            generation: progress.generation,
            refilling_sites: progress.refilling_sites,
            protection: Some(storage.protection()),
        })
    }

    /// For the sites that this node keeps, and those of which it has, or is said to have, footage that the store lacks.
    pub(in crate::overview) fn own_uploads(&self, state: &ControlState) -> BTreeMap<SiteId, SiteUploads> {
        let (me, mut all) = (self.relay.me(), BTreeMap::new());
        let Some(storage) = self.downlink.storage.as_ref().filter(|storage| storage.keeping().has_store())
        else {
            return all;
        };
        let is_kept = |site: &SiteId| state.site(site).is_some_and(|site| site.vault == Some(me));
        self.resendings.0.lock().retain(|site, _| state.site(site).is_some());
        for (site, record) in state.sites() {
            let has_all_at =
                (is_kept(site) && !record.elsewhere.is_empty()).then(|| self.has_all_of(site)).flatten();
            let progress = storage.site_progress(site);
            if !is_kept(site) && progress.pending_bytes == 0 && !record.elsewhere.contains_key(&me) {
                continue;
            }
            let policies = self.downlink.policies.of(site);
            let are_sent_again = self.downlink.vault.archive().map_site_ledgers(site, |ledger, record| {
                let is_sent =
                    record.is_recorded_by_site() && !policies.replicate(&ledger.stream).stays_at_site();
                is_only_copy(record).then_some(is_sent)
            });
            let complete_since = has_all_at.and_then(|_| self.downlink.sites.complete_since(site));
            let mut resendings = self.resendings.0.lock();
            let resending = resendings.entry(site.clone()).or_default();
            resending.from = resending.from.into_iter().chain(complete_since).min();
            let uploads = SiteUploads {
                stored_until: progress.stored_until,
                pending_bytes: progress.pending_bytes,
                stored_bytes: progress.stored_bytes,
                has_only_copy: !are_sent_again.is_empty(),
                is_only_first_upload: !are_sent_again.is_empty()
                    && are_sent_again.iter().all(|is_sent| *is_sent),
                resent_from: resending.from,
                resent_until: resending.observe(has_all_at, progress.stored_until),
            };
            all.insert(site.clone(), uploads);
        }
        all
    }

    /// The present time, if the site is connected here and nothing is left that it would send unasked.
    fn has_all_of(&self, site: &SiteId) -> Option<UnixMicros> {
        let heard = self.downlink.sites.state(site).filter(|heard| heard.connected && heard.is_compared)?;
        if heard.cameras.iter().any(|stream| stream.owed_entries > 0) {
            return None;
        }
        let policies = self.downlink.policies.of(site);
        let lacking = self.downlink.vault.archive().map_site_ledgers(site, |ledger, record| {
            let is_sent = record.is_recorded_by_site() && !policies.replicate(&ledger.stream).stays_at_site();
            let settled = record.present().union(&record.gone()).union(&record.damaged());
            let lacks = !RangeSet::from(0..record.next).difference(&settled).is_empty();
            (is_sent && lacks && record.quarantined.is_empty()).then_some(())
        });
        lacking.is_empty().then(wire::clock::wall)
    }
}

/// Entries that aren't stored yet, and that were here before the hub had a store.
fn first_upload(record: &LedgerRecord) -> RangeSet {
    record.durable().difference(&record.stored())
}

/// As if all entries of a ledger had the same size.
fn first_upload_bytes(record: &LedgerRecord) -> u64 {
    if record.pending_bytes() == 0 {
        return 0;
    }
    let unstored = record.present().difference(&record.stored()).len().max(1);
    (record.pending_bytes() as f64 * first_upload(record).len() as f64 / unstored as f64).ceil() as u64
}

/// Whether the store lacks footage that a site may have deleted, or never had: this node has acknowledged it, or has recorded it itself.
fn is_only_copy(record: &LedgerRecord) -> bool {
    let is_unforwarded = || record.is_written_here() && !record.unacked().is_empty();
    record.pending_bytes() > 0 && (is_unforwarded() || !first_upload(record).is_empty())
}
