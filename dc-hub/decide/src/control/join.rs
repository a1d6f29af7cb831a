//! Join tokens, and the machines that have joined the hub with one. Only hashes of tokens are stored.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;

use access::SecretHash;
use serde::{Deserialize, Serialize};
use wire::UnixMicros;

use super::membership::NodeRole;
use super::operator::OperatorName;
use crate::ids::{HostId, NodeId, SiteId};

/// Number of stored tokens. Beyond it, the oldest one that can't be used any more is forgotten.
/// Each site of the fleet adds one, so that all of them can be invited.
pub const JOIN_TOKENS_MAX: usize = 2000;
/// Gateways of one site that are in service.
pub const GATEWAYS_MAX: usize = 4;
/// Gateways of one site including revoked ones, which are never forgotten.
pub const GATEWAY_NAMES_MAX: usize = 64;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct JoinRegistry {
    /// Oldest first. Spent tokens are kept, so that an attempt to use one can be attributed.
    pub tokens: Vec<JoinToken>,
    /// The machine that joined last, for each site. It may not have connected yet.
    pub sites: BTreeMap<SiteId, JoinedSite>,
    pub nodes: BTreeMap<NodeId, NodeInvitation>,
    /// Address ranges in which standbys may connect to a site's cameras, besides those that a node's
    /// configuration allows.
    pub camera_networks: BTreeMap<SiteId, Vec<String>>,
    /// By site and name.
    #[serde(default)]
    pub gateways: BTreeMap<SiteId, BTreeMap<String, GatewayRecord>>,
    /// Names in the HTTPS certificate of every hub node, besides its own.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub hub_names: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct JoinToken {
    pub hash: SecretHash,
    pub invitation: Invitation,
    /// By the leader's wall clock.
    pub expires: UnixMicros,
    pub by: OperatorName,
    pub used: Option<UnixMicros>,
    pub cancelled: bool,
}

/// What the bearer of a token becomes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Invitation {
    Site(SiteInvitation),
    Node(NodeInvitation),
    Gateway(QualifiedGatewayName),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SiteInvitation {
    pub site: SiteId,
    /// The site exists. Its present machine is revoked when the new one joins.
    pub replace: bool,
    /// The new machine may fetch what earlier ones recorded.
    pub restore: bool,
    /// Names in the site's HTTPS certificate. A site that chose them itself could impersonate the hub.
    pub https_names: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeInvitation {
    pub name: HostId,
    /// `host:port`
    pub address: String,
    pub role: NodeRole,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct JoinedSite {
    /// The token that it used.
    pub token: SecretHash,
    /// The time of issue in its certificate and in all renewals of it. Earlier certificates are revoked.
    pub certificate: UnixMicros,
    pub https_names: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct QualifiedGatewayName {
    pub site: SiteId,
    pub name: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GatewayRecord {
    /// The token that it joined with; `None` once it is revoked.
    pub token: Option<SecretHash>,
    /// The time of issue in its certificate. Earlier certificates are revoked.
    pub certificate: UnixMicros,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum JoinCommand {
    /// Also cancels unused tokens for the same name.
    CreateToken(Box<JoinToken>),
    CancelToken {
        name: String,
    },
    UseToken(SecretHash),
    SetCameraNetworks {
        site: SiteId,
        networks: Vec<String>,
    },
    /// Also cancels its unused token.
    RevokeGateway(QualifiedGatewayName),
    SetHubNames(Vec<String>),
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error, Serialize, Deserialize)]
pub enum JoinRefusal {
    #[error("this hub doesn't know the token: check that it was copied completely, or create a new one")]
    UnknownToken,
    #[error("the token for {0} was already used, and works only once: create a new one at the hub")]
    Used(String),
    #[error("the token for {0} has expired: create a new one at the hub")]
    Expired(String),
    #[error("the token for {0} was cancelled or replaced by a newer one: create a new one at the hub")]
    Cancelled(String),
    #[error("there is no unused token for {0}")]
    NoOpenToken(String),
    #[error("site {0} already exists: to give it a new machine, use `holdfast site replace {0}`")]
    SiteExists(SiteId),
    #[error("the name {0} belongs to another site or hub node: choose a different one")]
    NameTaken(String),
    #[error("there are at least {JOIN_TOKENS_MAX} unused tokens: cancel some, or wait until they expire")]
    TooManyTokens,
    #[error("the recorder of {0} is revoked: add a gateway once its replacement has connected")]
    RecorderRevoked(SiteId),
    #[error("site {0} already has {GATEWAYS_MAX} gateways: revoke one with `holdfast gateway revoke`")]
    TooManyGateways(SiteId),
    #[error("site {0} has had {GATEWAY_NAMES_MAX} gateways: reuse the name of a revoked one")]
    TooManyGatewayNames(SiteId),
}

impl fmt::Display for QualifiedGatewayName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.site, self.name)
    }
}

impl GatewayRecord {
    pub fn is_revoked(&self) -> bool {
        self.token.is_none()
    }
}

impl Invitation {
    /// The name of the site or node, or `site/name` of a gateway.
    pub fn name(&self) -> Cow<'_, str> {
        match self {
            Self::Site(invitation) => invitation.site.as_str().into(),
            Self::Node(invitation) => invitation.name.as_str().into(),
            Self::Gateway(gateway) => gateway.to_string().into(),
        }
    }
}

impl JoinToken {
    pub fn check_usable(&self, now: UnixMicros) -> Result<(), JoinRefusal> {
        let refusal = match self {
            Self { used: Some(_), .. } => JoinRefusal::Used,
            Self { cancelled: true, .. } => JoinRefusal::Cancelled,
            _ if now >= self.expires => JoinRefusal::Expired,
            _ => return Ok(()),
        };
        Err(refusal(self.invitation.name().into_owned()))
    }
}

impl JoinRegistry {
    pub fn token(&self, hash: SecretHash) -> Option<&JoinToken> {
        self.tokens.iter().find(|token| token.hash == hash)
    }

    pub fn gateway(&self, site: &SiteId, name: &str) -> Option<&GatewayRecord> {
        self.gateways.get(site)?.get(name)
    }

    /// The names of a site's gateways that have joined and aren't revoked.
    pub fn gateways_of<'a>(&'a self, site: &SiteId) -> impl Iterator<Item = &'a str> + use<'a> {
        let gateways = self.gateways.get(site).into_iter().flatten();
        gateways.filter(|(_, gateway)| !gateway.is_revoked()).map(|(name, _)| name.as_str())
    }

    pub fn networks_of(&self, site: &SiteId) -> &[String] {
        self.camera_networks.get(site).map_or(&[], Vec::as_slice)
    }

    /// Also if its token is spent.
    pub fn has_invited(&self, site: &SiteId) -> bool {
        self.tokens.iter().any(|token| token.invitation.name() == site.as_str())
    }

    /// Whether another machine has joined as this site since `certificate` was issued.
    pub fn is_replaced(&self, site: &SiteId, certificate: UnixMicros) -> bool {
        self.sites.get(site).is_some_and(|joined| certificate < joined.certificate)
    }

    pub(super) fn joined_sites(&self) -> &BTreeMap<SiteId, JoinedSite> {
        &self.sites
    }

    /// Returns whether there was an unused token.
    pub(super) fn cancel_token(&mut self, name: &str) -> bool {
        let mut unused = self.tokens.iter_mut().filter(|token| token.used.is_none() && !token.cancelled);
        let Some(token) = unused.find(|token| token.invitation.name() == name) else { return false };
        token.cancelled = true;
        true
    }
}
