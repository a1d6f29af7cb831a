//! Whether every site has a standby, also if hub nodes were lost.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

pub use crate::status::{HostCapacity, StandbyLoad};

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct NodeFailures {
    /// How many nodes fail at once: 0 to 3, by default 1.
    #[param(maximum = 3)]
    pub lose: Option<usize>,
}

/// Covers the sites that you may see.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct CapacityPlan {
    /// Every site has a standby in every case.
    pub ok: bool,
    pub lose: usize,
    pub hosts: BTreeMap<String, HostCapacity>,
    pub cases: Vec<LossCase>,
    /// The nodes that don't answer now. They count as lost in every case.
    #[serde(default)]
    #[schema(required)]
    pub down: Vec<String>,
    /// What the loss of each failure domain would mean. Empty unless a node names its domain.
    #[serde(default)]
    #[schema(required)]
    pub domains: Vec<DomainLoss>,
    /// Cameras that their standby couldn't record now, and why.
    #[serde(default)]
    #[schema(required)]
    pub not_protected: BTreeMap<String, String>,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct LossCase {
    pub lost: Vec<String>,
    /// Whether the other voters can still decide. If not, no standby can be started.
    pub has_majority: bool,
    /// The standby host of each site.
    pub placed: BTreeMap<String, String>,
    /// Sites without one, with the reason for each host.
    pub unplaced: BTreeMap<String, BTreeMap<String, String>>,
}

/// What follows if all nodes of one failure domain are lost, witnesses too.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct DomainLoss {
    /// A node that names no domain is one of its own, under its name.
    pub domain: String,
    /// The hub keeps a majority and an issuer, every site has a standby, and no footage or case is lost with the nodes.
    pub ok: bool,
    #[serde(flatten)]
    pub case: LossCase,
    /// The domain's nodes that can sign certificates.
    pub issuers_lost: Vec<String>,
    /// The other nodes that can.
    pub issuers_left: Vec<String>,
    /// The hub has an object store. It can't know where that stands, and assumes that it survives.
    pub has_store: bool,
    /// The sites with acknowledged footage that the hub has only on these nodes. They send again what they still have.
    pub sites_losing_footage: Vec<String>,
    /// The exports of the cases whose copies are all on these nodes.
    pub cases_lost: Vec<String>,
}

impl DomainLoss {
    /// Whether the domain has all issuers. It is no fault of the domain if the hub has none anywhere.
    pub fn loses_last_issuer(&self) -> bool {
        !self.issuers_lost.is_empty() && self.issuers_left.is_empty()
    }
}
