//! Opens the site's archive.

use std::sync::Arc;

use anyhow::Context;
use archive::Archive;
use archive::holds::{PartnerHolds, SiteHolds};
use archive::retention::{self, Holds, OwedLedgers, PRUNING_MARGIN, PruningRules};
use archive::segment_files::SegmentFile;
use sender::UplinkStatus;
use wire::{OriginKind, SiteId};

use crate::config::SiteConfig;
use crate::startup;

/// Opens the archive. Fails if it belongs to another site.
pub fn open(config: &SiteConfig, holds: &Holds) -> anyhow::Result<Archive> {
    let (dir, site, rules) = (&config.archive.dir, &config.site.id, config.retention());
    let may_delete = |file: &SegmentFile, acked| {
        let is_ours = file.site == *site || file.ledger.origin.kind() == OriginKind::Partner;
        is_ours && retention::allows_emergency_deletion(&rules, holds, file, acked)
    };
    let archive = Archive::open_with_emergency_deletion(dir, &config.archive.disks, &may_delete)?;
    if let Some(other) = archive.find_other_site(site) {
        anyhow::bail!(startup::wrong_site_message(dir, &other, site));
    }
    Ok(archive)
}

/// Opens the archive for a short command, which must not delete anything.
pub fn open_without_deleting(config: &SiteConfig) -> anyhow::Result<Archive> {
    open(config, &Holds::unknown("only the running agent deletes footage"))
}

/// Loads the hub's holds from earlier runs and applies them to `holds`. Without a hub they apply until they expire.
pub fn load_hub_holds(config: &SiteConfig, holds: &Arc<Holds>) -> Arc<SiteHolds> {
    Arc::new(SiteHolds::load(&config.archive.dir, &config.site.id, &config.hub_address(), holds.clone()))
}

/// The same for the sites whose partner this is or was.
pub(crate) fn load_partner_holds(config: &SiteConfig, holds: &Arc<Holds>) -> PartnerHolds {
    PartnerHolds::load(&config.archive.dir, &config.hub_address(), holds.clone())
}

/// `uplink` is `None` at a site without a hub. A hub that doesn't know pruning could never get pruned ledgers again.
pub(crate) fn pruning_rules(uplink: Option<&UplinkStatus>) -> Option<PruningRules> {
    let owed = match uplink {
        None => OwedLedgers::None,
        Some(uplink) if uplink.hub_knows_pruning() => OwedLedgers::All,
        Some(_) => return None,
    };
    Some(PruningRules { margin: PRUNING_MARGIN, owed })
}

/// Restores a lost index from the files alone, because there is no hub that knows more about them.
pub async fn rebuild_index(archive: &Archive, site: &SiteId) -> anyhow::Result<()> {
    let (archive, site) = (archive.clone(), site.clone());
    let rebuild = move || archive.rebuild_index_alone(&site);
    tokio::task::spawn_blocking(rebuild).await.context("rebuild the index")?.context("rebuild the index")
}
