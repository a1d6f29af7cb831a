use std::time::Duration;

use api::alerts::AlertEvent::{Begun, Over};
use api::alerts::Silence;
use wire::UnixMicros;

use super::world::{World, events};
use crate::{KnownTrouble, Plan, SilenceEnds, StoredSilence};

fn blank() -> Silence {
    let (note, by) = (String::new(), "ada".to_owned());
    Silence {
        id: 7,
        problem: None,
        site: None,
        camera: None,
        kind: None,
        until_us: None,
        note,
        by,
        at_us: UnixMicros(1),
    }
}

fn acknowledge_first(world: &mut World) {
    let troubles = world.troubles();
    let (trouble, problem) = troubles.problems().next().unwrap();
    let known = KnownTrouble { subject: trouble.subject.clone(), severity: trouble.severity() };
    let silence = Silence { problem: Some(problem.id.clone()), ..blank() };
    world.silences.push(StoredSilence { silence, trouble: Some(known) });
}

#[test]
fn a_planned_outage_and_its_failback_are_quiet() {
    let mut world = World::new(1);
    world.facts(0).plan = Plan::Outage;
    world.take_over(0);
    world.link(0).connected = false;
    assert_eq!(world.pass(600), []);
    (world.facts(0).plan, world.facts(0).is_returning) = (Plan::Failback, true);
    world.link(0).connected = true;
    assert_eq!(world.pass(600), []);
    world.stop_recording(0, 2, "camera_down");
    assert_eq!(events(&world.pass(100)), [(Begun, vec!["camera/shop-0/till-2"])]);
}

#[test]
fn a_recorder_that_outlasts_its_maintenance_is_told() {
    let mut world = World::new(1);
    world.facts(0).plan = Plan::Outage;
    world.take_over(0);
    assert_eq!(world.pass(600), []);
    world.facts(0).plan = Plan::None;
    assert_eq!(world.pass(60), []);
    assert_eq!(events(&world.pass(5)), [(Begun, vec!["site/shop-0"])]);
}

#[test]
fn an_acknowledgement_lasts_while_the_problems_change_and_ends_with_the_trouble() {
    let (mut world, mut ends) = (World::new(1), SilenceEnds::default());
    let mut has_ended = |world: &World| {
        !ends
            .ended(
                &world.silences,
                &world.troubles(),
                Duration::from_secs(30),
                world.now,
                Some(wire::clock::TrustedTime::assumed(world.now)),
            )
            .is_empty()
    };
    world.darken(0);
    acknowledge_first(&mut world);
    world.take_over(0);
    world.link(0).connected = false;
    assert!(!has_ended(&world));
    assert_eq!(world.pass(300), []);
    assert!(world.troubles().problems().all(|(_, problem)| problem.silenced.is_some()) && !has_ended(&world));
    world.heal(0);
    assert!(!has_ended(&world));
    assert_eq!(world.pass(30), []);
    assert!(has_ended(&world));
}

#[test]
fn an_acknowledgement_does_not_cover_what_is_worse() {
    let mut world = World::new(1);
    world.take_over(0);
    acknowledge_first(&mut world);
    assert_eq!(world.pass(300), []);
    world.darken(0);
    assert_eq!(events(&world.pass(100)), [(Begun, vec!["site/shop-0"])]);
}

#[test]
fn a_silence_of_a_camera_ends_in_time_and_does_not_cover_its_site() {
    let mut world = World::new(1);
    let (site, camera) = (Some("shop-0".to_owned()), Some("till-0".to_owned()));
    let silence = Silence { site, camera, until_us: Some(world.now + Duration::from_secs(500)), ..blank() };
    world.silences.push(StoredSilence { silence, trouble: None });
    world.stop_recording(0, 0, "camera_down");
    assert_eq!(world.pass(100), []);
    world.darken(0);
    assert_eq!(events(&world.pass(100)), [(Begun, vec!["site/shop-0"])]);
    world.heal(0);
    world.stop_recording(0, 0, "camera_down");
    assert_eq!(events(&world.pass(300)), [(Over, vec!["site/shop-0"])]);
    assert_eq!(events(&world.pass(3)), [(Begun, vec!["camera/shop-0/till-0"])]);
}

#[test]
fn nothing_that_a_token_can_set_keeps_a_waiting_deletion_quiet() {
    let mut world = World::new(1);
    let (site, loss) = (Some("shop-0".to_owned()), Some("about 3 GB of 1 camera".to_owned()));
    let deletion = api::deletions::WaitingDeletion { id: 1, site, loss, ..Default::default() };
    world.facts(0).plan = Plan::Outage;
    world.labels.insert("region".to_owned(), "north".to_owned());
    world.status.waiting_deletions.push(deletion);
    acknowledge_first(&mut world);
    let silence = Silence { site: Some("shop-0".to_owned()), ..blank() };
    world.silences.push(StoredSilence { silence, trouble: None });
    let told = world.pass(5);
    assert_eq!(told.len(), 1, "it doesn't wait for after_s either");
    assert!(told[0].items[0].message.contains("about 3 GB"), "{told:?}");
    world.status.waiting_deletions.clear();
    assert_eq!(world.pass(100)[0].event, Over);
}
