//! Finds out what would be lost with a site's machine. The site's keeper knows that from the entries, which a site sends for all
//! its footage.

use std::collections::BTreeMap;

use api::status::UnsentFootage;
use archive::{ArchiveReader, LedgerRecord};
use cluster::relay::call;
use sender::reconcile::{BacklogCache, LinkConditions, PlannerSide};
use serde::{Deserialize, Serialize};
use wire::time::rfc3339_seconds;
use wire::{LedgerId, OriginId, Seq, SiteId, UnixMicros};

use super::{Keepers, losses_of};

call!(pub(super) ONLY_AT_SITE = "keepers/only-at-site": SiteId => OnlyAtSite);

/// The footage of a site that the hub lacks.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct OnlyAtSite {
    /// What the site has told of.
    known: UnsentFootage,
    /// The time of its last entry, if it has gone away without saying that its recording has ended.
    untold_since: Option<UnixMicros>,
}

impl OnlyAtSite {
    fn description(&self) -> Option<String> {
        let untold = self
            .untold_since
            .map(|since| format!("whatever it has recorded since {}", rfc3339_seconds(since)));
        let parts = Vec::from_iter(self.known.description().into_iter().chain(untold));
        (!parts.is_empty()).then(|| parts.join(", and "))
    }
}

pub(super) fn survey(keepers: &Keepers, site: SiteId) -> Result<OnlyAtSite, String> {
    let archive = keepers.vault.archive().read_only();
    let link = LinkConditions { lost_runs: keepers.lost_runs(&site), ..LinkConditions::default() };
    let known =
        BacklogCache::default().only_at_site(&archive, (PlannerSide::Hub, &site), &link, UnixMicros::MAX);
    let known = known.map_err(|error| error.to_string())?.into();
    if (keepers.is_connected)(&site) {
        return Ok(OnlyAtSite { known, untold_since: None });
    }
    let ledgers = archive.map_site_ledgers(&site, |ledger, record| {
        record.is_recorded_by_site().then(|| (ledger.clone(), record.clone()))
    });
    if ledgers.is_empty() && keepers.log.state().site(&site).is_some_and(|known| !known.cameras.is_empty()) {
        return Err("it has no list of the site's recordings".to_owned());
    }
    let open = ledgers.iter().filter(|(ledger, record)| {
        !link.lost_runs.contains_key(&ledger.origin) && !has_ended(&archive, ledger, record)
    });
    Ok(OnlyAtSite { known, untold_since: open.map(|(_, record)| UnixMicros(record.last_us)).min() })
}

/// Whether no footage follows the ledger's entries. A recorder that is stopped says so in its last entry, and only its next run
/// ends the ledger.
fn has_ended(archive: &ArchiveReader, ledger: &LedgerId, record: &LedgerRecord) -> bool {
    let last = record.next.checked_sub(1).and_then(|seq| archive.ending_at(ledger, Seq(seq)).ok().flatten());
    record.ended || last.is_some_and(|(_, ending)| ending.stopped_us.is_some() || ending.removed)
}

impl Keepers {
    /// The runs of a site's own recorder of which the site has lost footage, each with the time from which it is lost.
    pub fn lost_runs(&self, site: &SiteId) -> BTreeMap<OriginId, UnixMicros> {
        let losses = losses_of(&self.log.state(), site);
        let whole = losses.runs.into_iter().map(|run| (run, UnixMicros::MIN));
        losses.cut_runs.into_iter().chain(whole).collect()
    }

    /// Names the footage that only the site's machine has. Returns `None` only if the site is known to have none.
    pub async fn only_at_site(&self, site: &SiteId) -> Option<String> {
        let keeper = self.log.state().site(site)?.vault?;
        match self.relay.ask(keeper, ONLY_AT_SITE, site).await {
            Ok(found) => found.description(),
            Err(error) => {
                Some(format!("an unknown amount, since the node that keeps it can't tell ({error})"))
            }
        }
    }
}
