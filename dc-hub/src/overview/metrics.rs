//! The metrics of the whole hub. Every node has the same, so queries take their `max`, not their sum.

use std::collections::BTreeMap;

use api::events::{DetectorState, DetectorStatus};
use api::status::{HubStatus, Interruption, NodeState, SiteLink, failures_tolerated};
use service::metrics::Encoder;

/// `hub` has its problems.
pub(crate) fn encode(hub: &HubStatus, metrics: &mut Encoder) {
    let mut problems: BTreeMap<[String; 2], u32> = BTreeMap::new();
    for problem in &hub.problems {
        let labels = [serde_json::json!(problem.kind), serde_json::json!(problem.severity)];
        *problems.entry(labels.map(|name| name.as_str().unwrap_or_default().to_owned())).or_default() += 1;
    }
    metrics
        .gauge(
            "holdfast_problems",
            "Problems of the whole hub, by kind and severity, as `holdfast status` lists them.",
        )
        .values(problems.iter().map(|([kind, severity], count)| {
            ([("kind", kind.as_str()), ("severity", severity.as_str())], *count)
        }));
    encode_nodes(hub, metrics);
    encode_sites(hub, metrics);
    encode_detectors(hub, metrics);
}

fn encode_detectors(hub: &HubStatus, metrics: &mut Encoder) {
    let count = |site: &str, link: &SiteLink, is: fn(&DetectorStatus) -> bool| {
        let recorded = link.cameras.iter().filter(|stream| link.connected && stream.state == "recording");
        let prefix = format!("{site}/");
        let of_standby =
            hub.standby_detectors.range(prefix.clone()..).take_while(|(id, _)| id.starts_with(&prefix));
        let all = recorded
            .map(|stream| &stream.findings.detectors)
            .chain(of_standby.map(|(_, detectors)| detectors));
        all.flatten().filter(|detector| is(detector)).count() as u64
    };
    let each =
        |is| hub.sites.iter().map(move |(site, link)| ([("site", site.as_str())], count(site, link, is)));
    metrics
        .gauge(
            "holdfast_site_detectors_working",
            "Modules and cameras that look for events in the site's streams, at the site or on its standby.",
        )
        .values(each(|detector| detector.state == DetectorState::Working));
    metrics
        .gauge("holdfast_site_detectors_failing", "Those that should, but fail.")
        .values(each(|detector| detector.state == DetectorState::Failing));
}

fn encode_nodes(hub: &HubStatus, metrics: &mut Encoder) {
    let known = hub.nodes.iter().filter(|node| matches!(node.state, NodeState::Up | NodeState::Down));
    metrics
        .gauge(
            "holdfast_node_up",
            "1 while the node reports, 0 while it is down. Absent if it is connected but doesn't report.",
        )
        .values(known.map(|node| ([("node", node.name.as_str())], u32::from(node.state == NodeState::Up))));
    metrics
        .gauge(
            "holdfast_hub_failures_tolerated",
            "How many more nodes may fail before the hub decides nothing; negative if it doesn't now. Absent with a single node.",
        )
        .values(failures_tolerated(&hub.nodes).map(|count| ([("", ""); 0], count as f64)));
    metrics
        .gauge(
            "holdfast_vault_left_seconds",
            "Time until the node's vault is full. Absent if retention frees space in time.",
        )
        .values(hub.nodes.iter().filter_map(|node| {
            let days = node.report.as_ref()?.vault.archive.storage?.days_left?;
            Some(([("node", node.name.as_str())], days * sender::storage::DAY_S))
        }));
}

fn encode_sites(hub: &HubStatus, metrics: &mut Encoder) {
    let known = || hub.sites.iter().filter(|(_, link)| link.interruption != Some(Interruption::NotKnown));
    metrics
        .gauge(
            "holdfast_site_footage_arrives",
            "1 while the site uploads to some node. Absent if this node can't tell.",
        )
        .values(known().map(|(site, link)| ([("site", site.as_str())], u32::from(link.connected))));
    metrics
        .gauge(
            "holdfast_site_backlog_grows",
            "1 while the hub falls ever further behind the site's live streams, unless its line is accepted as too thin.",
        )
        .values(known().map(|(site, link)| {
let is_thin = hub.lines.get(site).is_some_and(|line| line.needs_attention && line.explains_loss());
([("site", site.as_str())], u32::from(is_thin || link.backlog_grows_since_us.is_some()))
}));
    let copies = hub.sites.iter().filter_map(|(site, link)| Some((site.as_str(), link.single_copy?)));
    metrics
        .gauge(
            "holdfast_site_single_copy_bytes",
            "The site's footage of which there is one copy. The label `at` says where: site or hub.",
        )
        .values(copies.flat_map(|(site, copy)| {
            [("site", copy.at_site_bytes), ("hub", copy.at_hub_bytes)]
                .map(|(at, bytes)| ([("site", site), ("at", at)], bytes))
        }));
}
