//! A hub that is too busy to hear its sites.

use super::*;
use crate::authority::AuthorityStage::Recording;
use crate::control::ControlCommand;
use crate::detector::NodeHealth;
use crate::fixtures::{beat, hub, ms, secs, site};
use crate::ids::NodeId;
use crate::recording::{OutageCause, RecordedBy};

fn set_line(world: &mut World, n: u64, cameras_answer: bool, is_heard: bool) {
    let place = world.places.get_mut(&n).unwrap();
    place.cameras = (1..=2).filter(|_| cameras_answer).collect();
    place.reaches = (1..=3).filter(|_| is_heard).collect();
}

fn is_called_down(world: &mut World, n: u64) -> bool {
    matches!(world.camera(1, n, 1).recorded_by, RecordedBy::Nobody(why) if why.cause == OutageCause::HostDown)
}

#[test]
fn a_crowd_that_takes_long_to_reconnect_is_waited_for_and_its_dead_recorder_is_taken_over() {
    let mut world = World::new(10, 1);
    (1..=10).for_each(|n| set_line(&mut world, n, false, false));
    world.advance(secs(60));
    (1..=10).for_each(|n| set_line(&mut world, n, true, false));
    for n in 1..=9 {
        world.advance(ms(2200));
        assert!(!is_called_down(&mut world, n));
        set_line(&mut world, n, true, true);
    }
    world.until(secs(14), |world| world.stage(10) == Recording);
    assert!((1..=9).all(|n| world.authority_changes(n).is_empty()));
}

#[test]
fn a_recorder_that_gets_through_once_in_a_crowd_has_time_to_connect_for_good() {
    let mut world = World::new(10, 1);
    (1..=10).for_each(|n| set_line(&mut world, n, false, false));
    world.advance(secs(60));
    (1..=10).for_each(|n| set_line(&mut world, n, true, false));
    world.advance(secs(3));
    (1..=10).for_each(|n| set_line(&mut world, n, true, true));
    world.advance(secs(1));
    (9..=10).for_each(|n| set_line(&mut world, n, true, false));
    world.advance(secs(9));
    set_line(&mut world, 9, true, true);
    world.until(secs(8), |world| world.stage(10) == Recording);
    assert!(world.authority_changes(9).is_empty());
}

#[test]
fn late_nodes_wait_for_minutes_while_a_crowd_keeps_arriving() {
    let mut world = World::new(10, 1);
    (1..=10).for_each(|n| set_line(&mut world, n, false, false));
    world.advance(secs(20));
    world.are_late = true;
    (1..=10).for_each(|n| set_line(&mut world, n, true, false));
    // Nine sites get through in turn, and lose their connections again. The tenth is dead.
    for (turn, n) in (1..=9).cycle().take(155).enumerate() {
        set_line(&mut world, n, true, true);
        world.advance(secs(2));
        set_line(&mut world, n, true, false);
        assert!(turn > 145 || world.authority_changes(10).is_empty(), "{turn}");
    }
    assert_eq!(world.stage(10), Recording);
    assert!((1..=9).all(|n| world.authority_changes(n).is_empty()));
}

#[test]
fn nodes_that_are_late_accuse_no_recorder_whose_heartbeats_are_late() {
    let mut world = World::new(1, 1);
    world.are_late = true;
    for _ in 0..5 {
        set_line(&mut world, 1, true, false);
        world.advance(secs(12));
        assert!(!is_called_down(&mut world, 1));
        set_line(&mut world, 1, true, true);
        world.advance(secs(2));
    }
    assert!(world.authority_changes(1).is_empty());
}

#[test]
fn nodes_that_stay_late_still_take_over_for_a_dead_recorder() {
    // Whether its connection is closed, whether its line was cut, and the time from its death or the line's return.
    for (is_closed, was_cut, within) in [(true, false, 5), (false, false, 18), (false, true, 63)] {
        let mut world = World::new(1, 1);
        world.are_late = true;
        world.advance(secs(5));
        world.places.get_mut(&1).unwrap().alive = false;
        for member in world.members.values_mut().filter(|_| is_closed) {
            member.node.handle_closed(world.now, &site(1), beat(1, 1, 0).origin);
        }
        if was_cut {
            set_line(&mut world, 1, false, false);
            world.advance(secs(20));
            set_line(&mut world, 1, true, false);
        }
        world.until(secs(within), |world| world.stage(1) == Recording);
    }
}

