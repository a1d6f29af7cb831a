//! Plans, and the way home.

use std::collections::BTreeMap;
use std::time::Duration;

use wire::UnixMicros;

use super::*;
use crate::authority::AuthorityStage;
use crate::control::{
    CameraHandoverState, ControlCommand, FailbackPolicy, PlannedOutage, SiteSpec, TakeoverReason,
};
use crate::fixtures::{Log, camera, home, hub, ms, origin, secs, site, site_spec};
use crate::heartbeat::ShutdownNotice;

/// The recorder dies and a standby takes over.
fn away(seed: u64) -> World {
    let mut world = World::new(1, seed);
    world.places.get_mut(&1).unwrap().alive = false;
    world.until(secs(10), |world| world.stage(1) == AuthorityStage::Recording);
    world.advance(secs(10));
    world
}

fn bye(world: &mut World, bye: ShutdownNotice) {
    world.announce_shutdown(1, origin(1), bye);
    world.places.get_mut(&1).unwrap().alive = false;
    world.advance(ms(500));
}

#[test]
fn a_healed_site_fails_back_after_ten_minutes() {
    let mut world = away(1);
    world.places.get_mut(&1).unwrap().restart();
    let took = world.until(secs(60), |world| world.stage(1) == AuthorityStage::Healing);
    assert!(took <= secs(3), "{took:?}");
    let took = world.until(secs(1_000), |world| world.stage(1) == AuthorityStage::Home);
    assert!((secs(600)..secs(610)).contains(&took), "{took:?}");
    assert_eq!(world.holder(1), home(1));
    assert_eq!(world.authority_changes(1).len(), 2);
    world.advance(secs(2));
    assert_eq!(world.judged_hosts[&1], home(1), "the verdict is still about the standby");
}

#[test]
fn a_site_fails_back_while_all_cameras_pause_but_not_while_its_standby_records_them() {
    let mut world = away(1);
    let place = world.places.get_mut(&1).unwrap();
    place.pauses_at_home = true;
    place.restart();
    world.advance(secs(700));
    assert_eq!(world.stage(1), AuthorityStage::Recording);
    world.places.get_mut(&1).unwrap().pauses_at_standby = true;
    let took = world.until(secs(1_000), |world| world.stage(1) == AuthorityStage::Home);
    assert!((secs(600)..secs(610)).contains(&took), "{took:?}");
    let place = world.places.get_mut(&1).unwrap();
    place.pauses_at_home = false;
    place.pauses_at_standby = false;
    world.advance(secs(60));
    assert_eq!(world.authority_changes(1).len(), 2, "the start of the hours is no failure");
}

#[test]
fn a_new_leader_goes_on_with_a_failback_that_has_begun() {
    let mut world = away(2);
    world.places.get_mut(&1).unwrap().restart();
    world.until(secs(700), |world| world.stage(1) == AuthorityStage::Failback);
    world.kill(1, secs(3));
    // Node 1 was the standby's host as well: nothing is left to overlap with.
    world.until(secs(40), |world| world.stage(1) == AuthorityStage::Home);
    assert_eq!(world.holder(1), home(1));
}

#[test]
fn a_site_that_dies_during_failback_stays_with_its_standby() {
    let mut world = away(3);
    world.places.get_mut(&1).unwrap().restart();
    world.until(secs(700), |world| world.stage(1) == AuthorityStage::Failback);
    world.places.get_mut(&1).unwrap().alive = false;
    world.advance(secs(20));
    let stage = world.stage(1);
    assert!(matches!(stage, AuthorityStage::Recording | AuthorityStage::Home), "{stage:?}");
    let before = world.authority_changes(1).len();
    world.advance(secs(60));
    assert_eq!(world.stage(1), AuthorityStage::Recording, "given back or not, hub-1 has it now");
    assert!(world.authority_changes(1).len() <= before + 1);
}

#[test]
fn failback_waits_until_the_site_records_every_camera() {
    let mut world = away(4);
    let place = world.places.get_mut(&1).unwrap();
    place.restart();
    place.stuck = [2].into();
    world.advance(secs(2_000));
    assert_eq!(
        world.stage(1),
        AuthorityStage::Healing,
        "a camera that doesn't progress at home is no stable home"
    );
    let taken_back = BTreeMap::from([(camera(&site(1), 2), CameraHandoverState::TakenBack)]);
    assert_eq!(world.log.state.site(&site(1)).unwrap().handed_over, taken_back, "the site had its chance");
    world.places.get_mut(&1).unwrap().stuck.clear();
    world.until(secs(700), |world| world.stage(1) == AuthorityStage::Home);
}

