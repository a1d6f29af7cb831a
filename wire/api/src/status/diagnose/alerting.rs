//! Problems of the alerts themselves.

use std::collections::BTreeMap;

use crate::status::hub::HubStatus;
use crate::status::nodes::{HubNode, HubNodeRole};
use crate::status::problem::{Problem, ProblemKind as Kind};

pub(super) fn all(hub: &HubStatus) -> Vec<Problem> {
    let of_nodes = || hub.nodes.iter().filter_map(|node| node.report.as_ref()?.alerts.as_ref());
    let failures = hub.alerts.failures.iter().chain(of_nodes().flat_map(|alerts| &alerts.failures));
    // For a moment after a change of sender, two nodes report the same.
    let failures: BTreeMap<_, _> = failures.map(|failure| (&failure.what, failure)).collect();
    let mut problems = Vec::from_iter(failures.into_iter().map(|(what, failure)| {
        Problem::new(Kind::AlertsFailing, what, what, &failure.why).since(failure.since_us)
    }));
    let report = of_nodes().find_map(|alerts| alerts.report_failure.as_ref());
    problems.extend(
        report.map(|why| Problem::new(Kind::ReportFailing, "", "the morning report isn't sent", why)),
    );
    problems.extend(difference(&hub.nodes));
    problems
}

/// A witness needs no rules: it is never all that is left of a majority.
fn difference(nodes: &[HubNode]) -> Option<Problem> {
    let mut alike: BTreeMap<Option<&str>, Vec<&str>> = BTreeMap::new();
    for (node, report) in nodes.iter().filter_map(|node| Some((node, node.report.as_ref()?))) {
        let digest = report.alerts.as_ref().map(|alerts| alerts.digest.as_str());
        if digest.is_some() || node.role == HubNodeRole::Full {
            alike.entry(digest).or_default().push(&node.name);
        }
    }
    (alike.len() > 1).then(|| {
        let groups = alike.iter().map(|(digest, names)| match digest {
            Some(_) => format!("one version at {}", names.join(", ")),
            None => format!("none at {}", names.join(", ")),
        });
        let why = Vec::from_iter(groups).join("; ");
        Problem::new(Kind::AlertRulesDiffer, "", "the nodes have different alert settings", &why)
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::status::{NodeAlerts, NodeReport};

    #[test]
    fn every_full_node_needs_the_same_settings() {
        let node = |name: &str, role, digest: Option<&str>| {
            let alerts = digest.map(|digest| NodeAlerts { digest: digest.into(), ..NodeAlerts::default() });
            let report = Some(NodeReport { alerts, ..NodeReport::default() });
            HubNode { name: name.into(), role, report, ..HubNode::default() }
        };
        let beside =
            |role, digest| difference(&[node("a", HubNodeRole::Full, Some("1")), node("b", role, digest)]);
        assert!(
            beside(HubNodeRole::Full, Some("1")).is_none() && beside(HubNodeRole::Witness, None).is_none()
        );
        assert!(beside(HubNodeRole::Witness, Some("2")).is_some());
        assert!(beside(HubNodeRole::Full, None).unwrap().message.ends_with("none at b; one version at a"));
    }
}
