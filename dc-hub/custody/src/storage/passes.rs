//! For jobs that pass over the store now and then, and remember across restarts when they did.

use std::time::Duration;

use service::state_file::{StateFile, VersionedState};
use store::Store;
use wire::UnixMicros;

/// Also if the clock has been set back by that much.
pub(super) fn is_older(at: UnixMicros, age: Duration, now: UnixMicros) -> bool {
    now.since(at).max(at.since(now)) >= age
}

/// A file in the vault's folder. Without it, the passes are only repeated.
pub(super) struct PassNotes<T> {
    file: StateFile<T>,
    saved: T,
    if_lost: &'static str,
}

impl<T: VersionedState + Clone + Default + PartialEq + Send + 'static> PassNotes<T> {
    pub(super) fn open(store: &Store, name: &str, if_lost: &'static str) -> Self {
        let file = StateFile::new(store.archive().dir().join(name));
        Self { saved: file.load_or_set_aside(if_lost).unwrap_or_default(), file, if_lost }
    }

    pub(super) fn saved(&self) -> &T {
        &self.saved
    }

    pub(super) async fn save_if_changed(&mut self, notes: T) {
        if notes == self.saved {
            return;
        }
        self.saved = notes.clone();
        let file = StateFile::new(self.file.path());
        if let Ok(Err(error)) = tokio::task::spawn_blocking(move || file.save(&notes)).await {
            tracing::warn!(%error, "can't write {}: after a restart {}", self.file.path().display(), self.if_lost);
        }
    }
}
