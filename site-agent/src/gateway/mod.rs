//! What the recorder does for its site's camera gateways. `docs/design/gateway.md` has the reasons.
//!
//! | module | content |
//! |---|---|
//! | [`key`] | the recorder's own signing key, and its rotation |
//! | `list` | which streams a gateway may reach (pure) |
//! | `responder` | signs the nonces of hub nodes, to prove that the recorder is running |
//!
//! The signed list travels with the heartbeats. Recorders never wait for anything here.

pub mod key;
mod list;
mod responder;

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use recorder::recording::virtual_server::StreamStatuses;
use serde::{Deserialize, Serialize};
use service::state_file::{StateFile, VersionedState};
use service::workers::{Worker, Workers};
use tokio::sync::watch;
use tokio::task::spawn_blocking;
use wire::gateway::CameraList;
use wire::signing::Signer;
use wire::text::format_error_chain;

use crate::config::RunningConfig;
use crate::heartbeats::HeartbeatSender;
use key::SigningKey;
use responder::{Prover, Responder};

const LIST_FILE: &str = "gateway-list";
const UPDATE_INTERVAL: Duration = Duration::from_millis(500);

#[derive(Default, Serialize, Deserialize)]
struct SavedCameraList {
    list: CameraList,
}

impl VersionedState for SavedCameraList {}

/// Keeps the signed camera list up to date, and answers challenges while the site has a gateway.
pub(crate) struct GatewayService {
    config: RunningConfig,
    statuses: Arc<StreamStatuses>,
    heartbeats: Arc<HeartbeatSender>,
    file: Arc<StateFile<SavedCameraList>>,
    /// As it is on disk, so that no number is ever signed with two contents.
    list: CameraList,
    key: watch::Sender<Option<Arc<SigningKey>>>,
    /// Signs footage with the same key.
    signer: Signer,
    responder: Option<Responder>,
    workers: Workers,
}

impl GatewayService {
    pub(crate) fn new(
        config: RunningConfig,
        statuses: Arc<StreamStatuses>,
        heartbeats: Arc<HeartbeatSender>,
        signer: Signer,
        workers: Workers,
    ) -> Self {
        let file = Arc::new(StateFile::new(config.now().archive.dir.join(LIST_FILE)));
        let saved = file.load_or_set_aside(
            "gateways can't reach a camera until it has sent video to this recorder again",
        );
        let SavedCameraList { list } = saved.unwrap_or_default();
        Self {
            config,
            statuses,
            heartbeats,
            file,
            list,
            key: watch::Sender::default(),
            signer,
            responder: None,
            workers,
        }
    }

    pub(crate) async fn run(&mut self, worker: &Worker) {
        let mut last_error = None;
        loop {
            let updated =
                self.update_key().await.and(self.update_responder().await).and(self.update_list().await);
            let error = updated.err().map(|error| format_error_chain(&*error));
            if let Some(error) = error.as_ref().filter(|_| error != last_error) {
                tracing::warn!(
                    error,
                    "can't update what this site's gateways need (signing key, camera list or health check \
                     listener); trying again"
                );
                worker.record_error(error);
            }
            last_error = error;
            worker.rest(UPDATE_INTERVAL).await;
        }
    }

    async fn update_key(&mut self) -> anyhow::Result<()> {
        let (config, is_loaded) = (self.config.now(), self.key.borrow().is_some());
        let changed = spawn_blocking(move || match is_loaded {
            true => key::rotate_if_requested(&config.archive.dir, &config.site.id),
            false => key::load_or_create(&config.archive.dir).map(Some),
        });
        if let Some(key) = changed.await?? {
            self.signer.set_recorder_key(key.key.clone());
            self.key.send_replace(Some(Arc::new(key)));
            self.publish();
        }
        Ok(())
    }

    /// A recorder that starts while its line is down goes by what its last run knew.
    fn has_gateway(&self) -> bool {
        self.heartbeats.has_gateway().unwrap_or(self.list.challenge_address.is_some())
    }

    async fn update_responder(&mut self) -> anyhow::Result<()> {
        let ip = self.has_gateway().then(|| responder::address_towards_cameras(&self.list)).flatten();
        if ip == self.responder.as_ref().map(|responder| responder.address.ip()) {
            return Ok(());
        }
        self.responder = None;
        let Some(ip) = ip else { return Ok(()) };
        let port = self.list.challenge_address.map_or(responder::PORT, |address| address.port());
        let prover = Prover {
            site: self.config.now().site.id.clone(),
            key: self.key.subscribe(),
            statuses: self.statuses.clone(),
            drill: self.heartbeats.simulated_failures(),
        };
        let responder = Responder::start(SocketAddr::new(ip, port), prover, &self.workers).await;
        self.responder = Some(responder.with_context(|| format!("open a UDP port at {ip} for challenges"))?);
        Ok(())
    }

    async fn update_list(&mut self) -> anyhow::Result<()> {
        let source = |stream: &_| self.statuses.get(stream)?.source;
        let streams = list::streams(&self.config.now(), source, &self.list);
        // Kept while the network is down: a new address may not reach the gateway.
        let address =
            self.responder.as_ref().map(|responder| responder.address).or(self.list.challenge_address);
        let address = address.filter(|_| self.has_gateway());
        let Some(list) = list::successor(&self.list, streams, address, wire::clock::wall()) else {
            return Ok(());
        };
        let (file, saved) = (self.file.clone(), SavedCameraList { list });
        let saved = spawn_blocking(move || file.save(&saved).map(|()| saved.list)).await?;
        self.list = saved.with_context(|| format!("write {}", self.file.path().display()))?;
        self.publish();
        Ok(())
    }

    fn publish(&self) {
        if let Some(signing) = self.key.borrow().as_ref().filter(|_| self.list.number > 0) {
            let signed = self.list.sign(&self.config.now().site.id, &signing.key, &signing.successions);
            self.heartbeats.set_camera_list(signed);
        }
    }
}
