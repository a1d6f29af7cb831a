//! The newest signed camera list of each site.
//!
//! It is kept on disk, because gateways need it, and this node needs its key, just when the recorder can't be reached.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use std::{fs, io};

use anyhow::Context;
use parking_lot::Mutex;
use prost::Message;
use service::workers::Worker;
use tokio::sync::Notify;
use wire::durable;
use wire::gateway::{CameraListError, RecorderPublicKey};
use wire::text::format_error_chain;
use wire::{SiteId, UnixMicros, proto};

use crate::gateways::Gateways;

/// However many lists a site sends, its file is written once in this time.
const SAVE_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub struct StoredCameraList {
    pub signed: proto::SignedCameraList,
    pub key: RecorderPublicKey,
    number: u64,
    /// When the certificate of the machine that sent it was issued. The key is only as trustworthy as that machine.
    pub issued: UnixMicros,
}

/// The content of a site's file.
#[derive(Message)]
struct SavedCameraList {
    #[prost(message, required, tag = "1")]
    signed: proto::SignedCameraList,
    #[prost(int64, tag = "2")]
    issued_us: i64,
}

#[derive(Default)]
pub struct CameraLists {
    gateways: Arc<Gateways>,
    inner: Mutex<Inner>,
    changed: Notify,
}

#[derive(Default)]
struct Inner {
    lists: BTreeMap<SiteId, Arc<StoredCameraList>>,
    unsaved: BTreeSet<SiteId>,
}

impl CameraLists {
    /// Unreadable files are skipped: a site sends its list again at each connection.
    pub fn load(dir: &Path, gateways: Arc<Gateways>) -> Self {
        let lists = Self { gateways, ..Self::default() };
        for file in fs::read_dir(dir).into_iter().flatten().flatten() {
            let Ok(site) = SiteId::new(&*file.file_name().to_string_lossy()) else { continue };
            if let Err(error) = lists.load_file(&site, &file.path()) {
                tracing::warn!(
                    %site, error = format_error_chain(&*error),
                    "can't load the site's stored camera list; ignoring it"
                );
            }
        }
        lists.inner.lock().unsaved.clear();
        lists
    }

    fn load_file(&self, site: &SiteId, file: &Path) -> anyhow::Result<()> {
        let bytes = fs::read(file).with_context(|| format!("read {}", file.display()))?;
        let saved = SavedCameraList::decode(&bytes[..])?;
        Ok(self.accept(site, UnixMicros(saved.issued_us), saved.signed)?)
    }

    pub fn get(&self, site: &SiteId) -> Option<Arc<StoredCameraList>> {
        self.inner.lock().lists.get(site).cloned()
    }

    /// Takes a list from the site's own machine and passes it on to the gateways, unless a newer one is known.
    pub fn accept(
        &self,
        site: &SiteId,
        issued: UnixMicros,
        signed: proto::SignedCameraList,
    ) -> Result<(), CameraListError> {
        let verified = signed.verify_self_signed(site)?;
        let new =
            Arc::new(StoredCameraList { signed, key: verified.key, number: verified.list.number, issued });
        let mut inner = self.inner.lock();
        if inner.lists.get(site).is_none_or(|known| new.replaces(known)) {
            self.gateways.set_camera_list(site, new.signed.clone(), verified);
            inner.lists.insert(site.clone(), new);
            inner.unsaved.insert(site.clone());
            self.changed.notify_one();
        }
        Ok(())
    }

    /// Writes new lists to `dir`. Never returns.
    pub async fn run_save_loop(self: Arc<Self>, dir: PathBuf, worker: &Worker) {
        loop {
            worker.rest_until(self.changed.notified()).await;
            let (lists, folder) = (self.clone(), dir.clone());
            if let Ok(Err(error)) = tokio::task::spawn_blocking(move || lists.save(&folder)).await {
                worker.retry(format!("can't write to {}: {error}", dir.display()));
            }
            tokio::time::sleep(SAVE_INTERVAL).await;
        }
    }

    fn save(&self, dir: &Path) -> io::Result<()> {
        fs::create_dir_all(dir)?;
        let mut unsaved = std::mem::take(&mut self.inner.lock().unsaved);
        while let Some(site) = unsaved.pop_first() {
            let Some(stored) = self.get(&site) else { continue };
            let saved = SavedCameraList { signed: stored.signed.clone(), issued_us: stored.issued.0 };
            if let Err(error) = durable::replace_private(&dir.join(site.as_str()), &saved.encode_to_vec()) {
                self.inner.lock().unsaved.extend(unsaved.into_iter().chain([site]));
                return Err(error);
            }
        }
        Ok(())
    }
}

impl StoredCameraList {
    /// Lists may overtake each other, since a site has several connections.
    fn replaces(&self, known: &Self) -> bool {
        match self.key == known.key {
            _ if self.issued != known.issued => self.issued > known.issued,
            true => self.number > known.number,
            false => known.signed.successions.iter().all(|succession| succession.previous != self.signed.key),
        }
    }
}

#[cfg(test)]
mod tests {
    use wire::gateway::{CameraList, RecorderKey};

    use super::*;

    #[test]
    fn the_newest_list_of_the_newest_machine_survives_a_restart() {
        let (site, lists) = (SiteId::new("shop-1").unwrap(), CameraLists::default());
        let [first, rotated, replacement] = [1, 2, 3].map(|seed| RecorderKey::from_seed(&[seed; 32]));
        let kept = |issued, number, key, successions: &[_]| {
            let signed = CameraList { number, ..CameraList::default() }.sign(&site, key, successions);
            lists.accept(&site, UnixMicros(issued), signed.clone()).unwrap();
            lists.get(&site).unwrap().signed == signed
        };
        assert!(kept(1, 5, &first, &[]));
        assert!(!kept(1, 4, &first, &[]));
        assert!(kept(1, 5, &rotated, &[first.sign_succession(&site, &rotated.public())]));
        assert!(!kept(1, 6, &first, &[]), "a key that was rotated away");
        assert!(kept(2, 1, &replacement, &[]));
        assert!(!kept(1, 9, &rotated, &[]), "a machine that was replaced");

        let dir = tempfile::tempdir().unwrap();
        lists.save(dir.path()).unwrap();
        let loaded = CameraLists::load(dir.path(), Arc::default()).get(&site).unwrap();
        assert_eq!((loaded.key, loaded.issued), (replacement.public(), UnixMicros(2)));
        assert!(lists.accept(&SiteId::new("shop-2").unwrap(), UnixMicros(2), loaded.signed.clone()).is_err());
    }
}
