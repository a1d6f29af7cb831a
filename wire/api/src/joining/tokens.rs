//! Join tokens, and what else administrators allow a site.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::machines::MachineKind;

#[derive(Serialize, Deserialize, ToSchema)]
pub struct JoinTokenOptions {
    /// For how long the token works. The default is one day, the limit 30 days.
    pub valid_s: Option<u64>,
    /// Where the new machine reaches this API. The default is the node's own address, or else that of this request.
    pub url: Option<String>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct SiteTokenRequest {
    pub site: String,
    /// Address ranges in which standbys may connect to the site's cameras. If empty, earlier ranges are kept.
    #[serde(default)]
    pub camera_networks: Vec<String>,
    /// Host names and IP addresses under which the site serves HTTPS. If empty, earlier names are kept.
    #[serde(default)]
    pub https_names: Vec<String>,
    /// The site exists, and its machine is revoked when the new one joins.
    #[serde(default)]
    pub replace: bool,
    /// Revoke the present machine now.
    #[serde(default)]
    pub stolen: bool,
    /// The new machine fetches the site's footage from the hub.
    #[serde(default)]
    pub restore: bool,
    #[serde(flatten)]
    pub options: JoinTokenOptions,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct NodeTokenRequest {
    pub name: String,
    /// Where sites and other nodes reach it: `HOST` or `HOST:PORT`.
    pub address: String,
    /// It only votes, and stores no footage.
    #[serde(default)]
    pub witness: bool,
    #[serde(flatten)]
    pub options: JoinTokenOptions,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct GatewayTokenRequest {
    pub site: String,
    /// A gateway of the site with the same name is revoked when the new one joins.
    pub name: String,
    #[serde(flatten)]
    pub options: JoinTokenOptions,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct CreatedJoinToken {
    pub name: String,
    /// Shown only this once. Empty for a dry run.
    pub token: String,
    pub url: String,
    /// To be run as root on the new machine.
    pub command: String,
    pub expires_us: i64,
    /// What else the operator should know. May be empty.
    pub message: String,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct JoinTokenList {
    /// Oldest first, at most 2,000.
    pub tokens: Vec<JoinTokenSummary>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct JoinTokenSummary {
    pub name: String,
    pub kind: MachineKind,
    pub state: JoinTokenState,
    pub by: String,
    pub expires_us: i64,
    pub used_us: Option<i64>,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum JoinTokenState {
    Open,
    Used,
    Expired,
    Cancelled,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct RemainingGateways {
    pub gateways: Vec<String>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct CameraNetworks {
    /// Address ranges such as `10.7.1.0/24`.
    pub networks: Vec<String>,
}

impl CameraNetworks {
    /// Of one site.
    pub const MAX: usize = 32;

    /// In the one spelling that every release reads.
    pub fn read(networks: &[String]) -> Result<Vec<String>, String> {
        if networks.len() > Self::MAX {
            return Err(format!("at most {} are allowed", Self::MAX));
        }
        let read = |text: &String| match text.parse::<input::address_range::AddressRange>() {
            Ok(range) => Ok(range.to_string()),
            Err(error) => Err(format!("`{text:.60}` {error}")),
        };
        networks.iter().map(read).collect()
    }
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct CameraNetworkView {
    /// Address ranges such as `10.7.1.0/24`.
    pub networks: Vec<String>,
    /// What the answering node's `hub.toml` allows besides.
    pub configured: Vec<String>,
    /// The IP addresses of the site's cameras that are in none of these. Host names aren't looked up.
    pub outside: Vec<String>,
    /// Ranges for those addresses. The site has reported the addresses, so a person must check them.
    pub proposed: Vec<String>,
}
