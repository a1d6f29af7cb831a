//! Draws scenes from a seed, and shows them to a watcher.

use std::ops::Range;

use crate::picture::{Cells, HEIGHT, PICTURES_A_SECOND, PIXELS, WIDTH};
use crate::state::Tamper;
use crate::watcher::{Line, Watcher};
use crate::{Settings, State};

pub(super) const SEEDS: Range<u64> = 1..9;

struct Random(u64);

impl Random {
    fn share(&mut self) -> f32 {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 40) as f32 / (1 << 24) as f32
    }

    /// About normal, with a standard deviation of 1.
    fn noise(&mut self) -> f32 {
        2.0 * (self.share() + self.share() + self.share() - 1.5)
    }
}

/// Grey levels, not yet cut off at black and white.
#[derive(Clone)]
pub(super) struct Canvas(pub(super) Vec<f32>);

/// In pixels.
#[derive(Clone, Copy)]
pub(super) struct Rectangle {
    pub(super) x: f32,
    pub(super) y: f32,
    pub(super) width: f32,
    pub(super) height: f32,
}

pub(super) const ALL: Rectangle = Rectangle { x: 0.0, y: 0.0, width: WIDTH as f32, height: HEIGHT as f32 };

impl Canvas {
    pub(super) fn flat(grey: f32) -> Self {
        Self(vec![grey; PIXELS])
    }

    /// Things of many sizes. With another `paint` they are in the same places, and have other greys.
    pub(super) fn room(seed: u64, paint: u64) -> Self {
        let (mut places, mut greys) = (Random(seed), Random(seed * 77 + paint + 1000));
        let mut room = Self::flat(110.0);
        for _ in 0..60 {
            let (x, y) = (places.share() * ALL.width - 10.0, places.share() * ALL.height - 8.0);
            let (width, height) = (4.0 + 30.0 * places.share(), 4.0 + 20.0 * places.share());
            let grey = 70.0 + 130.0 * greys.share();
            room = room.with(Rectangle { x, y, width, height }, |_| grey);
        }
        room.0.iter_mut().for_each(|grey| *grey += 4.0 * places.noise());
        room
    }

    /// A pixel that is partly in the rectangle changes in part.
    pub(super) fn with(&self, area: Rectangle, changed: impl Fn(f32) -> f32) -> Self {
        let inside = |at: usize, start: f32, size: f32| {
            ((at as f32 + 1.0).min(start + size) - (at as f32).max(start)).max(0.0)
        };
        let draw = |(pixel, &grey): (usize, &f32)| {
            let share =
                inside(pixel % WIDTH, area.x, area.width) * inside(pixel / WIDTH, area.y, area.height);
            grey + share * (changed(grey) - grey)
        };
        Self(self.0.iter().enumerate().map(draw).collect())
    }

    pub(super) fn lit(&self, gain: f32) -> Self {
        self.with(ALL, |grey| grey * gain)
    }
}

pub(super) struct Stage {
    watcher: Watcher,
    random: Random,
    /// The standard deviation, in grey levels.
    pub(super) noise: f32,
    pub(super) pictures_a_second: u64,
    pub(super) now_s: u64,
    pub(super) lines: Vec<Line>,
}

impl Stage {
    pub(super) fn new(seed: u64) -> Self {
        Self::with(seed, &Settings::default(), State::default())
    }

    pub(super) fn with(seed: u64, settings: &Settings, state: State) -> Self {
        let (watcher, random) = (Watcher::new(settings, state), Random(!seed));
        Self {
            watcher,
            random,
            noise: 1.0,
            pictures_a_second: PICTURES_A_SECOND,
            now_s: 0,
            lines: Vec::new(),
        }
    }

    /// `draw` is given the seconds since this call began.
    pub(super) fn show(&mut self, seconds: u64, draw: impl Fn(f32) -> Canvas) {
        for number in 0..seconds * self.pictures_a_second {
            let after_ms = number * 1000 / self.pictures_a_second;
            let canvas = draw(after_ms as f32 / 1000.0);
            let picture =
                std::array::from_fn(|pixel| (canvas.0[pixel] + self.noise * self.random.noise()) as u8);
            self.lines.extend(self.watcher.look(self.now_s * 1000 + after_ms, &picture));
        }
        self.now_s += seconds;
    }

    pub(super) fn hold(&mut self, seconds: u64, canvas: &Canvas) {
        self.show(seconds, |_| canvas.clone());
    }

    /// The seconds with movement.
    pub(super) fn moved(&self) -> Vec<(u64, Cells)> {
        let moved = |line: &Line| match line {
            Line::Lasts { at, cells, .. } => Some((*at, (*cells)?)),
            _ => None,
        };
        self.lines.iter().filter_map(moved).collect()
    }

    /// The events that have begun, with their labels.
    pub(super) fn events(&self) -> Vec<(Option<Tamper>, Range<u64>)> {
        let mut events: Vec<(&String, Option<Tamper>, Range<u64>)> = Vec::new();
        for line in &self.lines {
            if let Line::Lasts { id, at, until, label, .. } = line {
                match events.iter_mut().find(|event| event.0 == id) {
                    Some(event) => event.2.end = *until,
                    None => events.push((id, *label, *at..*until)),
                }
            }
        }
        events.into_iter().map(|(_, label, seconds)| (label, seconds)).collect()
    }

    pub(super) fn tampers(&self) -> Vec<(Tamper, Range<u64>)> {
        self.events().into_iter().filter_map(|(label, seconds)| Some((label?, seconds))).collect()
    }

    pub(super) fn open_events(&self) -> usize {
        self.events().len() - self.lines.iter().filter(|line| matches!(line, Line::Ends { .. })).count()
    }

    /// Another module, which begins with the last state of this one.
    pub(super) fn successor(&self) -> Self {
        let state = self.lines.iter().rev().find_map(|line| match line {
            Line::State { state } => Some(State::read(state).unwrap()),
            _ => None,
        });
        Self { noise: self.noise, ..Self::with(0, &Settings::default(), state.unwrap()) }
    }
}
