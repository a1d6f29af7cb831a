//! Puts this node's `vault.shorten_after_s` into the control log.

use std::time::Duration;

use control_log::ControlLog;
use decide::control::waits::WaitCommand;
use decide::control::{ControlCommand, LogFormat};

use super::sharing::{self, ShareError};
use crate::config::HubConfig;

/// This node's wait, if that is longer than the hub's.
pub fn unagreed(log: &ControlLog, config: &HubConfig) -> Option<Duration> {
    config.vault.shorten_after.filter(|own| *own > log.state().shorten_after())
}

pub fn can_be_told(log: &ControlLog) -> bool {
    log.state().format() >= LogFormat::WAITS || log.do_all_members_read(LogFormat::WAITS)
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

/// Before a change that shortens the retention of a site. While a node runs an earlier release, only the site delays that.
pub async fn cover_sites(log: &ControlLog) -> Result<(), ShareError> {
    match log.state().format() < LogFormat::SITE_WAITS && log.do_all_members_read(LogFormat::SITE_WAITS) {
        true => sharing::tell(log, ControlCommand::Waits(WaitCommand::CoverSites)).await,
        false => Ok(()),
    }
}

/// A change that comes right after a start or a reload must wait like any other. After an error it must not be made, since
/// the log may have a leader again by then.
pub async fn tell_before_change(log: &ControlLog, config: &HubConfig) -> Result<(), ShareError> {
    match unagreed(log, config).is_some() && can_be_told(log) {
        true => tell(log, config).await,
        false => Ok(()),
    }
}
