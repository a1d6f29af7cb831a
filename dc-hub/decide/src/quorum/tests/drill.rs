//! Drills: what a rehearsed failure leads to, and that it is given back.

use super::*;
use crate::authority::AuthorityStage;
use crate::control::{ControlCommand, DrillKind, DrillSpec};
use crate::fixtures::{home, hub, ms, secs, site};
use crate::quorum::SiteVerdict;

fn begin(world: &mut World, kind: DrillKind) {
    begin_as(world, kind, true);
}

fn begin_as(world: &mut World, kind: DrillKind, shadow: bool) {
    let order = DrillSpec { id: "drill-1".into(), kind, shadow, length: secs(30), by: "ada".into() };
    world.commit(ControlCommand::BeginDrill { site: site(1), order });
}

fn drilled(world: &World) -> bool {
    world.log.state.site(&site(1)).unwrap().drill.is_some()
}

#[test]
fn a_drilled_recorder_is_taken_over_and_given_back_at_once() {
    let mut world = World::new(1, 1);
    begin(&mut world, DrillKind::Recorder);
    let took = world.until(secs(10), |world| world.stage(1) == AuthorityStage::Recording);
    assert!(took <= secs(4), "{took:?}");
    assert_eq!(world.holder(1), hub(1));
    // Policy would keep it away for minutes.
    let took = world.until(secs(60), |world| world.stage(1) == AuthorityStage::Home);
    assert!(took <= secs(40), "{took:?}");
    assert_eq!(world.holder(1), home(1));
    world.until(secs(5), |world| !drilled(world));
    let moves = world.authority_changes(1).len();
    world.advance(secs(60));
    assert_eq!((world.authority_changes(1).len(), moves), (2, 2), "there and back, once");
}

#[test]
fn a_link_drill_activates_no_standby_and_the_site_recovers() {
    for kind in [DrillKind::Wan, DrillKind::Site] {
        let mut world = World::new(1, 2);
        begin(&mut world, kind);
        world.until(secs(25), |world| world.stage(1) == AuthorityStage::Armed);
        assert_eq!(world.last_verdicts.get(&1), Some(&SiteVerdict::SiteDark));
        world.until(secs(20), |world| world.stage(1) == AuthorityStage::Home);
        world.until(secs(5), |world| !drilled(world));
        world.advance(secs(60));
        assert_eq!(
            world.authority_changes(1).len(),
            0,
            "{kind:?}: the cameras come back before or after the recorder"
        );
    }
}

#[test]
fn a_new_leader_ends_a_drill_and_fails_back_at_once() {
    let mut world = World::new(1, 3);
    begin(&mut world, DrillKind::Recorder);
    let began = world.now;
    world.until(secs(10), |world| world.stage(1) == AuthorityStage::Recording);
    // The former leader stays up as the standby.
    world.elect(2);
    world.until(secs(90), |world| world.stage(1) == AuthorityStage::Home && !drilled(world));
    assert_eq!(world.holder(1), home(1));
    assert!(world.now.since(began) < secs(25), "the drill's own time had not passed");
    let last = world.log.state.site(&site(1)).unwrap().last_drills[&DrillKind::Recorder].clone();
    assert!(last.interrupted);
}

/// A site that disconnected for a drill would look lost if the hub ended the drill unilaterally.
#[test]
fn a_new_leader_does_not_end_the_drill_of_a_disconnected_site() {
    let mut world = World::new(1, 7);
    begin_as(&mut world, DrillKind::Wan, false);
    world.advance(secs(5));
    world.elect(2);
    world.advance(secs(15));
    assert!(drilled(&world) && !world.log.state.site(&site(1)).unwrap().drill.as_ref().unwrap().failure_over);
    world.until(secs(60), |world| world.stage(1) == AuthorityStage::Home && !drilled(world));
    assert_eq!(world.authority_changes(1).len(), 0);
    assert!(world.log.state.site(&site(1)).unwrap().last_drills[&DrillKind::Wan].interrupted);
}

#[test]
fn a_recorder_that_dies_in_its_drill_stays_with_its_standby() {
    let mut world = World::new(1, 4);
    begin(&mut world, DrillKind::Recorder);
    world.until(secs(10), |world| world.stage(1) == AuthorityStage::Recording);
    world.places.get_mut(&1).unwrap().alive = false;
    world.until(secs(120), |world| !drilled(world));
    assert_eq!((world.stage(1), world.holder(1)), (AuthorityStage::Recording, hub(1)));
}

#[test]
fn a_recorder_that_dies_in_a_link_drill_is_taken_over_afterwards() {
    let mut world = World::new(1, 5);
    begin(&mut world, DrillKind::Wan);
    world.advance(secs(5));
    world.places.get_mut(&1).unwrap().alive = false;
    world.until(secs(120), |world| !drilled(world));
    let took = world.until(secs(20), |world| world.stage(1) == AuthorityStage::Recording);
    assert!(took >= ms(1), "the cameras were hidden until the drill ended");
}

#[test]
fn a_drill_does_not_keep_a_recorder_stopped_if_the_standby_reaches_no_camera() {
    let mut world = World::new(1, 6);
    world.places.get_mut(&1).unwrap().cameras.clear();
    world.advance(secs(10));
    begin_as(&mut world, DrillKind::Recorder, false);
    let took = world.until(secs(10), |world| !drilled(world));
    assert!(took <= secs(3), "{took:?}");
    world.advance(secs(30));
    assert_eq!((world.stage(1), world.authority_changes(1).len()), (AuthorityStage::Home, 0));
    // Over a shadow nothing is lost by it: the drill shows that nobody would have taken over.
    begin(&mut world, DrillKind::Recorder);
    world.advance(secs(25));
    assert!(drilled(&world));
}

#[test]
fn a_missed_probe_does_not_end_a_drill() {
    let mut world = World::new(1, 8);
    begin_as(&mut world, DrillKind::Recorder, false);
    let cameras = std::mem::take(&mut world.places.get_mut(&1).unwrap().cameras);
    world.advance(ms(1_500));
    world.places.get_mut(&1).unwrap().cameras = cameras;
    world.until(secs(20), |world| world.stage(1) == AuthorityStage::Recording);
}
