//! Switches a hub to compressed index objects, which releases up to 0.5.0 would call damaged.
//!
//! The format of the control log keeps such nodes out of the hub. After that, the format of the store's marker keeps them from
//! rebuilding one, and tells every node to compress.

use control_log::ControlLog;
use decide::control::storage::StorageCommand;
use decide::control::{ControlCommand, LogFormat};
use service::workers::Worker;
use store::{Bucket, IndexEncoding};

use super::{RETRY_INTERVAL, Storage};

const FORMAT: LogFormat = LogFormat::COMPRESSED_OBJECTS;

/// It never ends, since a marker that is written anew has the first format again.
pub(super) async fn run(storage: &Storage, worker: &Worker) {
    let (store, log) = (storage.ready().await, &storage.log);
    loop {
        let is_store_raised = store.index_encoding() == IndexEncoding::Compressed;
        let is_log_raised = log.state().format() >= FORMAT;
        // A single node that uses nothing new can go back to the release before.
        let is_wanted = is_store_raised || is_log_raised || log.members().borrow().len() > 1;
        if is_wanted
            && !(is_store_raised && is_log_raised)
            && let Err(error) = begin(log, store.bucket(), store.keyring().installation()).await
        {
            worker.postpone(error);
        }
        worker.rest(storage.upload_every().min(RETRY_INTERVAL)).await;
    }
}

/// Raises both formats. It does nothing while a member runs an earlier release.
pub(super) async fn begin(log: &ControlLog, bucket: &Bucket, installation: &str) -> anyhow::Result<()> {
    if log.state().format() < FORMAT {
        if !log.do_all_members_read(FORMAT) {
            return Ok(());
        }
        log.propose(ControlCommand::Storage(StorageCommand::BeginCompression)).await?;
    }
    Ok(bucket.raise_marker(installation).await?)
}
