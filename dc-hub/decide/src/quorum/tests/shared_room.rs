//! Who is recorded when more sites fail than the room that they share can hold.

use super::*;
use crate::authority::AuthorityStage::{Healing, Home, Recording};
use crate::control::{
    CommandRefusal, ControlCommand, ControlEvent, DrillKind, DrillSpec, HostKind, HostSpec, IneligibleReason,
    PlannedOutage, SiteSpec, TakeoverReason,
};
use crate::fixtures::{Log, host_spec, hub, secs, site, site_spec};
use crate::ids::NodeId;
use crate::recording::{NoStandbyReason, RecordedBy};

/// Sites of two cameras with these priorities. Each node has room for so many of them, which all share.
fn log(rooms: [u32; 3], priorities: &[u8]) -> Log {
    let mut log = Log::fleet(0);
    for (n, sites) in (1..).zip(rooms) {
        let spec = host_spec(HostKind::Node(NodeId(n)), "dc", 2 * sites);
        log.must(ControlCommand::SetHost {
            host: hub(n),
            spec: HostSpec { sites_at_once: Some(sites.max(1)), ..spec },
        });
    }
    for (n, priority) in (1..).zip(priorities) {
        log.add_site(n);
        let spec = SiteSpec { priority: *priority, ..site_spec(n) };
        if spec != site_spec(n) {
            log.must(ControlCommand::SetSite { site: site(n), spec });
        }
    }
    log
}

fn kill(world: &mut World, n: u64) {
    world.places.get_mut(&n).unwrap().alive = false;
}

fn fail(world: &mut World, n: u64) {
    kill(world, n);
    world.until(secs(5), |world| world.stage(n) == Recording);
    world.advance(secs(30));
}

fn recorded(world: &World) -> Vec<u64> {
    world.places.keys().copied().filter(|n| world.is_recorded(*n, 1)).collect()
}

fn assert_at_rest(world: &mut World) {
    world.advance(secs(60));
    let before = world.log.index;
    world.advance(secs(120));
    let last = world.events.last().map(|(_, event)| event);
    assert_eq!(world.log.index, before, "the leader goes on proposing; the last event is {last:?}");
}

#[test]
fn a_higher_priority_gets_the_room_of_a_lower_one_that_failed_first_and_gives_it_back() {
    for seed in 0..3 {
        let mut world = World::with(log([1, 0, 0], &[10, 200]), seed);
        fail(&mut world, 1);
        fail(&mut world, 2);
        assert_at_rest(&mut world);
        assert_eq!(recorded(&world), [2]);
        let (RecordedBy::Nobody(why) | RecordedBy::Unknown(why)) = world.camera(2, 1, 1).recorded_by else {
            panic!("it seems to be recorded")
        };
        assert_eq!(why.standby, NoStandbyReason::GaveWay(hub(1)));
        assert_eq!(world.log.state.check_was_standby(&site(1), &hub(1), |_| true), Ok(()));

        world.places.get_mut(&2).unwrap().restart();
        world.until(secs(900), |world| world.stage(1) == Recording);
        assert_eq!((world.stage(2), &world.log.state.site(&site(1)).unwrap().gave_way), (Home, &None));
        assert_eq!([1, 2].map(|n| world.authority_changes(n).len()), [3, 2]);
    }
}

#[test]
fn in_any_order_of_failures_the_highest_priorities_are_recorded() {
    for (seed, order) in (0..).zip([[1, 2, 3, 4], [4, 3, 2, 1], [2, 4, 1, 3], [3, 1, 4, 2]]) {
        for (rooms, pause) in [([2, 0, 0], 0), ([2, 0, 0], 20), ([1, 1, 0], 1), ([1, 1, 0], 20)] {
            let mut world = World::with(log(rooms, &[10, 20, 30, 40]), seed);
            for n in order {
                kill(&mut world, n);
                world.advance(secs(pause));
            }
            assert_at_rest(&mut world);
            assert_eq!(recorded(&world), [3, 4], "{order:?}, {rooms:?}, {pause} s");
        }
    }
}

#[test]
fn an_equal_priority_takes_no_room_away() {
    let mut world = World::with(log([1, 0, 0], &[10, 10, 200]), 1);
    fail(&mut world, 2);
    kill(&mut world, 1);
    assert_at_rest(&mut world);
    assert_eq!(recorded(&world), [2, 3]);
}