#[test]
fn failback_works_with_single_session_cameras() {
    // The standby has the only session. The site's recorder comes back and is refused by its cameras: were
    // that held against it, it would never come home, and the standby would never let go.
    let mut log = Log::fleet(1);
    let mut cameras = log.state.site(&site(1)).unwrap().cameras.clone();
    cameras.values_mut().for_each(|camera| camera.single_session = true);
    log.must(ControlCommand::SetSiteConfig {
        site: site(1),
        revision: 2,
        cameras,
        log_ins_since: None,
        certificate: UnixMicros(1),
    });
    let mut world = World::with(log, 12);
    let place = world.places.get_mut(&1).unwrap();
    (place.one_session, place.alive) = (true, false);
    world.until(secs(10), |world| world.stage(1) == AuthorityStage::Recording);
    world.places.get_mut(&1).unwrap().restart();
    let took = world.until(secs(1_000), |world| world.stage(1) == AuthorityStage::Home);
    assert!((secs(600)..secs(610)).contains(&took), "{took:?}");
}

/// Nobody declared that they do: the site is well, and refused by its cameras for as long as the standby has them.
#[test]
fn failback_works_with_undeclared_single_session_cameras() {
    for automatic in [true, false] {
        let mut log = Log::fleet(1);
        if !automatic {
            let spec = SiteSpec { failback: FailbackPolicy::Manual, ..site_spec(1) };
            log.must(ControlCommand::SetSite { site: site(1), spec });
        }
        let mut world = World::with(log, 13);
        let place = world.places.get_mut(&1).unwrap();
        (place.one_session, place.alive) = (true, false);
        world.until(secs(10), |world| world.stage(1) == AuthorityStage::Recording);
        world.places.get_mut(&1).unwrap().restart();
        world.until(secs(20), |world| world.stage(1) == AuthorityStage::Healing);
        if !automatic {
            let expected = world.log.epoch(1);
            world.commit(ControlCommand::BeginFailback { site: site(1), expected, by: Some("ada".into()) });
        }
        let took = world.until(secs(1_000), |world| world.stage(1) == AuthorityStage::Home);
        let expected = if automatic { secs(600)..secs(640) } else { secs(60)..secs(120) };
        assert!(expected.contains(&took), "{took:?}");
        assert_eq!((world.holder(1), world.authority_changes(1).len()), (home(1), 2));
    }
}

#[test]
fn a_shutdown_hands_over_at_once() {
    let mut world = World::new(1, 5);
    bye(&mut world, ShutdownNotice::Shutdown);
    assert_eq!((world.stage(1), world.holder(1)), (AuthorityStage::Recording, hub(1)));
    world.advance(secs(60));
    assert_eq!(world.authority_changes(1).len(), 1);
    world.places.get_mut(&1).unwrap().restart();
    world.until(secs(700), |world| world.stage(1) == AuthorityStage::Home);
}

fn world_with(failback: FailbackPolicy) -> World {
    let mut log = Log::fleet(1);
    if failback != FailbackPolicy::default() {
        log.must(ControlCommand::SetSite { site: site(1), spec: SiteSpec { failback, ..site_spec(1) } });
    }
    World::with(log, 14)
}

#[test]
fn an_updated_site_is_taken_over_at_once_and_gets_its_cameras_back_soon() {
    for failback in [FailbackPolicy::default(), FailbackPolicy::Manual] {
        let mut world = world_with(failback);
        bye(&mut world, ShutdownNotice::Update);
        assert_eq!((world.stage(1), world.holder(1)), (AuthorityStage::Recording, hub(1)));
        world.places.get_mut(&1).unwrap().restart();
        let took = world.until(secs(60), |world| world.stage(1) == AuthorityStage::Home);
        assert!((secs(20)..secs(35)).contains(&took), "{took:?}");

        world.places.get_mut(&1).unwrap().alive = false;
        world.until(secs(20), |world| world.stage(1) == AuthorityStage::Recording);
        world.places.get_mut(&1).unwrap().restart();
        world.advance(secs(300));
        assert_eq!(world.stage(1), AuthorityStage::Healing, "the next failure goes by the policy again");
    }
}

