//! New generations of epochs, after the log was restored from a backup.

use std::sync::Arc;

use super::{
    Applied, CommandRefusal, ControlEvent, ControlState, LogPosition, OperatorAlert, RoundEndReason,
    SiteRecord, change_stage, close_round,
};
use crate::authority::AuthorityState;
use crate::control::waits::Spared;
use crate::epoch::{Epoch, Generation};
use crate::ids::SiteId;

/// A site may show a generation up to this far above ours. Higher ones are ignored, so that no site can
/// exhaust the numbers.
const GENERATIONS_AHEAD_MAX: u64 = 1 << 20;

impl ControlState {
    pub(super) fn begin_generation(&mut self, seen: Generation, salt: u64) -> Vec<ControlEvent> {
        let highest = self.sites.values().map(|site| site.epoch.generation).max().unwrap_or_default();
        self.generation = self.generation.max(seen).max(highest).successor(salt);
        self.deletion_suspended = true;
        self.restart_waits();
        self.frozen.clear();
        // They may have been used since the backup was made.
        Arc::make_mut(&mut self.joins).tokens.iter_mut().for_each(|token| token.cancelled = true);
        let mut events = Vec::new();
        for (name, site) in &mut self.sites {
            let site = Arc::make_mut(site);
            let epoch = Epoch { generation: self.generation, n: 0 };
            events.extend(close_round(name, site, RoundEndReason::Cancelled));
            events.extend(raise_epoch(name, site, epoch));
        }
        events.push(ControlEvent::DeletionSuspended { suspended: true });
        events.push(ControlEvent::OperatorNeeded(OperatorAlert::LogRecovered));
        events
    }

    /// A site has shown an epoch that this log never issued. Raises the epoch of this site above it; other
    /// sites are not affected.
    pub(super) fn report_foreign_epoch(&mut self, name: &SiteId, shown: Epoch, salt: u64) -> Applied {
        let ahead_max = self.generation.count.saturating_add(GENERATIONS_AHEAD_MAX);
        let site = self.active_site_mut(name)?;
        if shown <= site.epoch {
            return Err(CommandRefusal::KnownEpoch(shown));
        }
        let mut events =
            vec![ControlEvent::OperatorNeeded(OperatorAlert::ForeignEpoch { site: name.clone(), shown })];
        if shown.generation.count > ahead_max {
            return Ok(events);
        }
        let generation = shown.generation.max(site.epoch.generation).successor(salt);
        events.extend(close_round(name, site, RoundEndReason::Cancelled));
        events.extend(raise_epoch(name, site, Epoch { generation, n: 0 }));
        Ok(events)
    }

    pub(super) fn confirm_deletion(&mut self, at: LogPosition, by: &str) -> Applied {
        if !std::mem::take(&mut self.deletion_suspended) {
            return Err(CommandRefusal::NoChange);
        }
        self.begin_wait(at, by, Spared::AllFootage);
        Ok(vec![ControlEvent::DeletionSuspended { suspended: false }])
    }
}

/// Gives a new epoch to the host that has authority. Open rounds and armed standbys are cancelled.
fn raise_epoch(name: &SiteId, site: &mut SiteRecord, epoch: Epoch) -> Vec<ControlEvent> {
    let mut events = Vec::new();
    site.epoch = epoch;
    if site.authority == AuthorityState::Suspect || site.is_armed() {
        events.extend(change_stage(name, site, AuthorityState::Home).ok());
    }
    match &mut site.authority {
        AuthorityState::Home | AuthorityState::Suspect => {}
        AuthorityState::Standby { epoch: held, .. }
        | AuthorityState::Healing { epoch: held, .. }
        | AuthorityState::Failback { epoch: held, .. } => {
            *held = epoch;
        }
    }
    let host = site.holder().clone();
    events.push(ControlEvent::EpochRaised { site: name.clone(), epoch, host });
    events
}
