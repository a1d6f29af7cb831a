//! Reads the vaults of stopped nodes. What a node has no file of comes from the store, which the recovery key opens.

use archive::VaultArchive;
use store::{Bucket, Keyring, Store, StoreSettings};
use tokio::runtime::Handle;

use super::{Daemon, TestStore};

/// For a store that is a directory.
pub struct StoreReader {
    bucket: Bucket,
    keyring: Keyring,
    runtime: Handle,
}

impl StoreReader {
    pub fn new(store: &TestStore, runtime: &Handle) -> anyhow::Result<Self> {
        let (bucket, mut keys) = runtime.block_on(async {
            let bucket = Bucket::open(&StoreSettings::directory(&store.directory()))?;
            let keys = bucket.unmarked().list(store::key_object::FOLDER, None).await?;
            anyhow::Ok((bucket, keys))
        })?;
        keys.sort_by_key(|object| object.modified);
        let keyring = store.open_keys(keys.into_iter().map(|object| object.name))?;
        Ok(Self { bucket, keyring, runtime: runtime.clone() })
    }

    /// The archive reads from the store as long as the result lives.
    pub fn open_vault(&self, node: &Daemon) -> anyhow::Result<Store> {
        let (archive, _inside) = (VaultArchive::open(&node.store)?, self.runtime.enter());
        Ok(Store::new(self.bucket.clone(), self.keyring.clone(), archive, node.name.clone()))
    }
}
