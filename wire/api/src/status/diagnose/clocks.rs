//! Finds out from its sites that the clock of a hub's only node is wrong.
//!
//! This adds a problem and rewords others. It removes none, and no time by which footage is dated or deleted depends on it.

use std::collections::{BTreeMap, BTreeSet};

use wire::time::ClockOffset;

use crate::status::hub::{HubStatus, SiteLink};
use crate::status::problem::{Problem, ProblemKind as Kind};

/// So many sites must agree, so that two stolen recorders can't have a correct clock set to their time.
const AGREEING_SITES_MIN: usize = 3;
/// Clocks agree if they are closer to each other than a tenth of their distance from the hub's, within these bounds. Those
/// that have merely drifted rarely are.
const SPREAD_MIN_US: u64 = 1_000_000;
const SPREAD_MAX_US: u64 = 60_000_000;

/// A majority of the connected sites, whose clocks agree with each other and not with the hub's.
struct Agreement<'a> {
    sites: BTreeSet<&'a str>,
    /// How far the hub's clock is ahead of the middle one of theirs.
    hub_offset: ClockOffset,
}

impl<'a> Agreement<'a> {
    fn among(links: &'a BTreeMap<String, SiteLink>) -> Option<Self> {
        let connected = links.iter().filter(|(_, link)| link.connected);
        let mut clocks: Vec<_> =
            connected.filter_map(|(site, link)| Some((link.clock_offset_us?, site.as_str()))).collect();
        let needed = (clocks.len() / 2 + 1).max(AGREEING_SITES_MIN);
        clocks.retain(|(offset_us, _)| ClockOffset(*offset_us).is_notable(false));
        clocks.sort_unstable();
        let group_from = |first: usize| {
            let first_us = clocks[first].0;
            let spread_us = (first_us.unsigned_abs() / 10).clamp(SPREAD_MIN_US, SPREAD_MAX_US);
            let later = &clocks[first..];
            &later[..later.partition_point(|(offset_us, _)| offset_us.abs_diff(first_us) <= spread_us)]
        };
        let largest = (0..clocks.len()).map(group_from).max_by_key(|group| group.len());
        let group = largest.filter(|group| group.len() >= needed)?;
        Some(Self {
            sites: group.iter().map(|(_, site)| *site).collect(),
            hub_offset: ClockOffset(group[group.len() / 2].0.saturating_neg()),
        })
    }
}

/// Adds the problem of the node's own clock, and makes it stand for those of the sites that agree. Several nodes compare their
/// clocks with each other instead.
pub(super) fn name_only_node(hub: &HubStatus, problems: &mut Vec<Problem>) {
    if hub.nodes.len() > 1 {
        return;
    }
    let Some(Agreement { sites, hub_offset }) = Agreement::among(&hub.sites) else { return };
    let what = format!("the clock of node {} is {hub_offset}", hub.name);
    let why = format!("compared to {} sites that agree with each other", sites.len());
    let own = Problem {
        consequence: "Sites record by the hub's time, so footage gets wrong times.".to_owned(),
        ..Problem::new(Kind::NodeClockOff, &hub.name, what, &why)
    };
    for problem in problems.iter_mut().filter(|problem| problem.kind == Kind::ClockOff) {
        let Some(site) = problem.site.as_deref().filter(|site| sites.contains(site)) else { continue };
        let what = format!("site {site} finds the hub's clock {hub_offset}");
        *problem = Problem {
            consequence: own.consequence.clone(),
            advice: own.advice.clone(),
            part_of: Some(own.id.clone()),
            ..Problem::about(Kind::ClockOff, site, what, "most sites do")
        };
    }
    problems.push(own);
}

#[cfg(test)]
mod tests {
    use wire::UnixMicros;

    use super::*;
    use crate::status::{HubNode, Status};

    /// Returns the problems with clocks of a hub whose sites' clocks are ahead by so many seconds.
    fn problems(nodes: usize, offsets_s: &[i64]) -> Vec<Problem> {
        let link = |(number, offset_s): (usize, &i64)| {
            let clock_offset_us = Some(offset_s.saturating_mul(1_000_000));
            (format!("shop-{number}"), SiteLink { connected: true, clock_offset_us, ..SiteLink::default() })
        };
        let hub = HubStatus {
            name: "hub-1".to_owned(),
            nodes: vec![HubNode::default(); nodes],
            sites: offsets_s.iter().enumerate().map(link).collect(),
            ..HubStatus::default()
        };
        let mut all = Status::Hub(Box::new(hub)).diagnosed(UnixMicros(1)).problems().to_vec();
        all.retain(|problem| matches!(problem.kind, Kind::ClockOff | Kind::NodeClockOff));
        all
    }

    fn causes(offsets_s: &[i64]) -> Vec<String> {
        let leads = problems(1, offsets_s).into_iter().filter(|problem| problem.part_of.is_none());
        leads.map(|problem| problem.summary).collect()
    }

    #[test]
    fn an_only_node_names_its_own_clock_if_most_sites_agree_against_it() {
        assert_eq!(causes(&[-600, -601, -598]), ["the clock of node hub-1 is 10 min ahead"]);
        assert_eq!(causes(&[600, 600, 600, 0]), ["the clock of node hub-1 is 10 min behind"]);
        assert_eq!(causes(&[-5, -5, -5]), ["the clock of node hub-1 is 5.0 s ahead"]);
    }

    #[test]
    fn sites_that_are_few_or_apart_or_face_several_nodes_are_named_themselves() {
        for (nodes, offsets_s) in [
            (1, &[600, 600][..]),
            (1, &[600, 600, 0]),
            (1, &[600, 600, 600, 0, 0, 0]),
            (1, &[3, 5, 8]),
            (1, &[600, 600, -600]),
            (1, &[i64::MIN, i64::MAX, i64::MIN]),
            (3, &[600, 600, 600]),
        ] {
            let found = problems(nodes, offsets_s);
            let is_of_site = |problem: &Problem| problem.kind == Kind::ClockOff && problem.part_of.is_none();
            assert!(!found.is_empty() && found.iter().all(is_of_site), "{offsets_s:?}: {found:?}");
        }
    }

    #[test]
    fn two_stolen_recorders_hide_nothing_and_every_finding_keeps_its_id() {
        let offsets_s = [-600, -600, -600, 7200, 0];
        let expected = ["the clock of site shop-3 is 2 h ahead", "the clock of node hub-1 is 10 min ahead"];
        assert_eq!(causes(&offsets_s), expected);
        let ids = |nodes| Vec::from_iter(problems(nodes, &offsets_s).into_iter().map(|problem| problem.id));
        assert_eq!(ids(1)[..4], ids(3));
    }
}
