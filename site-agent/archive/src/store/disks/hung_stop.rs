//! Ends a daemon that has to stop while its first disk hangs.
//!
//! Its recorders and its index wait for that disk, so no orderly stop is possible. The archive is then as after a crash,
//! from which the next start recovers.

use std::sync::Arc;
use std::time::Duration;

use service::disk_calls::Wait;
use service::workers::Workers;

use crate::store::{ArchiveError, ArchiveReader, Result};

/// How long a stop waits for a disk that answers nothing. The service manager kills the daemon after 30 s.
const PATIENCE: Duration = Duration::from_secs(20);
const LOOK: Duration = Duration::from_secs(1);

/// It has a thread of its own, since those of the runtime may hang too. Call it within the runtime.
pub fn stop_despite_hung_disk(archive: &ArchiveReader, workers: &Workers) -> Result<()> {
    let (first, shutdown) = (Arc::downgrade(archive.disks().first()), workers.shutdown_token());
    let runtime = tokio::runtime::Handle::current();
    let watch = move || {
        runtime.block_on(shutdown.cancelled());
        let mut stopping_for = Duration::ZERO;
        loop {
            std::thread::sleep(LOOK);
            let Some(disk) = first.upgrade() else { return };
            let Some(calls) = &disk.calls else { return };
            calls.ping(Wait::Brief);
            stopping_for += LOOK;
            if stopping_for.min(calls.unanswered_for()) >= PATIENCE {
                tracing::error!(
                    disk = %disk.dir().display(),
                    "the disk doesn't answer: exiting without waiting for it; the next start recovers the archive"
                );
                exit_at_once();
            }
        }
    };
    let started = std::thread::Builder::new().name("hung-stop".into()).spawn(watch);
    started.map(drop).map_err(ArchiveError::io("start a thread for archive", archive.dir()))
}

/// An ordinary exit runs the destructors of RocksDB, which wait for its threads and so for the disk.
#[allow(unsafe_code)]
fn exit_at_once() -> ! {
    // SAFETY: it takes no pointer and doesn't return.
    unsafe { libc::_exit(1) }
}
