//! Puts this node's `vault.shorten_after_s` into the control log.

use std::time::Duration;

use control_log::ControlLog;
use decide::control::ControlCommand;
use decide::control::waits::WaitCommand;

use super::sharing::{self, ShareError};
use crate::config::HubConfig;

/// This node's wait, if that is longer than the hub's.
pub fn unagreed(log: &ControlLog, config: &HubConfig) -> Option<Duration> {
    config.vault.shorten_after.filter(|own| *own > log.state().shorten_after())
}

pub async fn tell(log: &ControlLog, config: &HubConfig) -> Result<(), ShareError> {
    let (state, node, shorten_after) =
        (log.state(), config.control.node, config.vault.shorten_after.unwrap_or_default());
    let is_member = state.nodes().get(&node).is_some_and(|known| !known.removed);
    if !is_member || state.waits().is_told(node, shorten_after) {
        return Ok(());
    }
    sharing::tell(log, ControlCommand::Waits(WaitCommand::Configure { node, shorten_after })).await
}

/// A change that comes right after a start or a reload must wait like any other. After an error it must not be made, since
/// the log may have a leader again by then.
pub async fn tell_before_change(log: &ControlLog, config: &HubConfig) -> Result<(), ShareError> {
    match unagreed(log, config).is_some() {
        true => tell(log, config).await,
        false => Ok(()),
    }
}
