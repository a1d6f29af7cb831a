//! Limits how much of the vault one site can use.
//!
//! When a site exceeds its quota, nothing more of it is stored until retention has deleted some of its
//! footage or an operator raises the quota. Stored footage is never deleted to make room. The site stays
//! connected and keeps what it can't send; other sites are not affected.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use wire::SiteId;

const GB: f64 = 1e9;

/// The kind of data that a site wants to store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IncomingDataKind {
    Media,
    /// Ledger entries. They are small and tell what the site has, so they are accepted a little longer.
    Entries,
}

/// Used and free space.
#[derive(Clone, Copy, Debug, Default)]
pub struct SpaceUsage {
    /// Bytes that the site uses.
    pub site: u64,
    /// Bytes that all sites use.
    pub all: u64,
    pub sites: u64,
    /// Bytes free on the vault's disks.
    pub free: u64,
}

/// Why no data of this kind may be stored for a site now, if so.
///
/// Without a quota a site may use all free space except the last 2 %. Those are reserved for sites that use
/// no more than the average, so that a single site can't stop the others by filling the disk.
pub fn rejection_reason(
    quota: Option<u64>,
    space: &SpaceUsage,
    incoming: IncomingDataKind,
) -> Option<String> {
    let gb = |bytes: u64| bytes as f64 / GB;
    if let Some(quota) = quota {
        let allowed = match incoming {
            IncomingDataKind::Media => quota,
            IncomingDataKind::Entries => quota.saturating_add(quota / 16),
        };
        return (space.site >= allowed).then(|| {
            let (used, quota) = (gb(space.site), gb(quota));
            format!("it uses {used:.1} GB of the vault, limits.vault_gb_per_site_max is {quota:.1}")
        });
    }
    let reserve = space.all.saturating_add(space.free) / 50;
    let kept_free = match incoming {
        IncomingDataKind::Media => reserve,
        IncomingDataKind::Entries => reserve / 2,
    };
    let average = space.all / space.sites.max(1);
    (space.free < kept_free && space.site > average).then(|| {
        let (used, free) = (gb(space.site), gb(space.free));
        format!(
            "it uses {used:.1} GB of the vault, more than the average site, and only {free:.1} GB are free: make room, or set limits.vault_gb_per_site_max"
        )
    })
}

/// Bytes of each site in files that aren't in the archive yet.
#[derive(Debug, Default)]
pub(crate) struct IncomingBytes(Mutex<BTreeMap<SiteId, u64>>);

impl IncomingBytes {
    pub(crate) fn of(&self, site: &SiteId) -> u64 {
        self.0.lock().get(site).copied().unwrap_or(0)
    }

    pub(crate) fn total(&self) -> u64 {
        self.0.lock().values().sum()
    }

    pub(crate) fn add(&self, site: &SiteId, bytes: u64) {
        *self.0.lock().entry(site.clone()).or_default() += bytes;
    }

    pub(crate) fn remove(&self, site: &SiteId, bytes: u64) {
        if let Some(counted) = self.0.lock().get_mut(site) {
            *counted = counted.saturating_sub(bytes);
        }
    }
}

/// Sites that are over their quota.
#[derive(Debug, Default)]
pub struct SitesOverQuota(Mutex<BTreeMap<SiteId, String>>);

impl SitesOverQuota {
    /// Updates the state of a site and logs changes.
    pub fn update(&self, site: &SiteId, why: Option<String>) {
        let mut refused = self.0.lock();
        match why {
            Some(why) => {
                if !refused.contains_key(site) {
                    tracing::error!(
                        %site, why,
                        "site over quota: the hub has stopped accepting its footage. New footage is kept \
                         only at the site, until the site's retention policy deletes it"
                    );
                }
                refused.insert(site.clone(), why);
            }
            None => {
                if refused.remove(site).is_some() {
                    tracing::info!(%site, "site within its quota again: storing its footage");
                }
            }
        }
    }

    /// The reason for each site.
    pub fn snapshot(&self) -> BTreeMap<SiteId, String> {
        self.0.lock().clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_quota_rejects_media_before_it_rejects_entries() {
        let at = |site| SpaceUsage { site, all: 1000, sites: 2, free: 1_000_000 };
        let refuses = |site, incoming| rejection_reason(Some(160), &at(site), incoming).is_some();
        assert!(!refuses(159, IncomingDataKind::Media) && refuses(160, IncomingDataKind::Media));
        assert!(!refuses(169, IncomingDataKind::Entries) && refuses(170, IncomingDataKind::Entries));
    }

    #[test]
    fn without_a_quota_the_last_free_space_is_reserved_for_small_sites() {
        let space = |site, free| SpaceUsage { site, all: 10_000, sites: 4, free };
        let refuses =
            |site, free| rejection_reason(None, &space(site, free), IncomingDataKind::Media).is_some();
        assert!(!refuses(9_000, 1000), "there is room");
        assert!(refuses(9_000, 100) && !refuses(400, 100));
        let alone = SpaceUsage { site: 10_000, all: 10_000, sites: 1, free: 0 };
        assert!(
            rejection_reason(None, &alone, IncomingDataKind::Media).is_none(),
            "there is nobody to leave room for"
        );
    }
}
