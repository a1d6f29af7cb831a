//! The result of a drill over all its sites.

use std::collections::BTreeMap;
use std::sync::Arc;

use api::drills::{DrillSummary, RemoteReport, Report, Spread};
use control_log::ControlLog;
use decide::control::{self, DrillSpec};
use decide::{NodeId, SiteId};
use wire::UnixMicros;

use super::kinds;

/// A drilled site whose report is on another node.
pub(super) struct RemoteDrill {
    report: RemoteReport,
    begun_us: UnixMicros,
    order: DrillSpec,
}

/// Combines the reports of all sites of a drill.
pub(super) fn summarize(
    id: &str,
    reports: &[Report],
    elsewhere: &BTreeMap<String, RemoteDrill>,
) -> DrillSummary {
    let all = |value: fn(&Report) -> Option<u64>| spread(reports.iter().filter_map(value).collect());
    let gaps = reports.iter().flat_map(|report| &report.cameras).filter_map(|camera| camera.gap_ms).collect();
    let (first, other) = (reports.first(), elsewhere.values().next());
    let begun_here = reports.iter().map(|report| report.course.begun_us);
    let sites = reports.iter().map(|report| (report.site.to_string(), Some(report.ok)));
    let sites = sites.chain(elsewhere.iter().map(|(site, at)| (site.clone(), at.report.ok)));
    let results: Vec<Option<bool>> = reports
        .iter()
        .map(|report| Some(report.ok))
        .chain(elsewhere.values().map(|at| at.report.ok))
        .collect();
    DrillSummary {
        id: id.to_owned(),
        ok: passed(&results),
        kind: first.and_then(|report| report.kind).or(other.map(|at| kinds::shown(at.order.kind))),
        shadow: first.map(|report| report.shadow).or(other.map(|at| at.order.shadow)),
        by: first.map(|report| &report.by).or(other.map(|at| &at.order.by)).cloned(),
        begun_us: begun_here.chain(elsewhere.values().map(|at| at.begun_us)).min(),
        sites: sites.collect(),
        elsewhere: elsewhere.iter().map(|(site, at)| (site.clone(), at.report.clone())).collect(),
        cameras: reports.iter().map(|report| report.cameras.len()).sum::<usize>(),
        detect_ms: all(|report| report.detect_ms),
        decide_ms: all(|report| report.decide_ms),
        record_ms: all(|report| report.record_ms),
        failback_ms: all(|report| report.failback_ms),
        gap_ms: spread(gaps),
        frames_compared: reports.iter().map(|report| report.frames_compared).sum::<u64>(),
        frames_lost: reports.iter().map(|report| report.frames_lost).sum::<u64>(),
    }
}

/// Whether a drill has passed at all its sites. `None` while a result is missing and no site has failed.
fn passed(results: &[Option<bool>]) -> Option<bool> {
    match results {
        [] => Some(false),
        _ if results.contains(&Some(false)) => Some(false),
        _ if results.contains(&None) => None,
        _ => Some(true),
    }
}

/// What every node knows about drills: the last one of each kind and site.
pub(super) struct KnownDrills {
    state: Arc<control::ControlState>,
    nodes: BTreeMap<NodeId, String>,
}

impl KnownDrills {
    pub(super) fn all(log: &ControlLog) -> Self {
        let members = log.members();
        let nodes = members.borrow().iter().map(|(id, member)| (*id, member.name.clone())).collect();
        Self { state: log.state(), nodes }
    }

    /// Drills with a result for at least one site.
    pub(super) fn drill_specs(&self) -> impl Iterator<Item = &DrillSpec> {
        self.state
            .sites()
            .values()
            .flat_map(|site| site.last_drills.values())
            .filter(|last| last.passed.is_some())
            .filter_map(|last| last.order.as_ref())
    }

    /// Sites of a drill whose reports are not among `here`.
    pub(super) fn remote_reports(&self, id: &str, here: &[Report]) -> BTreeMap<String, RemoteDrill> {
        let missing = |site: &SiteId| here.iter().all(|report| report.site != *site);
        let sites = self.state.sites().iter().filter(|(name, _)| missing(name));
        let last =
            sites.flat_map(|(name, site)| site.last_drills.values().map(move |last| (name, site, last)));
        let ages = last.filter_map(|(name, site, last)| {
            let order = last.order.clone().filter(|order| order.id == id)?;
            let node = last.measured_by.or(site.vault).and_then(|node| self.nodes.get(&node).cloned());
            let unreported = last.passed.is_some() && last.measured_by.is_none();
            let report = RemoteReport { node, ok: last.passed, interrupted: last.interrupted, unreported };
            Some((name.to_string(), RemoteDrill { report, begun_us: last.begun, order }))
        });
        ages.collect()
    }
}

/// Median, 99th percentile and maximum; null if there are no values.
fn spread(mut values: Vec<u64>) -> Option<Spread> {
    values.sort_unstable();
    let at = |share: f64| values.get(((values.len() as f64 * share).ceil() as usize).saturating_sub(1));
    Some(Spread { p50: *at(0.5)?, p99: *at(0.99)?, max: *values.last()? })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::super::schedule::tests::{site, state_with_drill};
    use super::*;

    #[test]
    fn a_remote_reports_node_and_result_come_from_the_control_log() {
        let mut state = state_with_drill(UnixMicros(7));
        let index = state.at().unwrap().index;
        let nodes = BTreeMap::from([(NodeId(1), "hub-1".to_owned())]);
        let known = |state: &control::ControlState| KnownDrills {
            state: Arc::new(state.clone()),
            nodes: nodes.clone(),
        };
        let results = known(&state).remote_reports("x", &[]);
        assert_eq!(
            (results.len(), results["shop-1"].report.ok, results["shop-1"].report.unreported),
            (1, None, false)
        );
        assert_eq!(summarize("x", &[], &results).ok, None, "nobody knows yet");
        assert_eq!(passed(&[None, Some(false)]), Some(false));
        assert_eq!(known(&state).drill_specs().count(), 0, "nor is it listed");
        let drill = state.site(&site(1)).unwrap().last_drills.values().next().unwrap().index;
        let at = control::LogPosition { index: index + 1, ..state.at().unwrap() };
        let good = control::ControlCommand::RecordDrillResult {
            site: site(1),
            drill,
            passed: true,
            node: Some(NodeId(1)),
        };
        state.apply(at, &good).unwrap();
        let results = known(&state).remote_reports("x", &[]);
        assert_eq!(
            (results["shop-1"].report.node.as_deref(), results["shop-1"].report.ok),
            (Some("hub-1"), Some(true))
        );
        let shown = json!(summarize("x", &[], &results));
        assert_eq!(
            (&shown["ok"], &shown["by"], &shown["sites"]["shop-1"]),
            (&json!(true), &json!("ada"), &json!(true))
        );
        assert!(known(&state).remote_reports("y", &[]).is_empty());
        assert_eq!(known(&state).drill_specs().count(), 1);
    }
}
