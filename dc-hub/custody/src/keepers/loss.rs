//! What is lost for good with a node, as far as the others can know. Pure.

use std::collections::BTreeMap;

use api::control::{LossExtent, LostFootage};
use api::status::HoldFinding;
use decide::NodeId;
use decide::control::{ControlState, FootagePeriod, HoldId, HoldSpec};
use wire::time::rfc3339_seconds;
use wire::{SiteId, UnixMicros};

#[derive(Debug)]
pub struct Loss {
    /// One for each site that has footage on the node, which the object store lacks if there is one.
    pub sites: Vec<LostFootage>,
    /// The store has all that the node has acknowledged to any site.
    pub is_acknowledged_stored: bool,
    /// The holds that have footage on the node, and of which another copy is known.
    pub copied_holds: Vec<(SiteId, HoldId)>,
}

/// `complete_since` says since when a site still has all that it has recorded, `unstored_since` since when the node has footage of
/// it that the store lacks. Unless `is_store_sound`, the node may have the last copy of stored footage too.
pub fn lost_with(
    state: &ControlState,
    node: NodeId,
    is_store_sound: bool,
    complete_since: impl Fn(&SiteId) -> Option<UnixMicros>,
    unstored_since: impl Fn(&SiteId) -> Option<UnixMicros>,
    findings: &BTreeMap<(SiteId, HoldId), HoldFinding>,
) -> Loss {
    let mut copied_holds = Vec::new();
    let host = state.host_of_node(node).map(|(host, _)| host);
    let mut is_acknowledged_stored = state.store().is_some() && is_store_sound;
    let sites = state.sites().iter().filter_map(|(name, site)| {
        let all = || FootagePeriod { from: unstored_since(name).unwrap_or(UnixMicros(0)), until: None };
        let period = site.elsewhere.get(&node).copied().or((site.vault == Some(node)).then(all))?;
        let period = if is_store_sound { period } else { FootagePeriod { from: UnixMicros(0), ..period } };
        let mut lost = of_site(name, period, (!site.revoked).then(|| complete_since(name)));
        let held = site.holds.iter().filter(|(_, hold)| {
            hold.is_in_force()
                && period.from < hold.order.to
                && period.until.is_none_or(|until| hold.order.from < until)
        });
        for (id, hold) in held {
            // Keepers count copies only in a hub without a store.
            let finding = findings.get(&(name.clone(), *id)).filter(|_| state.store().is_none());
            match may_be_only_copy(&lost, &hold.order, finding.map(|found| found.single_copy.is_some())) {
                true => lost.holds.push(id.0),
                false => copied_holds.push((name.clone(), *id)),
            }
        }
        if let Some(store) = state.store().filter(|_| is_store_sound) {
            // Before that, nodes acknowledged what was on their own disks.
            let is_stored = period.from >= store.since;
            is_acknowledged_stored &= is_stored;
            lost.message += &what_the_store_has(period, is_stored);
        }
        if !site.revoked && host.is_some_and(|host| site.past_standbys.contains(host)) {
            lost.message +=
                "; of what a standby recorded there, only what the site has restored can come back";
        }
        Some(lost)
    });
    Loss { sites: sites.collect(), is_acknowledged_stored, copied_holds }
}

/// `has_single_copy` is what the site's keeper has found. That knows more than the period which the site has deleted, but nothing
/// about a site that isn't heard.
fn may_be_only_copy(lost: &LostFootage, hold: &HoldSpec, has_single_copy: Option<bool>) -> bool {
    match lost.extent {
        LossExtent::Nothing => has_single_copy == Some(true),
        LossExtent::Period => has_single_copy.unwrap_or(lost.until_us.is_none_or(|until| hold.from < until)),
        LossExtent::Everything => has_single_copy != Some(false),
        LossExtent::Unknown => true,
    }
}

fn what_the_store_has(unstored: FootagePeriod, has_all_acknowledged: bool) -> String {
    match (unstored.has_unknown_start(), has_all_acknowledged) {
        (true, _) => "; but not what the node had uploaded to the store".to_owned(),
        (false, true) => {
            format!(
                "; only unacknowledged footage since {} is not in the store",
                rfc3339_seconds(unstored.from)
            )
        }
        (false, false) => format!("; footage before {} is in the store", rfc3339_seconds(unstored.from)),
    }
}

/// `at_site` is `None` for a site that is out of service.
fn of_site(site: &SiteId, period: FootagePeriod, at_site: Option<Option<UnixMicros>>) -> LostFootage {
    let from = (!period.has_unknown_start()).then_some(period.from);
    let (extent, until, what) = match at_site {
        None => (
            LossExtent::Everything,
            period.until,
            "all that the node has is lost, since the site is out of service".to_owned(),
        ),
        Some(None) => {
            let what = "unknown, since the site is not heard or runs an earlier version; whatever it has deleted is lost";
            (LossExtent::Unknown, None, what.to_owned())
        }
        Some(Some(since)) if from.is_some_and(|from| since <= from) => {
            (LossExtent::Nothing, None, "nothing that it recorded itself is lost".to_owned())
        }
        Some(Some(since)) => {
            let until = period.until.map_or(since, |until| until.min(since));
            let what = match from {
                Some(from) => {
                    format!("footage from {} to {} is lost", rfc3339_seconds(from), rfc3339_seconds(until))
                }
                None => {
                    format!(
                        "footage from before {} is lost (how much the node had is unknown)",
                        rfc3339_seconds(until)
                    )
                }
            };
            (LossExtent::Period, Some(until), format!("{what}, and the site sends again what came later"))
        }
    };
    let from_us = from.filter(|_| extent != LossExtent::Nothing);
    LostFootage {
        site: site.to_string(),
        extent,
        from_us,
        until_us: until,
        holds: Vec::new(),
        message: format!("{site}: {what}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_is_older_than_the_sites_own_footage_is_lost() {
        let lost = |from, until: Option<i64>, at_site: Option<Option<i64>>| {
            let period = FootagePeriod { from: UnixMicros(from), until: until.map(UnixMicros) };
            let lost =
                of_site(&SiteId::new("shop-1").unwrap(), period, at_site.map(|since| since.map(UnixMicros)));
            (lost.extent, lost.from_us.map(|at| at.0), lost.until_us.map(|at| at.0))
        };
        assert_eq!(lost(10, Some(30), Some(Some(10))), (LossExtent::Nothing, None, None));
        assert_eq!(lost(10, Some(30), Some(Some(20))), (LossExtent::Period, Some(10), Some(20)));
        assert_eq!(lost(10, Some(30), Some(Some(40))), (LossExtent::Period, Some(10), Some(30)));
        assert_eq!(lost(0, None, Some(Some(20))), (LossExtent::Period, None, Some(20)), "a keeper");
        assert_eq!(lost(10, Some(30), Some(None)), (LossExtent::Unknown, Some(10), None));
        assert_eq!(lost(10, Some(30), None), (LossExtent::Everything, Some(10), Some(30)));
    }
}
