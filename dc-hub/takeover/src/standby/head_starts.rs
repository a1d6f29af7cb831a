//! What the head starts of all sites on this node share: memory, counters, and the cameras that one has disturbed.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use decide::CameraId;
use parking_lot::Mutex;
use recorder::recording::virtual_server::HeadStartMemory;
use serde::{Deserialize, Serialize};
use service::metrics::Encoder;
use service::state_file::{StateFile, VersionedState};

const FILE: &str = "disturbed-cameras";
/// 3 s of 170 cameras with 4 Mbit/s.
const MEMORY_BYTES: usize = 256 << 20;
/// Sites choose the names of their cameras. Further ones are only logged.
const DISTURBED_MAX: usize = 10_000;

#[derive(Clone, Default, Serialize, Deserialize)]
struct Disturbed {
    cameras: BTreeSet<CameraId>,
}

impl VersionedState for Disturbed {}

pub struct HeadStarts {
    pub(super) memory: HeadStartMemory,
    /// Locked while it is written.
    file: Mutex<StateFile<Disturbed>>,
    disturbed: Mutex<Disturbed>,
    begun: AtomicU64,
    dropped: AtomicU64,
    dropped_bytes: AtomicU64,
}

impl HeadStarts {
    pub fn open(vault: &Path) -> Arc<Self> {
        let file = StateFile::new(vault.join(FILE));
        let disturbed = file.load_or_set_aside("cameras that a head start has disturbed may get another");
        Arc::new(Self {
            memory: HeadStartMemory::new(MEMORY_BYTES),
            file: Mutex::new(file),
            disturbed: Mutex::new(disturbed.unwrap_or_default()),
            begun: AtomicU64::default(),
            dropped: AtomicU64::default(),
            dropped_bytes: AtomicU64::default(),
        })
    }

    pub(super) fn was_disturbed(&self, camera: &CameraId) -> bool {
        self.disturbed.lock().cameras.contains(camera)
    }

    /// Saves in the background.
    pub(super) fn note_disturbed(self: &Arc<Self>, camera: CameraId) {
        tracing::warn!(%camera, "the site lost the camera when the standby opened it; it gets no head start any more");
        let mut disturbed = self.disturbed.lock();
        if disturbed.cameras.len() >= DISTURBED_MAX || !disturbed.cameras.insert(camera) {
            return;
        }
        let shared = self.clone();
        tokio::task::spawn_blocking(move || {
            let file = shared.file.lock();
            let disturbed = shared.disturbed.lock().clone();
            if let Err(error) = file.save(&disturbed) {
                tracing::error!(%error, "can't save which cameras a head start has disturbed");
            }
        });
    }

    pub(super) fn count_begun(&self) {
        self.begun.fetch_add(1, Ordering::Relaxed);
    }

    pub(super) fn count_dropped(&self, bytes: u64) {
        self.dropped.fetch_add(1, Ordering::Relaxed);
        self.dropped_bytes.fetch_add(bytes, Ordering::Relaxed);
    }

    pub fn encode_metrics(&self, metrics: &mut Encoder) {
        metrics
            .counter(
                "holdfast_head_starts",
                "Times that a standby opened a site's cameras before the quorum had decided.",
            )
            .value(self.begun.load(Ordering::Relaxed));
        metrics
            .counter("holdfast_false_starts", "Head starts whose frames were dropped.")
            .value(self.dropped.load(Ordering::Relaxed));
        metrics
            .counter("holdfast_false_start_bytes", "Bytes of the frames that head starts have dropped.")
            .value(self.dropped_bytes.load(Ordering::Relaxed));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_disturbed_camera_is_remembered_after_a_restart() {
        let (vault, camera) = (tempfile::tempdir().unwrap(), CameraId::new("shop-1/till-1").unwrap());
        let runtime = tokio::runtime::Builder::new_current_thread().max_blocking_threads(1).build().unwrap();
        runtime.block_on(async {
            HeadStarts::open(vault.path()).note_disturbed(camera.clone());
            tokio::task::spawn_blocking(|| ()).await.unwrap();
        });
        let again = HeadStarts::open(vault.path());
        assert!(again.was_disturbed(&camera) && !again.was_disturbed(&CameraId::new("shop-1/door").unwrap()));
    }
}
