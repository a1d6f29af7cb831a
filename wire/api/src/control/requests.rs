//! Operators' requests about sites and hub nodes.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::NameError;
use wire::id::check_slug;

use super::internal::Internal;
use super::keepers::{DrainProgress, LostFootage};

/// Checked when it is read, so a client sends what was typed and the hub says what is wrong with it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String")]
pub struct HostName(pub String);

impl TryFrom<String> for HostName {
    type Error = NameError;

    fn try_from(text: String) -> Result<Self, NameError> {
        check_slug(&text)?;
        Ok(Self(text))
    }
}

/// A request about one site.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(tag = "action", rename_all = "kebab-case")]
pub enum SiteRequest {
    /// The standby takes over now and keeps authority until an operator returns it.
    Failover {
        /// `None`: the site's standby host.
        #[schema(value_type = Option<String>)]
        to: Option<HostName>,
        reason: String,
    },
    /// Returns authority to the site as soon as both have recorded in parallel.
    Failback,
    /// Moves authority from the standby to another host.
    Relocate {
        #[schema(value_type = String)]
        to: HostName,
        reason: String,
    },
    /// Sets the preferred standby hosts.
    Prefer {
        #[schema(value_type = Vec<String>)]
        hosts: Vec<HostName>,
    },
    /// The site uploads to another node from now on. Its older footage stays where it is.
    MoveVault {
        #[schema(value_type = String)]
        to: HostName,
    },
    /// Announces that the site's recorder will be silent.
    Maintenance {
        /// For how long; `None` ends the maintenance.
        for_s: Option<u64>,
    },
    /// Allows the site's present machine to fetch what earlier ones recorded.
    AllowRestore {
        /// At most 30 days.
        for_s: u64,
    },
    EndRestore,
    /// Accepts that the site's line is too thin, so that this is no problem until it gets worse.
    AcceptLine {
        /// Takes the acceptance back.
        #[serde(default)]
        undo: bool,
    },
    /// Revokes the certificates of the site's machine, for example because it was stolen.
    Revoke {
        /// Revoke the site permanently: its name can't be used again, and it has no standby.
        #[serde(default)]
        for_ever: bool,
    },
    /// Takes the site out of service until a machine with a new certificate connects.
    Remove {
        reason: String,
        /// Remove it even if its recorder is running.
        #[serde(default)]
        running: bool,
        /// Remove it even if it has footage that the hub lacks, or if that is unknown. Without this, the refusal names that footage.
        #[serde(default)]
        accept_loss: bool,
    },
}

impl SiteRequest {
    /// Whether it decides which machines belong to the site or keep its footage, what they may have, or what the hub does without.
    pub fn is_for_administrators(&self) -> bool {
        matches!(
            self,
            Self::MoveVault { .. }
                | Self::AllowRestore { .. }
                | Self::EndRestore
                | Self::AcceptLine { .. }
                | Self::Revoke { .. }
                | Self::Remove { .. }
        )
    }
}

/// The body of a request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SiteRequestBody {
    #[serde(flatten)]
    pub request: SiteRequest,
    /// The operator's name. Only whoever has the daemon's own token may choose it.
    #[serde(default)]
    pub by: String,
    /// Only report what would happen.
    #[serde(default)]
    pub dry_run: bool,
}

/// The body of a request to resume deletion after the control log was restored.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct DeletionBody {
    /// The operator's name. Only whoever has the daemon's own token may choose it.
    #[serde(default)]
    pub by: String,
    /// Only report what would happen.
    #[serde(default)]
    pub dry_run: bool,
}

/// The result of a request.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct RequestOutcome {
    /// The log index of the command; `None` for a dry run.
    pub index: Option<u64>,
    /// The immediate changes.
    #[schema(value_type = Vec<Object>)]
    pub events: Vec<Internal>,
    pub message: String,
}

/// A request about one hub node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(tag = "action", rename_all = "kebab-case")]
pub enum NodeRequest {
    /// Adds a running node to the voters.
    Add {
        /// Its id: higher than any used before.
        node: u64,
        name: String,
        /// Where sites and the other nodes reach it: `host:port`.
        address: String,
        /// It only votes and stores no footage.
        #[serde(default)]
        witness: bool,
    },
    /// Moves a node's sites to other nodes and copies its footage there, so that it can be removed. It gets no new sites or
    /// standbys. Answers at once; `GET /nodes/{name}/drain` shows the progress.
    Drain { name: String },
    /// The node stops copying and gets sites and standbys again. What has moved stays where it is now.
    CancelDrain { name: String },
    /// Removes a node from the voters permanently.
    Remove {
        name: String,
        /// Remove it even if it has footage or runs standbys, or two voters are left, since it is lost.
        #[serde(default)]
        lost: bool,
    },
    /// Revokes a node permanently: its keys may be in the wrong hands.
    Revoke {
        name: String,
        /// Revoke it even if it keeps vaults or runs standbys.
        #[serde(default)]
        lost: bool,
    },
}

/// The body of a request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct NodeRequestBody {
    #[serde(flatten)]
    pub request: NodeRequest,
    /// The operator's name. Only whoever has the daemon's own token may choose it.
    #[serde(default)]
    pub by: String,
    /// Accept two voters, although the hub then stops whenever one of them does.
    #[serde(default)]
    pub two_voters: bool,
    /// Only report what would happen.
    #[serde(default)]
    pub dry_run: bool,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct NodeRequestOutcome {
    pub message: String,
    /// With `lost`: what is lost for good with the node, for each site that had footage there.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub lost: Vec<LostFootage>,
    /// With `drain`: what there is to do.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drain: Option<DrainProgress>,
}
