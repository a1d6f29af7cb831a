//! Reads the store's clock for a hub of one node, from the time that the store gives a new object.

use std::time::Duration;

use cluster::time::NodeClock;
use store::{Bucket, StoreError};
use wire::UnixMicros;

use super::{RETRY_INTERVAL, Storage};

const FOLDER: &str = "clock";
const PROBE: &str = "clock/probe";
const EVERY: Duration = Duration::from_secs(6 * 3600);

pub async fn compare(storage: Storage, clock: NodeClock) {
    let store = storage.ready().await;
    loop {
        // A store that fails is reported elsewhere.
        let read = if clock.is_alone() { Some(read(store.bucket()).await) } else { None };
        if let Some(Ok(Some(time))) = read {
            clock.note_store(time);
        }
        tokio::time::sleep(if matches!(read, Some(Err(_))) { 6 * RETRY_INTERVAL } else { EVERY }).await;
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
