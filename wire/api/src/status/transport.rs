//! How a connection reaches the hub.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::transport::Carrier;

/// What carries a connection now: `tcp` where UDP is blocked, slower or switched off.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
#[schema(as = LinkTransport)]
pub enum Transport {
    Udp,
    Tcp,
}

impl Transport {
    /// To follow the description of a connection. Empty in the usual case.
    pub fn remark(transport: Option<Self>) -> &'static str {
        if transport == Some(Self::Tcp) {
            ", over TCP because UDP is blocked, slower or switched off"
        } else {
            ""
        }
    }
}

impl From<Carrier> for Transport {
    fn from(carrier: Carrier) -> Self {
        match carrier {
            Carrier::Udp => Self::Udp,
            Carrier::Tcp => Self::Tcp,
        }
    }
}
