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
    /// Cameras that their standby couldn't record now, and why.
    #[serde(default)]
    #[schema(required)]
    pub not_protected: BTreeMap<String, String>,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct LossCase {
    pub lost: Vec<String>,
    /// The standby host of each site.
    pub placed: BTreeMap<String, String>,
    /// Sites without one, with the reason for each host.
    pub unplaced: BTreeMap<String, BTreeMap<String, String>>,
}
