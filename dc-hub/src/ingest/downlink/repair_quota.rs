//! Limits how much of its own footage a site can fetch without an operator's approval: enough to repair
//! damaged files, but too little to download its history.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use wire::SiteId;

/// The daily limit. The last segment may exceed it.
pub(super) const REPAIR_BYTES_PER_DAY: u64 = 256 << 20;
const DAY: Duration = Duration::from_secs(24 * 3600);

/// The amount that each site has fetched today. Not stored.
#[derive(Debug, Default)]
pub(super) struct RepairQuota(Mutex<BTreeMap<SiteId, DailyUse>>);

#[derive(Debug)]
struct DailyUse {
    began: Instant,
    bytes: u64,
}

impl RepairQuota {
    /// Counts a segment. Returns false if the site has reached its limit.
    pub(super) fn take(&self, now: Instant, site: &SiteId, bytes: u64) -> bool {
        let mut sites = self.0.lock();
        let day = sites.entry(site.clone()).or_insert(DailyUse { began: now, bytes: 0 });
        if now.duration_since(day.began) >= DAY {
            *day = DailyUse { began: now, bytes: 0 };
        }
        let left = day.bytes < REPAIR_BYTES_PER_DAY;
        if left {
            day.bytes += bytes;
        }
        left
    }

    /// A segment that was counted could not be sent.
    pub(super) fn give_back(&self, site: &SiteId, bytes: u64) {
        if let Some(day) = self.0.lock().get_mut(site) {
            day.bytes = day.bytes.saturating_sub(bytes);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_site_has_its_own_daily_repair_quota() {
        let (repairs, began) = (RepairQuota::default(), wire::clock::now());
        let site = |n: u8| SiteId::new(format!("shop-{n}")).unwrap();
        let segment = REPAIR_BYTES_PER_DAY / 4 + 1;
        let had = (0..100).filter(|_| repairs.take(began, &site(1), segment)).count();
        assert_eq!(had, 4);
        repairs.give_back(&site(1), segment);
        assert!(repairs.take(began, &site(1), segment) && !repairs.take(began, &site(1), segment));
        assert!(repairs.take(began, &site(2), segment));
        assert!(!repairs.take(began + DAY - Duration::from_secs(1), &site(1), 1));
        assert!(repairs.take(began + DAY, &site(1), 2 * REPAIR_BYTES_PER_DAY), "one of any size, once a day");
        assert!(!repairs.take(began + DAY, &site(1), 1));
    }
}
