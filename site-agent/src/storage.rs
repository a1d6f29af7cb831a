//! Opens the site's archive.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use archive::Archive;
use archive::segment_files::SegmentFile;
use retention::plan::{DeletionRules, RetentionPolicy};
use retention::site_holds::{PartnerHolds, SiteHolds};
use retention::{self, Holds, OwedLedgers, PRUNING_MARGIN, PruningRules};
use wire::{OriginKind, SiteId, proto};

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

/// A site with a hub prunes only what the hub has acknowledged.
pub(crate) fn pruning_rules(has_hub: bool) -> PruningRules {
    let owed = if has_hub { OwedLedgers::All } else { OwedLedgers::None };
    PruningRules { margin: PRUNING_MARGIN, owed }
}

/// Restores a lost index from the files alone, because there is no hub that knows more about them.
pub async fn rebuild_index(archive: &Archive, site: &SiteId) -> anyhow::Result<()> {
    let (archive, site) = (archive.clone(), site.clone());
    let rebuild = move || archive.rebuild_index_alone(&site);
    tokio::task::spawn_blocking(rebuild).await.context("rebuild the index")?.context("rebuild the index")
}

/// What the hub is told of the ages at which this machine deletes footage.
pub(crate) fn applied_retention(
    config: &SiteConfig,
    partner_copies: BTreeMap<SiteId, RetentionPolicy>,
    status: &api::status::Retention,
) -> proto::AppliedRetention {
    let rules = DeletionRules { partner_copies, ..config.retention() };
    let limit = |site: &SiteId, camera: &str, age: Option<Duration>| proto::AppliedLimit {
        site: site.to_string(),
        camera: camera.to_owned(),
        keep_s: age.map_or(0, |age| age.as_secs().max(1)),
        in_file: *site == config.site.id && config.stated_keep(camera).age_max.is_some(),
    };
    let cameras = rules.cameras.iter().map(|(camera, keep)| limit(&camera.site, &camera.id, keep.age_max));
    let copies = rules.partner_copies.keys().map(|site| limit(site, "", rules.age_of_copies(site)));
    proto::AppliedRetention {
        floor_s: rules.copies_spared_for.as_secs(),
        delay_s: config.fleet.shorten_after.as_secs(),
        oldest_us: status.oldest_us.map(|oldest| oldest.0),
        room_s: status.room_s,
        waiting_keep_s: config.fleet.waiting_keep.map_or(0, |age| age.as_secs().max(1)),
        limits: [limit(&config.site.id, "", rules.policy.age_max)]
            .into_iter()
            .chain(cameras)
            .chain(copies)
            .collect(),
    }
}
