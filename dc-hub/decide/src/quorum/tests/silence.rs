//! Silence of one kind and another.

use super::*;
use crate::authority::AuthorityStage;
use crate::control::{ControlCommand, ControlEvent, OperatorAlert};
use crate::fixtures::{Log, hub, ms, secs, site};
use crate::quorum::{QuorumAction, SiteVerdict};

#[test]
fn a_wan_outage_arms_the_standby_without_a_takeover() {
    let mut world = World::new(1, 1);
    let epoch = world.log.epoch(1);
    let place = world.places.get_mut(&1).unwrap();
    place.reaches.clear();
    place.cameras.clear();
    world.advance(secs(300));
    assert_eq!((world.stage(1), world.last_verdicts[&1]), (AuthorityStage::Armed, SiteVerdict::SiteDark));
    let place = world.places.get_mut(&1).unwrap();
    place.cameras = [1, 2].into();
    world.advance(secs(8));
    world.places.get_mut(&1).unwrap().reaches = [1, 2, 3].into();
    world.advance(secs(5));
    assert_eq!(
        (world.stage(1), world.last_verdicts[&1], world.log.epoch(1)),
        (AuthorityStage::Home, SiteVerdict::Healthy, epoch)
    );
    assert!(world.authority_changes(1).is_empty());
}

#[test]
fn a_dark_site_with_a_dead_recorder_is_taken_over_once_cameras_answer() {
    let mut world = World::new(1, 2);
    let place = world.places.get_mut(&1).unwrap();
    place.alive = false;
    place.cameras.clear();
    world.advance(secs(60));
    assert_eq!(world.stage(1), AuthorityStage::Armed);
    world.places.get_mut(&1).unwrap().cameras = [1].into();
    let took = world.until(secs(60), |world| world.stage(1) == AuthorityStage::Recording);
    assert!((secs(12)..secs(15)).contains(&took), "the longest redial is waited for: {took:?}");
}

#[test]
fn one_node_hearing_the_recorder_prevents_a_takeover() {
    let mut world = World::new(1, 3);
    world.places.get_mut(&1).unwrap().reaches = [3].into();
    world.advance(secs(120));
    assert!(world.authority_changes(1).is_empty());
    assert_eq!((world.stage(1), world.last_verdicts[&1]), (AuthorityStage::Home, SiteVerdict::PathFault));
    assert!(
        world.log.state.site(&site(1)).unwrap().assisted.is_empty(),
        "who hears no beats sees no progress"
    );
    let rounds =
        world.events.iter().filter(|(_, event)| matches!(event, ControlEvent::RoundOpened { .. })).count();
    assert!(rounds <= 6, "{rounds} rounds in two minutes: the log is not for asking again and again");

    // Then its recorder dies. The node that heard it says so, though it does not lead.
    world.places.get_mut(&1).unwrap().alive = false;
    let took = world.until(secs(10), |world| world.stage(1) == AuthorityStage::Recording);
    assert!(took <= secs(5), "{took:?}");
}

#[test]
fn a_majority_counts_all_configured_voters_including_dead_ones() {
    let mut world = World::new(1, 6);
    world.kill(2, secs(3));
    world.kill(3, secs(3));
    world.places.get_mut(&1).unwrap().alive = false;
    // The model's log goes on committing: even then one voter's word moves nothing.
    world.advance(secs(120));
    assert!(world.authority_changes(1).is_empty());
}

#[test]
fn a_paused_node_opens_no_round_when_it_resumes() {
    let mut world = World::new(1, 7);
    // Node 1 leads and is stopped for a minute; its timers and its socket's buffers wait. Nobody is elected.
    let place = world.places.get_mut(&1).unwrap();
    place.reaches = [2, 3].into();
    let member = world.members.get_mut(&1).unwrap();
    member.up = false;
    world.advance(secs(60));
    let now = world.now;
    let member = world.members.get_mut(&1).unwrap();
    member.up = true;
    let state = member.state.clone();
    member.node.handle_timeout(now, &state);
    assert!(
        member
            .node
            .poll_output()
            .is_none_or(|output| matches!(output, crate::quorum::QuorumAction::VerdictChanged(_)))
    );
    world.places.get_mut(&1).unwrap().reaches = [1, 2, 3].into();
    world.advance(secs(10));
    let rounds =
        world.events.iter().filter(|(_, event)| matches!(event, ControlEvent::RoundOpened { .. })).count();
    assert_eq!((rounds, world.authority_changes(1).len()), (0, 0));
}