#[test]
fn late_nodes_that_hang_briefly_again_and_again_still_take_over_for_a_dead_recorder() {
    for (hang, is_taken_over) in [(ms(700), true), (secs(3), false)] {
        let mut world = World::new(2, 1);
        world.are_late = true;
        world.places.get_mut(&1).unwrap().alive = false;
        for _ in 0..5 {
            world.advance(secs(8));
            for member in world.members.values_mut() {
                member.node.handle_health(world.now, NodeHealth { loop_lag: hang, sync_time: ms(1) });
            }
        }
        assert_eq!(world.stage(1) == Recording, is_taken_over, "hangs of {hang:?}");
        assert!(world.authority_changes(2).is_empty());
    }
}

#[test]
fn a_site_gets_another_standby_within_seconds_when_the_leader_was_its_standby() {
    let mut world = World::new(1, 1);
    let standby = |world: &World| world.log.state.site(&site(1)).unwrap().candidate().cloned();
    let dead = world.log.state.host_of_node(NodeId(1)).unwrap().0.clone();
    assert_eq!(standby(&world), Some(dead.clone()));
    world.kill(1, ms(3000));
    world.until(secs(7), |world| standby(world).is_some_and(|host| host != dead));
}

#[test]
fn a_late_leader_moves_no_standby_for_the_reports_of_four_seconds() {
    for (is_late, has_moved) in [(true, false), (false, true)] {
        let mut world = World::new(1, 1);
        world.commit(ControlCommand::AssignStandby { site: site(1), host: Some(hub(2)) });
        world.advance(secs(5));
        world.are_late = is_late;
        world.places.get_mut(&1).unwrap().alive = false;
        world.kill(2, ms(0));
        world.advance(secs(4));
        assert_eq!(world.log.state.site(&site(1)).unwrap().candidate() != Some(&hub(2)), has_moved);
    }
}

#[test]
fn a_late_leader_keeps_its_verdict_for_the_first_four_seconds_of_a_silence() {
    use crate::quorum::SiteVerdict::{Healthy, Undecided};
    for (is_late, silence_ms, expected) in
        [(false, 2600, Undecided), (true, 3400, Healthy), (true, 5000, Undecided)]
    {
        let mut world = World::new(1, 1);
        world.are_late = is_late;
        world.advance(secs(5));
        set_line(&mut world, 1, false, false);
        world.advance(ms(silence_ms));
        assert_eq!(world.last_verdicts[&1], expected, "after {silence_ms} ms");
    }
}

#[test]
fn hangs_of_the_leader_change_only_the_verdict_about_a_healthy_recorder_that_stays_silent() {
    use crate::quorum::SiteVerdict::{Abstain, Healthy, Undecided};
    let mut world = World::new(3, 1);
    world.advance(secs(5));
    set_line(&mut world, 2, false, false);
    world.advance(secs(5));
    let mut verdicts_after_hanging = |seconds, is_third_heard| {
        set_line(&mut world, 3, is_third_heard, is_third_heard);
        for _ in 0..seconds {
            let leader = world.members.get_mut(&1).unwrap();
            leader.node.handle_health(world.now, NodeHealth { loop_lag: ms(700), sync_time: ms(1) });
            world.advance(secs(1));
        }
        Vec::from_iter(world.last_verdicts.values().copied())
    };
    assert_eq!(verdicts_after_hanging(3, true), [Healthy, Undecided, Healthy]);
    assert_eq!(verdicts_after_hanging(17, false), [Healthy, Undecided, Abstain]);
}

#[test]
fn late_nodes_do_not_fill_a_slow_log_with_repetitions() {
    let entries_of_a_takeover = |log_delay| {
        let mut world = World::new(1, 1);
        (world.are_late, world.log_delay) = (true, log_delay);
        world.advance(secs(5));
        let index = |world: &World| world.log.state.at().unwrap().index;
        let before = index(&world);
        world.places.get_mut(&1).unwrap().alive = false;
        world.until(secs(40), |world| world.stage(1) == Recording);
        world.advance(secs(5));
        index(&world) - before
    };
    // The log takes up to twice its delay, which is still less than a late node waits.
    assert_eq!(entries_of_a_takeover(ms(1500)), entries_of_a_takeover(ms(50)));
}
