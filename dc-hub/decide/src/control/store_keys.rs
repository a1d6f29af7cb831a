//! The hub's object store, and which nodes have its keys. The log has keys only in encrypted form.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use wire::UnixMicros;

use crate::ids::NodeId;

/// No key is ever dropped, since objects are not encrypted again.
pub const HUB_KEYS_MAX: usize = 1000;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoreRecord {
    /// What the store's marker must say.
    pub installation: String,
    /// The public half of the recovery key. It never changes.
    pub recovery_key: String,
    /// When `holdfast store init` took effect, by the leader's clock.
    pub since: UnixMicros,
    /// The ids of the hub keys, oldest first. The last one encrypts new objects.
    pub keys: Vec<u64>,
    /// A node that was removed stays here until the next rotation.
    pub holders: BTreeMap<NodeId, SealedKeys>,
    /// The public keys of nodes that wait for the hub keys.
    pub requests: BTreeMap<NodeId, String>,
    /// The last time that a lost store was replaced by an empty one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replaced: Option<Replacement>,
}

/// Each replacement adds a hub key, so the key of a pack tells which store it was uploaded to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Replacement {
    /// The number of keys that the lost stores have had. The new store's marker states it.
    pub generation: u32,
    /// By the leader's clock.
    pub at: UnixMicros,
}

impl StoreRecord {
    /// 0 for the hub's first store.
    pub fn generation(&self) -> u32 {
        self.replaced.map_or(0, |replaced| replaced.generation)
    }
}

/// All hub keys, for one node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SealedKeys {
    /// The node's public key.
    pub to: String,
    pub sealed: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum StoreKeyCommand {
    /// From here on the hub has a store.
    Init { installation: String, recovery_key: String, key: u64, holders: BTreeMap<NodeId, SealedKeys> },
    /// A node that is new, or has a new private key, asks for the hub keys.
    Request { node: NodeId, to: String },
    /// Answers a request. `newest` is the last key that was sealed.
    Grant { node: NodeId, newest: u64, keys: SealedKeys },
    /// Adds `key` after the key `after`. `holders` must be exactly the [recipients](super::ControlState::store_key_recipients).
    Rotate { after: u64, key: u64, holders: BTreeMap<NodeId, SealedKeys> },
    /// Like `Rotate`, and gives up all that was stored with the earlier keys: the hub goes on in an empty store.
    Replace { after: u64, key: u64, holders: BTreeMap<NodeId, SealedKeys> },
    /// Gives a node the keys that the recovery key has opened. `keys` begins with those that the log knows.
    Recover { node: NodeId, keys: Vec<u64>, sealed: SealedKeys },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error, Serialize, Deserialize)]
pub enum StoreKeyRefusal {
    #[error("this hub has a store already")]
    HasStore,
    #[error("this hub has no store: add [store] to its configuration, then run `holdfast store init`")]
    NoStore,
    #[error("the hub's keys or nodes have changed in the meantime: try again")]
    Changed,
    #[error("the hub has had {HUB_KEYS_MAX} keys, which is the limit")]
    TooManyKeys,
}
