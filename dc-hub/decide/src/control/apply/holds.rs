//! Placing, releasing, confirming and expiring holds.
//!
//! Footage of revoked sites can be held as well, since it is at the hub. No confirmation by the site is
//! expected then.

use std::sync::Arc;
use wire::holds::{Digest, HOLDS_MAX};

use super::{Applied, CommandRefusal, ControlEvent, ControlState, LogPosition};
use crate::control::event::HoldChange;
use crate::control::hold::{Hold, HoldId, HoldRelease, HoldSpec};
use crate::control::operator::OperatorName;
use crate::control::state::SiteRecord;
use crate::control::waits::Spared;
use crate::ids::SiteId;

impl ControlState {
    pub(super) fn place_hold(&mut self, at: LogPosition, name: &SiteId, order: &HoldSpec) -> Applied {
        let site = self.any_site(name)?;
        order.check(name).map_err(CommandRefusal::InvalidHold)?;
        let in_force = || site.holds.iter().filter(|(_, hold)| hold.is_in_force());
        if let Some((id, _)) = in_force().find(|(_, hold)| hold.order.is_equivalent(order)) {
            return Err(CommandRefusal::DuplicateHold { site: name.clone(), hold: *id });
        }
        if in_force().count() >= HOLDS_MAX {
            return Err(CommandRefusal::TooManyHolds(name.clone()));
        }
        let late = self.note_late_hold(name, HoldId(at.index), order);
        let site = self.any_site_mut(name)?;
        let hold = Hold { order: order.clone(), placed: at.time, confirmed: None, released: None };
        site.holds.insert(HoldId(at.index), hold);
        site.holds_revision = at.index;
        let placed = changed(name, HoldId(at.index), HoldChange::Placed { by: order.by.clone() });
        Ok([placed].into_iter().chain(late).collect())
    }

    pub(super) fn release_hold(
        &mut self,
        at: LogPosition,
        name: &SiteId,
        id: HoldId,
        by: &OperatorName,
    ) -> Applied {
        self.check_room_for_wait()?;
        let site = self.any_site_mut(name)?;
        let hold = site.holds.get_mut(&id).filter(|hold| hold.is_in_force());
        let hold = hold.ok_or_else(|| CommandRefusal::HoldNotFound { site: name.clone(), hold: id })?;
        let spared = hold.clone();
        hold.released = Some(HoldRelease { by: by.clone(), at: at.time });
        if site.revoked {
            site.holds.remove(&id);
        }
        forget_oldest_released(site);
        site.holds_revision = at.index;
        if self.begin_wait(at, by, Spared::Hold { site: name.clone(), id }) {
            self.any_site_mut(name)?.spared_holds.insert(id, spared);
        }
        Ok(vec![changed(name, id, HoldChange::Released { by: by.clone() })])
    }

    /// The site confirms that it has exactly the holds of the log.
    pub(super) fn confirm_holds(&mut self, at: LogPosition, name: &SiteId, digest: Digest) -> Applied {
        let site = self.any_site(name)?;
        if self.holds_digest(site) != digest {
            return Err(CommandRefusal::HoldsOutdated(name.clone()));
        }
        if !site.has_unconfirmed_holds() {
            return Err(CommandRefusal::NoChange);
        }
        let site = self.any_site_mut(name)?;
        site.holds.retain(|_, hold| hold.is_in_force());
        for hold in site.holds.values_mut() {
            hold.confirmed = hold.confirmed.or(Some(at.time));
        }
        Ok(vec![ControlEvent::HoldsConfirmed { site: name.clone() }])
    }

    /// The end must have passed by the leader's clock as well.
    pub(super) fn expire_hold(&mut self, at: LogPosition, name: &SiteId, id: HoldId) -> Applied {
        let site = self.any_site_mut(name)?;
        let Some(hold) = site.holds.get(&id).filter(|hold| hold.is_in_force()) else {
            return Err(CommandRefusal::HoldNotFound { site: name.clone(), hold: id });
        };
        if at.time < hold.order.until {
            return Err(CommandRefusal::HoldNotExpired { site: name.clone(), hold: id });
        }
        site.holds.remove(&id);
        site.holds_revision = at.index;
        Ok(vec![changed(name, id, HoldChange::Expired)])
    }

    /// Includes revoked sites.
    fn any_site(&self, site: &SiteId) -> Result<&SiteRecord, CommandRefusal> {
        self.sites.get(site).map(Arc::as_ref).ok_or_else(|| CommandRefusal::UnknownSite(site.clone()))
    }

    fn any_site_mut(&mut self, site: &SiteId) -> Result<&mut SiteRecord, CommandRefusal> {
        self.sites.get_mut(site).map(Arc::make_mut).ok_or_else(|| CommandRefusal::UnknownSite(site.clone()))
    }
}

/// Limits the number of released holds that wait for the site's confirmation.
fn forget_oldest_released(site: &mut SiteRecord) {
    let released = || site.holds.iter().filter(|(_, hold)| !hold.is_in_force()).map(|(id, _)| *id);
    if released().count() > HOLDS_MAX
        && let Some(oldest) = released().next()
    {
        site.holds.remove(&oldest);
    }
}

fn changed(site: &SiteId, hold: HoldId, change: HoldChange) -> ControlEvent {
    ControlEvent::HoldChanged { site: site.clone(), hold, change }
}
