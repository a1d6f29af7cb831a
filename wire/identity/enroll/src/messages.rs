//! What a machine and the hub exchange, as JSON. Certificates are in PEM format.

pub use api::joining::{Certificates, HubNodeInfo, JoinRequest, JoinResponse, MachineKind, RootCertificate};
use serde::{Deserialize, Serialize};

/// The size of any of these messages, except [`JoinResponse`].
pub const MESSAGE_BYTES_MAX: usize = 64 << 10;
/// Leaves room for a camera catalog.
pub const JOIN_RESPONSE_BYTES_MAX: usize = 4 << 20;

/// The hub's answer on a connection for renewal.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RenewalResponse {
    Renewed(Certificates),
    NotDue,
    Refused(String),
}
