//! Describes holds in the API and in metrics.

use std::collections::BTreeMap;

use api::holds::{HoldState, HoldView};
use api::status::{HoldCounts, HoldFinding, SingleCopyPeriod};
use decide::SiteId;
use decide::control::expiry::Marks;
use decide::control::losses::NodeLoss;
use decide::control::{self, ControlState, Hold, HoldId, SiteRecord};
use serde_json::{Value, json};
use service::metrics::Encoder;
use wire::UnixMicros;
use wire::clock::TrustedTime;
use wire::expiry::is_in_force;

use crate::keepers::Keepers;

pub(super) const SINGLE_COPY: &str = "is only on the disk of one hub node: make a case of it and download that, or give the hub an object store";

/// Sorts like [`list`].
pub(super) fn position(view: &HoldView) -> String {
    format!("{} {:020}", view.site, view.hold)
}

pub(super) fn certain_from(marks: Option<&Marks>) -> BTreeMap<String, UnixMicros> {
    let Some(Marks { cameras, other_cameras }) = marks else { return BTreeMap::new() };
    let named = cameras.iter().map(|(camera, from)| (camera.local().to_owned(), *from));
    named.chain(other_cameras.map(|from| ("*".to_owned(), from))).collect()
}

fn view(name: &SiteId, site: &SiteRecord, id: HoldId, hold: &Hold, now: Option<TrustedTime>) -> HoldView {
    let order = &hold.order;
    HoldView {
        hold: id.0,
        site: name.clone(),
        cameras: order.cameras.iter().map(|camera| camera.local().to_owned()).collect(),
        from_us: order.from,
        to_us: order.to,
        until_us: order.until,
        reason: order.reason.clone(),
        by: order.by.to_string(),
        placed_us: hold.placed,
        state: stage(site, hold),
        confirmed_us: hold.confirmed,
        released_us: hold.released.as_ref().map(|released| released.at),
        released_by: hold.released.as_ref().map(|released| released.by.to_string()),
        over: hold.is_in_force() && !is_in_force(order.until, now),
        detail: detail(site, hold, now).to_owned(),
        single_copy: None,
        certain_from_us: BTreeMap::new(),
    }
}

/// The state of a hold. Sites that are out of service need not confirm it.
fn stage(site: &SiteRecord, hold: &Hold) -> HoldState {
    match hold.stage() {
        _ if site.revoked => HoldState::Confirmed,
        control::HoldState::Pending => HoldState::Pending,
        control::HoldState::Confirmed => HoldState::Confirmed,
        control::HoldState::Releasing => HoldState::Releasing,
    }
}

/// Details about its state.
fn detail(site: &SiteRecord, hold: &Hold, now: Option<TrustedTime>) -> &'static str {
    match hold.stage() {
        _ if hold.is_in_force() && !is_in_force(hold.order.until, now) => {
            "expired: its footage is not protected any more"
        }
        _ if site.revoked => "the hub keeps the footage; the site is out of service",
        control::HoldState::Pending => {
            "the hub keeps the footage; the site has not confirmed yet and may still delete its copy"
        }
        control::HoldState::Confirmed => "",
        control::HoldState::Releasing => {
            "released at the hub; the site has not confirmed yet and still keeps the footage"
        }
    }
}

/// Whether a loss that the log knows could concern the hold. Only its timelines tell for sure.
pub(super) fn may_be_lost(state: &ControlState, view: &HoldView) -> bool {
    let Some(site) = state.site(&view.site) else { return false };
    let losses = &site.losses;
    let is_active = !view.over && view.released_us.is_none();
    let is_forgotten =
        losses.forgotten.iter().any(|time| time.from < view.to_us && view.from_us < time.until);
    let lacks_runs = !site.has_recorder() || !losses.runs.is_empty() || !losses.cut_runs.is_empty();
    is_active && (is_forgotten || lacks_runs || losses.nodes.values().any(|loss| overlaps(loss, view)))
}

