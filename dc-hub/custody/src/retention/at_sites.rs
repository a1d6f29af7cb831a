//! What the hub can tell about the retention at sites. Pure.

use std::collections::BTreeMap;
use std::time::Duration;

use api::status::SiteLink;
use catalog::keep::{Keep, SiteKeep};
use catalog::settings::{ExceptionReason, SettingException};
use decide::control::ControlState;
use decide::control::retention::SiteRetention;
use decide::control::storage::NodeRetention;
use decide::{CameraId, SiteId};
use wire::UnixMicros;

use super::preview::SiteChange;

/// More than a site that keeps up has on its way to the hub.
const IN_TRANSIT_BYTES_MAX: u64 = 256 << 20;

pub const FEWER_HOURS: &str = "these sites will no longer record at some times";

/// What the hub knows about the sites' footage.
pub struct Knowledge<'a> {
    pub state: &'a ControlState,
    pub links: &'a BTreeMap<SiteId, SiteLink>,
    /// The retention in the nodes' files.
    pub configured: NodeRetention,
    pub now: UnixMicros,
}

/// Why the site may delete footage that isn't in the hub's timelines.
pub fn blind_spot(change: &SiteChange, known: &Knowledge) -> Option<&'static str> {
    let (site, state) = (&change.site, known.state);
    if state.site(site).is_some_and(|known| known.revoked || known.removed.is_some()) {
        return Some("these sites are out of service, and may have footage that hasn't reached the hub");
    }
    let modes = state.storage().policies.get(site);
    if modes.is_some_and(|modes| modes.values().any(|mode| mode.stays_at_site())) {
        return Some("these sites have streams that they don't send to the hub");
    }
    let at_hub = state.retention_rules().of_site(site, known.configured);
    let named = change.after.cameras.keys().chain(at_hub.cameras.keys());
    let mut pairs = named.map(|camera| (change.after.of(camera), at_hub.of(camera))).collect::<Vec<_>>();
    pairs.push((change.after.other_cameras, at_hub.other_cameras));
    let outlasts_hub = |(own, hub): &(NodeRetention, NodeRetention)| {
        let is_limited = own.age_max.is_some() || own.bytes_max.is_some();
        let by_age = hub.age_max.is_some_and(|hub| own.age_max.is_none_or(|own| hub <= own));
        is_limited && (by_age || hub.bytes_max.is_some())
    };
    if pairs.iter().any(outlasts_hub) {
        return Some("these sites may have older footage than the hub keeps");
    }
    let shortest = pairs.iter().filter_map(|(own, _)| own.age_max).min();
    let is_behind = known.links.get(site).is_none_or(|link| {
        let is_long_away = !link.connected && shortest.is_none_or(|age| link.since_us <= known.now - age);
        is_long_away || link.single_copy.is_some_and(|only| only.at_site_bytes > IN_TRANSIT_BYTES_MAX)
    });
    is_behind.then_some("these sites may have footage that hasn't reached the hub")
}

/// The limits on ages are shorter by `ahead`.
pub fn retention(site: &SiteId, keep: &SiteKeep, ahead: Duration) -> SiteRetention {
    let limits = |Keep { days, gb }| {
        let (days, gb) = (days.map(f64::from), gb.map(f64::from));
        NodeRetention {
            age_max: days.map(|days| Duration::from_secs_f64(days * 86_400.0).saturating_sub(ahead)),
            age_min: Duration::ZERO,
            bytes_max: gb.map(|gb| (gb * 1e9) as u64),
        }
    };
    let cameras = keep
        .cameras
        .keys()
        .filter_map(|id| Some((CameraId::new(format!("{site}/{id}")).ok()?, limits(keep.of_camera(id)))));
    SiteRetention { cameras: cameras.collect(), other_cameras: limits(keep.others) }
}

/// What a site has last said that it delays. A removed site reports no more, so that counts until it is due: an agent of
/// 0.4.0 or earlier needs no permit, and applies it then.
pub fn delayed_settings<'a>(
    state: &'a ControlState,
    site: &SiteId,
    now: UnixMicros,
) -> impl Iterator<Item = &'a SettingException> + use<'a> {
    let is_removed = state.site(site).is_none_or(|known| known.removed.is_some());
    let reported = state.fleet().report(site).into_iter().flat_map(|report| &report.exceptions);
    reported
        .filter(move |one| one.reason == ExceptionReason::Delayed && (!is_removed || one.due_us > Some(now)))
}
