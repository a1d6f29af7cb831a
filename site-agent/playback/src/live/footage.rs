//! Where live video comes from.

use std::sync::Arc;

use api::live::Recorder;
use archive::ArchiveReader;
use archive::live::LiveSegments;
use archive::previews::PreviewSubscription;
use timeline::coverage::ENTRY_DELAY_MAX;
use wire::{LedgerId, OriginKind, SiteId, StreamId, UnixMicros};

pub struct LiveFootage {
    pub archive: ArchiveReader,
    pub live: Arc<LiveSegments>,
}

impl LiveFootage {
    pub(crate) fn recorder(&self, ledger: &LedgerId) -> Recorder {
        if ledger.origin.kind() == OriginKind::Partner {
            return Recorder::Partner;
        }
        let is_standby = self.archive.ledger(ledger).is_some_and(|record| record.standby);
        if is_standby { Recorder::Standby } else { Recorder::Site }
    }

    /// The ledgers in which a partner is recording these streams, as far as its entries tell.
    pub(super) fn partner_ledgers(&self, site: &SiteId, streams: &[StreamId]) -> Vec<LedgerId> {
        let recently = wire::clock::wall() - ENTRY_DELAY_MAX;
        self.archive.map_site_ledgers(site, |ledger, record| {
            let is_running = !record.ended && !record.salvage && UnixMicros(record.last_us) > recently;
            let is_partners = ledger.origin.kind() == OriginKind::Partner;
            (is_running && is_partners && streams.contains(&ledger.stream)).then(|| ledger.clone())
        })
    }

    /// A partner sends a ledger to the hub live while it is watched.
    pub(super) fn watch(&self, site: &SiteId, ledgers: &[LedgerId]) -> Vec<PreviewSubscription> {
        ledgers.iter().map(|ledger| self.live.previews(site).subscribe(ledger)).collect()
    }
}
