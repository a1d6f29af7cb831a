//! What every part of a running node may use.

use control_log::ControlLog;
use decide::NodeId;
use service::workers::Workers;
use vault::Vault;
use wire::transport::Identity;

use crate::config::RunningConfig;
use crate::relay::Relay;

/// Clones share everything.
#[derive(Clone)]
pub struct NodeContext {
    pub config: RunningConfig,
    pub identity: Identity,
    pub log: ControlLog,
    pub relay: Relay,
    pub vault: Vault,
    pub workers: Workers,
}

impl NodeContext {
    pub fn me(&self) -> NodeId {
        self.relay.me()
    }
}