#[test]
fn free_room_is_used_before_any_site_gives_way() {
    let mut world = World::with(log([1, 1, 0], &[10, 200, 200, 200]), 1);
    fail(&mut world, 1);
    let mut places = world.log.state.sites().values().skip(1).map(|site| site.placement.clone());
    assert!(places.all(|host| host.is_some_and(|host| host != world.holder(1))));
    fail(&mut world, 3);
    assert_eq!((recorded(&world), world.authority_changes(1).len()), (vec![1, 2, 3, 4], 1));
}

#[test]
fn a_site_whose_recorder_is_back_gives_way_first() {
    let mut world = World::with(log([2, 0, 0], &[10, 20, 200]), 1);
    fail(&mut world, 1);
    fail(&mut world, 2);
    world.places.get_mut(&2).unwrap().restart();
    world.until(secs(5), |world| world.stage(2) == Healing);
    fail(&mut world, 3);
    assert_eq!([1, 2, 3].map(|n| world.stage(n)), [Recording, Home, Recording]);
}

#[test]
fn no_site_gives_way_while_the_recorder_of_the_higher_one_runs() {
    let mut world = World::with(log([1, 0, 0], &[10, 200]), 1);
    fail(&mut world, 1);
    let mut copy = world.log.clone();
    let reason = TakeoverReason::Person { by: "ada".into(), reason: String::new() };
    let refusal =
        copy.apply(ControlCommand::TakeOver { site: site(2), expected: copy.epoch(2), host: hub(1), reason });
    assert!(matches!(refusal, Err(CommandRefusal::NotEligible { why: IneligibleReason::NoCapacity, .. })));
    let order =
        DrillSpec { id: "1".into(), kind: DrillKind::Wan, shadow: true, length: secs(60), by: "ada".into() };
    assert_eq!(
        copy.apply(ControlCommand::BeginDrill { site: site(2), order }),
        Err(CommandRefusal::NoStandby(site(2)))
    );

    let before = world.events.len();
    world.places.get_mut(&2).unwrap().stuck.insert(1);
    world.advance(secs(60));
    assert_eq!(
        world.events[before..]
            .iter()
            .find(|(_, event)| matches!(event, ControlEvent::StandbyAssigned { .. })),
        None
    );

    let plan = PlannedOutage::Maintenance { by: "ada".into(), until: world.log.time + secs(3600) };
    world.commit(ControlCommand::SetPlannedOutage { site: site(2), plan: Some(plan) });
    world.advance(secs(30));
    assert_eq!([1, 2].map(|n| world.stage(n)), [Recording, Home]);
    fail(&mut world, 2);
    assert_ne!(world.stage(1), Recording);
}

#[test]
fn a_log_of_an_earlier_format_is_applied_as_before() {
    let mut log = log([1, 0, 0], &[10, 200]);
    for n in [1, 2] {
        log.must(ControlCommand::AssignStandby { site: site(n), host: Some(hub(1)) });
    }
    let reason = TakeoverReason::Person { by: "ada".into(), reason: String::new() };
    log.must(ControlCommand::TakeOver { site: site(1), expected: log.epoch(1), host: hub(1), reason });
    assert!(log.state.check_eligible(&site(2), &hub(1)).is_err());
    log.must(ControlCommand::ShareRoomByPriority);
    assert_eq!(log.state.check_eligible(&site(2), &hub(1)), Ok(()));
}

#[test]
fn the_format_is_raised_only_where_room_is_shared_and_priorities_differ() {
    assert!(log([1, 0, 0], &[10, 200]).state.should_share_room_by_priority());
    assert!(!log([1, 0, 0], &[10, 10]).state.should_share_room_by_priority());
    let mut unshared = Log::fleet(2);
    unshared.must(ControlCommand::SetSite { site: site(1), spec: SiteSpec { priority: 9, ..site_spec(1) } });
    assert!(!unshared.state.should_share_room_by_priority());
}

#[test]
fn recorders_that_die_together_move_to_idle_nodes_without_the_long_silence() {
    for seed in 0..20 {
        let mut log = log([1, 1, 1], &[100; 4]);
        for n in 1..=4 {
            let spec = SiteSpec { prefer: vec![hub(1)], ..site_spec(n) };
            log.must(ControlCommand::SetSite { site: site(n), spec });
        }
        let mut world = World::with(log, seed);
        world.log_delay = crate::fixtures::ms(5);
        (1..=3).for_each(|n| kill(&mut world, n));
        world.until(secs(6), |world| (1..=3).all(|n| world.stage(n) == Recording));
    }
}
