use super::stage::{ALL, Canvas, Rectangle, SEEDS, Stage};
use crate::state::Tamper::{Covered, Frozen, Turned};
use crate::{Settings, State};

/// A camera that has seen its room for five seconds.
fn installed(seed: u64) -> (Canvas, Stage) {
    let (room, mut stage) = (Canvas::room(seed, 0), Stage::new(seed));
    stage.hold(5, &room);
    (room, stage)
}

/// What the camera writes into its picture stays, whatever is before the lens.
fn with_clock(canvas: &Canvas) -> Canvas {
    canvas.with(Rectangle { x: 3.0, y: 3.0, width: 40.0, height: 3.0 }, |_| 255.0)
}

/// A black cap comes down within a second.
fn cap(room: &Canvas) -> impl Fn(f32) -> Canvas {
    move |at| room.with(Rectangle { height: 80.0 * at, ..ALL }, |_| 8.0)
}

#[test]
fn a_cover_is_reported_from_its_beginning_until_the_view_is_back() {
    for seed in SEEDS {
        let (room, mut stage) = (with_clock(&Canvas::room(seed, 0)), Stage::new(seed));
        let paper = with_clock(&Canvas((0..room.0.len()).map(|pixel| 90.0 + (pixel % 128) as f32).collect()));
        for (seconds, canvas) in [(5, &room), (8, &paper), (2, &room), (15, &paper), (1, &room), (4, &paper)]
        {
            stage.hold(seconds, canvas);
        }
        assert_eq!(stage.open_events(), 1);
        stage.hold(5, &room);
        assert_eq!((stage.tampers(), stage.open_events()), (vec![(Covered, 15..37)], 0), "seed {seed}");
    }
}

#[test]
fn darkness_is_a_cover_only_if_something_came_over_the_lens() {
    for seed in SEEDS {
        let (room, mut stage) = installed(seed);
        stage.show(15, cap(&room));
        assert!(matches!(stage.tampers()[..], [(Covered, _)]), "seed {seed}: {:?}", stage.tampers());

        let exit_sign = Canvas::room(seed + 20, 0).lit(0.2);
        for night in [room.lit(0.0), room.lit(0.03), room.lit(0.3), with_clock(&room.lit(0.0)), exit_sign] {
            let (room, mut stage) = installed(seed);
            stage.pictures_a_second = 2;
            // Somebody walks to the switch.
            let person = |at: f32| Rectangle { x: 20.0 * at, y: 30.0, width: 8.0, height: 24.0 };
            stage.show(4, |at| room.with(person(at), |_| 40.0));
            stage.hold(40, &night);
            stage.hold(2, &room);
            assert_eq!(stage.tampers(), [], "seed {seed}");
        }
    }
}

#[test]
fn infrared_and_a_parked_lorry_are_the_same_view() {
    for seed in SEEDS {
        let lorry = Canvas::room(seed, 0).with(Rectangle { width: 70.0, ..ALL }, |_| 220.0);
        for changed in [Canvas::room(seed, 1), lorry] {
            let (_, mut stage) = installed(seed);
            stage.pictures_a_second = 1;
            stage.hold(40, &changed);
            assert_eq!(stage.tampers(), [], "seed {seed}");
        }
    }
}

#[test]
fn a_turned_camera_is_reported_until_it_is_turned_back() {
    for seed in SEEDS {
        let (room, mut stage) = installed(seed);
        let mut aside = room.clone();
        aside.0.rotate_left(20 + 128 * 7);
        stage.pictures_a_second = 1;
        stage.hold(40, &aside);
        stage.hold(5, &room);
        assert_eq!((stage.tampers(), stage.open_events()), (vec![(Turned, 5..47)], 0), "seed {seed}");
    }
}

#[test]
fn a_new_view_is_accepted_after_an_hour_also_across_a_takeover() {
    let ((room, mut first), other) = (installed(1), Canvas::room(2, 0));
    first.pictures_a_second = 1;
    first.hold(3340, &other);
    let mut second = first.successor();
    second.pictures_a_second = 1;
    second.hold(300, &other);
    second.hold(40, &room);
    second.hold(40, &other);
    assert_eq!((first.tampers(), first.open_events()), (vec![(Turned, 5..3344)], 1));
    assert_eq!((second.tampers(), second.open_events()), (vec![(Turned, 0..269)], 0));
}

#[test]
fn a_successor_knows_the_view_and_the_cover() {
    let (room, mut stage) = installed(1);
    let mut turned_meanwhile = stage.successor();
    turned_meanwhile.hold(32, &Canvas::room(2, 0));
    assert_eq!(turned_meanwhile.tampers(), [(Turned, 0..31)]);

    stage.show(15, cap(&room));
    let (mut covered, mut uncovered) = (stage.successor(), stage.successor());
    covered.hold(3, &Canvas::flat(8.0));
    uncovered.hold(3, &room);
    assert_eq!((covered.tampers(), uncovered.tampers()), (vec![(Covered, 0..2)], vec![]));
}

#[test]
fn a_camera_that_repeats_itself_is_frozen() {
    let (room, mut stage) = installed(1);
    (stage.noise, stage.pictures_a_second) = (0.0, 2);
    let between_keyframes = |at: f32| room.with(ALL, |grey| grey + at % 2.0);
    stage.show(320, between_keyframes);
    let mut successor = stage.successor();
    successor.hold(3, &room);
    assert_eq!(successor.tampers(), [(Frozen, 0..2)]);
    stage.noise = 1.0;
    stage.hold(3, &room);
    assert_eq!((stage.tampers(), stage.open_events()), (vec![(Frozen, 306..325)], 0));
}

#[test]
fn a_still_scene_from_a_smart_codec_is_not_frozen() {
    let (room, mut stage) = installed(1);
    (stage.noise, stage.pictures_a_second) = (0.0, 1);
    // Only keyframes differ, every two minutes, by one grey level in one pixel.
    stage.show(700, |at| {
        room.with(Rectangle { x: (at / 120.0).floor(), y: 0.0, width: 1.0, height: 1.0 }, |grey| grey + 1.0)
    });
    stage.hold(320, &with_clock(&Canvas::flat(0.0)));
    assert_eq!(stage.tampers(), []);

    let everything = Settings { masks: vec![[0.0, 0.0, 1.0, 1.0]], ..Settings::default() };
    let mut masked = Stage::with(1, &everything, State::default());
    masked.pictures_a_second = 1;
    masked.hold(320, &room);
    assert_eq!(masked.tampers(), []);
}

#[test]
fn a_state_that_no_module_wrote_does_no_harm() {
    let view = format!("\"{}\"", String::from(crate::view::View::of(&[0; crate::picture::PIXELS])));
    for text in [
        "7".to_owned(),
        r#"{"views":["00"]}"#.to_owned(),
        format!(r#"{{"views":["{}"]}}"#, "é".repeat(576)),
        format!(r#"{{"views":[{}]}}"#, [view.as_str(); 5].join(",")),
        format!(r#"{{"fingerprints":[{}]}}"#, ["1"; 129].join(",")),
        format!("{}{{}}", " ".repeat(70_000)),
    ] {
        assert!(State::read(&text).is_err(), "{text}");
    }
    for tamper in ["covered", "turned", "frozen"] {
        let text = format!(r#"{{"views":[{view}],"tamper":"{tamper}","unknown_s":4294967295}}"#);
        let mut stage = Stage::with(1, &Settings::default(), State::read(&text).unwrap());
        stage.hold(3, &Canvas::room(1, 0));
        assert_eq!(stage.tampers(), []);
    }
}
