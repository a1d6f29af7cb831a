//! Which hub nodes can sign certificates.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::problem::{Problem, ProblemKind};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct IssuerStatus {
    /// Nodes that have an issuer and are up.
    pub living: Vec<String>,
    /// Nodes that have an issuer and are down.
    pub down: Vec<String>,
    /// The hub needs an issuer, and certainly no node that is up has one.
    pub missing: bool,
}

impl IssuerStatus {
    pub(super) fn problem(&self) -> Option<Problem> {
        let why = match self.down.as_slice() {
            [] => "no node has an issuer".to_owned(),
            down => format!("the only issuers are on nodes that are down ({})", down.join(", ")),
        };
        self.missing
            .then(|| Problem::new(ProblemKind::NoIssuer, "", "no hub node can sign certificates", &why))
    }
}
