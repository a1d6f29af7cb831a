//! Decides whether new footage is encrypted, and gets the keys of earlier footage from the hub. See `docs/design/encryption.md`.

mod pinned;

use std::path::Path;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use api::status::{AgentHold, SiteEncryption};
use archive::Archive;
use parking_lot::Mutex;
use provision::messages::{KEYS_MAX, KeyOffer, KeyRequest, PassStamp};
use serde::{Deserialize, Serialize};
use service::secret_memory;
use service::state_file::{StateFile, VersionedState};
use service::workers::{Worker, Workers};
use tokio::sync::watch;
use wire::footage_key::RecoveryFingerprint;
use wire::text::format_error_chain;

use crate::config::RunningConfig;
use pinned::Pinned;

/// In the archive's folder.
const FILE: &str = "encryption";
/// Likewise.
const STAMP_FILE: &str = "pass-stamp";
/// A survey of the keys is followed by a pause of this many times its length.
const SURVEY_PAUSE_FACTOR: u32 = 1000;
const SURVEY_PAUSE_MIN: Duration = Duration::from_secs(2);
const SURVEY_PAUSE_MAX: Duration = Duration::from_secs(1800);

/// It may be on a disk, since it is worthless without the pass.
#[derive(Serialize, Deserialize)]
struct StoredStamp {
    stamp: PassStamp,
}

impl VersionedState for StoredStamp {}

pub struct Encryption {
    archive: Archive,
    config: RunningConfig,
    file: StateFile<Pinned>,
    /// Locked while the archive's encryption changes.
    pinned: Mutex<Option<Pinned>>,
    /// What the hub has last said.
    offer: watch::Sender<KeyOffer>,
    /// The hub's key, as it was last named. Not every offer names one.
    named: Mutex<Option<RecoveryFingerprint>>,
    /// A copy of `pinned` for the status, which must not wait for a disk.
    shown: Mutex<Option<Pinned>>,
    stamp: Mutex<Option<PassStamp>>,
    failure: Mutex<Option<String>>,
    /// Set before the first key is used.
    is_memory_locked: OnceLock<bool>,
}

impl Encryption {
    /// Call it before footage is written. Whatever fails here, the archive takes footage.
    pub fn open(archive: Archive, config: RunningConfig) -> Arc<Self> {
        let file = StateFile::new(archive.dir().join(FILE));
        let pinned =
            file.load_or_set_aside("new footage may be plain until the hub has named the recovery key again");
        let stamp = stamp_file(&archive).load_or_set_aside("a new address may be reported as a problem");
        let encryption = Self {
            archive,
            config,
            file,
            shown: Mutex::new(pinned.clone()),
            pinned: Mutex::new(pinned),
            offer: watch::Sender::default(),
            named: Mutex::default(),
            stamp: Mutex::new(stamp.map(|stored| stored.stamp)),
            failure: Mutex::default(),
            is_memory_locked: OnceLock::new(),
        };
        encryption.settle();
        Arc::new(encryption)
    }

    pub(crate) fn start(self: &Arc<Self>, workers: &Workers) {
        workers.keep_running("encryption", self.clone(), |encryption, worker| {
            Box::pin(encryption.clone().follow(worker))
        });
    }

    fn is_wanted(&self) -> bool {
        self.config
            .now()
            .archive
            .encrypt
            .unwrap_or_else(|| self.archive.has_encrypted() || self.offer.borrow().is_expected)
    }

    fn is_concerned(&self) -> bool {
        self.is_wanted() || self.archive.has_encrypted() || self.offer.borrow().is_expected
    }

    /// The version before an update may come back, and can't open an encrypted archive.
    fn waits_for_trial(&self) -> bool {
        service::trial::is_running() && !self.archive.has_encrypted()
    }

    fn recall_keys(&self) {
        self.is_memory_locked.get_or_init(|| {
            secret_memory::forbid_core_dumps();
            let locked = secret_memory::lock_all().inspect_err(|error| {
                tracing::info!(%error, "can't lock the agent's memory, which needs LimitMEMLOCK=infinity");
            });
            let folders = std::env::var("RUNTIME_DIRECTORY").unwrap_or_default();
            let folder = folders.split(':').next().unwrap_or_default();
            if let Err(error) = self.archive.footage_keys().remember_in(Path::new(folder)) {
                tracing::warn!(folder, %error, "RUNTIME_DIRECTORY is no place for keys, so each restart needs them from the hub");
            }
            locked.is_ok()
        });
    }

    /// Blocks.
    fn settle(&self) {
        if self.is_concerned() {
            self.recall_keys();
            let failure = self.begin_or_end().err().map(|error| format_error_chain(&*error));
            *self.failure.lock() = failure;
        }
    }

    fn begin_or_end(&self) -> anyhow::Result<()> {
        let (config, mut pinned) = (self.config.now(), self.pinned.lock());
        let fingerprint = (config.archive.recovery_fingerprint.clone())
            .or_else(|| pinned.clone().map(|pinned| pinned.fingerprint))
            .or_else(|| self.offer.borrow().fingerprint.clone())
            .filter(|_| self.is_wanted() && !self.waits_for_trial());
        if fingerprint == self.archive.footage_keys().sealed_to() {
            return Ok(());
        }
        let Some(new) = fingerprint.map(|fingerprint| Pinned::after(pinned.as_ref(), fingerprint)) else {
            self.archive.stop_encrypting();
            return Ok(());
        };
        if pinned.as_ref() != Some(&new) {
            self.file.save(&new)?;
            *pinned = Some(new.clone());
            *self.shown.lock() = Some(new.clone());
        }
        self.archive.encrypt(new.fingerprint.clone(), config.site.id.clone())?;
        tracing::info!(fingerprint = %new.fingerprint, "new footage is encrypted");
        Ok(())
    }

