//! Makes the hub keys and passes them on.
//!
//! | module | content |
//! |---|---|
//! | `init` | `holdfast store init` |
//! | `replace` | `holdfast store replace` |
//! | `sharing` | keys for new nodes, and a new key after a node's removal |
//! | [`http`] | the API |

pub mod http;
mod init;
mod replace;
mod sharing;

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use api::Outcome;
use api::status::human;
use api::store::{NewStore, StoreKeyInfo, StoreUnlock};
use cluster::NodeContext;
use cluster::config::RunningConfig;
use cluster::relay::{NodeReach, Relay, call};
use control_log::ControlLog;
use decide::control::store_keys::{HUB_KEYS_MAX, StoreKeyCommand, StoreKeyRefusal};
use decide::control::{ControlCommand, ControlState, NodeRole, StoreRecord};
use enroll::recovery_key::RecoveryKey;
use serde::{Deserialize, Serialize};
use store::{Bucket, HubKey};
use wire::text::format_error_chain;
use wire::transport::Identity;

use super::keys;

// A witness passes requests on to a full node.
call!(REQUEST = "store.keys": Request => Outcome<StoreKeyInfo>);
/// Operators get no further key after this many. One that replaces an exposed key is always made.
const KEYS_PER_DAY_MAX: usize = 5;
/// The last of a hub's keys are only made to replace exposed ones.
const RESERVED_KEYS: usize = 200;
const DAY: Duration = Duration::from_secs(24 * 3600);

#[derive(Serialize, Deserialize)]
enum Request {
    Init { new: NewStore, dry_run: bool },
    Rotate,
    Unlock(StoreUnlock),
    Replace { proof: StoreUnlock, dry_run: bool },
}

pub struct KeyService {
    config: RunningConfig,
    identity: Identity,
    log: ControlLog,
    relay: Relay,
    /// One change at a time. Between nodes, the control log decides.
    changing: tokio::sync::Mutex<()>,
}

impl KeyService {
    pub fn start(node: &NodeContext) -> Arc<Self> {
        let NodeContext { config, identity, log, relay, workers, .. } = node;
        let has_store = config.now().store.is_some();
        let (config, identity, log) = (config.clone(), identity.clone(), log.clone());
        let service =
            Arc::new(Self { config, identity, log, relay: relay.clone(), changing: Default::default() });
        service.answer_init_questions();
        relay.answer(REQUEST, &service, |service, request| async move {
            service.handle_here(request).await.map_err(|error| format_error_chain(&*error))
        });
        if has_store && service.is_full() {
            workers.keep_running("store keys", service.clone(), |service, worker| {
                Box::pin(service.share(worker))
            });
        }
        service
    }

    async fn handle(&self, request: Request) -> Result<Outcome<StoreKeyInfo>> {
        if self.is_full() {
            return self.handle_here(request).await;
        }
        let node = self.log.state().full_voters().find(|node| self.relay.reach(*node) == NodeReach::Up);
        let node = node.context("this node is a witness, and reaches no full node")?;
        Ok(self.relay.ask(node, REQUEST, &request).await?)
    }

    async fn handle_here(&self, request: Request) -> Result<Outcome<StoreKeyInfo>> {
        let _changing = self.changing.lock().await;
        let message = match request {
            Request::Init { new, dry_run } => self.init(&new.recovery_public_key, dry_run).await?,
            Request::Rotate => {
                self.check_rate().await?;
                self.rotate().await?
            }
            Request::Unlock(unlock) => self.unlock(&unlock.recovery_key).await?,
            Request::Replace { proof, dry_run } => self.replace(&proof.recovery_key, dry_run).await?,
        };
        Ok(Outcome { result: self.info(&self.log.state()), message })
    }

    /// Counts the keys in the store, so that neither a restart nor another node begins at zero.
    async fn check_rate(&self) -> Result<()> {
        let keys = self.log.state().store().ok_or(StoreKeyRefusal::NoStore)?.keys.len();
        ensure!(
            keys < HUB_KEYS_MAX - RESERVED_KEYS,
            "the hub has had {keys} of its {HUB_KEYS_MAX} keys, and keeps the rest for when nodes are removed or revoked"
        );
        let (now, mut made) = (wire::clock::wall(), keys::times_made(&self.bucket()?).await?);
        made.sort_unstable();
        let next = made.iter().nth_back(KEYS_PER_DAY_MAX - 1).map_or(now, |oldest| *oldest + DAY);
        ensure!(
            next <= now,
            "the hub has made {KEYS_PER_DAY_MAX} keys within a day, which is the limit, since it can have only {HUB_KEYS_MAX} in all: \
             try again in {}",
            human::duration(next.since(now))
        );
        Ok(())
    }