fn overlaps(loss: &NodeLoss, view: &HoldView) -> bool {
    loss.from < view.to_us && view.from_us < loss.until
}

/// A hold that the site has yet to confirm stays pending.
pub(super) fn mark_lost(view: &mut HoldView) {
    if view.state == HoldState::Confirmed {
        view.state = HoldState::Lost;
    }
    view.detail =
        "some or all of its footage is lost with a disk or a hub node: see `holdfast gaps`".to_owned();
}

pub(super) fn mark_single_copy(view: &mut HoldView, period: SingleCopyPeriod) {
    view.single_copy = Some(period);
    if view.detail.is_empty() {
        view.detail = format!("some footage of hold {} {SINGLE_COPY}", view.hold);
    }
}

/// The findings that are problems. A hub with one full node has no second place, so nobody could end that of a single copy.
pub fn at_risk(state: &ControlState, keepers: &Keepers) -> Vec<HoldFinding> {
    let has_second_place = state.full_voters().count() > 1;
    let findings = keepers.hold_findings(state).into_values();
    findings
        .map(|found| HoldFinding { single_copy: found.single_copy.filter(|_| has_second_place), ..found })
        .filter(|found| found.is_lost || found.single_copy.is_some())
        .collect()
}

/// The holds of some sites, oldest first within a site.
pub(super) fn list(
    state: &ControlState,
    is_listed: impl Fn(&SiteId) -> bool,
    now: Option<TrustedTime>,
) -> Vec<HoldView> {
    let sites = state.sites().iter().filter(|(name, _)| is_listed(name));
    let holds = sites.flat_map(|(name, site)| {
        site.holds.iter().map(move |(id, hold)| HoldView {
            certain_from_us: certain_from(state.hold_certain_from(name, *id)),
            ..view(name, site, *id, hold, now)
        })
    });
    holds.collect()
}

/// All holds, for clients that follow changes.
pub fn views_by_id(state: &ControlState) -> BTreeMap<String, Value> {
    let holds = list(state, |_| true, wire::clock::trusted()).into_iter();
    let entry = |mut hold: HoldView| {
        // This reads no timelines, so it knows only the loss of a node whose site hasn't been heard since.
        let mut losses = state.site(&hold.site).into_iter().flat_map(|site| site.losses.nodes.values());
        if may_be_lost(state, &hold) && losses.any(|loss| !loss.is_site_heard && overlaps(loss, &hold)) {
            mark_lost(&mut hold);
        }
        (format!("{}/{}", hold.site, hold.hold), json!(hold))
    };
    holds.map(entry).collect()
}

pub fn counts(state: &ControlState) -> HoldCounts {
    let holds = || state.sites().values().flat_map(|site| site.holds.values().map(move |hold| (site, hold)));
    let count = |wanted| holds().filter(|(site, hold)| stage(site, hold) == wanted).count() as u64;
    let waits = state.sites().iter().filter(|(_, site)| site.has_unconfirmed_holds()).map(|(name, _)| name);
    HoldCounts {
        in_force: holds().filter(|(_, hold)| hold.is_in_force()).count() as u64,
        pending: count(HoldState::Pending),
        releasing: count(HoldState::Releasing),
        not_confirmed_by: waits.map(SiteId::to_string).collect(),
        deletion_suspended: state.deletion_suspended().then(|| super::SUSPENDED.to_owned()),
        at_risk: Vec::new(),
    }
}

pub fn encode_metrics(state: &ControlState, metrics: &mut Encoder) {
    let counts = counts(state);
    metrics.gauge("holdfast_holds", "Holds in force.").value(counts.in_force);
    metrics.gauge("holdfast_holds_pending", "Holds that their site has not confirmed.").value(counts.pending);
    metrics
        .gauge(
            "holdfast_deletion_suspended",
            "1 while deletion is suspended after a restore, until an operator has checked the holds.",
        )
        .value(u32::from(state.deletion_suspended()));
    metrics
        .gauge("holdfast_holds_releasing", "Released holds whose release the site has not confirmed yet.")
        .value(counts.releasing);
}
