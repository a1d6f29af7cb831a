//! The keys of a hub's object store.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct NewStore {
    /// The public half of the recovery key: X25519, as 64 hex digits. `holdfast store init` makes both halves.
    pub recovery_public_key: String,
}

/// Not `Debug`, since it is a secret.
#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct StoreUnlock {
    /// The text of the recovery key's file. The hub forgets it at once.
    #[schema(max_length = 65536)]
    pub recovery_key: String,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct StoreKeyInfo {
    pub url: String,
    /// The hub's id in the store's `holdfast.json`.
    pub installation: String,
    /// The id of the hub key that encrypts new objects. Null in a dry run before the first one.
    pub key: Option<String>,
    /// The nodes that have the hub keys.
    pub nodes: Vec<String>,
    /// It rises whenever a lost store is replaced. 0 for the hub's first store.
    pub generation: u32,
}