    /// Nodes that are down get the new key too, since the log has their public keys.
    async fn rotate(&self) -> Result<String> {
        let state = self.log.state();
        let record = state.store().ok_or(StoreKeyRefusal::NoStore)?;
        let mut all = keys::open_own(record, &self.identity.opening_key())?;
        let bucket = self.bucket()?;
        bucket.check_marker_of(&record.installation, record.generation()).await?;
        let new = keys::make_key(&bucket, &record.installation, &record.recovery_key).await?;
        let key = new.id;
        all.push(new);
        self.add_keys(&record.installation, &all, record.keys.len()).await?;
        tracing::info!(key = format!("{key:016x}"), "made a new hub key for the store");
        Ok(format!("New objects are encrypted with hub key {key:016x}. The recovery key stays the same."))
    }

    async fn unlock(&self, recovery_key: &str) -> Result<String> {
        let state = self.log.state();
        let record = state.store().ok_or(StoreKeyRefusal::NoStore)?;
        let recovery = checked_recovery_key(record, recovery_key)?;
        let bucket = self.bucket()?;
        bucket.check_marker_of(&record.installation, record.generation()).await?;
        let found = keys::recover(&bucket, &recovery.opening_key()).await?;
        let (all, known) = (keys::in_order(record, found.keys().to_vec())?, record.keys.len());
        let sealed = keys::seal_for(&record.installation, &all[..known], &self.public_key())?;
        self.commit(StoreKeyCommand::Recover { node: self.relay.me(), keys: record.keys.clone(), sealed })
            .await?;
        // After `dc-hub restore` of an old backup, the store has keys that the log has never heard of.
        self.add_keys(&record.installation, &all, known).await?;
        // A revoked node may know the last of them, also if an interrupted attempt has added it.
        self.rotate().await?;
        Ok(format!("{} has the store's keys, and passes them on to the other full nodes.", self.name()))
    }

    /// The log has the first `known` of them.
    async fn add_keys(&self, installation: &str, all: &[HubKey], known: usize) -> Result<()> {
        let commands = keys::additions(installation, all, known, &self.log.state().store_key_recipients())?;
        for command in commands {
            self.commit(command).await?;
        }
        Ok(())
    }

    fn info(&self, state: &ControlState) -> StoreKeyInfo {
        let url = self.config.now().store.as_ref().map(|store| store.url.to_string()).unwrap_or_default();
        let Some(record) = state.store() else { return StoreKeyInfo { url, ..StoreKeyInfo::default() } };
        StoreKeyInfo {
            url,
            installation: record.installation.clone(),
            key: record.keys.last().map(|id| format!("{id:016x}")),
            nodes: record.holders.keys().filter_map(|node| self.relay.name_of(*node)).collect(),
            generation: record.generation(),
        }
    }

    async fn commit(&self, command: StoreKeyCommand) -> Result<()> {
        Ok(cluster::sharing::tell(&self.log, ControlCommand::StoreKeys(command)).await?)
    }

    fn bucket(&self) -> Result<Bucket> {
        let config = self.config.now();
        let settings = config.store.as_ref().with_context(|| {
            format!(
                "{} runs without [store]: add that section to its configuration, and restart it",
                self.name()
            )
        })?;
        Ok(Bucket::open(settings)?)
    }

    fn public_key(&self) -> String {
        self.identity.opening_key().sealing_key().to_text()
    }

    fn name(&self) -> String {
        self.config.now().hub.name.clone()
    }

    fn is_full(&self) -> bool {
        self.config.now().control.role == NodeRole::Full
    }
}

fn checked_recovery_key(record: &StoreRecord, text: &str) -> Result<RecoveryKey> {
    let recovery = RecoveryKey::parse(text).map_err(|error| anyhow::anyhow!("the text {error}"))?;
    ensure!(recovery.public_text() == record.recovery_key, "this is not the recovery key of this hub");
    Ok(recovery)
}
