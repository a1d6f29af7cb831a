//! Which versions the machines of a hub run. A machine is outdated if a node that is up runs a later version, and too old if
//! its release is before [`OLDEST_PEER`].

use std::collections::BTreeMap;

use super::hub::{HubStatus, SiteLink, VersionCount};
use super::human;
use super::nodes::HubNode;
use super::problem::{Problem, ProblemKind};
use crate::updates::UpdateReadiness;

/// The oldest release that this one works with. A site of an earlier one can only send footage and get its update.
pub const OLDEST_PEER: &str = "0.6.0";
/// Why a site that [is too old](is_too_old) doesn't get or do something.
pub const TOO_OLD: &str = "its agent is too old for this hub: update it, as `holdfast status` says";

const VERSION_BYTES_MAX: usize = 40;
/// A problem names this many machines, and counts the rest.
const NAMED_MAX: usize = 5;

/// The version at the end of a text such as `holdfast site-agent 0.6.0`, if there is one.
pub fn version_in(software: &str) -> Option<&str> {
    let is_plain =
        |word: &str| word.bytes().all(|byte| byte.is_ascii_alphanumeric() || b".-+".contains(&byte));
    let word = software.rsplit(' ').next()?;
    (word.len() <= VERSION_BYTES_MAX && is_plain(word) && !release_numbers(word).is_empty()).then_some(word)
}

/// Compares like the version. What isn't a version is older than any.
pub fn release_numbers(version: &str) -> Vec<u64> {
    version.split(['.', '-', '+']).map_while(|number| number.parse().ok()).take(3).collect()
}

/// Whether a text such as `holdfast site-agent 0.6.0` names a release before [`OLDEST_PEER`]. One without a version doesn't.
pub fn is_too_old(software: &str) -> bool {
    version_in(software).is_some_and(|version| release_numbers(version) < release_numbers(OLDEST_PEER))
}

impl SiteLink {
    /// Whether the site has last named a release before [`OLDEST_PEER`].
    pub fn is_too_old(&self) -> bool {
        is_too_old(&self.software)
    }
}

impl HubNode {
    /// Known only while it is up.
    pub fn version(&self) -> Option<&str> {
        version_in(&self.report.as_ref()?.version)
    }
}

impl HubStatus {
    /// The newest first, and last what isn't known.
    pub(super) fn count_versions(&self) -> Vec<VersionCount> {
        let mut counts = BTreeMap::new();
        let mut add = |version: Option<&str>, outdated: bool, of: fn(&mut VersionCount) -> &mut usize| {
            let version = version.map(str::to_owned);
            let key = (version.as_deref().map(release_numbers), version.clone());
            let count =
                counts.entry(key).or_insert_with(|| VersionCount { version, ..VersionCount::default() });
            count.outdated |= outdated && count.version.is_some();
            *of(count) += 1;
        };
        for node in &self.nodes {
            add(node.version(), node.outdated, |count| &mut count.nodes);
        }
        for link in self.recording.keys().map(|site| self.sites.get(site)) {
            let version = link.and_then(|link| link.version.as_deref());
            add(version, link.is_some_and(|link| link.outdated), |count| &mut count.sites);
        }
        for gateway in self.gateways.values().flatten() {
            add(version_in(&gateway.version), gateway.outdated, |count| &mut count.gateways);
        }
        counts.into_values().rev().collect()
    }

    /// One problem for all outdated sites and one for all such nodes, since an update leaves all behind at once.
    /// A site that is too old has a problem of its own instead.
    pub(super) fn version_problems(&self) -> impl Iterator<Item = Problem> {
        let too_old = self.sites.iter().filter(|(_, link)| link.is_too_old());
        let too_old = too_old.map(|(name, link)| too_old_problem(name, link));
        let sites = self.sites.iter().filter(|(_, link)| link.outdated && !link.is_too_old());
        let sites = sites.map(|(name, link)| format!("{name} ({})", link.version.as_deref().unwrap_or("?")));
        let nodes = self.nodes.iter().filter(|node| node.outdated);
        let nodes = nodes.map(|node| format!("{} ({})", node.name, node.version().unwrap_or("?")));
        let nodes = outdated(ProblemKind::NodesOutdated, "node", &Vec::from_iter(nodes));
        nodes
            .into_iter()
            .chain(outdated(ProblemKind::SitesOutdated, "site", &Vec::from_iter(sites)))
            .chain(too_old)
    }
}

