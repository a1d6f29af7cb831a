//! One check of a site's objects, or of the keys.

use std::time::Duration;

use parking_lot::Mutex;
use store::{Followed, Listed, Listing, Store, StoreError};
use wire::SiteId;

use super::Upkeep;
use super::damage::{Damage, Fate, Sample, Tally};
use super::expiry::Expiry;
use super::index_check::IndexCheck;
use super::pack_check::PackCheck;
use super::survey::PACKS_MAX;
use crate::storage::keys;

/// A younger pack may be waiting for its index object.
const UNNAMED_SHOWN_AFTER: Duration = Duration::from_secs(3600);
/// Uploads name a pack within six hours, or never.
const UNNAMED_DELETED_AFTER: Duration = Duration::from_secs(24 * 3600);

pub(super) struct Check<'a> {
    pub(super) upkeep: &'a Upkeep,
    pub(super) store: &'a Store,
    pub(super) sample: Sample,
    pub(super) accept_loss: bool,
    pub(super) tally: &'a Mutex<Tally>,
}

impl Check<'_> {
    /// Returns the packs that no index object names.
    pub(super) async fn site(&self, site: &SiteId) -> Result<Vec<Listed>, StoreError> {
        self.check_ready().await?;
        self.index(site).run(self.sample).await?;
        let mut unnamed = self.packs(site).run(self.sample, self.accept_loss).await?;
        unnamed.retain(|pack| pack.modified + UNNAMED_SHOWN_AFTER < wire::clock::wall());
        self.tally.lock().unnamed += unnamed.len() as u64;
        Ok(unnamed)
    }

    pub(super) async fn keys(&self) -> anyhow::Result<()> {
        self.check_ready().await?;
        let (state, keyring) = (self.upkeep.storage.log.state(), self.store.keyring());
        let Some(record) = state.store() else { return Ok(()) };
        let restored = keys::replace_missing_copies(self.store.bucket(), record, keyring.keys()).await?;
        let mut tally = self.tally.lock();
        tally.objects += keyring.keys().len() as u64;
        for object in restored {
            let detail = "a key was missing or damaged".to_owned();
            tally.add(Damage { site: None, object, detail, fate: Fate::Repaired });
        }
        Ok(())
    }

    /// Without a key, what was encrypted with it would seem damaged.
    async fn check_ready(&self) -> Result<(), StoreError> {
        let newest = self.upkeep.storage.log.state().store().and_then(|record| record.keys.last().copied());
        if !self.store.keyring().keys().iter().any(|key| Some(key.id) == newest) {
            return Err(StoreError::Settings("this node doesn't have the store's newest key yet".to_owned()));
        }
        self.store.check_marker().await
    }

    /// Nobody knows what is in such a pack. So it stays while anything suggests that an index object is missing, and while the site
    /// has a hold.
    pub(super) async fn delete_unnamed(&self, site: &SiteId, mut unnamed: Vec<Listed>) -> anyhow::Result<()> {
        let (state, now) = (self.upkeep.storage.log.state(), self.upkeep.clock.trusted_wall_time());
        unnamed.retain(|pack| is_pack_name(&pack.name) && Some(pack.modified + UNNAMED_DELETED_AFTER) < now);
        let may_go =
            !unnamed.is_empty() && !state.deletion_suspended() && state.holds_at(site, now).is_empty();
        if !may_go || !self.index(site).ask_others().await {
            return Ok(());
        }
        let followed = self.store.follow_site(site, Listing::Complete).await?;
        let quarantined = self
            .store
            .archive()
            .map_site_ledgers(site, |_, record| (!record.quarantined.is_empty()).then_some(()));
        if followed != Followed::default() || !quarantined.is_empty() {
            return Ok(());
        }
        let known = self.packs(site).known_names().await?;
        let names = unnamed.into_iter().map(|pack| pack.name).filter(|name| !known.contains(name));
        let names: Vec<_> = names.take(PACKS_MAX).collect();
        match names.is_empty() {
            true => Ok(()),
            false => Expiry { upkeep: self.upkeep, store: self.store, site }.delete_unnamed(names).await,
        }
    }

    fn index<'a>(&'a self, site: &'a SiteId) -> IndexCheck<'a> {
        IndexCheck { upkeep: self.upkeep, store: self.store, site, tally: self.tally }
    }

    fn packs<'a>(&'a self, site: &'a SiteId) -> PackCheck<'a> {
        PackCheck { upkeep: self.upkeep, store: self.store, site, tally: self.tally }
    }
}

/// What somebody else has put there isn't ours to delete.
fn is_pack_name(name: &str) -> bool {
    name.rsplit('/')
        .next()
        .is_some_and(|id| id.len() == 32 && id.bytes().all(|byte| byte.is_ascii_hexdigit()))
}
