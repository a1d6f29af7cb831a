//! A node reads the whole index of only a few sites at a time. Read side by side, all would be usable only at the very end.

use std::sync::atomic::{AtomicU32, Ordering};

use tokio::sync::{Semaphore, SemaphorePermit};

/// The index objects that a node fetches at once, over all sites that it loads.
const FETCHED_AT_ONCE: u32 = 32;
/// Sites that are loaded together share the disk's syncs.
const SITES_AT_ONCE_MAX: usize = 8;
/// At most one of so many sites is loaded at a time, so the first is usable after that part of the whole time.
const ONE_OF: usize = 20;

pub(crate) struct Loading {
    fetches: Semaphore,
    fetches_of_site: AtomicU32,
}

impl Default for Loading {
    fn default() -> Self {
        Self { fetches: Semaphore::new(FETCHED_AT_ONCE as usize), fetches_of_site: FETCHED_AT_ONCE.into() }
    }
}

impl Loading {
    pub(crate) fn set_site_count(&self, sites: usize) {
        let at_once = (sites / ONE_OF).clamp(1, SITES_AT_ONCE_MAX) as u32;
        self.fetches_of_site.store(FETCHED_AT_ONCE / at_once, Ordering::Relaxed);
    }

    /// Waits for a site's turn, which has one permit for each object that it may fetch at once.
    pub(crate) async fn turn(&self) -> Option<SemaphorePermit<'_>> {
        self.fetches.acquire_many(self.fetches_of_site.load(Ordering::Relaxed)).await.ok()
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    #[test]
    fn a_twentieth_of_the_sites_is_loaded_at_once() {
        let at_once = |sites| {
            let loading = Loading::default();
            loading.set_site_count(sites);
            Vec::from_iter(std::iter::from_fn(|| loading.turn().now_or_never())).len()
        };
        assert_eq!([0, 39, 40, 100, 200, 2000].map(at_once), [1, 1, 2, 5, 8, 8]);
    }
}
