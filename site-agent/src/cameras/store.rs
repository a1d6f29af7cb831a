//! Stores the site's catalog, and combines it with the configuration file and the hub's settings into the running configuration.

use std::io;
use std::sync::{Arc, OnceLock};

use catalog::{CAMERAS_MAX, CameraSettings, Catalog, Rejection, Revision};
use parking_lot::Mutex;
use provision::messages::SettingsOffer;
use provision::password;
use provision::settings::{camera_host, to_recorder_camera};
use recorder::recording::camera::DeviceRegistry;
use recorder::recording::virtual_server::{StreamStatus, StreamStatuses};
use recorder::settings::{Camera, CameraMemory, Credentials};
use sender::replication::ReplicationRulesWatch;
use serde::{Deserialize, Serialize};
use service::state_file::{StateFile, VersionedState};
use tokio::sync::watch;
use wire::seal::OpeningKey;
use wire::text::excerpt;
use wire::transport::Identity;
use wire::{ReplicationMode, StreamId};

use crate::config::{LoginHistory, RunningConfig, SiteConfig};
use crate::hub_settings::HubSettings;

/// In the archive's directory.
const FILE: &str = "camera-catalog";
const KEY_CONTEXT: &str = "holdfast 2026-12 key for camera passwords v1";

#[derive(Serialize, Deserialize)]
struct SavedCatalog {
    /// Of the key for passwords. It is derived from the site's private key at first, so that it survives the loss
    /// of this file, and stored, so that it survives a new private key.
    secret: [u8; 32],
    catalog: Catalog,
}

impl VersionedState for SavedCatalog {}

