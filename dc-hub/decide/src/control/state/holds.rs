//! The holds of a site, as sent to it.

use wire::holds::Digest;
use wire::proto;

use super::{ControlState, SiteRecord};
use crate::control::hold::{HoldId, HoldSpec, HoldState};

impl SiteRecord {
    /// Whether the site still has to confirm a hold or a release.
    pub fn has_unconfirmed_holds(&self) -> bool {
        !self.revoked && self.holds.values().any(|hold| hold.stage() != HoldState::Confirmed)
    }
}

impl ControlState {
    /// The holds in force, as sent to the site.
    pub fn holds_for_site(&self, site: &SiteRecord) -> proto::Holds {
        // A generation may have begun for this site alone.
        let generation = self.generation.max(site.epoch.generation);
        let in_force = site.holds.iter().filter(|(_, hold)| hold.is_in_force());
        proto::Holds {
            generation: generation.count,
            salt: generation.salt,
            revision: site.holds_revision,
            holds: in_force.map(|(id, hold)| to_proto(*id, &hold.order)).collect(),
        }
    }

    /// The digest by which the site confirms its holds.
    pub fn holds_digest(&self, site: &SiteRecord) -> Digest {
        Digest::of(&self.holds_for_site(site))
    }
}

fn to_proto(id: HoldId, order: &HoldSpec) -> proto::Hold {
    proto::Hold {
        id: id.0,
        cameras: order.cameras.iter().map(|camera| camera.local().to_owned()).collect(),
        from_us: order.from.0,
        to_us: order.to.0,
        until_us: order.until.0,
        reason: order.reason.clone(),
    }
}
