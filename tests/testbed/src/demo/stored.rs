//! Reads the vaults of stopped nodes. What a node has no file of comes from the store, which the recovery key opens.

use anyhow::Context;
use archive::Archive;
use enroll::recovery_key::RecoveryKey;
use store::{Bucket, HubKey, Keyring, Store, StoreSettings};
use testbed::rig::{Daemon, TestStore};
use tokio::runtime::Handle;

pub(super) struct StoreReader {
    bucket: Bucket,
    keyring: Keyring,
    runtime: Handle,
}

impl StoreReader {
    /// `docs/design/store-keys.md` describes the objects in `keys/`.
    pub(super) fn new(store: &TestStore, runtime: &Handle) -> anyhow::Result<Self> {
        let recovery = RecoveryKey::read(&store.recovery_key_file())?.opening_key();
        runtime.block_on(async {
            let bucket = Bucket::open(&StoreSettings::directory(&store.directory()))?;
            let (installation, mut objects) =
                (bucket.installation().await?, bucket.list("keys", None).await?);
            objects.sort_by_key(|object| object.modified);
            let mut keys = Vec::new();
            for name in objects.into_iter().map(|object| object.name) {
                let opened =
                    recovery.open_bytes(&format!("{name} of {installation}"), &bucket.get(&name).await?);
                let opened = opened.with_context(|| format!("the recovery key doesn't open {name}"))?;
                let (id, secret) = opened.split_first_chunk().context("a key has an id")?;
                keys.push(HubKey { id: u64::from_be_bytes(*id), secret: secret.try_into()? });
            }
            let keyring = Keyring::new(installation, keys).context("the store has no key")?;
            Ok(Self { bucket, keyring, runtime: runtime.clone() })
        })
    }

    /// The archive reads from the store as long as the result lives.
    pub(super) fn open_vault(&self, node: &Daemon) -> anyhow::Result<Store> {
        let (archive, _inside) = (Archive::open(&node.store)?, self.runtime.enter());
        Ok(Store::new(self.bucket.clone(), self.keyring.clone(), archive, node.name.clone()))
    }
}
