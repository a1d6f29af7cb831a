//! How the hub keeps footage, as far as this node can tell.
//!
//! Four things say that there is a store, and each comes at its own time: this node's file names one, the control log has one,
//! the vault follows its rules, and this node has opened it. Only here are they compared.

use std::time::Duration;

use cluster::relay::NodeReach;
use decide::moves::{IndexState, ReadSites};
use store::Followed;
use wire::{SiteId, UnixMicros};

use super::Storage;

/// An index is up to date until it has missed two listings, and for this long after.
const LISTING_TIME_MAX: Duration = Duration::from_secs(60);

/// A hub never goes back from [`Self::InStore`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Keeping {
    /// Each node acknowledges what is on its own disks.
    #[default]
    OnNodes,
    /// The same, although this node's file names a store: `holdfast store init` hasn't run.
    AwaitingInit,
    /// Whatever this node's file says.
    InStore(StoreAccess, IndexState),
}

/// How far this node has come with the hub's store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StoreAccess {
    /// Its vault doesn't follow the store's rules: for a moment at a full node, and for good at a witness.
    Unprepared,
    /// It acknowledges only what is stored, but lacks the key or `[store]`.
    Closed,
    /// The store itself may be away.
    Open,
}

impl Keeping {
    pub fn has_store(self) -> bool {
        matches!(self, Self::InStore(..))
    }

    /// Whether this node acknowledges only what is stored, and uses its disks as a cache.
    pub fn follows_store_rules(self) -> bool {
        matches!(self, Self::InStore(StoreAccess::Closed | StoreAccess::Open, _))
    }

    pub fn is_store_open(self) -> bool {
        matches!(self, Self::InStore(StoreAccess::Open, _))
    }

    pub fn index(self) -> IndexState {
        match self {
            Self::InStore(_, index) => index,
            Self::OnNodes | Self::AwaitingInit => IndexState::NotLoaded,
        }
    }

    /// Whether the store may have footage, and cameras, of which this node has never heard. An answer from its archive has to
    /// say so.
    pub fn lacks_index(self) -> bool {
        matches!(self, Self::InStore(_, IndexState::NotLoaded))
    }
}

impl Storage {
    /// With the index of all sites.
    pub fn keeping(&self) -> Keeping {
        self.keeping_with(|| {
            let listed = self.shared.index.lock().at;
            listed.map_or(IndexState::NotLoaded, |at| self.index_listed_at(at))
        })
    }

    /// With the index of one site, which is up to date only if no index object is missing or damaged. May read the disk.
    pub fn keeping_of(&self, site: &SiteId) -> Keeping {
        self.keeping_with(|| {
            // A node that had every index knows what the store has of a site that is new to the hub, too.
            let has_had_all = self.shared.index.lock().at.is_some();
            if !has_had_all && !self.vault.archive().listed(site).is_ok_and(|listed| listed.is_some()) {
                return IndexState::NotLoaded;
            }
            // The store remembers each name that it is asked about.
            let store = self.store().filter(|_| self.log.state().site(site).is_some());
            let whole = store.filter(|store| store.followed(site) == Followed::default());
            let listed = whole.and_then(|store| store.indexed_at(site));
            listed.map_or(IndexState::Stale, |at| self.index_listed_at(at))
        })
    }

    /// The sites whose index this node has. `None` unless the store is open. May read the disk.
    pub fn read_sites(&self) -> Option<ReadSites> {
        self.store()?;
        let state = self.log.state();
        let indexes = state.sites().keys().map(|site| (site.clone(), self.keeping_of(site).index()));
        Some(indexes.filter(|(_, index)| *index != IndexState::NotLoaded).collect())
    }

    /// If this node has reason to think that the store has more of a site than its index: the time at which that footage may begin.
    /// May read the disk.
    pub fn unlisted_since(&self, site: &SiteId) -> Option<UnixMicros> {
        let state = self.log.state();
        let listed = state.site(site).and(self.store())?.indexed_at(site)?;
        let has_missed = self.shared.index.lock().missed.get(site).is_some_and(|at| *at >= listed);
        // A node announces its uploads only to those that it reaches.
        let was_away = |node| {
            self.relay.reach(node) == NodeReach::Up
                && self.relay.lost_at(node, wire::clock::wall().since(listed)).is_some()
        };
        let is_behind = has_missed
            || self.keeping_of(site).index() == IndexState::Stale
            || state.full_voters().any(was_away);
        is_behind.then(|| listed - self.upload_every() - LISTING_TIME_MAX)
    }

    fn keeping_with(&self, index: impl FnOnce() -> IndexState) -> Keeping {
        let access = if self.shared.store.borrow().is_some() {
            StoreAccess::Open
        } else if self.vault.archive().has_store() {
            // Also if this node's control log is new, and hasn't caught up.
            StoreAccess::Closed
        } else if self.log.state().store().is_some() {
            StoreAccess::Unprepared
        } else if self.config.now().store.is_some() {
            return Keeping::AwaitingInit;
        } else {
            return Keeping::OnNodes;
        };
        Keeping::InStore(access, index())
    }

    fn index_listed_at(&self, at: UnixMicros) -> IndexState {
        let is_recent = wire::clock::wall().since(at) <= 2 * self.upload_every() + LISTING_TIME_MAX;
        if is_recent && self.failure().is_none() { IndexState::UpToDate } else { IndexState::Stale }
    }
}
