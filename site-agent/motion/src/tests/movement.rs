use super::stage::{ALL, Canvas, Rectangle, SEEDS, Stage};
use crate::picture::Cells;
use crate::{Sensitivity, Settings, State};

const PERSON: Rectangle = Rectangle { x: 4.0, y: 34.0, width: 4.0, height: 11.0 };
const PATCH: Rectangle = Rectangle { x: 21.5, y: 13.0, width: 45.0, height: 30.5 };

/// `speed` is in pixels a second.
fn crossing(room: &Canvas, thing: Rectangle, speed: f32) -> impl Fn(f32) -> Canvas {
    move |at| room.with(Rectangle { x: thing.x + speed * at, ..thing }, |_| 40.0)
}

fn set_to(sensitivity: Sensitivity) -> Settings {
    Settings { sensitivity, ..Settings::default() }
}

#[test]
fn a_walk_is_one_event_with_the_cells_of_each_second() {
    for seed in SEEDS {
        let (room, mut stage) = (Canvas::room(seed, 0), Stage::new(seed));
        stage.hold(3, &room);
        stage.show(8, crossing(&room, PERSON, 12.0));
        stage.hold(6, &room);
        let events = stage.events();
        assert!(events == [(None, 3..11)] || events == [(None, 3..12)], "seed {seed}: {events:?}");
        assert_eq!(stage.open_events(), 0);
        for (second, Cells(rows)) in stage.moved().into_iter().filter(|(second, _)| *second < 11) {
            let middle = (12 + 12 * (second - 3)) / 8;
            let near = (0xf8000_u32 >> (middle + 2)) as u16;
            assert!((rows[4] | rows[5]) & 0x8000 >> middle != 0, "seed {seed}, second {second}: {rows:04x?}");
            let is_beside = |(row, cells): (usize, &u16)| cells & if row / 2 == 2 { !near } else { !0 } != 0;
            assert!(!rows.iter().enumerate().any(is_beside), "seed {seed}, second {second}: {rows:04x?}");
        }
    }
}

#[test]
fn slow_fast_and_large_things_are_found() {
    let car = Rectangle { x: -24.0, width: 24.0, height: 12.0, ..PERSON };
    let close = Rectangle { x: -50.0, y: 5.0, width: 50.0, height: 67.0 };
    for seed in SEEDS {
        for (thing, speed) in [(PERSON, 1.5), (PERSON, 50.0), (car, 100.0), (close, 45.0)] {
            let (room, mut stage) = (Canvas::room(seed, 0), Stage::new(seed));
            stage.hold(1, &room);
            stage.show(5, crossing(&room, thing, speed));
            assert!(!stage.moved().is_empty(), "seed {seed}, {speed} pixels a second");
        }
    }
}

#[test]
fn a_walk_is_found_in_noise_in_dim_light_and_at_one_picture_a_second() {
    for seed in SEEDS {
        for (noise, gain, pictures_a_second) in [(5.0, 1.0, 5), (1.0, 0.35, 5), (1.0, 1.0, 1)] {
            let (room, mut stage) = (Canvas::room(seed, 0), Stage::new(seed));
            (stage.noise, stage.pictures_a_second) = (noise, pictures_a_second);
            stage.show(10, |at| crossing(&room, PERSON, 10.0)(at).lit(gain));
            assert!(stage.moved().len() >= 4, "seed {seed}, {noise} {gain} {pictures_a_second}");
        }
    }
}

#[test]
fn a_short_pause_continues_an_event_and_a_long_one_ends_it() {
    for (pause, events) in [(2, 1), (5, 2)] {
        let (room, mut stage) = (Canvas::room(1, 0), Stage::new(1));
        stage.show(3, crossing(&room, PERSON, 10.0));
        stage.hold(pause, &crossing(&room, PERSON, 10.0)(3.0));
        stage.show(3, |at| crossing(&room, PERSON, 10.0)(3.0 + at));
        assert_eq!((stage.events().len(), stage.open_events()), (events, 1));
    }
}

#[test]
fn noise_is_no_movement() {
    for seed in SEEDS {
        let mut stage = Stage::with(seed, &set_to(Sensitivity::High), State::default());
        for noise in [0.0, 0.5, 1.0, 2.0, 12.0, 4.0, 25.0, 1.0] {
            stage.noise = noise;
            stage.hold(4, &Canvas::room(seed, 0));
        }
        assert_eq!(stage.events(), [], "seed {seed}");
    }
}

