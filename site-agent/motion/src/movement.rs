//! Tells movement from noise and from light.
//!
//! Three pictures give each pixel two differences from the middle one. When a light is switched, fades or blinks, or a
//! keyframe sharpens the picture, the same pixels change both times, or nothing changes one time: drawn as points, the
//! pairs of a neighbourhood lie on one line through zero. What moves changes other pixels each time, so its points lie
//! off that line. No background is learnt, so there is none to go stale.

use std::collections::VecDeque;
use std::ops::RangeInclusive;

use crate::picture::{CELLS, Cells, Masked, Picture, SIDE, around, pixels_of};
use crate::settings::Sensitivity;

/// How many pictures apart the three are: 1 for what is fast, 2 for what is slow. Both span less than a second, so
/// that a clock in the picture changes only once among them.
const SPACINGS: [usize; 2] = [1, 2];
const PICTURES_KEPT: usize = 5;
/// Noise and changes of exposure show in the median difference. Five medians are 3.4 standard deviations of noise.
const MEDIANS: f32 = 5.0;
/// Noise is never greater, so more unrest in only some cells is the thing that moves there.
const LOCAL_UNREST_MAX: u8 = 8;
/// Black and white are cut off, and show neither noise nor exposure.
const UNCUT: RangeInclusive<u8> = 4..=250;
/// Light doesn't add up exactly in a camera's picture, so a point must also be off the line by this share of its size.
const OFF_SHARE_MIN: f32 = 0.3;
/// Movement counts once it is in this many of the last four pictures.
const CONFIRMED: usize = 3;

#[derive(Clone, Copy)]
struct Thresholds {
    /// Grey levels, above the noise.
    contrast: f32,
    /// In a cell and those around it.
    pixels: usize,
}

impl From<Sensitivity> for Thresholds {
    fn from(sensitivity: Sensitivity) -> Self {
        match sensitivity {
            Sensitivity::Low => Self { contrast: 14.0, pixels: 20 },
            Sensitivity::Normal => Self { contrast: 8.0, pixels: 6 },
            Sensitivity::High => Self { contrast: 5.0, pixels: 3 },
        }
    }
}

pub(crate) struct Movement {
    thresholds: Thresholds,
    /// The newest first.
    pictures: VecDeque<Box<Picture>>,
    found: [Cells; 4],
    is_confirmed: bool,
}

impl Movement {
    pub(crate) fn new(sensitivity: Sensitivity) -> Self {
        Self {
            thresholds: sensitivity.into(),
            pictures: VecDeque::new(),
            found: Default::default(),
            is_confirmed: false,
        }
    }

    /// Where something moves.
    pub(crate) fn look(&mut self, picture: &Picture, masked: &Masked) -> Cells {
        self.pictures.truncate(PICTURES_KEPT - 1);
        self.pictures.push_front(Box::new(*picture));
        let mut found = Cells::default();
        for spacing in SPACINGS {
            if let Some(before) = self.pictures.get(2 * spacing) {
                let three = Three { before, middle: &self.pictures[spacing], after: picture };
                found = found.union(three.moving(masked, self.thresholds));
            }
        }
        self.found.rotate_right(1);
        self.found[0] = found;
        let is_confirmed = self.found.iter().filter(|cells| !cells.is_empty()).count() >= CONFIRMED;
        match (std::mem::replace(&mut self.is_confirmed, is_confirmed), is_confirmed) {
            (_, false) => Cells::default(),
            // What is fast has come a long way by now.
            (false, true) => self.found.into_iter().fold(found, Cells::union),
            (true, true) => found,
        }
    }
}

struct Three<'a> {
    before: &'a Picture,
    middle: &'a Picture,
    after: &'a Picture,
}

/// How a pixel differs from the middle picture.
#[derive(Clone, Copy)]
struct Point {
    before: f32,
    after: f32,
}

impl Three<'_> {
    fn moving(&self, masked: &Masked, thresholds: Thresholds) -> Cells {
        let unrest: [Option<u8>; CELLS] = std::array::from_fn(|cell| self.unrest(cell));
        let threshold = |unrest: u8| thresholds.contrast + MEDIANS * f32::from(unrest);
        let overall = median(&mut unrest.into_iter().flatten().collect::<Vec<_>>()).unwrap_or(0);
        let changed: [Vec<Point>; CELLS] =
            std::array::from_fn(|cell| self.changed(cell, masked, threshold(overall)));
        let least = |cell: usize| threshold(unrest[cell].unwrap_or(0).min(LOCAL_UNREST_MAX).max(overall));
        let moves = |cell: &usize| {
            let line = Line::through(around(*cell).flat_map(|near| &changed[near]));
            let off =
                |near: usize| changed[near].iter().filter(|point| line.misses(**point, least(near))).count();
            around(*cell).map(off).sum::<usize>() >= thresholds.pixels
        };
        // Not where it only was in the oldest picture.
        let changing =
            |cell: usize| changed[cell].iter().filter(|point| point.after.abs() > least(cell)).count();
        let mut cells = Cells::default();
        for cell in (0..CELLS).filter(|cell| changing(*cell) > 0).filter(moves) {
            cells.insert(cell);
            // Within something large, all pixels change alike.
            around(cell)
                .filter(|near| changing(*near) >= SIDE * SIDE / 4)
                .for_each(|near| cells.insert(near));
        }
        cells
    }

    /// How much most of a cell's pixels differ.
    fn unrest(&self, cell: usize) -> Option<u8> {
        let of = |other: &Picture| {
            let (mut differences, mut count) = ([0; SIDE * SIDE], 0);
            for pixel in pixels_of(cell) {
                differences[count] = other[pixel].abs_diff(self.middle[pixel]);
                count += usize::from(UNCUT.contains(&other[pixel]) || UNCUT.contains(&self.middle[pixel]));
            }
            median(&mut differences[..count])
        };
        of(self.before).max(of(self.after))
    }

    fn changed(&self, cell: usize, masked: &Masked, threshold: f32) -> Vec<Point> {
        let differs = |other: &Picture, pixel: usize| f32::from(other[pixel]) - f32::from(self.middle[pixel]);
        pixels_of(cell)
            .filter(|pixel| !masked.has(*pixel))
            .map(|pixel| Point { before: differs(self.before, pixel), after: differs(self.after, pixel) })
            .filter(|point| point.before.abs().max(point.after.abs()) > threshold)
            .collect()
    }
}

fn median(values: &mut [u8]) -> Option<u8> {
    (!values.is_empty()).then(|| *values.select_nth_unstable(values.len() / 2).1)
}

/// A line through zero.
struct Line {
    sin: f32,
    cos: f32,
}

impl Line {
    /// With the least squares of distances.
    fn through<'a>(points: impl Iterator<Item = &'a Point>) -> Self {
        let (mut mixed, mut apart) = (0.0_f32, 0.0_f32);
        for Point { before, after } in points {
            mixed += 2.0 * before * after;
            apart += before * before - after * after;
        }
        let (sin, cos) = (mixed.atan2(apart) / 2.0).sin_cos();
        Self { sin, cos }
    }

    fn misses(&self, Point { before, after }: Point, least: f32) -> bool {
        let distance = (after * self.cos - before * self.sin).abs();
        distance > least && distance > OFF_SHARE_MIN * before.abs().max(after.abs())
    }
}
