//! Applies the store's rules to the vault as soon as the control log has a store, and opens it with this node's keys.

use anyhow::{Context, ensure};
use archive::{CacheLimits, VaultChange};
use decide::control::{LogFormat, NodeRole};
use service::workers::Worker;
use store::Store;

use super::{Failure, OpenBucket, Storage, keys};

pub(super) async fn run(storage: &Storage, open_bucket: &OpenBucket, worker: &Worker) {
    let (mut entries, mut reloads) = (storage.log.follow(), storage.config.changes());
    let mut opened_with = None;
    loop {
        let state = storage.log.state();
        if state.store().is_some() && storage.config.now().control.role == NodeRole::Full {
            let is_open = opened_with.as_ref() == state.store();
            let opened = open(storage, open_bucket, is_open).await.map_err(|error| format!("{error:#}"));
            opened_with = state.store().cloned().filter(|_| opened.is_ok());
            let is_news =
                Failure::note(&mut storage.shared.unopened.lock(), opened.clone(), wire::clock::wall());
            if let Some(why) = opened.err().filter(|_| is_news) {
                tracing::warn!(why, "can't use the object store yet: sites keep their footage");
            }
        }
        // A file that the configuration names may appear.
        if let Some(failure) = &*storage.shared.unopened.lock() {
            worker.postpone(&failure.why);
        }
        // The keys arrive through the log, so a change also ends the pause after a failure.
        tokio::select! {
            biased;
            () = worker.rest_until(std::future::pending::<()>()) => {}
            _ = entries.latest() => {}
            Ok(()) = reloads.changed() => {}
        }
    }
}

async fn open(storage: &Storage, open_bucket: &OpenBucket, has_keys: bool) -> anyhow::Result<()> {
    storage.apply_rules().await?;
    if !has_keys {
        storage.shared.uploads_due.notify_one();
    }
    let (config, archive) = (storage.config.now(), storage.vault.archive());
    let settings = config
        .store
        .as_ref()
        .context("this node's configuration has no [store]: add it, and restart the node")?;
    archive.set_cache_limits(CacheLimits {
        bytes_max: settings.cache_bytes_max,
        standby_room: settings.standby_room_bytes,
    });
    if has_keys {
        return Ok(());
    }
    // Until then the other members may be ones that this node refuses, and that would take its objects for damaged.
    ensure!(
        storage.log.state().format() >= LogFormat::BASELINE,
        "the control log still has an earlier format: start and update the other nodes"
    );
    let keyring = keys::open_keyring(&storage.log.state(), config.control.node, &storage.identity);
    let keyring =
        keyring.map_err(anyhow::Error::msg)?.context("this node doesn't have the store's key yet")?;
    let generation = keyring.generation();
    match storage.store() {
        Some(store) => store.set_keyring(keyring),
        None => {
            let store = Store::new(open_bucket(settings)?, keyring, archive.clone(), config.hub.name.clone());
            store.set_upload_memory(settings.upload_memory(cluster::config::usable_memory_bytes()));
            store.set_site_count(storage.log.state().sites().len());
            super::protection::limit_locks(&store, storage.log.clone());
            tracing::info!(
                store = store.bucket().url(),
                "footage is acknowledged once it is in the object store"
            );
            storage.shared.store.send_replace(Some(store));
        }
    }
    storage.shared.generation.send_if_modified(|known| std::mem::replace(known, generation) != generation);
    Ok(())
}

impl Storage {
    pub(super) async fn apply_rules(&self) -> anyhow::Result<()> {
        if !self.vault.archive().has_store() {
            self.vault.archive().submit(VaultChange::BeginStore).await?;
        }
        Ok(())
    }
}
