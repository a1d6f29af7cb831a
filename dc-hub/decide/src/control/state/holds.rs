//! The holds of a site, as sent to it.

use wire::holds::{Digest, HOLD_CAMERAS_MAX, HOLDS_MAX};
use wire::{UnixMicros, proto};

use super::{ControlState, SiteRecord};
use crate::control::hold::{HoldId, HoldSpec, HoldState};
use crate::ids::SiteId;

impl SiteRecord {
    /// Whether the site still has to confirm a hold or a release.
    pub fn has_unconfirmed_holds(&self) -> bool {
        !self.revoked && self.holds.values().any(|hold| hold.stage() != HoldState::Confirmed)
    }

    fn binding_holds(&self) -> Vec<(HoldId, &HoldSpec)> {
        let in_force = self.holds.iter().filter(|(_, hold)| hold.is_in_force());
        let mut holds: Vec<_> =
            in_force.chain(&self.spared_holds).map(|(id, hold)| (*id, &hold.order)).collect();
        holds.sort_by_key(|(id, _)| *id);
        holds
    }
}

impl ControlState {
    /// The holds that bind whoever deletes, oldest first. They include those whose release waits, and then those of requests.
    pub fn holds_in_force(&self, site: &SiteId) -> Vec<(HoldId, &HoldSpec)> {
        let Some(site) = self.site(site) else { return Vec::new() };
        let of_requests = site.request_holds.iter().map(|(id, order)| (*id, order));
        site.binding_holds().into_iter().chain(of_requests).collect()
    }

    /// The holds that nobody has released and that last until then. A release that waits is over before any later change is.
    pub fn holds_lasting(&self, site: &SiteId, until: Option<UnixMicros>) -> Vec<HoldSpec> {
        let holds = self.site(site).into_iter().flat_map(|site| site.holds.values());
        let lasting = holds.filter(|hold| hold.is_in_force() && Some(hold.order.until) >= until);
        lasting.map(|hold| hold.order.clone()).collect()
    }

    /// The holds in force, as sent to the site.
    pub fn holds_for_site(&self, site: &SiteRecord) -> proto::Holds {
        // A generation may have begun for this site alone.
        let generation = self.generation.max(site.epoch.generation);
        let mut holds: Vec<_> =
            site.binding_holds().into_iter().map(|(id, hold)| to_proto(id, hold)).collect();
        // A site takes no more, and releases that wait must not keep a new hold from being placed.
        let excess = holds.split_off(holds.len().min(HOLDS_MAX - 1));
        holds.extend(excess.into_iter().reduce(covering_both));
        // Requests get the room that is left. Covering several with one hold would let anybody who may ask keep everything.
        let room = HOLDS_MAX - holds.len();
        let mut of_requests = Vec::from_iter(&site.request_holds);
        of_requests.sort_by_key(|(_, order)| order.from);
        holds.extend(of_requests.into_iter().take(room).map(|(id, order)| to_proto(*id, order)));
        proto::Holds {
            generation: generation.count,
            salt: generation.salt,
            revision: site.holds_revision,
            holds,
        }
    }

    /// The digest by which the site confirms its holds.
    pub fn holds_digest(&self, site: &SiteRecord) -> Digest {
        Digest::of(&self.holds_for_site(site))
    }
}

fn covering_both(one: proto::Hold, other: proto::Hold) -> proto::Hold {
    proto::Hold {
        id: other.id,
        cameras: if one.cameras == other.cameras { one.cameras } else { Vec::new() },
        from_us: one.from_us.min(other.from_us),
        to_us: one.to_us.max(other.to_us),
        until_us: one.until_us.max(other.until_us),
        reason: "several holds, while released ones wait".to_owned(),
    }
}

fn to_proto(id: HoldId, order: &HoldSpec) -> proto::Hold {
    proto::Hold {
        id: id.0,
        // Only a request can name more, and the site then keeps all its cameras.
        cameras: match order.cameras.len() <= HOLD_CAMERAS_MAX {
            true => order.cameras.iter().map(|camera| camera.local().to_owned()).collect(),
            false => Vec::new(),
        },
        from_us: order.from.0,
        to_us: order.to.0,
        until_us: order.until.0,
        reason: order.reason.clone(),
    }
}
