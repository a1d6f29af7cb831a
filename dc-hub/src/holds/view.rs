//! Describes holds in the API and in metrics.

use std::collections::BTreeMap;

use api::status::HoldCounts;
use decide::SiteId;
use decide::control::{ControlState, Hold, HoldId, HoldState, SiteRecord};
use serde::Serialize;
use serde_json::{Value, json};
use service::metrics::Encoder;
use utoipa::ToSchema;
use wire::UnixMicros;

/// A hold as the API shows it.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct HoldView {
    /// Its number.
    hold: u64,
    #[schema(value_type = String)]
    site: SiteId,
    /// Ids of cameras. Empty: all cameras of the site.
    cameras: Vec<String>,
    #[schema(value_type = i64)]
    from_us: UnixMicros,
    #[schema(value_type = i64)]
    to_us: UnixMicros,
    /// When it ends by itself.
    #[schema(value_type = i64)]
    until_us: UnixMicros,
    reason: String,
    /// Who placed it.
    by: String,
    #[schema(value_type = i64)]
    placed_us: UnixMicros,
    /// `pending`: the hub keeps the footage, the site has not confirmed. `confirmed`. `releasing`: released, and the site has not
    /// confirmed that.
    #[schema(value_type = String)]
    state: HoldState,
    #[schema(value_type = Option<i64>)]
    confirmed_us: Option<UnixMicros>,
    #[schema(value_type = Option<i64>)]
    released_us: Option<UnixMicros>,
    released_by: Option<String>,
    /// Whether its end has passed.
    over: bool,
    detail: &'static str,
}

impl HoldView {
    /// Sorts like [`list`].
    pub(super) fn position(&self) -> String {
        format!("{} {:020}", self.site, self.hold)
    }

    fn new(name: &SiteId, site: &SiteRecord, (id, hold): (HoldId, &Hold), now: UnixMicros) -> Self {
        let order = &hold.order;
        Self {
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
            over: hold.is_in_force() && order.until <= now,
            detail: detail(site, hold, now),
        }
    }
}

/// The state of a hold. Sites that are out of service need not confirm it.
fn stage(site: &SiteRecord, hold: &Hold) -> HoldState {
    if site.revoked { HoldState::Confirmed } else { hold.stage() }
}

/// Details about its state.
fn detail(site: &SiteRecord, hold: &Hold, now: UnixMicros) -> &'static str {
    match hold.stage() {
        _ if hold.is_in_force() && hold.order.until <= now => {
            "expired: its footage is not protected any more"
        }
        _ if site.revoked => "the hub keeps the footage; the site is out of service",
        HoldState::Pending => {
            "the hub keeps the footage; the site has not confirmed yet and may still delete its copy"
        }
        HoldState::Confirmed => "",
        HoldState::Releasing => {
            "released at the hub; the site has not confirmed yet and still keeps the footage"
        }
    }
}

/// The holds of some sites, oldest first within a site.
pub(super) fn list(
    state: &ControlState,
    is_listed: impl Fn(&SiteId) -> bool,
    now: UnixMicros,
) -> Vec<HoldView> {
    let sites = state.sites().iter().filter(|(name, _)| is_listed(name));
    let holds = sites.flat_map(|(name, site)| {
        site.holds.iter().map(move |(id, hold)| HoldView::new(name, site, (*id, hold), now))
    });
    holds.collect()
}

/// All holds, for clients that follow changes.
pub fn views_by_id(state: &ControlState) -> BTreeMap<String, Value> {
    let holds = list(state, |_| true, wire::clock::wall()).into_iter();
    holds.map(|hold| (format!("{}/{}", hold.site, hold.hold), json!(hold))).collect()
}

/// Numbers of holds by state.
#[derive(Clone, Copy, Debug, Default)]
struct Counts {
    in_force: u64,
    pending: u64,
    releasing: u64,
}

impl Counts {
    fn of(state: &ControlState) -> Self {
        let mut counts = Self::default();
        let holds = state.sites().values().flat_map(|site| site.holds.values().map(move |hold| (site, hold)));
        for (site, hold) in holds {
            match stage(site, hold) {
                HoldState::Pending => counts.pending += 1,
                HoldState::Releasing => counts.releasing += 1,
                HoldState::Confirmed => {}
            }
            counts.in_force += u64::from(hold.is_in_force());
        }
        counts
    }
}

/// See [`ControlState::deletion_suspended`].
fn suspended(state: &ControlState) -> Option<&'static str> {
    state.deletion_suspended().then_some(super::SUSPENDED)
}

/// For `/status`.
pub fn counts(state: &ControlState) -> HoldCounts {
    let counts = Counts::of(state);
    let waits = state.sites().iter().filter(|(_, site)| site.has_unconfirmed_holds()).map(|(name, _)| name);
    HoldCounts {
        in_force: counts.in_force,
        pending: counts.pending,
        releasing: counts.releasing,
        not_confirmed_by: waits.map(SiteId::to_string).collect(),
        deletion_suspended: suspended(state).map(str::to_owned),
    }
}

pub fn encode_metrics(state: &ControlState, metrics: &mut Encoder) {
    let counts = Counts::of(state);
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
