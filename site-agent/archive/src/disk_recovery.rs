//! Restarts a daemon after its disk has failed. As soon as the disk works again, the process ends with an
//! error, so that its supervisor restarts it. Only a restart may use the disk again, because it checks what
//! is on it.
//!
//! Until then the daemon keeps running: it stays connected to cameras, and still sends their footage to the
//! hub.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use service::workers::{Worker, Workers};

use crate::store::disks::probe::{PIECE, probe};
use crate::store::{Archive, DiskSpace, SpaceReservation};

/// How often to check.
const LOOK: Duration = Duration::from_secs(2);

/// A part of the program that stops permanently when its disk fails.
pub struct WatchedComponent {
    /// Has it stopped?
    failed: Box<dyn Fn() -> bool + Send + Sync>,
    /// Would it work after a restart? Accesses the disk and may block.
    works: Arc<dyn Fn() -> bool + Send + Sync>,
}

impl WatchedComponent {
    /// An archive. `failed` reports other failures on its disk.
    pub fn archive(archive: Archive, failed: impl Fn() -> bool + Send + Sync + 'static) -> Self {
        let works = move || {
            archive.disk_space().admits(PIECE.len() as u64, SpaceReservation::Media)
                && probe(archive.dir()).is_ok()
        };
        Self { failed: Box::new(failed), works: Arc::new(works) }
    }

    /// Data in a folder that needs this many free bytes.
    pub fn folder(dir: &Path, bytes: u64, failed: impl Fn() -> bool + Send + Sync + 'static) -> Self {
        let dir = dir.to_owned();
        let works = move || {
            let room = DiskSpace::new(&dir);
            room.free_bytes().is_ok_and(|free| free >= bytes)
                && room.inodes().is_none_or(|inodes| inodes.free >= inodes.low_mark())
                && probe(&dir).is_ok()
        };
        Self { failed: Box::new(failed), works: Arc::new(works) }
    }
}

/// Restarts the daemon when some of these parts have failed and all their disks work again.
pub fn watch(parts: Vec<WatchedComponent>, workers: &Workers) {
    workers.keep_running("disk recovery", (parts, workers.clone()), |(parts, workers), worker| {
        Box::pin(async move {
            work_again(parts, worker).await;
            workers.restart_daemon("a failed disk works again");
        })
    });
}

/// Returns once some parts have failed and all their disks work again.
async fn work_again(parts: &[WatchedComponent], worker: &Worker) {
    loop {
        let failed: Vec<_> =
            parts.iter().filter(|part| (part.failed)()).map(|part| part.works.clone()).collect();
        // A disk that hangs is waited for, since a restart would be no use before.
        if !failed.is_empty() && worker.blocking(move || failed.iter().all(|works| works())).await {
            return;
        }
        worker.rest(LOOK).await;
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicBool, Ordering};

    use tokio_util::sync::CancellationToken;

    use super::*;

    #[tokio::test]
    async fn a_failed_daemon_exits_once_the_disk_works() {
        let dir = tempfile::tempdir().unwrap();
        let archive = Archive::open(dir.path()).unwrap();
        let (failed, stop) = (Arc::new(AtomicBool::new(false)), CancellationToken::new());
        let failed_flag = failed.clone();
        let workers = Workers::new(stop.clone());
        watch(
            vec![WatchedComponent::archive(archive, move || failed_flag.load(Ordering::Relaxed))],
            &workers,
        );
        assert!(workers.outcome().is_ok() && !stop.is_cancelled(), "nothing is wrong");
        failed.store(true, Ordering::Relaxed);
        stop.cancelled().await;
        assert!(workers.is_restart_due() && workers.outcome().is_err());
    }

    #[tokio::test]
    async fn the_daemon_does_not_restart_while_a_failed_disk_is_still_broken() {
        let dir = tempfile::tempdir().unwrap();
        let stop = CancellationToken::new();
        let looks = Arc::new(tokio::sync::Notify::new());
        let looked = looks.clone();
        let broken = move || {
            looked.notify_one();
            true
        };
        let parts = vec![
            WatchedComponent::folder(dir.path(), 1, || true),
            WatchedComponent::folder(dir.path(), u64::MAX, broken),
        ];
        let workers = Workers::new(stop.clone());
        watch(parts, &workers);
        for _ in 0..2 {
            looks.notified().await; // the second look comes after the first has led to nothing
        }
        assert!(!stop.is_cancelled() && !workers.is_restart_due());
        stop.cancel();
    }

    #[test]
    fn probing_a_missing_disk_fails() {
        assert!(probe(Path::new("/nonexistent")).is_err());
    }
}
