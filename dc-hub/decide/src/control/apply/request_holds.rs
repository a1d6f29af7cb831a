//! Keeps the footage of a request for approval while the request waits, and while its approval lasts.
//!
//! These holds follow from the requests, so they take no entries of the log. Anybody with an account can ask, so what one
//! person keeps without an approval is limited. A request that ends early keeps its footage for as long as deletions wait, or
//! ending it would delete at once whatever is past its retention.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use access::Approval;
use wire::UnixMicros;
use wire::holds::{HOLD_CAMERAS_MAX, HOLDS_MAX, REQUEST_HOLD_IDS_FROM};

use super::{ControlState, LogPosition};
use crate::control::format::LogFormat;
use crate::control::hold::{HoldId, HoldSpec};
use crate::ids::{CameraId, SiteId};

/// What one account keeps without an approval, as the sum of all cameras' periods.
const UNAPPROVED_FOOTAGE_MAX: Duration = Duration::from_hours(240);
/// Twice the requests that an account can have open, since those that have ended early still count.
const UNAPPROVED_HOLDS_MAX: usize = 40;
/// With so many in the whole hub, only approved requests get one. They get none at twice as many.
const HUB_HOLDS_MAX: usize = 2000;
/// Sites of 0.5.0 show it to their people.
const REASON: &str = "kept by the hub";

type Holds = BTreeMap<(SiteId, HoldId), HoldSpec>;

/// What one account keeps without an approval.
#[derive(Clone, Copy, Default)]
struct Use {
    holds: usize,
    footage: Duration,
}

impl Use {
    fn with(self, order: &HoldSpec) -> Self {
        let footage = order.to.since(order.from).saturating_mul(order.cameras.len() as u32);
        Self { holds: self.holds + 1, footage: self.footage.saturating_add(footage) }
    }

    fn is_allowed(self) -> bool {
        self.holds <= UNAPPROVED_HOLDS_MAX && self.footage <= UNAPPROVED_FOOTAGE_MAX
    }
}

impl ControlState {
    /// Whether the footage of the request with this id is kept. It isn't if the deletion of some was decided before.
    pub fn keeps_requested(&self, site: &SiteId, request: &str) -> bool {
        self.site(site).zip(hold_id(request)).is_some_and(|(known, id)| {
            known.request_holds.contains_key(&id) && self.hold_certain_from(site, id).is_none()
        })
    }

    /// Call it after each change of accounts, since changing an account ends its requests.
    pub(super) fn follow_requests(&mut self, at: LogPosition) {
        if self.format() < LogFormat::REQUEST_HOLDS {
            return;
        }
        let mut by_site = BTreeMap::<SiteId, BTreeMap<HoldId, HoldSpec>>::new();
        for ((site, id), order) in self.request_holds_at(at.time) {
            if self.site(&site).is_some_and(|known| !known.request_holds.contains_key(&id)) {
                self.add_request_hold(&site, id, &order, at);
            }
            by_site.entry(site).or_default().insert(id, order);
        }
        for (name, site) in self.sites.iter_mut() {
            let holds = by_site.remove(name).unwrap_or_default();
            if site.request_holds != holds {
                let site = Arc::make_mut(site);
                site.request_holds = holds;
                site.holds_revision = at.index;
            }
        }
    }

    /// A later hold relies on what this one has kept, so it has to be known for what this one comes too late.
    fn add_request_hold(&mut self, name: &SiteId, id: HoldId, order: &HoldSpec, at: LogPosition) {
        self.note_late_hold(name, id, order);
        if let Some(site) = self.sites.get_mut(name).map(Arc::make_mut) {
            site.request_holds.insert(id, order.clone());
            site.holds_revision = at.index;
        }
    }

    /// Whether the site can be told of one more hold without losing another, and without keeping cameras that it doesn't name.
    fn fits_site(&self, site: &SiteId, order: &HoldSpec, holds: &Holds) -> bool {
        let placed = self.holds_in_force(site).iter().filter(|(id, _)| id.0 < REQUEST_HOLD_IDS_FROM).count();
        let requested = holds.range((site.clone(), HoldId(0))..=(site.clone(), HoldId(u64::MAX))).count();
        placed + requested < HOLDS_MAX && order.cameras.len() <= HOLD_CAMERAS_MAX
    }

    fn request_holds_at(&self, now: UnixMicros) -> Holds {
        let mut holds = Holds::new();
        for (name, site) in &self.sites {
            let running = site.request_holds.iter().filter(|(_, order)| now < order.until);
            holds.extend(running.map(|(id, order)| ((name.clone(), *id), order.clone())));
        }
        let mut open = BTreeMap::new();
        for (id, approval) in self.accounts.approvals(now) {
            let site = &approval.request.site;
            open.extend(self.site(site).and(hold_id(id)).map(|id| ((site.clone(), id), approval)));
        }
        let mut used = BTreeMap::<String, Use>::new();
        for (key, order) in &mut holds {
            let approval = open.remove(key);
            order.until = match approval {
                Some(approval) => approval.ends_us,
                None => order.until.min(now + self.shorten_after()),
            };
            if now < order.until && approval.is_none_or(|approval| approval.approved_by.is_none()) {
                let of_account = used.entry(order.by.clone()).or_default();
                *of_account = of_account.with(order);
            }
        }
        holds.retain(|_, order| now < order.until);
        for (key, approval) in open {
            let Some(order) = order_of(approval) else { continue };
            if approval.approved_by.is_none() {
                let of_account = used.entry(order.by.clone()).or_default();
                let has_room = holds.len() < HUB_HOLDS_MAX && self.fits_site(&key.0, &order, &holds);
                if !has_room || !of_account.with(&order).is_allowed() {
                    continue;
                }
                *of_account = of_account.with(&order);
            }
            if holds.len() < 2 * HUB_HOLDS_MAX {
                holds.insert(key, order);
            }
        }
        holds
    }
}

/// The id of a request has eight hexadecimal digits.
fn hold_id(request: &str) -> Option<HoldId> {
    u32::from_str_radix(request, 16).ok().map(|number| HoldId(REQUEST_HOLD_IDS_FROM + u64::from(number)))
}

fn order_of(approval: &Approval) -> Option<HoldSpec> {
    let request = &approval.request;
    let cameras =
        request.cameras.iter().map(|camera| CameraId::new(format!("{}/{camera}", request.site)).ok());
    Some(HoldSpec {
        cameras: cameras.collect::<Option<_>>()?,
        from: request.from_us,
        to: request.to_us,
        until: approval.ends_us,
        reason: REASON.to_owned(),
        by: approval.user.to_string(),
    })
}
