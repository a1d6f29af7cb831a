use api::alerts::AlertEvent::{Begun, Over, Worse};
use api::names::SiteNames;
use api::pairs::{Pair, PairedCamera};
use api::status::{AlertFailure, NodeState, ProblemKind, ReportedStream, Severity};
use wire::{SiteId, UnixMicros};

use super::world::{World, events};
use crate::{Troubles, speaker};

#[test]
fn a_dead_recorder_is_one_warning_although_its_problems_change() {
    let mut world = World::new(2);
    world.darken(0);
    let mut sent = world.pass(4);
    world.take_over(0);
    sent.extend(world.pass(11));
    world.link(0).connected = false;
    sent.extend(world.pass(300));
    assert_eq!(events(&sent), [(Begun, vec!["site/shop-0"])]);
    assert_eq!(sent[0].subject, "Warning: the recorder at shop-0 is down; a standby records 3 cameras");
    assert_eq!(sent[0].items[0].message, "site shop-0: 3 cameras recorded by a standby, not by the site");

    world.stop_recording(0, 1, "host_down");
    assert_eq!(world.pass(20), []);
    world.take_over(0);
    assert_eq!(world.pass(100), [], "it wasn't worse for long enough");
    world.stop_recording(0, 1, "host_down");
    assert_eq!(events(&world.pass(300)), [(Worse, vec!["site/shop-0"])]);
    world.heal(0);
    assert_eq!(events(&world.pass(300)), [(Over, vec!["site/shop-0"])]);
}

#[test]
fn subjects_have_names_and_call_a_recorder_down_only_if_it_is() {
    let subjects = |fail: fn(&mut World)| {
        let mut world = World::new(1);
        let names = SiteNames::new("shop-0", Some("Köln Süd"), &[("till-0".into(), "Tür".into())].into());
        world.status.names.insert("shop-0".into(), names);
        fail(&mut world);
        let mut sent = world.pass(100);
        assert!(sent[0].items[0].message.contains("shop-0"), "programs get the ids");
        world.heal(0);
        sent.extend(world.pass(100));
        Vec::from_iter(sent.into_iter().map(|message| message.subject))
    };
    let camera = "camera Tür at Köln Süd is NOT RECORDED";
    assert_eq!(
        subjects(|world| world.stop_recording(0, 0, "camera_down")),
        [format!("Critical: {camera}"), format!("Over: {camera}")]
    );
    let partly = |world: &mut World| {
        world.take_over(0);
        world.stop_recording(0, 1, "host_down");
    };
    assert_eq!(
        subjects(partly)[0],
        "Critical: the recorder at Köln Süd is down, and 1 camera is NOT RECORDED"
    );
    let back = |world: &mut World| {
        world.take_over(0);
        world.status.recording.get_mut("shop-0").unwrap().recorder_down = false;
    };
    assert_eq!(
        subjects(back)[0],
        "Warning: a standby records 3 cameras at Köln Süd in place of its recorder"
    );
    assert_eq!(
        subjects(|world| world.darken(0))[0],
        "Critical: the recorder at Köln Süd is down or cut off, so 3 cameras may not be recorded"
    );
}

#[test]
fn each_dead_camera_is_one_trouble_with_its_streams() {
    let mut world = World::new(1);
    let stream =
        |name: &str| ReportedStream { stream: name.into(), state: "down".into(), ..Default::default() };
    world.link(0).cameras = vec![stream("till-0/main"), stream("till-0/sub")];
    world.stop_recording(0, 0, "camera_down");
    assert_eq!(world.diagnosed().problems.len(), 2);
    assert_eq!(events(&world.pass(100)), [(Begun, vec!["camera/shop-0/till-0"])]);
    world.stop_recording(0, 1, "camera_down");
    assert_eq!(events(&world.pass(100)), [(Begun, vec!["camera/shop-0/till-1"])]);
}

#[test]
fn a_dead_node_is_one_trouble_with_the_sites_that_it_keeps() {
    let mut world = World::new(5);
    world.kill_keeper();
    assert_eq!(world.diagnosed().problems.len(), 7);
    let sent = world.pass(100);
    assert_eq!(events(&sent), [(Begun, vec!["node/hub-1"])]);
    assert_eq!(sent[0].items[0].kind, ProblemKind::NodeDown);
    world.darken(3);
    assert_eq!(events(&world.pass(100)), [(Begun, vec!["site/shop-3"])]);
}

