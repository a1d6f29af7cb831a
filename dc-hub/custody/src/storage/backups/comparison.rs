//! Notices that the control log has gone back, by a backup in the store that has an entry which the log lacks.

use cluster::positions::check_seen;
use control_log::SeenEntry;
use store::{Store, StoreError};

use super::content::Backup;
use crate::storage::Storage;

impl Storage {
    /// Call it before deleting in the store, and before a backup, which would hide the evidence. After one success it does nothing.
    /// If the log lacks an entry, this waits for a majority.
    pub(crate) async fn compare_with_backup(&self, store: &Store) -> Result<(), StoreError> {
        let compare = || async {
            // A folder that isn't mounted lists nothing.
            store.check_marker().await?;
            let generation = self.log.state().generation();
            let mut names = super::list(store.bucket()).await?.into_iter();
            let Some(name) = names.find(|name| name.generation == generation) else { return Ok(()) };
            let (object, keyring) = (store.bucket().get(&name.to_string()).await?, store.keyring());
            let open = move || Backup::open_log(name, &object, &keyring).map(|log| log.state.at());
            match tokio::task::spawn_blocking(open).await {
                Ok(Ok(at)) => {
                    check_seen(&self.log, Vec::from_iter(at.map(|at| SeenEntry { generation, at }))).await
                }
                _ => {
                    tracing::warn!(backup = %name, "can't read the store's newest backup to compare the control log with it")
                }
            }
            Ok::<_, StoreError>(())
        };
        self.shared.compared.get_or_try_init(compare).await.copied()
    }
}
