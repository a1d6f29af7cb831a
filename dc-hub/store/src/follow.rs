//! Applies the index objects that other nodes have uploaded. A new node, and a rebuilt hub, get their whole index in this way.

use std::collections::BTreeSet;
use std::time::Duration;

use archive::{Listed, VaultArchive, VaultChange};
use futures::{StreamExt, stream};
use service::failpoint;
use tokio::sync::{SemaphorePermit, mpsc};
use wire::{SiteId, UnixMicros};

use crate::error::StoreError;
use crate::listing_start::{ListingStart, OVERLAP};
use crate::objects::{IndexObject, day_of};
use crate::store::Store;

/// A complete listing finds the objects that came too late for [`OVERLAP`].
const COMPLETE_EVERY: Duration = Duration::from_secs(24 * 3600);
const COMPLETE_WHILE_WAITING_EVERY: Duration = Duration::from_secs(600);
/// How often the archive notes how far the listings are. After a restart they begin there.
const NOTE_EVERY: Duration = Duration::from_secs(600);
/// For a site that is loaded already.
const FETCHED_AT_ONCE: usize = 4;
/// Trying waiting objects again ends after so many that still have to wait, except for the first of each later day.
const WAITING_TRIED_MAX: usize = 16;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Listing {
    /// What is new. It becomes a complete one when that is due.
    Recent,
    Complete,
}

/// The index objects that couldn't be applied.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Followed {
    /// They lack predecessors. A summary counts as one.
    pub waiting: usize,
    pub unreadable: Vec<String>,
}

impl Store {
    pub async fn follow_site(&self, site: &SiteId, listing: Listing) -> Result<Followed, StoreError> {
        let state = self.site(site);
        let _alone = state.listing.lock().await;
        let turn = self.turn_to_load(site).await?;
        let began @ (now, _) = wire::clock::wall_and_boot_time();
        let noted = self.archive().listed(site)?;
        let before = state.following.lock().listed.or(noted);
        let (since, next_start) = match state.following.lock().start {
            Some(start) => (Some(start.at), start.after(began)),
            None => {
                let since = noted.map(|noted| UnixMicros(noted.recent_us));
                (since, ListingStart::first(since, began))
            }
        };
        let every = if self.followed(site) == Followed::default() {
            COMPLETE_EVERY
        } else {
            COMPLETE_WHILE_WAITING_EVERY
        };
        let is_recent = |at: UnixMicros| at <= now + OVERLAP && now.since(at) < every;
        // A node that catches up with the control log learns the keys one after the other.
        let keys = self.keyring().keys().len();
        let may_open_more = {
            let following = state.following.lock();
            !following.unreadable.is_empty() && following.keys_tried < keys
        };
        let recent = before.filter(|before| {
            listing == Listing::Recent && !may_open_more && is_recent(UnixMicros(before.complete_us))
        });
        if recent.is_none() {
            self.open_summary(site).await?;
        }
        let names = self.list_new(site, recent.and(since).map(|since| since.min(now))).await?;
        self.take_all(site, names, turn.as_ref().map_or(FETCHED_AT_ONCE, SemaphorePermit::num_permits))
            .await?;
        self.retry_waiting(site).await?;
        self.conclude_summary(site).await?;
        let listed =
            Listed { complete_us: recent.map_or(now.0, |before| before.complete_us), recent_us: now.0 };
        let followed = self.followed(site);
        // A restart forgets what is waiting, so the next listing has to find it again.
        let complete_us = if followed == Followed::default() { listed.complete_us } else { 0 };
        let kept = Listed { complete_us, recent_us: next_start.at.0 };
        let is_good = |noted: Listed| {
            noted.complete_us == kept.complete_us && now.since(UnixMicros(noted.recent_us)) < NOTE_EVERY
        };
        if !noted.is_some_and(is_good) {
            self.archive().submit(VaultChange::Listed { site: site.clone(), listed: kept }).await?;
        }
        let mut following = state.following.lock();
        following.listed = Some(listed);
        following.start = Some(next_start);
        following.orphans = followed.waiting;
        if recent.is_none() {
            following.keys_tried = keys;
        }
        Ok(followed)
    }