#[test]
fn what_a_larger_trouble_hides_is_not_over() {
    let mut world = World::new(1);
    world.stop_recording(0, 0, "camera_down");
    world.status.nodes[0].report.as_mut().unwrap().vault.archive.stopped = Some("no space".into());
    assert_eq!(world.pass(100)[0].items.len(), 2);
    world.darken(0);
    world.kill_keeper();
    assert_eq!(events(&world.pass(600)), [(Begun, vec!["site/shop-0", "node/hub-1"])]);
}

#[test]
fn a_rule_chooses_by_site_label_kind_and_severity() {
    let told = |choose: fn(&mut World)| {
        let mut world = World::new(3);
        choose(&mut world);
        world.facts(1).labels = [("region".into(), "north".into())].into();
        world.darken(0);
        world.take_over(1);
        world.link(2).clock_offset_us = Some(3_600_000_000);
        Vec::from_iter(world.pass(100).into_iter().flat_map(|one| one.items).flat_map(|item| item.site))
    };
    assert_eq!(told(|_| ()), ["shop-0", "shop-1"]);
    assert_eq!(told(|world| world.severity = Severity::Notice), ["shop-0", "shop-1", "shop-2"]);
    assert_eq!(told(|world| world.severity = Severity::Critical), ["shop-0"]);
    assert_eq!(told(|world| world.sites = vec![SiteId::new("shop-1").unwrap()]), ["shop-1"]);
    assert_eq!(told(|world| world.labels = [("region".into(), "north".into())].into()), ["shop-1"]);
    assert_eq!(told(|world| world.kinds = vec![ProblemKind::Unknown]), ["shop-0"]);
}

#[test]
fn a_failing_channel_is_told_only_through_others() {
    for (is_failing, messages) in [(true, 0), (false, 1)] {
        let mut world = World::new(0);
        let failure =
            AlertFailure { what: "mail\r\nBcc: x".into(), why: "refused".into(), since_us: UnixMicros(1) };
        (world.status.alerts.failures, world.is_failing) = (vec![failure], is_failing);
        let sent = world.pass(100);
        assert_eq!(sent.len(), messages);
        assert!(sent.iter().all(|one| one.subject == "Warning: mail  Bcc: x"));
    }
}

#[test]
fn a_node_without_a_majority_speaks_only_of_that() {
    let mut world = World::new(2);
    world.darken(0);
    world.status.control_log.no_majority = true;
    let troubles = Troubles::of_lone_node(&world.diagnosed());
    assert_eq!(Vec::from_iter(troubles.problems().map(|(_, one)| one.kind)), [ProblemKind::NoMajority]);
}

#[test]
fn the_leader_speaks_or_else_the_lowest_node_with_rules() {
    let mut nodes = World::new(0).status.nodes;
    nodes[2].leader = true;
    assert_eq!(speaker(&nodes).unwrap().id, 3);
    nodes[2].report.as_mut().unwrap().alerts = None;
    assert_eq!(speaker(&nodes).unwrap().id, 1);
    (nodes[0].state, nodes[0].report) = (NodeState::Down, None);
    assert_eq!(speaker(&nodes).unwrap().id, 2);
    (nodes[2].state, nodes[2].report) = (NodeState::Unknown, None);
    assert_eq!(speaker(&nodes).unwrap().id, 3, "it may have rules");
}

#[test]
fn a_dead_recorder_whose_partner_records_is_one_warning() {
    let mut world = World::new(1);
    world.darken(0);
    let camera = |number| PairedCamera {
        id: format!("till-{number}"),
        at_partner: Some(true),
        ..PairedCamera::default()
    };
    let (site, partner) = ("shop-0".to_owned(), "shop-b".to_owned());
    world.status.pairs.push(Pair { site, partner, cameras: [0, 1, 2].map(camera).into(), ..Pair::default() });
    let sent = world.pass(100);
    assert_eq!(events(&sent), [(Begun, vec!["site/shop-0"])]);
    assert_eq!(sent[0].subject, "Warning: only its partner is known to record 3 cameras at shop-0");
    world.status.pairs.clear();
    assert_eq!(events(&world.pass(100)), [(Worse, vec!["site/shop-0"])]);
}
