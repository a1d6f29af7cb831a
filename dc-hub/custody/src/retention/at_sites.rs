//! What the hub can tell about the retention at sites. Pure.

use std::collections::BTreeMap;
use std::time::Duration;

use api::status::{SiteLink, harmless_age_min};
use catalog::keep::{Keep, SiteKeep};
use catalog::settings::{ExceptionReason, SettingException};
use decide::control::ControlState;
use decide::control::retention::SiteRetention;
use decide::control::storage::NodeRetention;
use decide::control::waits::Wait;
use decide::{CameraId, SiteId};
use wire::UnixMicros;

use super::preview::SiteChange;

/// More than a site that keeps up has on its way to the hub.
const IN_TRANSIT_BYTES_MAX: u64 = 256 << 20;

/// The number of sites that one sentence names.
pub(crate) const NAMED_MAX: usize = 10;

/// What the hub knows about the sites' footage.
pub struct Knowledge<'a> {
    pub state: &'a ControlState,
    pub links: &'a BTreeMap<SiteId, SiteLink>,
    /// The retention in the nodes' files.
    pub configured: NodeRetention,
    pub now: UnixMicros,
}

/// Lists the first of these sites for a sentence, and counts the rest. `None` if there are none.
pub(crate) fn named<'a>(sites: impl IntoIterator<Item = &'a SiteId>) -> Option<String> {
    let sites = Vec::from_iter(sites);
    let mut names = Vec::from_iter(sites.iter().take(NAMED_MAX).map(ToString::to_string));
    names.extend((sites.len() > NAMED_MAX).then(|| format!("{} more", sites.len() - NAMED_MAX)));
    (!names.is_empty()).then(|| names.join(", "))
}

/// Why the site may delete footage that isn't in the hub's timelines.
pub fn blind_spot(change: &SiteChange, known: &Knowledge) -> Option<&'static str> {
    let (site, state) = (&change.site, known.state);
    if state.site(site).is_some_and(|known| known.revoked || known.removed.is_some()) {
        return Some("these sites are out of service, and may have footage that hasn't reached the hub");
    }
    if is_all_too_young(change, known) {
        return None;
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

/// Whether the change shortens only ages, and by the site's own word it has nothing that is nearly so old.
fn is_all_too_young(change: &SiteChange, known: &Knowledge) -> bool {
    let applied = known.links.get(&change.site).and_then(|link| link.outlook.retention.as_ref());
    let Some(oldest) = applied.and_then(|applied| applied.oldest_us) else { return false };
    let named = change.before.cameras.keys().chain(change.after.cameras.keys());
    let pairs = named.map(|camera| (change.before.of(camera), change.after.of(camera)));
    pairs.chain([(change.before.other_cameras, change.after.other_cameras)]).all(|(before, after)| {
        let longer = after.widened_by(before);
        after.bytes_max == longer.bytes_max
            && (after.age_max == longer.age_max || after.age_max > Some(harmless_age_min(oldest, known.now)))
    })
}

/// What a site has reported of its settings. A delayed one is due only when the hub's wait for it is over too.
pub fn reported_exceptions(state: &ControlState, site: &SiteId, now: UnixMicros) -> Vec<SettingException> {
    let mut exceptions =
        state.fleet().report(site).map(|report| report.exceptions.clone()).unwrap_or_default();
    for delayed in exceptions.iter_mut().filter(|one| one.reason == ExceptionReason::Delayed) {
        let is_of_site =
            |wait: &Wait| wait.spared.at_sites().is_some_and(|earlier| earlier.sites.contains_key(site));
        delayed.due_us = delayed.due_us.max(last_due(state, is_of_site, now));
    }
    exceptions
}

/// When the last of these waits will be over. `None` if none of them runs.
pub fn last_due(
    state: &ControlState,
    is_meant: impl Fn(&Wait) -> bool,
    now: UnixMicros,
) -> Option<UnixMicros> {
    let waits = state.waits();
    waits.running().filter(|(_, wait)| is_meant(wait)).map(|(_, wait)| waits.due(wait, now)).max()
}

/// What the site will make of the hub's limits, as far as it has reported its own file. The limits on ages are shorter by `ahead`.
pub fn retention_in_force(
    known: &Knowledge,
    site: &SiteId,
    keep: &SiteKeep,
    ahead: Duration,
) -> SiteRetention {
    let applied = known.links.get(site).and_then(|link| link.outlook.retention.as_ref());
    let mut limits = asked_retention(site, keep);
    let in_file = applied.iter().flat_map(|applied| &applied.limits).filter(|limit| limit.in_file);
    for camera in in_file.filter_map(|limit| CameraId::new(format!("{site}/{}", limit.camera.as_ref()?)).ok())
    {
        limits.cameras.entry(camera).or_insert(limits.other_cameras);
    }
    let named = limits.cameras.iter_mut().map(|(camera, limit)| (Some(camera.local()), limit));
    for (camera, limit) in named.chain([(None, &mut limits.other_cameras)]) {
        let age =
            applied.map_or(limit.age_max, |applied| applied.age_with(site.as_str(), camera, limit.age_max));
        limit.age_max = age.map(|age| age.saturating_sub(ahead));
    }
    limits
}

/// The limits that the hub asks of a site.
pub(super) fn asked_retention(site: &SiteId, keep: &SiteKeep) -> SiteRetention {
    let limits = |Keep { days, gb }| {
        let (days, gb) = (days.map(f64::from), gb.map(f64::from));
        NodeRetention {
            age_max: days.map(|days| Duration::from_secs_f64(days * 86_400.0)),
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

/// What a site has last said that it delays. A removed site reports no more, so that counts until it is due.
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