    /// Waits until this node may read a site's whole index. One that was read before, or has no objects, needs no turn.
    async fn turn_to_load(&self, site: &SiteId) -> Result<Option<SemaphorePermit<'_>>, StoreError> {
        if self.indexed_at(site).is_some()
            || self.bucket().folders(&self.index_prefix(site)).await?.is_empty()
        {
            return Ok(None);
        }
        Ok(self.0.loading.turn().await)
    }

    /// Applies the objects in their order, and fetches the next ones meanwhile.
    async fn take_all(&self, site: &SiteId, names: Vec<String>, at_once: usize) -> Result<(), StoreError> {
        let (queue, mut fetched) = mpsc::channel(1);
        let fetch = async move {
            let mut objects = stream::iter(names)
                .map(|name| async move { (self.read_index_object(&name).await, name) })
                .buffered(at_once);
            while let Some(object) = objects.next().await {
                let _ = queue.send(object).await; // `apply` ends early only with an error, which ends this too
            }
            Ok(())
        };
        let apply = async {
            while let Some((object, name)) = fetched.recv().await {
                self.take(site, &name, object).await?;
            }
            Ok(())
        };
        futures::future::try_join(fetch, apply).await.map(drop)
    }

    /// Applies an object that its uploader has announced. If it is the first that has to wait, this node has missed an
    /// announcement, as it does while it starts. A listing then fetches what is missing at once.
    pub async fn follow_object(&self, site: &SiteId, name: &str) -> Result<(), StoreError> {
        if !name.starts_with(&self.index_prefix(site)) || self.archive().has_applied(site, name)? {
            return Ok(());
        }
        let was_whole = self.followed(site).waiting == 0;
        if self.take(site, name, self.read_index_object(name).await).await? {
            self.retry_waiting(site).await?;
        } else if was_whole && self.followed(site).waiting > 0 && self.indexed_at(site).is_some() {
            self.follow_site(site, Listing::Recent).await?;
        }
        Ok(())
    }

    pub fn followed(&self, site: &SiteId) -> Followed {
        let state = self.site(site);
        let following = state.following.lock();
        Followed {
            waiting: following.waiting.len() + usize::from(following.summary.is_some()),
            unreadable: following.unreadable.iter().cloned().collect(),
        }
    }

    /// Counts the waiting objects whose predecessors the last listing hasn't found.
    pub fn orphans(&self, site: &SiteId) -> usize {
        let after_listing = self.site(site).following.lock().orphans;
        after_listing.min(self.followed(site).waiting)
    }

    /// When all index objects of the site were last listed, or all new ones. `None` if its index was never loaded.
    pub fn indexed_at(&self, site: &SiteId) -> Option<UnixMicros> {
        let listed = self.site(site).following.lock().listed;
        listed.or_else(|| self.archive().listed(site).ok()?).map(|listed| UnixMicros(listed.recent_us))
    }

    /// The objects that aren't applied yet, oldest first: those named after `since` that aren't known to wait, or all.
    async fn list_new(&self, site: &SiteId, since: Option<UnixMicros>) -> Result<Vec<String>, StoreError> {
        let names = match since.map(|since| self.keyring().index_stem(site, since - OVERLAP)) {
            None => self.list_index_objects(site).await?,
            // Without an end, since the uploader's clock may be days ahead.
            Some(after) => self.bucket().list(&self.index_prefix(site), Some(&after)).await?,
        };
        // An unmounted folder, or another bucket, has an empty listing too.
        if since.is_none() || names.is_empty() {
            self.check_marker().await?;
        }
        let (state, is_skipped, site) = (self.site(site), self.skipped_objects(site)?, site.clone());
        self.in_archive(move |archive: &VaultArchive, _| {
            let names = names.into_iter().map(|listed| listed.name);
            let names: BTreeSet<_> = names.filter(|name| !is_skipped(name)).collect();
            let mut waiting = BTreeSet::new();
            let mut following = state.following.lock();
            match since {
                Some(_) => waiting.clone_from(&following.waiting),
                None => {
                    following.waiting.retain(|name| names.contains(name));
                    following.unreadable.retain(|name| names.contains(name));
                }
            }
            drop(following);
            let mut new = Vec::new();
            for name in names {
                if !waiting.contains(&name) && !archive.has_applied(&site, &name)? {
                    new.push(name);
                }
            }
            Ok(new)
        })
        .await
    }

    /// Returns whether all of the object was applied.
    async fn take(
        &self,
        site: &SiteId,
        name: &str,
        object: Result<IndexObject, StoreError>,
    ) -> Result<bool, StoreError> {
        let state = self.site(site);
        match object {
            Ok(object) => {
                if self.apply(site, name, object).await? {
                    failpoint::reached("store/followed");
                    return Ok(true);
                }
                let mut following = state.following.lock();
                following.unreadable.remove(name);
                following.waiting.insert(name.to_owned());
            }
            Err(StoreError::NotFound(_)) => {
                self.check_marker().await?;
                state.following.lock().waiting.remove(name);
            }
            Err(StoreError::Damaged(why)) => {
                let mut following = state.following.lock();
                following.waiting.remove(name);
                if following.unreadable.insert(name.to_owned()) {
                    tracing::warn!(%site, why, "can't read an index object; `holdfast store verify` replaces it from a node that has read it");
                }
            }
            Err(error) => return Err(error),
        }
        Ok(false)
    }

    async fn retry_waiting(&self, site: &SiteId) -> Result<(), StoreError> {
        loop {
            let waiting = self.site(site).following.lock().waiting.clone();
            let (mut applied, mut left, mut left_day) = (0, 0, None);
            for name in waiting {
                // A clock that was ahead has named objects after a later day than their successors.
                if left >= WAITING_TRIED_MAX && (applied == 0 || day_of(&name) == left_day) {
                    continue;
                }
                match self.take(site, &name, self.read_index_object(&name).await).await? {
                    true => applied += 1,
                    false => (left, left_day) = (left + 1, day_of(&name)),
                }
            }
            if applied == 0 || left == 0 {
                return Ok(());
            }
        }
    }
}
