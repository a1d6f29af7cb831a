//! One check of a site's objects, or of the keys.

use std::time::Duration;

use decide::control::retention::SiteRetention;
use parking_lot::Mutex;
use store::{Followed, Listed, Listing, Store, StoreError};
use wire::clock::TrustedTime;
use wire::expiry::{self, Footage};
use wire::{SiteId, TimeRange, UnixMicros};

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
/// A pack's name has the day on which its footage begins. It may end on the next.
const FOOTAGE_ENDS_WITHIN: Duration = Duration::from_secs(2 * 24 * 3600);

pub(super) struct Check<'a> {
    pub(super) upkeep: &'a Upkeep,
    pub(super) store: &'a Store,
    pub(super) sample: Sample,
    /// Packs with footage since then count as lost however many are missing.
    pub(super) accepted_since: UnixMicros,
    pub(super) tally: &'a Mutex<Tally>,
}

impl Check<'_> {
    /// Returns the packs that no index object names.
    pub(super) async fn site(&self, site: &SiteId) -> Result<Vec<Listed>, StoreError> {
        self.check_ready().await?;
        self.index(site).run(self.sample).await?;
        let mut unnamed = self.packs(site).run(self.sample, self.accepted_since).await?;
        self.index(site).summarise().await?;
        unnamed.retain(|pack| pack.modified + UNNAMED_SHOWN_AFTER < wire::clock::wall());
        self.tally.lock().unnamed += unnamed.len() as u64;
        if !unnamed.is_empty() {
            let bytes: u64 = unnamed.iter().map(|pack| pack.bytes).sum();
            tracing::info!(%site, packs = unnamed.len(), bytes, "the store has packs that no index object names");
        }
        Ok(unnamed)
    }

    pub(super) async fn keys(&self) -> anyhow::Result<()> {
        self.check_ready().await?;
        let (state, keyring) = (self.upkeep.storage.log.state(), self.store.keyring());
        let Some(record) = state.store() else { return Ok(()) };
        let restored =
            keys::repair_copies(self.store.bucket(), record, keyring.keys(), keys::Compare::Contents).await?;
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

    /// Nobody knows what is in such a pack. So it stays for as long as the site keeps any footage, while anything suggests
    /// that an index object is missing, and while the site has a hold.
    pub(super) async fn delete_unnamed(&self, site: &SiteId, mut unnamed: Vec<Listed>) -> anyhow::Result<()> {
        let (state, now) = (self.upkeep.storage.log.state(), wire::clock::trusted());
        let limits = state.store_retention(site);
        unnamed.retain(|pack| now.is_some_and(|now| is_past_retention(pack, &limits, now)));
        let may_go =
            !unnamed.is_empty() && state.deletion_permit().is_some() && state.holds_at(site, now).is_empty();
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
            false => {
                Expiry { upkeep: self.upkeep, store: self.store, site }.delete_unnamed(names, &limits).await
            }
        }
    }

    fn index<'a>(&'a self, site: &'a SiteId) -> IndexCheck<'a> {
        IndexCheck { upkeep: self.upkeep, store: self.store, site, tally: self.tally }
    }

    fn packs<'a>(&'a self, site: &'a SiteId) -> PackCheck<'a> {
        PackCheck { upkeep: self.upkeep, store: self.store, site, tally: self.tally }
    }
}

/// It may have acknowledged footage of any camera: nothing shows that a site's newest index objects are missing.
fn is_past_retention(pack: &Listed, limits: &SiteRetention, now: TrustedTime) -> bool {
    let Some(start) = day_of(&pack.name) else { return false };
    let footage = Footage {
        time: TimeRange::new(start, start + FOOTAGE_ENDS_WITHIN),
        other_time: None,
        camera_bytes: 0,
    };
    let mut all = limits.cameras.values().chain([&limits.other_cameras]);
    now.is_older(pack.modified, UNNAMED_DELETED_AFTER)
        && all.all(|limits| expiry::judge(footage, (*limits).into(), [], Some(now)).is_due())
}

/// Its first moment. `None` for what somebody else has put there, which isn't ours to delete.
fn day_of(pack: &str) -> Option<UnixMicros> {
    let mut parts = pack.rsplit('/');
    parts.next().filter(|id| id.len() == 32 && id.bytes().all(|byte| byte.is_ascii_hexdigit()))?;
    let midnight: jiff::Timestamp = format!("{}T00:00:00Z", parts.next()?).parse().ok()?;
    Some(UnixMicros(midnight.as_microsecond()))
}

#[cfg(test)]
mod tests {
    use decide::CameraId;
    use decide::control::storage::NodeRetention;

    use super::*;

    #[test]
    fn an_unnamed_pack_stays_for_as_long_as_any_camera_of_its_site_keeps_footage() {
        let days = |count: u64| Duration::from_secs(count * 24 * 3600);
        let keep = |most: Option<u64>| NodeRetention {
            age_max: most.map(days),
            age_min: Duration::ZERO,
            bytes_max: Some(1),
        };
        let goes = |pack: &Listed, door, others| {
            let cameras = [(CameraId::new("shop-1/door").unwrap(), keep(door))].into();
            is_past_retention(
                pack,
                &SiteRetention { cameras, other_cameras: keep(others) },
                TrustedTime::assumed(UnixMicros(0) + days(43)),
            )
        };
        let name = format!("packs/a/1970-01-11/{:032x}", 7);
        let pack = Listed { name, bytes: 1, modified: UnixMicros(0) + days(10) };
        assert!(goes(&pack, Some(30), Some(7)));
        for (door, others) in [(Some(31), Some(7)), (Some(7), Some(31)), (None, Some(7)), (Some(7), None)] {
            assert!(!goes(&pack, door, others), "{door:?}, {others:?}");
        }
        let just_uploaded = Listed { modified: UnixMicros(0) + days(43), ..pack.clone() };
        let foreign = Listed { name: "packs/a/1970-01-11/notes.txt".to_owned(), ..pack };
        assert!(!goes(&just_uploaded, Some(7), Some(7)) && !goes(&foreign, Some(7), Some(7)));
    }
}
