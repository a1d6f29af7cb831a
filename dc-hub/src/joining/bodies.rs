//! Requests and answers about join tokens.

use decide::control::join::{Invitation, JoinRefusal, JoinRegistry, JoinToken};
use enroll::messages::MachineKind;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

#[derive(Deserialize, ToSchema)]
pub(super) struct JoinTokenOptions {
    /// For how long the token works. The default is one day, the limit 30 days.
    pub valid_s: Option<u64>,
    /// Where the new machine reaches this API. The default is the node's own address, or else that of this request.
    pub url: Option<String>,
}

#[derive(Deserialize, ToSchema)]
pub(super) struct SiteTokenRequest {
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

#[derive(Deserialize, ToSchema)]
pub(super) struct NodeTokenRequest {
    pub name: String,
    /// Where sites and other nodes reach it: `HOST` or `HOST:PORT`.
    pub address: String,
    /// It only votes, and stores no footage.
    #[serde(default)]
    pub witness: bool,
    #[serde(flatten)]
    pub options: JoinTokenOptions,
}

#[derive(Serialize, ToSchema)]
pub(super) struct CreatedJoinToken {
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

#[derive(Serialize, ToSchema)]
pub(super) struct JoinTokenList {
    /// Oldest first, at most 2,000.
    tokens: Vec<JoinTokenSummary>,
}

#[derive(Serialize, ToSchema)]
struct JoinTokenSummary {
    name: String,
    kind: MachineKind,
    state: JoinTokenState,
    by: String,
    expires_us: i64,
    used_us: Option<i64>,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "lowercase")]
enum JoinTokenState {
    Open,
    Used,
    Expired,
    Cancelled,
}

impl JoinTokenList {
    pub(super) fn of(joins: &JoinRegistry) -> Self {
        let now = wire::clock::wall();
        let summary = |token: &JoinToken| JoinTokenSummary {
            name: token.invitation.name().into_owned(),
            kind: machine_kind(&token.invitation),
            state: match token.check_usable(now) {
                Ok(()) => JoinTokenState::Open,
                Err(JoinRefusal::Used(_)) => JoinTokenState::Used,
                Err(JoinRefusal::Expired(_)) => JoinTokenState::Expired,
                Err(_) => JoinTokenState::Cancelled,
            },
            by: token.by.clone(),
            expires_us: token.expires.0,
            used_us: token.used.map(|used| used.0),
        };
        Self { tokens: joins.tokens.iter().map(summary).collect() }
    }
}

pub(super) fn machine_kind(invitation: &Invitation) -> MachineKind {
    match invitation {
        Invitation::Site(_) => MachineKind::Site,
        Invitation::Node(_) => MachineKind::Node,
        Invitation::Gateway(_) => MachineKind::Gateway,
    }
}
