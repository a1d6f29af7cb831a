//! Still pictures that were made lately.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use wire::{SiteId, StreamId, UnixMicros};

/// Pictures that are kept, and their size.
const CACHED_MAX: usize = 500;
const CACHED_BYTES_MAX: usize = 32 << 20;
/// So that no picture outlives its footage for long, even in memory.
const CACHED_FOR: Duration = Duration::from_secs(3600);

/// Which picture of which camera.
pub type PictureKey = (SiteId, StreamId, UnixMicros, u32);

/// Pictures that were made lately.
#[derive(Default)]
pub struct PictureCache {
    cache: Arc<Mutex<Cache>>,
}

#[derive(Default)]
struct Cache {
    pictures: BTreeMap<PictureKey, (u64, Bytes)>,
    bytes: usize,
    used: u64,
}

impl PictureCache {
    pub fn cached(&self, key: &PictureKey) -> Option<Bytes> {
        let mut cache = self.cache.lock();
        cache.used += 1;
        let used = cache.used;
        let (last, picture) = cache.pictures.get_mut(key)?;
        *last = used;
        Some(picture.clone())
    }

    /// Needs a runtime, in which the cache is emptied later.
    pub fn keep(&self, key: PictureKey, picture: Bytes) {
        let mut cache = self.cache.lock();
        if cache.pictures.is_empty() {
            let later = Arc::downgrade(&self.cache);
            tokio::spawn(async move {
                tokio::time::sleep(CACHED_FOR).await;
                if let Some(cache) = later.upgrade() {
                    *cache.lock() = Cache::default();
                }
            });
        }
        cache.used += 1;
        cache.bytes += picture.len();
        let used = cache.used;
        if let Some((_, before)) = cache.pictures.insert(key, (used, picture)) {
            cache.bytes -= before.len();
        }
        while cache.pictures.len() > CACHED_MAX || cache.bytes > CACHED_BYTES_MAX {
            let oldest = cache.pictures.iter().min_by_key(|(_, (used, _))| *used).map(|(key, _)| key.clone());
            let Some((_, gone)) = oldest.and_then(|oldest| cache.pictures.remove(&oldest)) else { return };
            cache.bytes -= gone.len();
        }
    }
}
