//! What a joining machine and the hub exchange. Certificates are in PEM format.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct RootCertificate {
    pub certificate: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum MachineKind {
    Site,
    Node,
    Gateway,
}

impl MachineKind {
    /// The daemon that such a machine runs.
    pub fn program(self) -> &'static str {
        match self {
            Self::Site => "site-agent",
            Self::Node => "dc-hub",
            Self::Gateway => "holdfast-gateway",
        }
    }
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct JoinRequest {
    pub token: String,
    pub kind: MachineKind,
    /// The name that the machine expects. A token for another name is refused, and stays valid.
    pub name: Option<String>,
    /// PKCS #10. Only its public key is used.
    #[schema(max_length = 65536)]
    pub signing_request: String,
    /// For a site: the public key with which the passwords in `cameras` of the answer are encrypted.
    pub sealing_key: Option<String>,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct JoinResponse {
    pub name: String,
    pub certificates: Certificates,
    /// The host that sites connect to. If it is absent, they use the host of this request.
    pub hub_host: Option<String>,
    pub hub_port: u16,
    /// Whether the HTTPS certificate has names under which other machines can connect.
    pub serves_https: bool,
    /// Whether a site may fetch what its earlier machines recorded.
    pub restore: bool,
    /// For a machine that replaces another: the site's camera catalog, in the agent's own format.
    pub cameras: Option<String>,
    /// For a hub node: all nodes, including itself.
    pub nodes: Vec<HubNodeInfo>,
    /// For a hub node: the hub's `vault.shorten_after_s`.
    #[serde(default)]
    pub shorten_after_s: u64,
    /// The `vault.site_keep_days_min` of the node that answers.
    #[serde(default)]
    pub site_keep_days_min: Option<f64>,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct HubNodeInfo {
    pub id: u64,
    pub name: String,
    pub address: String,
    pub witness: bool,
}

/// Two certificate chains for the same key.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct Certificates {
    /// For connections between sites and hub nodes.
    pub identity: String,
    pub https: String,
}

/// The names under which browsers and `holdfast` reach any node of the hub.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct HubNames {
    /// Host names and IP addresses, at most 8.
    pub names: Vec<String>,
}