#[test]
fn buffered_heartbeats_do_not_prove_liveness() {
    // Node 3 is stopped; the recorder dies a second later and its site goes dark. Node 3 wakes up with that
    // second's heartbeats in its buffer, and an open round.
    let mut world = World::new(1, 13);
    world.members.get_mut(&3).unwrap().up = false;
    let place = world.places.get_mut(&1).unwrap();
    (place.alive, place.cameras) = (false, Default::default());
    world.advance(secs(60));
    assert_eq!(world.stage(1), AuthorityStage::Armed);
    world.wake(3);
    let path = crate::fixtures::wan();
    let late = crate::fixtures::beat(1, 1, 100_000);
    let says_heard = |world: &mut World| {
        let now = world.now;
        let node = &mut world.members.get_mut(&3).unwrap().node;
        node.handle_heartbeat(now, &site(1), &crate::fixtures::home(1), &path, &late);
        let heard =
            |output: &QuorumAction| matches!(output, QuorumAction::Propose(ControlCommand::VoteHeard { .. }));
        std::iter::from_fn(|| node.poll_output()).any(|output| heard(&output))
    };
    assert!(!says_heard(&mut world));
    world.advance(secs(1));
    assert!(says_heard(&mut world), "a second later it is one");
}

#[test]
fn a_mass_outage_freezes_sites_and_alerts_an_operator() {
    let mut world = World::with(Log::fleet(5), 8);
    for place in world.places.values_mut() {
        place.reaches.clear();
        place.cameras.clear();
    }
    world.advance(secs(60));
    assert!(
        (1..=5).all(|n| world.stage(n) != AuthorityStage::Armed && world.authority_changes(n).is_empty())
    );
    let called = |(_, event): &(_, ControlEvent)| matches!(event, ControlEvent::OperatorNeeded(OperatorAlert::ManySitesDark { sites, total_sites: 5 }) if sites.len() == 5);
    assert!(world.events.iter().any(called));
    for place in world.places.values_mut() {
        (place.reaches, place.cameras) = ([1, 2, 3].into(), [1, 2].into());
    }
    world.advance(secs(10));
    assert!((1..=5).all(|n| world.stage(n) == AuthorityStage::Home) && world.log.state.frozen().is_empty());
}

#[test]
fn many_dead_recorders_with_answering_cameras_are_taken_over_within_capacity() {
    // A bad roll-out kills five recorders. The hub has room for three of them.
    let mut log = Log::fleet(0);
    for n in 1..=3 {
        let spec = crate::fixtures::host_spec(crate::control::HostKind::Node(crate::NodeId(n)), "dc", 2);
        log.must(ControlCommand::SetHost { host: hub(n), spec });
    }
    for n in 1..=5 {
        log.add_site(n);
        let spec = crate::control::SiteSpec { priority: n as u8, ..crate::fixtures::site_spec(n) };
        log.must(ControlCommand::SetSite { site: site(n), spec });
    }
    // The lowest got its place first, and keeps it; the rest goes by priority.
    log.must(ControlCommand::AssignStandby { site: site(1), host: Some(hub(1)) });
    let mut world = World::with(log, 9);
    for place in world.places.values_mut() {
        place.alive = false;
    }
    world.advance(secs(60));
    let away: Vec<u64> = (1..=5).filter(|n| world.stage(*n) == AuthorityStage::Recording).collect();
    assert_eq!(away, [1, 4, 5]);
}

#[test]
fn a_host_that_became_too_small_gives_up_the_lowest_priority() {
    let mut log = Log::fleet(2);
    let spec = crate::control::SiteSpec { priority: 9, ..crate::fixtures::site_spec(2) };
    log.must(ControlCommand::SetSite { site: site(2), spec });
    let mut world = World::with(log, 14);
    let placed = |world: &World, n| world.log.state.site(&site(n)).unwrap().placement.clone();
    assert_eq!((placed(&world, 1), placed(&world, 2)), (Some(hub(1)), Some(hub(1))));
    let kind = crate::control::HostKind::Node(crate::NodeId(1));
    world.commit(ControlCommand::SetHost { host: hub(1), spec: crate::fixtures::host_spec(kind, "dc-1", 2) });
    world.advance(secs(5));
    assert_eq!(placed(&world, 2), Some(hub(1)));
    assert!(placed(&world, 1).is_some_and(|host| host != hub(1)));
}

