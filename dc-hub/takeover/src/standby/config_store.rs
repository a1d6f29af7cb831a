//! Stores the configurations of sites, including the addresses and passwords of their cameras.
//!
//! Each one is stored in its own file, encrypted for this node and only readable by this user. So a restarted
//! node can record a site even if the site is down. Configurations must never be logged.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use cluster::config::{CameraAddressPolicy, address_map};
use decide::SiteId;
use decide::control::{ConfigVersion, StaleSiteConfig};
use parking_lot::Mutex;
use prost::Message;
use recorder::recording::camera::{DeviceRegistry, FailedLoginLimit};
use recorder::settings::StandbyConfig;
use recorder::settings::standby_config::InvalidStandbyConfig;
use tokio::sync::{mpsc, watch};
use wire::durable;
use wire::seal::{OpeningKey, SealError, SealingKey};
use wire::transport::SiteCertificate;
use wire::{UnixMicros, proto};

use super::SiteStandbySpec;

/// Size of the queue to the control log: one item per site after a start.
const QUEUE_SIZE: usize = 16 * 1024;
/// A file in the same folder. Not a valid site name.
const PASSWORDS_FILE: &str = "log-ins.known";
const PASSWORD_HASH_CONTEXT: &str = "holdfast 2026-12 hashes of cameras' passwords v1";

