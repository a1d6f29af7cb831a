use std::collections::BTreeMap;
use std::sync::Arc;

use api::status::{Interruption, NodeReport, NodeState, ReportedStream, SingleCopy, SiteLink};
use catalog::settings::PartnerSettings;
use decide::NodeId;
use serve::FootageSummary;
use wire::SiteId;

use super::merge::{Nodes, SiteFacts, Testimony};
use super::report::{HeardPair, SiteReport};

fn site() -> SiteId {
    SiteId::new("shop-1").unwrap()
}

fn link(connected: bool, state: &str) -> SiteLink {
    let stream = ReportedStream { stream: "door/hd".into(), state: state.into(), ..Default::default() };
    let names = BTreeMap::from([("door".to_owned(), "Front door".to_owned())]);
    SiteLink { connected, cameras: vec![stream], names, ..SiteLink::default() }
}

/// As hub-2 knows them. hub-1 keeps the site and has last said that it is connected.
fn nodes(keeper: NodeState, hub_3_reaches_it: bool) -> Nodes {
    let footage =
        BTreeMap::from([("door/hd".parse().unwrap(), FootageSummary { bytes: 900, ..Default::default() })]);
    let last = SiteReport { link: Some(link(true, "recording")), footage, ..SiteReport::default() };
    let node = |name: &str, state| Testimony { name: name.to_owned(), state, ..Testimony::default() };
    let unreachable = Vec::from_iter((!hub_3_reaches_it).then(|| "hub-1".to_owned()));
    let all = [
        Testimony { sites: Arc::new([(site(), Arc::new(last))].into()), ..node("hub-1", keeper) },
        node("hub-2", NodeState::Up),
        Testimony {
            report: Some(Arc::new(NodeReport { unreachable, ..Default::default() })),
            ..node("hub-3", NodeState::Up)
        },
    ];
    Nodes { me: NodeId(2), all: (1..).map(NodeId).zip(all).collect(), reach_majority: true }
}

fn merged(nodes: &Nodes, own: Option<SiteLink>) -> SiteLink {
    nodes.link(SiteFacts { site: &site(), keeper: Some(NodeId(1)), own, cameras: vec!["door"] }).unwrap()
}

#[test]
fn only_a_keeper_that_is_up_speaks_for_its_sites() {
    let said = |nodes: Nodes| {
        let link = merged(&nodes, Some(link(false, "refused")));
        (link.connected, link.interruption, link.cameras[0].state.clone())
    };
    let not_known = (false, Some(Interruption::NotKnown), "refused".to_owned());
    assert_eq!(said(nodes(NodeState::Up, true)), (true, None, "recording".into()));
    assert_eq!(said(nodes(NodeState::Down, false)), (false, Some(Interruption::Stranded), "refused".into()));
    assert_eq!(said(nodes(NodeState::Down, true)), not_known);
    assert_eq!(said(Nodes { reach_majority: false, ..nodes(NodeState::Down, false) }), not_known);
    assert_eq!(said(nodes(NodeState::Unknown, true)), not_known);
}

#[test]
fn cameras_of_an_unheard_site_with_a_dead_keeper_are_listed_as_unknown() {
    let listed = |nodes: &Nodes| {
        let SiteLink { cameras, names, .. } = merged(nodes, None);
        [cameras[0].stream.clone(), cameras[0].state.clone(), names["door"].clone()]
    };
    let mut nodes = nodes(NodeState::Down, false);
    assert_eq!(listed(&nodes), ["door/hd", "unknown", "Front door"]);
    assert_eq!(nodes.silent_holders(&site(), &[].into()), ["hub-1"]);
    nodes.all.get_mut(&NodeId(1)).unwrap().sites = Arc::default(); // as after a restart
    assert_eq!(listed(&nodes), ["door/main", "unknown", "door"]);
}

#[test]
fn what_the_site_no_longer_has_is_a_single_copy_at_the_hub() {
    let (nodes, mut link) = (nodes(NodeState::Up, true), link(true, "recording"));
    assert_eq!(nodes.single_copy(&site(), &link), None);
    (link.outlook.only_at_site_bytes, link.outlook.also_at_hub_bytes) = (Some(50), Some(200));
    assert_eq!(nodes.single_copy(&site(), &link), Some(SingleCopy { at_site_bytes: 50, at_hub_bytes: 700 }));
}

#[test]
fn a_site_is_outdated_beside_the_newest_node_that_is_up() {
    let mut nodes = nodes(NodeState::Down, false);
    let judged = |nodes: &Nodes, software: &str| {
        let link =
            merged(nodes, Some(SiteLink { software: software.to_owned(), ..link(false, "recording") }));
        (link.version, link.outdated)
    };
    let ours = env!("CARGO_PKG_VERSION");
    assert_eq!(judged(&nodes, &format!("holdfast site-agent {ours}")), (Some(ours.to_owned()), false));
    assert_eq!(judged(&nodes, "holdfast site-agent 0.0.9"), (Some("0.0.9".to_owned()), true));
    assert_eq!(judged(&nodes, "another program"), (None, false));
    let newer = NodeReport { version: "999.0.0".to_owned(), ..NodeReport::default() };
    nodes.all.get_mut(&NodeId(3)).unwrap().report = Some(Arc::new(newer));
    assert_eq!(judged(&nodes, ours), (Some(ours.to_owned()), true));
}

#[test]
fn a_pair_is_shown_only_as_a_living_node_has_found_it_with_the_present_settings() {
    let settings = PartnerSettings::new(SiteId::new("shop-2").unwrap());
    let heard = |state, asked: &PartnerSettings| {
        let pair = Some(HeardPair { settings: settings.clone(), pair: Default::default() });
        let (mut nodes, report) = (nodes(state, false), SiteReport { pair, ..SiteReport::default() });
        nodes.all.get_mut(&NodeId(1)).unwrap().sites = Arc::new([(site(), Arc::new(report))].into());
        nodes.heard_pair(&site(), asked).is_some()
    };
    assert!(heard(NodeState::Up, &settings));
    assert!(!heard(NodeState::Down, &settings));
    assert!(!heard(
        NodeState::Up,
        &PartnerSettings { cameras: Some(vec!["door".into()]), ..settings.clone() }
    ));
}