#[derive(Debug, thiserror::Error)]
#[error("the site can't save its camera settings: {0}")]
pub(super) struct SaveError(#[from] io::Error);

pub struct CameraStore {
    pub(super) config: RunningConfig,
    pub(super) devices: Arc<DeviceRegistry>,
    pub(crate) memory: CameraMemory,
    pub(super) settings: HubSettings,
    /// From the start of recording on.
    pub(crate) statuses: OnceLock<Arc<StreamStatuses>>,
    replication: Arc<ReplicationRulesWatch>,
    file: StateFile<SavedCatalog>,
    secret: [u8; 32],
    key: OpeningKey,
    catalog: watch::Sender<Catalog>,
    /// Without the catalog's cameras and the hub's settings. Locked while any of the three changes.
    from_file: Mutex<SiteConfig>,
}

impl CameraStore {
    /// Adds the stored cameras and the hub's settings to `config`.
    pub fn open(
        config: RunningConfig,
        replication: Arc<ReplicationRulesWatch>,
        settings: HubSettings,
        logins: &LoginHistory,
        identity: Option<&Identity>,
    ) -> Self {
        let from_file = SiteConfig::clone(&config.now());
        let file = StateFile::new(from_file.archive.dir.join(FILE));
        let lost = "cameras that were added through the API are not recorded until the hub has restored them";
        let SavedCatalog { secret, mut catalog } = file
            .load_or_set_aside(lost)
            .unwrap_or_else(|| SavedCatalog { secret: first_secret(identity), catalog: Catalog::default() });
        let key = OpeningKey::derive(&secret);
        catalog.sealing_key = password::encode_sealing_key(key.sealing_key());
        let store = Self {
            config,
            devices: logins.own(),
            memory: logins.memory.clone(),
            settings,
            statuses: OnceLock::new(),
            replication,
            file,
            secret,
            key,
            catalog: watch::Sender::default(),
            from_file: Mutex::new(from_file),
        };
        store.activate(&store.from_file.lock(), catalog);
        store
    }

    /// Runs with a reloaded configuration file from now on. An error changes nothing.
    pub fn reload(&self, new: SiteConfig) -> io::Result<()> {
        let mut from_file = self.from_file.lock();
        let catalog = self.catalog();
        let mut config = self.combine(&new, &catalog);
        let report = self.settings.apply(&mut config);
        self.replication.replace(&config.replication_config())?;
        self.publish(&new, config, catalog);
        self.settings.publish(report);
        *from_file = new;
        Ok(())
    }

    /// New settings take effect once they are on disk. Blocks.
    pub(super) fn take_settings(&self, offer: &SettingsOffer) -> io::Result<()> {
        let from_file = self.from_file.lock();
        if self.settings.take(offer, &from_file.fleet, &self.catalog())? {
            self.activate(&from_file, self.catalog());
        }
        Ok(())
    }

    /// Reports a shorter retention from the hub once it is due. Blocks.
    pub(super) fn count_time(&self) {
        let from_file = self.from_file.lock();
        if self.settings.count_time(&from_file.fleet) {
            self.activate(&from_file, self.catalog());
        }
    }

    pub(super) fn catalog(&self) -> Catalog {
        self.catalog.borrow().clone()
    }

    pub(super) fn changes(&self) -> watch::Receiver<Catalog> {
        self.catalog.subscribe()
    }

    /// Makes the catalog's next revision with `change`. It takes effect once it is on disk.
    pub(super) async fn revise(
        self: &Arc<Self>,
        change: impl FnOnce(&mut Catalog) -> Revision + Send + 'static,
    ) -> Result<Revision, SaveError> {
        self.update(change, HubSettings::follow_cameras).await
    }

    /// Takes the hub's copy of a lost catalog, whose cameras are therefore not new.
    pub(super) async fn restore(
        self: &Arc<Self>,
        change: impl FnOnce(&mut Catalog) + Send + 'static,
    ) -> Result<(), SaveError> {
        self.update(change, |_, _| {}).await
    }

    /// Calls `prepare` when the changed catalog is on disk, before it takes effect.
    async fn update<T: Send + 'static>(
        self: &Arc<Self>,
        change: impl FnOnce(&mut Catalog) -> T + Send + 'static,
        prepare: fn(&HubSettings, &Catalog),
    ) -> Result<T, SaveError> {
        // A change may have values that the version before can't read. The hub sends it again.
        if service::trial::is_running() {
            return Err(io::Error::other("its new version is still on trial; try again in a minute").into());
        }
        let store = self.clone();
        let update = move || {
            let from_file = store.from_file.lock();
            let mut stored = SavedCatalog { secret: store.secret, catalog: store.catalog() };
            let result = change(&mut stored.catalog);
            store.file.save(&stored)?;
            prepare(&store.settings, &stored.catalog);
            store.activate(&from_file, stored.catalog);
            Ok(result)
        };
        tokio::task::spawn_blocking(update).await.map_err(io::Error::other)?
    }

    /// The camera has no credentials if its password can't be decrypted. Its status then asks for one.
    pub(super) fn camera(&self, id: &str, settings: &CameraSettings) -> Result<Camera, Rejection> {
        let mut camera = to_recorder_camera(id, settings)?;
        camera.attach(&self.devices, &self.memory);
        let credentials = settings.login.as_ref().and_then(|login| {
            let password = password::unseal(
                &self.key,
                &self.config.now().site.id,
                &camera_host(settings),
                &login.password,
            )?;
            Some(Credentials { username: login.username.clone(), password })
        });
        for stream in &mut camera.streams {
            stream.credentials.clone_from(&credentials);
            stream.replicate = self.own_mode(&stream.id);
        }
        Ok(camera)
    }

    /// Only the file can release footage that it has once kept at the site.
    fn own_mode(&self, stream: &StreamId) -> ReplicationMode {
        match self.settings.is_set_by_hub(stream) {
            true => ReplicationMode::Live,
            false => self.replication.rules().policies.replicate(stream),
        }
    }

    fn activate(&self, from_file: &SiteConfig, catalog: Catalog) {
        let mut config = self.combine(from_file, &catalog);
        let report = self.settings.apply(&mut config);
        // These policies follow from the catalog and the hub's settings, which are saved.
        if let Err(error) = self.replication.replace(&config.replication_config()) {
            tracing::warn!(%error, "can't save the cameras' replication policies; they apply all the same");
            self.replication.replace_unsaved(&config.replication_config());
        }
        self.publish(from_file, config, catalog);
        self.settings.publish(report);
    }

    fn combine(&self, from_file: &SiteConfig, catalog: &Catalog) -> SiteConfig {
        let mut config = from_file.clone();
        let is_in_file = |id: &str| from_file.cameras.iter().any(|camera| camera.id == id);
        for (id, settings) in catalog.cameras.iter().filter(|(id, _)| !is_in_file(id)) {
            match self.camera(id, settings) {
                Ok(camera) => config.cameras.push(camera),
                Err(why) => {
                    tracing::error!(
                        %why,
                        "a camera is not being recorded; correct its settings with `holdfast camera set`"
                    )
                }
            }
        }
        let named = self.settings.named_streams().into_iter();
        config.fleet.own_modes = named.map(|id| (id.clone(), self.own_mode(&id))).collect();
        config.assign_modules();
        config
    }

    fn publish(&self, from_file: &SiteConfig, config: SiteConfig, mut catalog: Catalog) {
        let names = from_file.cameras.iter().map(|camera| (camera.id.clone(), excerpt(&camera.name)));
        catalog.in_file = names.take(CAMERAS_MAX).collect();
        self.config.replace(config);
        self.catalog.send_replace(catalog);
        self.forget_other_cameras();
    }

    /// Those that were removed, or only tried.
    pub(super) fn forget_other_cameras(&self) {
        let config = self.config.now();
        let streams = config.all_cameras().flat_map(|camera| &camera.streams);
        self.memory.retain(streams.map(|stream| (&stream.id, &stream.url)));
    }

    pub(super) fn status(&self, stream: &StreamId) -> Option<StreamStatus> {
        self.statuses.get()?.get(stream)
    }
}

fn first_secret(identity: Option<&Identity>) -> [u8; 32] {
    match identity {
        Some(identity) => identity.opening_key().derive_secret(KEY_CONTEXT),
        None => blake3::derive_key(KEY_CONTEXT, &wire::clock::random_id()),
    }
}