#[test]
fn an_update_excuses_a_site_for_ten_minutes() {
    let mut world = world_with(FailbackPolicy::default());
    bye(&mut world, ShutdownNotice::Update);
    let is_over = |world: &World| world.log.state.site(&site(1)).unwrap().planned_outage.is_none();
    let took = world.until(secs(700), is_over);
    assert!((secs(598)..secs(603)).contains(&took), "{took:?}");
    assert_eq!(world.stage(1), AuthorityStage::Recording);
}

#[test]
fn an_announced_restart_delays_takeover_up_to_a_limit() {
    let mut world = World::new(1, 6);
    bye(&mut world, ShutdownNotice::Restart { back_in: secs(30) });
    world.advance(secs(25));
    assert!(world.authority_changes(1).is_empty());
    world.places.get_mut(&1).unwrap().restart();
    world.advance(secs(60));
    assert!(
        world.authority_changes(1).is_empty()
            && world.log.state.site(&site(1)).unwrap().planned_outage.is_none()
    );

    let mut world = World::new(1, 7);
    bye(&mut world, ShutdownNotice::Restart { back_in: secs(30) });
    let took = world.until(secs(60), |world| world.stage(1) == AuthorityStage::Recording);
    assert!((secs(29)..secs(33)).contains(&took), "it never came back: {took:?}");

    let mut world = World::new(1, 8);
    bye(&mut world, ShutdownNotice::Restart { back_in: Duration::MAX });
    let took = world.until(secs(700), |world| world.stage(1) == AuthorityStage::Recording);
    assert!((secs(599)..secs(603)).contains(&took), "nobody is waited for for ever: {took:?}");
}

#[test]
fn maintenance_moves_recording_beforehand_and_back_when_it_is_over() {
    let mut world = World::new(1, 9);
    let until = UnixMicros(i64::try_from((world.now + secs(3_600)).0).unwrap());
    let plan = Some(PlannedOutage::Maintenance { until, by: "ada".into() });
    world.commit(ControlCommand::SetPlannedOutage { site: site(1), plan });
    let took = world.until(secs(10), |world| world.stage(1) == AuthorityStage::Recording);
    assert!(took <= secs(2), "{took:?}");
    world.advance(secs(3_000));
    assert_eq!(world.stage(1), AuthorityStage::Recording, "the recorder beats on, and is being worked on");
    world.advance(secs(600));
    let took = world.until(secs(1_000), |world| world.stage(1) == AuthorityStage::Home);
    assert!(took <= secs(620), "{took:?}");
}

#[test]
fn a_manual_takeover_lasts_until_a_manual_failback() {
    let mut world = World::new(1, 10);
    let reason = TakeoverReason::Person { by: "ada".into(), reason: "drill".into() };
    let expected = world.log.epoch(1);
    world.commit(ControlCommand::TakeOver { site: site(1), expected, host: hub(2), reason });
    world.advance(secs(3_600));
    assert_eq!((world.stage(1), world.holder(1)), (AuthorityStage::Healing, hub(2)));
    let expected = world.log.epoch(1);
    world.commit(ControlCommand::BeginFailback { site: site(1), expected, by: Some("ada".into()) });
    let took = world.until(secs(30), |world| world.stage(1) == AuthorityStage::Home);
    assert!(took <= secs(5), "{took:?}");
}

#[test]
fn manual_failback_stays_manual_when_the_standby_moves() {
    let mut log = Log::fleet(1);
    log.must(ControlCommand::SetSite {
        site: site(1),
        spec: SiteSpec { failback: FailbackPolicy::Manual, ..site_spec(1) },
    });
    let mut world = World::with(log, 11);
    world.places.get_mut(&1).unwrap().alive = false;
    world.until(secs(10), |world| world.stage(1) == AuthorityStage::Recording);
    world.elect(2);
    world.places.get_mut(&1).unwrap().restart();
    world.advance(secs(3_600));
    assert_eq!(world.stage(1), AuthorityStage::Healing);
    world.kill(1, secs(3));
    world.until(secs(60), |world| world.holder(1) != hub(1));
    assert_ne!(world.holder(1), home(1));
}
