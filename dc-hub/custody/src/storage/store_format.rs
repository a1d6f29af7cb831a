//! Raises the format in the marker of a store that began with plain index objects.

use service::workers::Worker;

use super::{RETRY_INTERVAL, Storage};

/// Uploads don't wait for this, since a store may not let its marker be overwritten.
pub(super) async fn run(storage: &Storage, worker: &Worker) {
    let store = storage.ready().await;
    while let Err(error) = store.bucket().raise_marker(store.keyring().installation()).await {
        worker.postpone(error);
        worker.rest(RETRY_INTERVAL).await;
    }
    worker.rest_until(std::future::pending::<()>()).await;
}