/// Placement depends on the cameras' load. Until that is known, every host would seem to have capacity.
#[test]
fn a_site_gets_a_standby_only_when_its_cameras_are_known() {
    use crate::control::{HostKind, SiteSpec};
    let mut log = Log::fleet(1);
    let narrow = crate::fixtures::host_spec(HostKind::Node(crate::NodeId(1)), "dc-1", 2);
    log.must(ControlCommand::SetHost { host: hub(1), spec: narrow });
    let own = crate::fixtures::host_spec(HostKind::Site(site(2)), "place-2", 0);
    log.must(ControlCommand::SetHost { host: crate::fixtures::home(2), spec: own });
    let spec = SiteSpec { prefer: vec![hub(1)], ..crate::fixtures::site_spec(2) };
    log.must(ControlCommand::SetSite { site: site(2), spec });
    let mut world = World::with(log, 15);
    world.advance(secs(5));
    let placed = |world: &World, n| world.log.state.site(&site(n)).unwrap().placement.clone();
    assert_eq!((placed(&world, 1), placed(&world, 2)), (Some(hub(1)), None));
    let cameras =
        (1..=2).map(|c| (crate::fixtures::camera(&site(2), c), crate::fixtures::camera_spec())).collect();
    world.commit(ControlCommand::SetSiteConfig {
        site: site(2),
        revision: 1,
        cameras,
        log_ins_since: None,
        certificate: wire::UnixMicros(1),
    });
    world.advance(secs(5));
    assert_eq!(placed(&world, 1), Some(hub(1)));
    assert!(placed(&world, 2).is_some_and(|host| host != hub(1)));
}

#[test]
fn the_backup_prober_takes_over_if_the_candidate_dies_with_the_recorder() {
    for seed in 0..20 {
        let mut world = World::new(1, 100 + seed);
        let backup = world.log.state.backup_prober(&site(1)).unwrap().clone();
        assert_ne!(backup, hub(1));
        world.places.get_mut(&1).unwrap().alive = false;
        // The leader, the candidate and the vault's node in one, at any moment of the activation.
        world.advance(ms(seed * 120));
        world.kill(1, secs(2));
        let took = world.until(secs(20), |world| world.stage(1) == AuthorityStage::Recording);
        if world.holder(1) == hub(1) {
            continue; // it was decided before
        }
        assert!(took <= secs(8), "seed {seed}: {took:?}");
        assert_eq!(world.holder(1), backup, "seed {seed}");
        assert_eq!(world.authority_changes(1).len(), 1, "seed {seed}");
    }
}

#[test]
fn authority_moves_to_another_host_if_the_standby_dies() {
    let mut world = World::new(1, 10);
    world.places.get_mut(&1).unwrap().alive = false;
    world.until(secs(10), |world| world.stage(1) == AuthorityStage::Recording);
    world.elect(2);
    world.advance(secs(60));
    world.kill(1, secs(3));
    let took = world.until(secs(60), |world| world.holder(1) != hub(1));
    assert!(took <= secs(25), "{took:?}");
    assert_eq!(world.authority_changes(1).len(), 2);
    assert_ne!(world.holder(1), crate::fixtures::home(1));
}

#[test]
fn a_silent_candidate_host_is_replaced() {
    let mut world = World::new(1, 11);
    world.elect(2);
    world.kill(1, secs(3));
    world.until(secs(40), |world| {
        let known = world.log.state.site(&site(1)).unwrap();
        known.placement.as_ref().is_some_and(|host| *host != hub(1))
    });
    world.advance(secs(5));
    world.places.get_mut(&1).unwrap().alive = false;
    let took = world.until(secs(10), |world| world.stage(1) == AuthorityStage::Recording);
    assert!(took <= secs(5), "{took:?}");
}

#[test]
fn a_slow_fallback_to_tcp_causes_no_takeover() {
    // UDP is blocked; RTSP and the cameras' answers are TCP and go on. The agent's heartbeats stop for 1.3 s.
    let mut world = World::new(1, 12);
    for _ in 0..20 {
        world.places.get_mut(&1).unwrap().reaches.clear();
        world.advance(ms(1_300));
        world.places.get_mut(&1).unwrap().reaches = [1, 2, 3].into();
        world.advance(secs(30));
    }
    assert!(world.authority_changes(1).is_empty());
}
