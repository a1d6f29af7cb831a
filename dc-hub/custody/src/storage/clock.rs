//! Reads the store's clock for a hub of one node, from the time that the store gives a new object.

use std::time::Duration;

use cluster::NodeContext;
use cluster::time::NodeClock;
use service::workers::Worker;
use store::{Bucket, StoreError};
use wire::UnixMicros;

use super::{RETRY_INTERVAL, Storage};

pub(super) const FOLDER: &str = "clock";
const PROBE: &str = "clock/probe";
const EVERY: Duration = Duration::from_secs(6 * 3600);

pub fn start(node: &NodeContext, storage: &Storage, clock: &NodeClock) {
    node.workers.keep_running(
        "clock of the object store",
        (storage.clone(), clock.clone()),
        |(storage, clock), worker| Box::pin(compare(storage, clock, worker)),
    );
}

async fn compare(storage: &Storage, clock: &NodeClock, worker: &Worker) {
    let store = storage.ready().await;
    loop {
        // A store that fails is reported elsewhere.
        let read = if clock.is_alone() { Some(read(store.bucket()).await) } else { None };
        if let Some(Ok(Some(time))) = read {
            clock.note_store(time);
        }
        worker.rest(if matches!(read, Some(Err(_))) { 6 * RETRY_INTERVAL } else { EVERY }).await;
    }
}

async fn read(bucket: &Bucket) -> Result<Option<UnixMicros>, StoreError> {
    bucket.put_probe(PROBE, "\n".into()).await?;
    // The next requests may have to wait for a store that throttles.
    let written = wire::clock::now();
    let listed = bucket.list(FOLDER, None).await?;
    bucket.delete(PROBE).await?;
    Ok(listed
        .iter()
        .find(|object| object.name == PROBE)
        .map(|probe| probe.modified + wire::clock::since(written)))
}
