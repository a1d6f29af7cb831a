//! Gets this node the keys that open those of the sites: from the control log, from another node, or from an operator.

use std::collections::BTreeMap;
use std::sync::Arc;

use anyhow::{Context, Result};
use base64::Engine;
use base64::prelude::BASE64_STANDARD as BASE64;
use bytes::Bytes;
use cluster::relay::{NodeReach, call};
use cluster::{NodeContext, sharing};
use decide::NodeId;
use decide::control::encryption::EncryptionCommand;
use decide::control::{ControlCommand, NodeRole};
use service::workers::Worker;
use tokio::sync::watch;
use wire::footage_key::{HubSecret, RecoveryFingerprint, SiteKey, site_hash};
use wire::transport::Identity;
use wire::{SiteId, proto};

// The question is a fingerprint.
call!(KEY = "encryption.key": String => Option<HubSecret>);

const PURPOSE: &str = "the hub's key for sites";

pub struct HubKeys {
    pub(super) node: NodeContext,
    /// By fingerprint.
    held: watch::Sender<BTreeMap<String, HubSecret>>,
}

/// The command that gives a node this key.
pub fn hold_key(key: &HubSecret, node: NodeId, identity: &Identity) -> Result<ControlCommand> {
    let sealed =
        identity.opening_key().sealing_key().seal_bytes(PURPOSE, String::from(key.clone()).as_bytes())?;
    let (fingerprint, sealed) = (key.fingerprint().to_string(), BASE64.encode(sealed));
    Ok(ControlCommand::Encryption(EncryptionCommand::HoldKey { fingerprint, node, sealed }))
}

impl HubKeys {
    pub fn start(node: &NodeContext) -> Arc<Self> {
        let keys = Arc::new(Self { node: node.clone(), held: watch::Sender::default() });
        node.relay.answer(KEY, &keys.held, |held, fingerprint| async move {
            Ok(held.borrow().get(&fingerprint).cloned())
        });
        if node.config.now().control.role == NodeRole::Full {
            node.workers.keep_running("keys for encrypting sites", keys.clone(), |keys, worker| {
                Box::pin(keys.collect(worker))
            });
        }
        keys
    }

    async fn collect(&self, worker: &Worker) {
        loop {
            let known = self.node.log.state().encryption().keys.clone();
            for (fingerprint, holders) in &known {
                // The sites that need the key report its lack.
                if let Err(why) = self.get(fingerprint, holders).await {
                    worker.postpone(why);
                }
            }
            worker.rest_until(self.node.log.wait_for(|state| state.encryption().keys != known)).await;
        }
    }

    async fn get(&self, fingerprint: &String, holders: &BTreeMap<NodeId, String>) -> Result<()> {
        // A node has a new id after `dc-hub restore`, so every copy is tried.
        let open = |sealed: &String| {
            let text = self.node.identity.opening_key().open_bytes(PURPOSE, &BASE64.decode(sealed).ok()?)?;
            HubSecret::try_from(String::from_utf8(text).ok()?).ok()
        };
        if let Some(key) = holders.values().find_map(open) {
            self.use_key(key);
            return Ok(());
        }
        let relay = &self.node.relay;
        let up = relay.members().into_keys().filter(|node| relay.reach(*node) == NodeReach::Up).collect();
        let mut answers =
            relay.ask_all(up, KEY, fingerprint).await.into_values().filter_map(|answer| answer.ok()?);
        let key = answers.find(|key| key.fingerprint().to_string() == *fingerprint);
        self.take(key.context("no node that is up has the key: run `holdfast encryption init`")?).await
    }

    /// It is used only once the log has it, which also shows that every node knows encryption.
    pub(super) async fn take(&self, key: HubSecret) -> Result<()> {
        sharing::commit(&self.node.log, hold_key(&key, self.node.me(), &self.node.identity)?).await?;
        self.use_key(key);
        Ok(())
    }

    fn use_key(&self, key: HubSecret) {
        service::secret_memory::forbid_core_dumps();
        self.held.send_if_modified(|held| held.insert(key.fingerprint().to_string(), key).is_none());
    }

    pub(super) fn has(&self, fingerprint: &RecoveryFingerprint) -> bool {
        self.held.borrow().contains_key(&fingerprint.to_string())
    }

    pub(super) fn all(&self) -> Vec<HubSecret> {
        self.held.borrow().values().cloned().collect()
    }

    pub fn count(&self) -> usize {
        self.held.borrow().len()
    }

    pub async fn until_more_than(&self, count: usize) {
        let _ = self.held.subscribe().wait_for(|held| held.len() > count).await; // never fails: the sender exists
    }

    /// Only a key that a machine of this site has made.
    pub(super) fn open(&self, sealed: &[u8], machine: &SiteId) -> Option<SiteKey> {
        let (key, maker) = self.held.borrow().values().find_map(|hub| hub.open(sealed))?;
        (maker == site_hash(machine)).then_some(key)
    }

    /// A part of `site`'s footage that `machine` has sent without having its key.
    pub fn open_part(
        &self,
        machine: &SiteId,
        site: &SiteId,
        locked: &proto::Locked,
        data: Bytes,
    ) -> Option<Bytes> {
        self.open(&locked.key, machine)?
            .for_footage_of(&site_hash(site))
            .decrypt(&locked.seal, data.into())
            .map(Bytes::from)
    }
}