/// The problem doesn't name the site's version, since the first three releases all call themselves 0.1.0.
fn too_old_problem(site: &str, link: &SiteLink) -> Problem {
    let what = format!("site {site} runs a release before {OLDEST_PEER}");
    let how = match link.outlook.updates {
        Some(UpdateReadiness::Ready) => format!("update it with `holdfast update PACKAGE --site {site}`"),
        _ => "update it with `apt install ./PACKAGE` at the site".to_owned(),
    };
    Problem::about(ProblemKind::SiteTooOld, site, what, &how)
}

fn outdated(kind: ProblemKind, noun: &str, machines: &[String]) -> Option<Problem> {
    let verb = match machines.len() {
        0 => return None,
        1 => "runs",
        _ => "run",
    };
    let mut named = machines[..machines.len().min(NAMED_MAX)].join(", ");
    if machines.len() > NAMED_MAX {
        named += &format!(" and {} more", machines.len() - NAMED_MAX);
    }
    let summary = format!("{} {verb} an outdated version", human::count(machines.len(), noun));
    Some(Problem::new(kind, "", summary, &named))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::status::{GatewayStatus, NodeReport, NodeState, SiteLink, SiteRecording};

    #[test]
    fn only_a_version_is_read_as_one() {
        assert_eq!(version_in("holdfast site-agent 0.10.2-rc1"), Some("0.10.2-rc1"));
        assert_eq!(version_in("0.1.0"), Some("0.1.0"));
        for other in ["", "holdfast site-agent", "x 1.0<b>", "1.0\n", &"1.".repeat(30)] {
            assert_eq!(version_in(other), None, "{other:?}");
        }
        assert!(release_numbers("0.9.3") < release_numbers("0.10.0"));
    }

    #[test]
    fn two_hundred_outdated_sites_are_one_problem() {
        let node = |name: &str, version: &str, outdated| HubNode {
            name: name.to_owned(),
            state: NodeState::Up,
            outdated,
            report: Some(NodeReport { version: version.to_owned(), ..NodeReport::default() }),
            ..HubNode::default()
        };
        let nodes = vec![node("hub-1", "0.10.0", false), node("hub-2", "0.9.0", true)];
        let mut hub = HubStatus { nodes, ..HubStatus::default() };
        for name in (100..300).map(|number| format!("s{number}")) {
            let link = SiteLink { version: Some("0.9.0".to_owned()), outdated: true, ..SiteLink::default() };
            hub.sites.insert(name.clone(), link);
            hub.recording.insert(name, SiteRecording::default());
        }
        hub.recording.insert("unheard".to_owned(), SiteRecording::default());
        let gateway = GatewayStatus { version: "0.10.0".to_owned(), ..GatewayStatus::default() };
        hub.gateways.insert("s100".to_owned(), vec![gateway]);

        let messages = Vec::from_iter(hub.version_problems().map(|problem| problem.message));
        let sites = "200 sites run an outdated version: s100 (0.9.0), s101 (0.9.0), s102 (0.9.0), s103 (0.9.0), \
                     s104 (0.9.0) and 195 more";
        assert_eq!(messages, ["1 node runs an outdated version: hub-2 (0.9.0)", sites]);
        let counts = hub.count_versions();
        let counts = counts
            .iter()
            .map(|its| (its.version.as_deref(), its.outdated, [its.nodes, its.sites, its.gateways]));
        let expected = [
            (Some("0.10.0"), false, [1, 0, 1]),
            (Some("0.9.0"), true, [1, 200, 0]),
            (None, false, [0, 1, 0]),
        ];
        assert_eq!(Vec::from_iter(counts), expected);
    }
}
