use std::time::Duration;

use api::alerts::AlertEvent::{Begun, Over};

use super::world::{World, dice, events};
use crate::Tracker;

#[test]
fn a_message_comes_within_seconds_of_its_due_time_and_not_for_a_blip() {
    let mut world = World::new(1);
    world.darken(0);
    assert_eq!(world.pass(50), []);
    world.heal(0);
    assert_eq!(world.pass(100), []);
    world.darken(0);
    assert_eq!(world.pass(60), []);
    assert_eq!(events(&world.pass(4)), [(Begun, vec!["site/shop-0"])]);
    world.heal(0);
    assert_eq!(world.pass(30), []);
    assert_eq!(events(&world.pass(4)), [(Over, vec!["site/shop-0"])]);
}

#[test]
fn two_hundred_dark_sites_are_one_message_and_their_return_is_one() {
    for seed in 0..2 {
        let (mut world, mut roll) = (World::new(200), dice(seed));
        for (change, event, wait) in [
            (World::darken as fn(&mut World, usize), Begun, 60),
            (World::heal as fn(&mut World, usize), Over, 30),
        ] {
            let mut seconds = Vec::from_iter((0..200).map(|_| roll(15)));
            seconds[0] = 0;
            let (mut sent, due) = (Vec::new(), world.now + Duration::from_secs(1 + wait));
            for second in 0..15 {
                (0..200).filter(|site| seconds[*site] == second).for_each(|site| change(&mut world, site));
                sent.extend(world.pass(1));
            }
            sent.extend(world.pass(90));
            let [only] = &sent[..] else { panic!("seed {seed}: {} messages", sent.len()) };
            assert_eq!((only.event, only.items.len(), only.more), (event, 50, 150), "seed {seed}");
            assert!(only.subject.contains("200 sites"), "{}", only.subject);
            assert!(only.at_us >= due && only.at_us.since(due) <= Duration::from_secs(7), "seed {seed}");
        }
    }
}

#[test]
fn fifty_flaps_are_a_handful_of_messages_whatever_their_rhythm() {
    // Among them are outages that are all shorter than the rule's time.
    for (seed, (down, up)) in (0..).zip([(5, 5), (20, 30), (70, 20), (70, 60), (90, 100)]) {
        let (mut world, mut roll, mut sent) = (World::new(1), dice(seed), Vec::new());
        for _ in 0..50 {
            world.darken(0);
            sent.extend(world.pass(down + roll(5)));
            world.heal(0);
            sent.extend(world.pass(up + roll(5)));
        }
        sent.extend(world.pass(1000));
        let events = Vec::from_iter(sent.iter().map(|message| message.event));
        assert!((2..=6).contains(&events.len()), "{down} s down, {up} s up: {events:?}");
        assert!(events.chunks(2).all(|pair| pair == [Begun, Over]), "{down} s down, {up} s up: {events:?}");
    }
}

#[test]
fn a_node_that_has_just_started_repeats_nothing_and_waits_until_it_knows() {
    let mut world = World::new(2);
    world.stop_recording(0, 0, "camera_down");
    assert_eq!(world.pass(100).len(), 1);
    world.tracker = Tracker::default();
    world.heal(0);
    assert_eq!(world.pass(45), [], "it has never seen the camera fail");
    world.stop_recording(0, 0, "camera_down");
    assert_eq!(world.pass(300), []);

    world.tracker = Tracker::default();
    world.heal(0);
    assert_eq!(events(&world.pass(60)), [(Over, vec!["camera/shop-0/till-0"])]);
}

#[test]
fn an_election_keeps_the_due_time_but_a_long_pause_does_not_count() {
    for (pause, messages) in [(5, 1), (100, 0)] {
        let mut world = World::new(1);
        world.darken(0);
        assert_eq!(world.pass(50), []);
        world.now = world.now + Duration::from_secs(pause);
        assert_eq!(world.pass(10).len(), messages);
    }
}
