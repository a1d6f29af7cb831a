//! The result of a drill over all its sites.

use std::collections::BTreeMap;
use std::sync::Arc;

use control_log::ControlLog;
use decide::control::{self, DrillKind, DrillSpec};
use decide::{NodeId, SiteId};
use serde::Serialize;
use utoipa::ToSchema;
use wire::UnixMicros;

use super::report::Report;

/// Figures cover the sites that you may see and whose reports are on this node.
#[derive(Serialize, ToSchema)]
pub(super) struct DrillSummary {
    id: String,
    /// Null while a result is missing and no site has failed.
    ok: Option<bool>,
    /// `recorder`, `wan` or `site`.
    #[schema(value_type = Option<String>)]
    kind: Option<DrillKind>,
    shadow: Option<bool>,
    by: Option<String>,
    #[schema(value_type = Option<i64>)]
    begun_us: Option<UnixMicros>,
    /// Whether each site passed.
    sites: BTreeMap<String, Option<bool>>,
    elsewhere: BTreeMap<String, RemoteReport>,
    cameras: usize,
    detect_ms: Option<Spread>,
    decide_ms: Option<Spread>,
    record_ms: Option<Spread>,
    failback_ms: Option<Spread>,
    gap_ms: Option<Spread>,
    frames_compared: u64,
    frames_lost: u64,
}

#[derive(Serialize, ToSchema)]
pub(super) struct Spread {
    p50: u64,
    p99: u64,
    max: u64,
}

/// Combines the reports of all sites of a drill.
pub(super) fn summarize(
    id: &str,
    reports: &[Report],
    elsewhere: &BTreeMap<String, RemoteReport>,
) -> DrillSummary {
    let all = |value: fn(&Report) -> Option<u64>| spread(reports.iter().filter_map(value).collect());
    let gaps = reports.iter().flat_map(|report| &report.cameras).filter_map(|camera| camera.gap_ms).collect();
    let (first, other) = (reports.first(), elsewhere.values().next());
    let begun_here = reports.iter().map(|report| report.course.begun_us);
    let sites = reports.iter().map(|report| (report.site.to_string(), Some(report.ok)));
    let sites = sites.chain(elsewhere.iter().map(|(site, at)| (site.clone(), at.ok)));
    let results: Vec<Option<bool>> =
        reports.iter().map(|report| Some(report.ok)).chain(elsewhere.values().map(|at| at.ok)).collect();
    DrillSummary {
        id: id.to_owned(),
        ok: passed(&results),
        kind: first.map(|report| report.kind).or(other.map(|at| at.order.kind)),
        shadow: first.map(|report| report.shadow).or(other.map(|at| at.order.shadow)),
        by: first.map(|report| &report.by).or(other.map(|at| &at.order.by)).cloned(),
        begun_us: begun_here.chain(elsewhere.values().map(|at| at.begun_us)).min(),
        sites: sites.collect(),
        elsewhere: elsewhere.clone(),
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

/// A drilled site whose report is on another node.
#[derive(Clone, Debug, PartialEq, Serialize, ToSchema)]
pub(super) struct RemoteReport {
    /// The node that has or will have the report.
    node: Option<String>,
    /// Whether it passed, if that is known.
    ok: Option<bool>,
    /// Whether the leader changed during the drill.
    interrupted: bool,
    /// Whether the node failed to report the drill.
    #[serde(rename = "untold")]
    unreported: bool,
    #[serde(skip)]
    begun_us: UnixMicros,
    #[serde(skip)]
    order: DrillSpec,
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
    pub(super) fn remote_reports(&self, id: &str, here: &[Report]) -> BTreeMap<String, RemoteReport> {
        let missing = |site: &SiteId| here.iter().all(|report| report.site != *site);
        let sites = self.state.sites().iter().filter(|(name, _)| missing(name));
        let last =
            sites.flat_map(|(name, site)| site.last_drills.values().map(move |last| (name, site, last)));
        let ages = last.filter_map(|(name, site, last)| {
            let order = last.order.clone().filter(|order| order.id == id)?;
            let node = last.measured_by.or(site.vault).and_then(|node| self.nodes.get(&node).cloned());
            let unreported = last.passed.is_some() && last.measured_by.is_none();
            let (ok, interrupted, begun_us) = (last.passed, last.interrupted, last.begun);
            Some((name.to_string(), RemoteReport { node, ok, interrupted, unreported, begun_us, order }))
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
        assert_eq!((results.len(), results["shop-1"].ok, results["shop-1"].unreported), (1, None, false));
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
        assert_eq!((results["shop-1"].node.as_deref(), results["shop-1"].ok), (Some("hub-1"), Some(true)));
        let shown = json!(summarize("x", &[], &results));
        assert_eq!(
            (&shown["ok"], &shown["by"], &shown["sites"]["shop-1"]),
            (&json!(true), &json!("ada"), &json!(true))
        );
        assert!(known(&state).remote_reports("y", &[]).is_empty());
        assert_eq!(known(&state).drill_specs().count(), 1);
    }
}