/// Why a configuration was not stored.
#[derive(Debug, thiserror::Error)]
pub enum StandbyConfigStoreError {
    #[error(transparent)]
    InvalidStandbyConfig(#[from] InvalidStandbyConfig),
    /// It is not newer than the stored one.
    #[error("configuration of site {site}: {why}")]
    NotNewer { site: SiteId, why: StaleSiteConfig },
    #[error("configuration of site {site}: {source}")]
    Sealed { site: SiteId, source: SealError },
    /// A file could not be read or written.
    #[error("{what} {path}: {source}")]
    Io { what: &'static str, path: PathBuf, source: std::io::Error },
}

/// A stored configuration.
#[derive(Clone)]
struct StoredConfig {
    version: ConfigVersion,
    accepted: Arc<StandbyConfig>,
    unmapped: Arc<StandbyConfig>,
}

pub struct StandbyConfigStore {
    dir: PathBuf,
    key: OpeningKey,
    /// Addresses of cameras as seen from this node.
    addresses: Mutex<Arc<CameraAddressPolicy>>,
    /// Sites whose last configuration was refused for the number of its cameras.
    oversized: Mutex<BTreeSet<SiteId>>,
    /// Failed and successful logins to cameras.
    log_ins: Arc<DeviceRegistry>,
    kept: Mutex<BTreeMap<SiteId, StoredConfig>>,
    /// One writer at a time, so that the newest revision remains on disk.
    writing: tokio::sync::Mutex<()>,
    changes: watch::Sender<u64>,
    facts: mpsc::Sender<SiteStandbySpec>,
}

impl StandbyConfigStore {
    /// Loads the configurations in `dir` and creates the folder if necessary. Their facts are queued for the
    /// control log, which ignores those that it knows.
    pub fn open(
        dir: &Path,
        addresses: CameraAddressPolicy,
        key: OpeningKey,
    ) -> Result<(Self, mpsc::Receiver<SiteStandbySpec>), StandbyConfigStoreError> {
        let io = |what| move |source| StandbyConfigStoreError::Io { what, path: dir.to_owned(), source };
        fs::DirBuilder::new().recursive(true).mode(0o700).create(dir).map_err(io("make folder"))?;
        let log_ins = DeviceRegistry::open(
            dir.join(PASSWORDS_FILE),
            key.derive_secret(PASSWORD_HASH_CONTEXT),
            FailedLoginLimit::Standby,
        );
        let log_ins = Arc::new(log_ins);
        let mut kept = BTreeMap::new();
        let (facts, handed_out) = mpsc::channel(QUEUE_SIZE);
        for entry in fs::read_dir(dir).map_err(io("list folder"))?.flatten() {
            let path = entry.path();
            let Some(site) = entry.file_name().to_str().and_then(|name| SiteId::new(name).ok()) else {
                continue; // one that was not finished: a site's name has no point
            };
            match read(&key, &site, &path) {
                Ok(one) => {
                    let one = StoredConfig::new(one, &addresses, &log_ins);
                    let _ = facts.try_send(one.facts()); // a site that is too many tells again
                    kept.insert(site, one);
                }
                Err(error) => {
                    tracing::error!(%error, "can't use the stored configuration of a site; the site will send it again")
                }
            }
        }
        let configs = Self {
            dir: dir.to_owned(),
            key,
            addresses: Mutex::new(Arc::new(addresses)),
            oversized: Mutex::default(),
            log_ins,
            kept: Mutex::new(kept),
            writing: tokio::sync::Mutex::default(),
            changes: watch::Sender::default(),
            facts,
        };
        Ok((configs, handed_out))
    }

    /// The public key with which sites encrypt their configurations.
    pub fn sealing_key(&self) -> &SealingKey {
        self.key.sealing_key()
    }

    /// Stores a configuration and queues its facts for the control log. Durable when this returns.
    pub async fn store_and_queue(
        &self,
        shown: &SiteCertificate,
        encrypted: &proto::Sealed,
    ) -> Result<(), StandbyConfigStoreError> {
        let facts = self.store(shown, encrypted).await?;
        if self.facts.try_send(facts).is_err() {
            tracing::error!(site = %shown.site, "can't register the site's cameras in the control log");
        }
        Ok(())
    }

    /// Stores a configuration unless it is outdated. Returns the facts of the newest one. Durable when this
    /// returns.
    pub async fn store(
        &self,
        shown: &SiteCertificate,
        encrypted: &proto::Sealed,
    ) -> Result<SiteStandbySpec, StandbyConfigStoreError> {
        let site = &shown.site;
        let encrypted = proto::Sealed { issued_us: shown.issued.0, ..encrypted.clone() };
        let _turn = self.writing.lock().await;
        let addresses = self.addresses();
        let configuration = decrypted(&self.key, site, &encrypted)?;
        match configuration.cameras.len() > wire::limits::CAMERAS_OF_SITE.max {
            true => self.oversized.lock().insert(site.clone()),
            false => self.oversized.lock().remove(site),
        };
        let new = StoredConfig::new(checked(site, shown.issued, &configuration)?, &addresses, &self.log_ins);
        let known = self.kept.lock().get(site).cloned();
        let have = known.as_ref().map(|known| known.version).unwrap_or_default();
        if let Err(why) = have.check_next(new.version) {
            // Sites send the same configuration at every connection.
            let same = known.filter(|_| matches!(why, StaleSiteConfig::OldRevision { .. }));
            let refused = || StandbyConfigStoreError::NotNewer { site: site.clone(), why };
            return same.map(|known| known.facts()).ok_or_else(refused);
        }
        let (file, bytes) = (self.dir.join(site.as_str()), encrypted.encode_to_vec());
        let written = tokio::task::spawn_blocking(move || write(&file, &bytes)).await;
        written.map_err(|error| StandbyConfigStoreError::Io {
            what: "write",
            path: self.dir.join(site.as_str()),
            source: std::io::Error::other(error),
        })??;
        tracing::info!(%site, revision = new.version.revision, cameras = new.accepted.cameras.len(), "received the site's configuration");
        if !new.accepted.cameras.is_empty() && addresses.allowed(site).is_empty() {
            let add = address_map::example_config(site);
            tracing::info!(
                %site,
                "no camera addresses are allowed for this site, so this node can be its standby only through \
                 a gateway. To connect directly, run `holdfast site allow {site} RANGE`, set camera_networks in the \
                 fleet file, or add this to the node's configuration:\n{add}"
            );
        }
        let facts = new.facts();
        self.kept.lock().insert(site.clone(), new);
        self.changes.send_modify(|count| *count += 1);
        Ok(facts)
    }

    /// Replaces the addresses of cameras, also in stored configurations. Blocks; must not be called on an async thread.
    pub fn set_addresses(&self, addresses: CameraAddressPolicy) {
        let _turn = self.writing.blocking_lock();
        let before = self.addresses();
        if *before == addresses {
            return;
        }
        let addresses = Arc::new(addresses);
        *self.addresses.lock() = addresses.clone();
        let mut sites: Vec<_> = self.kept.lock().keys().cloned().collect();
        // A site that joins must not disturb the standbys of the others.
        let is_mapped_anew = before.map != addresses.map;
        sites.retain(|site| is_mapped_anew || before.allow.get(site) != addresses.allow.get(site));
        for site in sites {
            match read(&self.key, &site, &self.dir.join(site.as_str())) {
                Ok(one) => {
                    drop(self.kept.lock().insert(site, StoredConfig::new(one, &addresses, &self.log_ins)))
                }
                Err(error) => tracing::error!(%error, "can't update the addresses of a site's cameras"),
            }
        }
        self.changes.send_modify(|count| *count += 1);
    }

    pub fn sites_with_too_many_cameras(&self) -> BTreeSet<SiteId> {
        self.oversized.lock().clone()
    }

    fn addresses(&self) -> Arc<CameraAddressPolicy> {
        self.addresses.lock().clone()
    }

    pub fn of(&self, site: &SiteId) -> Option<Arc<StandbyConfig>> {
        self.kept.lock().get(site).map(|kept| kept.accepted.clone())
    }

    /// With the addresses that the cameras have at the site, none of which this node may connect to.
    pub fn unmapped(&self, site: &SiteId) -> Option<Arc<StandbyConfig>> {
        self.kept.lock().get(site).map(|kept| kept.unmapped.clone())
    }

    /// Sites whose cameras this node may not connect to, with the missing configuration.
    pub fn sites_without_allowed_addresses(&self) -> BTreeMap<SiteId, String> {
        let (addresses, kept) = (self.addresses(), self.kept.lock());
        let allowed = addresses.sites();
        let without =
            kept.iter().filter(|(site, kept)| !kept.accepted.cameras.is_empty() && !allowed.contains(site));
        without.map(|(site, _)| (site.clone(), address_map::example_config(site))).collect()
    }

    /// Changes with every new configuration.
    pub fn changes(&self) -> watch::Receiver<u64> {
        self.changes.subscribe()
    }
}

impl StoredConfig {
    /// Converts the addresses of its cameras to those seen from this node.
    fn new(
        (certificate, mut accepted): (UnixMicros, StandbyConfig),
        addresses: &CameraAddressPolicy,
        log_ins: &Arc<DeviceRegistry>,
    ) -> Self {
        accepted.cameras.iter_mut().for_each(|camera| camera.devices = log_ins.clone());
        let unmapped = Arc::new(accepted.clone());
        addresses.apply(&mut accepted);
        let version = ConfigVersion { certificate, revision: accepted.revision };
        Self { version, accepted: Arc::new(accepted), unmapped }
    }

    fn facts(&self) -> SiteStandbySpec {
        SiteStandbySpec::of(&self.accepted, self.version.certificate)
    }
}

fn decrypted(
    key: &OpeningKey,
    site: &SiteId,
    encrypted: &proto::Sealed,
) -> Result<proto::Configuration, StandbyConfigStoreError> {
    let sealed = |source| StandbyConfigStoreError::Sealed { site: site.clone(), source };
    let bytes = key.open(site, encrypted).map_err(sealed)?;
    proto::Configuration::decode(bytes.as_slice()).map_err(|_| sealed(SealError::Altered))
}

/// `certificate` is the time of issue of the site's certificate.
fn checked(
    site: &SiteId,
    certificate: UnixMicros,
    configuration: &proto::Configuration,
) -> Result<(UnixMicros, StandbyConfig), StandbyConfigStoreError> {
    Ok((certificate, StandbyConfig::from_proto(site, configuration)?.seen_from_hub()))
}

fn read(
    key: &OpeningKey,
    site: &SiteId,
    path: &Path,
) -> Result<(UnixMicros, StandbyConfig), StandbyConfigStoreError> {
    let io =
        |source| StandbyConfigStoreError::Io { what: "read configuration", path: path.to_owned(), source };
    let bytes = fs::read(path).map_err(io)?;
    let encrypted =
        proto::Sealed::decode(bytes.as_slice()).map_err(|error| io(std::io::Error::other(error)))?;
    checked(site, UnixMicros(encrypted.issued_us), &decrypted(key, site, &encrypted)?)
}

fn write(file: &Path, bytes: &[u8]) -> Result<(), StandbyConfigStoreError> {
    let io =
        |source| StandbyConfigStoreError::Io { what: "write configuration", path: file.to_owned(), source };
    durable::replace_private(file, bytes).map_err(io)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use decide::CameraId;

    use super::*;

    fn configuration(revision: u64, password: &str) -> proto::Configuration {
        let stream = proto::StreamConfiguration {
            name: "main".to_owned(),
            url: "rtsp://10.0.0.5/one".to_owned(),
            rate_bps: 2_000_000,
            log_in: Some(proto::LogIn { username: "viewer".to_owned(), password: password.to_owned() }),
            ..Default::default()
        };
        let camera = proto::CameraConfiguration {
            id: "till-1".to_owned(),
            priority: 9,
            streams: vec![stream],
            ..Default::default()
        };
        proto::Configuration {
            revision,
            tier: "warm".to_owned(),
            segment_ms: 10_000,
            fragment_ms: 1_000,
            cameras: vec![camera],
            log_ins_since: 0,
            hosts: Vec::new(),
            drills: String::new(),
        }
    }

    fn site() -> SiteId {
        SiteId::new("shop-1").unwrap()
    }

    fn shown(issued: i64) -> SiteCertificate {
        SiteCertificate { site: site(), issued: UnixMicros(issued) }
    }

    fn key(n: u8) -> OpeningKey {
        OpeningKey::derive(&[n; 32])
    }

    fn sealed(revision: u64, password: &str) -> proto::Sealed {
        key(1).sealing_key().seal(&site(), &configuration(revision, password).encode_to_vec()).unwrap()
    }

    fn password(configs: &StandbyConfigStore) -> String {
        let accepted = configs.of(&site()).unwrap();
        accepted.cameras[0].streams[0].credentials.as_ref().unwrap().password.reveal().to_owned()
    }

    #[tokio::test]
    async fn the_newest_revision_is_kept_and_outlives_a_restart() {
        let dir = tempfile::tempdir().unwrap();
        let folder = dir.path().join("standby");
        let (configs, mut facts) =
            StandbyConfigStore::open(&folder, CameraAddressPolicy::default(), key(1)).unwrap();
        configs.store_and_queue(&shown(1), &sealed(2, "new")).await.unwrap();
        configs.store_and_queue(&shown(1), &sealed(1, "old")).await.unwrap();
        assert_eq!(password(&configs), "new");
        // The receiver of the first one may not have written it to the control log, so known ones are sent
        // again.
        assert_eq!(
            [(); 2].map(|()| facts.try_recv().unwrap().version.revision),
            [2, 2],
            "never an old revision"
        );
        assert!(facts.try_recv().is_err());
        drop(configs);

        let (configs, mut facts) =
            StandbyConfigStore::open(&folder, CameraAddressPolicy::default(), key(1)).unwrap();
        assert_eq!(password(&configs), "new");
        let facts = facts.try_recv().unwrap();
        let spec = facts.cameras[&CameraId::new("shop-1/till-1").unwrap()];
        assert_eq!(
            (facts.version.revision, spec.priority, spec.main_rate.0, spec.sub_rate),
            (2, 9, 2_000_000, None)
        );
    }

    #[tokio::test]
    async fn a_new_certificate_resets_revisions_and_supersedes_the_old_one() {
        let dir = tempfile::tempdir().unwrap();
        let (configs, _facts) =
            StandbyConfigStore::open(dir.path(), CameraAddressPolicy::default(), key(1)).unwrap();
        configs.store_and_queue(&shown(5), &sealed(9, "stolen")).await.unwrap();
        let refused = configs.store_and_queue(&shown(5), &sealed(u64::MAX, "stolen")).await.unwrap_err();
        assert!(refused.to_string().contains("too far above"), "{refused}");
        configs.store_and_queue(&shown(6), &sealed(2, "new")).await.unwrap();
        let refused = configs.store_and_queue(&shown(5), &sealed(10, "stolen")).await.unwrap_err();
        assert!(refused.to_string().contains("older certificate"), "{refused}");
        assert_eq!(password(&configs), "new");
        drop(configs);
        let (configs, mut facts) =
            StandbyConfigStore::open(dir.path(), CameraAddressPolicy::default(), key(1)).unwrap();
        assert_eq!(password(&configs), "new");
        assert_eq!(
            facts.try_recv().unwrap().version,
            ConfigVersion { certificate: UnixMicros(6), revision: 2 }
        );
    }

    #[tokio::test]
    async fn stored_configurations_are_readable_only_by_their_owner() {
        let dir = tempfile::tempdir().unwrap();
        let (configs, _facts) =
            StandbyConfigStore::open(&dir.path().join("standby"), CameraAddressPolicy::default(), key(1))
                .unwrap();
        configs.store_and_queue(&shown(1), &sealed(1, "secret")).await.unwrap();
        let mode = |path: &Path| fs::metadata(path).unwrap().permissions().mode() & 0o777;
        assert_eq!(mode(&dir.path().join("standby")), 0o700);
        assert_eq!(mode(&dir.path().join("standby/shop-1")), 0o600);
        assert_eq!(fs::read_dir(dir.path().join("standby")).unwrap().count(), 1);
    }

    #[tokio::test]
    async fn stored_configurations_are_unreadable_without_the_private_key() {
        let dir = tempfile::tempdir().unwrap();
        let (configs, _facts) =
            StandbyConfigStore::open(dir.path(), CameraAddressPolicy::default(), key(1)).unwrap();
        configs.store_and_queue(&shown(1), &sealed(1, "secret")).await.unwrap();
        let kept = fs::read(dir.path().join("shop-1")).unwrap();
        for name in ["secret", "viewer", "10.0.0.5"] {
            assert!(!kept.windows(name.len()).any(|bytes| bytes == name.as_bytes()), "{name}");
        }
        drop(configs);
        // Another key, or another site's file: its site sends it again.
        fs::rename(dir.path().join("shop-1"), dir.path().join("shop-2")).unwrap();
        let (configs, _facts) =
            StandbyConfigStore::open(dir.path(), CameraAddressPolicy::default(), key(1)).unwrap();
        assert!(configs.of(&SiteId::new("shop-2").unwrap()).is_none());
        fs::rename(dir.path().join("shop-2"), dir.path().join("shop-1")).unwrap();
        let (configs, _facts) =
            StandbyConfigStore::open(dir.path(), CameraAddressPolicy::default(), key(2)).unwrap();
        assert!(configs.of(&site()).is_none());
        let refused = configs.store_and_queue(&shown(1), &sealed(2, "new")).await.unwrap_err();
        assert!(refused.to_string().contains("another key"), "{refused}");
    }

    #[tokio::test]
    async fn truncated_or_damaged_configuration_files_are_ignored() {
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join("shop-1.new"), b"half").unwrap();
        fs::write(dir.path().join("shop-2"), [0xff; 9]).unwrap();
        let (configs, _facts) =
            StandbyConfigStore::open(dir.path(), CameraAddressPolicy::default(), key(1)).unwrap();
        assert!(configs.of(&site()).is_none() && configs.of(&SiteId::new("shop-2").unwrap()).is_none());
        configs.store_and_queue(&shown(1), &sealed(1, "secret")).await.unwrap();
        assert_eq!(password(&configs), "secret");
    }
}