#[test]
fn light_is_no_movement() {
    for seed in SEEDS {
        let (room, infrared) = (Canvas::room(seed, 0), Canvas::room(seed, 1));
        let ramp = |at: f32, seconds: f32| ((at - 1.1) / seconds).clamp(0.0, 1.0);
        let patch = |share: f32| room.with(PATCH, |grey| grey * (1.0 + 0.6 * share));
        let changes: [(&str, &dyn Fn(f32) -> Canvas); 10] = [
            ("lights off", &|at| room.lit(1.0 - 0.8 * ramp(at, 0.01))),
            ("overexposure", &|at| room.lit(1.0 + 1.5 * ramp(at, 2.0))),
            ("a cloud", &|at| room.lit(1.0 - 0.4 * ramp(at, 6.0))),
            ("a lamp", &|at| patch(ramp(at, 0.01))),
            ("a patch of sun", &|at| patch(ramp(at, 3.0))),
            ("a lamp, then the exposure", &|at| patch(ramp(at, 0.3)).lit(1.0 - 0.3 * ramp(at - 0.3, 1.5))),
            ("a blinking lamp", &|at| patch((at * 7.0).sin().max(0.0))),
            ("flicker", &|at| room.lit(1.0 + 0.1 * (at * 11.0).sin())),
            ("a flash", &|at| room.lit(if (2.1..2.3).contains(&at) { 3.0 } else { 1.0 })),
            ("infrared", &|at| match at < 2.0 {
                true => room.lit(1.0 - 0.9 * ramp(at, 0.01)),
                false => infrared.lit(2.0 - ramp(at - 1.0, 2.0)),
            }),
        ];
        for (name, change) in changes {
            let mut stage = Stage::new(seed);
            stage.show(8, change);
            assert_eq!(stage.events(), [], "seed {seed}: {name}");
        }
    }
}

#[test]
fn keyframes_and_a_clock_are_no_movement() {
    for seed in SEEDS {
        let (room, mut stage) = (Canvas::room(seed, 0), Stage::new(seed));
        stage.show(10, |at| {
            let (digits, errors) = (Canvas::room(at as u64 + 50, 0), Canvas::room(at as u64 + 70, 0));
            let draw = |pixel: usize| match pixel % 128 < 12 && pixel / 128 < 5 {
                true => digits.0[pixel * 97 % digits.0.len()],
                false => room.0[pixel] + (errors.0[pixel] - 130.0) / 10.0 * (1.0 - at.fract()),
            };
            Canvas((0..room.0.len()).map(draw).collect())
        });
        assert_eq!(stage.events(), [], "seed {seed}");
    }
}

#[test]
fn nothing_counts_under_a_mask() {
    let settings = Settings { masks: vec![[0.0, 0.0, 0.5, 1.0]], ..Settings::default() };
    let (room, mut stage) = (Canvas::room(1, 0), Stage::with(1, &settings, State::default()));
    stage.show(10, crossing(&room, PERSON, 12.0));
    assert_eq!(stage.events(), [(None, 5..9)]);
    assert!(stage.moved().iter().all(|(_, cells)| cells.0.iter().all(|row| row & 0xff00 == 0)));
}

#[test]
fn sensitivity_decides_how_faint_and_small_a_thing_may_be() {
    let room = Canvas::room(1, 0).with(Rectangle { y: 30.0, height: 20.0, ..ALL }, |_| 120.0);
    let finds = |thing: Rectangle, grey: f32| {
        [Sensitivity::Low, Sensitivity::Normal, Sensitivity::High].map(|sensitivity| {
            let mut stage = Stage::with(1, &set_to(sensitivity), State::default());
            stage.show(5, |at| room.with(Rectangle { x: 10.0 * at, ..thing }, |_| grey));
            !stage.moved().is_empty()
        })
    };
    assert_eq!(finds(PERSON, 50.0), [true, true, true]);
    assert_eq!(finds(Rectangle { width: 2.0, height: 3.0, ..PERSON }, 50.0), [false, true, true]);
    assert_eq!(finds(PERSON, 108.0), [false, false, true]);
}

#[test]
fn the_lines_are_those_of_the_protocol() {
    let (room, mut stage) = (Canvas::room(1, 0), Stage::new(1));
    stage.hold(1, &room);
    stage.show(1, crossing(&room, Rectangle { x: 0.0, y: 0.0, width: 2.0, height: 7.0 }, 6.0));
    stage.hold(6, &crossing(&room, Rectangle { x: 0.0, y: 0.0, width: 2.0, height: 7.0 }, 6.0)(0.8));
    let lines: Vec<_> = stage.lines.iter().map(|line| serde_json::to_string(line).unwrap()).collect();
    let cells = format!("8000{}", "0000".repeat(8));
    for line in [
        &format!(r#"{{"kind":"motion","id":"Motion-1","at":1,"until":2,"open":true,"cells":"{cells}"}}"#),
        r#"{"kind":"motion","id":"Motion-1","until":3}"#,
        r#"{"seen":7}"#,
    ] {
        assert!(lines.iter().any(|written| written == line), "{line} isn't in {lines:#?}");
    }
}

#[test]
fn masks_outside_the_picture_are_refused() {
    let check = |masks: Vec<[f32; 4]>| Settings { masks, ..Settings::default() }.check();
    assert_eq!(check(vec![[0.7, 0.0, 0.3, 1.0]]), Ok(()));
    for mask in [[0.5, 0.0, 0.6, 1.0], [-0.1, 0.0, 0.5, 1.0], [0.0, 0.0, 1.0, 0.0], [f32::NAN, 0.0, 1.0, 1.0]]
    {
        assert!(check(vec![mask]).unwrap_err().contains("isn't within the picture"));
    }
    assert!(check(vec![[0.0, 0.0, 0.1, 0.1]; 33]).unwrap_err().contains("at most 32"));
}