    async fn follow(self: Arc<Self>, worker: &Worker) {
        let (mut configs, mut offers) = (self.config.changes(), self.offer.subscribe());
        loop {
            let (this, began) = (self.clone(), wire::clock::now());
            let round = move || {
                this.settle();
                if this.archive.has_encrypted() { this.archive.survey_keys() } else { Ok(()) }
            };
            if let Err(error) = async { anyhow::Ok(tokio::task::spawn_blocking(round).await??) }.await {
                worker.retry(error);
            }
            let pause = match self.archive.has_encrypted() && self.failure.lock().is_none() {
                true => (began.elapsed() * SURVEY_PAUSE_FACTOR).clamp(SURVEY_PAUSE_MIN, SURVEY_PAUSE_MAX),
                false => SURVEY_PAUSE_MIN,
            };
            let change = async {
                tokio::select! {
                    _ = configs.changed() => {}
                    _ = offers.changed(), if self.archive.footage_keys().sealed_to().is_none() => {}
                    () = tokio::time::sleep(pause), if self.is_concerned() => {}
                }
            };
            worker.rest_until(change).await;
        }
    }

    /// Returns once there is a request that the hub doesn't know.
    pub(crate) async fn answer(&self, mut offer: KeyOffer) -> KeyRequest {
        let (keys, known) = (self.archive.footage_keys(), offer.known.take());
        let (mut configs, mut changes) = (self.config.changes(), keys.changes());
        keys.unlock(std::mem::take(&mut offer.keys));
        if known.is_none() {
            offer.obstacle.clone_from(&self.offer.borrow().obstacle);
        }
        if offer.fingerprint.is_some() {
            self.named.lock().clone_from(&offer.fingerprint);
        }
        if let Some(stamp) = offer.stamp {
            self.keep_stamp(stamp).await;
        }
        self.offer.send_replace(offer);
        // Only the next session needs a new stamp.
        let is_known = |request: &KeyRequest| {
            known.as_ref().is_some_and(|known| *known == KeyRequest { stamp: known.stamp, ..request.clone() })
        };
        loop {
            if let Some(request) = self.is_concerned().then(|| self.request()).filter(|new| !is_known(new)) {
                return request;
            }
            tokio::select! {
                _ = configs.changed() => {}
                _ = changes.changed() => {}
            }
        }
    }

    async fn keep_stamp(&self, stamp: PassStamp) {
        if self.stamp.lock().replace(stamp) == Some(stamp) {
            return;
        }
        let file = stamp_file(&self.archive);
        let saving = tokio::task::spawn_blocking(move || file.save_in_background(&StoredStamp { stamp }));
        if let Ok(Err(error)) = saving.await {
            tracing::warn!(%error, "can't save the hub's stamp, so after a restart a new address may be reported as a problem");
        }
    }

    fn request(&self) -> KeyRequest {
        self.recall_keys();
        let keys = self.archive.footage_keys();
        KeyRequest {
            pass: keys.pass(),
            by_proxy: self.config.now().proxy.is_some(),
            sealed_to: keys.sealed_to(),
            sealed_keys: keys.wanted().into_iter().take(KEYS_MAX).collect(),
            stamp: *self.stamp.lock(),
        }
    }

    fn newer_key(&self) -> Option<RecoveryFingerprint> {
        let pinned = self.shown.lock().clone()?;
        self.named.lock().clone().filter(|named| pinned.is_replaced_by(named))
    }

    fn is_plain_held(&self, holds: &[AgentHold]) -> bool {
        self.archive.footage_keys().has_plain(&self.config.now().site.id, |camera, time| {
            let mut at_that_time =
                holds.iter().filter(|hold| hold.from_us < time.end && time.start < hold.to_us);
            at_that_time.any(|hold| hold.cameras.is_empty() || hold.cameras.iter().any(|held| held == camera))
        })
    }

    pub(crate) fn status(&self, holds: &[AgentHold]) -> Option<SiteEncryption> {
        let (keys, obstacle) = (self.archive.footage_keys(), self.offer.borrow().obstacle.clone());
        let cause = || match self.waits_for_trial() {
            true => "the trial of an update isn't over yet".to_owned(),
            false => (self.failure.lock().clone().or(obstacle.clone()))
                .unwrap_or_else(|| "the hub hasn't named the recovery key yet".to_owned()),
        };
        let fingerprint = keys.sealed_to().map(String::from);
        self.is_concerned().then(|| SiteEncryption {
            waits_for: (fingerprint.is_none() && self.is_wanted()).then(cause),
            replaced_by: self.newer_key().filter(|_| fingerprint.is_some()).map(String::from),
            fingerprint,
            plain_bytes: keys.plain_bytes(),
            plain_is_held: self.is_plain_held(holds),
            locked_bytes: keys.locked_bytes(),
            obstacle: obstacle.clone(),
            swap: secret_memory::reachable_swap(),
            memory_is_locked: self.is_memory_locked.get() == Some(&true),
        })
    }
}

fn stamp_file(archive: &Archive) -> StateFile<StoredStamp> {
    StateFile::new(archive.dir().join(STAMP_FILE))
}
