//! The sites that encrypt their footage, as the hub knows them.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::UnixMicros;

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct EncryptingSites {
    pub sites: Vec<EncryptingSite>,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct EncryptingSite {
    pub site: String,
    pub confirmed: Option<RecorderAddress>,
    /// Where its recorder was seen last, if it gets no keys and no footage there.
    pub waiting: Option<RecorderAddress>,
    /// Its partner, if that keeps a plain copy.
    pub plain_at: Option<String>,
    /// What its recorder records at the address at which it waits. Null unless it is connected from there, and from nowhere else.
    #[serde(default)]
    pub recording_there: Option<RecordingThere>,
    /// It says that it still encrypts for a recovery key that was replaced.
    #[serde(default)]
    pub old_key: bool,
}

/// A recorder that was carried away doesn't reach its cameras.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RecordingThere {
    /// All cameras of the site.
    pub cameras: usize,
    /// Those that it records itself. Another device at a camera's address doesn't count.
    pub recorded: usize,
    /// Those that are outside their hours of recording.
    pub paused: usize,
    /// Since when it has been recording one of them over its present connection. Null if it records none.
    #[schema(value_type = Option<i64>)]
    pub since_us: Option<UnixMicros>,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct RecorderAddress {
    /// Stands for this address and this boot of the recorder.
    pub id: String,
    /// An IPv4 address, or an IPv6 network.
    pub address: String,
    /// With this or `shared`, a confirmation lasts only until the recorder loses its power.
    pub by_proxy: bool,
    /// Another site has this address too.
    pub shared: bool,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ConfirmAddresses {
    /// For each of up to 200 sites, the `id` of the address at which it waits.
    pub sites: BTreeMap<String, String>,
}

impl ConfirmAddresses {
    pub const SITES_MAX: usize = 200;
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewHubKey {
    /// 64 hex digits, which `holdfast encryption init` derives from the recovery key.
    pub key: String,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct HubKeyHolders {
    pub fingerprint: String,
    /// The nodes that have the key by now.
    pub nodes: Vec<String>,
}
